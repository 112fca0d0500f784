"""Devices on one line do not disturb each other."""

import asyncio
from itertools import pairwise
from random import Random

import pytest

from charger_agent.devices import new_drivers
from charger_agent.drivers import SharedParts
from charger_agent.power.grid_connection import connection_parts
from charger_agent.settings import ChargerSettings
from tangleway.capacity import ImportCapacity
from tangleway.runtime import DevicePorts, SystemClock, end_tasks
from tangleway.settings import load
from tests.support.chargers.mqtt_site import plug_in
from tests.support.modbus.device import TerminalBox, known_map
from tests.support.modbus.modbus_site import sell
from tests.support.modbus.shared_line import METER_UNIT, SharedLine
from tests.support.patience import until

ADDRESS = "rtu://box:4196"


def sell_beside(count, script, *, address=ADDRESS, **options):
    """Sell at unit 1 of a line with `count` more wallboxes, whose outlets are named by unit."""
    neighbours = [
        {
            "name": str(unit),
            "power_w_max": 6_900,  # The car prefers unit 1.
            "driver": "modbus",
            "options": {"map": "heidelberg", "address": address, "unit": unit, "phases": 3},
        }
        for unit in range(2, 2 + count)
    ]
    line = type("Line", (SharedLine,), {"neighbour_count": count})
    sale = {"wanted_wh": 1_000, "slice_wh": 0, "limit_s": 800} | options
    return sell("heidelberg", line, script, address=address, neighbours=neighbours, **sale)


@pytest.mark.parametrize(("count", "address"), [(1, ADDRESS), (8, ADDRESS), (2, "box")])
def test_charge_runs_at_full_power_while_the_neighbours_fall_silent(count, address):
    powers_w = []

    async def trip_breaker(bench):
        await plug_in(bench)
        await bench.flowed(100)
        bench.charger.box.silent_units = set(bench.charger.box.neighbours)
        while bench.delivered_wh < 950:
            powers_w.append(bench.charger.outlet.power_w)
            await bench.clock.sleep(1)

    bench = sell_beside(count, trip_breaker, address=address)

    assert (bench.sold.wh, len(bench.sold.ends)) == (1_000, 1)
    assert set(powers_w) == {11_040}
    asked_s = [at_s for at_s, _ in bench.charger.box.asked if at_s > 100]
    assert max(after - before for before, after in pairwise(asked_s)) < 5


@pytest.mark.parametrize("asleep", [{2, 3, 4}, {1, 2, 3, 4}], ids=["neighbours", "whole line"])
def test_wallbox_that_slept_since_the_start_is_found_within_a_minute_of_waking(asleep):
    delays_s = []

    async def wake(bench):
        line = bench.charger.box
        line.silent_units = set(asleep)
        await bench.clock.sleep(300)
        assert "3" in bench.backend.overview.faults
        line.silent_units.remove(3)
        woke_s = bench.world.loop.time()
        await bench.until(lambda: "3" not in bench.backend.overview.faults)
        delays_s.append(bench.world.loop.time() - woke_s)

    sell_beside(3, wake, cars=(900,), limit_s=500)
    assert delays_s[0] < 60


def test_building_meter_and_wallbox_share_an_adapter_that_takes_one_client(monkeypatch):
    monkeypatch.setattr(SharedLine, "clients_max", 1)
    options = {"map": "eastron_sdm630", "address": ADDRESS, "unit": METER_UNIT}
    meter = {"driver": "modbus", "options": options}

    bench = sell_beside(0, plug_in, site_w=30_000, building_meter=meter)

    assert (bench.sold.wh, len(bench.sold.ends)) == (1_000, 1)
    assert bench.charger.box.meter_answers > 100


SITE = """
name = "site"
network = "pilot"
key_file = "site.key"
position_m = [0, 0]
site_power_w = "30 kW"
ledger = {{ endpoint = "tcp://127.0.0.1:9", node_key = "{no_key}" }}
broker.url = "mqtt://127.0.0.1:9"
pricing.tariff.elements = [{{ kind = "energy", price = "0.40" }}]
meter.driver = "modbus"
meter.options = {{ map = "eastron_sdm630", address = "{alias}", unit = {unit} }}

[[outlets]]
name = "1"
power_w_max = "11 kW"
driver = "modbus"
options = {{ map = "my-box.toml", address = "{port}" }}
"""


async def test_custom_map_beside_the_settings_shares_a_serial_port_that_has_two_names(tmp_path):
    clock = SystemClock()
    line = TerminalBox(SharedLine(clock))
    line.start()
    (tmp_path / "by-id").symlink_to(line.address)
    # A pseudo terminal refuses a parity bit. Notepad saves "Unicode" as UTF-16.
    own = known_map("heidelberg").replace("[link]", '[link]\nparity = "N"')
    (tmp_path / "my-box.toml").write_text(own, "utf-16", newline="\r\n")
    text = SITE.format(
        no_key="0" * 64, port=line.address, alias=tmp_path / "by-id", unit=METER_UNIT
    )
    (tmp_path / "charger.toml").write_text(text)
    settings = load(tmp_path / "charger.toml", ChargerSettings)

    ports = DevicePorts(clock=clock, random=Random(1))
    shared = SharedParts()
    (driver,) = new_drivers(settings, ports, shared).values()
    capacity = ImportCapacity(settings.site_power_w, clock=clock)
    meter, _ = connection_parts(settings, capacity, ports, shared=shared)
    reading = asyncio.create_task(meter.run())
    try:
        await driver.open()
        await until(lambda: meter.building_w is not None)
        assert (await driver.status()).connection == "available"
    finally:
        await end_tasks(reading)
        await driver.close()
        line.stop()
