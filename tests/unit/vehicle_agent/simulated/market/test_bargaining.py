"""A car finds sellers, compares their offers with its way, haggles, and takes the best."""

import asyncio
import math
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from itertools import pairwise

import pytest

from charger_agent import ChargerSettings
from charger_agent.policy import Pricing
from tangleway.negotiation import Needs, Refusal, Service, State
from tangleway.runtime import BuyerSessions
from tangleway.runtime.sessions.buyer.purchase_manager import OFFERS_S
from tests.support.town.cars import FAR, MILL, SQUARE, car
from tests.support.town.shops import (
    ENERGY_PRICE,
    Settings,
    car_park,
    charger,
    gate,
    open_shop,
    tariff,
)
from tests.support.town.town import Town, key_of
from vehicle_agent import BuyingPolicy
from vehicle_agent.simulated.car import Car
from vehicle_agent.simulated.market.bargaining import Bargaining
from vehicle_agent.simulated.market.patience import ROUNDS_MAX, SEEK_AGAIN_MAX_S, SEEK_BUSY_MAX_S
from vehicle_agent.simulated.market.policy import BALANCED, CHEAPEST, OfferConditions
from vehicle_agent.simulated.market.request import PurchaseRequest

NOBODY: frozenset[bytes] = frozenset()

CHARGE = PurchaseRequest(
    service=Service.CHARGE,
    needs=Needs(energy_wh=5_000, power_w_max=50_000),
    near="home",
    within_m=10_000,
    onward="square",
    conditions=OfferConditions(budget=10_000),
)

PARK = PurchaseRequest(
    service=Service.PARK,
    needs=Needs(time_s=600),
    near="mill",
    within_m=10_000,
    onward="mill",
    conditions=OfferConditions(budget=10_000),
)

WALKS = BuyingPolicy(name="walks", price_weight=0, km_value=1_000)
"""The way alone counts."""


@asynccontextmanager
async def bargaining(
    town: Town, policy: BuyingPolicy, *, charge_percent: float = 50
) -> AsyncIterator[Bargaining]:
    """Return how a car bargains, for the length of a block."""
    settings = car(charge_percent=charge_percent)
    async with town.runtime(settings, "vehicle") as runtime, BuyerSessions.open(runtime) as desk:
        yield Bargaining(runtime, Car(settings), sessions=desk, policy=policy)


def expensive(name: str, energy: int, position_m: tuple[float, float]) -> ChargerSettings:
    """Return a charger with a price and a place."""
    return charger(name, pricing=Pricing(tariff=tariff(energy=energy)), position_m=position_m)


async def taken(
    town: Town, task: PurchaseRequest, policy: BuyingPolicy, *shops: Settings
) -> str | None:
    """Return which of some sellers a car takes."""

    async def scenario() -> str | None:
        async with bargaining(town, policy) as anna:
            bargain = await anna.make_agreement(task, NOBODY)
            if bargain is None:
                return None
            await bargain.session.withdraw("it was only a test")
            return bargain.advert.agent

    async def among(*left: Settings) -> str | None:
        if not left:
            return await scenario()
        async with open_shop(town, left[0]):
            return await among(*left[1:])

    return await town.play(among(*shops))


async def test_cheapest_policy_takes_the_lower_price_despite_the_distance(town: Town) -> None:
    shops = (expensive("mill", 500, MILL), expensive("port", 400, FAR))
    assert await taken(town, CHARGE, CHEAPEST, *shops) == "port"


async def test_detour_is_counted_when_comparing_chargers(town: Town) -> None:
    """On the way to the square, a charger beyond it is a detour, and one before it is none."""
    shops = (expensive("mill", 500, MILL), expensive("port", 400, FAR))
    assert await taken(town, CHARGE, WALKS, *shops) == "mill"
    onward = replace(CHARGE, onward="far")
    assert await taken(town, onward, WALKS, *shops) == "port"


async def test_walking_distance_is_counted_when_comparing_car_parks(town: Town) -> None:
    shops = (car_park("mill", position_m=SQUARE), car_park("port", position_m=MILL))
    assert await taken(town, PARK, WALKS, *shops) == "port"


async def test_unresponsive_seller_does_not_delay_the_agreement_with_another(town: Town) -> None:

    async def scenario() -> str:
        async with (
            open_shop(town, expensive("mill", 400, MILL)) as mill,
            open_shop(town, expensive("port", 500, MILL)),
            bargaining(town, BALANCED) as anna,
        ):
            mill.serving.cancel()
            began_us = town.clock.now_us()
            bargain = await anna.make_agreement(CHARGE, NOBODY)
            assert town.clock.now_us() - began_us < 6_000_000
            assert bargain is not None
            await bargain.session.withdraw("it was only a test")
            return bargain.advert.agent

    assert await town.play(scenario()) == "port"


