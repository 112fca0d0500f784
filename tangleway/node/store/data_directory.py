"""A node's data directory, used by one node at a time.

Besides naming its files, `DataDirectory` has two jobs. It detects that it is a *copy*, which may
lack records that were already signed; it remains one until `confirm_latest`. And it keeps a
*reserve* of disk space, so that a ledger on a full disk can still be pruned.
"""

import contextlib
import os
import shutil
from hashlib import shake_128
from pathlib import Path
from typing import Self

from tangleway.basics.held_files import HeldFiles
from tangleway.basics.process_lock import LockHeldError, ProcessLock
from tangleway.basics.saved_copies import refuse_if_replaced
from tangleway.basics.whole_files import write_whole
from tangleway.basics.write_ahead_room import keep_write_ahead_room
from tangleway.node.errors import DataInUseError, LogDamagedError, LogWriteError

UNFINISHED = "unfinished"
"""Name of the file that marks a directory with an unfinished import; the other files there are
ignored."""

LOG = "log.sqlite"
CHECKPOINTS = "checkpoints.sqlite"

HOME_IS = "home.is"

# The contents of `home.is` after a restore, and after a replica's promotion.
COPIED = b"elsewhere"
PROMOTED = b"promoted"

RESERVE = "reserve"
"""Name of the file that keeps disk space for pruning: deleting data needs some, too."""

RESERVE_BYTES = 8 * 1_024 * 1_024
"""Size of that file: enough to open a ledger, and for the first steps of pruning. [bytes]"""

RESERVE_BUDGET_MIN = 100_000_000
"""Smallest size limit with that file, which takes less than a tenth of it then. [bytes]"""

WRITE_AHEAD_BYTES = 6 * 1_024 * 1_024
"""Size that the log's write-ahead file gets at the start. In use it would grow to about this size
anyway, and then be overwritten from its beginning. [bytes]"""

LOG_ROOM_BYTES = 12 * 1_024 * 1_024
"""Disk space that this file owns, so that about five hundred more batches can be saved when the
database cannot grow. [bytes]"""


