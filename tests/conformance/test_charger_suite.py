"""The driver suite passes a correct driver, and finds each rule that a faulty one breaks."""

import inspect

import pytest

from charger_agent import DriverError
from charger_agent.drivers import FailSafe, LimitExpiry
from tangleway.lab.driver_suite.charger_suite import ABILITIES, ChargerDriverSuite, ChargerRig
from tests.conformance import wallbox
from tests.conformance.wallbox import RightDriver, WallboxRig

TESTS = {
    test.__name__: test
    for name, test in inspect.getmembers(ChargerDriverSuite(), inspect.ismethod)
    if name.startswith("test_") and list(inspect.signature(test).parameters) == ["rig"]
}
"""The tests that need only a rig."""


class TestRightDriver(ChargerDriverSuite):
    """A driver that keeps the contract, for a wallbox with the quirks of real ones."""

    @pytest.fixture(params=[0, 1_400], ids=["safe", "with-fallback"])
    async def rig(self, request):
        """Return the rig with an open driver."""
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
        (wallbox.ForgetsReboots, {"the_limit_is_restored_after_a_reboot"}),
        (wallbox.LengthensLimits, {"a_reboot_does_not_extend_a_limit"}),
        (
            wallbox.SwitchesOn,
            {"a_reboot_does_not_start_charging", "a_reboot_does_not_extend_a_limit"},
        ),
        (
            wallbox.CountsOnePhase,
            {"the_meter_counts_all_phases", "the_next_car_needs_a_new_session"},
        ),
        (wallbox.TakesOldNews, {"repeated_and_late_messages_are_ignored"}),
        (wallbox.LeavesItOn, {"a_limit_expires_while_the_device_is_offline"}),
        (
            wallbox.ClearsNothing,
            {
                "charging_resumes_after_a_limit_was_renewed_late",
                "charging_resumes_after_a_limit_expired_offline",
            },
        ),
    ],
    ids=lambda value: getattr(value, "__name__", ""),
)
async def test_conformance_suite_fails_each_faulty_driver_and_passes_the_correct_one(
    driver, broken
):
    """Each faulty driver fails the test of its rule, and the correct one fails none."""
    found = await failures(driver)
    assert found >= broken
    assert bool(found) == bool(broken)


class OldRig(ChargerRig):
    """A rig with only the required methods."""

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


async def test_tests_are_skipped_if_the_rig_lacks_an_optional_method():
    """The basic tests pass, and each skipped test names the missing method."""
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


async def test_suite_skips_its_limit_expiry_test_for_devices_that_keep_charging_when_offline():
    """The driver's `fail_safe` declares this, and the reason for the skip points to the manual."""

    class Honest(RightDriver):
        fail_safe = FailSafe(dies_by=LimitExpiry.AGENT, then="goes on", after_power_cut="is off")

    async with WallboxRig(Honest) as rig:
        with pytest.raises(
            pytest.skip.Exception, match="the manual on drivers says what such a device"
        ):
            await TESTS["test_a_limit_expires_while_the_device_is_offline"](rig)