async def test_seller_that_failed_before_is_chosen_only_if_there_is_no_other(town: Town) -> None:

    async def scenario() -> tuple[str, str]:
        async with (
            open_shop(town, charger("mill", position_m=MILL)),
            bargaining(town, CHEAPEST) as anna,
        ):
            alone = await anna.make_agreement(CHARGE, frozenset({key_of("mill").public_key}))
            assert alone is not None
            await alone.session.withdraw("it was only a test")
            async with open_shop(town, expensive("port", 900, MILL)):
                other = await anna.make_agreement(CHARGE, frozenset({key_of("mill").public_key}))
                assert other is not None
                await other.session.withdraw("it was only a test")
                return alone.advert.agent, other.advert.agent

    assert await town.play(scenario()) == ("mill", "port")


@pytest.mark.parametrize(
    ("within_m", "budget"), [(500, 10_000), (10_000, 10)], ids=["too far", "too dear"]
)
async def test_car_gives_up_if_every_seller_is_too_far_or_over_budget(
    town: Town, within_m: float, budget: int
) -> None:
    """No agreement stays open."""
    task = replace(CHARGE, within_m=within_m, conditions=OfferConditions(budget=budget))
    assert await taken(town, task, CHEAPEST, charger("mill", position_m=MILL)) is None
    entries = await town.entries("anna")
    assert {entry.state for entry in entries} <= {"rejected"}
    assert len(entries) in {0, 2}
    await town.check_books("anna", "mill")


@pytest.mark.heavy
async def test_car_waits_for_its_offline_charger_although_a_costlier_one_is_online(
    town: Town,
) -> None:
    """The site at which it charged comes back after the quick rounds."""
    task = replace(CHARGE, waits_until_s=math.inf)

    async with (
        town.playing(),
        open_shop(town, expensive("port", 3_000, MILL)),
        bargaining(town, CHEAPEST) as anna,
    ):
        asking = asyncio.create_task(
            anna.make_agreement(task, frozenset({key_of("mill").public_key}))
        )
        while len(await town.entries("anna")) <= ROUNDS_MAX:
            assert not asking.done()
            await town.clock.sleep(SEEK_AGAIN_MAX_S)

        async with open_shop(town, charger("mill", position_m=MILL)):
            bargain = await asking
            assert bargain is not None
            assert bargain.advert.agent == "mill"
            await bargain.session.withdraw("it was only a test")


async def test_seller_beyond_the_batterys_range_is_not_asked(town: Town) -> None:
    async with (
        town.playing(),
        open_shop(town, charger("mill", position_m=MILL)),
        bargaining(town, CHEAPEST, charge_percent=0) as anna,
    ):
        assert await anna.make_agreement(CHARGE, NOBODY) is None

    assert await town.entries("anna") == []


async def test_car_makes_one_counter_offer_to_the_best_seller(town: Town) -> None:
    """The agreed price is lower than the one that was offered first."""
    async with (
        town.playing(),
        open_shop(town, charger("mill", position_m=MILL)),
        bargaining(town, CHEAPEST) as anna,
    ):
        bargain = await anna.make_agreement(CHARGE, NOBODY)
        assert bargain is not None
        assert bargain.place == "mill"
        assert bargain.session.memory.counters == 1
        conceded = tariff(energy=ENERGY_PRICE * 9 // 10)
        assert bargain.session.terms.tariff.elements == conceded.elements
        await bargain.session.withdraw("it was only a test")


async def test_car_takes_the_next_offer_if_the_best_seller_cannot_reserve(town: Town) -> None:
    await town.grant("other")

    async with (
        town.playing(),
        open_shop(town, charger("mill", position_m=MILL)) as mill,
        open_shop(town, expensive("port", 900, MILL)),
        bargaining(town, CHEAPEST) as anna,
    ):
        mill.backend.reserve_or_refuse = lambda terms: Refusal("somebody else was faster")
        bargain = await anna.make_agreement(CHARGE, NOBODY)
        assert bargain is not None
        assert bargain.advert.agent == "port"
        assert bargain.session.memory.state is State.CONFIRMED
        await bargain.session.withdraw("it was only a test")


async def test_sellers_of_other_services_are_not_asked(town: Town) -> None:
    assert await taken(town, CHARGE, CHEAPEST, gate("port")) is None
    assert await town.entries("port") == []


@pytest.mark.heavy
async def test_sellers_that_do_not_answer_are_asked_ever_more_rarely(town: Town) -> None:
    """Otherwise the requests of many cars would keep overloaded sellers overloaded."""
    async with (
        town.playing(),
        open_shop(town, charger("mill", position_m=MILL)) as mill,
        bargaining(town, CHEAPEST) as anna,
    ):
        mill.serving.cancel()
        assert await anna.make_agreement(CHARGE, NOBODY) is None

    asked_us = sorted(entry.opened_at_us for entry in await town.entries("anna"))
    pauses_s = [(later - earlier) / 1e6 for earlier, later in pairwise(asked_us)]
    assert len(asked_us) == ROUNDS_MAX
    assert pauses_s[0] < SEEK_AGAIN_MAX_S + OFFERS_S
    assert min(pauses_s[-5:]) >= SEEK_BUSY_MAX_S
