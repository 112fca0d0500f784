"""Documents and ended sales for the tests of accounts."""

import datetime as dt

from ledger_core import Currency
from tangleway.negotiation import DialogueState, Role, Service
from tangleway.records import RecordSettings, TaxSettings, sales_receipt
from tangleway.runtime.accounts import (
    SaleDocument,
)
from tangleway.runtime.journal.journal import Entry
from tests.support.records.sold import sold

EURO = Currency("EUR")
NOW = dt.datetime(2027, 3, 1, tzinfo=dt.UTC)


def draft(sale: str, percentage: str = "19") -> SaleDocument:
    taxes = (TaxSettings(percentage=percentage, account_number="DE1"),)
    seller = RecordSettings(
        operator="Łódź <b>", address="Lane 1, Town", time_zone="Europe/Berlin", taxes=taxes
    )
    content = sales_receipt(sold(), seller, EURO)
    return SaleDocument(sale=sale, sessions=("0a" * 16, sale), content=content, dated=content.ended)


def taxed(percentage):
    return RecordSettings(operator="Mill", taxes=(TaxSettings(percentage=percentage),))


COST = sold().bill.total


def charge(*, at_us=500, advance=0, credited=0, number=1):
    """Return the journal's entry and the state of a charge that has earned `COST`."""
    session, paid = sold(), COST + advance
    state = DialogueState(
        role=Role.SELLER,
        dialogue=number.to_bytes(16),
        partner=b"",
        service=Service.CHARGE,
        network=7,
        terms=session.terms,
        bill=session.bill,
        delivered=COST,
        paid=paid,
        credited=credited,
    )
    entry = Entry(
        dialogue=state.dialogue.hex(),
        role="seller",
        service="charge",
        partner="aa",
        state="settled",
        ended=True,
        agreed={"place": "mill-1"},
        quantity=5_001,
        billed=COST,
        paid=paid,
        snapshot=state.encode(),
        opened_at_us=1,
        changed_at_us=at_us,
    )
    return entry, state
