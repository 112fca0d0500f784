"""Whatever fails, stations are never allowed more power together than the site has."""

import asyncio
import random
from unittest import mock

import pytest

from charger_agent.sale.charging_seller import ChargingSeller
from scenarios.simulation.world import World
from tangleway.runtime.sessions.seller import meter_polling
from tests.support.chargers.virtual_site import site_scenario, virtual_loop
from tests.support.ocpp.charge_point import ChargePoint
from tests.support.ocpp.charging_station import ChargingStation
from tests.support.ocpp.memory_link import Street
from tests.support.ocpp.ocpp_site import DRIVERS, URL, Bench
from tests.support.ocpp.plug import TX
from tests.support.shares import slow_after

KINDS = {"odd": ChargePoint, "b": ChargingStation, "c": ChargePoint, "d": ChargingStation}
SITE_W, SCENARIO_S = 30_000, 600


def reboot(station, for_s):
    """The transaction goes on, but its profile was not stored."""
    station.run()
    station.plug.profiles = [each for each in station.plug.profiles if each.purpose != TX]
    station.go_dark(for_s)


async def crash(bench, for_s):
    """A dead program pauses no station."""
    for driver in bench.backend.drivers.values():
        driver._pause_until_next_start = mock.AsyncMock(return_value=True)
    bench.street.shut()
    await bench.site.crash()
    await bench.backend.close()
    await bench.clock.sleep(for_s)
    bench.site.start()


async def fail_at_random(bench, chance):
    while bench.world.loop.time() < SCENARIO_S:
        await bench.clock.sleep(chance.uniform(5, 50))
        station = chance.choice([*bench.stations.values()])
        for_s = chance.choice([5, 30, 120, 300])
        match chance.choice(["packets", "packets", "line", "reboot", "power", "site"]):
            case "packets":
                station.lose_packets(for_s)
            case "line":
                station.stay_away(for_s)
            case "reboot":
                reboot(station, for_s / 5)
            case "power":
                station.later(station.lose_power(for_s / 5))
            case "site":
                await crash(bench, for_s / 10)


@pytest.mark.seeds(*slow_after(1, [0, 1, 87838401, 610450419]))
def test_the_outlets_together_stay_within_the_limit(seed, monkeypatch):
    """With odd seeds, all buyers get the limits of the site's kiosk, which last for hours."""
    monkeypatch.setattr(meter_polling, "POLL_MAX_S", 2.0)
    if seed % 2:
        monkeypatch.setattr(ChargingSeller, "is_own_kiosk", lambda *_: True)
    chance, totals_w = random.Random(seed), []
    outlets = [
        {
            "name": name,
            "power_w_max": 22_000,
            "driver": DRIVERS[kind.protocol],
            "options": {"station": name, "listen": URL},
        }
        for name, kind in KINDS.items()
    ]
    cars = [
        (f"car-{number}", chance.choice([800, 10_000]), number * chance.uniform(40, 120))
        for number in range(len(KINDS))
    ]

    async def scenario(bench):
        failing = asyncio.create_task(fail_at_random(bench, chance))
        while not failing.done():
            stations = bench.stations.values()
            totals_w.append(sum(each.plug.power_w(each.now_s, each.ahead_s) for each in stations))
            await bench.clock.sleep(0.25)
        failing.result()

    with virtual_loop() as loop:
        tables = site_scenario(outlets, cars, slice_wh=0, limit_s=2 * SCENARIO_S, site_w=SITE_W)
        world, street = World(tables, loop=loop), Street()
        stations = {name: kind(street, name, world.new_clock()) for name, kind in KINDS.items()}
        bench = Bench(world, stations, street)
        bench.limit_s = 0
        loop.run_until_complete(bench.play(scenario))

    assert 22_000 < max(totals_w) <= SITE_W, bench.log
    for name, plug in bench.plugs.items():
        assert bench.sold[name].wh <= plug.delivered_wh + 1
