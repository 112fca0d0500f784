"""A seller with a book issues a car's receipts itself, and its export adds up documents."""

import csv
import json
from contextlib import AsyncExitStack, asynccontextmanager
from decimal import Decimal
from functools import partial

import pytest

from ledger_core import TOKEN, TOKENS
from parking_agent import ParkingPricing
from tangleway.cli.receipt.buyers_copy import buyers_copy
from tangleway.negotiation import Element, ElementKind, Needs, Service, Tariff
from tangleway.records import FinishedSession
from tangleway.runtime import SqlJournal, SystemClock
from tangleway.runtime.accounts import ReceiptBook
from tangleway.runtime.settings import BookSettings
from tests.support.patience import beside, until
from tests.support.processes.running_command import run_here
from tests.support.town import shops
from tests.support.town.shopper import PARK, shopper
from tests.support.town.shops import car_park, open_shop
from tests.support.town.town import Town

SPEED = 60


class Stay:
    """Ben's stay in a car park that keeps its journal and its book in files."""

    def __init__(self, town, settings, folder, *, shop, ben):
        self.town, self._settings, self._folder = town, settings, folder
        self._shop, self._ben = shop, ben
        self.book = ReceiptBook(folder / "receipts")

    async def enter(self, *, pays_s):
        """Enter, and end the first agreement after some time."""
        self.entry = entry = await self._ben.agree(Service.PARK, PARK)
        assert await entry.begin(0)
        self.entered_us = self.town.clock.now_us()
        await self.town.clock.sleep_story(pays_s)
        await entry.do(partial(entry._dialogue.stop, "its agent restarts", stays=True))
        await entry.result()

    async def restart(self):
        await self._shop.aclose()
        await self._shop.enter_async_context(open_shop(self.town, self._settings))

    async def pay(self, needs, *, for_s=0, stays=False):
        (advert,) = await self._ben.runtime.discovery.find("car_park", within_s=10)
        session = self._ben.desk.ask(Service.PARK, needs, advert, stay=self.entry.memory.dialogue)
        await session.offer()
        await session.accept()
        assert await session.begin(0)
        await self.town.clock.sleep_story(for_s)
        self.left_us = self.town.clock.now_us()
        await session.do(partial(session._dialogue.stop, "the car has paid", stays=stays))
        await session.result()
        return session.memory

    async def leave_for_free(self):
        (advert,) = await self._ben.runtime.discovery.find("car_park", within_s=10)
        self.left_us = self.town.clock.now_us()
        session = self._ben.desk.ask(Service.PARK, Needs(), advert, stay=self.entry.memory.dialogue)
        await session.result()
        await until(lambda: bool(self.book.sales_by_session()), "the receipt")

    def read(self, *words):
        return run_here("sessions", *words, "--data", self._folder).stdout

    def check_times(self, last):
        """Compare the receipt, the buyer's copy, the export and the list with the real stay."""
        [receipt] = self.book.of_session(last.dialogue.hex())
        session = FinishedSession(
            dialogue=last.dialogue,
            buyer=last.terms.buyer,
            terms=last.terms,
            bill=last.agreed_bill,
            paid=last.paid,
            closed_at_us=self.left_us,
        )
        for content in (receipt.content, buyers_copy(session, last.issued, TOKENS).content):
            times_s = [content.started.timestamp(), content.ended.timestamp()]
            assert times_s == pytest.approx([self.entered_us / 1e6, self.left_us / 1e6], abs=1)

        parked_s = pytest.approx((self.left_us - self.entered_us) / 1e6 * SPEED, abs=60)
        rows = list(csv.DictReader(self.read("export").splitlines()))
        assert sum(float(each["hours"]) for each in rows) * 3_600 == parked_s
        listed = json.loads(self.read("list", "--json", "--since", "2020-01-01"))["rows"]
        assert sum(each["quantity"] for each in listed) == parked_s
        return rows


