"""A real car's agent at home: it buys by itself whenever the car's data reports a cable."""

import asyncio
from contextlib import ExitStack
from functools import partial
from types import SimpleNamespace
from typing import Any
from unittest import mock

import msgspec

from tangleway.runtime import Runtime, run_until_first_done
from tests.harm_search.extras import Extras
from tests.harm_search.limits import KWH_PRICE
from tests.harm_search.outcome import Harm, Outcome, Victim
from tests.harm_search.street import Visit
from tests.support.town.home_car import CarData
from vehicle_agent import VehicleSettings
from vehicle_agent.drivers import CarDataOptions
from vehicle_agent.real import home_charging_agent
from vehicle_agent.real.charge_request import HomeChargeRequest

ARRIVES_S, LEAVES_S = 600.0, 4_200.0
"""The car's night: long enough to charge after the longest fault. [s]"""

WANTED_WH = 6_000
"""What the battery lacks until it has what its owner wishes. [Wh]"""

CHARGE_REQUEST = HomeChargeRequest(
    seller="mill",
    outlet="0",
    at_most=25 * KWH_PRICE,
    data=CarDataOptions(plugged="plugged", charging="charging", charge="charge"),
)

REPORT_INTERVAL_S = 20.0
"""How often the car's maker passes its data on. [s]"""

ANNA, GUEST = b"anna", b"guest"
"""The cars at the cable."""


class HomeCharging(Extras):
    """Anna's car comes home for a night. Before that, a guest's car may use her outlet."""

    replaces = frozenset({"anna"})
    handles_cables = True

    def install(self, stack: ExitStack) -> None:
        """Let anna's agent follow a charge request, with data from the car at the cable."""
        self._anna = self.world.process("anna")
        self._data = CarData(self._anna.clock, plugged=0, charging=0)
        self._is_morning = asyncio.Event()
        stack.enter_context(
            mock.patch.object(home_charging_agent, "MqttCar", return_value=self._data)
        )
        self._anna.agent_type = lambda *where: SimpleNamespace(run=partial(self._run, *where))

    async def _run(self, settings: VehicleSettings, runtime: Runtime) -> None:
        agent = home_charging_agent.HomeChargingAgent(
            msgspec.structs.replace(
                settings, wish=CHARGE_REQUEST, itinerary=(), place="", road=None
            ),
            runtime,
        )
        await run_until_first_done(agent.run(), self._is_morning.wait())

    async def act(self) -> None:
        """Plug the cars in and out, and report the data of anna's."""
        pick = self.plan.pick
        if pick("guest driver.uses the outlet", False, {"while anna charges elsewhere": True}):
            await self._let_guest_charge()
        await self.clock.sleep(ARRIVES_S - self.world.loop.time())

        takes_wh = pick("anna battery.is full after", 2 * WANTED_WH, {"270 Wh": 270})
        self._outlet.plug_in("anna", ANNA, Visit(takes_wh=takes_wh))
        if pick("anna driver.plugs in again", False, {"after 4 min": True}):
            await self._report_until(ARRIVES_S + 240)
            self._outlet.unplug_now()
            await self._report_until(ARRIVES_S + 300)
            self._outlet.plug_in("anna", ANNA, Visit(takes_wh=takes_wh))

        await self._report_until(pick("anna driver.unplugs early", LEAVES_S, {"yes": 1_000}))
        self._outlet.unplug_now()
        await self._report_until(self.world.loop.time() + 120)
        self._is_morning.set()

    @property
    def _outlet(self) -> Any:
        return self.street.outlets[CHARGE_REQUEST.seller, CHARGE_REQUEST.outlet]

    async def _let_guest_charge(self) -> None:
        self._outlet.plug_in("guest", GUEST, Visit())
        self._data.say(plugged=1, charging=0)
        await self.clock.sleep(ARRIVES_S - 120)
        self._outlet.unplug_now()
        self._data.say(plugged=0)

    async def _report_until(self, until_s: float) -> None:
        pick, outlet = self.plan.pick, self._outlet
        capacity_wh = self._anna.settings.battery.capacity_wh
        while self.world.loop.time() < until_s:
            await self.clock.sleep(REPORT_INTERVAL_S)
            missing_wh = WANTED_WH - outlet.sold_wh[ANNA]
            self._data.say(plugged=outlet.purchase == ANNA)
            if pick("anna data.reports charging", True, {"never": False}):
                self._data.say(charging=outlet.power_w > 0)
            if pick("anna data.reports the charge", True, {"never": False}):
                self._data.say(charge=CHARGE_REQUEST.to_percent - 100 * missing_wh / capacity_wh)

    async def measure(self, outcome: Outcome) -> None:
        """Record what anna's own car has got, and what she has paid."""
        got_wh = self._outlet.sold_wh[ANNA]
        paid = sum(entry.paid for entry in await self._anna.journal.sessions())
        outcome.amounts[Victim(Harm.NOT_CHARGED, "anna")] = max(0, WANTED_WH - got_wh)
        outcome.amounts[Victim(Harm.OVERPAID, "anna")] = round(paid - KWH_PRICE * got_wh / 1_000)
