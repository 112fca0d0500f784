"""What a seller has sold, as its operator asks for it."""

import datetime as dt
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest
from msgspec.structs import replace

from ledger_core import using_currency
from tangleway.negotiation import (
    DialogueEnd,
    DialogueState,
    Element,
    ElementKind,
    Role,
    Service,
    State,
    Tariff,
)
from tangleway.runtime.accounts import SalesBook
from tangleway.runtime.accounts.rules import OPEN_REFUND_NOTE, SellerPeriod, save_period
from tangleway.runtime.clock import ManualClock
from tangleway.runtime.journal.journal import Entry, Journal
from tangleway.runtime.journal.memory_journal import MemoryJournal
from tangleway.runtime.journal.sql_journal import SqlJournal
from tests.support.records.sold import sold
from tests.unit.tangleway.runtime.accounts.samples import COST, EURO, charge

NOON_US = round(dt.datetime.fromisoformat("2026-07-15T12:00").timestamp() * 1e6)
"""A Wednesday, by the clock on this machine's wall."""

HOUR_US = 3_600_000_000

SALE = Entry(
    dialogue="",
    role="seller",
    service="charge",
    partner="aa",
    state="settled",
    ended=True,
    agreed={"place": "left"},
    paid=1_500_000,
    opened_at_us=1,
    changed_at_us=NOON_US,
)


def ended(*, paid: int) -> DialogueState:
    """Return a sale at the place `left` that has just ended."""
    terms = replace(sold(Service.PARK).terms, place="left")
    return DialogueState(
        role=Role.SELLER,
        dialogue=paid.to_bytes(16),
        partner=b"",
        service=Service.PARK,
        network=7,
        terms=terms,
        paid=paid,
    )


async def filled(journal: Journal) -> Journal:
    """Fill a journal with sales of today, of Monday and of last week, and with a purchase."""
    entries = (
        SALE,
        replace(SALE, agreed={"place": "right"}),
        replace(SALE, changed_at_us=NOON_US - 48 * HOUR_US),
        replace(SALE, changed_at_us=NOON_US - 72 * HOUR_US),
        replace(SALE, role="buyer"),
        replace(SALE, paid=0),
    )
    for number, entry in enumerate(entries):
        await journal.save(replace(entry, dialogue=f"{number:02}"))
    return journal


async def test_daily_weekly_and_per_outlet_totals_are_restored_from_the_journal(
    tmp_path: Path,
) -> None:
    """Last week's sales and the agent's own purchases do not count."""
    file = await SqlJournal.open(tmp_path / "journal.db")
    for journal in (await filled(MemoryJournal()), await filled(file)):
        clock = ManualClock(now_us=NOON_US)
        book = SalesBook(journal, clock)
        await book.load()
        book.add(ended(paid=500_000))
        book.add(ended(paid=0))
        assert book.news == {
            "today": (3, 3_500_000),
            "week": (4, 5_000_000),
            "places": {"left": (2, 2_000_000), "right": (1, 1_500_000)},
        }
        await clock.advance(24 * 3_600)
        assert book.news == {"today": (0, 0), "week": (4, 5_000_000), "places": {}}
    await file.close()


async def loaded(journal, *, now_us=NOON_US):
    book = SalesBook(journal, ManualClock(now_us=now_us))
    await book.load()
    return book


@pytest.mark.parametrize(
    ("hours_ago", "today", "week"), [(12, 1, 1), (13, 0, 1), (60, 0, 1), (61, 0, 0)]
)
async def test_sales_and_refunds_count_from_midnight(hours_ago, today, week):
    journal, then_us = MemoryJournal(), NOON_US - hours_ago * HOUR_US
    old_entry, refunded = charge(number=2, advance=100, credited=130)
    await journal.note_all((await loaded(journal, now_us=then_us)).refund_notes(refunded))
    await journal.save(old_entry)
    await journal.save(charge(at_us=then_us)[0])

    news = (await loaded(journal)).news

    assert (news["today"], news["week"]) == ((today, today * COST), (week, week * COST))
    assert news.get("refunded") == ((30 * today, 30) if week else None)


