"""Each included map gives a site the phases of its building's meter, matched with the supply's."""

import asyncio
import random

import pytest

from charger_agent.power.grid_connection import connection_parts
from tangleway.capacity import ImportCapacity, MeterSettings
from tangleway.devices.modbus.register_map import known_maps
from tangleway.runtime import DevicePorts, SystemClock, end_tasks
from tests.support.modbus.device import SocketBox
from tests.support.modbus.meters import BUILDING_METERS
from tests.support.patience import until
from tests.support.town.shops import charger

VOLTS, FUSE_A = 230, 40


async def read(name, phases_a, *, site_phases=3, total_a=None):
    """Return the current that a meter leaves on each phase, and its fault."""
    clock, ampere_w = SystemClock(), VOLTS * site_phases
    total_w = VOLTS * (total_a or sum(phases_a))
    server = SocketBox(BUILDING_METERS[name](clock, [VOLTS * it for it in phases_a], total_w))
    await server.start()

    meter = MeterSettings(driver="modbus", options={"map": name, "address": server.address})
    settings = charger(site_power_w=FUSE_A * ampere_w, site_phases=site_phases, meter=meter)
    capacity = ImportCapacity(settings.site_power_w, clock=clock)
    meter, _ = connection_parts(
        settings, capacity, DevicePorts(clock=clock, random=random.Random())
    )
    reading = asyncio.create_task(meter.run())
    try:
        await until(lambda: meter.building_w is not None or meter.fault)
    finally:
        await end_tasks(reading)
        await server.stop()
    return round(capacity.power_w() / ampere_w, 1), meter.fault


@pytest.mark.parametrize("name", known_maps())
async def test_most_loaded_phase_of_the_building_determines_the_available_current(name):
    for phases_a in ((17, 3, 3), (3, 17, -3), (3, 3, 17)):
        assert await read(name, phases_a) == (FUSE_A - 17, "")


@pytest.mark.parametrize(
    ("name", "phases_a"), [*((name, (12, 0, 0)) for name in known_maps()), ("sunspec", (12,))]
)
async def test_load_of_a_single_phase_house_is_not_tripled(name, phases_a):
    assert await read(name, phases_a, site_phases=1) == (FUSE_A - 12, "")


async def test_total_power_is_used_if_all_phase_readings_are_zero():
    assert await read("carlo_gavazzi_em24", (0, 0, 0), total_a=30) == (FUSE_A - 10, "")


async def test_single_phase_meter_on_a_three_phase_supply_raises_an_alert_and_frees_no_power():
    free_a, fault = await read("sunspec", (12,))
    assert free_a == 0
    assert fault.startswith("it reports only 1 of the supply's 3 phases")
