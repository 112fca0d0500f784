"""Checks the entries of a log again, without relying on earlier checks.

It checks every signature, parent, rule and time, in order, from the genesis on, and builds the
Merkle tree. Audits and imports use it.

A pruned log has no genesis, so its inspection starts at a snapshot. The stored records that the
snapshot covers are only compared with its root; all later ones are checked in full. A parent that
is not found may then have been pruned, and is counted in `Inspector.assumed_parents`.
"""

from collections import deque
from collections.abc import Collection, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from itertools import islice

import numpy as np
import numpy.typing as npt
import structlog

from ledger_core import (
    HASH_SIZE,
    ID_SIZE,
    TILE_HEIGHT,
    WINDOW,
    Bytes,
    EngineChoice,
    EngineName,
    Frontier,
    GenesisError,
    Ledger,
    Records,
    Snapshot,
    Verdict,
    engine_in_use,
    parse_records,
    record_ids,
    signed_parts,
    verify_batch,
)
from tangleway.node.audit.seen_ids import SeenIds, StoredRecords
from tangleway.node.audit.snapshots import InspectionStart
from tangleway.node.errors import DivergedError, SnapshotDamagedError
from tangleway.node.log import LogEntry
from tangleway.node.process import EngineStart
from tangleway.node.store import JoinedEntries, join_entries
from tangleway.node.validator import judged_at_once

AHEAD = 2
"""Number of groups of entries whose signatures are verified in advance, while the rules are applied
to an earlier group: enough to keep the other processor core busy, but few enough to need little
memory."""

LANES_FROM = 20_000
"""Smallest number of records for which the vector engine is used. Loading it takes half a second,
in which libsodium verifies this many records. If the engine must be compiled first, libsodium
starts and the engine takes over."""

_Mask = npt.NDArray[np.bool_]


@contextmanager
def engine_for(name: EngineName, count: int) -> Iterator[None]:
    """Choose the signature engine during a `with` block.

    Args:
        name: The engine; `auto` uses the vector engine if it can run and there are enough records.
        count: The number of records.

    Raises:
        EngineError: The vector engine was requested and is installed, but cannot run here.
    """
    if name == "sodium" or (name == "auto" and count < LANES_FROM):
        yield
        return

    def warn(choice: EngineChoice) -> None:
        if name == "lanes" and choice.name != name:
            structlog.get_logger().warning(choice.reason)

    with EngineStart(name, on_choice=warn) as start:
        start.wait_briefly()
        yield


