"""A stay whose payment waits for the ledger keeps no card from opening an exit."""

from pathlib import Path
from urllib.parse import quote

import pytest

from tests.support.kiosk.parked_visitors import SENSED, ended, park_and_kill_the_kiosk
from tests.support.kiosk.town_kiosk import SAME_PRICE, town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.patience import beside
from tests.support.town.shops import car_park, open_shop
from tests.support.town.town import GRANT, Town

pytestmark = pytest.mark.heavy

FOREVER = 10**9


async def test_money_still_reserved_for_parking_pays_for_a_late_exit_during_a_ledger_outage() -> (
    None
):
    """The session has reserved the whole card. Its driver pays, but reaches the exit too late."""
    town, square = Town(speed=1.0), car_park(pricing=SAME_PRICE, exit=SENSED, leave_within_s=60)
    async with (
        town.playing(3_600, step_s=0.25),
        open_shop(town, square) as shop,
        beside(shop.backend.watch()),
        town_kiosk(town, "square") as at,
    ):
        price = (await at.kiosk.quote("square", "", time_s=3_600)).at_most
        card = await at.cards.find(await at.cards.issue(price))
        live = await at.park(card)
        await town.clock.sleep(30)
        town.ledger.offline = FOREVER
        live.stop()
        await town.clock.sleep(180)

        shown = await at.kiosk.way_out(await at.kiosk.sale(live.sale.number))
        leaving = await at.kiosk.begin("leaving", card, shown)
        await town.clock.sleep(10)
        assert leaving.has_left, leaving.sale.reason
        await shop.backend._exit.drive_through()

        town.ledger.offline = 0
        await live.is_over.wait()
        await leaving.is_over.wait()
        assert price - await at.cards.balance(card) == town.balance("square") > 0


async def test_card_can_pay_for_a_second_car_while_its_first_payment_waits_for_the_ledger(
    tmp_path: Path,
) -> None:
    """A couple has two cars inside, and only one card with money."""
    town = Town(speed=1.0)
    async with (
        town.playing(3_600, step_s=0.25),
        open_shop(town, car_park(pricing=SAME_PRICE)) as shop,
    ):
        empty, number = await park_and_kill_the_kiosk(town, "square")
        async with (
            town_kiosk(town, "square") as at,
            at.phones(tmp_path) as settings,
            phone_of(settings) as phone,
        ):
            await at.cards.pay_out((await ended(at, number)).payer, None, by="staff")
            full = await at.cards.issue(GRANT)
            first_out = await at.park(await at.cards.find(full))
            await town.clock.sleep(30)
            town.ledger.offline = FOREVER
            first_out.stop()
            await town.clock.sleep(180)
            assert len(shop.backend.cars) == 1

            await phone.load(f"/sale/{quote(number)}")
            assert "You owe" in await phone.tap(code=empty)
            assert "another car" not in await phone.tap(code=full)
            await phone.until("You have left")
