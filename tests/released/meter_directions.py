"""Records what a site saves about its building meter's direction, beside solar panels.

Run it with a release's own Python, in that release's source:
`PYTHONPATH=. .venv/bin/python PATH/meter_directions.py FILE`.
"""

import asyncio
import json
import random
import sys
from pathlib import Path

from tangleway.capacity import BuildingMeter, ConnectionSetup, ImportCapacity
from tangleway.capacity.building_load import PhasePowers
from tangleway.runtime import MemoryJournal, end_tasks, pass_turns
from tangleway.runtime.clock import ManualClock
from tests.released.marks import METER

FUSE_A = 25
VOLTAGE_V = 230
STEP_S = 5

TEST_A = [0, 0, 6, 6, 6, 6, 6, 6]
"""A car that starts to charge, which tests the meter's direction once."""

CASES = {
    "untested": {"building_a": -22, "wants_a": [0] * 6},
    "one test": {"building_a": -22, "wants_a": TEST_A},
    "two tests": {"building_a": -22, "wants_a": TEST_A * 2},
    "large roof": {"building_a": -40, "wants_a": TEST_A * 2},
}


async def play(journal, *, building_a, wants_a, sign=1):
    """Return the limit [A] and the meter's fault at each step, while a car wants some currents."""
    clock = ManualClock()
    capacity = ImportCapacity(FUSE_A * 3 * VOLTAGE_V, clock=clock)
    setup = ConnectionSetup(options={}, clock=clock, random=random.Random(1))
    car_a = 0
    meter = BuildingMeter(
        METER, capacity, setup=setup, outlets_w=lambda: car_a * 3 * VOLTAGE_V, journal=journal
    )
    running = asyncio.create_task(meter.run())
    await pass_turns()

    steps = []
    for step, wanted_a in enumerate(wants_a):
        limit_a = capacity.power_w() // (3 * VOLTAGE_V)
        car_a = min(wanted_a, limit_a) if limit_a >= 6 else 0
        meter.receive(PhasePowers([sign * VOLTAGE_V * (building_a + car_a) + step % 7] * 3))
        steps.append((capacity.power_w() // (3 * VOLTAGE_V), meter.fault))
        await clock.advance(STEP_S)
    await end_tasks(running)
    return steps


async def notes_of(case):
    await play(journal := MemoryJournal(), **case)
    return {name: value.decode() for name, value in (await journal.notes("")).items()}


if __name__ == "__main__":
    cases = {name: asyncio.run(notes_of(case)) for name, case in CASES.items()}
    Path(sys.argv[1]).write_text("".join(json.dumps(each) + "\n" for each in cases.items()))
