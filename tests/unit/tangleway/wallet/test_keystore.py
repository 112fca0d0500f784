"""The keystore: opens with its password, and tells damage, exposure and a wrong password apart."""

import base64
import hashlib
import json
import stat
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

import msgspec
import pytest
from hypothesis import given, strategies as st

from ledger_core import DamagedError, InputError, UnavailableError
from tangleway.wallet import (
    OpenWallet,
    Seed,
    WrongPasswordError,
    create_keystore,
    keystore_network,
    open_keystore,
)
from tangleway.wallet.errors import (
    AddressError,
    KeystoreDamagedError,
    MemoryShortError,
    SecretFileExistsError,
    SecretFileExposedError,
    SecretFileMissingError,
)
from tangleway.wallet.sealing import MEMORY_MAX, MODERATE, OPERATIONS_MAX, Cost, open_box, seal
from tests.support.wallet.published import PASSWORD, WORDS

CHEAP = Cost(operations=1, memory_bytes=8192)
"""The least that libsodium takes: tests guess quickly."""

WALLET = OpenWallet("commute", Seed.from_words(WORDS))


@pytest.fixture
def path(tmp_path: Path) -> Path:
    """Return a wallet's file."""
    create_keystore(tmp_path / "wallet.json", WALLET, PASSWORD, cost=CHEAP)
    return tmp_path / "wallet.json"


def test_password_opens_the_wallet_and_the_network_is_readable_without_it(path: Path) -> None:
    assert open_keystore(path, PASSWORD) == WALLET
    assert keystore_network(path) == "commute"
    assert stat.S_IMODE(path.stat().st_mode) == 0o600


@pytest.mark.heavy
def test_default_key_derivation_cost_is_libsodiums_moderate_level(tmp_path: Path) -> None:
    assert (MODERATE.operations, MODERATE.memory_bytes) == (3, 256 << 20)
    create_keystore(tmp_path / "wallet.json", WALLET, PASSWORD)
    box = json.loads((tmp_path / "wallet.json").read_text())["wallet"]["box"]
    assert box["cost"] == {"operations": 3, "memory_bytes": 256 << 20}
    assert open_keystore(tmp_path / "wallet.json", PASSWORD) == WALLET


def test_each_keystore_gets_its_own_salt_nonce_and_ciphertext(path: Path) -> None:
    """The wallet and the password are the same."""
    create_keystore(path.with_name("other"), WALLET, PASSWORD, cost=CHEAP)
    one, other = (
        json.loads(file.read_text())["wallet"]["box"] for file in (path, path.with_name("other"))
    )
    assert all(one[key] != other[key] for key in ("salt", "nonce", "ciphertext"))


def test_neither_file_nor_repr_contains_the_seed_or_password(path: Path) -> None:
    text = path.read_text()
    secret = WALLET.seed.secret
    for hidden in (secret.hex(), base64.b64encode(secret).decode()[:20], PASSWORD.decode()):
        assert hidden not in text
    assert repr(open_keystore(path, PASSWORD)) == (
        "OpenWallet(network='commute', seed=Seed(hidden))"
    )


@given(st.binary(max_size=40).filter(lambda guess: guess != PASSWORD))
def test_any_wrong_password_raises_the_same_error(guess: bytes) -> None:
    box = seal(b"secret", PASSWORD, cost=CHEAP)
    with pytest.raises(WrongPasswordError, match="Wrong password") as caught:
        open_box(box, guess)
    assert isinstance(caught.value, InputError)
    assert caught.value.__suppress_context__


def test_wrong_password_raises_and_leaves_the_file_unchanged(path: Path) -> None:
    before = path.read_bytes()
    with pytest.raises(WrongPasswordError):
        open_keystore(path, b"incorrect horse")
    assert path.read_bytes() == before


@pytest.mark.heavy
def test_flipped_bit_is_reported_as_damage_not_as_a_wrong_password(path: Path) -> None:
    whole = path.read_bytes()
    for place in range(len(whole)):
        path.write_bytes(whole[:place] + bytes([whole[place] ^ 1]) + whole[place + 1 :])
        with pytest.raises(KeystoreDamagedError, match="wallet restore") as caught:
            open_keystore(path, PASSWORD)
        assert isinstance(caught.value, DamagedError)


@pytest.mark.parametrize("content", [b"", b"{}", b"\xff\xfe", b"[1]", b"null", b"{" * 4000])
def test_file_that_is_not_a_keystore_is_reported_as_damaged(path: Path, content: bytes) -> None:
    path.write_bytes(content)
    with pytest.raises(KeystoreDamagedError):
        open_keystore(path, PASSWORD)
    with pytest.raises(KeystoreDamagedError):
        keystore_network(path)


