"""The dashboard, `sessions list` and `sessions export` have the same sales for any period."""

import asyncio
import csv
import datetime as dt
import json
import time
from decimal import Decimal
from random import Random

import msgspec
import pytest
from msgspec.structs import replace

from charger_agent.staff import SiteEvent, SiteEventKind
from charger_agent.staff.events import EventLog
from ledger_core import TOKEN, TOKENS, using_currency
from parking_agent.operator_commands import NotedOrder, OperatorCommand, Verb
from parking_agent.operator_console import ORDER_NOTE
from tangleway.cli.sessions.dashboard_source import OwnSales
from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.model import new_model, sales_total
from tangleway.dashboard.past_sales import JournalSales
from tangleway.dashboard.periods import DAY, MONTH, WEEK, Period
from tangleway.lab.benchmarks import past_sales
from tangleway.negotiation import Service
from tangleway.runtime import SqlJournal
from tangleway.runtime.accounts import save_period
from tangleway.runtime.sessions.settlement.refunds import ALREADY_REFUNDED
from tests.integration.support.dated_sales import AMSTERDAM, SQUARE, at, refund, sell
from tests.integration.support.exported_sales import entry_of
from tests.support.patience import until
from tests.support.processes.running_command import run_here
from tests.support.records.sold import PARKED, sold
from tests.unit.tangleway.dashboard.still import StillViewer, picture

SETTINGS = """
name = "square"
network = "street"
ledger.currency = "EUR"
pricing.time_zone = "Europe/Amsterdam"
"""

CLOCK_CHANGES = ("2027-03-28", "2026-10-25")


@pytest.fixture
async def journal(tmp_path):
    (tmp_path / "seller.toml").write_text(SETTINGS)
    opened = await SqlJournal.open(tmp_path / "journal.db")
    with using_currency(TOKENS):
        yield opened
    await opened.close()


def printed(verb, data, *options):
    ran = run_here("sessions", verb, "--data", data, *options)
    assert ran.returncode == 0, ran.stderr
    return ran.stdout


def exported(data, *options):
    """Return the count and the revenue of the export's rows."""
    rows = list(csv.DictReader(printed("export", data, *options).splitlines()))
    revenue = sum(Decimal(each["EUR"]) - Decimal(each["given back"]) for each in rows)
    return sum(each["kind"] == "sale" for each in rows), revenue * TOKEN


def listed(data, *options):
    document = json.loads(printed("list", data, "--json", *options))
    assert sum(each["amount"] for each in document["rows"]) == document["revenue"]
    return document["sales"], document["revenue"]


def dashboard(data, now_us):
    viewer = StillViewer(new_model(now_us, sources={}))
    return DashboardApp(viewer, start="sessions", past=JournalSales(lambda: OwnSales([data])))


async def draw_sales(journal, chance, change):
    """Sell and refund around midnights and a change of the clocks; return each day and amount."""

    def moment(offset_days):
        day = change + dt.timedelta(days=offset_days)
        hour = chance.choice([0, 0, 2, 2.5, 3, 24, 24, chance.uniform(0, 24)])
        midnight = dt.datetime.combine(day, dt.time(), AMSTERDAM).astimezone(dt.UTC)
        offset = dt.timedelta(hours=hour, seconds=chance.choice([-3_600, -1, 0, 1]))
        return (midnight + offset).astimezone(AMSTERDAM)

    upgraded, booked = moment(-3), []
    await save_period(journal, replace(SQUARE, since_us=at(upgraded.isoformat()), currency="EUR"))
    for number in range(30):
        letter, cents = bytes([number]), chance.randint(2, 900)
        ended = moment(days := chance.choice([-9, -6, -1, 0, 0, 0, 1, 4]))
        await sell(journal, letter, cents * 10_000, ended.isoformat())
        booked.append((ended.date(), cents * 10_000))
        later = moment(days + chance.choice([0, 1, 2, 9]))
        if chance.random() < 0.4 and later.timestamp() > ended.timestamp():
            amount = chance.choice([cents, chance.randint(1, cents)]) * 10_000
            is_released = later.timestamp() < upgraded.timestamp()
            await refund(journal, letter, amount, later.isoformat(), is_released=is_released)
            booked.append((later.date(), -amount))
    return booked


@pytest.mark.seeds(0, 1)
async def test_dashboard_list_and_export_agree_on_count_and_sum_for_any_period(
    journal, tmp_path, seed
):
    chance, data = Random(seed), tmp_path / "seller.toml"
    change = dt.date.fromisoformat(CLOCK_CHANGES[seed % 2])
    booked = await draw_sales(journal, chance, change)
    past, model = (
        JournalSales(lambda: OwnSales([data])),
        new_model(at(f"{change} 23:59"), sources={}),
    )

    days = [change + dt.timedelta(days=each) for each in (-5, -1, 0, 1, 4)]
    for period in {Period.around(day, unit) for day in days for unit in (DAY, WEEK, MONTH)}:
        amounts = [amount for day, amount in booked if period.first <= day <= period.last]
        expected = sum(each > 0 for each in amounts), sum(amounts)
        past.request(period)
        await past.refresh(model)
        total, options = (
            past.loaded(period).total,
            ("--since", period.first, "--until", period.last),
        )

        assert (total.sales, total.revenue["EUR"]) == expected, period
        assert listed(data, *options) == exported(data, *options) == expected, period
        if period == (change, change):
            assert sales_total(model)[:2] == expected


