"""What a release has saved about a building meter's direction still counts after an upgrade."""

import pytest

from tangleway.runtime import MemoryJournal
from tests.released.meter_directions import CASES, FUSE_A, STEP_S, play
from tests.released.releases import recorded
from tests.support.old_journals import plant

LEFT = recorded("meter_directions")
"""Recorded by `meter_directions.py` with each release."""

UNTRUSTED = {name for name in LEFT if name.startswith(("untested", "one test"))} - {
    "one test at 00e2073c"
}
"""One test was enough for 0.11.0."""


async def journal_of(name):
    journal = MemoryJournal()
    await plant(journal, {key: text.encode() for key, text in LEFT[name].items()})
    return journal


@pytest.mark.parametrize("name", LEFT)
async def test_export_is_trusted_after_an_upgrade_only_if_the_old_release_trusted_it(name):
    case = name.partition(" at ")[0]
    journal = await journal_of(name)

    steps = await play(journal, building_a=CASES[case]["building_a"], wants_a=[0] * 3)

    assert steps == [(6 if name in UNTRUSTED else FUSE_A, "")] * 3
    assert await journal.notes("") == await (await journal_of(name)).notes("")


@pytest.mark.parametrize("name", sorted(LEFT.keys() - UNTRUSTED))
async def test_meter_that_is_reversed_after_an_upgrade_is_reported_as_soon_as_before(name):
    steps = await play(await journal_of(name), building_a=5, wants_a=[0] * 40 + [20] * 120, sign=-1)

    reported_s = STEP_S * next(step for step, (_, fault) in enumerate(steps[40:]) if fault)
    assert reported_s <= 260  # 0.11.0 takes this long.
