"""Tips: recent records that new records should name as their two parents.

By naming a parent, a record confirms it. A pool offers accepted records that no other record has
named yet, so that every record is soon confirmed by the signatures of others. It chooses them at
random, none older than `AGE_MAX_US`, and if possible two of different issuers.

The graph of parents is only evidence and never decides who owns money, so a bad choice costs nobody
a token. Attackers can do little:

- They can submit many records, so that these are chosen more often. But the choice is random, and
  the node's fair queues limit their share of the recent records.
- They can use many keys to confirm their own records. So the number of confirmations counts
  issuers, and it is only shown as information.

Clients that distrust the pool may name any two accepted records.

The pool works lazily. `add` only queues a batch as an *arrival*; arrivals become tips when a client
asks for parents. Under load, the latest arrivals alone fill the pool, so older ones are dropped
without being processed.
"""

from collections import deque
from typing import NamedTuple, Protocol

import numpy as np

from ledger_core.records import Bytes, Records, row_bytes
from ledger_core.units import US_PER_S

CAPACITY = 1_024
"""Maximum number of tips that are kept. A tip is a record that no other record has named as a
parent yet. The same limit applies to other recent records. A full search still takes only about
0.05 ms."""

AGE_MAX_US = 30 * US_PER_S
"""Maximum age of a record that the node suggests as a parent for new records. So new records are
connected to recent ones, and a client that is slow or offline for some time still finds its parents
among every node's latest ids. [µs]"""

_ATTEMPTS = 8
"""Number of random draws to find a tip from a different issuer. After that, all tips are
searched."""


class Chance(Protocol):
    """A random number generator, such as `random.Random`."""

    def randrange(self, stop: int, /) -> int:
        """Return a random number from 0 to stop - 1."""
        ...


class _Tip(NamedTuple):
    """An accepted record that can be named as a parent; usually it has no child yet."""

    id: bytes
    issuer: bytes
    accepted_at: int


class _Arrival(NamedTuple):
    """Records that were accepted together; they are processed when a client asks for tips."""

    parents: dict[bytes, None]
    """The parents that the records name. A dict keeps their order, so that a seeded choice can be
    repeated."""
    ids: list[bytes]
    issuers: Bytes
    accepted_at: int

    def tips(self) -> list[_Tip]:
        """Return a tip for each record."""
        pairs = zip(self.ids, row_bytes(self.issuers), strict=True)
        return [_Tip(record_id, issuer, self.accepted_at) for record_id, issuer in pairs]


