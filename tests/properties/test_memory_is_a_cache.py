"""A node's window, the cuts between batches, restarts, pruning and imports change no verdict.

The reference is one ledger with the default window that never restarts, as released nodes have it.
A comparison of the engines cannot show this, since the window is a part of all of them.
"""

from functools import cache
from pathlib import Path
from random import Random

import numpy as np
import pytest

from ledger_core import BATCH_MAX, Ledger, Records, Verdict
from tangleway.node import exports
from tangleway.node.exports.exporting import Range
from tests.support.ledger.signing import START_US
from tests.support.node.small_street import small_street
from tests.support.node.street import ANN, BEN, GENESIS, ORIGIN, HandClock, id_of, pay
from tests.support.shares import slow_after

RECORDS = 11_000
"""More than the largest small window, and a batch on top of it."""

AGES = (1, 2, 100, BATCH_MAX - 1, BATCH_MAX, BATCH_MAX + 1, 2 * BATCH_MAX, 2 * BATCH_MAX + 1)
"""How many records ago a parent or a repeated record was accepted: around each window's edge."""

CUTS = (1, 7, 9, 255, 1_000, 1_000, BATCH_MAX)
"""Sizes of batches."""


@cache
def history() -> tuple[list[Records], list[Verdict]]:
    """Return records with parents of all ages, some repeated or invalid, and their verdicts."""
    chance, ids, accepted, records = Random(1), [ORIGIN], [], []

    def age() -> int:
        return min(chance.choice((*AGES, chance.randint(1, RECORDS))), len(ids))

    while len(records) < RECORDS:
        parents = ids[-age()], ORIGIN
        match chance.randrange(40):
            case 0 if accepted:
                records.append(accepted[-min(age(), len(accepted))])
            case 1:
                unknown = chance.randbytes(32), ORIGIN
                records.append(pay(ANN, BEN, sequence=len(accepted), parents=unknown))
            case _:
                accepted.append(pay(ANN, BEN, sequence=len(accepted), parents=parents))
                records.append(accepted[-1])
                ids.append(id_of(accepted[-1]))

    codes = Ledger(GENESIS).apply(np.stack(records), at=START_US)
    verdicts = [Verdict(code) for code in codes]
    assert set(verdicts) == {Verdict.ACCEPTED, Verdict.ALREADY_ACCEPTED, Verdict.UNKNOWN_PARENT}
    return records, verdicts


async def imported(data: Path, folder: Path) -> Path:
    """Export a ledger, and return a new data directory that was made from the export."""
    file = folder.with_suffix(".records")
    exports.export_records(data, file, Range(), progress=lambda *_: None)
    await exports.import_ledger(exports.open_source(file), folder, genesis=GENESIS)
    return folder


async def check(folder: Path, seed: int, *, window: int, prunes: bool) -> None:
    (records, expected), chance = history(), Random(seed)
    verdicts, data, clock = list[Verdict](), folder / "data", HandClock()
    while len(verdicts) < RECORDS:
        async with small_street(data, clock=clock, window=window) as street:
            for _ in range(chance.randint(1, 6)):
                if batch := records[len(verdicts) :][: chance.choice(CUTS)]:
                    verdicts += (await street.take(batch)).verdicts
                if prunes:
                    await street.prune_all()
                    clock.now_us += 1_000_000
            assert not prunes or len(verdicts) < BATCH_MAX or street.state.log.first

        is_first_import_due = data.name == "data" and len(verdicts) > BATCH_MAX
        if not prunes and is_first_import_due:
            data = await imported(data, folder / "imported")
    assert verdicts == expected


@pytest.mark.seeds(0)
@pytest.mark.parametrize("prunes", [False, True], ids=["imported", "pruned"])
@pytest.mark.parametrize(
    "window", slow_after(1, [BATCH_MAX, BATCH_MAX + 1, 2 * BATCH_MAX, 1_000_000])
)
async def test_size_of_the_nodes_in_memory_window_never_changes_a_transaction_result(
    tmp_path: Path, window: int, seed: int, *, prunes: bool
) -> None:
    await check(tmp_path, seed, window=window, prunes=prunes)