class DataDirectory:
    """A data directory, created if necessary and locked against all other nodes.

    The lock ends with the process, even if that crashes.

    Raises:
        DataInUseError: Another node uses the directory.
        LogWriteError: The directory cannot be created, or is not writable.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        try:
            path.mkdir(parents=True, exist_ok=True)
            self._lock = ProcessLock(path / "lock")
        except OSError as error:
            raise LogWriteError(
                f"{path} cannot be used ({error.strerror}); name a directory that can be written."
            ) from error
        except LockHeldError as error:
            raise DataInUseError(
                f"{path} is used by another node (process {error.process_id}); "
                "stop that one or name another directory."
            ) from error
        self.files = HeldFiles()
        """The files whose loss stops a node or validator."""
        self.files.add_lock(self._lock.path)

    @property
    def is_copy(self) -> bool:
        """Whether the directory is a copy, for example from a backup, that nobody has confirmed.

        The file `home.is` contains the inode number and the time of the file `home`. If `home` is
        copied, the copy has another inode number and time. If one of the two files is missing,
        both are written now, and the directory counts as confirmed. `chown` changes that time too,
        so the same inode with another owner is no copy.
        """
        try:
            noted = self.home_is.read_bytes()
            is_same = noted == self._identity().encode()
        except OSError:  # the directory is new, or the operator has deleted the file
            self.confirm_latest()
            return False
        if is_same:
            self._note_owner()
        elif self._was_handed_over(noted):
            self.confirm_latest()
            return False
        return not is_same

    def confirm_latest(self) -> None:
        """Confirm that this directory contains the latest state, not an old copy.

        If the disk is full, do nothing.
        """
        with contextlib.suppress(OSError):
            self._home.touch()
            write_whole(self.home_is, self._identity().encode())
        self._note_owner()

    def _note_owner(self) -> None:
        with contextlib.suppress(OSError):
            owner = str(self._home.stat().st_uid).encode()
            if not self._owner_note.exists() or self._owner_note.read_bytes() != owner:
                write_whole(self._owner_note, owner)

    def _was_handed_over(self, identity: bytes) -> bool:
        """Return whether `home` is the file of a noted identity, and has got another owner."""
        with contextlib.suppress(OSError, ValueError):
            home = self._home.stat()
            inode, changed_ns = map(int, identity.split())
            # A copy may get the inode number of a deleted original, but `cp` gives it a new time.
            is_same_file = inode == home.st_ino and home.st_mtime_ns == changed_ns
            return is_same_file and int(self._owner_note.read_bytes()) != home.st_uid
        return False

    @property
    def is_new(self) -> bool:
        """Whether no node has ever run here."""
        return not self._home.exists()

    @property
    def is_confirmed_by_hand(self) -> bool:
        """Whether an operator has deleted `home.is`. Ask this before `is_copy`, which writes it."""
        return not self.is_new and not self.home_is.exists()

    def mark_as_copy(self) -> None:
        """Record that this directory is a copy, and may lack the latest signed records."""
        self._home.touch()
        write_whole(self.home_is, COPIED)

    def mark_as_promoted(self) -> None:
        """Record that a replica has replaced the ledger's server, which makes the ledger a copy."""
        if not self.is_copy:
            write_whole(self.home_is, PROMOTED)

    @property
    def is_promoted(self) -> bool:
        """Whether the ledger only counts as a copy because of `mark_as_promoted`."""
        with contextlib.suppress(OSError):
            return self.home_is.read_bytes() == PROMOTED
        return False

    def keep_reserve(self, *, budget_bytes: int | None) -> None:
        """Occupy some disk space for `release_reserve`, unless the disk is nearly full already.

        Args:
            budget_bytes: The directory's size limit; a small one leaves no room for this. [bytes]
        """
        if budget_bytes is not None and budget_bytes < RESERVE_BUDGET_MIN:
            self.release_reserve()
            return

        reserve = self.path / RESERVE
        with contextlib.suppress(OSError):
            if not reserve.exists() and shutil.disk_usage(self.path).free > 2 * RESERVE_BYTES:
                # Zeros would take no space on a file system that compresses.
                reserve.write_bytes(shake_128().digest(RESERVE_BYTES))

    def release_reserve(self) -> None:
        """Free the reserved disk space, so that a ledger on a full disk can be pruned."""
        with contextlib.suppress(OSError):
            (self.path / RESERVE).unlink()

    def extend_write_ahead_file(self) -> None:
        """Give the open log's write-ahead file its usual size, unless there is no reserve.

        Syncing a file that has grown takes twice as long as syncing an overwritten part. Without
        this, a node's first thousand batches would be slow. SQLite ignores the appended zeros.
        """
        if not (self.path / RESERVE).exists():
            return

        path = self.log.with_name(f"{self.log.name}-wal")
        with contextlib.suppress(OSError):  # With a database server, there is no such file.
            missing = WRITE_AHEAD_BYTES - path.stat().st_size
            if missing > 0 and shutil.disk_usage(self.path).free > 2 * WRITE_AHEAD_BYTES:
                with path.open("ab") as file:
                    file.write(bytes(missing))
                    file.flush()
                    os.fsync(file.fileno())
        keep_log_room(self.log)

    def _identity(self) -> str:
        found = self._home.stat()
        return f"{found.st_ino} {found.st_ctime_ns}"

    @property
    def _home(self) -> Path:
        return self.path / "home"

    @property
    def _owner_note(self) -> Path:
        return self.path / "home.owner"

    @property
    def home_is(self) -> Path:
        """The file that shows whether this directory is a copy."""
        return self.path / HOME_IS

    @property
    def log(self) -> Path:
        """The database of the log."""
        return self.path / LOG

    @property
    def checkpoints(self) -> Path:
        """The database of signed checkpoints."""
        return self.path / CHECKPOINTS

    @property
    def index(self) -> Path:
        """Path of the database with the look-up indexes, which can be rebuilt from the log."""
        return self.path / "index.sqlite"

    @property
    def snapshots(self) -> Path:
        """The folder of snapshots."""
        return self.path / "snapshots"

    @property
    def timeline(self) -> Path:
        """The file with the number of the latest PostgreSQL timeline.

        The number grows each time a replica replaces the database server. A town whose etcd has
        the ledger's head needs no such file.
        """
        return self.path / "store.timeline"

    def close(self) -> None:
        """Release the directory's lock."""
        self.files.close()
        self._lock.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *reason: object) -> None:
        self.close()


def keep_log_room(log: Path) -> None:
    """Allocate room for a full disk inside an open log, if its data directory has a reserve."""
    keep_write_ahead_room(log, LOG_ROOM_BYTES, reserve=log.with_name(RESERVE))


def refuse_replaced_ledger(path: Path) -> None:
    """Refuse a data directory whose files were deleted or replaced while a program used them.

    Raises:
        SavedCopyError: That program has saved other data than the directory has.
    """
    for name in (LOG, CHECKPOINTS):
        refuse_if_replaced(path / name)


def check_finished(path: Path) -> None:
    """Refuse a directory with an unfinished import.

    Args:
        path: The data directory.

    Raises:
        LogDamagedError: The directory contains an unfinished import.
    """
    if (path / UNFINISHED).exists():
        raise LogDamagedError(
            f"{path} is left from an interrupted import: import again, which deletes it."
        )
