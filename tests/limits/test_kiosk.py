"""Whatever strangers repeat at a kiosk, a visitor is served."""

import asyncio
from contextlib import AsyncExitStack, aclosing, asynccontextmanager
from functools import partial

import pytest

from charger_agent.drivers.simulated import SimulatedCharger
from ledger_core import UnavailableError
from tangleway.basics import limits
from tangleway.basics.connections import allow_many_files
from tangleway.buying import OfferRefusedError
from tangleway.kiosk.bank import sales
from tangleway.kiosk.bank.records import PAYMENT_NOTE
from tangleway.kiosk.offers import questions
from tangleway.kiosk.offers.seller_offers import SellerOffers
from tangleway.kiosk.sales import ended as past_sales
from tangleway.kiosk.web import server as page_server
from tangleway.runtime import MemoryJournal, PlaceState, Telemetry
from tangleway.runtime.clock import ManualClock
from tangleway.runtime.sessions.buyer import purchase
from tangleway.runtime.sessions.seller import main_loop, meter_polling
from tangleway.runtime.sessions.settlement import ledger_receipts
from tests.limits.repeating import repeated
from tests.limits.strangers import lower
from tests.support.kiosk import cables
from tests.support.kiosk.bank_card_town import MILL, SQUARE, Visitor, open_street
from tests.support.kiosk.one_page import VISITOR, OnePage, answer_to, form
from tests.support.kiosk.parked_visitors import SENSED
from tests.support.kiosk.refused_visitors import empty_card, records, refused
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.patience import until
from tests.support.processes.servers import free_port
from tests.support.town.shops import car_park, charger, open_shop


def address(owner: int) -> str:
    return f"10.0.{owner // 250}.{owner % 250}"


@pytest.mark.parametrize("is_complete", [False, True], ids=["unfinished", "slow"])
@repeated(limits.KIOSK_CONNECTIONS, limits.KIOSK_REQUESTS, short=100)
async def test_flood_of_stalled_form_posts_does_not_block_a_visitor(
    flood, monkeypatch, is_complete
) -> None:
    """The posts never end, or wait for an answer; a reverse proxy passes on their address."""
    allow_many_files()
    monkeypatch.setattr(page_server, "CONNECTIONS_MAX", 40)
    lower(monkeypatch, page_server, "KIOSK_REQUESTS", 10)
    page, port, readers = OnePage(), free_port(), []
    page.may_answer.clear()

    async with page_server.serve_pages(page, f"127.0.0.1:{port}"), AsyncExitStack() as stack:
        for owner in flood.owners():
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            stack.callback(writer.close)
            writer.write(form(address(owner))[: None if is_complete else -1])
            readers.append(reader)

        def open_ones() -> int:
            return sum(not each.at_eof() and each.exception() is None for each in readers)

        await until(lambda: is_complete or open_ones() <= 40, "the end of the oldest connections")
        page.may_answer.set()
        assert await answer_to(port, headers={"X-Forwarded-For": VISITOR}) == "a page"


@repeated(limits.KIOSK_PRICE_QUESTIONS, limits.KIOSK_KEPT_PRICES)
async def test_flood_of_price_requests_for_invented_outlets_does_not_block_a_real_one(
    flood, monkeypatch
) -> None:
    lower(monkeypatch, questions, "KIOSK_PRICE_QUESTIONS", 100)
    monkeypatch.setattr(questions, "ANSWERS_KEPT_MAX", 50)
    asked = []

    async def ask(outlet):
        asked.append(outlet)
        return outlet

    async with aclosing(questions.SharedAnswers(ManualClock(), kept_s=5, at_once=4)) as answers:
        flooding = asyncio.gather(
            *(
                answers.get(outlet, partial(ask, outlet), client=address(owner))
                for outlet, owner in enumerate(flood.owners())
            ),
            return_exceptions=True,
        )
        await until(lambda: len(asked) > 4, "the first answers")
        assert await answers.get("real", partial(ask, "real"), client=VISITOR) == "real"

        failed = [each for each in await flooding if isinstance(each, UnavailableError)]
        assert len(failed) == flood.times - 100 - 4
        assert len(answers._asked) <= 50 + 4


async def test_price_requests_without_a_sale_do_not_fill_the_journal(town, monkeypatch) -> None:
    """Each request is a negotiation, and no receipt becomes due."""
    monkeypatch.setattr(ledger_receipts, "FORGET_EVERY", 10)
    monkeypatch.setattr(ledger_receipts, "FORGET_UNPAID_EVERY", 20)
    journal = town.journals.setdefault("kiosk", MemoryJournal())
    forget = journal.forget
    monkeypatch.setattr(journal, "forget", lambda kept_max, spared: forget(kept_max=5))

    async with town.playing(), open_shop(town, charger()), town_kiosk(town, "mill") as at:
        for outlet in range(100):
            with pytest.raises(OfferRefusedError):
                await at.kiosk.quote("mill", f"x{outlet}", client=VISITOR)
        await town.clock.sleep(2 * purchase.LINGER_S)
        assert len(await town.entries("kiosk")) < 30


