"""Exports and bills add up documents; other money has rows of its own."""

import datetime as dt
from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from ledger_core import Currency
from tangleway.accounting.movements import movements_of
from tangleway.accounting.sales_accounts import AccountTables
from tangleway.accounting.sales_files import SalesFiles
from tangleway.accounting.sold_sessions import Days, StoredSale
from tangleway.negotiation import Service
from tangleway.records import RecordSettings, TaxSettings, sales_receipt
from tangleway.runtime.accounts import BookedSale, PaidRefund, ReceiptBook, SaleDocument, SaleOrigin
from tests.support.records.sold import sold

EURO = Currency("EUR")
SELLER = RecordSettings(operator="Mill", taxes=(TaxSettings(percentage="19"),))
APRIL = dt.datetime(2027, 4, 1, tzinfo=dt.UTC)
APRIL_US = int(APRIL.timestamp()) * 10**6


class Journal(list):
    days = Days(zone=dt.UTC)


def accounts(folder, *, refund=None, credited=0, is_lost=False):
    """Anna's charge of 1.26 € ends in March. It is paid in April, with the kiosk's debt."""
    book, content = (
        ReceiptBook(folder),
        sales_receipt(replace(sold(), paid=1_260_000), SELLER, EURO),
    )
    dated = APRIL - dt.timedelta(seconds=1)
    receipt = SaleDocument(sale="s", sessions=("ab",), content=content, dated=dated, member="Anna")
    book.issue(receipt, refunded=credited, at=APRIL)
    sale = BookedSale("ab", Service.CHARGE, None, "", 0, APRIL_US, 63, 4_471_000, refund)
    sale = sale._replace(paid=0, is_lost=True) if is_lost else sale
    origin, files = SaleOrigin("mill", "pilot", EURO), SalesFiles(Path(), Path())
    journal = Journal([StoredSale(sale, origin, files, SimpleNamespace(owed=3_210_000))])
    return AccountTables(movements_of(journal, has_folders=False, books=[book]), SELLER)


def lines(table, *columns):
    return [" ".join(str(row[table.head.index(each)]) for each in columns) for row in table.rows]


def test_debt_collected_for_another_account_gets_its_own_row_and_is_billed_to_no_member(tmp_path):
    tables = accounts(tmp_path)

    assert lines(tables.sales_table(), "kind", "EUR") == ["debt 3.21", "sale 1.26"]
    assert lines(tables.totals_table("member"), "month", "to bill") == ["2027-03 1.26"]
    assert lines(tables.totals_table("month"), "month", "EUR", "VAT 19 %") == [
        "2027-03 1.26 0.20",
        "debt 2027-03 3.21 0.00",
        "rounding 2027-03 0.00 ",
    ]


def test_refund_lowers_a_bill_only_by_the_amount_of_its_credit_note(tmp_path):
    everything = PaidRefund(at_us=APRIL_US, amount=4_471_000)
    for credited, bills in ((0, ["1.26"]), (1_260_000, ["1.26", "-1.26"])):
        tables = accounts(tmp_path, refund=everything, credited=credited)

        assert lines(tables.totals_table("member"), "to bill") == bills
        rows = lines(tables.sales_table(), "kind", "given back")
        assert rows[2:] == ["refund 1.26", "difference 3.21"]


def test_sale_whose_payment_was_lost_stays_in_the_totals_and_is_offset_by_a_separate_row(tmp_path):
    totals = accounts(tmp_path, is_lost=True).totals_table("month")
    assert lines(totals, "month", "EUR", "given back") == [
        "2027-03 1.26 0.00",
        "lost 2027-03 0.00 1.26",
        "rounding 2027-03 0.00 0.00",
    ]


@pytest.mark.parametrize(
    ("facts", "way"),
    [
        ({}, "town"),
        ({"site": "mill"}, "prepaid card"),
        ({"site": "mill", "payment_id": "pi_1", "card": "Visa"}, "bank card"),
        ({"site": "mill", "member": "Anna", "card": "on account"}, "member"),
        ({"site": "mill", "card": "on account"}, "member"),
    ],
)
def test_sale_and_its_refund_say_how_they_were_paid(tmp_path, facts, way):
    content = sales_receipt(replace(sold(), paid=1_260_000), SELLER, EURO)
    receipt = SaleDocument(sale="s", sessions=("ab",), content=content, dated=APRIL, **facts)
    (book := ReceiptBook(tmp_path)).issue(receipt, refunded=260_000, at=APRIL)
    refund = PaidRefund(at_us=APRIL_US, amount=260_000)
    sale = BookedSale("ab", Service.CHARGE, None, "", 0, APRIL_US, 63, 1_260_000, refund)
    origin, files = SaleOrigin("mill", "pilot", EURO), SalesFiles(Path(), Path())
    journal = Journal([StoredSale(sale, origin, files, None)])
    tables = AccountTables(movements_of(journal, has_folders=False, books=[book]), SELLER)

    assert lines(tables.sales_table(), "kind", "payment") == [f"sale {way}", f"refund {way}"]
    totals = lines(tables.totals_table("payment"), "payment", "EUR", "given back")
    assert totals == [f"{way} 1.26 0.26", "rounding 0.00 0.00"]