class TipPool:
    """Recent records without children, from which parents for new records are chosen.

    Args:
        genesis_id: Id of the genesis record, 32 bytes. If there is no other record, it is both
            parents.
        capacity: The maximum number of records without children.
        age_max_us: Older records are not offered as parents. [µs]

    >>> import random
    >>> TipPool(bytes(32)).choose(random.Random(1), at=0) == (bytes(32), bytes(32))
    True
    """

    def __init__(
        self, genesis_id: bytes, *, capacity: int = CAPACITY, age_max_us: int = AGE_MAX_US
    ) -> None:
        assert capacity >= 2, "two different parents have to fit in"
        self._capacity = capacity
        self._age_max_us = age_max_us
        self._tips: list[_Tip] = []
        self._places: dict[bytes, int] = {}
        """The index of each tip in `_tips`, by its id."""
        self._tips_by_age: deque[_Tip] = deque()
        """The tips, oldest first. Tips that have got a child since are still in it."""
        genesis = _Tip(genesis_id, issuer=b"", accepted_at=0)
        self._recent: deque[_Tip] = deque([genesis], maxlen=capacity)
        """The latest records, with and without children, in case there are too few tips."""
        self._arrived: list[_Arrival] = []
        self._arrived_count = 0

    def __len__(self) -> int:
        """Return the number of tips, including those that are too old."""
        self._process_arrivals()
        return len(self._tips)

    def add(self, records: Records, ids: Bytes, *, at: int) -> None:
        """Add records that were just accepted, in order.

        Args:
            records: The accepted records, shape (n,).
            ids: Their ids, shape (n, 32).
            at: The ledger's time. [µs]
        """
        assert len(records) == len(ids), "each record has its id"
        if not len(records):
            return
        parents = (
            *_without_repetitions(records["parent_a"]),
            *_without_repetitions(records["parent_b"]),
        )
        newest = slice(-self._capacity, None)
        own = row_bytes(ids[newest])
        issuers = records["issuer"][newest].copy()
        self._arrived.append(_Arrival(dict.fromkeys(parents), own, issuers, at))
        self._arrived_count += len(own)
        if self._arrived_count >= 2 * self._capacity and not self._try_dropping_older_arrivals():
            self._process_arrivals()

    def choose(self, random: Chance, *, at: int) -> tuple[bytes, bytes]:
        """Choose two parents for the next record.

        Args:
            random: The random number generator.
            at: The ledger's time. [µs]

        Returns:
            Two different ids, 32 bytes each; the genesis twice if there is no other record.
        """
        self._process_arrivals()
        self._forget_old(at)
        first = self._draw(random, self._tips) or self._recent[-1]
        second = self._second_tip(random, first) or self._second_recent(first) or first
        return first.id, second.id

    def _process_arrivals(self) -> None:
        """Process the new records; if they replace all old tips, rebuild the list from them."""
        replaces_all = self._arrived_count >= self._capacity and self._try_dropping_older_arrivals()
        arrived, self._arrived, self._arrived_count = self._arrived, [], 0
        if replaces_all:
            tips = [tip for arrival in arrived for tip in arrival.tips()][-self._capacity :]
            self._tips = tips
            self._tips_by_age = deque(tips)
            self._places = {tip.id: place for place, tip in enumerate(tips)}
            assert len(self._places) == len(tips), "no record is accepted twice"
            self._recent.extend(tips)
            return

        for arrival in arrived:
            for record_id in arrival.parents:
                self._remove(record_id)
            for tip in arrival.tips():
                self._add_recent(tip, has_child=tip.id in arrival.parents)

    def _try_dropping_older_arrivals(self) -> bool:
        """Forget older arrivals if the latest ones fill the whole pool; return whether they do.

        Call this only if at least `capacity` records have arrived. They fill the pool only if all
        of them are tips: if one names another as its parent, there is room for an older tip.
        """
        count = 0
        latest: list[_Arrival] = []
        for arrival in reversed(self._arrived):
            latest.append(arrival)
            count += len(arrival.ids)
            if count >= self._capacity:
                break

        ids = {record_id for arrival in latest for record_id in arrival.ids}
        if not all(arrival.parents.keys().isdisjoint(ids) for arrival in latest):
            return False
        self._arrived = latest[::-1]
        self._arrived_count = count
        return True

    def _add_recent(self, tip: _Tip, *, has_child: bool) -> None:
        """Add a recent record; it is a tip only if it has no child."""
        assert tip.id not in self._places, "no record is accepted twice"
        self._recent.append(tip)
        if has_child:
            return
        self._places[tip.id] = len(self._tips)
        self._tips.append(tip)
        self._tips_by_age.append(tip)
        while len(self._tips) > self._capacity or len(self._tips_by_age) > 2 * self._capacity:
            self._remove(self._tips_by_age.popleft().id)

    def _remove(self, record_id: bytes) -> None:
        """Remove a tip, and move the last one to its place."""
        place = self._places.pop(record_id, None)
        if place is None:
            return
        last = self._tips.pop()
        if last.id != record_id:
            self._tips[place] = last
            self._places[last.id] = place

    def _forget_old(self, at: int) -> None:
        while self._tips_by_age and self._tips_by_age[0].accepted_at < at - self._age_max_us:
            self._remove(self._tips_by_age.popleft().id)

    def _draw(self, random: Chance, tips: list[_Tip]) -> _Tip | None:
        return tips[random.randrange(len(tips))] if tips else None

    def _second_tip(self, random: Chance, first: _Tip) -> _Tip | None:
        """Return a random tip except `first`, if possible from a different issuer."""
        for _ in range(_ATTEMPTS):
            drawn = self._draw(random, self._tips)
            if drawn is not None and drawn.issuer != first.issuer:
                return drawn
        foreign = [tip for tip in self._tips if tip.issuer != first.issuer]
        others = [tip for tip in self._tips if tip.id != first.id]
        return self._draw(random, foreign or others)

    def _second_recent(self, first: _Tip) -> _Tip | None:
        """Return the latest record except `first`, if possible from a different issuer."""
        latest: _Tip | None = None
        for tip in reversed(self._recent):
            if tip.id != first.id:
                if tip.issuer != first.issuer:
                    return tip
                latest = latest or tip
        return latest


def _without_repetitions(rows: Bytes) -> list[bytes]:
    """Return rows as bytes, without those that equal the row before.

    Many clients name the same parent several times in a row.
    """
    wide = np.ascontiguousarray(rows).view(np.uint64)
    is_new = np.ones(len(rows), np.bool_)
    is_new[1:] = (wide[1:] != wide[:-1]).any(axis=1)
    return row_bytes(rows[is_new])
