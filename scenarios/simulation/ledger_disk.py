"""The storage of a simulated node: its log and checkpoints. The index is rebuilt at each start.

If a scenario uses snapshots, they are real files in a temporary folder.
"""

import weakref
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from shutil import copytree, rmtree
from tempfile import mkdtemp
from typing import cast

from ledger_core import RECORD_SIZE, Note
from scenarios.simulation.disk import Disk
from tangleway.node import LogWriteError
from tangleway.node.cosigning import CheckpointRole, CheckpointStore
from tangleway.node.index import Index
from tangleway.node.log import FIRST_DIGEST, DatabaseLog, LogEntry, Stored, chain_digest
from tangleway.node.store import Stores


@dataclass
class SimulatedLog:
    """The node's log; the object is kept when the node ends, as a file would be."""

    disk: Disk | None = None
    """The disk of the running node; a restarted node has a new one."""
    kept: list[LogEntry] = field(default_factory=list)
    """The entries, without payloads."""
    digests: list[bytes] = field(default_factory=list)
    """The hash chain's value after each entry."""
    payloads: dict[int, bytes] = field(default_factory=dict)
    """Payloads by position."""
    size: int = 0
    """Number of records in the log."""
    first: int = 0
    """Position of the first record that was not pruned."""

    async def begin(self, first: int, digest: bytes) -> None:
        """Raise an error: a simulated log always starts with the first record."""
        raise AssertionError("a simulated log cannot begin after the genesis record")

    @property
    def digest(self) -> bytes:
        """The hash chain's value after the last entry."""
        return self.digests[-1] if self.digests else FIRST_DIGEST

    def digest_before(self, position: int) -> bytes | None:
        """Return the hash chain's value before a position, None if no entry starts there."""
        place = self._entry_index(position)
        start = self.kept[place].first if place < len(self.kept) else self.size
        if start != position:
            return None
        return self.digests[place - 1] if place else FIRST_DIGEST

    async def append(self, entry: LogEntry) -> None:
        """Save an entry."""
        await self.extend([entry])

    async def extend(self, entries: Sequence[LogEntry]) -> None:
        """Save several entries, all or none."""

        async def write() -> None:
            for entry in entries:
                assert entry.first == self.size, "entries follow each other without a gap"
                self.digests.append(chain_digest(self.digest, entry))
                self.payloads.update(dict(entry.payloads))
                bare = LogEntry(first=entry.first, at_us=entry.at_us, records=entry.records)
                self.kept.append(bare)
                self.size += entry.count

        assert self.disk is not None, "a log is opened before it is written"
        if not await self.disk.sync(write):
            raise LogWriteError("The machine is off; start it again.")

    def entries(self, first: int = 0, *, stop: int | None = None) -> Iterator[LogEntry]:
        """Read entries in order."""
        for entry in self.kept[self._entry_index(max(first, self.first)) :]:
            if stop is not None and entry.first >= stop:
                return
            yield entry

    def stored(self, position: int) -> Stored | None:
        """Look up the record at a given position."""
        if not self.first <= position < self.size:
            return None
        entry = self.kept[self._entry_index(position)]
        start = (position - entry.first) * RECORD_SIZE
        return Stored(position, entry.at_us, entry.records[start : start + RECORD_SIZE])

    def payload(self, position: int) -> bytes | None:
        """Look up the payload of the record at a given position."""
        return self.payloads.get(position)

    def oldest_payload(self) -> int | None:
        """Return the position of the oldest record with a stored payload."""
        return min(self.payloads, default=None)

    async def prune(self, first: int) -> int:
        """Hide all complete entries before a given position; `kept` still has them."""
        place = self._entry_index(first)
        start = self.kept[place].first if place < len(self.kept) else self.size
        self.first = max(self.first, start)
        return self.first

    async def drop_payloads(self, before: int) -> None:
        """Delete the payloads of all records before a given position."""
        self.payloads = {place: body for place, body in self.payloads.items() if place >= before}

    def disk_bytes(self) -> int:
        """Return the size of the log. [bytes]"""
        return RECORD_SIZE * self.size

    def copied(self) -> "SimulatedLog":
        """Return a copy of the durable state."""
        return SimulatedLog(
            kept=self.kept[:],
            digests=self.digests[:],
            payloads=self.payloads.copy(),
            size=self.size,
            first=self.first,
        )

    def close(self) -> None:
        """Do nothing: the next node opens the same object."""

    def _entry_index(self, position: int) -> int:
        """Return the index of the entry that contains a given position."""
        low = 0
        high = len(self.kept)
        while low < high:
            middle = (low + high) // 2
            if self.kept[middle].first + self.kept[middle].count > position:
                high = middle
            else:
                low = middle + 1
        return low


class MemoryCheckpoints(CheckpointStore):
    """Signed checkpoints; the object is kept when its signer ends, as a file would be.

    Args:
        forgets: Whether it confirms writes before they are durable: a deliberate bug that
            simulations must find.
    """

    def __init__(self, *, forgets: bool = False) -> None:
        self.has_own_file = False
        self._notes: dict[CheckpointRole, Note] = {}
        self._unsynced: dict[CheckpointRole, Note] = {}
        self._forgets = forgets

    def save(self, notes: Mapping[CheckpointRole, Note]) -> None:
        """Save notes; each replaces the earlier note with the same role."""
        self._notes.update(self._unsynced)
        self._unsynced = dict(notes) if self._forgets else {}
        if not self._forgets:
            self._notes.update(notes)

    def read(self, role: CheckpointRole) -> Note | None:
        """Return the note with this role."""
        return self._unsynced.get(role) or self._notes.get(role)

    def copied(self) -> "MemoryCheckpoints":
        """Return a copy of the durable state."""
        copy = MemoryCheckpoints(forgets=self._forgets)
        copy._notes = self._notes.copy()
        return copy

    def lose_power(self) -> None:
        """Lose unsynced data."""
        self._unsynced.clear()

    def close(self) -> None:
        """Do nothing."""


class TemporaryFolder:
    """A folder that is created on first use, and deleted with this object."""

    @cached_property
    def path(self) -> Path:
        path = Path(mkdtemp(prefix="tangleway-"))
        weakref.finalize(self, rmtree, path, ignore_errors=True)
        return path

    def copied(self) -> "TemporaryFolder":
        """Return a copy of the folder."""
        copy = TemporaryFolder()
        if "path" in vars(self):
            copytree(self.path, copy.path, dirs_exist_ok=True)
        return copy


@dataclass(frozen=True, slots=True)
class Storage:
    """The disk content of a node or validator."""

    log: SimulatedLog = field(default_factory=SimulatedLog)
    """The durable accepted records."""
    checkpoints: MemoryCheckpoints = field(default_factory=MemoryCheckpoints)
    """The signed checkpoints."""
    folder: TemporaryFolder = field(default_factory=TemporaryFolder)
    """The folder with the snapshots, and with the state of pruned records."""

    def copied(self) -> "Storage":
        """Return a copy, as a backup would."""
        return Storage(self.log.copied(), self.checkpoints.copied(), self.folder.copied())


class SimulatedStores(Stores):
    """The storage of a node or validator; the object is kept when its owner ends, as files are.

    Args:
        storage: The disk content.
    """

    def __init__(self, storage: Storage) -> None:
        super().__init__(cast("DatabaseLog", storage.log), storage.checkpoints)

    def open_index(self) -> Index:
        """Return an empty index. The node adds the records of its log to it."""
        return Index(Path(":memory:"))

    def remove_index(self) -> None:
        """Do nothing: every start has an empty index."""
