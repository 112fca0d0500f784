"""Look-up indexes for the log: ids, accounts and parents, written in large runs.

Nothing is written for a single record or batch. New entries wait in memory (`IndexTail`) until
there are enough for a run (see `tangleway.node.index.pages`). The run is sorted and written at
once, by a separate thread if the owner wants that; until then, look-ups also search the memory. The
indexes can always be built again from the log: after a crash, the log's latest records are added
again, and an index that does not match the log is deleted.

Keys have eight bytes, so a look-up returns *candidates*, and the caller must compare the records.

Positions from `Index.first` up to `Index.covered` are in written runs; later ones are in the tail.
A run is written in three steps: `draft` copies its entries, `write` stores them (in any thread),
and `finish` removes them from the tail. `fill` does all three.
"""

from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from pathlib import Path

import numpy as np
import numpy.typing as npt

from ledger_core import ID_SIZE, Bytes, Hold, Kind, Records
from tangleway.node.index.pages import (
    LOOKED_UP,
    RUN_RECORDS,
    IndexKind,
    Keys,
    Positions,
    key_of,
    keys_of,
)
from tangleway.node.index.runs import IndexStore, RunDraft
from tangleway.node.log import PARTIES
from tangleway.node.store import Database

_CLOSING = (Kind.SETTLE, Kind.RELEASE, Kind.RECLAIM)
"""Kinds of records that close a hold. They contain the hold's id, but not the other party."""


class EntrySource:
    """Returns the keys of records, in the ledger's order.

    A record that closes a hold belongs to the history of both parties, but names only the hold. So
    this object remembers the parties of each open hold, and forgets them when the hold is closed.
    The balances limit the number of open holds.

    Args:
        look_up: Returns the parties of a hold that was opened before the first record here, 64
            bytes, or empty if unknown.
    """

    def __init__(self, look_up: Callable[[bytes], bytes] = lambda _: b"") -> None:
        self._parties: dict[bytes, bytes] = {}
        self.look_up = look_up

    @property
    def holds(self) -> int:
        """The number of open holds that are remembered."""
        return len(self._parties)

    def add_hold(self, hold_id: bytes, parties: bytes) -> None:
        """Add payer and payee of an open hold, joined, 64 bytes."""
        self._parties[hold_id] = parties

    def entries(
        self, records: Records, ids: Bytes, positions: Positions
    ) -> dict[IndexKind, tuple[Keys, Positions]]:
        """Return the index entries for new records: keys and positions for each kind of index.

        Args:
            records: The next accepted records, shape (n,).
            ids: Their ids, shape (n, 32).
            positions: Their positions, shape (n,).
        """
        parents = np.concatenate([records["parent_a"], records["parent_b"]])
        return {
            IndexKind.ID: (keys_of(ids), positions),
            IndexKind.ACCOUNT: self._account_entries(records, ids, positions),
            IndexKind.PARENT: (keys_of(parents), np.concatenate([positions, positions])),
        }

    def _account_entries(
        self, records: Records, ids: Bytes, positions: Positions
    ) -> tuple[Keys, Positions]:
        targeted = records["target"].any(axis=1)
        rows = [records["issuer"], records["target"][targeted]]
        row_positions = [positions, positions[targeted]]
        others = list(self._other_parties(records, ids))
        if others:
            found = np.frombuffer(b"".join(key for _, key in others), np.uint8)
            rows.append(found.reshape(-1, ID_SIZE))
            row_positions.append(positions[[index for index, _ in others]])
        return keys_of(np.concatenate(rows)), np.concatenate(row_positions)

    def _other_parties(self, records: Records, ids: Bytes) -> Iterator[tuple[int, bytes]]:
        """Yield the index of each record that closes a hold, with the hold's other party.

        That is the payer or payee that has not issued the record. New holds are remembered.
        """
        # The kinds that close a hold are numbered after HOLD.
        for index in np.flatnonzero(records["kind"] >= Kind.HOLD).tolist():
            record = records[index]
            if record["kind"] == Kind.HOLD:
                self._parties[ids[index].tobytes()] = record.tobytes()[PARTIES]
                continue
            assert record["kind"] in _CLOSING, "all other kinds of records close a hold"
            target = record["target"].tobytes()
            parties = self._parties.pop(target, b"") or self.look_up(target)
            payer = parties[:ID_SIZE]
            payee = parties[ID_SIZE:]
            issuer = record["issuer"].tobytes()
            if parties and payer != payee:
                yield index, payee if issuer == payer else payer


