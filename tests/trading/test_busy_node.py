"""A car's day at a node that has no time for one question: it goes as well as without."""

from collections.abc import Sequence
from contextlib import AsyncExitStack

import pytest

from tests.support.shares import slow_after
from tests.support.town.cars import car
from tests.support.town.shops import open_shop
from tests.support.town.tasks import CHARGE, PARK, SHOPS
from tests.support.town.town import GRANT, Town
from tests.trading.busy_node import refuse_once
from vehicle_agent import Drive
from vehicle_agent.simulated.agent import VehicleAgent

NAMES = ("anna", *(shop.name for shop in SHOPS))

SECONDS_COST = 60
"""How much a few seconds of waiting change what a stay costs, at most. [base units]"""

PLACES = (1, 6, 11, 39, 44)
"""Questions after which a day went wrong when agents took a busy node's answer for a refusal."""

QUESTIONS_MAX = 80
"""More questions than a day has."""


async def live_a_day(town: Town) -> Sequence[int]:
    """Let a car charge, park and pass a toll gate; return what everybody has earned."""

    async def scenario() -> None:
        async with AsyncExitStack() as stack:
            shops = [await stack.enter_async_context(open_shop(town, each)) for each in SHOPS]
            mine = car("anna", itinerary=(CHARGE, PARK, Drive(to="far")))
            runtime = await stack.enter_async_context(town.runtime(mine, "vehicle"))
            await VehicleAgent(mine, runtime).run()
            for shop in shops:
                await town.until_idle(shop.desk)

    await town.play(scenario(), limit_s=20_000)
    return [town.balance(name) - GRANT for name in NAMES]


async def check_day(place: int, usual: Sequence[int]) -> bool:
    """Check a day with one refusal; return whether it had that many questions."""
    town = await Town.of(*NAMES)
    has_refused = refuse_once(town, place)
    earned = await live_a_day(town)
    assert earned == pytest.approx(usual, abs=SECONDS_COST), f"question {place}"
    return has_refused()


async def usual_day() -> Sequence[int]:
    """Return what everybody earns if the node has time for all questions."""
    town = await Town.of(*NAMES)
    earned = await live_a_day(town)
    assert all(earned)
    return earned


async def test_car_completes_its_day_if_a_busy_node_refuses_one_critical_request() -> None:
    """These refusals used to crash the car, or cost it its charge, bay or toll crossing."""
    usual = await usual_day()
    for place in PLACES:
        assert await check_day(place, usual)


@pytest.mark.parametrize("step", slow_after(1, [26, 1]))
async def test_cars_day_has_the_same_outcome_whichever_single_request_the_node_refuses(
    step: int,
) -> None:
    usual = await usual_day()
    for place in range(step, QUESTIONS_MAX, step):
        if not await check_day(place, usual):
            return
    pytest.fail("the day did not end")
