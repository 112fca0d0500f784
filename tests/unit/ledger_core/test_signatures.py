"""Signatures in batches: exactly libsodium's verdict on every input, whoever verifies."""

import subprocess
import sys
from collections.abc import Callable

import numpy as np
import numpy.typing as npt
import pytest
from hypothesis import given, settings, strategies as st
from nacl import bindings
from nacl.exceptions import BadSignatureError

from ledger_core import (
    Bytes,
    EngineError,
    EngineMissingError,
    KeyPair,
    remembered_signatures,
    verify_batch,
    verify_signature,
)
from ledger_core.engine_choice import (
    REMEMBERED_ROWS_MAX,
    EngineName,
    Engines,
    OpenedLanes,
    Remembering,
)
from ledger_core.errors import BatchError
from ledger_core.keys import verify_one_by_sodium
from ledger_core.signatures import CHUNK, THREADS, verify_by_sodium
from tests.unit.ledger_core.signature_vectors import needs_vectors, read_vectors

ORDER = 2**252 + 27742317777372353535851937790883648493
"""Order of the prime subgroup."""

SMALL_ORDER = [
    bytes(32),
    bytes([1]) + bytes(31),
    bytes.fromhex("26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05"),
    bytes.fromhex("c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a"),
    bytes.fromhex("ec" + "ff" * 30 + "7f"),
    bytes.fromhex("ed" + "ff" * 30 + "7f"),
]
"""Points of small order, the last one written in a way that is not canonical."""

PAIRS = [KeyPair.from_seed(bytes([number]) * 32) for number in range(1, 5)]


def rows(items: list[bytes], width: int) -> Bytes:
    """Put bytes of one length into rows."""
    return np.frombuffer(b"".join(items), dtype=np.uint8).reshape(len(items), width)


def verify_one(key: bytes, message: bytes, signature: bytes) -> bool:
    """Verify one signature as a batch of one, and alone."""
    [good] = verify_batch(rows([key], 32), rows([message], len(message)), rows([signature], 64))
    assert verify_signature(key, message, signature) == bool(good)
    return bool(good)


def by_libsodium(key: bytes, message: bytes, signature: bytes) -> bool:
    """Ask libsodium itself."""
    try:
        bindings.crypto_sign_open(signature + message, key)
    except BadSignatureError:
        return False
    return True


def signed(count: int, width: int = 192) -> tuple[Bytes, Bytes, Bytes]:
    """Sign messages of one length: keys, messages and signatures, writable."""
    messages = [bytes([number % 256]) * width for number in range(count)]
    pairs = [PAIRS[number % len(PAIRS)] for number in range(count)]
    signatures = [pair.sign(text) for pair, text in zip(pairs, messages, strict=True)]
    keys = rows([pair.public_key for pair in pairs], 32)
    return keys.copy(), rows(messages, width).copy(), rows(signatures, 64).copy()


@pytest.mark.parametrize("width", [0, 1, 63, 192, 1000])
def test_signatures_verify_for_messages_of_any_length(width: int) -> None:
    keys, messages, signatures = signed(3, width)
    assert verify_batch(keys, messages, signatures).tolist() == [True] * 3


def test_empty_batch_returns_no_verdicts() -> None:
    keys, messages, signatures = signed(0)
    good = verify_batch(keys, messages, signatures)
    assert good.shape == (0,)
    assert good.dtype == np.bool_


@pytest.mark.parametrize(
    "count", [1, CHUNK, THREADS * CHUNK - 1, THREADS * CHUNK, THREADS * CHUNK + 1, 5 * CHUNK - 7]
)
def test_exactly_the_bad_signatures_are_flagged_at_any_batch_size(count: int) -> None:
    """With or without threads."""
    keys, messages, signatures = signed(count)
    bad = np.arange(count) % 37 == 5
    bad[-1] = True
    signatures[bad, 2] ^= 4
    assert verify_batch(keys, messages, signatures).tolist() == (~bad).tolist()


def test_strided_arrays_are_verified_correctly() -> None:
    """Columns of a structured array are strided."""
    keys, messages, signatures = signed(8)
    wide = np.zeros((8, 288), np.uint8)
    wide[:, :32], wide[:, 32:224], wide[:, 224:] = keys, messages, signatures
    assert verify_batch(wide[:, :32], wide[:, 32:224], wide[:, 224:]).all()
    assert verify_batch(wide[::2, :32], wide[::2, 32:224], wide[::2, 224:]).shape == (4,)