_START_CAPACITY = 4_096
"""Number of entries for which a column has room at first; it doubles when it is full."""


class _Column:
    """Keys of one kind with their positions, in order of arrival."""

    def __init__(self) -> None:
        self._keys = np.empty(_START_CAPACITY, np.uint64)
        self._positions = np.empty(_START_CAPACITY, np.int64)
        self._count = 0

    def add(self, keys: Keys, positions: Positions) -> None:
        stop = self._count + len(keys)
        if stop > len(self._keys):
            self._resize(max(stop, 2 * len(self._keys)))
        self._keys[self._count : stop] = keys
        self._positions[self._count : stop] = positions
        self._count = stop

    def find(self, key: int) -> Positions:
        same = self._keys[: self._count] == np.uint64(key)
        found: Positions = self._positions[: self._count][same]
        return found

    def below(self, stop: int) -> tuple[Keys, Positions]:
        early = self._positions[: self._count] < stop
        return self._keys[: self._count][early], self._positions[: self._count][early]

    def drop(self, stop: int) -> None:
        late = self._positions[: self._count] >= stop
        keys = self._keys[: self._count][late]
        positions = self._positions[: self._count][late]
        self._count = 0
        self._resize(max(len(keys), _START_CAPACITY))
        self.add(keys, positions)

    def _resize(self, capacity: int) -> None:
        self._keys = np.resize(self._keys, capacity)
        self._positions = np.resize(self._positions, capacity)


class IndexTail:
    """The entries of all kinds that are not in a run yet."""

    def __init__(self) -> None:
        self._columns = {kind: _Column() for kind in IndexKind}

    def add(self, kind: IndexKind, keys: Keys, positions: Positions) -> None:
        """Add entries.

        Args:
            kind: The kind of keys.
            keys: Shape (n,).
            positions: Shape (n,).
        """
        self._columns[kind].add(keys, positions)

    def find(self, kind: IndexKind, key: int) -> Positions:
        """Return the positions of a key, in order of arrival."""
        return self._columns[kind].find(key)

    def below(
        self, stop: int, kinds: Iterable[IndexKind]
    ) -> dict[IndexKind, tuple[Keys, Positions]]:
        """Return a copy of the entries before position `stop` (exclusive), sorted by position."""
        found = {}
        for kind in kinds:
            keys, positions = self._columns[kind].below(stop)
            order = np.argsort(positions, kind="stable")
            found[kind] = keys[order], positions[order]
        return found

    def drop(self, stop: int) -> None:
        """Delete the entries before position `stop` (exclusive)."""
        for column in self._columns.values():
            column.drop(stop)


