"""How much energy a car still needs, although its data is often old."""

import msgspec
import pytest

from tangleway.runtime.clock import ManualClock
from tests.support.dialogues.bought import bought
from tests.support.town.home_car import CarData
from vehicle_agent.real.requested_energy import CHARGE_AGE_S, RequestedEnergy


class Battery:
    """A battery of 50 kWh that shall have 80 %."""

    def __init__(self, **values: float) -> None:
        self.clock = ManualClock()
        self.car = CarData(self.clock, **values)
        self.energy = RequestedEnergy(
            self.car,
            self.clock,
            to_percent=80,
            capacity_wh=50_000,
        )

    def end(self, energy_wh: int, *, is_full: bool = False) -> None:
        """End a charge of 10 kWh after it has delivered so much. [Wh]"""
        memory = bought(energy_wh, 1)
        latest = msgspec.structs.replace(memory.bill.chunks[-1].end, at_us=self.clock.now_us())
        self.energy.record_charge(msgspec.structs.replace(memory, latest=latest), is_full=is_full)


async def test_delivered_energy_is_deducted_until_a_new_state_of_charge_arrives() -> None:
    """A program may repeat the old value."""
    battery = Battery(charge=60)
    assert battery.energy.missing_wh() == 12_000
    battery.end(9_000)
    await battery.clock.advance(60)
    battery.car.say(charge=60)
    assert battery.energy.missing_wh() == 1_000
    await battery.clock.advance(2 * CHARGE_AGE_S)
    assert battery.energy.missing_wh() == 1_000
    battery.car.say(charge=79)
    assert battery.energy.missing_wh() == 600


@pytest.mark.parametrize(("reported", "missing_wh"), [(77, 0), (20, 36_000)])
async def test_car_needs_energy_after_a_completed_charge_only_if_it_reports_a_much_lower_level(
    reported: int, missing_wh: int
) -> None:
    """The value before the charge was from before the drive home, or some energy was lost."""
    battery = Battery(charge=60)
    battery.end(10_000)
    await battery.clock.advance(60)
    assert battery.energy.missing_wh() == 0
    battery.car.say(charge=reported)
    assert battery.energy.missing_wh() == missing_wh


async def test_car_without_a_state_of_charge_needs_no_energy_once_it_is_full() -> None:
    battery = Battery()
    assert battery.energy.missing_wh() is None
    battery.end(5_000, is_full=True)
    assert battery.energy.missing_wh() == 0
    battery.energy.forget()
    assert battery.energy.missing_wh() is None
