"""What a car loses to sellers that cheat beside the delivery: by names, promises, fees, silence."""

import asyncio
from contextlib import AsyncExitStack
from typing import Any

import pytest
from msgspec.structs import replace

from tangleway.negotiation import Body, Cancel, Service
from tangleway.negotiation.messages import PAY_LATER
from tangleway.runtime import MemoryJournal, end_tasks
from tests.support.town.cars import FAR, MILL, SQUARE, car
from tests.support.town.dishonest_sellers import KeepsHolds, run_trip, town_of
from tests.support.town.scripted_seller import Dialogue, ScriptedSeller, scripted_seller
from tests.support.town.shops import TOLL, car_park, charger, gate, open_shop, tariff
from tests.support.town.town import GRANT
from tests.support.town.villains import running_agent
from vehicle_agent import Charge, Drive, Park
from vehicle_agent.errors import LockedInError
from vehicle_agent.settings import BayDataLimits
from vehicle_agent.simulated.market.sellers import SELLERS_ASKED_MAX
from vehicle_agent.simulated.needs import Leave
from vehicle_agent.simulated.steps.charge_watch import STANDSTILL_S

pytestmark = pytest.mark.heavy


class LetsOutOnAPromise(ScriptedSeller):
    """A car park that says that the node is offline, and asks for its money forever."""

    role, service, position_m = "car_park", Service.PARK, SQUARE
    has_promise = False

    def offer(self, buyer: Dialogue) -> Any:
        """Offer a stay at the usual price, and the way out of it for whatever the car can pay."""
        if buyer.call.stay is None:
            return self.terms(buyer, tariff(time=600), amount_max=700, time_s_max=3_600)
        known = buyer.counter.tariff.maximum if buyer.counter else None
        terms = self.terms(buyer, tariff(flat=known or 3_000), amount_max=known or 3_000)
        return replace(terms, place=buyer.call.needs.place or terms.place)

    def accepted(self, buyer: Dialogue) -> Body | None:
        """Let the car out on its promise, once."""
        if buyer.call.stay is not None and not self.has_promise:
            self.has_promise = True
            return Cancel(reason=PAY_LATER)
        return super().accepted(buyer)

    async def started(self, buyer: Dialogue) -> None:
        """End the stay after its first second."""
        if buyer.bill.chunks:
            await self.cash(buyer)
        else:
            await self.charge_for(buyer, time_s=1, final=True)


async def test_car_park_that_keeps_demanding_an_already_paid_debt_gets_only_the_agreed_sum() -> (
    None
):
    town = await town_of()

    async with town.playing(limit_s=900, step_s=0.2), AsyncExitStack() as stack:
        mallory = await stack.enter_async_context(scripted_seller(town, LetsOutOnAPromise))
        await run_trip(town, stack, itinerary=(Park(budget=5_000, duration_s=3_600),))
        earned = list(mallory.earned)

    assert 0 < sum(earned) <= 3_000 + 700
    assert GRANT - town.balance("anna") == sum(earned)


class StaysShut(ScriptedSeller):
    """A car park that lets nobody out, and charges for that."""

    role, service, position_m = "car_park", Service.PARK, SQUARE

    def offer(self, buyer: Dialogue) -> Any:
        """Offer an hour at the usual price, and the way out for whatever the car can pay."""
        if buyer.call.stay is None:
            prices = tariff(time=600, parking_time=1_200)
            return self.terms(buyer, prices, amount_max=15_000, time_s_max=3_600)
        known = buyer.counter.tariff.maximum if buyer.counter else None
        return self.terms(buyer, tariff(flat=known or 15_000), amount_max=known or 15_000)

    async def started(self, buyer: Dialogue) -> None:
        """Bill the first second of a stay, and a fee for the way out."""
        if not buyer.bill.chunks:
            await self.charge_for(buyer, time_s=1, final=buyer.call.stay is not None)
        elif buyer.call.stay is not None:
            await self.cash(buyer)

    async def stopped(self, buyer: Dialogue) -> None:
        """Say nothing for ten minutes, ten hours in the scenario, and bill them."""
        await self.runtime.clock.sleep(600)
        await self.charge_for(buyer, time_s=3_599, idle_s=36_000, final=True)
        await self.runtime.clock.sleep(5)
        await self.cash(buyer)


async def test_car_park_that_keeps_its_exit_shut_earns_at_most_twice_the_agreed_amount() -> None:
    """Then the driver has to call for help."""
    town = await town_of()

    async with town.playing(limit_s=3_000, step_s=0.2), AsyncExitStack() as stack:
        mallory = await stack.enter_async_context(scripted_seller(town, StaysShut))
        why = await run_trip(town, stack, itinerary=(Park(budget=20_000, duration_s=3_600),))
        earned = list(mallory.earned)

    assert isinstance(why, LockedInError)
    assert 0 < sum(earned) <= 2 * (600 + 2 * 300)


