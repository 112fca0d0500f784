"""What a sale counts for, and whose it is."""

import pytest
from msgspec.structs import replace

from ledger_core import Currency
from tangleway.negotiation import Element, ElementKind, Schedule, Service, Tariff
from tangleway.runtime.accounts.rules import (
    PERIOD_NOTE,
    PaidRefund,
    SellerAccounts,
    SellerPeriod,
    energy_cost_of,
    is_free_sale,
    save_period,
    stay_of,
)
from tangleway.runtime.errors import JournalDamagedError
from tangleway.runtime.journal.memory_journal import MemoryJournal
from tests.support.records.sold import STARTED_US, sold
from tests.unit.tangleway.runtime.accounts.samples import COST, charge

MILL = SellerPeriod(since_us=100, name="mill", key=b"s" * 32, network="yard", network_number=7)
RENAMED = replace(MILL, since_us=200, name="weir", key=b"w" * 32, currency="EUR")
JOINED = replace(RENAMED, since_us=300, network="town", network_number=8, own_network="yard")
MOVED = replace(JOINED, since_us=400, network="city", network_number=9)


@pytest.mark.parametrize(
    ("credited", "is_open", "returned", "refund"),
    [
        (0, False, 0, None),
        (0, True, 100, None),
        (60, True, 60, None),
        (100, False, 100, None),
        (130, False, 100, PaidRefund(at_us=500, amount=30)),
    ],
)
def test_money_paid_back_counts_as_a_refund_only_beyond_the_unused_prepayment(
    *, credited, is_open, returned, refund
):
    entry, state = charge(advance=100, credited=credited)
    sale = SellerAccounts([], {}, {entry.dialogue} if is_open else set()).booked(entry, state)
    assert (sale.paid, sale.advance, sale.refund) == (COST + 100 - returned, returned, refund)


@pytest.mark.parametrize(
    ("service", "stay_s", "cost"), [(Service.CHARGE, 1_500, 5_001 * 400_000), (Service.PARK, 0, 0)]
)
def test_plugged_in_time_and_energy_cost_are_computed_for_charging_but_zero_for_parking(
    service, stay_s, cost
):
    session = sold(service)
    assert stay_of(service, session.bill) == stay_s
    assert (energy_cost_of(session.terms, session.bill), energy_cost_of(None, session.bill)) == (
        cost,
        0,
    )


@pytest.mark.parametrize(
    "change",
    [{}, {"quantity": 0}, {"paid": 1}, {"billed": 1}, {"state": "unpaid"}, {"service": "toll"}],
)
def test_sale_is_free_only_if_something_was_delivered_and_nothing_billed(change):
    free = replace(charge()[0], quantity=1, paid=0, billed=0)
    assert is_free_sale(replace(free, **change)) == (not change)


@pytest.mark.parametrize(
    ("ended_us", "terms", "origin", "is_current"),
    [
        (99, {}, ("mill", "yard", "EUR", "town"), True),
        (99, {"network": 6, "seller": b"x" * 32}, ("78787878", "number 6", None, ""), False),
        (100, {"seller": b"x" * 32}, ("mill", "yard", "EUR", "town"), True),
        (200, {}, ("weir", "yard", "EUR", "town"), True),
        (300, {"network": 8}, ("weir", "town", "EUR", ""), False),
        (400, {}, ("weir", "yard", "EUR", "city"), True),
        (400, {"network": 9}, ("weir", "city", "EUR", ""), True),
    ],
)
def test_sale_is_booked_under_the_seller_name_and_network_in_force_when_it_ended(
    *, ended_us, terms, origin, is_current
):
    accounts = SellerAccounts([MILL, RENAMED, JOINED, MOVED], {}, frozenset())
    terms, (seller, network, currency, counts_with) = replace(sold().terms, **terms), origin
    assert accounts.origin(ended_us, terms) == (seller, network, Currency(currency), counts_with)
    assert accounts.is_current(ended_us, terms) == is_current


def test_sales_paid_in_tokens_stay_in_tokens_after_the_seller_joins_a_euro_network():
    assert SellerAccounts([MILL, JOINED], {}, frozenset()).origin(100).currency == Currency()


async def test_history_of_seller_name_and_network_gets_a_new_entry_only_if_they_change():
    journal = MemoryJournal()
    for period in (MILL, RENAMED, replace(RENAMED, since_us=250), JOINED):
        await save_period(journal, period)
    assert SellerAccounts.of(await journal.notes(PERIOD_NOTE)).periods == [MILL, RENAMED, JOINED]


def test_damaged_history_of_seller_name_and_network_raises_journal_damaged_error():
    with pytest.raises(JournalDamagedError, match="restore the journal"):
        SellerAccounts.of({f"{PERIOD_NOTE}0": b"{"})


def test_sales_in_an_earlier_currency_do_not_count_as_current():
    crowns = replace(RENAMED, since_us=300, currency="NOK")
    accounts = SellerAccounts([RENAMED, crowns], {}, frozenset())
    assert [accounts.is_current(at_us) for at_us in (199, 299, 300)] == [False, False, True]


def test_sale_with_another_network_id_is_booked_to_the_sites_network_if_it_runs_no_ledger():
    accounts = SellerAccounts([MILL], {}, frozenset())
    assert accounts.origin(100, replace(sold().terms, network=6)).network == "yard"


def test_energy_cost_uses_the_price_in_force_when_it_was_delivered():
    schedule = Schedule(starts_us=(STARTED_US, STARTED_US + 600 * 10**6), levels=(400, 100))
    energy = Element(kind=ElementKind.ENERGY, price=400, schedule=schedule)
    session = sold(tariff=Tariff(elements=(energy,)))
    assert energy_cost_of(session.terms, session.bill) == 2_500 * 400 + 2_501 * 100