async def charge(journal, number, who, ended):
    entry = entry_of(sold(Service.CHARGE, PARKED, dialogue=bytes([number]) * 16, paid=TOKEN))
    await journal.save(replace(entry, paid=number * TOKEN, changed_at_us=at(ended)))
    await (events := EventLog(journal)).open()
    sale = SiteEvent(at_us=at(ended), kind=SiteEventKind.SALE, who=who, receipt=entry.dialogue)
    await events.save(sale)


async def test_dashboard_browses_and_searches_past_sales_and_escapes_their_names(journal, tmp_path):
    hostile, data = "[red]\x1b[2J\u202e[/]", tmp_path / "seller.toml"
    await save_period(journal, replace(SQUARE, currency="EUR"))
    await charge(journal, 1, "Flat 1", "2027-01-05 10:00")
    await charge(journal, 2, "Flat 12", "2027-01-05 11:00")
    await charge(journal, 3, hostile, "2027-01-07 12:00")
    await charge(journal, 4, "card 26d15d5c", "2027-01-12 09:00")

    app = dashboard(data, at("2027-01-13 12:00"))
    async with app.run_test(size=(80, 24)) as pilot:

        async def shown(text, *keys):
            await pilot.press(*keys)
            await until(lambda: text in picture(app), text)
            return picture(app)

        await shown("0 sales for 0.00 € today")
        assert "card 26d15d5c" in await shown("1 sale for 4.00 € yesterday", "left")
        week = await shown("3 sales for 6.00 € last week", "w", "left")
        assert "Tue 3.00" in week
        assert "[red] [2J [/]" in week
        assert "[red] [2J [/] at" in await shown("Refund sale", "b")
        assert "Flat 12" not in await shown(
            "1 sale for 1.00 € found", "escape", *"/flat 1", "enter"
        )
        assert "Tue 5 Jan 2027, 10:00:00 CET" in await shown("sessions / sale", "enter")
        await shown("4 sales for 10.00 € this month", "escape", "escape", "m", "right")
        assert len(app.pane.view().rows) == 4

    table = printed("list", data, "--until", "2027-01-07")
    assert "[red] [2J [/]" in table
    assert "until 2027-01-07: 3 sales for 6.00 €" in table


async def test_dashboard_without_the_sellers_journal_notes_that_its_list_is_incomplete(tmp_path):
    (data := tmp_path / "seller.toml").write_text(SETTINGS)
    app = dashboard(data, at("2027-01-13 12:00"))
    async with app.run_test(size=(120, 24)):
        await until(lambda: "Only sales seen since" in picture(app), "the note")


@pytest.mark.parametrize("outcome", ["1.00 € will be refunded automatically", ""])
async def test_refund_reason_comes_from_the_staff_command_that_actually_paid_it(
    journal, tmp_path, outcome
):
    await save_period(journal, replace(SQUARE, currency="EUR"))
    await sell(journal, b"a", 4 * TOKEN, "2027-01-05 10:00")
    commands = {
        "09:00": ("too much", "only 4.00 € were paid"),
        "09:10": ("barrier", outcome),
        "09:20": ("during the outage", ALREADY_REFUNDED),
        "09:40": ("again", ALREADY_REFUNDED),
    }
    for time_of_day, (reason, result) in commands.items():
        order = OperatorCommand(verb=Verb.REFUND, who="616161616161", reason=reason)
        at_us = at(f"2027-01-07 {time_of_day}")
        noted = NotedOrder(at_us=at_us, user=0, order=order, outcome=result)
        await journal.note(f"{ORDER_NOTE}{noted.at_us}", msgspec.json.encode(noted))
    await refund(journal, b"a", TOKEN, "2027-01-07 09:30:01")

    document = printed("list", tmp_path / "seller.toml", "--json", "--until", "2027-01-05")
    [row] = json.loads(document)["rows"]
    assert (row["refunded_at"], row["refund_reason"]) == ("2027-01-07T09:30:01+01:00", "barrier")


async def test_refund_made_in_the_dashboard_reaches_the_site_and_all_totals(tmp_path):
    with past_sales.running_site(tmp_path), using_currency(TOKENS):
        await past_sales.buy(tmp_path, [2_000])
        app = dashboard(tmp_path, time.time_ns() // 1_000)
        async with app.run_test(size=(80, 24)) as pilot:
            await until(lambda: "1 sale for 0.8" in picture(app), "the sale")
            await pilot.press("enter", "b", *"0.30", "enter", *"why", "enter")
            await until(lambda: "refunded    0.30 €" in picture(app), "the refund")
            await until(lambda: len(app.screen_stack) == 1, "the end of the question")
            assert "reason      why" in picture(app)
            await pilot.press("escape")
            await until(lambda: "after refunds of 0.30 €" in picture(app), "the total")
            total = sales_total(app.viewer.shown)

    everywhere = await asyncio.to_thread(lambda: (listed(tmp_path), exported(tmp_path)))
    assert everywhere == (total[:2], total[:2])