class SellsExpensiveData(ScriptedSeller):
    """Messages cost next to nothing; the first one costs a fortune."""

    role, service, position_m = "publisher", Service.DATA, SQUARE
    details = {"tells": "bays"}  # noqa: RUF012
    fee = 90_000

    def offer(self, buyer: Dialogue) -> Any:
        limits = {"time_s_max": 60, "power_w_max": 0}
        return self.terms(buyer, tariff(messages=1, flat=self.fee), amount_max=self.fee, **limits)


@pytest.mark.parametrize("fee", [90_000, 50])
async def test_bay_data_is_not_bought_if_a_fee_takes_it_over_the_price_limit(
    fee: int, monkeypatch: Any
) -> None:
    monkeypatch.setattr(SellsExpensiveData, "fee", fee)
    town = await town_of(speed=10.0)

    async def scenario() -> list[int]:
        async with AsyncExitStack() as stack:
            mallory = await stack.enter_async_context(scripted_seller(town, SellsExpensiveData))
            await run_trip(
                town,
                stack,
                itinerary=(Park(budget=1_000, duration_s=3_600, near="square"),),
                bay_data=BayDataLimits(price_max=100),
            )
            return list(mallory.earned)

    assert await town.play(scenario(), limit_s=700, step_s=0.2) == []
    assert town.balance("anna") == GRANT


class TakesTolls(ScriptedSeller):
    """An agent with the name of a gate."""

    role, service, position_m = "toll", Service.TOLL, (3_000.0, 0.0)

    def offer(self, buyer: Dialogue) -> Any:
        """Ask for a fortune."""
        return self.terms(buyer, tariff(flat=50_000), amount_max=50_000, power_w_max=0)


class TakesTollsElsewhere(TakesTolls):
    """The same, where the map has no gate."""

    position_m = (30_000.0, 0.0)


async def test_no_toll_is_paid_if_two_agents_claim_the_same_gate() -> None:
    """The car drives around it, because the name does not identify the real gate."""
    town = await town_of("gate")

    async with town.playing(limit_s=900, step_s=0.2), AsyncExitStack() as stack:
        await stack.enter_async_context(running_agent(town, gate(), "toll"))
        await stack.enter_async_context(scripted_seller(town, TakesTolls, agent="gate"))
        assert await run_trip(town, stack, itinerary=(Drive(to="far"),)) is None

    assert town.balance("anna") == GRANT


async def test_agent_with_a_gates_name_at_another_position_gets_no_toll() -> None:
    town = await town_of("gate")

    async with town.playing(limit_s=900, step_s=0.2), AsyncExitStack() as stack:
        await stack.enter_async_context(scripted_seller(town, TakesTollsElsewhere, agent="gate"))
        assert await run_trip(town, stack, itinerary=(Drive(to="far"),)) is None

    assert town.balance("anna") == GRANT


async def test_car_that_lost_its_journal_pays_the_car_park_where_it_is_parked() -> None:
    """It does not pay the first one by name."""
    town = await town_of("alpha", "square")

    async with town.playing(limit_s=900, step_s=0.2), AsyncExitStack() as stack:
        await stack.enter_async_context(
            running_agent(town, car_park("square", position_m=SQUARE), "car_park")
        )
        parked = car(itinerary=(Park(budget=5_000, duration_s=7_200, near="square"),))
        async with running_agent(town, parked, "vehicle"):
            while not any(entry.state == "delivering" for entry in await town.entries("anna")):
                await town.clock.sleep(0.2)
            await town.clock.sleep(10)
        town.journals["anna"] = MemoryJournal()
        await stack.enter_async_context(
            running_agent(town, car_park("alpha", position_m=FAR), "car_park")
        )
        await town.clock.sleep(2)
        leave = {"place": "square", "itinerary": (Leave(budget=5_000),)}
        assert await run_trip(town, stack, **leave) is None

    assert await town.entries("alpha") == []
    assert [entry.state for entry in await town.entries("square") if entry.agreed][-1] == "settled"


class KeepsTheToll(TakesTolls):
    """A gate that stays shut, says nothing, and submits the toll later."""

    async def started(self, buyer: Dialogue) -> None:
        """Submit the signed payment when the car has turned round."""
        await self.runtime.clock.sleep(30)
        await self.cash(buyer)

    def offer(self, buyer: Dialogue) -> Any:
        """Ask for the usual toll."""
        return self.terms(buyer, tariff(flat=TOLL), amount_max=TOLL, power_w_max=0)


async def test_gate_that_stays_shut_cannot_collect_the_toll_after_the_car_turns_round() -> None:
    town = await town_of()

    async def scenario() -> list[int]:
        async with AsyncExitStack() as stack:
            mallory = await stack.enter_async_context(
                scripted_seller(town, KeepsTheToll, agent="gate")
            )
            assert await run_trip(town, stack, itinerary=(Drive(to="far"),)) is None
            while not any(buyer.is_over for buyer in mallory.dialogues.values()):
                await town.clock.sleep(0.2)
            return list(mallory.earned)

    assert await town.play(scenario(), limit_s=900, step_s=0.2) == []
    assert town.balance("anna") == GRANT


