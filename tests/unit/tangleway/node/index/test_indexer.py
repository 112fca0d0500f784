"""Settling: small batches wait for each other, and whoever asks finds all of them settled."""

from pathlib import Path

import pytest

from ledger_core import record_ids
from tangleway.node.index.indexer import WAITING_MAX, WINDOW_MIN, Indexer
from tangleway.node.log import LogEntry
from tangleway.node.protocol import AskTransaction, TransactionState
from tangleway.node.store import OpenedLedger
from tests.support.node.street import (
    ANN,
    BEN,
    START_US,
    HandClock,
    ask,
    id_of,
    joined,
    opened,
    pay,
    payments,
    running,
    submit,
)


async def accept(
    state: OpenedLedger, indexer: Indexer, *, first: int, count: int, at_us: int
) -> None:
    """Let a batch happen, as a node does."""
    records = joined(payments(count, first=first))
    assert not state.ledger.apply(records, at=at_us).any()
    entry = LogEntry(first=state.log.size, at_us=at_us, records=records.tobytes())
    await state.log.append(entry)
    indexer.add(entry)


async def test_small_batches_are_indexed_lazily_on_catch_up(tmp_path: Path) -> None:
    """Afterwards, lookups, tree and tips have each record, with its own time."""
    async with opened(tmp_path, HandClock(), window=WINDOW_MIN) as state:
        indexer = Indexer(state)
        await accept(state, indexer, first=0, count=2, at_us=START_US + 1)
        await accept(state, indexer, first=2, count=1, at_us=START_US + 2)
        assert state.tree.size == 1
        indexer.catch_up()
        indexer.catch_up()
        assert state.tree.size == 4
        for position, record in enumerate(payments(3), start=1):
            assert state.lookups.position(id_of(record)) == position
            stored = state.lookups.stored(position)
            assert stored is not None
            assert stored.record == record.tobytes()
            assert stored.at_us == START_US + (1 if position < 3 else 2)
        assert len(state.tips) == 3
        root = state.tree.root()
    async with opened(tmp_path, HandClock()) as again:
        assert again.tree.root() == root


async def test_records_are_indexed_at_once_when_the_pending_limit_is_reached(
    tmp_path: Path,
) -> None:
    async with opened(tmp_path, HandClock(), window=WINDOW_MIN) as state:
        indexer = Indexer(state)
        await accept(state, indexer, first=0, count=WAITING_MAX - 1, at_us=START_US)
        assert state.tree.size == 1
        await accept(state, indexer, first=WAITING_MAX - 1, count=1, at_us=START_US)
        assert state.tree.size == 1 + WAITING_MAX


@pytest.mark.parametrize(("window", "size"), [(WINDOW_MIN - 1, 2), (WINDOW_MIN, 1)])
async def test_transactions_are_indexed_at_once_if_the_cache_of_recent_ids_is_small(
    tmp_path: Path, window: int, size: int
) -> None:
    """An id that leaves the window during a batch must be found in the index."""
    async with opened(tmp_path, HandClock(), window=window) as state:
        await accept(state, Indexer(state), first=0, count=1, at_us=START_US)
        assert state.tree.size == size


async def test_queries_and_checkpoints_see_transactions_whose_indexing_was_deferred(
    tmp_path: Path,
) -> None:
    async with running(tmp_path, window=WINDOW_MIN) as node:
        await submit(node, [pay(ANN, BEN)])
        state, frames = ask(node, AskTransaction(request=1, id=id_of(pay(ANN, BEN))))
        assert isinstance(state, TransactionState)
        assert (state.position, frames[0]) == (1, pay(ANN, BEN).tobytes())
        await submit(node, [pay(ANN, BEN, sequence=1)], number=2)
        node.evidence.sign_if_due()
        assert len(node.take_events()) == 2


@pytest.mark.heavy
async def test_ids_cached_by_the_ledger_equal_the_computed_ones(tmp_path: Path) -> None:
    async with opened(tmp_path, HandClock(), window=1_000) as state:
        for first, count in ((0, 600), (600, 600), (1_200, 1_001)):
            records = joined(payments(count, first=first))
            state.ledger.apply(records, at=START_US)
            assert (state.ledger.latest_ids(records) == record_ids(records)).all()
