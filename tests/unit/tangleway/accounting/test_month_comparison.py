"""A month's receipts are compared with another book, sale by sale."""

import datetime as dt
from random import Random

import pytest

from ledger_core import Currency
from tangleway.accounting.month_end.card_matching import CardClaim, CardPayment, match_payments
from tangleway.accounting.month_end.comparison import Posting, compare, in_month
from tangleway.accounting.month_end.receipts import MonthReceipts
from tangleway.accounting.month_end.unsold_energy import unsold_energy
from tangleway.accounting.month_end.workbook import MonthWorkbook
from tangleway.accounting.movements import Movement
from tangleway.accounting.sales_accounts import AccountTables
from tangleway.accounting.sold_sessions import Days
from tangleway.negotiation import Service
from tangleway.records.listed_sales import PaymentWay
from tangleway.runtime.accounts import BookedSale, ReceiptBook, SaleOrigin

SECOND_US = 1_000_000


def now(amount, reason="", key="a"):
    return Posting(key, amount, True, f"receipt {key}", reason)


def then(amount):
    return now(amount)._replace(is_in_month=False)


@pytest.mark.parametrize(
    ("receipts", "book", "expected"),
    [
        ([now(50_000)], [now(50_000)], []),
        ([now(50_000)], [now(54_000)], [("rounding", 4_000)]),
        ([now(50_000)], [now(56_000)], [("", 6_000)]),
        ([now(50_000)], [then(20_000), now(31_000)], [("counted in another month", -19_000)]),
        ([then(50_000)], [now(50_000)], [("counted in another month", 50_000)]),
        ([now(50_000)], [then(30_000)], [("", -50_000)]),
        ([now(50_000)], [now(50_000), now(-50_000, "open")], [("open", -50_000)]),
        ([now(50_000), now(20_000, "debt")], [now(70_000)], [("debt", 20_000)]),
        ([now(50_000)], [now(50_000, key="b")], [("", -50_000), ("", 50_000)]),
    ],
)
def test_each_deviation_has_its_reason_and_all_add_up_to_the_other_book(receipts, book, expected):
    found = compare(receipts, book, rounded_to=Currency("EUR"))
    assert [(each.reason, each.amount) for each in found] == expected
    revenue = in_month([each for each in receipts if not each.reason])
    assert revenue + sum(each.amount for each in found) == in_month(book)


@pytest.mark.parametrize("seed", range(10))
def test_missing_booking_among_equal_tolls_leaves_only_its_own_sale_unmatched(seed):
    chance = Random(seed)
    ends_us = [each * 10 * SECOND_US for each in sorted(chance.sample(range(500), 60))]
    claims = [CardClaim(str(n), 250, at_us, at_us) for n, at_us in enumerate(ends_us)]
    del ends_us[lost := chance.randrange(60)]
    payments = [CardPayment(at_us + chance.randrange(4 * SECOND_US), "c", 250) for at_us in ends_us]
    keys = match_payments(claims, payments)
    assert [keys[each] for each in range(59)] == [str(n) for n in range(60) if n != lost]


def test_payments_of_one_parking_session_and_a_delayed_booking_find_their_receipts():
    hour_us = 3_600 * SECOND_US
    claims = [CardClaim("stay", 700, 0, 9 * hour_us), CardClaim("late", 300, hour_us, hour_us)]
    payments = [(2 * hour_us, "x", 300), (3 * hour_us, "y", 300), (9 * hour_us, "x", 400)]
    keys = match_payments(claims, [CardPayment(*each) for each in payments])
    assert keys == {0: "stay", 1: "late", 2: "stay"}


def test_payment_of_a_parked_car_is_no_revenue_before_its_receipt(tmp_path):
    euro, ended = Currency("EUR"), dt.datetime(2027, 3, 31, tzinfo=dt.UTC)
    sale = BookedSale("ab", Service.PARK, None, "", 0, 0, 3_600, 2_000_000)
    movement = Movement(sale, SaleOrigin("mill", "pilot", euro), ended, ended)
    days = Days(dt.date(2027, 3, 1), ended.date(), dt.UTC)
    receipts = MonthReceipts([movement], [ReceiptBook(tmp_path)], days=days, currency=euro)

    assert receipts.revenue(PaymentWay.TOWN) == []
    postings = receipts.postings(receipts.paid(PaymentWay.TOWN), [])
    [found] = compare(postings, [now(2_000_000, key="ab")])
    assert (found.reason, found.amount) == ("paid by cars that are still parked", 2_000_000)


@pytest.mark.parametrize(
    ("services", "expected"),
    [
        ("toll charge toll", {"of which for charging": 2, "of which for tolls": 4}),
        ("toll toll", {}),
    ],
)
def test_summary_splits_the_revenue_of_several_services(services, expected):
    euro, ended = Currency("EUR"), dt.datetime(2027, 3, 31, tzinfo=dt.UTC)
    origin, days = SaleOrigin("mill", "pilot", euro), Days(ended.date(), ended.date(), dt.UTC)
    movements = [
        Movement(
            BookedSale(str(n), Service(it), None, "", 0, 0, 1, 2_000_000), origin, ended, ended
        )
        for n, it in enumerate(services.split())
    ]
    receipts = MonthReceipts(movements, [], days=days, currency=euro)
    workbook = MonthWorkbook(AccountTables(movements), receipts, [], unsold=unsold_energy([], days))

    rows = workbook.sheets(title="mill")[0].rows
    assert {item: euros for _, item, euros, *_ in rows if "which for" in item} == expected
