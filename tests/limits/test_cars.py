"""Despite many fraudulent sellers, a car is served by one that it knows, or reports why not."""

from contextlib import AsyncExitStack

import msgspec
import pytest
from structlog.testing import capture_logs

from tangleway.basics import limits
from tangleway.negotiation import Service
from tangleway.runtime import TopicKind
from tangleway.runtime.discovery import directory
from tangleway.runtime.discovery.adverts import seal
from tangleway.runtime.discovery.directory import Directory
from tests.limits.repeating import key, repeated
from tests.support.adverts import NOW_US, SELLER, advert, state
from tests.support.town.cars import MILL, SQUARE
from tests.support.town.dishonest_sellers import KeepsHolds, KeepsSmallHolds, holds_of, run_trip
from tests.support.town.scripted_seller import scripted_seller
from tests.support.town.shops import car_park, charger, tariff
from tests.support.town.villains import running_agent
from vehicle_agent import Charge, Park
from vehicle_agent.budget import SpendingLimits
from vehicle_agent.errors import NothingSoldError


@repeated(limits.KNOWN_ADVERTS, limits.ONLINE_AGENTS)
def test_advert_flood_is_capped_and_does_not_evict_a_known_seller(flood, monkeypatch) -> None:
    monkeypatch.setattr(directory, "ADVERTS_MAX", 100)
    monkeypatch.setattr(directory, "ONLINE_MAX", 100)
    found, honest = Directory("test"), advert()
    found.receive(honest.address.topic(TopicKind.ADVERT), seal(honest, SELLER), NOW_US)

    for number, owner in enumerate(flood.owners()):
        forged = advert(public_key=key(owner).public_key, agent=f"false{number}")
        found.receive(forged.address.topic(TopicKind.STATE), state(online=True, boot=1), NOW_US)
        found.receive(forged.address.topic(TopicKind.ADVERT), seal(forged, key(owner)), NOW_US)

    assert len(found.live(NOW_US)) == min(1 + flood.keys, 100)
    assert len(found.online(honest.address.role)) == 100
    assert found.live_of(SELLER.public_key, NOW_US) == honest


class KeepsHoldsForBays(KeepsSmallHolds):
    """A car park that keeps holds without delivering."""

    role, service, position_m = "car_park", Service.PARK, SQUARE

    def offer(self, buyer):
        time_s = buyer.call.needs.time_s
        terms = self.terms(buyer, tariff(time=100), amount_max=3_000, time_s_max=time_s)
        return msgspec.structs.replace(terms, slice_amount=10)


HONEST = {
    "charger": (charger(position_m=MILL), Charge(budget=20_000, energy_wh=200), KeepsSmallHolds),
    "car_park": (
        car_park(position_m=SQUARE),
        Park(budget=20_000, duration_s=300),
        KeepsHoldsForBays,
    ),
}


@pytest.mark.parametrize(
    ("role", "loss_max"), [("charger", 4_000), ("charger", 10**7), ("car_park", 10**7)]
)
@repeated(limits.DAILY_LOSS, limits.FAILED_ATTEMPTS, limits.FREE_ATTEMPTS, short=20)
async def test_car_returns_to_an_honest_seller_after_few_holds_at_sellers_that_never_deliver(
    flood, town, monkeypatch, role, loss_max
) -> None:
    """These sellers are the cheapest, and always agree. Twenty of them fill a round of offers."""
    monkeypatch.setattr("vehicle_agent.simulated.market.attempts.FREE_ATTEMPTS_MAX", 1)
    honest, step, fraudulent_seller = HONEST[role]
    trip = {"itinerary": (step,), "purse": SpendingLimits(daily_loss_max=loss_max), "again": True}
    await town.grant(honest.name)

    async with town.playing(limit_s=7_200, step_s=1), AsyncExitStack() as stack:
        await stack.enter_async_context(running_agent(town, honest, role))
        assert await run_trip(town, stack, **trip) is None
        earned = town.balance(honest.name)

        for number in range(flood.keys):
            thief = scripted_seller(town, fraudulent_seller, f"false{number}", port=30_000 + number)
            await stack.enter_async_context(thief)
        assert await run_trip(town, stack, **trip) is None

    assert 1 <= holds_of(town).count(3_000) <= limits.FAILED_ATTEMPTS.most + 1
    assert town.balance(honest.name) > earned


@repeated(limits.LARGE_HOLDS, limits.OPEN_TRIALS, short=12)
async def test_fraudulent_chargers_can_lock_up_only_a_bounded_amount_of_a_new_cars_money(
    flood, town
) -> None:
    """Each charge is reported as skipped, because it has delivered no energy."""
    steps = (Charge(budget=15_000, energy_wh=20_000),) * 3

    async with town.playing(limit_s=36_000, step_s=1), AsyncExitStack() as stack:
        for number in range(flood.keys):
            thief = scripted_seller(town, KeepsHolds, f"false{number}", port=30_000 + number)
            await stack.enter_async_context(thief)
        with capture_logs() as logs:
            await run_trip(town, stack, place="mill", itinerary=steps)

    reasons = [line["reason"] for line in logs if line["event"] == "a step was skipped"]
    assert len(reasons) == len(steps)
    assert sum(holds_of(town)) <= (limits.LARGE_HOLDS.most + 1) * 6_200
    if flood.keys > 1:
        assert len(holds_of(town)) == limits.LARGE_HOLDS.most + limits.OPEN_TRIALS.most
        assert "charges only where it has charged before" in reasons[-1]


async def test_car_that_finds_only_fraudulent_car_parks_gives_up_with_an_error(town) -> None:
    async with town.playing(limit_s=7_200, step_s=1), AsyncExitStack() as stack:
        for number in range(limits.FAILED_ATTEMPTS.most):
            thief = scripted_seller(town, KeepsHoldsForBays, f"false{number}", port=30_000 + number)
            await stack.enter_async_context(thief)
        error = await run_trip(town, stack, itinerary=(Park(budget=20_000, duration_s=300),))

    assert isinstance(error, NothingSoldError)
