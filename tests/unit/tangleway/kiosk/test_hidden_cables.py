"""Another sale has the outlet just when a car sends its id, which it does only once."""

import pytest
from msgspec.structs import replace

from ledger_core import UnavailableError
from tangleway.kiosk.id_sales import IdSales
from tangleway.kiosk.seller_offers import SellerOffers
from tests.market.shops import Shop
from tests.market.town import Town
from tests.market.town_kiosk import town_kiosk
from tests.unit.tangleway.kiosk import test_cables
from tests.unit.tangleway.kiosk.test_cables import pay, plug, until_charging, with_cables
from tests.unit.tangleway.kiosk.test_false_links import CAR, readers_with_links, until_paying

pytestmark = pytest.mark.heavy

town, shop = test_cables.town, test_cables.shop

JUST_CAME = replace(CAR, plugged_before_s={"left": 5})


async def test_a_slow_car_pays_for_no_thief_beside_it(town: Town, shop: Shop) -> None:
    """He has paid for both outlets. Her car takes no energy yet, so only the station knows it."""
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        thief = await pay(at, "his car", outlet="right")
        await plug(shop, "right")
        await until_charging(at, thief)
        await pay(at, "her outlet")
        await town.clock.sleep(5)

        shop.trade._drivers["left"].plug_in(0)
        cables = {"left": 1, "right": 15}
        await readers.present(replace(CAR, is_certain=False, outlets=(), plugged_before_s=cables))
        (hers,) = at.kiosk._charges_of(owner)
        assert (hers.sale.quote.place, hers.is_proved.is_set()) == ("left", False)


@pytest.mark.parametrize("is_before", [True, False])
async def test_a_tap_from_far_away_hides_no_car(
    town: Town, shop: Shop, monkeypatch: pytest.MonkeyPatch, *, is_before: bool
) -> None:
    """The stranger's sale only asks for an offer: before the id comes, or before it buys."""
    ask, begin = SellerOffers.affordable_offer, IdSales.begin

    async def ask_slowly(*args: object, **more: object) -> object:
        await town.clock.sleep(1)
        return await ask(*args, **more)

    async def tap() -> None:
        await pay(at, "stranger")
        await town.clock.sleep(0.5)

    async def begin_after_tap(*args: object, **more: object) -> object:
        monkeypatch.setattr(IdSales, "begin", begin)
        await tap()
        return await begin(*args, **more)

    monkeypatch.setattr(SellerOffers, "affordable_offer", ask_slowly)
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        await plug(shop)
        await town.clock.sleep(5)
        if is_before:
            await tap()
        else:
            monkeypatch.setattr(IdSales, "begin", begin_after_tap)
        await readers.present(JUST_CAME)
        assert (await until_paying(at, owner)).is_proved.is_set()


async def test_a_car_is_asked_again_while_the_last_charge_is_being_paid(
    town: Town, shop: Shop
) -> None:
    """Its driver has pulled the cable and plugged it in again."""
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        await plug(shop)
        await readers.present(CAR)
        first = await until_paying(at, owner)
        close = at.kiosk._reservations.close

        async def close_slowly(sale: object) -> object:
            await town.clock.sleep(30)
            return await close(sale)

        at.kiosk._reservations.close = close_slowly
        await plug(shop, is_in=False)
        while not first.is_ending:
            await town.clock.sleep(1)
        await plug(shop)
        with pytest.raises(UnavailableError):
            await readers.present(JUST_CAME)

        await first.is_over.wait()
        await readers.present(replace(JUST_CAME, ago_s=30))
        assert await until_paying(at, owner) is not first


async def test_a_car_waits_for_the_sale_of_the_car_before(
    town: Town, shop: Shop, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The outlet is free, but the kiosk still waits for the last bill of that sale."""
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        await plug(shop)
        before = await at.kiosk.begin("a", await at.card(), await at.kiosk.quote("mill", "left"))
        await until_charging(at, before)
        save = at.kiosk._charges._save_delivery

        async def save_slowly(*args: object, **more: object) -> None:
            await save(*args, **more)
            await town.clock.sleep(40)

        monkeypatch.setattr(at.kiosk._charges, "_save_delivery", save_slowly)
        await plug(shop, is_in=False)
        await town.clock.sleep(15)
        await plug(shop)
        await readers.present(replace(CAR, plugged_before_s={"left": 0}))
        assert (await until_paying(at, owner)).is_proved.is_set()


async def test_a_neighbour_who_comes_during_an_outage_hides_no_car(town: Town, shop: Shop) -> None:
    """The site sends her id again after he has paid on the page, and plugged in."""
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        await plug(shop)
        neighbour = await pay(at, "neighbour", outlet="right")
        await plug(shop, "right")
        await until_charging(at, neighbour)

        ago_s = shop.trade._places.present_s("left")
        await readers.present(replace(CAR, plugged_before_s={"left": 0}, ago_s=ago_s))
        assert (await until_paying(at, owner)).is_proved.is_set()


async def test_a_neighbours_card_hides_no_car(town: Town, shop: Shop) -> None:
    """He holds it up before he plugs in, and before her car has sent its id."""
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        await plug(shop)
        shown = await at.kiosk.quote("mill", "left")
        await until_charging(at, await at.kiosk.begin("a", await at.card(), shown, id_hash="his"))

        await readers.present(with_cables(shop, CAR, outlets=()))
        assert (await until_paying(at, owner)).is_proved.is_set()


async def test_a_sale_at_another_outlet_swallows_no_id(town: Town, shop: Shop) -> None:
    """The kiosk does not know yet that the car has left there, so the site must ask again."""
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        await plug(shop)
        await readers.present(CAR)
        await until_paying(at, owner)
        await plug(shop, "right")
        with pytest.raises(UnavailableError):
            await readers.present(replace(CAR, outlets=("right",), plugged_before_s={"right": 0}))
