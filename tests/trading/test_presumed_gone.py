"""Buyers whose car may have left say that it has, or pay for their whole stay and get out."""

import asyncio

import pytest

from ledger_core import InputError
from tangleway.buying import OfferRefusedError, PurchaseOrder, Visit
from tangleway.cli.buy import steps as buy_steps
from tangleway.cli.buy.left import report_left, retract_exit_report
from tests.support.town.cars import SQUARE
from tests.support.town.shops import HOUR_PRICE, Shop, car_park, open_shop
from tests.support.town.tasks import run_trip, town_of
from tests.support.town.town import GRANT
from tests.support.town.visits import anna, begin
from vehicle_agent import Park


async def presume_gone(shop: Shop, *, ending: Visit | None = None) -> None:
    """Let the exit's camera see the first car follow another one after ten minutes.

    Args:
        ending: The car's visit, if its agreement ends then.
    """
    while not shop.backend.cars:
        await shop.runtime.clock.sleep(0.1)
    await shop.runtime.clock.sleep_story(600)
    await shop.backend.note_unknown_exit(shop.backend.cars[0])
    if ending is not None:
        await ending.end_booking()


async def test_car_wrongly_presumed_gone_continues_its_parking_session_and_pays_in_full() -> None:
    town = await town_of("square")
    day = (Park(budget=5_000, duration_s=3_600, within_m=5_000),)
    async with town.playing(step_s=0.1), open_shop(town, car_park(position_m=SQUARE)) as shop:
        life = asyncio.create_task(run_trip(town, day, place="square"))
        await presume_gone(shop)
        assert await life is None
        (parked,) = shop.backend._stays._cars.values()
        assert parked.left_us
        assert parked.has_left
    assert GRANT - town.balance("anna") == pytest.approx(HOUR_PRICE, rel=0.1)


async def test_car_wrongly_presumed_gone_can_pay_and_leave_by_repeating_its_buy_command() -> None:
    """That is what `tangleway buy` does when it is run again."""
    town = await town_of("square")
    order = PurchaseOrder(seller="square", time_s=7_200)
    async with town.playing(step_s=0.1), open_shop(town, car_park()) as shop, anna(town) as buyer:
        visit, purchase = await begin(buyer, order)
        await presume_gone(shop, ending=visit)
        assert (await purchase.result()).is_inside
        await town.clock.sleep_story(3_000)

        visit = await buyer.interrupted_visit(order)
        purchase = await buyer.buy(await buyer.ask_for(visit), visit=visit)
        await purchase.stop("the car leaves")
        assert not (await purchase.result()).is_inside
        await town.clock.sleep(5)
        (parked,) = shop.backend._stays._cars.values()
        assert parked.left_us
        assert parked.has_left
    assert GRANT - town.balance("anna") == pytest.approx(HOUR_PRICE, rel=0.1)


async def test_interactive_buy_command_asks_whether_a_car_presumed_gone_has_left(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def answer(question: str, *, usual: bool) -> bool:
        assert question.startswith("Have you left at ")
        return True

    monkeypatch.setattr(buy_steps, "ask_yes_or_no", answer)
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    town = await town_of("square")
    order = PurchaseOrder(seller="square", time_s=7_200)
    async with town.playing(step_s=0.1), open_shop(town, car_park()) as shop, anna(town) as buyer:
        visit, purchase = await begin(buyer, order)
        await presume_gone(shop, ending=visit)
        await purchase.result()
        await town.clock.sleep_story(3_000)

        with pytest.raises(OfferRefusedError, match="run the command again to park"):
            await buy_steps.Checkout(buyer, order, is_sure=False).buy()
        assert (shop.backend.cars, shop.backend.presumed_gone) == ((), ())
    assert HOUR_PRICE / 6 <= GRANT - town.balance("anna") < HOUR_PRICE / 3


async def test_non_interactive_buy_command_needs_the_left_option_to_confirm_the_departure() -> None:
    town = await town_of("square")
    order = PurchaseOrder(seller="square", time_s=7_200)
    async with town.playing(step_s=0.1), open_shop(town, car_park()) as shop, anna(town) as buyer:
        visit, purchase = await begin(buyer, order)
        await town.clock.sleep_story(60)
        await visit.end_booking()
        await purchase.result()

        await presume_gone(shop)
        with pytest.raises(InputError, match="Add --left if so"):
            await buy_steps.Checkout(buyer, order, is_sure=False).buy()
        assert "nothing more is due" in await report_left(buyer, "square", visit)
        assert (shop.backend.presumed_gone, await buyer.interrupted_visit()) == ((), None)


async def test_driver_can_retract_the_report_that_the_car_has_left_and_pays_in_full() -> None:
    town = await town_of("square")
    order = PurchaseOrder(seller="square", time_s=7_200)
    async with town.playing(step_s=0.1), open_shop(town, car_park()) as shop, anna(town) as buyer:
        with pytest.raises(OfferRefusedError, match="no parking session that could resume"):
            await retract_exit_report(buyer, "square", at_most=None)
        visit, purchase = await begin(buyer, order)
        await presume_gone(shop, ending=visit)
        await purchase.result()
        await report_left(buyer, "square", visit)
        await town.clock.sleep_story(3_000)

        assert "drive to the exit" in await retract_exit_report(buyer, "square", at_most=None)
        await town.clock.sleep(5)
        (parked,) = shop.backend._stays._cars.values()
        assert (parked.left_us > 0, await buyer.interrupted_visit()) == (True, None)
    hours = (parked.left_us - parked.since_us) * town.clock.speed / 3_600e6
    assert GRANT - town.balance("anna") == pytest.approx(hours * HOUR_PRICE, rel=0.1)
