"""A month is the sum of its receipts, and a line explains the difference to the ledger."""

import datetime as dt
import io

import openpyxl

from ledger_core import Currency
from tangleway.accounting.sales_accounts import AccountTables, Movement
from tangleway.basics.workbooks import SalesTable, csv_text, write_workbook
from tangleway.negotiation import Element, ElementKind, Reading, Schedule, Service, Tariff
from tangleway.records import RecordSettings, TaxSettings
from tangleway.runtime.accounts import BookedSale, PaidRefund, SaleOrigin
from tangleway.runtime.accounts.rules import energy_cost_of
from tests.support.records.sold import STARTED_US, sold

SELLER = RecordSettings(operator="Mill", taxes=(TaxSettings(percentage="19"),))
TERMS = sold(tariff=Tariff(elements=(Element(kind=ElementKind.ENERGY, price=385_000),))).terms


def sale(month, paid, *, is_refund=False):
    day = dt.datetime(2027, month, 9, tzinfo=dt.UTC)
    refund = PaidRefund(at_us=0, amount=paid) if is_refund else None
    booked = BookedSale("5" * 32, Service.CHARGE, TERMS, "b" * 64, 0, 0, 2_500, paid, refund)
    return Movement(booked, SaleOrigin("mill", "street", Currency("EUR")), day, day, is_refund)


SALES = [*[sale(1, 1_004_000)] * 3, *[sale(2, 1_005_000)] * 2, sale(2, 1_005_000, is_refund=True)]
TABLES = AccountTables(SALES, SELLER)


def lines(table):
    """Return the lines of a table without its last columns, which are the same in each."""
    return [line.removesuffix(",street,mill,EUR") for line in csv_text(table).splitlines()]


def test_each_month_gets_its_own_rounding_difference_row():
    assert lines(TABLES.totals_table("month")) == [
        "month,sales,kWh,hours,EUR,given back,net,VAT 19 %,network,seller,currency",
        "2027-01,3,7.500,0,3.00,0.00,2.52,0.48",
        "rounding 2027-01,,,,0.01,0.00,,",
        "2027-02,2,5.000,0,2.02,1.01,0.85,0.16",
        "rounding 2027-02,,,,-0.01,-0.01,,",
    ]


def test_totals_by_outlet_end_with_a_single_rounding_row():
    assert lines(TABLES.totals_table("outlet"))[1:] == [
        "mill-1,5,12.500,0,5.02,1.01,3.37,0.64",
        "rounding,,,,0.00,-0.01,,",
    ]
    assert not AccountTables([], SELLER).totals_table("day").rows


def test_charge_spanning_two_prices_shows_their_weighted_mean():
    hours = [STARTED_US + hour * 3_600_000_000 for hour in range(3)]
    night = Schedule(starts_us=tuple(hours[:2]), levels=(2, 1))
    tariff = Tariff(elements=(Element(kind=ElementKind.ENERGY, price=400_000, schedule=night),))
    readings = tuple(
        Reading(at_us=hours[hour], energy_wh=energy_wh, time_s=hour * 3_600)
        for hour, energy_wh in enumerate((0, 500, 2_500))
    )
    session, row = sold(readings=readings, tariff=tariff), sale(1, 600_000)
    cost = energy_cost_of(session.terms, session.bill)
    row = row._replace(sale=row.sale._replace(terms=session.terms, energy_cost=cost))

    assert ",2.500,0,0.00,0.24,0.00,0.60," in lines(AccountTables([row], SELLER).sales_table())[1]


def test_workbook_formats_money_with_two_decimals():
    file = io.BytesIO()
    write_workbook(file, [AccountTables(SALES[:1], SELLER).sales_table()])
    cells = [(cell.value, cell.number_format) for cell in openpyxl.load_workbook(file).active[2]]
    first = cells.index((0.385, "General"))
    assert cells[first + 1 : first + 3] == [(0, "0.00"), (1, "0.00")]


def test_text_in_a_workbook_never_becomes_a_formula_a_link_or_markup():
    texts = (
        "=1+1",
        "{=A1}",
        "https://example.org",
        "mailto:a@example.org",
        "007",
        "<r>&</r>",
        " a",
    )
    file = io.BytesIO()
    write_workbook(file, [SalesTable("texts", texts, [])])
    cells = openpyxl.load_workbook(file).active[1]
    assert tuple(cell.value for cell in cells) == texts
    assert {(cell.data_type, cell.hyperlink) for cell in cells} == {("s", None)}