class Inspector:
    """Checks the entries of a ledger's log, and builds the Merkle tree over its records.

    Args:
        log: The log with the checked records; used only for very old parents.
        sizes: Sizes of the tree whose roots are needed.
        states: Sizes of the ledger at which its state is needed.
        start: The start of the inspection; None for the genesis.
        window: The number of recent ids that the ledger keeps in memory.
    """

    def __init__(
        self,
        log: StoredRecords,
        *,
        sizes: Collection[int] = (),
        states: Collection[int] = (),
        start: InspectionStart | None = None,
        window: int = WINDOW,
    ) -> None:
        self._window = window
        start = start or InspectionStart(Frontier())
        self._start_snapshot = start.snapshot
        self._seen = SeenIds(log, is_whole=start.snapshot is None)
        self._tree = start.tree.copy()
        self._root_sizes = sorted(sizes)
        self._roots = {start.tree.size: start.tree.root()}  # a checkpoint may end at the start
        self._state_digests: dict[int, bytes] = dict.fromkeys(states, b"")
        """The digest of the ledger's state at each needed size; empty until it is reached."""
        self._tiles = bytearray()
        self._tiles_first = start.tree.size >> TILE_HEIGHT
        self._ledger: Ledger | None = None
        self._at_us = 0

    @property
    def size(self) -> int:
        """The number of records that were checked and are valid."""
        return self._tree.size

    @property
    def ledger(self) -> Ledger:
        """The ledger after the checked records; only available once the genesis was checked."""
        assert self._ledger is not None, "the ledger exists only after the genesis record"
        return self._ledger

    def root_at(self, size: int) -> bytes | None:
        """Return the root of the tree when it had `size` records; None if it is still smaller.

        Only the sizes that the inspector was asked for are recorded.
        """
        return self._roots.get(size)

    def state_at(self, size: int) -> bytes | None:
        """Return the digest of the ledger's state at a given size, or None if it was not recorded.

        Only the sizes that the inspector was asked for are recorded.
        """
        return self._state_digests.get(size) or None

    def state(self) -> Snapshot:
        """Return the ledger's state after the checked records."""
        return self.ledger.snapshot(at_us=self._at_us, frontier=self._tree.copy())

    def tiles_at(self, size: int) -> bytes:
        """Return the hashes of all complete tiles of the tree with `size` records."""
        return bytes(self._tiles[: ((size >> TILE_HEIGHT) - self._tiles_first) * HASH_SIZE])

    @property
    def assumed_parents(self) -> int:
        """The number of parents that are assumed to be pruned records."""
        return self._seen.assumed

    def check(self, entries: Iterable[LogEntry]) -> Iterator[tuple[JoinedEntries, Records]]:
        """Check entries, and yield the correct ones, joined, with their records.

        Args:
            entries: The entries in order; the first one contains only the genesis.

        Raises:
            DivergedError: A record breaks the rules, or the times are not in order.
            DamagedError: The log cannot be read.
        """
        following = iter(entries)
        if self._start_snapshot is not None:
            yield from self._read_covered(self._start_snapshot, following)
        for batch, records, is_valid in self._verify_ahead(self._join_batches(following)):
            if self._ledger is None:
                self._ledger = self._create_ledger(records)
            else:
                self._judge(self._ledger, batch, records=records, is_valid=is_valid)
            self._at_us = batch.entries[-1].at_us
            ids = record_ids(records)
            self._seen.add(ids, first=batch.first)
            self._add_leaves(ids)
            self._record_state_if_needed()
            yield batch, records

    def check_supply(self) -> None:
        """Check that balances and holds (reserved money) together equal the supply.

        Raises:
            DivergedError: The sum differs from the supply.
        """
        total = self.ledger.balances_total + self.ledger.holds_total
        if total != self.ledger.supply:
            raise DivergedError(
                f"Balances and holds add up to {total} base units, but {self.ledger.supply} were"
                " minted.",
                position=self.size,
            )

    def _read_covered(
        self, snapshot: Snapshot, entries: Iterator[LogEntry]
    ) -> Iterator[tuple[JoinedEntries, Records]]:
        """Yield the records that a snapshot covers, without checking them again.

        After that, the inspector continues from the snapshot's state.
        """
        recent = [np.empty((0, ID_SIZE), np.uint8)]  # there may be no entries
        while self._tree.size < snapshot.size and (entry := next(entries, None)) is not None:
            records = parse_records(entry.records)
            recent.append(record_ids(records))
            self._seen.add(recent[-1], first=entry.first)
            self._add_leaves(recent[-1])
            yield JoinedEntries([entry]), records
        if self._tree.size != snapshot.size or self._tree.root() != snapshot.root:
            raise SnapshotDamagedError(
                f"The snapshot of {snapshot.size} transactions does not match the log, which has"
                " other transactions or fewer: restore the data directory from a copy."
            )
        self._ledger = Ledger.restore(
            snapshot, recent=np.concatenate(recent), window=self._window, archive=self._seen
        )
        self._at_us = snapshot.at_us
        self._record_state_if_needed()

    def _record_state_if_needed(self) -> None:
        if self._tree.size in self._state_digests:
            self._state_digests[self._tree.size] = self.state().digest()

    def _join_batches(self, entries: Iterator[LogEntry]) -> Iterator[JoinedEntries]:
        """Join the log's entries to larger batches, which can be checked faster.

        The genesis record remains a separate batch. Some sizes of the log are special, because the
        ledger's state at that size is needed; a batch ends at each of them.
        """
        if self._start_snapshot is None:
            yield from (JoinedEntries([genesis]) for genesis in islice(entries, 1))

        def may_join(at_us: int, entry: LogEntry) -> bool:
            return entry.first not in self._state_digests and judged_at_once(at_us, entry)

        yield from join_entries(entries, may_join=may_join)

    def _create_ledger(self, records: Records) -> Ledger:
        if len(records) > 1:
            raise DivergedError("The genesis record is not alone in its batch.", position=1)
        try:
            return Ledger(records.reshape(()), window=self._window, archive=self._seen)
        except GenesisError as error:
            raise DivergedError(str(error), position=0) from error

    def _judge(
        self, ledger: Ledger, batch: JoinedEntries, *, records: Records, is_valid: _Mask
    ) -> None:
        at_us = self._at_us
        for entry in batch.entries:
            if entry.at_us < at_us:
                raise DivergedError(
                    f"The batch at position {entry.first} has an earlier time than the one before.",
                    position=entry.first,
                )
            at_us = entry.at_us
        codes = ledger.apply(records, at=batch.at_us, verified=is_valid)
        refused = np.flatnonzero(codes != Verdict.ACCEPTED)
        if len(refused):
            position = batch.first + int(refused[0])
            verdict = Verdict(codes[refused[0]])
            raise DivergedError(
                f"The transaction at position {position} breaks the rules ({verdict.name}).",
                position=position,
            )

    def _add_leaves(self, ids: Bytes) -> None:
        """Add leaves to the tree, and save the root at each needed size."""
        first = self._tree.size
        inside = [size for size in self._root_sizes if first < size <= first + len(ids)]
        for size in inside:
            self._append_to_tree(ids[self._tree.size - first : size - first])
            self._roots[size] = self._tree.root()
        self._append_to_tree(ids[self._tree.size - first :])

    def _append_to_tree(self, ids: Bytes) -> None:
        grown = self._tree.append(ids)
        if len(grown) > TILE_HEIGHT:
            self._tiles += grown[TILE_HEIGHT].tobytes()

    def _verify_ahead(
        self, batches: Iterable[JoinedEntries]
    ) -> Iterator[tuple[JoinedEntries, Records, _Mask]]:
        """Verify signatures, in parallel with the rule checks if the engine allows it.

        libsodium needs Python's interpreter lock for each signature, so a parallel thread would
        slow both down.
        """
        with ThreadPoolExecutor(1) as pool:
            waiting: deque[tuple[JoinedEntries, Records, Future[_Mask]]] = deque()
            for batch in batches:
                records = batch.records()
                if engine_in_use().name == "lanes":
                    waiting.append((batch, records, pool.submit(_are_signatures_valid, records)))
                    if len(waiting) > AHEAD:
                        yield _await_verification(waiting.popleft())
                    continue
                while waiting:
                    yield _await_verification(waiting.popleft())
                yield batch, records, _are_signatures_valid(records)
            while waiting:
                yield _await_verification(waiting.popleft())


def _are_signatures_valid(records: Records) -> _Mask:
    return verify_batch(records["issuer"], signed_parts(records), records["signature"])


def _await_verification(
    waiting: tuple[JoinedEntries, Records, Future[_Mask]],
) -> tuple[JoinedEntries, Records, _Mask]:
    batch, records, is_valid = waiting
    return batch, records, is_valid.result()