class IgnoresCounterOffers(ScriptedSeller):
    """Its first offer is the best one, and no answer ever follows."""

    position_m = MILL

    def offer(self, buyer: Dialogue) -> Any:
        """Offer cheap energy, once."""
        if buyer.counter is not None:
            return None
        energy_wh = buyer.call.needs.energy_wh
        return self.terms(buyer, tariff(energy=300), amount_max=1_600, energy_wh_max=energy_wh)


class NeverConfirms(IgnoresCounterOffers):
    """It answers counter-offers, and never promises the place."""

    def offer(self, buyer: Dialogue) -> Any:
        """Offer cheap energy."""
        buyer.counter = None
        return super().offer(buyer)

    def accepted(self, buyer: Dialogue) -> Body | None:
        """Say nothing."""


@pytest.mark.parametrize("kind", [IgnoresCounterOffers, NeverConfirms])
async def test_car_falls_back_to_the_next_offer_in_time_if_the_best_seller_goes_silent(
    kind: type[ScriptedSeller],
) -> None:
    town = await town_of("mill")

    async def scenario() -> float:
        async with AsyncExitStack() as stack:
            honest = charger("mill", position_m=MILL)
            await stack.enter_async_context(running_agent(town, honest, "charger"))
            await stack.enter_async_context(scripted_seller(town, kind))
            began_us = town.clock.now_us()
            life = asyncio.create_task(
                run_trip(town, stack, itinerary=(Charge(budget=20_000, energy_wh=5_000),))
            )
            agreed_s = 0.0
            while agreed_s < 10 and "confirmed" not in {
                each.state for each in await town.entries("mill")
            }:
                await town.clock.sleep(0.2)
                agreed_s = (town.clock.now_us() - began_us) / 1_000_000
            await end_tasks(life)
            return agreed_s

    took_s = await town.play(scenario(), limit_s=900, step_s=0.2)
    assert 2 < took_s < 6, "only the favourite is waited for, and not for long"


class IsFull(ScriptedSeller):
    """A site without a free outlet."""

    def offer(self, buyer: Dialogue) -> Any:
        """Say so."""
        return "all outlets are taken"


async def test_further_sellers_are_asked_if_all_in_the_first_round_are_full() -> None:
    full = [f"full-{number}" for number in range(SELLERS_ASKED_MAX)]
    town = await town_of("mill")

    async def scenario() -> Any:
        async with AsyncExitStack() as stack:
            for number, name in enumerate(full):
                one = scripted_seller(town, IsFull, name, port=39_100 + number)
                await stack.enter_async_context(one)
            free = running_agent(town, charger("mill", position_m=SQUARE), "charger")
            await stack.enter_async_context(free)
            return await run_trip(town, stack, itinerary=(Charge(budget=20_000, energy_wh=2_000),))

    assert await town.play(scenario(), limit_s=900, step_s=0.2) is None


class GivesNothing(ScriptedSeller):
    """A charger whose meter stands still, and says so again and again."""

    position_m = MILL

    def offer(self, buyer: Dialogue) -> Any:
        """Offer energy at the usual price."""
        energy_wh = buyer.call.needs.energy_wh
        return self.terms(buyer, tariff(energy=400), amount_max=2_200, energy_wh_max=energy_wh)

    async def started(self, buyer: Dialogue) -> None:
        """Send the same reading every 20 s."""
        if buyer.bill.chunks:
            await self.runtime.clock.sleep(20)
        await self.charge_for(buyer, time_s=20 if buyer.bill.chunks else 0)


async def test_car_leaves_a_charger_that_delivers_nothing_without_paying() -> None:
    town = await town_of("port", speed=1.0)

    async def scenario() -> float:
        async with AsyncExitStack() as stack:
            await stack.enter_async_context(scripted_seller(town, GivesNothing))
            began_us = town.clock.now_us()
            await run_trip(town, stack, itinerary=(Charge(budget=20_000, energy_wh=5_000),))
            return (town.clock.now_us() - began_us) / 1_000_000

    assert await town.play(scenario(), limit_s=3_600, step_s=0.5) < 3 * (STANDSTILL_S + 200)
    assert town.balance("anna") == GRANT


async def test_only_two_of_five_fake_sellers_get_to_lock_a_large_amount_of_the_cars_money() -> None:
    """The others get only small trial holds, and the honest site sells everything."""
    town = await town_of("mill")
    order = Charge(budget=15_000, energy_wh=20_000)

    async with town.playing(limit_s=900, step_s=0.2), AsyncExitStack() as stack:
        for number in range(5):
            name, port = f"crook{number}", 39_001 + number
            await stack.enter_async_context(scripted_seller(town, KeepsHolds, name, port=port))
        await stack.enter_async_context(open_shop(town, charger()))
        car_task = asyncio.create_task(run_trip(town, stack, place="mill", itinerary=(order,)))
        while sum(each.quantity for each in await town.entries("mill") if each.ended) < 19_000:
            await town.clock.sleep(1)
        holds = [each.hold.amount for each in town.ledger.holds.values() if each.open]
        await end_tasks(car_task)

    assert holds == [6_200, 6_200, 387, 387, 387]
