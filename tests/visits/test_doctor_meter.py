"""The doctor measures a building's meter with a test charge."""

import random
from collections import deque

import pytest

from charger_agent import OutletSettings, check_up
from tangleway.capacity import MeterSettings
from tangleway.capacity.building_load import PhasePowers
from tests.support.drivers.setups import fake_setup
from tests.support.processes.fake_station import KINDS
from tests.support.processes.servers import free_port
from tests.support.town.shops import charger
from tests.visits.stage import visit
from tests.visits.virtual_time import wait


class HouseMeter:
    """A building of 6 kW with the station's car. Its options are its habits."""

    station = None

    def __init__(self, setup):
        self._habits = {"every_s": 2, "lag_s": 0, "signs": (1, 1, 1), "cars": 1} | setup.options
        self.reported_phases = len(self._habits["signs"])

    async def run(self, receive):
        habits, second, noise = self._habits, 0, random.Random(1)
        cars_w = deque([0], maxlen=habits["lag_s"] + 1)
        while True:
            cars_w.append(self.station.connectors[1].outlet.power_w * habits["cars"])
            if habits["every_s"] and second % habits["every_s"] == 0:
                phases_w = [sign * (6_000 + cars_w[0]) / 3 for sign in habits["signs"]]
                if habits.get("battery"):
                    phases_w = [noise.uniform(-3, 3) for _ in phases_w]
                receive(PhasePowers(phases_w))
            second += 1
            await wait(1)


CASES = {
    "healthy": ({}, "ok ok ok", "a value every 2.0 s"),
    "slow": ({"every_s": 60}, "warning ok", "the breaker may trip"),
    "late": ({"lag_s": 40}, "ok ok warning", "the end of the charge after 4"),
    "reversed": ({"signs": (-1, -1, -1)}, "ok failed ok", "option `inverted`"),
    "one clamp": ({"signs": (1, 1, -1)}, "ok failed ok", "clamps on L3"),
    "without the outlets": ({"cars": 0}, "ok warning", "`counts_outlets`"),
    "silent": ({"every_s": 0}, "failed", "sent no value"),
    "no car": ({}, "ok skipped", "plug in a car"),
    "kilowatts": ({"signs": (0.001,) * 3}, "ok failed", "so it reports kilowatts"),
    "late kilowatts": ({"signs": (0.001,) * 3, "lag_s": 60}, "ok failed", "reports kilowatts"),
    "no car, kilowatts": ({"signs": (0.001,) * 3}, "ok skipped warning", "may be kilowatts"),
    "watts as kilowatts": ({"signs": (1_000,) * 3}, "ok skipped failed", "6000000 W at a"),
    "zeros": ({"signs": (0, 0, 0)}, "ok warning", "`path` or `phase_paths`"),
    "a home battery": ({"battery": True}, "ok warning", "no home battery"),
    "one phase of three": ({"signs": (1,)}, "ok skipped failed", "only 1 of the supply's 3"),
}
"""The meter's habits, the verdicts on its interval, direction, lag and set-up, and some words."""


@pytest.mark.parametrize("name", CASES)
@visit(usual=0, drivers=["ocpp16"])
async def test_doctor_measures_the_building_meters_interval_direction_and_lag(
    site, name, monkeypatch
):
    habits, verdicts, words = CASES[name]
    url = f"ws://127.0.0.1:{free_port()}/ocpp"
    options = {"unit": "A", "habits": "everest"}  # All test charges must share one transaction.
    setup = fake_setup(url, clock=site.clock, power_w=22_080, options=options)
    monkeypatch.setattr(HouseMeter, "station", station := KINDS["ocpp1.6"](setup))
    if not name.startswith("no car"):
        station.plug_in(1, 22_080)
    site.beside(station.run())

    outlet = OutletSettings(name="1", driver="ocpp16", options={"station": "CP1", "listen": url})
    meter = MeterSettings(driver=f"{__name__}:HouseMeter", options=habits)
    settings = charger(outlets=(outlet,), site_power_w=17_250, meter=meter)
    (found,) = await check_up(settings, site.clock)

    checks = [each for each in found.checks if each.name.startswith("building_")]
    assert " ".join(each.verdict for each in checks).startswith(verdicts), checks
    assert any(words in each.text for each in checks), checks
    assert all(each in checks for each in found.checks if each.verdict == "failed")
