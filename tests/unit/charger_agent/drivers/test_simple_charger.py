"""The base class of own drivers, beyond the driver suite: mistakes, repetition and the doctor."""

import pytest

from charger_agent import (
    ChargerReading,
    CheckVerdict,
    DriverError,
    DriverSilentError,
    SimpleCharger,
    UnknownDriverError,
    load_driver,
)
from charger_agent.commissioning import Checkup
from scenarios.simulation.clock import SimulatedClock
from tangleway.lab.driver_suite import WireClock
from tangleway.lab.fakes import OutletPhysics
from tests.support.chargers.virtual_site import virtual_loop
from tests.support.drivers.setups import driver_setup


class Box(SimpleCharger):
    """A driver with its wallbox inside, and a car at it."""

    phases = 1
    is_online = True

    def __init__(self, setup):
        super().__init__(setup)
        self.outlet = OutletPhysics(setup.clock, rated_w=22_000)
        self.outlet.plug_in(22_000)

    async def read(self):
        energy_wh = self.outlet.energy_wh // self.meter_step_wh * self.meter_step_wh
        return ChargerReading(has_car=True, power_w=self.outlet.power_w, energy_wh=energy_wh)

    async def set_current(self, amperes):
        if not self.is_online:
            raise ConnectionRefusedError
        self.outlet.limit(amperes * 230)
        self.outlet.switch(on=amperes > 0)


def box_with(clock=None, **members):
    return type("Box", (Box,), members)(driver_setup(clock=clock or WireClock()))


@pytest.mark.parametrize(("limit_w", "amperes"), [(1_379, 0), (2_500, 10), (22_000, 32)])
async def test_current_limit_is_resent_to_a_wallbox_that_restarted_with_its_default(
    limit_w, amperes
):
    box = box_with(clock := WireClock())
    await box.open()
    await box.set_limit(limit_w, valid_for_s=60)
    await box.enable(True)
    await box.set_current(16)

    await clock.pass_time(box.repeat_s)
    await box.status()
    assert box.outlet.power_w == amperes * 230
    await box.close()


async def test_switch_off_that_failed_while_the_wallbox_was_offline_is_repeated_when_it_is_back():
    box = box_with()
    await box.open()
    await box.set_limit(2_300, valid_for_s=60)
    await box.enable(True)
    box.is_online = False
    with pytest.raises(DriverSilentError, match="refuses the connection: check its power"):
        await box.enable(False)

    box.is_online = True
    await box.status()
    assert box.outlet.power_w == 0
    await box.close()


@pytest.mark.parametrize("error", [ConnectionRefusedError, RuntimeError])
async def test_wallbox_that_refuses_a_new_current_is_still_read_and_keeps_its_power_reserved(error):
    async def refuse(_amperes):
        raise error

    box = box_with()
    await box.open()
    await box.set_limit(2_300, valid_for_s=60)
    await box.enable(True)
    box.set_current = refuse
    with pytest.raises(DriverError, match=r"refuse\(0\)"):
        await box.enable(False)
    assert ((await box.meter()).power_w, box.unconfirmed_w) == (2_300, 2_300)

    del box.set_current
    await box.status()
    assert (box.outlet.power_w, box.unconfirmed_w) == (0, 0)
    await box.close()


@pytest.mark.parametrize("members", [{"phases": "3"}, {"meter_step_wh": 1_000}, {"read_s": 60}])
def test_error_names_an_invalid_class_attribute_of_the_driver(members):
    with pytest.raises(UnknownDriverError, match=next(iter(members))):
        box_with(**members)


def test_error_names_the_methods_that_a_driver_lacks():
    with pytest.raises(UnknownDriverError, match="lacks read, set_current"):
        load_driver("charger_agent:SimpleCharger")


@pytest.mark.parametrize(
    ("read", "words"),
    [
        (lambda box: box.options["address"], r"'address'\) in test_simple_charger.py, line \d"),
        (lambda _: {}, "returned dict"),
        (lambda _: ChargerReading(has_car=True, power_w=0, energy_wh="7"), "must be a number"),
    ],
)
async def test_bug_in_a_drivers_read_method_raises_a_descriptive_driver_error(read, words):
    with pytest.raises(DriverError, match=words):
        await box_with(read=read).status()


@pytest.mark.heavy
@pytest.mark.parametrize(
    ("step_wh", "power_w", "verdict", "words"),
    [
        (10, 7_360, CheckVerdict.OK, "by 10 Wh"),
        (100, 7_360, CheckVerdict.OK, "by 100 Wh"),
        (100, 2_300, CheckVerdict.SKIPPED, "takes too long"),
    ],
)
def test_doctors_meter_check_allows_for_the_declared_meter_resolution(
    step_wh, power_w, verdict, words
):
    with virtual_loop() as loop:
        clock = SimulatedClock(loop, began_us=0, began_simulated_s=0, speed=1)
        box = box_with(clock, meter_step_wh=step_wh)
        checkup = Checkup("1", box, kind="box", power_w_max=power_w, fallback_w=0, clock=clock)
        found = loop.run_until_complete(checkup.run())

    [meter] = [check for check in found.checks if check.name == "meter"]
    assert not found.has_failed
    assert meter.verdict is verdict
    assert words in meter.text
