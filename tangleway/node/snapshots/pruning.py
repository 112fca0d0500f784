"""Pruning: deleting old records to save disk space, but none that may still be needed.

Payloads are deleted first. No balance depends on them, so they may go at any time. Then records and
their index entries are deleted, but only before the latest snapshot that a quorum has signed. The
snapshot contains balances, sequence numbers and open holds.

The tree's frontier, the genesis record and the HOLD records of open holds are saved before anything
is deleted. So every later record can still be proved and settled, and its hold can be shown. The
ids of pruned records are kept until no voucher can refer to them any more.

Pruned payments that have not expired are kept too, since a client may submit them again. These
payments, the genesis record and the open holds are the *kept* records (`Lookups.kept`). All that
remains of the pruned records is saved as the log's *beginning* (`PrunedPrefix`).

Records are deleted in small steps, so that a node can judge batches in between, and the process can
be killed at any moment.
"""

import asyncio
import shutil
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from itertools import islice
from pathlib import Path

import numpy as np
import numpy.typing as npt

from ledger_core import (
    WINDOW,
    ZERO,
    Bytes,
    Kind,
    Policy,
    Records,
    parse_records,
    record_ids,
)
from ledger_core.units import US_PER_S
from tangleway.basics.limits import DISK_KEPT_FREE
from tangleway.node.errors import NoLedgerError, PolicyFileError
from tangleway.node.log import ID_BYTES, KIND, Log, LogEntry, PrunedIds, Stored
from tangleway.node.settings import PruneSettings
from tangleway.node.snapshots.folder import PrunedPrefix, SnapshotFolder
from tangleway.node.snapshots.manager import SnapshotManager
from tangleway.node.store import (
    DataDirectory,
    OpenedLedger,
    close_state,
    noted_store,
    open_state,
    open_stores,
)

STEP_RECORDS = 8_192
"""Number of records deleted in one step; no batch is judged during a step, which takes about 20
ms."""

SPARE_SHARE = 0.9
"""Share of the size limit that is still used after pruning, so that the limit is not reached again
within a second."""

FREE_SHARE = 5
"""Divisor for the part of a small disk that payloads leave free: 5 means a fifth."""

