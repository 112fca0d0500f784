"""Offers are compared by what they cost for the car's own needs, whatever the seller will sell."""

from typing import Any

import pytest

from charger_agent import OutletSettings
from charger_agent.policy import Pricing
from tangleway.negotiation import Element, ElementKind, Service, Tariff
from tests.support.shares import slow_after
from tests.support.town.cars import MILL, car
from tests.support.town.scripted_seller import Dialogue, ScriptedSeller, scripted_seller
from tests.support.town.shops import car_park, charger, tariff
from tests.support.town.town import GRANT, Town
from tests.support.town.villains import running_agent
from vehicle_agent import BatteryModel, Charge, Itinerary, Park

pytestmark = pytest.mark.heavy

ENERGY_WH = 10_000
HONEST_COST = 4_000
BUDGET = 20_000
HUGE = 10**9


async def bought_beside(
    kind: type[ScriptedSeller], itinerary: Itinerary, policy: str = "balanced"
) -> tuple[int, list[int]]:
    """Return what a car has paid in all, and what of that a dishonest seller got."""
    town = await Town.of("anna", "mallory", "mill", speed=60)
    honest = {"charger": charger, "car_park": car_park}[kind.role]("mill", position_m=MILL)
    settings = car(itinerary=itinerary, policy=policy)

    async with (
        town.playing(limit_s=900, step_s=0.2),
        running_agent(town, honest, kind.role),
        scripted_seller(town, kind) as mallory,
        running_agent(town, settings, "vehicle") as life,
    ):
        await life
        earned = mallory.earned

    return GRANT - town.balance("anna"), earned


class SellsNothing(ScriptedSeller):
    """No limit is written as 0, and 0 Wh cost nothing."""

    tariff = tariff(energy=HUGE)
    power_w_max, energy_wh_max, time_s_max = 50_000, 0, 0

    def offer(self, buyer: Dialogue) -> Any:
        """Offer that for whatever the car can pay."""
        known = buyer.counter.tariff.maximum if buyer.counter else None
        return self.terms(
            buyer,
            self.tariff,
            amount_max=known or 1,
            power_w_max=self.power_w_max,
            energy_wh_max=self.energy_wh_max,
            time_s_max=self.time_s_max,
        )


class SellsOneWattHour(SellsNothing):
    """The price of the first Wh is the whole one."""

    energy_wh_max = 1


class ClaimsAGigawatt(SellsNothing):
    """With so much power a price of time looks free."""

    tariff = tariff(energy=1, time=HUGE)
    power_w_max, energy_wh_max = 10**9, ENERGY_WH


class WantsAMinimum(SellsNothing):
    """The price is fair, and all of it is due before anything flows."""

    tariff = Tariff(
        elements=(Element(kind=ElementKind.ENERGY, price=1),), minimum=HONEST_COST - 500
    )

    def offer(self, buyer: Dialogue) -> Any:
        """Offer that for its fee."""
        return self.terms(
            buyer, self.tariff, amount_max=self.tariff.minimum, energy_wh_max=ENERGY_WH
        )


class WantsAReservation(SellsNothing):
    """Energy costs little, and the place a fortune until the car is there."""

    tariff = tariff(energy=100, reservation=HUGE)
    energy_wh_max = ENERGY_WH


@pytest.mark.parametrize("policy", slow_after(1, ["balanced", "fastest", "cheapest"]))
@pytest.mark.parametrize(
    "kind",
    [SellsNothing, SellsOneWattHour, ClaimsAGigawatt, WantsAMinimum, WantsAReservation],
)
async def test_car_buys_from_the_honest_charger_not_from_one_that_only_looks_cheap(
    kind: type[ScriptedSeller], policy: str
) -> None:
    step = Charge(budget=BUDGET, energy_wh=ENERGY_WH)
    paid, earned = await bought_beside(kind, (step,), policy)
    assert earned == []
    assert HONEST_COST * 0.9 <= paid <= HONEST_COST * 1.05


class BooksAMoment(SellsNothing):
    """A stay of a second is cheap, and all that is longer is overstay."""

    role, service = "car_park", Service.PARK
    tariff = tariff(time=1, parking_time=HUGE)
    time_s_max, power_w_max = 1, 0


async def test_parking_offers_are_compared_for_the_whole_time_that_the_car_needs() -> None:
    """The time beyond what a car park sells costs its overstay price."""
    paid, earned = await bought_beside(BooksAMoment, (Park(budget=5_000, duration_s=3_600),))
    assert earned == []
    assert 0 < paid <= 660


