"""Pacing: how far a seller goes before it is paid, at the edges."""

import pytest
from msgspec import structs

from tangleway.negotiation import (
    Bill,
    Chunk,
    DialogueState,
    Element,
    ElementKind,
    Instant,
    Reading,
    Service,
    StopReason,
    Tariff,
)
from tangleway.negotiation.bill import CHUNKS_MAX
from tangleway.negotiation.exposure import UnpaidWindow, price_jump
from tests.support.dialogues.cast import HOLD_UNTIL_US, NOW_US, TERMS, chunks, reading, seller

NOW = Instant(NOW_US, 0)


def after(*readings: Reading) -> DialogueState:
    """Return the memory of a seller that has taken these readings."""
    memory = seller().memory
    memory.terms, memory.hold_until_us = TERMS, HOLD_UNTIL_US
    for each in readings:
        UnpaidWindow(memory).add_reading(each)
    return memory


def test_nothing_counts_as_delivered_or_unpaid_at_the_first_meter_reading() -> None:
    memory = after(reading(0, 0))
    assert (memory.delivered, memory.ahead, memory.unpaid_max) == (0, 0, 0)
    assert memory.first == memory.latest == reading(0, 0)


def test_cost_forecast_adds_two_reading_intervals_at_rated_power() -> None:
    """30 s at 12 kW are 100 Wh; the car took 50."""
    memory = after(reading(0, 0), reading(50, 30))
    assert memory.delivered == 50 * 400
    assert memory.ahead == (50 + 2 * 100) * 400


def test_long_gap_between_readings_is_not_extrapolated_into_the_cost_forecast() -> None:
    memory = after(reading(0, 0), reading(3_000, 900))
    assert memory.ahead == memory.delivered == 3_000 * 400


def test_cost_forecast_assumes_full_power_after_an_idle_interval() -> None:
    memory = after(reading(0, 0), reading(0, 0, idle_s=30))
    assert memory.ahead == 2 * 100 * 400


def test_cost_forecast_includes_overstay_that_may_begin_before_the_next_reading() -> None:
    stay = structs.replace(
        TERMS,
        service=Service.PARK,
        tariff=Tariff(
            elements=(
                Element(kind=ElementKind.TIME, price=3_600, step=60),
                Element(kind=ElementKind.PARKING_TIME, price=7_200, step=60),
            )
        ),
        limits=structs.replace(TERMS.limits, time_s_max=1_200, energy_wh_max=0),
    )
    memory = seller().memory
    memory.terms = stay
    for time_s in (0, 1_140, 1_169):
        UnpaidWindow(memory).add_reading(reading(0, time_s))
    assert (memory.delivered, memory.ahead) == (1_200, 1_260 + 120)
    memory.latest = reading(0, 1_000)
    UnpaidWindow(memory).add_reading(reading(0, 1_020))
    assert memory.ahead == 1_080


@pytest.mark.parametrize(("wh", "waits"), [(0, False), (400, False), (401, True)])
def test_seller_waits_for_payment_if_unpaid_plus_forecast_cost_exceeds_one_instalment(
    wh: int, waits: bool
) -> None:
    """With 600 Wh ahead and a slice of 1,000, 400 may be unpaid; nothing unpaid never waits."""
    memory = after(reading(0, 0), reading(wh, 90))
    assert memory.ahead - memory.delivered == 600 * 400
    assert UnpaidWindow(memory).must_wait is waits


def test_delivery_starts_even_if_one_metering_interval_costs_more_than_an_instalment() -> None:
    """A slice that is too small makes delivery stutter, it does not stop it."""
    memory = after(reading(0, 0), reading(0, 300))
    assert memory.ahead > TERMS.slice_amount
    assert not UnpaidWindow(memory).must_wait


def test_delivery_stops_when_the_bill_has_room_for_only_one_more_entry() -> None:
    memory = after(reading(0, 0), reading(10, 30))
    nothing = chunks(reading(0, 0), reading(0, 0))
    memory.bill = Bill(chunks=nothing * (CHUNKS_MAX - 2))
    memory.vouched = len(memory.bill.chunks)
    assert UnpaidWindow(memory).is_chunk_due(NOW)
    assert UnpaidWindow(memory).why_stop(NOW) is None
    memory.bill = Bill(chunks=nothing * (CHUNKS_MAX - 1))
    memory.vouched = len(memory.bill.chunks)
    assert not UnpaidWindow(memory).is_chunk_due(NOW)
    assert UnpaidWindow(memory).why_stop(NOW) == (StopReason.TIME, "the bill is full")


def test_delivery_stops_and_the_voucher_is_submitted_before_the_hold_expires() -> None:
    memory = after(reading(0, 0))
    assert UnpaidWindow(memory).stop_at_us == HOLD_UNTIL_US - 30_000_000
    assert UnpaidWindow(memory).collect_at_us == HOLD_UNTIL_US - 10_000_000


def test_unpaid_amount_is_zero_if_vouchers_exceed_the_delivery() -> None:
    memory = after(reading(0, 0))
    memory.bill = Bill(chunks=chunks(reading(0, 0), reading(500, 150)))
    memory.vouched = 1
    assert UnpaidWindow(memory).unpaid == 0


@pytest.mark.parametrize("second_s", [0, 1])
def test_unpaid_parking_time_accrues_even_after_two_readings_in_quick_succession(
    second_s: int,
) -> None:
    price = Tariff(elements=(Element(kind=ElementKind.TIME, price=3_600),))
    stay = structs.replace(TERMS, service=Service.PARK, tariff=price, slice_amount=100)
    memory = seller().memory
    memory.terms, memory.hold_until_us = stay, HOLD_UNTIL_US
    memory.bill = Bill(chunks=(Chunk(start=reading(0, 0), end=reading(0, 0), cost=0),))
    for time_s in (0, second_s, *range(10, 90, 10)):
        UnpaidWindow(memory).add_reading(reading(0, time_s))
    assert memory.delivered == 80
    assert UnpaidWindow(memory).unpaid >= 70
    assert not UnpaidWindow(memory).must_wait, "the slice of 100 is not used up yet"
    UnpaidWindow(memory).add_reading(reading(0, 90))
    assert UnpaidWindow(memory).must_wait


@pytest.mark.parametrize(
    ("element", "jump"),
    [
        (Element(kind=ElementKind.TIME, price=3_600), 0),
        (Element(kind=ElementKind.TIME, price=3_600, step=600), 600),
        (Element(kind=ElementKind.FLAT, price=70, from_s=1_200), 70),
        (Element(kind=ElementKind.FLAT, price=70, from_s=1_800), 0),
    ],
)
def test_extra_credit_for_a_sudden_cost_rise_is_one_billing_step_or_a_flat_fee_now_due(
    element, jump
):
    memory = after(reading(0, 0), reading(0, 1_500))
    memory.terms = structs.replace(TERMS, tariff=Tariff(elements=(element,)))
    assert price_jump(memory) == jump