PASSES_MAX = 8
"""Maximum number of passes in one pruning. One pass may not be enough, because the size of the
records to delete is only estimated."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Pruned:
    """The result of pruning."""

    first: int
    """The first position with a stored record."""
    payloads_from: int
    """The first position with a stored payload."""
    limit: int
    """The position of the latest snapshot that a quorum has signed. Only records before this
    position may be deleted."""
    bytes_before: int
    """The disk space used before. [bytes]"""
    bytes_after: int
    """The disk space used now. [bytes]"""


REPEATABLE_MAX = 16_384
"""Maximum number of pruned payments that are remembered until they expire. If a client did not get
the answer, it submits the same payment again, and must not get the answer that it was not paid.
They need at most 4 MiB."""


LATEST_IDS_KEPT = WINDOW
"""The ids of this many latest records stay on the disk, whatever this node's own window is. They
take up to 44 MB. Only a size limit below eight times that deletes them earlier."""

IDS_SHARE = 8
"""The ids of pruned records may take this fraction of the size limit: 8 means an eighth. That is
enough if no hold (reserved money) lasts longer than records are kept."""

IDS_MAX = 1 << 24
"""Maximum number of ids that are kept of pruned records, if the settings have no size limit. They
need 740 MB. With six records a second, this is enough for holds that last a month."""

WORTH_SHARE = 8
"""The file with the data of pruned records is rewritten as soon as more than this fraction of it
has expired: 8 means an eighth."""


class Pruner:
    """Deletes data that a ledger no longer needs.

    Args:
        state: The opened ledger with its snapshots.
        data: The data directory.
        clock: Returns the current time. [µs]
    """

    def __init__(self, state: OpenedLedger, data: Path, *, clock: Callable[[], int]) -> None:
        if state.snapshots is None:
            raise PolicyFileError(
                "Nothing can be pruned without snapshots: open the ledger with its snapshots."
            )
        assert state.pruned is not None, (
            "a ledger with snapshots also has the ids of pruned records"
        )
        self._state = state
        self._ids: PrunedIds = state.pruned
        self._snapshots = state.snapshots
        self._data = data
        self._clock = clock

    @property
    def disk_bytes(self) -> int:
        """The size of log, indexes, checkpoints, snapshots and write-ahead logs on disk. [bytes]"""
        others = sum(
            path.stat().st_size
            for path in self._data.glob("*")
            if path.is_file() and not path.name.startswith("log.sqlite")
        )
        return self._state.log.disk_bytes() + others + self._snapshots.folder.disk_bytes

    def spare_bytes(self, wanted: PruneSettings) -> int:
        """Return how much payloads may add to the disk; negative if it is too full. [bytes]"""
        disk = shutil.disk_usage(self._data)
        spare = disk.free - _kept_free(disk.total)
        if wanted.budget_bytes is None:
            return spare
        try:
            return min(spare, wanted.budget_bytes - self.disk_bytes)
        except FileNotFoundError:  # Another thread is replacing a file.
            return -1

    def is_disk_nearly_full(self) -> bool:
        """Return whether half of the space that payloads leave free is used up, too."""
        disk = shutil.disk_usage(self._data)
        return disk.free < _kept_free(disk.total) // 2

    def is_due(self, wanted: PruneSettings) -> bool:
        """Return quickly whether there is something to delete."""
        if self._are_payloads_due(wanted):
            return True
        if self._final_snapshot_size <= self._state.log.first:  # no record may be deleted yet
            return self._is_rewriting_worthwhile(self._payments_to_forget())
        if wanted.budget_bytes is not None and self.disk_bytes > wanted.budget_bytes:
            return True
        return wanted.age_s is not None and self._is_old(self._state.log.first, wanted.age_s)

    async def prune(self, wanted: PruneSettings | None) -> Pruned:
        """Delete old records until the limits are met, or nothing more may be deleted.

        Args:
            wanted: The limits for size and age; None deletes everything that may be deleted.

        Raises:
            LogWriteError: The remaining data cannot be written.
            DamagedError: The index or the log cannot be read.
        """
        log = self._state.log
        before = self.disk_bytes
        expired = self._payments_to_forget()
        if self._is_rewriting_worthwhile(expired):
            self._state.lookups.change_kept({}, gone=expired)
            await self._save_beginning()

        await self._drop_payloads(wanted)

        for _ in range(PASSES_MAX):
            target = self._target_position(wanted)
            if target <= log.first:
                break
            old_first = log.first
            await self._delete_before(target, ids_max=_ids_max(wanted))
            await asyncio.to_thread(self._state.index.prune, log.first)
            if log.first == old_first:
                break

        return Pruned(
            first=log.first,
            payloads_from=max(self._state.lookups.payloads_from, log.first),
            limit=self._final_snapshot_size,
            bytes_before=before,
            bytes_after=self.disk_bytes,
        )

    def _payments_to_forget(self) -> list[bytes]:
        """Return the ids of payments to forget: expired ones, then the oldest if there are many."""
        return _expired_or_surplus_payments(self._state.lookups.kept_payments, now_us=self._clock())

    def _is_rewriting_worthwhile(self, forgettable: Sequence[bytes]) -> bool:
        """Return whether rewriting the file about pruned records would free enough space."""
        return len(forgettable) * WORTH_SHARE > self._state.lookups.kept_count

    @property
    def _final_snapshot_size(self) -> int:
        final = self._snapshots.final
        return 0 if final is None else final[0]

    def _are_payloads_due(self, wanted: PruneSettings) -> bool:
        if wanted == PruneSettings() or (oldest := self._state.log.oldest_payload()) is None:
            return False
        if wanted.age_s is not None and self._is_old(oldest, wanted.age_s):
            return True
        return self._excess_bytes(wanted) > 0

    async def _drop_payloads(self, wanted: PruneSettings | None) -> None:
        """Delete the payloads that are too old, and further ones while there is too little space.

        Those before the latest snapshot go first, then each time the older half of the rest.
        """
        log = self._state.log
        size = log.size  # Payloads that arrive meanwhile wait for the next pruning.
        await self._drop_payloads_before(self._first_recent_position(wanted, before=size))

        while (oldest := log.oldest_payload()) is not None and oldest < size:
            if self._excess_bytes(wanted) <= 0:
                return
            snapshot_size = min(self._final_snapshot_size, size)
            half = (oldest + size + 1) // 2
            await self._drop_payloads_before(snapshot_size if oldest < snapshot_size else half)

    async def _drop_payloads_before(self, position: int) -> None:
        lookups = self._state.lookups
        oldest = self._state.log.oldest_payload()
        if oldest is None or oldest >= position:
            return
        lookups.payloads_from = max(position, lookups.payloads_from)
        await self._save_beginning()
        await self._state.log.drop_payloads(position)

    def _target_position(self, wanted: PruneSettings | None) -> int:
        """Return the position before which records must be deleted."""
        log = self._state.log
        target = self._first_recent_position(wanted, before=self._final_snapshot_size)
        excess_bytes = self._excess_bytes(wanted)
        if excess_bytes > 0:
            record_bytes = self.disk_bytes / max(log.size - log.first, 1)
            target = max(target, log.first + int(excess_bytes / record_bytes) + 1)
        return min(target, self._final_snapshot_size, log.size)

    def _excess_bytes(self, wanted: PruneSettings | None) -> float:
        """Return how many bytes must be deleted, 0 while the size limit is not reached. [bytes]"""
        disk_bytes = self.disk_bytes
        if wanted is None or wanted.budget_bytes is None or disk_bytes <= wanted.budget_bytes:
            return 0.0
        return disk_bytes - SPARE_SHARE * wanted.budget_bytes

    def _first_recent_position(self, wanted: PruneSettings | None, *, before: int) -> int:
        """Return the position of the first record that is too recent to prune, at most `before`."""
        log = self._state.log
        low = log.first
        high = min(before, log.size)
        if wanted is None:
            return high
        if wanted.age_s is None or not self._is_old(low, wanted.age_s):
            return low
        while high - low > 1:  # a binary search, in which the record at `low` is always old
            middle = (low + high) // 2
            low, high = (middle, high) if self._is_old(middle, wanted.age_s) else (low, middle)
        return high

    def _is_old(self, position: int, age_s: float) -> bool:
        stored = self._state.log.stored(position)
        return stored is not None and stored.at_us <= self._clock() - age_s * US_PER_S

    async def _delete_before(self, target: int, *, ids_max: int) -> None:
        """Delete the log's oldest entries up to a position, and keep some of their records' ids.

        Args:
            target: The position; an entry that ends after it is kept.
            ids_max: The maximum number of ids to keep.
        """
        while self._state.log.first < target:
            if not await self._delete_some(target, ids_max=ids_max):
                return
            await asyncio.sleep(0)

    async def _delete_some(self, target: int, *, ids_max: int) -> bool:
        """Delete some entries that end at or before a given position.

        Return whether there were any.

        Each step also saves the data that must be kept, such as open holds. The more of it there
        is, the more records a step deletes, so that the cost for each record stays the same.
        """
        log = self._state.log
        lookups = self._state.lookups
        new: dict[bytes, Stored] = {}
        gone: set[bytes] = set()
        ids: list[Bytes] = []

        stop = log.first
        step_end = min(target, log.first + max(STEP_RECORDS, lookups.kept_count))
        while stop < step_end:
            entries = self._read_entries(stop, step_end=step_end, target=target)
            if not entries:
                break
            ids += [_collect_kept(entry, new, gone, now_us=self._clock()) for entry in entries]
            stop = entries[-1].first + entries[-1].count
            await asyncio.sleep(0)
        if stop == log.first:
            return False

        lookups.change_kept(new, gone=gone)
        lookups.change_kept({}, gone=self._payments_to_forget())

        # Save the ids first: when the records are gone, nothing else has them.
        now_us = self._clock()
        first = log.stored(log.first)
        assert first is not None, "the entries to prune are still in the log"
        add = partial(self._ids.add, from_us=first.at_us, pruned_us=now_us)
        await asyncio.to_thread(add, np.concatenate(ids))
        self._ids.forget(
            before_us=min(now_us, self._oldest_needed_us(stop)),
            before_position=log.size - LATEST_IDS_KEPT,
            count_max=ids_max,
        )

        # At once, since the tree cannot prove deleted records.
        self._state.tree.rebase(self._ids.base)
        await self._save_beginning()

        await log.prune(stop)
        self._ids.sweep()
        return True

    def _oldest_needed_us(self, first: int) -> int:
        """Return the time from which the ids of pruned records are still needed. [µs]

        That is when the oldest pruned HOLD that is still kept was accepted. If there is none, it
        is when the first record that stays in the log was accepted.

        Args:
            first: The position of the first record that stays in the log.
        """
        first_in_log = self._state.log.stored(first)
        holds = (stored for stored in self._state.lookups.kept if stored.record[KIND] == Kind.HOLD)
        oldest = next(holds, first_in_log)
        return self._clock() if oldest is None else oldest.at_us

    def _read_entries(self, start: int, *, step_end: int, target: int) -> list[LogEntry]:
        """Return the next entries that a step deletes.

        Even if the first entry is longer than a step, it is returned, unless it ends after the
        target.

        Args:
            start: The position of the first entry.
            step_end: Where this step should end; only the first entry may reach beyond it.
            target: The position from which records must be kept.
        """
        found: list[LogEntry] = []
        for entry in islice(self._state.log.entries(start, stop=target), STEP_RECORDS):
            stop = entry.first + entry.count
            is_beyond_step = stop > min(step_end, start + STEP_RECORDS)
            if stop > target or (found and is_beyond_step):
                break
            found.append(entry)
        return found

    async def _save_beginning(self) -> None:
        """Save the data about pruned records that is still needed.

        The node continues to process batches meanwhile.
        """
        lookups = self._state.lookups
        beginning = PrunedPrefix(
            tree=self._ids.tree.encode(),
            kept=lookups.kept,
            payloads_from=lookups.payloads_from,
            ids=self._ids.parts,
            digest=self._state.log.digest_before(self._ids.tree.size) or b"",
        )
        await asyncio.to_thread(self._snapshots.folder.save_beginning, beginning)


def _kept_free(total_bytes: int) -> int:
    """Return how much of a disk of this size payloads leave free. [bytes]"""
    return min(total_bytes // FREE_SHARE, DISK_KEPT_FREE.most)


def _ids_max(wanted: PruneSettings | None) -> int:
    """Return the maximum number of ids that are kept of pruned records."""
    if wanted is None or wanted.budget_bytes is None:
        return IDS_MAX
    return wanted.budget_bytes // IDS_SHARE // ID_BYTES


def _expired_or_surplus_payments(payments: Mapping[bytes, Stored], *, now_us: int) -> list[bytes]:
    """Return the payments to forget.

    These are payments that can no longer be submitted again, and the oldest if there are too many.

    Args:
        payments: The remembered payments, by id.
        now_us: The current time. [µs]
    """
    if not payments:
        return []
    by_position = sorted(payments.items(), key=lambda payment: payment[1].position)
    ends_us = _valid_until_us(parse_records(b"".join(payment.record for _, payment in by_position)))
    is_over = ends_us <= np.uint64(now_us)
    is_over[: max(len(by_position) - REPEATABLE_MAX, 0)] = True
    return [by_position[index][0] for index in np.flatnonzero(is_over).tolist()]


def _valid_until_us(records: Records) -> npt.NDArray[np.uint64]:
    """Return the time until which each record is valid, shape (n,). [µs]"""
    valid_for_us = records["valid_for"].astype(np.uint64) * np.uint64(US_PER_S)
    ends_us: npt.NDArray[np.uint64] = records["issued_at"] + valid_for_us
    return ends_us


def _collect_kept(
    entry: LogEntry, new: dict[bytes, Stored], gone: set[bytes], *, now_us: int
) -> Bytes:
    """Collect records to keep from an entry that is deleted, and the holds that it closes.

    Args:
        entry: The entry that is deleted.
        new: Receives the genesis record, the HOLD records of open holds, and payments that can
            still be submitted again, by id.
        gone: Receives the ids of closed holds.
        now_us: The current time. [µs]

    Returns:
        The ids of all records of the entry, shape (n, 32).
    """
    records = parse_records(entry.records)
    ids = record_ids(records)
    is_valid = _valid_until_us(records) > np.uint64(now_us)
    # The kinds after HOLD are those that close a hold: SETTLE, RELEASE and RECLAIM.
    matters = (records["kind"] >= Kind.HOLD) | (records["kind"] == Kind.GENESIS) | is_valid
    for index in np.flatnonzero(matters).tolist():
        record = records[index]
        if record["kind"] in (Kind.GENESIS, Kind.HOLD) or is_valid[index]:
            stored = Stored(entry.first + index, entry.at_us, record.tobytes())
            new[ids[index].tobytes()] = stored
        if record["kind"] > Kind.HOLD:
            hold_id = record["target"].tobytes()
            if new.pop(hold_id, None) is None:  # the hold was opened in an earlier step
                gone.add(hold_id)
    return ids


async def prune_stored(
    data: Path, wanted: PruneSettings, *, policy: Policy, clock: Callable[[], int]
) -> Pruned:
    """Delete data that a stored ledger no longer needs.

    Args:
        data: The data directory of a node or validator that is not running.
        wanted: The limits for size and age. If there are no limits, all data that is not needed is
            deleted.
        policy: The policy whose quorum must have signed a snapshot before earlier data is deleted.
        clock: Returns the current time. [µs]

    Raises:
        DataInUseError: A node or validator is running in this directory.
        NoLedgerError: There is no ledger.
        DamagedError: The stored data is damaged.
        LogWriteError: The data cannot be written.
    """
    is_all = wanted.budget_bytes is None and wanted.age_s is None
    with ExitStack() as stack:
        directory = stack.enter_context(DataDirectory(data))
        directory.release_reserve()
        stores = stack.enter_context(open_stores(directory, noted_store(data)))
        snapshots = SnapshotManager(SnapshotFolder(directory.snapshots), policy=policy)
        genesis = _read_genesis(stores.log, snapshots.folder)
        state = await open_state(stores, genesis, window=WINDOW, clock=clock, snapshots=snapshots)
        stack.callback(close_state, state)
        return await Pruner(state, data, clock=clock).prune(None if is_all else wanted)


def _read_genesis(log: Log, folder: SnapshotFolder) -> Records:
    """Return the genesis record of a stored ledger."""
    stored = log.stored(0)
    beginning = folder.beginning()
    if stored is None and beginning is not None and beginning.kept:
        stored = beginning.kept[0]
    if stored is None or parse_records(stored.record)["parent_a"].tobytes() != ZERO:
        raise NoLedgerError("There is no ledger here: name the data directory of a node.")
    return parse_records(stored.record).reshape(())
