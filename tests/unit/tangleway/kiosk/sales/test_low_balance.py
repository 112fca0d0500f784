"""A card that holds too little for a stay: the visitor reads how much is missing."""

from pathlib import Path

import msgspec
import pytest

from charger_agent.policy import Pricing
from tangleway.kiosk.reasons import Reason
from tests.support.kiosk.town_kiosk import SAME_PRICE, town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.town.shops import ENERGY_PRICE, car_park, charger, open_shop, tariff
from tests.support.town.town import Town


@pytest.mark.heavy
@pytest.mark.parametrize("is_known", [False, True])
async def test_page_shows_balance_and_price_if_the_card_holds_too_little(
    town: Town, tmp_path: Path, *, is_known: bool
) -> None:
    """The phone may know the card already, or its code is typed at the entry."""
    async with (
        town.playing(limit_s=4_000),
        open_shop(town, car_park(pricing=SAME_PRICE)) as shop,
        town_kiosk(town, "square") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        code = await at.cards.issue(100)
        if is_known:
            await phone.load(f"/card/{code}")
            await phone.tap(remember="on")
        await phone.load("/at/square")
        assert "Park for up to 0.01" in phone.text
        assert ("Your card holds too little" in phone.text) is is_known
        await phone.tap(**({} if is_known else {"code": code}))
        assert "Your card holds too little for this: use another card." in phone.text
        assert "That card holds 0.0001 tokens." in phone.text
        assert not shop.backend.cars
        assert await phone.load(f"/card/{code}")
        assert "holds 0.0001 tokens" in phone.text


async def test_charge_is_refused_if_the_card_is_below_the_minimum_price(town: Town) -> None:
    prices = msgspec.structs.replace(tariff(energy=ENERGY_PRICE), minimum=50)
    site = charger(pricing=Pricing(tariff=prices))
    async with town.playing(), open_shop(town, site), town_kiosk(town, "mill") as at:
        card = await at.cards.find(await at.cards.issue(1))
        assert card is not None
        shown = await at.kiosk.quote("mill", "left")
        live = await at.kiosk.begin("a", card, shown)
        assert live is not None
        await live.is_over.wait()
        assert (live.sale.reason, live.sale.too_little) == (Reason.LOW_CARD, 1)
