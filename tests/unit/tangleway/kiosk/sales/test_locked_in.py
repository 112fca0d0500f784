"""No rule about cards keeps a car inside a car park."""

import asyncio
from pathlib import Path

import pytest

from tests.support.kiosk.parked_visitors import SENSED, ended, park_and_kill_the_kiosk
from tests.support.kiosk.town_kiosk import SAME_PRICE, town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.town.shops import car_park, open_shop
from tests.support.town.town import GRANT, Town

pytestmark = pytest.mark.heavy


async def test_card_pays_an_exit_while_it_has_another_car_in_another_car_park(town: Town) -> None:
    """The first car's session has ended, the second car's has not."""
    async with (
        town.playing(limit_s=10_000),
        open_shop(town, car_park(pricing=SAME_PRICE)) as shop,
        open_shop(town, car_park("plaza", pricing=SAME_PRICE)),
    ):
        code, number = await park_and_kill_the_kiosk(town, "square", "plaza")
        async with town_kiosk(town, "square", "plaza") as at:
            first, card = await ended(at, number), await at.cards.find(code)
            await at.park(card, seller="plaza")
            await town.clock.sleep(60)
            leaving = await at.kiosk.begin("leaving", card, await at.kiosk.way_out(first))
            await leaving.is_over.wait()
            assert leaving.sale.paid > 0
            assert not shop.backend.cars


async def test_page_tells_the_driver_that_the_car_park_is_offline(
    town: Town, tmp_path: Path
) -> None:
    """The car park is offline: the page says what a driver can do, not what its staff can."""
    async with town.playing(limit_s=10_000):
        async with open_shop(town, car_park(pricing=SAME_PRICE)):
            code, number = await park_and_kill_the_kiosk(town, "square")
            async with town_kiosk(town, "square") as restarted:
                await ended(restarted, number)
        async with (
            town_kiosk(town, "square") as at,
            at.phones(tmp_path) as settings,
            phone_of(settings) as phone,
        ):
            await phone.load(f"/card/{code}")
            await phone.tap(remember="on")
            page = await phone.load(f"/sale/{number}")
    assert "cannot leave now: this site is offline now: try again in a moment" in page
    assert "tangleway buy" not in page


async def test_parking_session_is_still_found_after_a_failed_payment_with_another_card(
    town: Town, tmp_path: Path
) -> None:
    """The visitor tries a card with too little money, then types the first one at the exit."""
    async with (
        town.playing(limit_s=10_000),
        open_shop(town, car_park(pricing=SAME_PRICE)) as shop,
    ):
        code, number = await park_and_kill_the_kiosk(town, "square")
        async with (
            town_kiosk(town, "square") as at,
            at.phones(tmp_path) as settings,
            phone_of(settings) as phone,
        ):
            first, small = await ended(at, number), await at.cards.issue(1)
            await town.clock.sleep(60)
            shown = await at.kiosk.way_out(first)
            refused = await at.kiosk.begin("refused", await at.cards.find(small), shown)
            await refused.is_over.wait()
            assert "use another card" in refused.sale.reason
            await phone.load("/at/square")
            await phone.tap(code=code)
            assert "Your car is still inside" in phone.text
            await phone.tap()
            while shop.backend.cars:
                await town.clock.sleep(0.1)


async def test_card_with_two_parked_cars_shows_the_one_in_the_scanned_car_park(
    town: Town, tmp_path: Path
) -> None:
    async with (
        town.playing(limit_s=10_000),
        open_shop(town, car_park(pricing=SAME_PRICE, bays=1)),
        open_shop(town, car_park("plaza", pricing=SAME_PRICE)),
    ):
        code, number = await park_and_kill_the_kiosk(town, "square", "plaza")
        async with (
            town_kiosk(town, "square", "plaza") as at,
            at.phones(tmp_path) as settings,
            phone_of(settings) as phone,
            phone_of(settings) as scanning,
        ):
            await ended(at, number)
            await at.park(await at.cards.find(code), seller="plaza")
            assert "If your car is inside" in await phone.load("/at/square")
            assert "This card pays for no car at square" in await phone.tap(
                code=await at.cards.issue(GRANT)
            )
            await phone.load("/at/square")
            assert "<h1>square" in await phone.tap(code=code)
            await scanning.load(f"/card/{code}")
            assert "scan the code at the exit" in await scanning.tap()
            assert "<h1>square" in await scanning.load("/at/square")


