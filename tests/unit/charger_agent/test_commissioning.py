"""A charger that is looked over: what it does is measured, and what it does not do is said."""

import asyncio
import re
from typing import Any

import msgspec
import pytest

from charger_agent import (
    ChargerDriver,
    CheckVerdict,
    DriverSetup,
    DriverSilentError,
    OutletCheckup,
    OutletSettings,
    cable_of,
    load_driver,
)
from charger_agent.commissioning import Checkup, check_up
from charger_agent.drivers import DeviceFacts, FailSafe, LimitExpiry, MeterValue
from charger_agent.drivers.simulated import SimulatedCharger
from tangleway.capacity import OperatorSettings
from tangleway.runtime import SystemClock, UnknownDriverError
from tests.support.drivers.setups import driver_setup
from tests.support.town.shops import charger

pytestmark = pytest.mark.heavy


@pytest.fixture(autouse=True)
def quick(monkeypatch: pytest.MonkeyPatch) -> None:
    """Measure shorter things than real devices have."""
    changes = {"LIMIT_LIFE_S": 0.05, "REACTION_MAX_S": 0.2, "POLL_S": 0.01, "STEPS": 1}
    for name, value in changes.items():
        monkeypatch.setattr(f"charger_agent.commissioning.powered_tests.{name}", value)


def setup() -> DriverSetup:
    """Return what a simulated charger of 11 kW is made from."""
    return driver_setup(power_w_max=11_000, options={"ripple": 0.0})


async def look_over(driver: ChargerDriver, *, with_car: bool = True) -> OutletCheckup:
    """Return what is found at an outlet."""
    if with_car and (cable := cable_of(driver)):
        cable.plug_in(11_000)
    checkup = Checkup(
        "left", driver, kind="test", power_w_max=11_000, fallback_w=0, clock=SystemClock()
    )
    return await checkup.run()


def verdicts(found: OutletCheckup) -> dict[str, CheckVerdict]:
    """Return what came of each check."""
    return {check.name: check.verdict for check in found.checks}


async def test_working_charger_passes_and_its_limit_expiry_is_measured() -> None:
    """It obeys a limit, lets it expire, and is off again afterwards."""
    driver = load_driver("simulated")(setup())
    found = await look_over(driver)
    assert verdicts(found) == {
        "reach": CheckVerdict.OK,
        "clock": CheckVerdict.SKIPPED,
        "meter": CheckVerdict.OK,
        "limit": CheckVerdict.OK,
        "limit_dies": CheckVerdict.OK,
        "reconnect": CheckVerdict.SKIPPED,
        "fallback": CheckVerdict.SKIPPED,
    }
    measured = {check.name: check.measured for check in found.checks}
    assert measured["limit_dies"] is not None
    assert 0.049 <= measured["limit_dies"] < 0.25  # Two clocks may differ by a hair.
    assert not found.has_failed
    assert not found.is_away
    assert not (await driver.status()).enabled


