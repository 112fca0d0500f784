"""A seller with a book issues a car's receipts itself, and its export adds up documents."""

import csv
from contextlib import AsyncExitStack
from decimal import Decimal
from functools import partial

import pytest

from ledger_core import TOKEN
from tangleway.negotiation import Needs, Service
from tangleway.runtime import SqlJournal, SystemClock
from tangleway.runtime.accounts import ReceiptBook
from tangleway.runtime.settings import BookSettings
from tests.support.patience import beside
from tests.support.processes.running_command import run_here
from tests.support.town import shops
from tests.support.town.shopper import PARK, shopper
from tests.support.town.shops import car_park, open_shop
from tests.support.town.town import Town


@pytest.mark.parametrize("restarts", [False, True])
async def test_a_cars_stay_with_two_payments_has_one_receipt(tmp_path, monkeypatch, restarts):
    town, book = await Town.of("ben", speed=60), ReceiptBook(tmp_path / "receipts")
    files = {"journal": str(tmp_path / "journal.db"), "receipts": str(book.file.parent)}
    settings = car_park(receipt_book=BookSettings(), **files)
    journal = town.journals[settings.name] = await SqlJournal.open(tmp_path / "journal.db")
    monkeypatch.setattr(shops, "GatePorts", partial(shops.GatePorts, journal=journal))

    async with AsyncExitStack() as stack:
        stack.push_async_callback(journal.close)
        await stack.enter_async_context(beside(pass_time_slowly(town)))
        shop = await stack.enter_async_context(AsyncExitStack())
        await shop.enter_async_context(open_shop(town, settings))
        ben = await stack.enter_async_context(shopper(town, "ben"))

        entry = await ben.agree(Service.PARK, PARK)
        assert await entry.begin(0)
        await town.clock.sleep_story(300)
        await entry.do(partial(entry._dialogue.stop, "its agent restarts", stays=True))
        await entry.result()
        if restarts:
            await shop.aclose()
            await shop.enter_async_context(open_shop(town, settings))
        await town.clock.sleep_story(1_200)
        assert not book.sales_by_session()

        (advert,) = await ben.runtime.discovery.find("car_park", within_s=10)
        way_out = ben.desk.ask(Service.PARK, Needs(time_s=0), advert, stay=entry.memory.dialogue)
        await way_out.offer()
        await way_out.accept()
        assert await way_out.begin(0)
        await way_out.do(partial(way_out._dialogue.stop, "the car leaves"))
        await way_out.result()

    paid, issued = town.balance(settings.name), way_out.memory.issued
    assert 0 < entry.memory.paid < paid
    assert (entry.memory.issued, issued.number, issued.total) == (None, "1", paid)
    (row,) = csv.DictReader(run_here("sessions", "export", "--data", tmp_path).stdout.splitlines())
    assert (row["number"], Decimal(row["tokens"]) * TOKEN) == ("1", paid)


async def pass_time_slowly(town):
    """Let time pass, but leave room for the threads of journal and book."""
    while True:
        await SystemClock().sleep(0.005)
        await town.clock.advance(0.05)
