"""Checks a journal's file without changing it."""

from pathlib import Path

from tangleway.runtime.errors import JournalDamagedError
from tangleway.runtime.journal.reader import JournalReader
from tangleway.runtime.journal.sql_journal import SIZE_CHECKED_AT_START_MAX, damaged, is_consistent


def check_journal_file(path: Path, *, is_thorough: bool) -> None:
    """Raise what opening a journal would raise. Only a thorough check reads all of a large one.

    Raises:
        JournalUnavailableError: The journal cannot be read.
        JournalDamagedError: The journal is damaged.
        JournalVersionError: The journal was written by a newer program.
    """
    with JournalReader(path) as journal:
        is_read = is_thorough or path.stat().st_size <= SIZE_CHECKED_AT_START_MAX
        if is_read and not journal.read(is_consistent):
            raise JournalDamagedError(damaged(path))
