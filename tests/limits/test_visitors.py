"""Strangers with prepaid cards keep no visitor from linking an id, or from parking."""

import msgspec

from tangleway.basics.limits import KIOSK_SHARED_FOR_EXITS
from tangleway.kiosk.offers.seller_offers import QUOTE_S
from tangleway.kiosk.rfid.linked_ids import LinkedIds
from tangleway.kiosk.rfid.readers import CardReaders
from tangleway.kiosk.sales.saved_sales import SaleStage
from tangleway.runtime import MemoryJournal
from tangleway.runtime.clock import ManualClock
from tangleway.runtime.places.access import PlaceAccess
from tests.limits.repeating import repeated
from tests.support.kiosk.link_requests import AT, OUTLET, TAG, confirm, read_id
from tests.support.kiosk.linked_cards import TAP, TWO, link, linked_ids
from tests.support.kiosk.parked_visitors import SENSED
from tests.support.kiosk.refused_visitors import DAY_S, SQUARE
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.town.shops import open_shop
from tests.support.town.town import GRANT


@repeated(short=20)
async def test_strangers_cannot_link_their_prepaid_card_to_a_car_already_linked_to_another(
    flood, town, monkeypatch
) -> None:
    monkeypatch.setattr(PlaceAccess, "present_s", lambda *_: 5)
    car, left = msgspec.structs.replace(TAP, is_car=True), {"seller": "mill", "place": "left"}
    async with town.playing(), open_shop(town, TWO), town_kiosk(town, "mill") as at:
        ids = linked_ids(at)
        readers = CardReaders(at.kiosk, ids)
        await link(ids, readers, driver := await at.card(), car)
        for owner in flood.owners():
            ids.request_link(str(owner), **left, daily_limit=1)
        await readers.present(car)

        assert at.kiosk.sale_at("mill", "left").payer == driver
        assert (await ids.payer_of(car.token))[0] == driver


@repeated(short=100)
async def test_visitor_can_link_an_rfid_card_during_a_flood_of_link_requests(flood) -> None:
    """All of them link the visitor's id first."""
    ids = LinkedIds(MemoryJournal(), clock=ManualClock(), secret=b"s" * 32)
    ids.request_link("anna", **OUTLET, daily_limit=300)
    for owner in flood.owners():
        ids.request_link(str(owner), **OUTLET, daily_limit=1)
    read_id(ids, TAG, **AT)

    for owner in range(flood.keys):
        await confirm(ids, str(owner))
    assert await confirm(ids, "anna")
    assert (await ids.allowances(ids.hash_of(TAG)))["anna"] == 300


@repeated(short=10)
async def test_purchases_stopped_immediately_move_no_money_and_write_no_transactions(
    flood, town
) -> None:
    """Each is for a whole day."""
    playing = town.playing(limit_s=10**5, step_s=1)
    async with playing, open_shop(town, SQUARE), town_kiosk(town, "square") as at:
        cards, records = [await at.card() for _ in range(flood.keys)], len(town.ledger.records)
        for number, owner in enumerate(flood.owners()):
            await town.clock.sleep(QUOTE_S)
            shown = await at.kiosk.quote("square", "", time_s=DAY_S)
            live = await at.kiosk.begin(str(number), cards[owner], shown)
            live.stop()
            await live.is_over.wait()

        assert len(town.ledger.records) == records
        assert town.balance("kiosk") == GRANT
        await at.park(await at.card())


@repeated(short=10)
async def test_parking_purchases_cancelled_before_entry_return_the_money_that_the_kiosk_advanced(
    flood, town
) -> None:
    """No car comes. A visitor can still park."""
    playing = town.playing(limit_s=10**6, step_s=1)
    async with playing, open_shop(town, SQUARE), town_kiosk(town, "square") as at:
        cards = [await at.card() for _ in range(flood.keys)]
        for number, owner in enumerate(flood.owners()):
            await town.clock.sleep(QUOTE_S)
            shown = await at.kiosk.quote("square", "", time_s=DAY_S)
            live = await at.kiosk.begin(str(number), cards[owner], shown)
            while live.sale.stage is SaleStage.RESERVING:
                await town.clock.sleep(0.05)
            assert town.balance("kiosk") < GRANT

            live.stop()
            await live.is_over.wait()
            assert town.balance("kiosk") == GRANT

        await at.park(await at.card())


async def check_serves_visitor(at, up_to) -> None:
    """Check that the kiosk keeps only `up_to` beyond what was paid, and that a visitor parks."""
    paid = sum(each.paid for each in at.kiosk.sales.inside())
    assert at.kiosk.sales.kept_for_exits() == up_to + paid
    await at.park(await at.card())


@repeated(KIOSK_SHARED_FOR_EXITS, short=8)
async def test_many_parked_cars_that_stopped_paying_do_not_lock_up_the_kiosks_money(
    flood, town
) -> None:
    """Nothing limits a payer to one car, as with bank cards. The account covers four sessions."""
    square = msgspec.structs.replace(SQUARE, bays=flood.times + 1, exit=SENSED)
    up_to = GRANT // 4
    async with (
        town.playing(limit_s=10**6, step_s=1),
        open_shop(town, square),
        town_kiosk(town, "square", up_to=up_to) as at,
    ):
        cards = [await at.card() for _ in range(flood.keys)]
        for number, owner in enumerate(flood.owners()):
            shown = await at.kiosk.quote("square", "", time_s=DAY_S)
            live = await at.kiosk.begin(str(number), cards[owner], shown)
            while not (live.progress and live.progress.has_begun):
                assert not live.is_over.is_set(), live.sale.reason
                await town.clock.sleep(0.25)
            live.stop()
            await live.is_over.wait()

        assert sum(each.quote.at_most for each in at.kiosk.sales.inside()) > GRANT
        await check_serves_visitor(at, up_to)


@repeated(KIOSK_SHARED_FOR_EXITS, short=6)
async def test_repeated_unpaid_exit_requests_do_not_lock_up_the_kiosks_money(flood, town) -> None:
    """The driver says on the refused sale's page that the car has left, and takes that back."""
    square = msgspec.structs.replace(SQUARE, bays=flood.keys + 1, exit=SENSED)
    up_to = GRANT // 20
    async with (
        town.playing(limit_s=10**6, step_s=1),
        open_shop(town, square),
        town_kiosk(town, "square", up_to=up_to) as at,
    ):
        stays = []
        for _ in range(flood.keys):
            (live := await at.park(await at.card())).stop()
            await live.is_over.wait()
            stays.append((live.sale, await at.cards.find(await at.cards.issue(1))))
        await town.clock.sleep(6 * 3_600)

        for number, owner in enumerate(flood.owners()):
            await town.clock.sleep(QUOTE_S)
            stay, empty_card = stays[owner]
            refused = await at.kiosk.begin(str(number), empty_card, await at.kiosk.way_out(stay))
            await refused.is_over.wait()
            await at.kiosk.confirm_left(refused.sale)
            await at.kiosk.retract_exit_report(await at.kiosk.sale(str(number)))

        assert max(each.quote.at_most for each in at.kiosk.sales.inside()) > up_to
        await check_serves_visitor(at, up_to)
