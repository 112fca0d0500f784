"""A customer's receipt adds up to the cent."""

import msgspec
import pytest
from hypothesis import given, strategies as st

from ledger_core import TOKENS, Currency
from tangleway.negotiation import Element, ElementKind, Tariff
from tangleway.records import RecordSettings, TaxSettings, sales_receipt
from tangleway.records.errors import RecordSettingsError
from tests.support.records.sold import SETTINGS, reading, sold

EURO = Currency("EUR")
UTILITY = RecordSettings(
    operator="Stadtwerke Mühlbach GmbH",
    address="Am Wehr 1, 12345 Mühlbach",
    time_zone="Europe/Berlin",
    taxes=(TaxSettings(name="USt.", percentage="19", account_number="DE123456789"),),
)


def charged(energy_wh, *, price=500_000, **tariff):
    elements = (Element(kind=ElementKind.ENERGY, price=price),)
    readings = (reading(0), reading(3_600, energy_wh=energy_wh, time_s=3_600))
    return sold(readings=readings, tariff=Tariff(elements=elements, **tariff))


def rows(receipt):
    return [(line.kind, line.quantity, line.price, line.amount) for line in receipt.lines]


def test_receipt_has_seller_address_tax_number_lines_and_vat():
    receipt = sales_receipt(charged(8_501), UTILITY, EURO)
    assert (receipt.seller, receipt.address, receipt.tax_numbers) == (
        "Stadtwerke Mühlbach GmbH",
        ("Am Wehr 1", "12345 Mühlbach"),
        ("DE123456789",),
    )
    assert receipt.started.isoformat() == "2027-01-01T10:00:00+01:00"
    assert rows(receipt) == [("energy", 8_501, 500_000, 4_250_000)]
    assert (receipt.total, receipt.taxes[0].amount, receipt.net) == (4_250_000, 680_000, 3_570_000)


def test_receipt_shows_the_sites_address_if_the_seller_has_set_none():
    assert sales_receipt(sold(), SETTINGS, EURO).address == ("Molenstraat 1", "6811 AA Arnhem")


def test_adjustment_to_the_minimum_or_maximum_price_is_a_separate_receipt_line():
    least = sales_receipt(charged(100, minimum=180_000), None, EURO)
    assert rows(least) == [("energy", 100, 500_000, 50_000), ("minimum", 0, 0, 130_000)]
    most = sales_receipt(charged(8_000, maximum=3_000_000), None, EURO)
    assert rows(most)[1] == ("reduction", 0, 0, -1_000_000)


def test_returned_prepayment_is_not_listed_as_a_refund():
    session = msgspec.structs.replace(charged(100, minimum=180_000), credited=130_000)
    assert rows(sales_receipt(session, None, EURO)) == [("energy", 100, 500_000, 50_000)]


def test_visitors_receipt_excludes_an_old_debt_that_the_kiosk_paid_with_the_same_payment():
    receipt = sales_receipt(sold(), None, TOKENS, old_debt=200_000)
    assert rows(receipt)[-1] == ("flat", 0, 0, 300_000)
    assert receipt.total == sold().paid - 200_000


@pytest.mark.heavy
@given(st.integers(0, 100), st.integers(0, 100), st.sampled_from([EURO, TOKENS]))
def test_receipt_lines_add_up_to_the_total_and_the_tax_matches_it_after_any_refund(
    paid_percent, refunded_percent, currency
):
    paid = sold().paid * paid_percent // 100
    session = sold(paid=paid, credited=paid * refunded_percent // 100)
    receipt = sales_receipt(session, UTILITY, currency)
    assert sum(line.amount for line in receipt.lines) == receipt.total
    assert receipt.total == currency.round(paid - session.credited)
    assert all(each.amount % currency.step == 0 for each in (*receipt.lines, *receipt.taxes))
    assert abs(receipt.taxes[0].amount - receipt.total * 19 / 119) <= currency.step / 2


def test_exports_take_the_currency_of_the_network():
    settings = msgspec.structs.replace(UTILITY, country_code="DE", party_id="SWM")
    complete = settings.for_partners(EURO)
    assert (complete.currency, complete.token_price) == ("EUR", "1")
    with pytest.raises(RecordSettingsError, match="the key currency is missing"):
        settings.for_partners(TOKENS)
    with pytest.raises(RecordSettingsError, match="leave out token_price"):
        SETTINGS.for_partners(EURO)
