"""A real car at home: its data, its cable, and its own agent."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import msgspec
import pytest

from tangleway.runtime import Clock, Entry
from tangleway.runtime.places.access import PlaceAccess
from tests.support.patience import beside
from tests.support.town.town import GRANT, LEDGER, Town
from vehicle_agent import VehicleSettings
from vehicle_agent.battery import BatteryModel
from vehicle_agent.drivers import CarDataOptions, CarSignals, CarValue
from vehicle_agent.real import home_charging_agent
from vehicle_agent.real.charge_request import HomeChargeRequest

SECOND_US = 1_000_000

CAPACITY_WH = 50_000
"""What the battery holds. [Wh]"""


def _demand_w(charge: Entry) -> int:
    return msgspec.msgpack.decode(charge.snapshot)["demand_w"]


class CarData(CarSignals):
    """A car's data; the test says what the car reports."""

    def __init__(self, clock: Clock, **values: float) -> None:
        super().__init__(clock)
        self.say(**values)

    def say(self, **values: float) -> None:
        """Report values now."""
        for kind, value in values.items():
            self.report_value(CarValue(kind), value)


class HomeCar:
    """A car that is plugged in at the outlet `left` of the site `mill`.

    Args:
        town: The town in which it lives.
        patch: Gives the agent the car's data, and the site the cable.
        is_there: Whether it charges there, and reports that. Otherwise a guest's car stands there.
        values: What the car reports at first, besides that it is plugged in and does not charge.
    """

    def __init__(
        self, town: Town, patch: pytest.MonkeyPatch, *, is_there: bool = True, **values: float
    ) -> None:
        self._town = town
        self.is_there = is_there
        self.data = CarData(town.clock, **({"plugged": 1, "charging": 0} | values))
        self.plugged_us = town.clock.now_us()
        """When the cable was plugged in. [µs since the Unix epoch]"""
        patch.setattr(home_charging_agent, "MqttCar", lambda *_: self.data)
        patch.setattr(PlaceAccess, "present_s", lambda *_: self._present_s())

    def _present_s(self) -> int:
        return (self._town.clock.now_us() - self.plugged_us) // SECOND_US

    @asynccontextmanager
    async def living(
        self, *, at_most: int = GRANT // 2, by: str = "07:00", poll_s: int = 1, **changes: Any
    ) -> AsyncIterator[None]:
        """Run the car's agent for the length of a block; at its end it vanishes as in a crash."""
        data = CarDataOptions(plugged="p", charging="c", charge="s", reports_every_s=poll_s)
        charge_request = HomeChargeRequest(
            seller="mill", outlet="left", at_most=at_most, by=by, data=data
        )
        values = {
            "battery": BatteryModel(capacity_wh=CAPACITY_WH),
            "wish": charge_request,
        } | changes
        settings = VehicleSettings(
            name="anna", network="town", key_file="unused", ledger=LEDGER, **values
        )
        async with (
            self._town.runtime(settings, "vehicle") as runtime,
            beside(home_charging_agent.HomeChargingAgent(settings, runtime).run()),
            beside(self._report(poll_s)),
        ):
            yield

    async def _report(self, poll_s: int) -> None:
        """Report at each poll if it has begun or ended to charge."""
        while True:
            await self._town.clock.sleep(poll_s)
            charges = any(
                each.quantity and not each.ended and _demand_w(each)
                for each in await self.charges()
            )
            if self.is_there and charges != self.data.last(CarValue.CHARGING):
                self.data.say(charging=charges)

    async def charges(self) -> list[Entry]:
        """Return its charges, the oldest first."""
        return [each for each in await self._town.entries("anna") if each.agreed]

    async def until_charged(self, count: int = 1, *, wh: int = 1) -> None:
        """Wait, within a scenario, until this many charges have delivered so much each. [Wh]"""
        while len([each for each in await self.charges() if each.quantity >= wh]) < count:
            await self._town.clock.sleep(1)