@pytest.mark.parametrize(
    "spoil",
    [
        lambda keys, messages, signatures: (keys[:-1], messages, signatures),
        lambda keys, messages, signatures: (keys[:, :-1], messages, signatures),
        lambda keys, messages, signatures: (keys, messages[:-1], signatures),
        lambda keys, messages, signatures: (keys, messages[0], signatures),
        lambda keys, messages, signatures: (keys, messages, signatures[:, :-1]),
        lambda keys, messages, signatures: (keys, messages, signatures.astype(np.int64)),
        lambda keys, messages, signatures: (keys[0, 0], messages, signatures),
    ],
)
def test_arrays_of_mismatched_shape_or_type_are_refused(
    spoil: Callable[[Bytes, Bytes, Bytes], tuple[Bytes, Bytes, Bytes]],
) -> None:
    with pytest.raises(BatchError, match="give one row for each signature"):
        verify_batch(*spoil(*signed(4)))


def test_malleable_signature_with_non_canonical_s_is_rejected() -> None:
    """S plus the group's order verifies by the equation, and is refused."""
    message, pair = b"pay", PAIRS[0]
    signature = pair.sign(message)
    s = int.from_bytes(signature[32:], "little") + ORDER
    malleable = signature[:32] + s.to_bytes(32, "little")
    assert verify_one(pair.public_key, message, signature)
    assert not verify_one(pair.public_key, message, malleable)


@pytest.mark.parametrize("point", SMALL_ORDER, ids=lambda point: point.hex()[:8])
def test_small_order_point_as_key_or_r_is_rejected(point: bytes) -> None:
    signature = PAIRS[0].sign(b"pay")
    assert not verify_one(point, b"pay", point + bytes(32))
    assert not verify_one(point, b"pay", signature)
    assert not verify_one(PAIRS[0].public_key, b"pay", point + signature[32:])


@pytest.mark.heavy
@settings(max_examples=200)
@given(
    number=st.integers(0, 3),
    place=st.integers(0, 32 + 5 + 64 - 1),
    bit=st.integers(0, 7),
)
def test_any_flipped_bit_gets_the_same_verdict_as_from_libsodium(
    number: int, place: int, bit: int
) -> None:
    pair = PAIRS[number]
    whole = bytearray(pair.public_key + b"hello" + pair.sign(b"hello"))
    whole[place] ^= 1 << bit
    key, message, signature = bytes(whole[:32]), bytes(whole[32:37]), bytes(whole[37:])
    assert verify_one(key, message, signature) == by_libsodium(key, message, signature)


@pytest.mark.parametrize(("key_size", "signature_size"), [(31, 64), (32, 63), (32, 65), (0, 0)])
def test_key_or_signature_of_the_wrong_length_is_refused(
    key_size: int, signature_size: int
) -> None:
    """That happens before libsodium is called."""
    with pytest.raises(BatchError, match="Expected a key of 32 and a signature of 64 bytes"):
        verify_signature(bytes(key_size), b"hello", bytes(signature_size))


@needs_vectors
def test_speccheck_edge_cases_match_libsodiums_published_results() -> None:
    """These are the twelve edge cases on which libraries differ."""
    cases = read_vectors("ed25519_speccheck.json")
    assert isinstance(cases, list)
    fields = ("pub_key", "message", "signature")
    verdicts = [verify_one(*(bytes.fromhex(case[field]) for field in fields)) for case in cases]
    assert "".join("V" if good else "X" for good in verdicts) == "XXXVXXXXXXXX"


@needs_vectors
def test_wycheproof_vectors_give_their_published_results() -> None:
    """Signatures of another length cannot even be passed in."""
    found = read_vectors("ed25519_wycheproof.json")
    assert isinstance(found, dict)
    checked = 0
    for group in found["testGroups"]:
        key = bytes.fromhex(group["publicKey"]["pk"])
        for test in group["tests"]:
            message, signature = bytes.fromhex(test["msg"]), bytes.fromhex(test["sig"])
            if len(signature) != 64:
                assert test["result"] == "invalid"
                continue
            assert verify_one(key, message, signature) == (test["result"] == "valid"), test
            checked += 1
    assert checked == 139


PAIR = KeyPair.from_seed(bytes(32))


