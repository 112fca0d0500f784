"""Buyers whose car is wrongly presumed gone pay for their whole stay, and get out."""

import asyncio

import pytest

from tangleway.buying import PurchaseOrder
from tests.market.cars import SQUARE
from tests.market.shops import HOUR_PRICE, Shop, car_park, open_shop
from tests.market.town import GRANT
from tests.unit.tangleway.buying.test_visits import anna, begin
from tests.unit.vehicle_agent.test_outages import lived, town_of
from vehicle_agent import Park

pytestmark = pytest.mark.heavy


async def presume_gone(shop: Shop) -> None:
    """End the stay of the first car after ten minutes, as the count at the exit does."""
    while not shop.trade.cars:
        await shop.runtime.clock.sleep(0.1)
    await shop.runtime.clock.sleep_story(600)
    await shop.trade._note_unknown_exit()
    assert shop.trade.presumed_gone


async def test_a_car_continues_its_stay() -> None:
    town = await town_of("square")
    day = (Park(budget=5_000, duration_s=3_600, within_m=5_000),)
    async with town.playing(step_s=0.1), open_shop(town, car_park(position_m=SQUARE)) as shop:
        life = asyncio.create_task(lived(town, day, place="square"))
        await presume_gone(shop)
        assert await life is None
        (parked,) = shop.trade._stays._cars.values()
        assert parked.left_us
        assert parked.has_left
    assert GRANT - town.balance("anna") == pytest.approx(HOUR_PRICE, rel=0.1)


async def test_the_same_order_lets_a_car_out() -> None:
    """That is what `tangleway buy` does when it is run again."""
    town = await town_of("square")
    order = PurchaseOrder(seller="square", time_s=7_200)
    async with town.playing(step_s=0.1), open_shop(town, car_park()) as shop, anna(town) as buyer:
        _, purchase = await begin(buyer, order)
        await presume_gone(shop)
        assert (await purchase.result()).is_inside
        await town.clock.sleep_story(3_000)

        visit = await buyer.interrupted_visit(order)
        purchase = await buyer.buy(await buyer.ask_for(visit), visit=visit)
        await purchase.stop("the car leaves")
        assert not (await purchase.result()).is_inside
        await town.clock.sleep(5)
        (parked,) = shop.trade._stays._cars.values()
        assert parked.left_us
        assert parked.has_left
    assert GRANT - town.balance("anna") == pytest.approx(HOUR_PRICE, rel=0.1)
