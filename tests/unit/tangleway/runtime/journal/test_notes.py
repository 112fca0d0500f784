"""Typed entries in a journal."""

import copy
import pickle
from pathlib import Path

import pytest

from charger_agent.devices import PrefixedNotes
from tangleway.runtime import JournalNotes, MemoryJournal
from tangleway.runtime.errors import JournalDamagedError
from tangleway.runtime.journal.note_kinds import NoteKind, declared_kinds, forget_damaged
from tangleway.runtime.journal.receipt_notes import ReceiptState
from tangleway.runtime.journal.sql_journal import SqlJournal

NUMBER_NOTE = NoteKind("test number/", int)
STATE_NOTE = NoteKind("test {}/state", ReceiptState, encoding="text", if_damaged=forget_damaged)


async def test_get_matches_the_exact_key_without_a_prefix_scan(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Anybody can ask a kiosk for `/sale/a`: the time must not reveal which numbers start so."""
    journal = await SqlJournal.open(tmp_path / "journal.db")
    try:
        sales = JournalNotes(journal, NUMBER_NOTE)
        await sales.set("ab", 1)
        monkeypatch.setattr(journal, "notes", None)
        assert [await sales.get(key) for key in ("", "a", "ab", "AB")] == [None, None, 1, None]
    finally:
        await journal.close()


async def test_journals_refuse_an_undeclared_kind_and_save_nothing(tmp_path):
    for journal in (MemoryJournal(), await SqlJournal.open(tmp_path / "journal.db")):
        with pytest.raises(ValueError, match="'unheard of/1' has no kind"):
            await journal.note_all({NUMBER_NOTE + "1": b"1", "unheard of/1": b"1"})
        await journal.note("unheard of/1", None)
        assert await journal.notes("") == {}
        await journal.close()


async def test_custom_driver_saves_any_name():
    notes = PrefixedNotes(MemoryJournal())
    await notes.note("my wallbox/phases", b"3")
    assert await notes.notes("my") == {"my wallbox/phases": b"3"}


async def test_owner_takes_its_place_in_the_name():
    journal = MemoryJournal()
    await JournalNotes(journal, STATE_NOTE.of("a{}")).set("", ReceiptState.DUE)
    assert await journal.notes(STATE_NOTE) == {"test a{}/state": b"due"}


def test_policy_of_the_kind_decides_about_damage():
    assert STATE_NOTE.among({"test a/state": b"\xff", "test b/state": b"kept"}) == {
        "b/state": ReceiptState.KEPT
    }
    with pytest.raises(JournalDamagedError, match="'test number/1' cannot be read"):
        NUMBER_NOTE.among({"test number/1": b"one"})


def test_copy_of_a_kind_is_no_new_declaration():
    before = declared_kinds()
    for again in (copy.deepcopy(STATE_NOTE), pickle.loads(pickle.dumps(STATE_NOTE))):
        assert again.of(1).name == "test 1/state"
    assert declared_kinds() == before
