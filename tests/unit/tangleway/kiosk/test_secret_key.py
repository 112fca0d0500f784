"""A kiosk does not start with only one of its key and its journal."""

from pathlib import Path

import pytest

from ledger_core import KeyPair
from tangleway.kiosk.cards.book import BALANCE_NOTE
from tangleway.kiosk.secret_key import load_or_create_secret, require_kiosk_journal
from tangleway.runtime import MemoryJournal, MissingFileError
from tangleway.settings import write_key


async def test_missing_key_is_an_error_if_the_journal_has_cards_of_an_earlier_release(
    tmp_path: Path,
) -> None:
    journal = MemoryJournal()
    await journal.note(BALANCE_NOTE + "ab", b"10")
    with pytest.raises(MissingFileError, match=r"kiosk.key is missing.*tangleway restore"):
        await load_or_create_secret(tmp_path, journal)
    assert not list(tmp_path.iterdir())


async def test_changed_secret_key_is_refused_until_a_marker_file_confirms_the_old_one_is_gone(
    tmp_path: Path,
) -> None:
    journal, other = MemoryJournal(), KeyPair.generate()
    first = await load_or_create_secret(tmp_path, journal)
    assert await load_or_create_secret(tmp_path, journal) == first
    (tmp_path / "kiosk.key").unlink()
    write_key(tmp_path / "kiosk.key", other)

    with pytest.raises(MissingFileError, match="has replaced the key"):
        await load_or_create_secret(tmp_path, journal)
    (tmp_path / "kiosk.key.gone").touch()
    assert await load_or_create_secret(tmp_path, journal) == other.seed
    assert not (tmp_path / "kiosk.key.gone").exists()


def test_key_without_its_journal_is_an_error(tmp_path: Path) -> None:
    require_kiosk_journal(tmp_path)
    write_key(tmp_path / "kiosk.key", KeyPair.generate())
    with pytest.raises(MissingFileError, match=r"journal.db is missing"):
        require_kiosk_journal(tmp_path)
