"""The folder of a backup, and how files and journals are copied.

::

    backup/
      backup.json    the manifest: when, from where, which programs and items
      files/         the items, as they lie below the *root*: the folder that contains them all
        .state/      cars' data from the user's state folder, if that is outside the root
        .shm/        files from shared memory, likewise
      gone/          the last backups of programs that were removed on purpose

A journal in `files` is a single SQLite file, and a ledger is a data directory.
"""

import os
import shutil
import sqlite3
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path
from typing import Literal

import msgspec

from ledger_core import DamagedError, InputError, UnavailableError
from ledger_core.units import US_PER_S
from tangleway.basics.commands import command_line
from tangleway.basics.user_files import DOCUMENT_BYTES_MAX, read_file
from tangleway.basics.whole_files import settle_folder, whole_file, write_whole
from tangleway.operations.folders.program_files import (
    CARD_FOLDERS,
    MANIFEST,
    SHARED_MEMORY,
    Item,
    OwnedProgram,
)
from tangleway.operations.folders.site_folder import journal_changed_ns

FILES = "files"
GONE = "gone"

# The files and the manifest of a new layout, until they replace the earlier ones.
NEXT_FILES = "files.next"
NEXT_MANIFEST = f"{MANIFEST}.next"

DAMAGE = {sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB}
"""SQLite's codes for a damaged file."""


class BackupManifest(msgspec.Struct, frozen=True, kw_only=True):
    """The description of a backup. Its paths are those of the machine on which it was made."""

    schema: Literal["tangleway.backup/1"] = "tangleway.backup/1"
    made_at_us: int
    """When the copying began. [µs since 1970]"""
    root: str
    programs: tuple[OwnedProgram, ...]
    items: tuple[Item, ...]
    """The items that the backup has."""
    state: str = ""
    """The user's state folder, in which cars keep their data."""

    def __post_init__(self) -> None:
        """Refuse paths that would lead out of the folder of a restore."""
        items = [*self.items, *(item for each in self.programs for item in each.items)]
        labels = [path for each in self.programs for path in (each.settings_file, each.site_folder)]
        for path in map(Path, [*(item.path for item in items), *filter(None, labels)]):
            may_be_outside = is_card_data(path, self.state) or Path(SHARED_MEMORY) in path.parents
            if ".." in path.parts or not (may_be_outside or path.is_relative_to(self.root)):
                raise ValueError(f"{path} is not below {self.root}")
        if not Path(self.root).is_absolute() or Path(self.root) in {Path(i.path) for i in items}:
            raise ValueError(f"{self.root} cannot be the folder of its items")

    def place(self, path: str | Path, folder: Path) -> Path:
        """Return where a path lies if another folder replaces the root."""
        path = Path(path)
        if path.is_relative_to(self.root):
            return folder / path.relative_to(self.root)
        if is_card_data(path, self.state):
            return folder / ".state" / path.relative_to(self.state)
        return folder / ".shm" / path.relative_to(SHARED_MEMORY)

    def original(self, place: Path) -> Path:
        """Return the path whose copy lies at a place in `files`; the reverse of `place`."""
        first, *rest = place.parts
        distant = {".state": self.state, ".shm": SHARED_MEMORY}.get(first)
        return Path(distant, *rest) if distant else self.root / place

    def moved(self, path: str | Path, *, root: Path, state: Path) -> Path:
        """Return where programs need an item if the root or the state folder is another one."""
        path = Path(path)
        has_same_root = root == Path(self.root)
        if is_card_data(path, self.state) and not (has_same_root and path.is_relative_to(root)):
            return state / path.relative_to(self.state)
        return path if has_same_root else self.place(path, root)

    @property
    def made_at(self) -> str:
        """The time of the backup, for people."""
        return f"{datetime.fromtimestamp(self.made_at_us // US_PER_S, UTC):%Y-%m-%d %H:%M:%S} UTC"


def is_card_data(path: Path, state: str | Path) -> bool:
    """Return whether a path belongs to a card's folder in a user's state folder."""
    return bool(state) and any(Path(state, kind) in path.parents for kind in CARD_FOLDERS)


def shown_path(path: str | Path, root: str | Path) -> Path:
    """Return a path relative to a folder; unchanged if it is outside."""
    return Path(path).relative_to(root) if Path(path).is_relative_to(root) else Path(path)


