"""What the building leaves is for the cars; a silent meter leaves what is safe."""

import asyncio
import random

from structlog.testing import capture_logs

from tangleway.capacity import BuildingMeter, ConnectionSetup, ImportCapacity, MeterSettings
from tangleway.runtime import end_tasks, pass_turns
from tangleway.runtime.clock import ManualClock


async def test_silent_meter_falls_back_to_the_safe_limit_and_logs_one_warning() -> None:
    """When it reports again, the site follows it."""
    clock = ManualClock()
    capacity = ImportCapacity(100_000, clock=clock)
    options = {"building_w": [30_000, 70_000], "silent_at_s": 3_700, "silent_for_s": 600}
    settings = MeterSettings(
        driver="simulated", options=options, counts_outlets=False, silent_w=8_000
    )
    with capture_logs() as logs:
        setup = ConnectionSetup(options=options, clock=clock, random=random.Random(1))
        meter = BuildingMeter(settings, capacity, setup=setup, outlets_w=lambda: 0)
        following = asyncio.create_task(meter.run())
        seen = []
        for wait_s in (0, 3_610, 250, 700):
            await pass_turns()
            await clock.advance(wait_s)
            seen.append(capacity.power_w())
        await end_tasks(following)
    assert seen == [70_000, 30_000, 8_000, 30_000]
    assert [each["log_level"] for each in logs] == ["warning", "info"]


async def test_starting_car_is_not_mistaken_for_a_drop_in_building_load() -> None:
    """Meter and outlets are read at different times, so a drop counts only after a while."""
    clock, outlets_w = ManualClock(), 0
    capacity = ImportCapacity(100_000, clock=clock)
    options = {"building_w": [0]}
    setup = ConnectionSetup(options=options, clock=clock, random=random.Random(1))
    settings = MeterSettings(driver="simulated", options=options)
    meter = BuildingMeter(settings, capacity, setup=setup, outlets_w=lambda: outlets_w)
    meter.receive(60_000)
    outlets_w = 22_000
    meter.receive(60_000)  # It has not seen the car yet.
    assert capacity.power_w() == 40_000
    await clock.advance(16)
    meter.receive(82_000)
    assert capacity.power_w() == 40_000
