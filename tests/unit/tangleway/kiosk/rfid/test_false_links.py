"""A stranger who links a copy of another driver's id only pays for that driver."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from ledger_core import RefusedError
from tests.support.kiosk import cables
from tests.support.kiosk.cables import CAR, LEFT, plug, readers_with_links, until_paying
from tests.support.kiosk.linked_cards import TAP
from tests.support.kiosk.stored_sales import all_sales
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.town.shops import Shop
from tests.support.town.town import GRANT, Town

pytestmark = pytest.mark.heavy

town, shop = cables.town, cables.shop


@pytest.mark.parametrize("end", ["full", "unplugged"])
async def test_strangers_prepaid_card_linked_to_a_car_neither_sees_nor_pays_the_owners_charge(
    town: Town, shop: Shop, tmp_path: Path, end: str
) -> None:
    async with (
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        stranger = await at.cards.find(code := await at.cards.issue(GRANT))
        readers = await readers_with_links(at, owner := await at.card(), stranger)
        await plug(shop)
        await readers.present(CAR)
        live = await until_paying(at, owner)
        await phone.load("/at/mill/left")
        assert "pays for no car at mill" in await phone.tap(code=code)

        if end == "full":
            shop.backend.drivers["left"].plug_in(0)
            await town.clock.sleep(120)
            live.stop()
        else:
            await plug(shop, is_in=False)
        await live.is_over.wait()
        await town.clock.sleep(5)
        assert [sale.payer for sale in all_sales(at.kiosk)] == [owner]


async def test_car_that_has_charged_must_be_plugged_in_again_before_autocharge_restarts(
    town: Town, shop: Shop
) -> None:
    """Its charge has ended, and the station asks about it by itself."""
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        await plug(shop)
        await readers.present(CAR)
        (live := await until_paying(at, owner)).stop()
        await live.is_over.wait()
        with pytest.raises(RefusedError, match="has charged already"):
            await readers.present(CAR)

        await plug(shop, is_in=False)
        await plug(shop)
        await readers.present(CAR)
        await until_paying(at, owner)


async def test_requests_from_far_away_do_not_keep_an_rfid_card_from_stopping_its_charge(
    town: Town, shop: Shop
) -> None:
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        await plug(shop)
        await readers.present(TAP)
        live = await until_paying(at, owner)
        await town.clock.sleep(30)
        readers.ids.request_link(await at.card(), **LEFT, daily_limit=1)
        await readers.present(replace(TAP, outlets=()))
        assert live.is_stopped.is_set()