async def test_meter_that_counts_nothing_under_load_fails_the_check(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Power flows and nothing is counted: nobody would pay."""
    monkeypatch.setattr("charger_agent.commissioning.powered_tests.WATCH_S", 0.05)
    found = await look_over(Stuck(setup()))
    [meter] = [check for check in found.checks if check.name == "meter"]
    assert meter.verdict is CheckVerdict.FAILED
    assert "counts nothing" in meter.text


async def test_limit_check_is_skipped_without_a_car() -> None:
    found = await look_over(load_driver("simulated")(setup()), with_car=False)
    [limit] = [check for check in found.checks if check.name == "limit"]
    assert (limit.verdict, limit.text) == (
        CheckVerdict.SKIPPED,
        "plug in a car and run this again",
    )


class Offline(SimulatedCharger):
    """A device that is not there."""

    async def open(self) -> None:
        raise DriverSilentError("nothing answers: switch it on")


class Stuck(SimulatedCharger):
    """A device whose register does not move."""

    async def meter(self) -> MeterValue:
        return msgspec.structs.replace(await super().meter(), energy_wh=7)


class Stubborn(SimulatedCharger):
    """A device that knows no limit."""

    async def set_limit(self, power_w: int, *, valid_for_s: float) -> None:
        await super().set_limit(11_000, valid_for_s=86_400)


class Talkative(SimulatedCharger):
    """A device that tells of itself, and whose clock is in 1970."""

    fail_safe = FailSafe(dies_by=LimitExpiry.ENERGY, then="stops", after_power_cut="is off")

    async def inspect(self) -> DeviceFacts:
        return DeviceFacts(protocol="test 1", clock_off_s=-1.8e9, last_will=True)

    async def reconnect(self) -> None:
        await asyncio.sleep(0)


class Calling(SimulatedCharger):
    """A device that calls by itself, and does not."""

    async def arrive(self) -> None:
        raise DriverSilentError("it has not called: see to its network")


async def test_charger_that_never_connects_is_reported_unreachable() -> None:
    """It is waited for; then the driver is closed again."""
    found = await look_over(Calling(setup()), with_car=False)
    assert verdicts(found) == {"reach": CheckVerdict.AWAY}


async def test_offline_charger_is_reported_unreachable_not_failed() -> None:
    """No other check is run."""
    found = await look_over(Offline(setup()), with_car=False)
    assert verdicts(found) == {"reach": CheckVerdict.AWAY}
    assert found.is_away
    assert not found.has_failed


async def test_charger_that_ignores_limits_fails_both_limit_checks() -> None:
    found = await look_over(Stubborn(setup()))
    assert verdicts(found)["limit"] is CheckVerdict.FAILED
    assert verdicts(found)["limit_dies"] is CheckVerdict.FAILED
    assert found.has_failed


async def test_device_clock_reconnect_and_fallback_are_checked_and_reported() -> None:
    """A clock in 1970 fails, a fallback is quoted, a reconnect is measured."""
    found = await look_over(Talkative(setup()), with_car=False)
    assert verdicts(found)["clock"] is CheckVerdict.FAILED
    assert verdicts(found)["reconnect"] is CheckVerdict.OK
    [fallback] = [check for check in found.checks if check.name == "fallback"]
    assert fallback.text == (
        "not measured; by its driver, "
        "a limit expires by energy, then the device stops, and the broker reports a lost connection"
    )


class Obedient(SimulatedCharger):
    """A device that does what it is told, and nothing by itself."""

    fail_safe = FailSafe(dies_by=LimitExpiry.AGENT, then="goes on", after_power_cut="is off")


async def test_charger_whose_power_limit_would_not_expire_if_the_agent_failed_gets_a_warning() -> (
    None
):
    """What was measured holds only while the agent runs."""
    found = await look_over(Obedient(setup()))
    checks = {check.name: check for check in found.checks}
    assert checks["limit_dies"].verdict is CheckVerdict.WARNING
    assert "but only the agent can end it" in checks["limit_dies"].text
    assert checks["fallback"].verdict is CheckVerdict.WARNING
    assert checks["fallback"].text == (
        "nothing stops the power if the agent fails: the device goes on"
    )
    assert not found.has_failed


async def test_invalid_grid_operator_driver_options_raise_an_error() -> None:
    """This is checked before any outlet."""
    operator = OperatorSettings(driver="shelly", options={"prefixx": "box"})
    with pytest.raises(UnknownDriverError, match="its options are wrong"):
        await check_up(charger(operator=operator), SystemClock())


class OnlySwitched(SimulatedCharger):
    """A charger that takes no limits."""

    keeps_limits = False


class KeepsLimitsFor10S(SimulatedCharger):
    """A charger that ends no limit earlier, as OCPP stations do."""

    fail_safe = FailSafe(
        dies_by=LimitExpiry.TIME, then="is off", after_power_cut="is off", shortest_limit_s=10.0
    )


@pytest.mark.parametrize(
    ("changes", "outlet", "verdict", "sentence"),
    [
        (
            {"site_power_w": 7_360, "site_phases": 3},
            {"power_w_max": 7_360, "options": {"phases": 1}},
            CheckVerdict.WARNING,
            "it gets 2.5 kW of its 7.4 kW, .* set site_phases = 1",
        ),
        ({"site_power_w": 7_360, "site_phases": 1}, {"options": {"phases": 1}}, None, ""),
        ({"site_power_w": 7_360}, {"power_w_max": 7_360, "options": {"phases": 1}}, None, ""),
        (
            {},
            {"driver": f"{__name__}:OnlySwitched"},
            CheckVerdict.WARNING,
            "so it is off while less than",
        ),
        (
            {"site_power_w": 11_000},
            {"driver": f"{__name__}:OnlySwitched"},
            CheckVerdict.WARNING,
            "so it is never sold",
        ),
        (
            {"site_power_w": 11_000},
            {"fallback_w": 12_000},
            CheckVerdict.FAILED,
            "without the agent, left use up to 12 kW together, more than a wire",
        ),
        (
            {"slice_wh": 250, "site_power_w": 150_000},
            {"power_w_max": 150_000, "driver": f"{__name__}:KeepsLimitsFor10S"},
            CheckVerdict.WARNING,
            "up to 667 Wh are lost instead of a slice of 250 Wh, .* at least 1,668 Wh",
        ),
        (
            {"site_power_w": 150_000},
            {"power_w_max": 150_000, "driver": f"{__name__}:KeepsLimitsFor10S"},
            None,
            "",
        ),
        (
            {"operator": OperatorSettings(driver="simulated", guaranteed_w=4_200)},
            {"fallback_w": 6_000},
            CheckVerdict.FAILED,
            "more than the grid operator may allow",
        ),
    ],
)
async def test_checkup_reports_site_limits_that_an_outlet_cannot_meet(
    changes: dict[str, Any],
    outlet: dict[str, Any],
    verdict: CheckVerdict | None,
    sentence: str,
) -> None:
    """Before it opens, at the outlet that somebody has to change."""
    outlets = (OutletSettings(**({"name": "left"} | outlet)),)
    (found,) = await check_up(charger(outlets=outlets, **changes), SystemClock())
    limits = [check for check in found.checks if check.name == "site_limits"]
    assert [check.verdict for check in limits] == ([verdict] if verdict else [])
    assert not sentence or re.search(sentence, limits[0].text)