class Index:
    """Finds positions by id, account or parent.

    Args:
        place: A SQLite file, which is created if necessary; or an open database.

    Raises:
        IndexDamagedError: The file is not such an index, or is damaged.
    """

    def __init__(self, place: Path | Database) -> None:
        self._tail = IndexTail()
        self._source = EntrySource()
        self._store = IndexStore(place)
        try:
            self._first, self._covered, self._last_id = self._store.extent()
        except BaseException:
            self._store.close()
            raise
        self._size = self._covered
        self._last_ids: dict[int, bytes] = {}

    @property
    def first(self) -> int:
        """The first position in the written runs."""
        return self._first

    @property
    def covered(self) -> int:
        """The position after the last one in the written runs."""
        return self._covered

    @property
    def last_id(self) -> bytes:
        """Id of the last record in the saved part of the index; empty if nothing is saved."""
        return self._last_id

    @property
    def behind(self) -> int:
        """The number of complete runs that are not written yet."""
        return (self._size - self._covered) // RUN_RECORDS

    def add(self, records: Records, ids: Bytes, *, first: int) -> None:
        """Add accepted records, so that look-ups find them.

        Args:
            records: The records, shape (n,).
            ids: Their ids, shape (n, 32).
            first: Position of the first one. Positions that are already in runs are skipped, but
                their open holds are remembered, because later records may close them.
        """
        stop = first + len(records)
        positions = np.arange(first, stop, dtype=np.int64)
        entries = self._source.entries(records, ids, positions)
        for kind, (keys, entry_positions) in entries.items():
            waiting = entry_positions >= self._covered
            self._tail.add(kind, keys[waiting], entry_positions[waiting])
        self._size = max(self._size, stop)
        # Remember the id of each record that is the last one of a run.
        first_new = max(first, self._covered)
        run_start = first_new - first_new % RUN_RECORDS
        for last in range(run_start + RUN_RECORDS - 1, stop, RUN_RECORDS):
            self._last_ids[last] = ids[last - first].tobytes()

    def begin(self, first: int) -> None:
        """Let an empty index begin in the middle of a log.

        Args:
            first: Position of the first record that will be added, or an earlier one.
        """
        assert not self._size, "only an empty index can begin at another position"
        self._first = first - first % RUN_RECORDS
        self._covered = self._first
        self._size = self._first

    def add_holds(self, holds: Iterable[Hold]) -> None:
        """Add the payers and payees of holds that were opened before the first indexed record."""
        for hold in holds:
            self._source.add_hold(hold.id, hold.payer + hold.payee)

    def set_party_lookup(self, look_up: Callable[[bytes], bytes]) -> None:
        """Set the function that finds the parties of holds opened before the first added record.

        Args:
            look_up: Takes a hold's id; returns payer and payee, joined, or empty.
        """
        self._source.look_up = look_up

    def prune(self, first: int) -> None:
        """Delete parts of the index that only cover positions before `first`; free their space.

        Another thread may call this.

        Raises:
            IndexDamagedError: The database cannot be read or written.
        """
        self._store.prune(first)

    def draft(self) -> RunDraft:
        """Return a copy of the entries for the index's next run (a sorted part of the index).

        Call this only if `behind` is above 0.
        """
        assert self.behind, "there are not enough records for a run"
        stop = self._covered + RUN_RECORDS
        return RunDraft(self._covered, self._tail.below(stop, LOOKED_UP), self._last_ids[stop - 1])

    def write(self, draft: RunDraft) -> None:
        """Write a run (a sorted part of the index) completely or not at all.

        Another thread may call this.

        Raises:
            IndexDamagedError: The database cannot be read or written.
        """
        self._store.write(draft)

    def finish(self, draft: RunDraft) -> None:
        """Delete the entries in memory that are now in a written run."""
        assert draft.first == self._covered, "runs are written in order"
        self._covered += RUN_RECORDS
        self._last_id = self._last_ids.pop(self._covered - 1)
        self._tail.drop(self._covered)

    def fill(self) -> None:
        """Write all index runs that are complete but not written yet.

        Raises:
            IndexDamagedError: The database cannot be read or written.
        """
        while self.behind:
            draft = self.draft()
            self.write(draft)
            self.finish(draft)

    def candidates(self, kind: IndexKind, row: bytes, *, after: int = -1) -> Iterator[int]:
        """Find the positions of records that may have a certain id, account or parent.

        Args:
            kind: The kind of key.
            row: The id or public key, 32 bytes.
            after: Only positions after this one (exclusive).

        Yields:
            Positions in rising order, without duplicates.

        Raises:
            IndexDamagedError: A page is damaged.
        """
        key = key_of(row)
        written = self._store.find(kind, key, after=after) if self._covered else ()
        for positions in written:
            for position in _sorted_unique(positions[positions > after]):
                after = position
                yield position
        waiting = self._tail.find(kind, key)
        yield from _sorted_unique(waiting[waiting > after])

    def last_candidates(self, kind: IndexKind, row: bytes, *, before: int) -> Iterator[int]:
        """Find the last positions of records that may have a certain id, account or parent.

        Args:
            kind: The kind of key.
            row: The id or public key, 32 bytes.
            before: Only positions before this one (exclusive).

        Yields:
            Positions in falling order, without duplicates.

        Raises:
            IndexDamagedError: A page is damaged.
        """
        key = key_of(row)
        waiting = self._tail.find(kind, key)
        written = self._store.find_last(kind, key, before=before) if self._covered else ()
        for positions in chain([waiting], written):
            for position in reversed(_sorted_unique(positions[positions < before])):
                before = position
                yield position

    def close(self) -> None:
        self._store.close()


def _sorted_unique(positions: npt.NDArray[np.integer]) -> list[int]:
    """Return positions in rising order, without duplicates; `np.unique` takes longer."""
    return list(dict.fromkeys(np.sort(positions).tolist()))
