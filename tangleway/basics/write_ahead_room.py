"""Allocates disk space inside SQLite's write-ahead log, where no other program can take it.

Freeing a reserve does not help if root has filled an ext4 disk, because freed blocks first refill
root's share. Blocks that a file already owns can still be written. If the database cannot grow,
SQLite keeps all further commits in its write-ahead log, so only that and its index need room.
"""

import ctypes
import os
import shutil
import sys
from contextlib import suppress
from pathlib import Path

KEEP_SIZE = 1
"""Linux's `FALLOC_FL_KEEP_SIZE`: the blocks lie beyond the file's end, so SQLite sees no change."""

FREE_FACTOR_MIN = 4
"""How many times its size must be free, so that a room leaves space for the programs' reserves."""

BLOCK_BYTES = 512
"""The unit of `st_blocks`."""

LOG_BYTES_PER_INDEX_BYTE = 128
"""The log's index, the file `-shm`, needs eight bytes for each page of at least a kilobyte."""


def keep_write_ahead_room(database: Path, size_bytes: int, *, reserve: Path) -> None:
    """Let an open database's write-ahead log own `size_bytes`, unless the disk is nearly full.

    The room ends when SQLite shortens or deletes that file. A repeated call costs one `stat`.

    Args:
        reserve: The program's reserve file. Without one, the program gets no room either.
    """
    if sys.platform != "linux":
        return
    log = database.with_name(f"{database.name}-wal")
    with suppress(OSError):
        if log.stat().st_blocks * BLOCK_BYTES >= size_bytes or not reserve.exists():
            return
        if shutil.disk_usage(log).free > FREE_FACTOR_MIN * size_bytes:
            # Closing a file ends the process's locks on it, but SQLite has none on this one.
            with log.open("r+b", buffering=0) as file:
                is_allocated = _allocate(file.fileno(), size_bytes)
            index = database.with_name(f"{database.name}-shm")
            if is_allocated and (descriptor := _open_descriptor(index)) is not None:
                _allocate(descriptor, size_bytes // LOG_BYTES_PER_INDEX_BYTE)


def _open_descriptor(file: Path) -> int | None:
    """Return SQLite's own descriptor of a file, because closing another one would end its locks."""
    wanted = file.stat()
    for number in [int(each.name) for each in Path("/proc/self/fd").iterdir()]:
        with suppress(OSError):  # It was closed meanwhile.
            if os.path.samestat(os.fstat(number), wanted):
                return number
    return None


def _allocate(descriptor: int, size_bytes: int) -> bool:
    """Allocate blocks, and return whether that worked; Python's own call would change the size."""
    library = ctypes.CDLL(None)
    allocate = getattr(library, "fallocate64", None) or library.fallocate  # musl has only this one.
    return not allocate(descriptor, KEEP_SIZE, ctypes.c_int64(0), ctypes.c_int64(size_bytes))