@pytest.mark.parametrize("addresses", [1, 15])
async def test_flood_of_price_requests_for_bays_does_not_delay_the_barrier_pages(
    addresses, tmp_path, monkeypatch
) -> None:
    """This car park names no bays, so it is asked about invented ones. These answers wait."""
    monkeypatch.setattr(main_loop, "ADVERT_PLACES_MAX", 1)
    monkeypatch.setattr(questions, "ANSWER_S", 10**6)
    lower(monkeypatch, questions, "KIOSK_PRICE_QUESTIONS", 10)
    request_price, may_answer = SellerOffers._request_price, asyncio.Event()

    async def slow_for_bays(offers, seller, place, **details):
        if place:
            await may_answer.wait()
        return await request_price(offers, seller, place, **details)

    async def load(path: str, owner: int) -> Visitor:
        phone = await street.visitor()
        phone._session.headers["X-Forwarded-For"] = address(owner % addresses)
        await phone.load(path)
        return phone

    monkeypatch.setattr(SellerOffers, "_request_price", slow_for_bays)
    settings = car_park(pricing=SQUARE.pricing, exit=SENSED)
    async with open_street(tmp_path, settings) as street:
        flood = [asyncio.create_task(load(f"/at/square/{each}", each)) for each in range(15)]
        try:
            await asyncio.wait(flood, return_when=asyncio.FIRST_COMPLETED)  # The queue is full.
            assert "I have no ticket" in (await load("/no-ticket/square", 0)).text
            visitor = await load("/at/square", 0)
            await visitor.tap("Pay by card")
            await visitor.pay()
            await visitor.until("Your exit code is")
        finally:
            may_answer.set()
            await asyncio.gather(*flood, return_exceptions=True)


@repeated(limits.KIOSK_REFUSED_PURCHASES, short=10)
async def test_kiosk_stores_few_of_a_flood_of_refused_purchases_and_a_visitor_can_still_park(
    flood, town, monkeypatch
) -> None:
    monkeypatch.setattr(past_sales, "REFUSED_MAX", 3)
    playing = town.playing(limit_s=10**5)
    async with playing, open_shop(town, car_park()), town_kiosk(town, "square") as at:
        cards = [await empty_card(at) for _ in range(flood.keys)]
        for number, owner in enumerate(flood.owners()):
            await refused(at, str(number), cards[owner])
            await town.clock.sleep(6 if flood.keys == 1 else 0)  # until the price is new
        assert all(len(each) <= 3 * flood.keys for each in await records(at))

        shown = await at.kiosk.quote("square", "", time_s=3_600)
        live = await at.kiosk.begin("visitor", await at.card(), shown)
        while not (live.progress and live.progress.has_begun):
            await town.clock.sleep(0.1)


@asynccontextmanager
async def kiosk_at_cables(town, monkeypatch):
    """Yield a site whose two outlets report their cables, and its kiosk."""
    monkeypatch.setattr(SimulatedCharger, "capabilities", frozenset())
    # A thousand visits take days of the scenario: save the routine work.
    monkeypatch.setattr(meter_polling, "POLL_MAX_S", 2.0)
    monkeypatch.setattr(Telemetry, "publish", lambda *_, **__: None)

    playing = town.playing(limit_s=10**7, step_s=2)
    async with playing, open_shop(town, cables.MILL) as shop, town_kiosk(town, "mill") as at:
        yield shop, at


@repeated(limits.KIOSK_UNPAID_OUTLET_S, short=2)
async def test_repeated_purchases_without_a_car_block_an_outlet_under_a_third_of_the_time(
    flood, town, monkeypatch
) -> None:
    async with kiosk_at_cables(town, monkeypatch) as (shop, at):
        cards = [await at.card() for _ in range(flood.keys)]
        taken_s, start_s = 0, town.clock.story_s()
        for number, owner in enumerate(flood.owners()):
            shown = await at.kiosk.quote("mill", "left")
            live = await at.kiosk.begin(str(number), cards[owner], shown)
            while not live.is_over.is_set():
                taken_s += 2 * (shop.backend.site.outlets["left"].state is not PlaceState.FREE)
                await town.clock.sleep(2)
        assert 0 < taken_s < (town.clock.story_s() - start_s) / 3

        live = await cables.pay(at, "driver")
        await cables.plug(shop)
        await cables.until_charging(at, live)


@pytest.mark.parametrize("seller", [MILL, SQUARE], ids=["outlet", "entry"])
@repeated(
    limits.ADDRESS_BANK_PAGES,
    limits.BANK_PAGES,
    limits.BANK_PAGE_ORDERS,
    limits.BANK_CHECKS,
    short=8,
)
async def test_unpaid_checkout_pages_are_capped_and_a_real_visitor_can_still_pay(
    flood, seller, tmp_path, monkeypatch
) -> None:
    """Each is opened on a new phone, which then asks whether it is paid.

    Strangers go on while the visitor pays.
    """
    lower(monkeypatch, sales, "ADDRESS_BANK_PAGES", 3)
    lower(monkeypatch, sales, "BANK_PAGES", 5)
    code = "/at/mill/left" if seller is MILL else "/at/square"

    async def phone_at(owner: int) -> Visitor:
        phone = await street.visitor()
        phone._session.headers["X-Forwarded-For"] = address(owner)
        assert "Checkout" in await phone.choose_bank(code)
        return phone

    async with open_street(tmp_path, seller) as street:
        for index, owner in enumerate(flood.owners()):
            stranger = await phone_at(owner)
            *_, latest = street.stripe.sessions.values()
            await stranger.visit(latest.order["success_url"])
            await stranger._session.close()
            if index == flood.times - 4:
                visitor = await phone_at(flood.keys)

        notes = street.town.journals["kiosk"].notes
        still_open = sum(each.status == "open" for each in street.stripe.sessions.values())
        assert len(await notes(PAYMENT_NOTE)) == still_open == min(3 * flood.keys + 1, 5)

        await visitor.pay()
        await visitor.until("Plug in now" if seller is MILL else "Your exit code is")
