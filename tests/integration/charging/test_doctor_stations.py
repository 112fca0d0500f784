"""Stations that speak OCPP are looked over: they call, tell of themselves, obey, and come back."""

import pytest

from charger_agent import CheckVerdict, load_driver
from charger_agent.commissioning import Checkup
from charger_agent.drivers.ocpp import charger
from tangleway.runtime import SystemClock
from tests.support.drivers.setups import driver_setup
from tests.support.processes.fake_station import SPEED, fake_station
from tests.support.processes.servers import free_port


@pytest.fixture(autouse=True)
def quick(monkeypatch: pytest.MonkeyPatch) -> None:
    """Measure shorter things than real stations have."""
    for name, value in (("LIMIT_LIFE_S", 0.3), ("POLL_S", 0.02), ("STEPS", 1)):
        monkeypatch.setattr(f"charger_agent.commissioning.powered_tests.{name}", value)


def new_checkup(kind: str, url: str) -> Checkup:
    """Return the checkup of an outlet whose station is to call at an address."""
    clock = SystemClock(speed=SPEED)
    driver = load_driver(kind)(
        driver_setup(power_w_max=11_000, options={"station": "CP1", "listen": url}, clock=clock)
    )
    return Checkup("bay", driver, kind=kind, power_w_max=11_000, fallback_w=0, clock=clock)


@pytest.mark.parametrize(
    ("kind", "protocol", "name"),
    [("ocpp16", "ocpp1.6", "OCPP 1.6J"), ("ocpp201", "ocpp2.0.1", "OCPP 2.0.1")],
    ids=["1.6", "2.0.1"],
)
async def test_doctor_reports_only_the_wrong_clock_of_an_otherwise_healthy_station(
    kind: str, protocol: str, name: str
) -> None:
    """The clock is an hour ahead."""
    url = f"ws://127.0.0.1:{free_port()}/ocpp"
    checkup = new_checkup(kind, url)
    options = {"clock_offset_s": 3_600}
    async with fake_station(protocol, url, options=options) as station:
        station.plug_in(1, 11_000)
        found = await checkup.run()
    checks = {check.name: check for check in found.checks}
    wrong = {name for name, check in checks.items() if check.verdict is not CheckVerdict.OK}
    assert wrong == {"clock"}, [checks[name].text for name in wrong]
    assert checks["clock"].measured == pytest.approx(3_600, abs=5)
    assert checks["protocol"].text.startswith(name)
    assert {"meter", "limit", "limit_dies", "reconnect", "fallback"} <= checks.keys()


async def test_doctor_reports_a_station_that_never_connects_as_offline(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(charger, "ARRIVE_S", 0.01)
    found = await new_checkup("ocpp16", "ws://127.0.0.1:0/ocpp").run()
    assert found.is_away
    assert "did not connect within" in found.checks[0].text
