"""An id pays little for a car that nobody has confirmed, and nothing for a car that came later."""

from contextlib import suppress

import pytest
from msgspec.structs import replace

from ledger_core import RefusedError
from ledger_core.units import US_PER_S
from tangleway.kiosk import PresentedId
from tangleway.kiosk.readers import UNCONFIRMED_MAX
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.visitor_purchases import PROOF_S
from tangleway.runtime import SystemClock
from tests.market.shops import Shop
from tests.market.town import Town
from tests.market.town_kiosk import town_kiosk
from tests.unit.tangleway.kiosk import test_cables
from tests.unit.tangleway.kiosk.test_cables import pay, plug, until_charging, with_cables
from tests.unit.tangleway.kiosk.test_false_links import CAR, readers_with_links, until_paying
from tests.unit.tangleway.kiosk.test_readers import TAP

pytestmark = pytest.mark.heavy

town, shop = test_cables.town, test_cables.shop

UNCONFIRMED_WH = 11_000 * (PROOF_S + 30) / 3_600


def after_waiting(presented: PresentedId, waited_us: int) -> PresentedId:
    """Return an id as if the site had sent it some time ago."""
    return replace(presented, sent_us=SystemClock().now_us() - waited_us)


async def test_restarts_do_not_prolong_an_unconfirmed_charge(town: Town, shop: Shop) -> None:
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        await plug(shop)
        await readers.present(TAP)
        number = (await until_paying(at, owner)).sale.number

    for _ in range(4):
        async with town_kiosk(town, "mill") as at:
            await town.clock.sleep(70)
            sale = await at.kiosk.sale(number)
    assert sale.reason == Reason.UNPROVED
    assert UNCONFIRMED_WH / 2 < sale.energy_wh < UNCONFIRMED_WH


@pytest.mark.parametrize("is_paid", [False, True])
async def test_a_frozen_kiosk_buys_for_no_later_car(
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
        assert not any(each.paid for each in at.kiosk.sales.latest_first() if each.payer == owner)


async def test_a_frozen_kiosk_buys_for_the_car_that_still_waits(town: Town, shop: Shop) -> None:
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        await plug(shop)
        hers = with_cables(shop, CAR)
        await town.clock.sleep(300)
        await readers.present(after_waiting(hers, 300 * US_PER_S))
        assert (await until_paying(at, owner)).is_proved.is_set()


async def test_a_second_tap_confirms_nothing_beside_a_cable_that_is_not_for_sale(
    town: Town, shop: Shop
) -> None:
    """Her connector is no outlet of the site. He starts it at the operator's back end."""
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        await plug(shop)
        await readers.present(with_cables(shop, TAP, other_cables_s=(10,)))
        hers = await until_paying(at, owner)
        await town.clock.sleep(25)
        await readers.present(with_cables(shop, TAP, outlets=(), other_cables_s=(50,)))
        assert not hers.is_proved.is_set()

        await town.clock.sleep(25)
        await readers.present(with_cables(shop, TAP, outlets=(), other_cables_s=(3_600,)))
        assert hers.is_proved.is_set()


async def test_a_paid_car_that_is_read_again_pays_for_few_cables_of_a_thief(
    town: Town, shop: Shop
) -> None:
    """She has paid with another card. He plugs in beside her again and again."""
    async with town_kiosk(town, "mill") as at:
        readers = await readers_with_links(at, owner := await at.card())
        hers = await pay(at, "hers", outlet="right")
        await plug(shop, "right")
        await until_charging(at, hers)

        for _ in range(UNCONFIRMED_MAX + 1):
            await plug(shop)
            with suppress(RefusedError):
                await readers.present(with_cables(shop, CAR, is_certain=False))
            await town.clock.sleep(20)
            await plug(shop, is_in=False)
            await town.clock.sleep(20)
        by_id = [each for each in at.kiosk.sales.latest_first() if each.payer == owner]
        assert sum(each.has_charged for each in by_id) == UNCONFIRMED_MAX
