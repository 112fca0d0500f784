"""A thief leaves a card with a debt: strangers read whose debt it is before they could pay it."""

import re
from pathlib import Path
from urllib.parse import quote

import pytest

from tangleway.kiosk.sales.saved_sales import SaleStage
from tests.support.kiosk.town_kiosk import SAME_PRICE, town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.town.shops import car_park, open_shop
from tests.support.town.town import GRANT, Town

pytestmark = pytest.mark.heavy


async def test_finder_of_a_card_left_by_a_fraudster_is_warned_of_its_parking_debt_before_paying(
    town: Town, tmp_path: Path
) -> None:
    """The finder's own car is also inside, and their own card pays only for that one."""
    async with town.playing(limit_s=4_000), open_shop(town, car_park(pricing=SAME_PRICE)) as shop:
        async with town_kiosk(town, "square") as at:
            planted, own = await at.cards.issue(GRANT), await at.cards.issue(GRANT)
            lives = [await at.park(await at.cards.find(code)) for code in (planted, own)]
            await town.clock.sleep(60)
        async with (
            town_kiosk(town, "square") as at,
            at.phones(tmp_path) as settings,
            phone_of(settings) as phone,
        ):
            theirs, mine = (live.sale.number for live in lives)
            for number in (theirs, mine):
                while (await at.kiosk.sale(number)).stage is not SaleStage.ENDED:
                    await town.clock.sleep(0.1)
            await town.clock.sleep(60)
            assert "a car has parked at square" in await phone.load(f"/card/{planted}")
            await phone.tap()
            assert phone.address.endswith(quote(theirs))
            assert "Your car is still inside" in phone.text
            debt, page = phone.address, phone.text
            before = await at.cards.balance(await at.cards.find(own))
            assert "This card has another car in this car park" in await phone.tap(code=own)
            await phone.tap(code=own)  # The page offers to show the card's own stay.
            assert phone.address.endswith(quote(mine))
            phone.address, phone.text = debt, page
            await phone.load(f"/card/{planted}")
            await phone.tap()
            card = await at.cards.find(planted)
            await at.cards.pay_out(card, None, by="staff")
            assert "The other card on this phone owes <b>0.01 tokens</b> for a car at square" in (
                await phone.load(f"/card/{own}")
            )
            (button,) = re.findall('name="top_up" value="([^"]+)"', phone.text)
            refused = await phone.tap(to="/card/add", top_up=button)
            assert "This card has another car in this car park" in refused
            assert await at.cards.balance(await at.cards.find(own)) == before
            assert len(shop.backend.cars) == len(lives)