def read_manifest(backup: Path) -> BackupManifest:
    """Return the manifest of a backup.

    Raises:
        InputError: The folder has no backup.
        DamagedError: The manifest is damaged.
    """
    file = backup / MANIFEST
    try:
        finish_rearranging(backup)
        return msgspec.json.decode(read_file(file, DOCUMENT_BYTES_MAX), type=BackupManifest)
    except OSError as error:
        raise InputError(
            f"cannot read {file} ({error.strerror}): name a folder that `backup` has made;"
            f" for one of `ledger backup`, use {command_line('ledger', 'restore', file.parent)}"
        ) from error
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise DamagedError(f"{file} is damaged ({error}): use another backup") from error


def write_manifest(file: Path, manifest: BackupManifest) -> None:
    """Write a manifest, completely or not at all."""
    write_whole(file, msgspec.json.format(msgspec.json.encode(manifest)) + b"\n")


def finish_rearranging(backup: Path) -> None:
    """Put a backup's new layout in place if it is complete, even after a crash in this function."""
    if not (backup / NEXT_MANIFEST).exists():
        return
    replaced = backup / f"{FILES}.old"
    if (backup / NEXT_FILES).exists():
        if (backup / FILES).exists():
            (backup / FILES).rename(replaced)
        (backup / NEXT_FILES).rename(backup / FILES)
        settle_folder(backup)
    shutil.rmtree(replaced, ignore_errors=True)
    (backup / NEXT_MANIFEST).replace(backup / MANIFEST)
    settle_folder(backup)


def check_plain_files(files: Path) -> None:
    """Check that a backup has only files and folders: a link would copy this machine's own files.

    Raises:
        DamagedError: It has a link, a pipe or a device.
    """
    if files.is_symlink():
        raise _not_plain_error(files)
    if not files.exists():
        return
    with os.scandir(files) as found:
        others = [each for each in found if not each.is_file(follow_symlinks=False)]
    for each in others:
        if not each.is_dir():
            raise _not_plain_error(Path(each))
        check_plain_files(Path(each))


def _not_plain_error(path: Path) -> DamagedError:
    return DamagedError(
        f"{path} is a link or a device, which no backup contains: use another backup"
    )


def copy_file(source: Path, target: Path) -> None:
    """Copy a file with its time, completely or not at all."""
    target.parent.mkdir(parents=True, exist_ok=True)
    with source.open("rb") as content, whole_file(target) as copy:
        changed_ns = os.fstat(content.fileno()).st_mtime_ns
        shutil.copyfileobj(content, copy)
    os.utime(target, ns=(changed_ns, changed_ns))


def copy_journal(source: Path, target: Path) -> None:
    """Copy a journal into a single new file, even while its program writes.

    Raises:
        DamagedError: The journal is damaged.
        UnavailableError: It cannot be read, or the copy cannot be written.
    """
    target.parent.mkdir(parents=True, exist_ok=True)
    changed_ns = journal_changed_ns(source)
    try:
        with closing(_open_to_read(source)) as journal, closing(sqlite3.connect(target)) as copy:
            journal.backup(copy)
            copy.execute("PRAGMA journal_mode = DELETE")
    except sqlite3.Error as error:
        raise _journal_error(source, error) from error
    os.utime(target, ns=(changed_ns, changed_ns))


def checked_starts(journal: Path, *, name: Path) -> int:
    """Check a journal for damage, and return how often its program has been started.

    Args:
        journal: The file.
        name: The path by which errors call it.

    Raises:
        DamagedError: The journal is damaged.
        UnavailableError: It cannot be read.
    """
    try:
        with closing(_open_to_read(journal)) as file:
            if file.execute("PRAGMA quick_check").fetchone() != ("ok",):
                raise _damaged_error(name)
            return int(file.execute("SELECT coalesce(max(number), 0) FROM boot").fetchone()[0])
    except sqlite3.Error as error:
        raise _journal_error(name, error) from error


def _open_to_read(journal: Path) -> sqlite3.Connection:
    return sqlite3.connect(f"{journal.absolute().as_uri()}?mode=ro", uri=True)


def _journal_error(journal: Path, error: sqlite3.Error) -> DamagedError | UnavailableError:
    # The lowest byte is the kind of error; the others give details.
    if error.sqlite_errorcode & 0xFF in DAMAGE:
        return _damaged_error(journal)
    return UnavailableError(f"cannot copy {journal} ({error}): check both folders and their disks")


def _damaged_error(journal: Path) -> DamagedError:
    return DamagedError(f"{journal} is damaged, so nothing was copied: use an earlier backup")
