"""A stopped agent's notes, for a command that must leave the journal in its format.

An owner may check or release a station before an upgrade, and then start the same version again.
"""

import asyncio
from pathlib import Path

from sqlalchemy import delete

from tangleway.runtime.journal.note_kinds import NoteName, check_declared
from tangleway.runtime.journal.reader import JournalReader
from tangleway.runtime.journal.sql_journal import SqlJournal, converted_errors, open_engine
from tangleway.runtime.journal.tables import NoteRow, table_of


class UnconvertedNotes:
    """Reads notes in today's format, and writes single ones without converting the others.

    Use it only for notes that a later conversion may see again, such as those of drivers.

    Raises:
        JournalUnavailableError: The journal cannot be read or written.
        JournalDamagedError: The journal is damaged.
        JournalVersionError: The journal was written by a newer program.
    """

    def __init__(self, path: Path) -> None:
        self._path = path

    async def notes(self, beginning: str) -> dict[str, bytes]:
        """Return the entries whose names start with `beginning`; none without a journal."""
        return await asyncio.to_thread(self._read, beginning) if self._path.exists() else {}

    async def note(self, name: NoteName, value: bytes | None) -> None:
        """Save a value under a name, or delete it. A missing journal is created."""
        check_declared({name: value})
        if not self._path.exists():
            await (await SqlJournal.open(self._path)).close()
        await asyncio.to_thread(self._write, name, value)

    def _read(self, beginning: str) -> dict[str, bytes]:
        with JournalReader(self._path) as journal:
            return journal.named_notes(beginning)

    def _write(self, name: str, value: bytes | None) -> None:
        table = table_of(NoteRow)
        with converted_errors(self._path), open_engine(self._path).begin() as file:
            file.execute(delete(table).where(table.c.name == name))
            if value is not None:
                file.execute(table.insert().values(name=name, value=value))
