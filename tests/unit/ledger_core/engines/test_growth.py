"""Nothing that a ledger touches grows with its age: not its memory, and not its work."""

import resource
from typing import Any

import numpy as np
import numpy.typing as npt
import pytest

from ledger_core import BATCH_MAX, Ledger
from ledger_core.engines.numpy_judging import NumpyJudging
from ledger_core.engines.tables import Accounts
from ledger_core.validator import Judging
from tests.support.counted_work import count_calls
from tests.support.ledger.compiled_kernels import compiled_kernels
from tests.unit.ledger_core.engines.traffic import AT_US, ORIGIN, traffic

pytestmark = pytest.mark.heavy

ACCOUNT_BYTES_MAX = 200
"""What an account may take. [bytes]"""


@pytest.fixture(params=["numpy", "kernels"])
def judging(request: pytest.FixtureRequest) -> Judging:
    """Return who judges."""
    return NumpyJudging() if request.param == "numpy" else compiled_kernels()


def resident(ledger: Ledger) -> int:
    """Return what the books take. [bytes]"""
    tables = ledger._tables
    recent, holds, accounts = tables.recent, tables.holds, tables.accounts
    indexes = (recent._young, recent._old, holds.index, accounts.index)
    arrays: list[npt.NDArray[Any]] = [*(index.slots for index in indexes), *holds.columns]
    arrays += [recent._ring, accounts.key_words, accounts.balances, accounts.next_sequences]
    return sum(array.nbytes for array in arrays)


def test_memory_does_not_grow_with_the_number_of_transactions(judging: Judging) -> None:
    """After sixty batches the ledger takes no more bytes than after twelve."""
    ledger = Ledger(ORIGIN, window=2_000, closed_holds=500, judging=judging)
    good = np.ones(1_000, np.bool_)
    sizes = []
    for batch, _ in zip(traffic(1_000), range(60), strict=False):
        assert not ledger.apply(batch, at=AT_US, verified=good).any()
        sizes.append(resident(ledger))
    assert ledger.size == 60_001
    assert max(sizes[12:]) <= max(sizes[:12])


def test_memory_per_account_stays_within_its_limit() -> None:
    """Whether the columns have just doubled or are full."""
    accounts = Accounts()
    keys = np.random.default_rng(1).integers(0, 256, (40_000, 32), dtype=np.uint8)
    for start in range(0, len(keys), 4_000):
        accounts.open(keys[start : start + 4_000])
        columns = (accounts.key_words, accounts.balances, accounts.next_sequences)
        taken = accounts.index.slots.nbytes + sum(column.nbytes for column in columns)
        assert taken <= ACCOUNT_BYTES_MAX * accounts.count


@pytest.mark.slow
def test_work_and_memory_stay_flat_up_to_three_million_transactions(judging: Judging) -> None:
    """From 100,000 to three million records, past three windows; `bench growth` times it."""
    ledger = Ledger(ORIGIN, judging=judging)
    good, spent = np.ones(BATCH_MAX, np.bool_), []
    batches, before = traffic(BATCH_MAX), 0
    while ledger.size < 3_000_000:
        batch = next(batches)
        verdicts, calls = count_calls(ledger.apply, batch, at=AT_US, verified=good)
        assert not verdicts.any()
        spent.append(calls)
        if ledger.size > 1_000_000 and not before:
            before = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    grown = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before
    young, old = np.median(spent[25:125]), np.median(spent[-100:])
    assert old < 1.25 * young
    assert grown < 50_000  # kB: the second index of the window, and what NumPy works on