def one_row(data: bytes) -> Bytes:
    return np.frombuffer(data, np.uint8).reshape(1, -1)


BATCH = one_row(PAIR.public_key), one_row(b"hello"), one_row(PAIR.sign(b"hello"))
"""One good signature."""


class FakeLanes:
    """Say what a test wants, and differ from libsodium on demand."""

    instructions = "fingers"

    def __init__(self) -> None:
        self.differ: Callable[[str], None] = lambda _what: None
        self.calls = 0

    def open(
        self, *, on_disagreement: Callable[[str], None], recheck_every: int, table_bytes: int
    ) -> OpenedLanes:
        self.differ, self.recheck_every = on_disagreement, recheck_every
        self.table_bytes = table_bytes
        return self

    def verify(
        self, public_keys: Bytes, messages: Bytes, signatures: Bytes
    ) -> npt.NDArray[np.bool_]:
        self.calls += 1
        return np.ones(len(public_keys), np.bool_)

    def check_keys(self, public_keys: Bytes) -> npt.NDArray[np.bool_]:
        self.calls += 1
        return np.ones(len(public_keys), np.bool_)


def unable(
    *, on_disagreement: Callable[[str], None], recheck_every: int, table_bytes: int
) -> OpenedLanes:
    """Be a machine without what lanes need."""
    raise EngineError("No vectors here.")


def test_libsodium_is_the_default_engine() -> None:
    """Nothing is loaded by itself."""
    engines = Engines(unable)
    assert engines.choice.name == "sodium"
    assert engines.verify(*BATCH).tolist() == [True]


@pytest.mark.parametrize("name", ["lanes", "auto"])
def test_simd_engine_is_used_with_its_settings_where_supported(name: EngineName) -> None:
    """Whether chosen by name or by "auto"."""
    lanes = FakeLanes()
    engines = Engines(lanes.open)
    assert engines.use(name, recheck_every=9, table_bytes=99).name == "lanes"
    assert engines.verify(*BATCH).tolist() == [True]
    assert engines.check_keys(BATCH[0]).tolist() == [True]
    assert (lanes.calls, lanes.recheck_every, lanes.table_bytes) == (2, 9, 99)


def test_auto_falls_back_to_libsodium_with_a_reason_if_simd_is_unsupported() -> None:
    engines = Engines(unable)
    choice = engines.use("auto")
    assert (choice.name, choice.reason) == ("sodium", "No vectors here.")
    assert engines.verify(*BATCH).tolist() == [True]


def test_explicitly_choosing_an_unsupported_simd_engine_raises() -> None:
    """The engine in use does not change."""
    engines = Engines(unable)
    before = engines.choice
    with pytest.raises(EngineError, match="No vectors here"):
        engines.use("lanes")
    assert engines.choice == before


def test_missing_numba_falls_back_to_libsodium_with_a_warning() -> None:
    """The warning names what to install."""

    def not_installed(**_settings: object) -> OpenedLanes:
        raise EngineMissingError(ModuleNotFoundError("No module named 'numba'"))

    engines = Engines(not_installed)
    with pytest.warns(UserWarning, match=r"install .*\[fast\]"):
        assert engines.use("lanes").name == "sodium"
    assert engines.verify(*BATCH).tolist() == [True]


def test_one_mismatch_with_libsodium_disables_the_simd_engine_permanently() -> None:
    """The alarm is raised once, libsodium verifies, and no choice brings the lanes back."""
    lanes, alarms = FakeLanes(), list[str]()
    engines = Engines(lanes.open)
    engines.use("auto", on_alarm=alarms.append)
    lanes.differ("They differ.")
    lanes.differ("They differ again.")
    assert alarms == ["They differ."]
    assert engines.choice.name == "sodium"
    assert engines.verify(*BATCH).tolist() == [True]
    assert engines.check_keys(BATCH[0]).tolist() == [True]
    assert lanes.calls == 0
    assert engines.use("auto").name == "sodium"
    with pytest.raises(EngineError, match="no longer trusted: They differ"):
        engines.use("lanes")


def test_engine_can_be_switched_back_to_libsodium() -> None:
    lanes = FakeLanes()
    engines = Engines(lanes.open)
    engines.use("lanes")
    assert engines.use("sodium").name == "sodium"
    engines.verify(*BATCH)
    assert lanes.calls == 0


