"""The doctor measures a building's meter with a test charge."""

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

    async def run(self, receive):
        habits, second = self._habits, 0
        cars_w = deque([0], maxlen=habits["lag_s"] + 1)
        while True:
            cars_w.append(self.station.connectors[1].outlet.power_w * habits["cars"])
            if habits["every_s"] and second % habits["every_s"] == 0:
                receive(PhasePowers([sign * (6_000 + cars_w[0]) / 3 for sign in habits["signs"]]))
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
}
"""The meter's habits, the verdicts on its interval, direction and lag, and some words."""


@pytest.mark.parametrize("name", CASES)
@visit(usual=0, drivers=["ocpp16"])
async def test_the_meters_interval_direction_and_lag_are_measured(site, name, monkeypatch):
    habits, verdicts, words = CASES[name]
    url = f"ws://127.0.0.1:{free_port()}/ocpp"
    setup = fake_setup(url, clock=site.clock, power_w=22_080, options={"unit": "A"})
    monkeypatch.setattr(HouseMeter, "station", station := KINDS["ocpp1.6"](setup))
    if name != "no car":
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
