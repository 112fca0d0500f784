"""Scripted sellers that keep a car's money on hold."""

from contextlib import AsyncExitStack
from typing import Any

import msgspec

from tangleway.negotiation import Cancel
from tests.support.town.cars import MILL, car
from tests.support.town.scripted_seller import Dialogue, ScriptedSeller
from tests.support.town.shops import tariff
from tests.support.town.town import Town
from vehicle_agent.simulated.agent import VehicleAgent


async def town_of(*names: str, speed: float = 60.0) -> Town:
    """Return a town in which these have accounts."""
    return await Town.of("anna", "mallory", *names, speed=speed)


async def run_trip(town: Town, stack: AsyncExitStack, **changes: Any) -> Any:
    """Run a car's trip, and return why it skipped a step, if it did."""
    settings = car(**changes)
    runtime = await stack.enter_async_context(town.runtime(settings, "vehicle"))
    return await VehicleAgent(settings, runtime).run()


class KeepsHolds(ScriptedSeller):
    """The cheapest charger, which withdraws when the money is on hold, and never releases it."""

    position_m = MILL

    def offer(self, buyer: Dialogue) -> Any:
        energy_wh = buyer.call.needs.energy_wh
        amount_max = energy_wh * 310 // 1_000
        return self.terms(buyer, tariff(energy=300), amount_max=amount_max, energy_wh_max=energy_wh)

    async def started(self, buyer: Dialogue) -> None:
        await self.send(buyer, Cancel(reason="the place is taken"))

    async def stopped(self, buyer: Dialogue) -> None:
        pass


class KeepsSmallHolds(ScriptedSeller):
    """It is the cheapest, cancels at the start, and never releases the hold."""

    position_m = MILL

    def offer(self, buyer: Dialogue) -> Any:
        energy_wh = buyer.call.needs.energy_wh
        terms = self.terms(buyer, tariff(energy=100), amount_max=3_000, energy_wh_max=energy_wh)
        return msgspec.structs.replace(terms, slice_amount=10)

    async def started(self, buyer: Dialogue) -> None:
        await self.send(buyer, Cancel(reason="the place is taken"))
        buyer.frame = b""  # Otherwise both sides would answer each repetition with another.

    async def stopped(self, buyer: Dialogue) -> None:
        pass


def holds_of(town: Town) -> list[int]:
    return [each.hold.amount for each in town.ledger.holds.values()]
