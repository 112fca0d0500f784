"""A node or a gate that is offline for a while costs a car time, not its day or a second toll."""

import asyncio
from contextlib import AsyncExitStack
from typing import Any

import pytest

from ledger_core import TanglewayError
from tests.support.town.cars import MILL, SQUARE, car
from tests.support.town.scripted_seller import Dialogue, ScriptedSeller, scripted_seller
from tests.support.town.shops import TOLL, Settings, car_park, charger, gate, open_shop, tariff
from tests.support.town.tasks import run_trip, town_of
from tests.support.town.town import GRANT, Town
from vehicle_agent import Charge, Drive, Gate, Park, Place, Road, RoadMap
from vehicle_agent.simulated.agent import VehicleAgent

pytestmark = pytest.mark.heavy

TWO_GATES = RoadMap(
    places=(Place("home", (0.0, 0.0)), Place("far", (3_000.0, 0.0))),
    roads=(Road(ends=("home", "far")),),
    gates=(
        Gate(name="west", ends=("home", "far"), at_m=1_000),
        Gate(name="east", ends=("home", "far"), at_m=2_000),
    ),
)
"""A road with two gates, and no other."""

WEST = gate("west", position_m=(1_000.0, 0.0))
EAST = gate("east", position_m=(2_000.0, 0.0))


async def opened(town: Town, stack: AsyncExitStack, *shops: Settings) -> None:
    """Open shops until the stack is left."""
    for each in shops:
        await stack.enter_async_context(open_shop(town, each))


async def test_car_waits_for_a_gate_that_comes_online_late() -> None:
    """Each of the two gates is paid once."""
    town = await town_of("west", "east")

    async def scenario() -> TanglewayError | None:
        async with AsyncExitStack() as stack:
            await opened(town, stack, WEST)
            life = asyncio.create_task(run_trip(town, (Drive(to="far"),), road=TWO_GATES))
            await town.clock.sleep(40)
            await opened(town, stack, EAST)
            return await life

    assert await town.play(scenario(), limit_s=900, step_s=0.2) is None
    assert [town.balance(name) - GRANT for name in ("west", "east")] == [TOLL, TOLL]


async def test_unreachable_second_gate_is_reported_and_the_first_toll_is_paid_only_once() -> None:
    """The exit code is 3."""
    town = await town_of("west")

    async def scenario() -> TanglewayError | None:
        async with AsyncExitStack() as stack:
            await opened(town, stack, WEST)
            return await run_trip(town, (Drive(to="far"), Drive(to="far")), road=TWO_GATES)

    why = await town.play(scenario(), limit_s=1_800, step_s=0.5)
    assert why is not None
    assert (why.exit_code, "toll gate 'east' does not answer" in str(why)) == (3, True)
    assert town.balance("west") - GRANT == TOLL


async def test_two_minute_node_outage_skips_no_itinerary_step() -> None:
    """It begins when the car sets off after a charge."""
    town = await town_of("mill", "square", "gate")
    day = (
        Charge(budget=5_000, energy_wh=2_000),
        Drive(to="far"),
        Park(budget=5_000, duration_s=3_600, within_m=5_000),
    )

    async def scenario() -> TanglewayError | None:
        async with AsyncExitStack() as stack:
            shops = (charger(position_m=MILL), car_park(position_m=SQUARE), gate())
            await opened(town, stack, *shops)
            life = asyncio.create_task(run_trip(town, day, place="square"))
            while not any(entry.paid for entry in await town.entries("anna")):
                await town.clock.sleep(0.2)
            town.ledger.offline = 10**9
            await town.clock.sleep(120)
            town.ledger.offline = 0
            return await life

    assert await town.play(scenario(), limit_s=1_800, step_s=0.25) is None
    bought = {entry.service for entry in await town.entries("anna") if entry.paid}
    assert bought == {"charge", "park", "toll"}


async def test_charged_car_drives_on_without_waiting_for_an_offline_node() -> None:
    """It has signed all vouchers, which are settled later."""
    town = await town_of("mill")

    async def scenario() -> float:
        async with AsyncExitStack() as stack:
            await opened(town, stack, charger(position_m=MILL))
            mine = car(itinerary=(Charge(budget=5_000, energy_wh=2_000), Drive(to="home")))
            runtime = await stack.enter_async_context(town.runtime(mine, "vehicle"))
            agent = VehicleAgent(mine, runtime)
            life = asyncio.create_task(agent.run())
            while agent._car.battery.energy_wh < 25_000 + 1_000:
                await town.clock.sleep(0.05)
            town.ledger.offline = 10**9
            offline_us = town.clock.now_us()
            while agent._car.doing != "driving to home":
                await town.clock.sleep(0.2)
            waited_s = (town.clock.now_us() - offline_us) / 1_000_000
            town.ledger.offline = 0
            assert await life is None
            return waited_s

    assert await town.play(scenario(), limit_s=1_800, step_s=0.05) < 60


class IsSlow(ScriptedSeller):
    """Its price of time looks low at the power that it promises, of which it gives a hundredth."""

    position_m = MILL

    def offer(self, buyer: Dialogue) -> Any:
        """Offer an hour for 5,000, and 50 kW."""
        energy_wh = buyer.call.needs.energy_wh
        prices = tariff(energy=100, time=5_000)
        return self.terms(buyer, prices, amount_max=20_000, energy_wh_max=energy_wh)

    async def started(self, buyer: Dialogue) -> None:
        """Bill each minute, with a little energy in it."""
        if buyer.bill.chunks:
            await self.runtime.clock.sleep(15)
            await self.charge_for(buyer, time_s=15, energy_wh=2)
        else:
            await self.charge_for(buyer)


async def test_charger_that_delivers_slowly_earns_no_more_than_the_price_that_it_offered() -> None:
    """The car leaves when the price runs ahead of the energy."""
    town = await town_of("mallory", speed=1.0)

    async def scenario() -> list[int]:
        async with AsyncExitStack() as stack:
            mallory = await stack.enter_async_context(scripted_seller(town, IsSlow))
            await run_trip(town, (Charge(budget=20_000, energy_wh=5_000),))
            return list(mallory.earned)

    earned = await town.play(scenario(), limit_s=20_000, step_s=1.0)
    fair = 500 + 5_000 // 10
    assert 0 < sum(earned) <= fair
