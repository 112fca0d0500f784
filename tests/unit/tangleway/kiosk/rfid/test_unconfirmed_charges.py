"""An id pays nothing for a car that came later."""

from contextlib import suppress

import pytest
from msgspec.structs import replace

from ledger_core import RefusedError
from ledger_core.units import US_PER_S
from tangleway.kiosk.rfid.presented_ids import PresentedId
from tangleway.runtime import SystemClock
from tests.support.kiosk import cables
from tests.support.kiosk.cables import CAR, pay, plug, readers_with_links, until_paying, with_cables
from tests.support.kiosk.stored_sales import all_sales
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.town.shops import Shop
from tests.support.town.town import Town

pytestmark = pytest.mark.heavy

town, shop = cables.town, cables.shop


def after_waiting(presented: PresentedId, waited_us: int) -> PresentedId:
    """Return an id as if the site had sent it some time ago."""
    return replace(presented, sent_us=SystemClock().now_us() - waited_us)


@pytest.mark.parametrize("is_paid", [False, True])
async def test_autocharge_id_processed_late_does_not_pay_for_the_next_car_at_the_outlet(
    town: Town, shop: Shop, *, is_paid: bool
) -> None:
    """Her id has waited in the socket for a minute. She has given up, and he has plugged in."""
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        await plug(shop)
        hers = with_cables(shop, CAR)
        sent_us = town.clock.now_us()
        await town.clock.sleep(40)
        await plug(shop, is_in=False)
        thief = await pay(at, "thief") if is_paid else None
        await plug(shop)
        await town.clock.sleep(3)

        with suppress(RefusedError):
            await readers.present(after_waiting(hers, town.clock.now_us() - sent_us))
        if thief is not None:
            thief.stop()
        await town.clock.sleep(60)
        assert not at.kiosk._charges_of(owner)
        assert not any(each.paid for each in all_sales(at.kiosk) if each.payer == owner)


async def test_autocharge_id_processed_late_still_pays_if_its_car_stayed_plugged_in(
    town: Town, shop: Shop
) -> None:
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        await plug(shop)
        hers = with_cables(shop, CAR)
        await town.clock.sleep(300)
        await readers.present(after_waiting(hers, 300 * US_PER_S))
        await until_paying(at, owner)