async def test_topping_up_a_card_returns_to_the_page_of_the_same_car_park(
    town: Town, tmp_path: Path
) -> None:
    """The first card owes money in two car parks."""
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, car_park(pricing=SAME_PRICE)),
        open_shop(town, car_park("plaza", pricing=SAME_PRICE)),
    ):
        code, number = await park_and_kill_the_kiosk(town, "square", "plaza")
        async with town_kiosk(town, "square", "plaza") as at:
            await ended(at, number)
            card = await at.cards.find(code)
            second = await at.park(card, seller="plaza")
            await town.clock.sleep(10)
        async with (
            town_kiosk(town, "square", "plaza") as at,
            at.phones(tmp_path) as settings,
            phone_of(settings) as phone,
        ):
            await ended(at, second.sale.number)
            await at.cards.reserve("all", card, 10**9)
            await phone.load(f"/card/{code}")
            await phone.tap(remember="on")
            for name in ("square", "plaza"):
                await phone.load(f"/card/{code}")
                await phone.tap(remember="on")
                await phone.load(f"/at/{name}")
                shown = await phone.tap(code=await at.cards.issue(1))
                assert f"<h1>{name}" in shown


async def test_exit_opens_automatically_for_a_car_that_paid_ten_minutes_earlier(
    town: Town, tmp_path: Path
) -> None:
    """The exit has no reception, and the car comes there ten minutes after the tap."""
    async with (
        town.playing(limit_s=10_000),
        open_shop(town, car_park(pricing=SAME_PRICE, exit=SENSED)) as shop,
        town_kiosk(town, "square") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        code = await at.cards.issue(GRANT)
        await phone.load("/at/square")
        await phone.tap(code=code)
        await phone.until("Pay first, then drive up to the exit")
        await phone.tap(do="stop")
        while not shop.backend.cars[0].exit_by_us:
            await town.clock.sleep(0.1)
        await town.clock.sleep(60)  # The card gets the rest of its money back.
        balance = await at.cards.balance(await at.cards.find(code))
        await town.clock.sleep(540)
        assert (shop.backend._exit.pulses, len(shop.backend.cars)) == (0, 1)
        await shop.backend._exit.drive_through()
        assert (shop.backend._exit.pulses, shop.backend.cars) == (1, ())
        assert await at.cards.balance(await at.cards.find(code)) == balance


async def test_driver_can_open_the_exit_from_the_phone_if_its_sensor_misses_the_car(
    town: Town, tmp_path: Path
) -> None:
    """The page offers that button after each payment."""
    async with (
        town.playing(limit_s=10_000),
        open_shop(town, car_park(pricing=SAME_PRICE, exit=SENSED)) as shop,
        town_kiosk(town, "square") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        await phone.load("/at/square")
        await phone.tap(code=await at.cards.issue(GRANT))
        await phone.until("Pay first, then drive up to the exit")
        await phone.tap(do="stop")
        await phone.until("Your car is still inside")
        await phone.tap("/at/square")
        while not shop.backend._exit.pulses:
            await town.clock.sleep(0.1)


async def test_driver_who_paid_but_reached_the_exit_too_late_can_pay_the_rest_and_leave(
    town: Town, tmp_path: Path
) -> None:
    """The session continues because the car does not reach the exit in time."""
    async with (
        town.playing(limit_s=10_000),
        open_shop(town, car_park(pricing=SAME_PRICE, exit=SENSED)) as shop,
        town_kiosk(town, "square") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        code = await at.cards.issue(GRANT)
        await phone.load("/at/square")
        await phone.tap(code=code)
        await phone.until("Pay first, then drive up to the exit")
        await phone.tap(do="stop")
        await phone.until("Your car is still inside")
        await phone.tap("/at/square")
        await phone.until("Your car is still inside")
        while shop.backend.cars[0].exit_by_us:
            await town.clock.sleep(1)

        leaving = asyncio.create_task(shop.backend._exit.drive_through())
        await phone.load("/at/square")
        assert "Pay and open" in await phone.until("Pay only if your car is still inside")
        phone.text = phone.text.partition("</form>")[0]
        await phone.tap("/at/square")
        await leaving
        assert not shop.backend.cars
