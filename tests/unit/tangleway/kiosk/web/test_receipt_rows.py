"""A receipt's rows add up to its total, and each reduction says why."""

import datetime as dt

import pytest
from babel import Locale
from msgspec.structs import replace

from ledger_core import Currency
from tangleway.kiosk.offers.quotes import ShownPrice
from tangleway.kiosk.sales.saved_sales import ChargeSale
from tangleway.kiosk.web.languages import Wording
from tangleway.kiosk.web.receipt_rows import receipt_rows
from tangleway.negotiation import ElementKind, Service, Usage
from tangleway.negotiation.messages import CableGap
from tangleway.records import ReceiptLine, SalesReceipt
from tests.support.town.shops import tariff

EURO = Currency("EUR")
CENT = EURO.step
NOON = dt.datetime(2027, 1, 5, 12, tzinfo=dt.UTC)

PRICES = tariff(energy=40 * CENT, flat=50 * CENT)
QUOTE = ShownPrice(seller="mill", place="1", tariff=PRICES, at_most=8_000 * CENT)
SALE = ChargeSale(number="a", payer="card", quote=QUOTE, began_us=0)
GAP = CableGap(from_us=1, until_us=2, energy_wh=0, cost=0, waived=100 * CENT)

RECEIPT = SalesReceipt(
    number="a",
    seller="mill",
    address=(),
    tax_numbers=(),
    note="",
    service=Service.CHARGE,
    place="1",
    started=NOON,
    ended=NOON + dt.timedelta(hours=1),
    usage=Usage(energy_wh=10_000),
    currency=EURO,
    lines=(
        ReceiptLine(kind=ElementKind.ENERGY, quantity=10_000, price=40 * CENT, amount=400 * CENT),
        ReceiptLine(kind=ElementKind.FLAT, amount=50 * CENT),
        ReceiptLine(kind="reduction", amount=-100 * CENT),
    ),
    total=350 * CENT,
    taxes=(),
)


@pytest.mark.parametrize(
    ("changes", "cause"),
    [
        ({"gap": GAP}, "could not see your cable"),
        ({"shortfall": 100 * CENT}, "You pay nothing after your Stop"),
        ({"unpaid": 100 * CENT}, "Your bank has not paid this part"),
        ({"quote": replace(QUOTE, tariff=replace(PRICES, maximum=350 * CENT))}, "limited to 3.50"),
        ({}, "You pay no more than was reserved"),
    ],
)
def test_reduction_names_its_cause(changes: dict[str, object], cause: str) -> None:
    rows = receipt_rows(RECEIPT, [replace(SALE, **changes)], Wording(Locale("en"), EURO)).sums
    assert [(each.name, each.amount // CENT) for each in rows] == [
        ("Energy", 400),
        ("Fee", 50),
        ("Reduction", -100),
    ]
    assert cause in rows[-1].detail
