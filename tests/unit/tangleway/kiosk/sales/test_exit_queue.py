"""The exit opens for the car in front, whoever has paid; and what its driver is asked then."""

import asyncio
from pathlib import Path
from urllib.parse import quote

import pytest

from tangleway.kiosk.sales.running import LiveSale
from tests.support.kiosk.parked_visitors import SQUARE, pass_exit
from tests.support.kiosk.town_kiosk import TownKiosk, town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.town.shops import Shop, open_shop
from tests.support.town.town import GRANT, Town

pytestmark = pytest.mark.heavy


async def pay_as_second(at: TownKiosk, shop: Shop, live: LiveSale) -> None:
    """Pay behind another car, which takes the opening; then ask for a second one."""
    shop.backend._exit.vehicle_comes()
    live.stop()
    await pass_exit(shop, 1)
    shop.backend._exit.vehicle_comes()
    await live.is_over.wait()
    await at.town.clock.sleep(20)
    assert await at.kiosk.open_again(live.sale)
    await pass_exit(shop, 2)


@pytest.mark.parametrize(("says_left", "is_inside"), [(False, True), (True, False), (True, True)])
async def test_driver_whose_exit_is_uncertain_is_asked_and_pays_again_only_if_still_inside(
    tmp_path: Path, *, says_left: bool, is_inside: bool
) -> None:
    """The sensor sees the same whether the other driver has backed off, or was second."""
    town = Town(speed=1.0)
    async with (
        town.playing(10_000, step_s=0.25),
        open_shop(town, SQUARE) as shop,
        town_kiosk(town, "square") as at,
    ):
        code = await at.cards.issue(GRANT)
        card = await at.cards.find(code)
        anna, ben = await at.park(card), await at.park(await at.card())
        await pay_as_second(at, shop, ben)
        assert not anna.is_over.is_set()
        anna.stop()
        await town.clock.sleep(1_000)
        balance = await at.cards.balance(card)

        async with at.phones(tmp_path) as settings, phone_of(settings) as phone:
            await phone.load("/at/square")
            assert "Have you left at " in await phone.tap(code=code)
            pay_form, _, left_form = phone.text.partition("</form>")
            phone.text = left_form if says_left else pay_form
            if says_left:
                assert "Nothing is due" in await phone.tap(do="left")
                assert await at.cards.balance(card) == balance
                assert await at.kiosk.parked_by(card) is None
                assert (shop.backend.presumed_gone, len(shop.backend.to_check)) == ((), 1)
                if not is_inside:
                    return
                assert (await at.kiosk.just_left(card, "square")).number == anna.sale.number
                assert "Pay only if your car is still inside" in await phone.tap(do="inside")
                phone.text = phone.text.partition("</form>")[0]

            await phone.tap()
            await phone.until("The exit opens when you drive up to it")
            shop.backend._exit.vehicle_comes()
            await pass_exit(shop, 3)
        assert await at.cards.balance(card) < balance
        assert (shop.backend.cars, shop.backend.presumed_gone) == ((), ())


async def test_driver_can_reopen_the_exit_if_another_car_used_their_opening(
    tmp_path: Path,
) -> None:
    """Minutes later, the driver scans the exit's code, because the session's page is closed."""
    town = Town(speed=1.0)
    async with (
        town.playing(100_000, step_s=0.25),
        open_shop(town, SQUARE) as shop,
        town_kiosk(town, "square") as at,
    ):
        anna, code = await at.park(await at.card()), await at.cards.issue(GRANT)
        ben = await at.park(await at.cards.find(code))
        ben.stop()
        await ben.is_over.wait()
        await shop.backend._exit.drive_through()
        await town.clock.sleep(180)
        assert await at.kiosk.parked_by(ben.sale.payer) is None

        leaving = asyncio.create_task(shop.backend._exit.drive_through())
        async with at.phones(tmp_path) as settings, phone_of(settings) as phone:
            await phone.load(f"/card/{code}")
            await phone.tap(remember="on")
            assert f'<a href="/sale/{quote(ben.sale.number)}">You have paid' in await phone.load(
                "/at/square"
            )
            await phone.load(f"/sale/{ben.sale.number}")
            assert "The exit opens again" in await phone.tap(do="again")
        await leaving
        await town.clock.sleep(5)
        assert (anna.is_over.is_set(), len(shop.backend.to_check)) == (False, 1)
