"""Keeps disk space in a file, with which a program ends its sales on a full disk.

The space is given back in small parts, because whatever has filled the disk may go on writing.
Where freed space is only for root, the journal writes into room that it has allocated beforehand.
"""

import contextlib
import os
import shutil
from hashlib import shake_128
from pathlib import Path

from tangleway.basics.write_ahead_room import keep_write_ahead_room
from tangleway.runtime.clock import Clock

RESERVE_FILE = "sales.reserve"

RESERVE_BYTES = 16_000_000
"""Enough for a journal's write-ahead log, the ledger's, and the ends of a thousand sales."""

JOURNAL_ROOM_BYTES = 16_000_000
"""The room inside a journal's write-ahead log: enough for about a thousand saves."""

PART_BYTES = 1_000_000

WORKING_BYTES = 2_000_000
"""The reserve keeps this much space free: a site needs about that much to start."""

FULL_BYTES = 8_000_000
"""With less free space, the disk counts as full, and no sale begins. That is more than the reserves
of a site's programs keep free together."""

WATCHED_BYTES = 500_000_000
"""With less free space, the disk is checked each second; otherwise ten times more rarely."""

LOOK_INTERVAL_S = 1.0


class DiskReserve:
    """The reserve in the folder of a journal. A folder that cannot be used has none."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._file = folder / RESERVE_FILE
        self.was_used = self._file.exists() and self._size() < RESERVE_BYTES
        """Whether the disk was full when the program last ran."""

    @property
    def is_disk_full(self) -> bool:
        return self._free_bytes() < FULL_BYTES

    def give_part(self) -> bool:
        """Free a part of the reserve; return False if there is none, or if that does not help.

        If a part has only refilled root's share of the disk, the file gets an odd size. Then no
        program gives another part until the disk has had some free space again.
        """
        with contextlib.suppress(OSError):
            size = self._size()
            before = shutil.disk_usage(self._folder)
            if not size or (size % PART_BYTES and not before.free):
                return False
            kept = (size - 1) // PART_BYTES * PART_BYTES
            os.truncate(self._file, kept)
            after = shutil.disk_usage(self._folder)
            if after.free or after.used >= before.used:
                return True
            os.truncate(self._file, max(0, kept - 1))
        return False

    def keep_room_in(self, journal: Path) -> None:
        """Allocate room inside an open journal of this folder, unless it still has that."""
        keep_write_ahead_room(journal, JOURNAL_ROOM_BYTES, reserve=self._file)

    def make_room(self) -> None:
        """Free enough of the reserve to work with."""
        missing = WORKING_BYTES - self._free_bytes()
        # Counted beforehand: some file systems show the freed space late.
        for _ in range(0, missing, PART_BYTES):
            self.give_part()

    def adjust(self) -> None:
        """Make room on a full disk, and fill the reserve if the disk has room for that."""
        self.make_room()
        missing = RESERVE_BYTES - self._size()
        if missing > 0 and self._free_bytes() > missing + 2 * FULL_BYTES:
            with contextlib.suppress(OSError):
                self._fill(missing)

    async def keep(self, clock: Clock) -> None:
        """Adjust the reserve until cancelled."""
        while True:
            is_watched = self._free_bytes() < WATCHED_BYTES
            await clock.sleep(LOOK_INTERVAL_S if is_watched else 10 * LOOK_INTERVAL_S)
            self.adjust()

    def _fill(self, missing: int) -> None:
        self._file.touch(mode=0o600)
        with self._file.open("ab") as file:
            try:
                os.posix_fallocate(file.fileno(), 0, RESERVE_BYTES)
            except (AttributeError, OSError):  # Zeros take no space on a disk that compresses.
                file.write(shake_128().digest(missing))

    def _size(self) -> int:
        try:
            return self._file.stat().st_size
        except OSError:
            return 0

    def _free_bytes(self) -> int:
        try:
            return shutil.disk_usage(self._folder).free
        except OSError:  # Whatever uses the folder reports that.
            return WATCHED_BYTES
