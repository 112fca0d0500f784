"""Reserved money is still the visitor's: the exit can use all of it, and pages name it."""

from pathlib import Path

import msgspec
import pytest

from ledger_core.units import S_PER_MINUTE
from tangleway.kiosk.reasons import Reason
from tangleway.negotiation import Usage
from tests.support.kiosk.parked_visitors import FOREVER, ended, long_stay
from tests.support.kiosk.town_kiosk import SAME_PRICE, town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.town.shops import car_park, charger, open_shop
from tests.support.town.town import Town

SQUARE = car_park(pricing=SAME_PRICE)

MONEY = 15_000
"""What a visitor's card holds, less than a charge may cost. [base units]"""


async def test_stopped_charge_releases_most_reserved_money_while_the_site_is_offline() -> None:
    town = Town(speed=1.0)
    async with town.playing(1_000, step_s=0.25), town_kiosk(town, "mill") as at:
        card = await at.cards.find(await at.cards.issue(MONEY))
        async with open_shop(town, charger()):
            await town.clock.sleep(5)
            charge = await at.kiosk.begin("charge", card, await at.kiosk.quote("mill", "left"))
            await charge.is_charging.wait()
        assert await at.cards.balance(card) == 0

        charge.stop()
        await charge.is_reduced.wait()

        assert charge.sale.reserved < MONEY / 2
        assert await at.cards.balance(card) >= MONEY - charge.sale.reserved


@pytest.mark.heavy
async def test_parking_fee_can_use_money_reserved_for_charging_and_for_a_stuck_first_try() -> None:
    """Neither is enough alone. The charge's site is offline, so its money stays reserved."""
    town = Town(speed=1.0)
    async with long_stay(town, "mill") as (stay, _):
        at, kiosk = stay.at, stay.at.kiosk
        async with open_shop(town, charger()):
            small = msgspec.structs.replace(await kiosk.quote("mill", "left"), at_most=1_500)
            charge = await kiosk.begin("charge", stay.card, small)
            await charge.is_charging.wait()
        town.ledger.dropped_hold = FOREVER
        await kiosk.begin("leaving", stay.card, await kiosk.way_out(await kiosk.sale(stay.number)))
        await town.clock.sleep(100 * S_PER_MINUTE)

        await at.cards.pay_out(stay.card, None, by="staff")
        stuck = await kiosk.sale("leaving")
        shown = await kiosk.way_out(stuck)
        assert max(stuck.reserved, charge.sale.reserved) < shown.tariff.cost(Usage())
        await kiosk.begin("late", stay.card, shown)
        async with town.clock.timeout(S_PER_MINUTE):
            await stay.shop.backend._exit.drive_through()

        town.ledger.offline = 0
        assert (await ended(at, "leaving")).paid == 0 < (await ended(at, "late")).paid
        assert charge.stop_reason is Reason.EXIT_FIRST
        assert (await at.cards.book()).totals.difference == 0


@pytest.mark.heavy
async def test_card_whose_money_is_all_reserved_is_not_shown_as_empty(tmp_path: Path) -> None:
    town = Town(speed=1.0)
    async with (
        town.playing(10_000, step_s=0.25),
        open_shop(town, SQUARE),
        open_shop(town, charger()),
        town_kiosk(town, "mill", "square") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        card = await at.cards.find(code := await at.cards.issue(MONEY))
        charge = await at.kiosk.begin("charge", card, await at.kiosk.quote("mill", "left"))
        await charge.is_charging.wait()
        assert await at.cards.balance(card) == 0

        assert "is on hold for mill" in await phone.load(f"/card/{code}")
        await phone.tap(remember="on")
        page = await phone.load("/at/square")
        assert ("holds nothing" in page, "is reserved for a running purchase" in page) == (
            False,
            True,
        )
        assert "The money on this card is reserved" in await phone.tap(code=code, remember="on")

        charge.stop()
        await charge.is_over.wait()
        await at.cards.pay_out(card, None, by="staff")
        assert "This card holds nothing" in await phone.load("/at/square")
        await at.kiosk.begin("empty", card, await at.kiosk.quote("square", "", time_s=3_600))
        assert (await ended(at, "empty")).reason == Reason.EMPTY_CARD
