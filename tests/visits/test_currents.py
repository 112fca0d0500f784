"""Whatever cars, stations and the building do, no phase of a connection or circuit is overloaded.

Only three events may overload one for a moment: a station loses its limit, or the building's load
rises while a station ignores limits or is offline.
"""

import random

import pytest

from charger_agent.settings import CircuitSettings
from tangleway.capacity import MeterSettings
from tests.visits.small_site import AMPERE_W, arrive, get_habit, open_stations
from tests.visits.stage import visit
from tests.visits.virtual_time import MINUTE, now, wait

SITE_A, ROW_A, ROW = 32, 16, (3, 4)
ROTATIONS = {1: "RST", 2: "STR", 3: "TRS", 4: "RST"}
METER_S, FOLLOWS_S = 5, 10


class Wires:
    """The currents on the three phases."""

    def __init__(self):
        self.stations, self.building_a, self.excused_until_s = {}, 4, 0
        self.overloads, self.highest_a = [], 0

    def cars_a(self, outlets):
        loads_a = dict.fromkeys("RST", 0)
        for number in self.stations.keys() & outlets:
            currents_a = self.stations[number].connectors[1].outlet.currents_a
            for wire, current_a in zip(ROTATIONS[number], currents_a, strict=True):
                loads_a[wire] += current_a
        return max(loads_a.values())

    async def judge(self):
        while True:
            site_a, row_a = self.building_a + self.cars_a(ROTATIONS), self.cars_a(ROW)
            self.highest_a = max(self.highest_a, site_a)
            if max(site_a - SITE_A, row_a - ROW_A) > 0.01 and now() > self.excused_until_s:
                self.overloads.append((round(now()), site_a, row_a))
            await wait(1)

    def excuse(self, for_s):
        self.excused_until_s = max(self.excused_until_s, now() + for_s)


class WiresMeter:
    """The building's meter, which reports the busiest phase."""

    wires = None

    def __init__(self, _setup):
        pass

    async def run(self, receive):
        while True:
            receive((self.wires.building_a + self.wires.cars_a(ROTATIONS)) * AMPERE_W)
            await wait(METER_S)


async def something_happens(wires, chance):
    station = chance.choice([*wires.stations.values()])
    match chance.choice(["building", "building", "ignore", "lose", "offline", "reboot"]):
        case "building":
            wires.building_a = chance.choice([0, 4, 10, 18])
            is_deaf = any(each.options.ignores_limits for each in wires.stations.values())
            wires.excuse(2 * MINUTE if is_deaf else FOLLOWS_S)
        case "ignore":
            get_habit(station, ignores_limits=True)
        case "lose":
            station.lose_limits(1)
            wires.excuse(2 * MINUTE)
        case "offline":
            station.link.cut()
            await wait(chance.choice([10, 100]))
            station.link.restore()
        case "reboot":
            station.power_off()
            await wait(10)
            station.power_on()


@pytest.mark.seeds(0)
@visit(usual=4, drivers=["ocpp16", "ocpp201"], checked="ocpp201")
async def test_no_phase_is_overloaded_under_random_events(site, seed, monkeypatch):
    chance, wires = random.Random(f"{site.driver_name} {seed}"), Wires()
    monkeypatch.setattr(WiresMeter, "wires", wires)
    wires.stations = await open_stations(
        site,
        outlets=4,
        site_kw=22,
        options={"sample_s": chance.choice([10, 60])},
        places={
            number: {"phase_rotation": rotation, "circuit": "row" * (number in ROW)}
            for number, rotation in ROTATIONS.items()
        },
        circuits=(CircuitSettings(name="row", power_w_max=11_000),),
        meter=MeterSettings(driver=f"{__name__}:WiresMeter"),
    )
    site.beside(wires.judge())

    cars = [
        {"kw": 22},
        {"kw": 7.36, "phases": 1},
        {"kw": 11, "needs_wh": 500, "taper_wh": 300},
        {"kw": 3.68, "phases": 1, "timer_s": 5 * MINUTE},
    ]
    for outlet, car in zip(chance.sample([*ROTATIONS], 4), chance.sample(cars, 4), strict=True):
        await arrive(site, outlet, **car)
    for _ in range(6):
        await something_happens(wires, chance)
        await wait(chance.uniform(130, 160))

    assert wires.overloads == []
    assert wires.highest_a > SITE_A / 2
