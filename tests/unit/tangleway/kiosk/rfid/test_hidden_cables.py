"""Another sale has the outlet just when a car sends its id, which it does only once."""

from contextlib import suppress

import pytest
from msgspec.structs import replace

from ledger_core import UnavailableError
from tests.support.kiosk import cables
from tests.support.kiosk.cables import (
    CAR,
    pay,
    plug,
    readers_with_links,
    until_charging,
    until_paying,
)
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.town.shops import Shop
from tests.support.town.town import Town

pytestmark = pytest.mark.heavy

town, shop = cables.town, cables.shop

JUST_CAME = replace(CAR, plugged_before_s={"left": 5})


async def test_replugged_car_starts_a_new_charge_while_its_last_one_is_being_paid(
    town: Town, shop: Shop
) -> None:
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
        for ago_s in range(0, 60, 15):  # as the site does
            with suppress(UnavailableError):
                await readers.present(replace(JUST_CAME, ago_s=ago_s))
                break
            await town.clock.sleep(15)
        await first.is_over.wait()
        assert await until_paying(at, owner) is not first


async def test_car_starts_charging_once_the_previous_sale_at_its_outlet_has_ended(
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
        await until_paying(at, owner)


async def test_resent_autocharge_id_starts_its_charge_although_a_neighbour_plugged_in_meanwhile(
    town: Town, shop: Shop
) -> None:
    """The site sends her id again after he has paid on the page, and plugged in."""
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        await plug(shop)
        neighbour = await pay(at, "neighbour", outlet="right")
        await plug(shop, "right")
        await until_charging(at, neighbour)

        ago_s = shop.backend._places.present_s("left")
        await readers.present(replace(CAR, plugged_before_s={"left": 0}, ago_s=ago_s))
        await until_paying(at, owner)


async def test_id_still_charging_at_another_outlet_gets_a_retryable_error(
    town: Town, shop: Shop
) -> None:
    """The kiosk does not know yet that the car has left there, so the site must ask again."""
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        await plug(shop)
        await readers.present(CAR)
        await until_paying(at, owner)
        await plug(shop, "right")
        with pytest.raises(UnavailableError):
            await readers.present(replace(CAR, outlets=("right",), plugged_before_s={"right": 0}))