def test_truncated_keystore_is_reported_as_damaged(path: Path) -> None:
    path.write_bytes(path.read_bytes()[:-2])
    with pytest.raises(KeystoreDamagedError):
        open_keystore(path, PASSWORD)


def rewritten(path: Path, change: Callable[[dict[str, Any]], None]) -> None:
    """Change a keystore as somebody would who knows its form: the checksum is right again."""
    facts = json.loads(path.read_text())
    change(facts["wallet"])
    facts["sha256"] = hashlib.sha256(msgspec.json.encode(facts["wallet"])).hexdigest()
    path.write_bytes(msgspec.json.format(msgspec.json.encode(facts), indent=2) + b"\n")


def test_tampering_helper_reproduces_an_unchanged_file_exactly(path: Path) -> None:
    """So the following tests fail on their change alone."""
    before = path.read_bytes()
    rewritten(path, lambda _: None)
    assert path.read_bytes() == before


def test_tampered_plaintext_network_name_is_reported_as_damage(path: Path) -> None:
    """The network's name is encrypted as well."""
    rewritten(path, lambda wallet: wallet.update(network="city"))
    assert keystore_network(path) == "city"
    with pytest.raises(KeystoreDamagedError):
        open_keystore(path, PASSWORD)


def test_keystore_with_a_changed_salt_does_not_open(path: Path) -> None:
    salt = base64.b64encode(bytes(16)).decode()
    rewritten(path, lambda wallet: wallet["box"].update(salt=salt))
    with pytest.raises(WrongPasswordError):
        open_keystore(path, PASSWORD)


@pytest.mark.parametrize(
    "cost",
    [
        {"operations": OPERATIONS_MAX + 1, "memory_bytes": 8192},
        {"operations": 0, "memory_bytes": 8192},
        {"operations": 1, "memory_bytes": MEMORY_MAX + 1},
        {"operations": 1, "memory_bytes": 1},
    ],
)
def test_key_derivation_cost_out_of_range_is_refused_on_opening(
    path: Path, cost: dict[str, int]
) -> None:
    """A file must not make the program compute for days or use all memory."""
    rewritten(path, lambda wallet: wallet["box"].update(cost=cost))
    with pytest.raises(KeystoreDamagedError):
        open_keystore(path, PASSWORD)


@pytest.fixture
def no_memory(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Let the machine be out of memory."""

    def refuse(*_: object) -> bytes:
        raise MemoryError

    with monkeypatch.context() as patch:
        patch.setattr("tangleway.wallet.sealing.argon2id.kdf", refuse)
        yield


@pytest.mark.usefixtures("no_memory")
def test_insufficient_memory_raises_an_error_and_creates_no_file(tmp_path: Path) -> None:
    with pytest.raises(
        MemoryShortError,
        match=r"Checking the password needs 256 MiB of free memory: end other programs and try"
        " again.",
    ) as caught:
        create_keystore(tmp_path / "wallet.json", WALLET, PASSWORD)
    assert isinstance(caught.value, UnavailableError)
    assert list(tmp_path.iterdir()) == []


def test_existing_missing_and_world_readable_keystores_raise_their_own_errors(path: Path) -> None:
    before = path.read_bytes()
    with pytest.raises(SecretFileExistsError):
        create_keystore(path, WALLET, b"another one", cost=CHEAP)
    assert path.read_bytes() == before
    with pytest.raises(SecretFileMissingError, match="tangleway wallet new"):
        open_keystore(path.with_name("none"), PASSWORD)
    path.chmod(0o644)
    with pytest.raises(SecretFileExposedError):
        open_keystore(path, PASSWORD)
    with pytest.raises(SecretFileExposedError):
        keystore_network(path)


def test_keystore_is_not_created_for_an_invalid_network_name(tmp_path: Path) -> None:
    with pytest.raises(AddressError):
        create_keystore(tmp_path / "wallet.json", OpenWallet("", WALLET.seed), PASSWORD)
    assert list(tmp_path.iterdir()) == []


def test_decrypted_content_without_a_valid_seed_is_reported_as_damage(path: Path) -> None:
    for content in (b"{}", b"\xff", msgspec.json.encode({"network": "commute", "seed": b"short"})):
        box = msgspec.json.decode(msgspec.json.encode(seal(content, PASSWORD, cost=CHEAP)))
        rewritten(path, partial(_put_box, box=box))
        with pytest.raises(KeystoreDamagedError):
            open_keystore(path, PASSWORD)


def _put_box(wallet: dict[str, Any], box: dict[str, Any]) -> None:
    wallet["box"] = box
