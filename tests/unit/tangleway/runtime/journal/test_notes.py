"""Typed entries in a journal."""

from pathlib import Path

import pytest

from tangleway.runtime import JournalNotes
from tangleway.runtime.journal.sql_journal import SqlJournal


async def test_get_matches_the_exact_key_without_a_prefix_scan(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Anybody can ask a kiosk for `/sale/a`: the time must not reveal which numbers start so."""
    journal = await SqlJournal.open(tmp_path / "journal.db")
    try:
        sales = JournalNotes(journal, "sale/", int)
        await sales.set("ab", 1)
        monkeypatch.setattr(journal, "notes", None)
        assert [await sales.get(key) for key in ("", "a", "ab", "AB")] == [None, None, 1, None]
    finally:
        await journal.close()
