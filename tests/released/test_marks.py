"""A meter's direction and the mark of a copied ledger still count after an upgrade."""

import random
from contextlib import closing

import pytest

from tangleway.capacity import BuildingMeter, ConnectionSetup, ImportCapacity
from tangleway.capacity.building_load import PhasePowers
from tangleway.node.store.copy_mark import CopyMark
from tangleway.node.store.data_directory import DataDirectory
from tangleway.runtime import MemoryJournal, pass_turns
from tangleway.runtime.clock import ManualClock
from tests.released.marks import CONNECTION_W, DOUBTS, METER
from tests.released.releases import recorded
from tests.support.old_journals import plant
from tests.support.patience import beside

LEFT = recorded("marks")
"""Recorded by `marks.py` with each release."""


async def limit_during_an_export_w(notes):
    clock, journal = ManualClock(), MemoryJournal()
    await plant(journal, {name: text.encode() for name, text in notes.items()})
    capacity = ImportCapacity(CONNECTION_W, clock=clock)
    setup = ConnectionSetup(options={}, clock=clock, random=random.Random(1))
    meter = BuildingMeter(METER, capacity, setup=setup, outlets_w=lambda: 0, journal=journal)
    async with beside(meter.run()):
        await pass_turns()
        meter.receive(PhasePowers([-5_000] * 3))
        return capacity.power_w()


@pytest.mark.parametrize("name", [name for name in LEFT if name.startswith("direction")])
async def test_learned_sign_of_the_building_meters_readings_is_still_trusted_after_an_upgrade(name):
    assert await limit_during_an_export_w({}) < CONNECTION_W
    assert await limit_during_an_export_w(LEFT[name]) == CONNECTION_W


@pytest.mark.parametrize("name", [name for name in LEFT if not name.startswith("direction")])
def test_ledger_marked_as_a_copy_by_an_old_release_is_still_marked_after_an_upgrade(name, tmp_path):
    for file, text in LEFT[name].items():
        (tmp_path / file).write_text(text)
    with closing(DataDirectory(tmp_path)) as directory:
        assert CopyMark(directory).read() == {DOUBTS[name.partition(" at ")[0]]}