@asynccontextmanager
async def parking(folder, monkeypatch, *, speed=SPEED, **changes):
    town = await Town.of("ben", speed=speed)
    files = {"journal": str(folder / "journal.db"), "receipts": str(folder / "receipts")}
    settings = car_park(receipt_book=BookSettings(), **files, **changes)
    journal = town.journals[settings.name] = await SqlJournal.open(folder / "journal.db")
    monkeypatch.setattr(shops, "GatePorts", partial(shops.GatePorts, journal=journal))

    async with AsyncExitStack() as stack:
        stack.push_async_callback(journal.close)
        await stack.enter_async_context(beside(pass_time_slowly(town, journal)))
        shop = await stack.enter_async_context(AsyncExitStack())
        await shop.enter_async_context(open_shop(town, settings))
        ben = await stack.enter_async_context(shopper(town, "ben"))
        yield Stay(town, settings, folder, shop=shop, ben=ben)


@pytest.mark.parametrize("restarts", [False, True])
async def test_parking_session_with_two_payments_has_one_receipt(tmp_path, monkeypatch, restarts):
    async with parking(tmp_path, monkeypatch) as stay:
        await stay.enter(pays_s=300)
        if restarts:
            await stay.restart()
        await stay.town.clock.sleep_story(1_200)
        assert not stay.book.sales_by_session()
        last = await stay.pay(Needs(time_s=0))

    paid, first = stay.town.balance("square"), stay.entry.memory
    assert 0 < first.paid < paid
    assert (first.issued, last.issued.number, last.issued.total) == (None, "1", paid)
    [row] = stay.check_times(last)
    assert (row["number"], Decimal(row["tokens"]) * TOKEN) == ("1", paid)


async def test_parking_receipt_starts_at_the_entry_even_if_the_first_minutes_were_free(
    tmp_path, monkeypatch
):
    time = Element(kind=ElementKind.TIME, price=shops.HOUR_PRICE, from_s=600, whole_stay=True)
    pricing = ParkingPricing(tariff=Tariff(elements=(time,)))
    async with parking(tmp_path, monkeypatch, pricing=pricing) as stay:
        await stay.enter(pays_s=200)
        await stay.restart()
        await stay.town.clock.sleep_story(1_000)
        last = await stay.pay(Needs(time_s=0))

    assert stay.entry.memory.paid == 0 < last.paid
    stay.check_times(last)


async def test_time_that_was_paid_in_advance_counts_once(tmp_path, monkeypatch):
    """Each started ten minutes are paid in full, so the bills are not contiguous."""
    time = Element(kind=ElementKind.TIME, price=shops.HOUR_PRICE, step=600, whole_stay=True)
    pricing = ParkingPricing(tariff=Tariff(elements=(time,)))
    async with parking(tmp_path, monkeypatch, pricing=pricing) as stay:
        await stay.enter(pays_s=100)
        await stay.restart()
        await stay.pay(Needs(time_s=1_200), for_s=650, stays=True)
        await stay.town.clock.sleep_story(700)
        last = await stay.pay(Needs(time_s=0))

    assert len(stay.check_times(last)) == 1


async def test_parking_receipt_ends_at_the_exit_even_if_nothing_was_due_there(
    tmp_path, monkeypatch
):
    time = Element(kind=ElementKind.TIME, price=shops.HOUR_PRICE, step=600, whole_stay=True)
    pricing = ParkingPricing(tariff=Tariff(elements=(time,)))
    async with parking(tmp_path, monkeypatch, speed=1, pricing=pricing) as stay:
        await stay.enter(pays_s=3)
        await stay.restart()
        await stay.town.clock.sleep(15)
        await stay.leave_for_free()

    [receipt] = stay.book.of_session(stay.entry.memory.dialogue.hex())
    assert receipt.content.ended.timestamp() == pytest.approx(stay.left_us / 1e6, abs=3)
    [row] = csv.DictReader(stay.read("export").splitlines())
    parked_s = (stay.left_us - stay.entered_us) / 1e6
    assert float(row["hours"]) * 3_600 == pytest.approx(parked_s, abs=5)


async def pass_time_slowly(town, journal):
    """Let time pass, but leave room for the threads of journal and book."""
    while True:
        await SystemClock().sleep(0.005)
        await journal.transact(lambda _: None)  # A slow disk must not lengthen the stay.
        await town.clock.advance(0.05)
