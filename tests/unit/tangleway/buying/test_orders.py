"""What is left of an interrupted order, what money pays for, and how prices are told."""

import itertools

import pytest

from tangleway.buying import PurchaseOrder, price_lines
from tangleway.buying.orders import LEAVING_S, affordable_wh
from tangleway.buying.purchase import power_of, standstill_us
from tangleway.negotiation import (
    Bill,
    Element,
    ElementKind,
    Limits,
    Reading,
    Service,
    Tariff,
    Terms,
)
from tangleway.negotiation.bill import next_chunk

MINUTE_US = 60_000_000
TARIFF = Tariff(
    elements=(
        Element(kind=ElementKind.FLAT, price=250_000),
        Element(kind=ElementKind.ENERGY, price=400_000),
    )
)


def terms_for(amount_max: int) -> Terms:
    """Return the terms of a charge that ends with its money. [base units]"""
    return Terms(
        dialogue=bytes(16),
        service=Service.CHARGE,
        network=7,
        buyer=bytes(32),
        seller=bytes(32),
        place="2",
        tariff=TARIFF,
        limits=Limits(power_w_max=11_000, energy_wh_max=100_000, amount_max=amount_max),
        slice_amount=1,
        start_by_us=0,
        hold_until_us=0,
    )


@pytest.mark.parametrize(
    ("energy_wh", "at_most", "got_wh", "paid", "left"),
    [
        (10_000, 6_000_000, 4_000, 1_850_000, (6_000, 4_150_000)),
        (10_000, None, 10_000, 4_250_000, None),
        (None, 6_000_000, 9_000, 6_000_000, None),
        (None, None, 9_000, 6_000_000, (None, None)),
    ],
)
def test_resumed_order_deducts_energy_received_and_money_paid(
    energy_wh: int | None,
    at_most: int | None,
    got_wh: int,
    paid: int,
    left: tuple[int | None, int | None] | None,
) -> None:
    order = PurchaseOrder(seller="mill", energy_wh=energy_wh, at_most=at_most)
    rest = order.less(energy_wh=got_wh, paid=paid, passed_s=60)
    assert (rest and (rest.energy_wh, rest.at_most)) == left


@pytest.mark.parametrize(("stood_us", "left_s"), [(MINUTE_US, 3_540), (90 * MINUTE_US, LEAVING_S)])
def test_resumed_parking_order_covers_the_remaining_time_but_at_least_a_minute(
    stood_us: int, left_s: int
) -> None:
    order = PurchaseOrder(seller="garage", time_s=3_600)
    rest = order.less(energy_wh=0, paid=0, passed_s=stood_us // 1_000_000)
    assert rest is not None
    assert rest.time_s == left_s


def test_affordable_energy_is_exact_and_capped_by_the_order() -> None:
    energy_wh = affordable_wh(terms_for(6_000_000), 100_000)
    assert energy_wh == 14_375
    assert affordable_wh(terms_for(6_000_000), 10_000) == 10_000
    assert affordable_wh(terms_for(100_000), 10_000) == 0


def test_tariff_is_formatted_as_readable_price_lines() -> None:
    assert price_lines(TARIFF) == ("0.25 to start", "0.40 a kWh")
    assert price_lines(Tariff(elements=(Element(kind=ElementKind.ENERGY, price=0),))) == ("free",)


def test_power_and_idle_time_are_derived_from_the_bills_readings() -> None:
    """So a car that draws nothing is detected, however late messages come."""
    bill, terms = Bill(), terms_for(6_000_000)
    registers = [(0, 0), (1, 180), (2, 360), (3, 360), (4, 360)]
    for (from_min, from_wh), (until_min, until_wh) in itertools.pairwise(registers):
        start = Reading(at_us=from_min * MINUTE_US, energy_wh=from_wh, time_s=60 * from_min)
        end = Reading(at_us=until_min * MINUTE_US, energy_wh=until_wh, time_s=60 * until_min)
        bill = bill.plus(next_chunk(terms, bill, start=start, end=end))
        if until_min == 2:
            assert (power_of(bill), standstill_us(bill)) == (10_800, 0)
    assert (power_of(bill), standstill_us(bill)) == (0, 2 * MINUTE_US)
    assert standstill_us(bill, since_us=3 * MINUTE_US) == MINUTE_US
