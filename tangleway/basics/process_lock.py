"""A lock file that only one process can hold; it contains the number of that process."""

import errno
import os
import sys
from contextlib import ExitStack, closing, suppress
from pathlib import Path

PROCESS_ID_SIZE_MAX = 32
"""Maximum size of the text in the lock file: more than the digits of any process number. [bytes]"""


class LockHeldError(Exception):
    """Another process has the lock.

    Args:
        process_id: The id of that process, as text; `unknown` if the file does not contain it yet.
    """

    def __init__(self, process_id: str) -> None:
        super().__init__(f"process {process_id} has the lock")
        self.process_id = process_id


class ProcessLock:
    """Locks a file, so that only one process uses something.

    The file is created if it does not exist.

    The operating system releases the lock when the process ends, even after a crash. The file is
    never deleted, because that could remove a lock that another process has just taken.

    Args:
        path: The file; its folder must exist.

    Raises:
        LockHeldError: Another process, or a different part of this process, has the lock.
        OSError: The file cannot be opened, or its file system has no locks.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        with ExitStack() as stack:
            file = os.open(path, os.O_RDWR | os.O_CREAT, 0o644)
            stack.callback(os.close, file)
            try:
                _lock(file, path, stack)
            except BlockingIOError as error:
                holder = os.read(file, PROCESS_ID_SIZE_MAX).decode(errors="replace").strip()
                raise LockHeldError(holder or "unknown") from error

            os.ftruncate(file, 0)
            with suppress(OSError):  # The lock also works on a full disk.
                os.write(file, f"{os.getpid()}\n".encode())
            self._held = stack.pop_all()

    def close(self) -> None:
        """Release the lock."""
        self._held.close()


def _lock(file: int, path: Path, stack: ExitStack) -> None:
    """Lock an open file until the stack is closed, or raise `BlockingIOError`."""
    if sys.platform != "win32":
        with suppress(ImportError):
            import fcntl

            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return

    # Without `flock`, SQLite knows how to lock. It gets a file of its own, because Windows lets
    # nobody read the process's number from a locked one.
    import sqlite3

    try:
        database = sqlite3.connect(f"{path}.held", timeout=0, check_same_thread=False)
        stack.enter_context(closing(database)).executescript(
            "PRAGMA journal_mode = OFF; BEGIN EXCLUSIVE"
        )
    except sqlite3.Error as error:
        is_held = error.sqlite_errorcode == sqlite3.SQLITE_BUSY
        raise OSError(errno.EAGAIN if is_held else errno.EIO, str(error)) from error
