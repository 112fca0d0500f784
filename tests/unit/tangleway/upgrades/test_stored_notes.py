"""Each conversion sees the changes of those before it, and the file gets none of them yet."""

import sqlite3
from contextlib import closing

import pytest

from tangleway.upgrades.stored_notes import StoredNotes

STORED = {"sale/1": b'{"paid": 1}', "sale/2": b'{"paid": 2}', "sale/3": b"{", "sales": b"{}"}


@pytest.fixture
def notes():
    with closing(sqlite3.connect(":memory:")) as file:
        file.execute("CREATE TABLE note (name PRIMARY KEY, value)")
        file.executemany("INSERT INTO note VALUES (?, ?)", STORED.items())
        yield StoredNotes(file, now_us=1)


def test_changes_lie_on_top_of_the_stored_notes(notes):
    notes.set_json("sale/0", 0)
    assert list(notes.take("sale/")) == ["0", "1", "2", "3"]

    assert notes.under("") == {"sales": b"{}"}
    assert notes.get("sale/1") is None
    assert dict(notes.file.execute("SELECT name, value FROM note")) == STORED


def test_editing_changes_only_the_notes_whose_fields_differ(notes):
    for _, sale in notes.editing("sale/"):
        sale["paid"] = 2

    assert notes.changes == {"sale/1": b'{"paid":2}'}