def test_numba_is_not_imported_unless_the_simd_engine_is_chosen() -> None:
    """Verifying with libsodium, and even importing the lanes' package, leaves numba alone."""
    code = (
        "import sys, numpy, ledger_core, ledger_core.engines.lanes\n"
        "row = numpy.zeros((1, 64), numpy.uint8)\n"
        "ledger_core.verify_batch(row[:, :32], row, row)\n"
        "assert not {'numba', 'llvmlite'} & set(sys.modules)\n"
    )
    subprocess.run([sys.executable, "-c", code], check=True)


SIGNER = KeyPair.from_seed(bytes(32))


class Counting:
    """Verify, and count how many signatures were asked about."""

    def __init__(self) -> None:
        self.count = 0

    def __call__(
        self, public_keys: Bytes, messages: Bytes, signatures: Bytes
    ) -> npt.NDArray[np.bool_]:
        self.count += len(public_keys)
        return verify_by_sodium(public_keys, messages, signatures)

    def verify_one(self, public_key: bytes, message: bytes, signature: bytes) -> bool:
        self.count += 1
        return verify_one_by_sodium(public_key, message, signature)


def rows_of(messages: list[bytes], signed: list[bytes]) -> tuple[Bytes, Bytes, Bytes]:
    """Return the arrays of messages that carry the signatures of others."""

    def array(parts: list[bytes]) -> Bytes:
        return np.array([list(part) for part in parts], np.uint8)

    return (
        array([SIGNER.public_key] * len(messages)),
        array(messages),
        array([SIGNER.sign(message) for message in signed]),
    )


def test_valid_signature_is_cached_and_verified_only_once() -> None:
    counting = Counting()
    verify = Remembering(counting, counting.verify_one)
    assert verify(*rows_of([b"a", b"b"], [b"a", b"b"])).tolist() == [True, True]
    assert verify(*rows_of([b"b", b"c", b"a"], [b"b", b"c", b"a"])).tolist() == [True] * 3
    assert counting.count == 3


def test_invalid_signature_is_not_cached_and_is_rejected_every_time() -> None:
    counting = Counting()
    verify = Remembering(counting, counting.verify_one)
    assert verify(*rows_of([b"a", b"b"], [b"a", b"a"])).tolist() == [True, False]
    assert verify(*rows_of([b"b", b"a"], [b"a", b"b"])).tolist() == [False, False]
    assert counting.count == 4


def test_large_batches_bypass_the_signature_cache() -> None:
    counting = Counting()
    verify = Remembering(counting, counting.verify_one)
    messages = [bytes([number]) for number in range(REMEMBERED_ROWS_MAX + 1)]
    for _ in range(2):
        assert verify(*rows_of(messages, messages)).all()
    assert counting.count == 2 * (REMEMBERED_ROWS_MAX + 1)


def test_signature_cache_does_not_change_which_signatures_are_accepted() -> None:
    batch = rows_of([b"a", b"b"], [b"a", b"a"])
    with remembered_signatures():
        assert verify_batch(*batch).tolist() == [True, False]
        assert verify_batch(*batch).tolist() == [True, False]
    assert verify_batch(*batch).tolist() == [True, False]


def test_single_and_batch_verification_share_one_cache() -> None:
    counting = Counting()
    verify = Remembering(counting, counting.verify_one)
    assert verify.verify_one(SIGNER.public_key, b"a", SIGNER.sign(b"a"))
    assert verify(*rows_of([b"a", b"b"], [b"a", b"b"])).all()
    assert verify.verify_one(SIGNER.public_key, b"b", SIGNER.sign(b"b"))
    assert counting.count == 2
    assert not verify.verify_one(SIGNER.public_key, b"b", SIGNER.sign(b"a"))
    assert not verify.verify_one(
        KeyPair.from_seed(bytes([1]) * 32).public_key, b"a", SIGNER.sign(b"a")
    )
    assert counting.count == 4


def test_cache_of_locally_made_signatures_accepts_no_altered_message_or_signature() -> None:
    with remembered_signatures():
        signature = SIGNER.sign(b"a")
        assert verify_signature(SIGNER.public_key, b"a", signature)
        assert not verify_signature(SIGNER.public_key, b"b", signature)
        assert not verify_signature(SIGNER.public_key, b"a", signature[:-1] + b"\0")
    assert verify_signature(SIGNER.public_key, b"a", signature)