@pytest.mark.parametrize(("credited", "refunded"), [(0, None), (100, None), (130, (30, 30))])
async def test_returned_prepayment_is_neither_income_nor_refund_even_after_a_restart(
    credited, refunded
):
    journal = MemoryJournal()
    entry, state = charge(at_us=NOON_US, advance=100, credited=credited)
    running, refunding = await loaded(journal), await loaded(journal)
    running.add(state)
    await journal.save(entry)
    await journal.note(OPEN_REFUND_NOTE + entry.dialogue, None if credited else b"1")

    for book in (running, await loaded(journal)):
        assert (book.news["places"], book.news.get("refunded")) == ({"mill-1": (1, COST)}, refunded)
    assert bool(refunding.refund_notes(state)) == bool(refunded)
    assert refunding.news.get("refunded") == refunded


@pytest.mark.parametrize(
    ("price", "state", "count"),
    [(0, State.SETTLED, 1), (0, State.UNPAID, 0), (400_000, State.SETTLED, 0)],
)
async def test_weekly_number_of_sales_includes_a_free_charge_but_not_an_unpaid_one(
    price, state, count
):
    session = sold(tariff=Tariff(elements=(Element(kind=ElementKind.ENERGY, price=price),)))
    book = await loaded(MemoryJournal())
    book.add(
        replace(charge()[1], terms=session.terms, bill=session.bill, paid=0, end=DialogueEnd(state))
    )
    assert book.week == (count, 0)


async def test_payment_lost_by_the_ledger_leaves_the_weekly_total_and_returns_once_recovered():
    journal, (entry, _) = MemoryJournal(), charge(at_us=NOON_US)
    await journal.save(entry)
    book = await loaded(journal)
    await book.book_lost(entry.dialogue)
    assert book.week == (await loaded(journal)).week == (0, 0)
    await book.book_recovered(entry.dialogue)
    assert book.week == (1, COST)


async def test_weekly_total_excludes_sales_made_before_the_seller_changed_networks():
    journal = MemoryJournal()
    for number, at_us in enumerate((NOON_US - HOUR_US, NOON_US)):
        period = SellerPeriod(
            since_us=at_us, name="mill", key=b"", network=f"net-{number}", network_number=number
        )
        await save_period(journal, period)
        await journal.save(charge(at_us=at_us, number=number, credited=30)[0])
    assert (await loaded(journal)).week == (1, COST)


@pytest.mark.parametrize(
    ("change", "week"),
    [
        pytest.param({"paid": 0, "billed": 0}, (1, 0), id="free"),
        pytest.param({"paid": 0}, (0, 0), id="not paid"),
        pytest.param({"snapshot": b"damaged"}, (1, COST), id="damaged"),
    ],
)
async def test_reloaded_weekly_total_includes_free_and_damaged_sales_but_not_unpaid_ones(
    tmp_path, change, week
):
    journal = await SqlJournal.open(tmp_path / "journal.db")
    await journal.save(replace(charge(at_us=NOON_US)[0], **change))
    book = await loaded(journal)
    await journal.close()
    assert book.week == week


async def test_refund_owed_for_an_unknown_or_running_sale_changes_no_total(tmp_path):
    journal, (entry, _) = MemoryJournal(), charge(at_us=NOON_US)
    await journal.save(replace(entry, ended=False))
    await journal.note_all({OPEN_REFUND_NOTE + name: b"1" for name in (entry.dialogue, "gone")})
    book = await loaded(journal)
    await book.note_beside_receipt(entry.dialogue)
    await SalesBook(journal, ManualClock(), receipts=tmp_path).note_beside_receipt("gone")
    assert (book.week, list(tmp_path.iterdir())) == ((0, 0), [])


@pytest.mark.parametrize(("refund", "cents"), [(5_399, 0), (5_400, 1)])
async def test_refunded_sum_is_reported_as_the_whole_cents_by_which_the_receipt_total_drops(
    refund, cents
):
    book = await loaded(MemoryJournal())
    with using_currency(EURO):
        book.refund_notes(charge(advance=100, credited=100 + refund)[1])
    assert book.news["refunded"] == (cents * EURO.step,) * 2


@pytest.mark.parametrize(("zone", "sales"), [("Europe/Oslo", 0), ("America/Toronto", 1)])
async def test_a_day_and_a_week_end_at_the_sites_midnight(zone, sales):
    sunday = dt.datetime(2027, 2, 28, 22, 59, 59, tzinfo=dt.UTC)
    clock = ManualClock(now_us=int(sunday.timestamp()) * 10**6)
    book = SalesBook(MemoryJournal(), clock, zone=ZoneInfo(zone))
    book.add(ended(paid=1))
    await clock.advance(1)
    assert book.week == book.news["today"] == (sales, sales)
