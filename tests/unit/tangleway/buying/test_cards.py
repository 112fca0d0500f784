"""A card is money: its owner alone reads it, and nothing shows its key."""

import stat
from pathlib import Path

import pytest

from ledger_core import KeyPair
from tangleway.buying import PrepaidCard, read_card, write_card
from tangleway.cli.ledger.card import write_qr
from tangleway.settings import KeyFileError, SettingsError, dump

KEY = KeyPair.from_seed(bytes(range(32)))


def new_card() -> PrepaidCard:
    return PrepaidCard(
        network="street",
        node="tcp://127.0.0.1:5600",
        node_key=32 * "ab",
        broker="mqtt://127.0.0.1:1883",
        policy='log = "street"\n',
        key=KEY.seed.hex(),
    )


def test_card_file_is_owner_only_round_trips_and_is_never_overwritten(tmp_path: Path) -> None:
    file = tmp_path / "anna.toml"
    write_card(file, new_card())
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    assert read_card(file) == new_card()
    assert read_card(file).key_pair.public_key == KEY.public_key
    with pytest.raises(KeyFileError, match="this file exists"):
        write_card(file, new_card())


def test_a_card_that_others_can_read_is_refused(tmp_path: Path) -> None:
    """Somebody may have spent it."""
    file = tmp_path / "anna.toml"
    write_card(file, new_card())
    file.chmod(0o644)
    with pytest.raises(KeyFileError, match="chmod 600"):
        read_card(file)


def test_secret_key_appears_neither_in_repr_nor_in_error_messages(tmp_path: Path) -> None:
    assert KEY.seed.hex() not in f"{new_card()!r} {new_card()}"
    file = tmp_path / "anna.toml"
    broken = KEY.seed.hex()[:-1]
    file.write_text(dump(new_card()).replace(KEY.seed.hex(), broken), "utf-8")
    file.chmod(0o600)
    with pytest.raises(SettingsError) as raised:
        read_card(file)
    assert "key" in str(raised.value)
    assert broken[:16] not in str(raised.value)


@pytest.mark.parametrize(("kind", "beginning"), [("png", b"\x89PNG"), ("svg", b"<?xml")])
def test_card_is_exported_as_an_owner_only_png_or_svg_qr_code(
    tmp_path: Path, kind: str, beginning: bytes
) -> None:
    """The picture is money, too."""
    file = tmp_path / f"anna.{kind}"
    write_qr(file, new_card())
    assert file.read_bytes().startswith(beginning)
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    with pytest.raises(KeyFileError, match=r"\.png or \.svg"):
        write_qr(tmp_path / "anna.gif", new_card())
