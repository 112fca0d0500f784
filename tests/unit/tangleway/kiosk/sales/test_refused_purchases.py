"""Purchases that are refused or stopped at once leave the kiosk's account to others."""

from itertools import count

import pytest

from ledger_core import Kind
from tangleway.buying import OfferRefusedError
from tangleway.buying.trip_accounts import NOTE
from tangleway.kiosk.offers.seller_offers import QUOTE_S
from tangleway.kiosk.sales.saved_sales import SaleStage
from tests.support.kiosk.parked_visitors import SENSED
from tests.support.kiosk.refused_visitors import DAY_S, SQUARE
from tests.support.kiosk.town_kiosk import SAME_PRICE, TownKiosk, town_kiosk
from tests.support.patience import beside
from tests.support.town.shops import car_park, open_shop
from tests.support.town.town import GRANT, Town

pytestmark = pytest.mark.heavy

REFUSED = 50


async def test_purchase_stopped_at_once_moves_no_money(town: Town) -> None:
    """Nor does it leave anything on the ledger or in the journal, however often it is repeated."""
    async with (
        town.playing(limit_s=10_000),
        open_shop(town, SQUARE),
        town_kiosk(town, "square") as at,
    ):
        card, before = await at.card(), len(town.ledger.records)
        for number in range(REFUSED):
            await town.clock.sleep(QUOTE_S)
            shown = await at.kiosk.quote("square", "", time_s=DAY_S)
            live = await at.kiosk.begin(str(number), card, shown)
            assert live is not None
            live.stop()
            await live.is_over.wait()
        assert len(town.ledger.records) == before
        assert town.balance("kiosk") == GRANT
        assert await at.cards.balance(card) == GRANT
        assert len(await at.kiosk._journal.notes(NOTE)) == 1


async def stop_when_paid(at: TownKiosk, card: str) -> None:
    """Buy again and again, and stop as soon as the kiosk has moved its money."""
    for number in count():
        shown = await at.kiosk.quote("square", "", time_s=DAY_S)
        live = await at.kiosk.begin(f"{card} {number}", card, shown)
        assert live is not None
        while live.sale.stage is SaleStage.RESERVING:
            await at.town.clock.sleep(0.05)
        live.stop()
        await live.is_over.wait()


async def test_repeatedly_stopped_purchases_tie_up_at_most_the_cards_balance(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The node is far away, so each payment takes long."""
    submit = town.ledger.submit

    async def submit_slowly(records: object) -> object:
        await town.clock.sleep(0.5)
        return await submit(records)

    monkeypatch.setattr(town.ledger, "submit", submit_slowly)
    async with (
        town.playing(limit_s=10_000),
        open_shop(town, SQUARE),
        town_kiosk(town, "square") as at,
    ):
        held = (await at.kiosk.quote("square", "", time_s=DAY_S)).at_most
        card = await at.cards.find(await at.cards.issue(held))
        async with beside(stop_when_paid(at, card)) as buying:
            lowest = GRANT
            for _ in range(600):
                await town.clock.sleep(0.1)
                lowest = min(lowest, town.balance("kiosk"))
            assert not buying.done()
        assert GRANT - held <= lowest < GRANT


async def test_kiosk_funds_a_purchase_with_exactly_its_hold_even_if_the_first_offer_expires(
    town: Town,
) -> None:
    async with (
        town.playing(limit_s=10_000),
        open_shop(town, SQUARE),
        town_kiosk(town, "square") as at,
    ):
        town.ledger.lost_transfer = 60
        live = await at.park(await at.card())
        paid, held = (each.record for each in list(town.ledger.records.values())[-2:])
        assert (paid["kind"], held["kind"]) == (Kind.TRANSFER, Kind.HOLD)
        assert paid["amount"] == held["amount"]
        await town.clock.sleep(10)
        live.stop()
        await live.is_over.wait()
        assert live.sale.paid > 0
        assert town.balance("kiosk") == GRANT - live.sale.paid


async def test_an_old_form_buys_nothing_from_a_removed_seller(town: Town) -> None:
    async with town.playing(limit_s=10_000), open_shop(town, SQUARE):
        async with town_kiosk(town, "square") as at:
            shown = await at.kiosk.quote("square", "", time_s=3_600)
        async with town_kiosk(town, "mill") as at:
            with pytest.raises(OfferRefusedError, match="closed"):
                await at.kiosk.begin("late", await at.card(), shown)


async def test_resubmitted_form_of_an_ended_sale_starts_no_new_purchase(town: Town) -> None:
    """Its car has paid for the exit, so the kiosk follows it for a quarter of an hour."""
    async with (
        town.playing(limit_s=10_000),
        open_shop(town, car_park(pricing=SAME_PRICE, exit=SENSED)),
        town_kiosk(town, "square") as at,
    ):
        live = await at.park(await at.card())
        live.stop()
        await live.is_over.wait()
        tasks, started = len(at.kiosk._tasks), []
        at.kiosk._start_sale_task = lambda *sale: started.append(sale)
        for _ in range(10):
            await at.kiosk.begin(live.sale.number, live.sale.payer, live.sale.quote)
        assert len(at.kiosk._tasks) <= tasks + 1
        assert not started


async def test_purchase_with_too_little_on_the_card_does_not_block_the_bay_for_the_next_driver(
    town: Town,
) -> None:
    """Its form arrives just before the driver's."""
    async with (
        town.playing(limit_s=1_000),
        open_shop(town, SQUARE),
        town_kiosk(town, "square") as at,
    ):
        strangers, own = await at.cards.find(await at.cards.issue(1)), await at.card()
        shown = await at.kiosk.quote("square", "bay-1", time_s=3_600)
        refused = await at.kiosk.begin("refused", strangers, shown)
        live = await at.kiosk.begin("parked", own, shown)
        await town.clock.sleep(5)
        assert (refused.sale.was_refused, live.progress.has_begun) == (True, True)
        assert at.kiosk.sale_at("square", "bay-1") == live.sale


async def test_only_one_of_two_drivers_pays_for_a_bay(town: Town) -> None:
    async with (
        town.playing(limit_s=1_000),
        open_shop(town, SQUARE) as shop,
        town_kiosk(town, "square") as at,
    ):
        cards = [await at.card(), await at.card()]
        shown = await at.kiosk.quote("square", "bay-1", time_s=3_600)
        lives = [await at.kiosk.begin(card, card, shown) for card in cards]
        await town.clock.sleep(15)
        (refused,) = (each.sale for each in lives if each.is_over.is_set())
        assert (refused.stay, await at.cards.balance(refused.payer)) == ("", GRANT)
        assert len(shop.backend.cars) == 1