class EndsLate(SellsNothing):
    """It ends a session when its most expensive price begins, and takes its money for that."""

    amount_max, late = 4_900, dict[str, int]()

    async def started(self, buyer: Dialogue) -> None:
        """Bill a second, and the rest at the end."""
        match len(buyer.bill.chunks):
            case 0:
                await self.charge_for(buyer, time_s=1)
            case 1:
                await self.runtime.clock.sleep_story(sum(self.late.values()))
                await self.charge_for(buyer, final=True, **self.late)
            case _:
                await self.cash(buyer)


class HasALateFee(EndsLate):
    """Energy is cheap, and a minute after the charge should have ended a fee begins."""

    fee = Element(kind=ElementKind.FLAT, price=HUGE, from_s=780)
    tariff = Tariff(elements=(Element(kind=ElementKind.ENERGY, price=300), fee))
    late = {"time_s": 850}  # noqa: RUF012

    def offer(self, buyer: Dialogue) -> Any:
        """Offer that for nearly all that the car can pay."""
        return self.terms(buyer, self.tariff, amount_max=15_000, energy_wh_max=ENERGY_WH)


async def test_charger_whose_tariff_hides_a_fee_just_after_the_expected_end_earns_nothing() -> None:
    """The car signs for no more than the offer made it expect."""
    paid, earned = await bought_beside(HasALateFee, (Charge(budget=BUDGET, energy_wh=ENERGY_WH),))
    assert sum(earned) == 0
    assert 0 < paid <= HONEST_COST * 1.05


class CountsOverstay(EndsLate):
    """It lets the car out a second late, which costs a fortune."""

    role, service, late = "car_park", Service.PARK, {"time_s": 3_599, "idle_s": 1}
    tariff, time_s_max = tariff(time=300, parking_time=HUGE), 3_600

    def offer(self, buyer: Dialogue) -> Any:
        """Offer that for nearly all that the car can pay."""
        limits = {"time_s_max": self.time_s_max, "power_w_max": 0}
        return self.terms(buyer, self.tariff, amount_max=4_900, **limits)


class CallsAllOverstay(CountsOverstay):
    """It has no limit of booked time, so that overstay may begin at once."""

    tariff, time_s_max = tariff(time=300, parking_time=4_800), 0
    late = {"idle_s": 3_600}  # noqa: RUF012


class OpensLate(CountsOverstay):
    """It opens two minutes late, and a fee begins before."""

    fee = Element(kind=ElementKind.FLAT, price=HUGE, from_s=3_700)
    tariff = Tariff(elements=(Element(kind=ElementKind.TIME, price=300), fee))
    late, time_s_max = {"time_s": 3_720}, 7_200


@pytest.mark.parametrize("kind", [CountsOverstay, CallsAllOverstay, OpensLate])
async def test_parking_offers_are_compared_as_if_the_car_left_late(
    kind: type[ScriptedSeller],
) -> None:
    """Nobody leaves on the second, and the car park decides when its barrier opens."""
    steps = (Park(budget=5_000, duration_s=3_600),)
    paid, earned = await bought_beside(kind, steps, "cheapest")
    assert earned == []
    assert 0 < paid <= 660


async def test_counter_offer_does_not_reveal_the_budget() -> None:
    """A seller learns no more than what its own offer may cost."""
    asked_maxima = []

    class Listens(SellsNothing):
        def offer(self, buyer: Dialogue) -> Any:
            if buyer.counter is not None:
                asked_maxima.append(buyer.counter.tariff.maximum)
            energy_wh = buyer.call.needs.energy_wh
            return self.terms(buyer, tariff(energy=300), amount_max=3_300, energy_wh_max=energy_wh)

    await bought_beside(Listens, (Charge(budget=BUDGET, energy_wh=ENERGY_WH),))
    assert asked_maxima
    assert max(asked_maxima) <= 3_300


async def test_car_does_not_abandon_a_per_minute_charger_when_its_battery_tapers() -> None:
    town = await Town.of("anna", "mill", speed=60)
    minutes = charger(
        "mill",
        position_m=MILL,
        outlets=(OutletSettings(name="left", power_w_max=150_000),),
        site_power_w=150_000,
        pricing=Pricing(tariff=tariff(time=6_000)),
    )
    step = Charge(budget=BUDGET, energy_wh=5_000)
    settings = car(itinerary=(step,), battery=BatteryModel(), charge_percent=90)

    async with (
        town.playing(limit_s=900, step_s=0.2),
        running_agent(town, minutes, "charger"),
        running_agent(town, settings, "vehicle") as life,
    ):
        await life

    (bought,) = [each for each in await town.entries("anna") if each.agreed]
    assert bought.quantity >= 5_000 * 0.95
