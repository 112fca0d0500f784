"""The suite that drivers must pass lets a right one pass, and finds each rule that one breaks."""

import inspect

import pytest

from charger_agent import DriverError
from charger_agent.drivers import FailSafe, LimitExpiry
from tangleway.lab.driver_suite.charger_suite import ABILITIES, ChargerDriverSuite, ChargerRig
from tests.conformance import wallbox
from tests.conformance.wallbox import RightDriver, WallboxRig

TESTS = {
    name: test
    for name, test in inspect.getmembers(ChargerDriverSuite(), inspect.ismethod)
    if name.startswith("test_") and list(inspect.signature(test).parameters) == ["rig"]
}
"""All that need nothing but a rig."""


class TestRightDriver(ChargerDriverSuite):
    """A driver that keeps the contract, of a box with the habits of real ones."""

    @pytest.fixture(params=[0, 1_400], ids=["safe", "with-fallback"])
    async def rig(self, request):
        """Return it, open."""
        async with WallboxRig(RightDriver, fallback_w=request.param) as rig:
            yield rig


async def failures(driver, **setup):
    """Return the tests that a driver fails."""
    failed = set()
    for name, test in TESTS.items():
        async with WallboxRig(driver, **setup) as rig:
            try:
                await test(rig)
            except (AssertionError, DriverError):
                failed.add(name.removeprefix("test_"))
    return failed


@pytest.mark.parametrize(
    ("driver", "broken"),
    [
        (RightDriver, set()),
        (wallbox.ForgetsReboots, {"a_reboot_is_made_good"}),
        (wallbox.LengthensLimits, {"a_reboot_lengthens_no_limit"}),
        (wallbox.SwitchesOn, {"a_reboot_switches_nothing_on", "a_reboot_lengthens_no_limit"}),
        (wallbox.CountsOnePhase, {"energy_is_that_of_all_phases", "the_next_car_begins_anew"}),
        (wallbox.TakesOldNews, {"old_news_change_nothing"}),
        (wallbox.LeavesItOn, {"a_lost_link_ends_delivery"}),
        (
            wallbox.ClearsNothing,
            {"a_late_limit_lets_go_on", "a_limit_that_was_reached_is_no_end"},
        ),
    ],
    ids=lambda value: getattr(value, "__name__", ""),
)
async def test_a_broken_rule_is_found(driver, broken):
    """Each wrong driver fails where its rule is tried; the right one nowhere."""
    found = await failures(driver)
    assert found >= broken
    assert bool(found) == bool(broken)


class OldRig(ChargerRig):
    """What a rig had to be able to do at first, and no more."""

    def __init__(self, rig):
        self._rig, self.driver = rig, rig.driver
        self.power_w_max, self.fallback_w = rig.power_w_max, rig.fallback_w

    async def wait(self, story_s):
        await self._rig.wait(story_s)

    async def plug_in(self, demand_w):
        await self._rig.plug_in(demand_w)

    async def unplug(self):
        await self._rig.unplug()

    async def break_down(self):
        await self._rig.break_down()


async def test_a_rig_without_the_abilities_says_what_is_not_tried():
    """It passes what it passed before, and each other test is skipped with what the rig lacks."""
    reasons = []
    for test in TESTS.values():
        async with WallboxRig(wallbox.ForgetsReboots) as rig:
            try:
                await test(OldRig(rig))
            except pytest.skip.Exception as skipped:
                reasons.append(str(skipped))
    assert len(TESTS) - len(reasons) == 12
    assert {each for each in ABILITIES if any(f"{each}()" in reason for reason in reasons)} == {
        "cut",
        "reboot",
        "next_car",
        "repeat",
        "delivered_wh",
    }


async def test_a_device_that_goes_on_says_so():
    """Where nothing in the device ends a limit it is not judged by that, and the reason is told."""

    class Honest(RightDriver):
        fail_safe = FailSafe(dies_by=LimitExpiry.AGENT, then="goes on", after_power_cut="is off")

    async with WallboxRig(Honest) as rig:
        with pytest.raises(
            pytest.skip.Exception, match="the manual on drivers says what such a device"
        ):
            await TESTS["test_a_lost_link_ends_delivery"](rig)
