"""The copy that a program saves of a database that was deleted or replaced while it ran.

The copy lies beside the database's path, and its name ends with `.saved`. If that folder is gone,
the copy lies in the nearest one above. A lost folder is not created again, because its owner may be
about to copy or link another one to that path.
"""

import os
import shlex
import sqlite3
from collections.abc import Iterator
from contextlib import closing, suppress
from itertools import zip_longest
from pathlib import Path
from urllib.parse import quote

from ledger_core import InputError
from tangleway.basics.private_files import make_private

ENDING = ".saved"

LOG_ENDINGS = ("-wal", "-shm")
"""Endings of the files that SQLite keeps beside a database; they contain the latest changes."""

FOLDERS_MAX = 4
"""How many folders may take the copy: enough to get from a kiosk's receipts to the site's file."""


class SavedCopyError(InputError):
    """A database differs from the one that its program had open when it last ran."""


def open_existing(path: Path, *, mode: str) -> sqlite3.Connection:
    """Connect to a SQLite file without creating it; the mode is `ro` or `rw`."""
    address = f"file:{quote(str(path.absolute()))}?mode={mode}"
    return sqlite3.connect(address, uri=True, check_same_thread=False)


def save_copy(database: sqlite3.Connection, path: Path) -> Path:
    """Copy the open database of a path, and return the copy's path.

    Raises:
        OSError: The copy cannot be created.
        sqlite3.Error: It cannot be written, or the database cannot be read.
    """
    places = list(_places(path))
    saved = next((each for each in places if each.parent.is_dir()), places[-1])
    draft = saved.with_name(f"{saved.name}.{os.getpid()}")  # Several programs share a book.
    try:
        make_private(draft)
        with closing(sqlite3.connect(draft)) as copy:
            database.backup(copy)
            copy.execute("PRAGMA journal_mode = DELETE")  # So it is a single file.
        draft.replace(saved)
    finally:
        draft.unlink(missing_ok=True)
    return saved


def refuse_if_replaced(path: Path) -> None:
    """Refuse a database that is missing or different, if its last program has saved a copy.

    Raises:
        SavedCopyError: The owner must choose between the two.
    """
    path = path.absolute()
    for saved in _saved_copies(path):
        if _is_same(saved, path) or not saved.exists():  # Another user of a book has removed it.
            continue
        logs = shlex.join(f"{path}{ending}" for ending in LOG_ENDINGS)
        raise SavedCopyError(
            f"{path} was deleted or replaced while it was in use, and {saved} has its data: to"
            f" continue with that, run rm -f {logs} && {shlex.join(['mv', str(saved), str(path)])};"
            " to start without it, move that copy away"
        )


def accept_database(path: Path) -> None:
    """Check a database like `refuse_if_replaced`, and delete a copy that has the same content."""
    refuse_if_replaced(path)
    for saved in _saved_copies(path.absolute()):
        saved.unlink(missing_ok=True)


def _places(path: Path) -> Iterator[Path]:
    for folder in path.parents[:FOLDERS_MAX]:
        yield folder / ("-".join(path.relative_to(folder).parts) + ENDING)


def _saved_copies(path: Path) -> Iterator[Path]:
    """Yield the copies of a database. In a shared folder, other users' files do not count."""
    for saved in _places(path):
        with suppress(OSError):
            if saved.stat().st_uid == saved.parent.stat().st_uid or _is_own(saved):
                yield saved


def _is_own(path: Path) -> bool:
    return not hasattr(os, "geteuid") or path.stat().st_uid == os.geteuid()


def _is_same(saved: Path, path: Path) -> bool:
    try:
        with (
            closing(open_existing(saved, mode="ro")) as first,
            closing(open_existing(path, mode="ro")) as second,
        ):
            return all(a == b for a, b in zip_longest(first.iterdump(), second.iterdump()))
    except sqlite3.Error:
        return False
