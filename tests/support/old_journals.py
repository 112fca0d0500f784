"""Converts a journal in memory as a start converts one in a file."""

import json
import sqlite3
from contextlib import closing
from unittest import mock

from tangleway.runtime.journal import note_kinds
from tangleway.upgrades.journals import convert_journal

TABLES = """
    CREATE TABLE note (name PRIMARY KEY, value);
    CREATE TABLE dialogue (dialogue, transactions, snapshot);
    CREATE TABLE chunk (dialogue, "index", readings);
"""


async def plant(journal, notes):
    """Save notes whose kinds today's code may not declare."""
    with mock.patch.object(note_kinds, "_prefixes", ("",)):
        await journal.note_all(notes)


async def convert(journal, *, now_us=1, since=3):
    before = await journal.notes("")
    dialogues = [
        (each.dialogue, json.dumps(each.transactions), each.snapshot)
        for each in await journal.sessions()
    ]
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as file:
        file.executescript(f"{TABLES} PRAGMA user_version = {since}")
        file.executemany("INSERT INTO note VALUES (?, ?)", before.items())
        file.executemany("INSERT INTO dialogue VALUES (?, ?, ?)", dialogues)
        convert_journal(file, now_us=now_us)
        await plant(journal, dict.fromkeys(before) | dict(file.execute("SELECT * FROM note")))
        if file.execute("PRAGMA table_info(kiosk_sale)").fetchall():  # There were sales in notes.
            file.executescript("DROP TABLE note; DROP TABLE dialogue; DROP TABLE chunk")
            journal.read_tables(file.backup)
    return journal


async def convert_all(town):
    for journal in town.journals.values():
        await convert(journal, now_us=town.clock.now_us())
