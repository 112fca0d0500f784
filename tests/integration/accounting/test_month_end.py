"""`sessions month` at a joined site with all four ways to pay. Its parts are real processes."""

import sqlite3
from collections import defaultdict
from contextlib import closing
from decimal import Decimal

import openpyxl
import pytest

from tests.integration.accounting.month_of_sales import TOLL, MonthOfSales
from tests.integration.support.town_owners import owners_in
from tests.integration.support.whole_site import owner_in
from tests.support.kiosk.stripe_checkout import checkout_in_thread
from tests.support.processes.running_command import run_here
from tests.support.processes.shifted_clock import clock_setter

WAYS = ("town", "member", "prepaid card", "bank card")


@pytest.fixture
def month(tmp_path, monkeypatch):
    set_clock = clock_setter(tmp_path, monkeypatch)
    with (
        checkout_in_thread() as stripe,
        owners_in(tmp_path, monkeypatch) as town,
        owner_in(tmp_path) as mill,
    ):
        mill.stripe = stripe
        yield MonthOfSales(town, mill, set_clock)


def close(month, *, exit_code=0, name=""):
    """Return the rows of each sheet, and those of the first one by part and item."""
    done = run_here("sessions", "month", "mill", *(["--month", name] if name else []))
    assert done.returncode == exit_code, done.stdout + done.stderr
    sheets = {}
    for sheet in openpyxl.load_workbook(f"mill-{name or month.name}.xlsx"):
        head, *rows = sheet.values
        cells = ([Decimal(str(it)) if isinstance(it, float) else it for it in row] for row in rows)
        sheets[sheet.title] = [dict(zip(head, row, strict=True)) for row in cells]
    return sheets, {(row["part"], row["item"]): row for row in sheets["summary"]}


def euros(summary, part):
    return {item: row["EUR"] for (name, item), row in summary.items() if name == part}


def check_revenue(documents, sheets, summary):
    for way in (*WAYS, "total"):
        own = [each for each in documents if way in {each.way, "total"}]
        taxes = {f"VAT {n} %": sum(it.vat for it in own if it.percent == n) for n in (19, 7)}
        total = sum(each.total for each in own)
        expected = taxes | {"EUR": total, "net": total - sum(taxes.values())}
        assert {key: summary["revenue", way][key] for key in expected} == expected, way
    rows = [(it["number"], it["payment"], it["EUR"] - it["given back"]) for it in sheets["sales"]]
    assert sorted(rows) == [(each.number, each.way, each.total) for each in documents]


def check_kiosks_books(month, sheets, summary):
    totals = defaultdict(Decimal)
    for each in month.documents:
        totals[each.way] += each.total if each.month == month.name else 0
    assert euros(summary, "member")["members' bills"] == totals["member"]
    assert [(it["member"], it["to bill"]) for it in sheets["members"]] == [
        ("Eva Kern", totals["member"])
    ]

    cards = euros(summary, "prepaid card")
    on_card = Decimal(month.mill.ask("kiosk cards")["on_cards"]) / 10**6
    assert cards["closing balance"] == sheets["prepaid cards"][-1]["owed"] == on_card
    paid_earlier = cards.get("counted in another month", 0)
    assert cards["opening balance"] - on_card == totals["prepaid card"] + paid_earlier

    bank = euros(summary, "bank card")
    sums = [bank[f"of which {each}"] for each in ("captures", "refunds", "disputes")]
    assert sums == [3 * TOLL, Decimal("-0.40"), -TOLL]
    kept = Decimal(sum(each.kept for each in month.mill.stripe.payments.values())) / 100
    assert bank["received at Stripe"] == kept + Decimal("1.10") == totals["bank card"]
    assert sum(each["amount"] for each in sheets["Stripe"]) == totals["bank card"]


def check_statement(month, summary):
    facts = month.town.facts(f"ledger statement street --month {month.name} --time-zone UTC")
    sellers = [each for each in facts["accounts"] if each["kind"] == "seller"]
    columns = ("opening", "earnings", "cash_outs", "closing")
    opening, earnings, cash_outs, closing = (
        Decimal(sum(each[name] for each in sellers)) / 10**6 for name in columns
    )
    town = euros(summary, "town")
    assert town["revenue"] + town.get("rounding", 0) == town["earnings on the ledger"] == earnings
    assert (town["opening balance"], town["closing balance"]) == (opening, closing)
    assert -town["cash-outs"] == cash_outs == 1


def change(file, statement):
    with closing(sqlite3.connect(file)) as database, database:
        assert database.execute(statement).rowcount == 1


def check_planted_differences(month):
    """Each of the four books gets an error."""
    mill, own = month.mill, [each for each in month.documents if each.month == month.name]
    town, member, card = (
        [each.number for each in own if each.way == way and each.total > 0][-1] for way in WAYS[:3]
    )
    mill.stop()
    kiosk, book = "mill/data/kiosk/journal.db", "mill/data/kiosk/receipts/issued.db"
    change(book, f"UPDATE document SET total = total - 20000 WHERE number = {card}")
    change(
        kiosk,
        "UPDATE member_charge SET cost = cost + 30000"
        " WHERE rowid = (SELECT max(rowid) FROM member_charge)",
    )
    mill.stripe.latest.received -= 1
    change(book, f"UPDATE document SET total = total - 40000 WHERE number = {town}")

    _, summary = close(month, exit_code=6)
    named = {key: row["EUR"] * 100 for key, row in summary.items() if "difference:" in str(key)}
    assert (named["prepaid card", f"difference: receipt {card}"], len(named)) == (-248, 5), named
    assert named["member", f"difference: receipt {member}"] == 3
    assert named["bank card", f"difference: receipt {own[-1].number}"] == -1
    assert named["town", f"difference: receipt {town}"] > 3


@pytest.mark.slow
@pytest.mark.timeout(600)
def test_workbook_equals_an_independent_calculation_and_the_statement_and_names_errors(month):
    month.play()
    change(
        "mill/data/journal.db",
        "INSERT INTO site_event VALUES (NULL, NULL, "
        f"{int(month.start.timestamp()) + 86_400}000000, 'unsold', '', '2', '', '', NULL, '', '',"
        " '', 90000, 0, 0)",
    )
    sheets, summary = close(month)
    assert (month.name, "everything agrees") in summary
    check_revenue([each for each in month.documents if each.month == month.name], sheets, summary)
    check_kiosks_books(month, sheets, summary)
    check_statement(month, summary)
    assert (
        summary["energy", "unsold"]["kWh"] == sum(it["kWh"] for it in sheets["unsold energy"]) >= 90
    )
    for neighbour in (month.documents[0].month, month.documents[-1].month):
        close(month, name=neighbour)

    check_planted_differences(month)

    month.mill.stripe.is_offline = True
    _, summary = close(month, exit_code=3, name=month.documents[-1].month)
    assert "Stripe" in summary["bank card", "not checked"]["explanation"]
