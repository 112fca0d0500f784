"""Look-ups: found is what is the same, not what looks alike."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import numpy as np
import pytest

from ledger_core import Records, record_ids, transfer
from tangleway.node.index.index import Index
from tangleway.node.index.lookups import VISITS_MAX, Lookups, Recent
from tangleway.node.index.pages import RUN_RECORDS
from tangleway.node.log import LogEntry
from tests.support.node.memory_log import MemoryLog
from tests.support.node.street import (
    ANN,
    BEN,
    CLEO,
    GENESIS,
    ORIGIN,
    STRANGER,
    closed,
    held,
    id_of,
    joined,
    pay,
    payments,
    signed,
)


def test_ring_buffer_keeps_only_the_newest_records() -> None:
    recent = Recent(capacity=3)
    records = payments(5)
    for position, record in enumerate(records):
        recent.add(joined([record]), first=position, at_us=100 + position)
    found = [recent.stored(position) for position in range(-1, 6)]
    assert [one and (one.position, one.at_us) for one in found] == [
        None, None, None, (2, 102), (3, 103), (4, 104), None,
    ]  # fmt: skip
    assert [one.record for one in found if one] == [record.tobytes() for record in records[2:]]


def test_batch_larger_than_the_ring_buffer_keeps_its_last_records() -> None:
    recent = Recent(capacity=3)
    records = payments(5)
    recent.add(joined(records), first=10, at_us=np.arange(5, dtype=np.int64))
    found = [recent.stored(position) for position in range(10, 15)]
    assert [one and one.at_us for one in found] == [None, None, 2, 3, 4]
    assert [one.record for one in found if one] == [record.tobytes() for record in records[2:]]


def test_pruned_positions_are_not_answered_with_empty_records() -> None:
    recent = Recent(capacity=8)
    recent.add(joined(payments(2)), first=3, at_us=1)
    assert [position for position in range(6) if recent.stored(position)] == [3, 4]


class Shelves:
    """A log, its index and its look-ups, to which records are added one by one."""

    def __init__(self, folder: Path) -> None:
        self.log = MemoryLog()
        self.index = Index(folder / "index.sqlite")
        self.lookups = Lookups(self.log, self.index)

    async def add(self, *records: Records) -> None:
        """Accept records, as the node does."""
        batch, first = joined(records), self.log.size
        await self.log.append(LogEntry(first=first, at_us=first, records=batch.tobytes()))
        self.lookups.add(batch, record_ids(batch), first=first, at_us=first)


@pytest.fixture
def shelves(tmp_path: Path) -> Iterator[Shelves]:
    """Give empty shelves."""
    shelves = Shelves(tmp_path)
    with closing(shelves.index):
        yield shelves


async def test_bulk_lookup_returns_each_position_or_minus_one_in_order(shelves: Shelves) -> None:
    records = [GENESIS, pay(ANN, BEN), pay(ANN, BEN, sequence=1)]
    await shelves.add(*records)
    asked = record_ids(joined([records[2], pay(BEN, ANN), records[0], records[2]]))
    assert shelves.lookups.positions(asked).tolist() == [2, -1, 0, 2]
    assert shelves.lookups.positions(asked).tolist() == [2, -1, 0, 2]


async def test_id_that_shares_only_the_indexed_prefix_is_not_found(shelves: Shelves) -> None:
    """The index compares eight bytes; the record decides."""
    await shelves.add(GENESIS)
    likeness = ORIGIN[:8] + bytes(24)
    assert shelves.lookups.position(likeness) is None
    assert shelves.lookups.position(ORIGIN) == 0


async def test_account_history_is_ordered_and_paginated(shelves: Shelves) -> None:
    await shelves.add(GENESIS, *(pay(ANN, BEN, sequence=number) for number in range(4)))
    await shelves.add(pay(ANN, CLEO, sequence=4))

    def history(key: bytes, after: int, limit: int) -> list[int]:
        found = shelves.lookups.history(key, after=after, limit=limit)
        return [one.position for one in found]

    assert history(BEN.public_key, -1, 100) == [1, 2, 3, 4]
    assert history(BEN.public_key, 2, 1) == [3]
    assert history(ANN.public_key, 3, 100) == [4, 5]
    assert history(STRANGER.public_key, -1, 100) == []
    assert history(BEN.public_key[:8] + bytes(24), -1, 100) == []


@pytest.mark.heavy
async def test_latest_history_before_a_position_is_read_from_memory_and_disk(
    shelves: Shelves,
) -> None:
    count = 2 * RUN_RECORDS + 5
    batch = np.repeat(pay(ANN, CLEO), count)
    own = [0, 7, RUN_RECORDS - 1, RUN_RECORDS, RUN_RECORDS + 9, count - 2]
    batch["target"][own] = np.frombuffer(BEN.public_key, np.uint8)
    await shelves.add(batch)
    for is_written in (False, True):
        if is_written:
            shelves.index.fill()

        def last(before: int, limit: int, after: int = -1) -> list[int]:
            found = shelves.lookups.last_history(
                BEN.public_key, after=after, before=before, limit=limit
            )
            return [one.position for one in found]

        assert last(1 << 62, 100) == own
        assert last(1 << 62, 2) == own[-2:]
        assert last(RUN_RECORDS + 9, 2) == own[2:4]
        assert last(RUN_RECORDS, 100, after=7) == own[2:3]
        assert last(0, 100) == []


@pytest.mark.parametrize("how", ["settle", "release", "reclaim"])
async def test_closing_of_a_hold_appears_in_the_history_of_payer_and_payee(
    shelves: Shelves, how: str
) -> None:
    opening = held(0)
    closing_record = closed(id_of(opening), how)
    await shelves.add(GENESIS, opening)
    assert shelves.lookups.closer(id_of(opening)) is None
    await shelves.add(closing_record)
    for pair in (ANN, BEN):
        found = shelves.lookups.history(pair.public_key, after=0, limit=9)
        assert [one.record for one in found] == [opening.tobytes(), closing_record.tobytes()]
    assert shelves.lookups.closer(id_of(opening)) == id_of(closing_record)


async def test_transfer_to_a_holds_id_does_not_count_as_closing_it(shelves: Shelves) -> None:
    opening = held(0)
    odd = signed(transfer, ANN, target=id_of(opening), sequence=1)
    await shelves.add(GENESIS, opening, odd)
    assert shelves.lookups.closer(id_of(opening)) is None


async def test_approver_count_is_the_number_of_other_accounts_that_build_on_a_transaction(
    shelves: Shelves,
) -> None:
    root = pay(ANN, BEN)
    child = pay(BEN, ANN, parents=(ORIGIN, id_of(root)))
    own = pay(ANN, BEN, sequence=1, parents=(id_of(root), ORIGIN))
    grandchild = pay(CLEO, ANN, parents=(id_of(child), id_of(own)))
    again = pay(BEN, ANN, sequence=1, parents=(id_of(grandchild), id_of(child)))
    await shelves.add(GENESIS, root, child, own, grandchild, again)

    def vouchers(record: Records) -> tuple[int, bool]:
        return shelves.lookups.vouchers(id_of(record), record["issuer"].tobytes())

    assert vouchers(root) == (2, True)
    assert vouchers(grandchild) == (1, True)
    assert vouchers(again) == (0, True)


async def test_approver_count_stops_at_a_limit_and_is_marked_incomplete(shelves: Shelves) -> None:
    root = pay(ANN, BEN)
    children = [
        pay(BEN, ANN, sequence=number, parents=(ORIGIN, id_of(root)))
        for number in range(VISITS_MAX + 10)
    ]
    await shelves.add(GENESIS, root, *children)
    assert shelves.lookups.vouchers(id_of(root), ANN.public_key) == (1, False)
