"""A snapshot is that of the moment at which it was begun, whatever happens while it is made."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from random import Random

import numpy as np
import pytest

from ledger_core import Frontier, Ledger, Records, record_ids
from ledger_core.engines.numpy_judging import NumpyJudging
from ledger_core.engines.tables import Accounts
from tests.support.ledger.compiled_kernels import compiled_kernels
from tests.unit.ledger_core.engines.traffic import AT_US, ORIGIN, traffic

pytestmark = pytest.mark.heavy


@pytest.fixture(params=["rules", "numpy", "kernels"])
def ledger(request: pytest.FixtureRequest) -> Ledger:
    """Return a ledger with each way of applying a batch."""
    if request.param == "rules":
        return Ledger(ORIGIN)
    return Ledger(
        ORIGIN, judging=NumpyJudging() if request.param == "numpy" else compiled_kernels()
    )


def applied(ledger: Ledger, tree: Frontier) -> Iterator[Records]:
    """Apply small batches of transfers, holds and data, with new payees, without end."""
    for batch in traffic(8):
        assert not ledger.apply(batch, at=AT_US, verified=np.ones(8, np.bool_)).any()
        tree.append(record_ids(batch))
        yield batch


def test_later_batches_do_not_change_a_snapshot(ledger: Ledger) -> None:
    """Made five batches later, and again after that, it has the same bytes as if made at once."""
    tree = Frontier()
    tree.append(record_ids(ORIGIN))
    waiting = []
    for number, _ in zip(range(60), applied(ledger, tree), strict=False):
        at_once = ledger.snapshot(at_us=AT_US, frontier=tree).encode()
        waiting.append((at_once, ledger.begin_snapshot(at_us=AT_US, frontier=tree)))
        if number >= 5:
            expected, make = waiting.pop(0)
            assert make().encode() == expected
            assert make().encode() == expected


def test_copy_made_in_a_thread_is_consistent_while_accounts_change() -> None:
    accounts, random = Accounts(), Random(1)
    count = 300_000
    accounts.open(np.random.default_rng(1).integers(0, 256, (count, 32), np.uint8))
    with ThreadPoolExecutor(1) as pool:
        for moment in range(1, 8):
            accounts.balances[:count] = accounts.next_sequences[:count] = moment
            copying = pool.submit(accounts.frozen().rows)
            while not copying.done():
                rows = np.array([random.randrange(count) for _ in range(50)])
                accounts.keep_for_copies(rows)
                accounts.balances[rows] = accounts.next_sequences[rows] = -1
            copied = copying.result()
            assert (copied["balance"] == moment).all()
            assert (copied["next_sequence"] == moment).all()


def test_account_table_stops_saving_old_states_for_a_snapshot_that_was_deleted() -> None:
    accounts = Accounts()
    accounts.open(np.eye(3, 32, dtype=np.uint8))
    frozen = accounts.frozen()
    accounts.keep_for_copies(np.array([1]))
    assert len(frozen.earlier) == 1
    del frozen
    assert not accounts._copies
