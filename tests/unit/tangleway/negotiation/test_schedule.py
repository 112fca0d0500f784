"""Energy whose price follows the clock: in bills, dialogues, receipts and OCPI records."""

from decimal import Decimal
from itertools import pairwise
from random import Random

import pytest
from msgspec.structs import replace

from ledger_core import TOKEN, Currency
from tangleway.negotiation import (
    Bill,
    Element,
    ElementKind,
    Meter,
    Phase,
    Schedule,
    SessionReceipt,
    SessionReceiptError,
    Tariff,
    paid_session,
)
from tangleway.negotiation.bill import next_chunk
from tangleway.records import charge_records, sales_receipt
from tests.support.dialogues import finished_sessions as finished
from tests.support.dialogues.cast import NOW_US, TERMS, reading
from tests.support.dialogues.scenes import delivering_buyer, delivering_seller
from tests.support.dialogues.transcript import Does, Receives, Waits
from tests.support.records.sold import SETTINGS, sold


def terms_with(prices):
    """Return terms with prices in cents, by the simulated second at which each begins."""
    starts_us = tuple(reading(0, at_s).at_us for at_s in prices)
    schedule = Schedule(starts_us=starts_us, levels=tuple(prices.values()))
    price = max(prices.values()) * TOKEN // 100
    energy = Element(kind=ElementKind.ENERGY, price=price, schedule=schedule)
    return replace(TERMS, tariff=Tariff(elements=(energy,)))


NIGHT = terms_with({0: 40, 600: 20, 1_200: 0, 1_800: 40})
ALL_PRICES = [reading(1_000 * step, 600 * step) for step in range(5)]


def bill_of(readings, terms=NIGHT):
    bill = Bill()
    for start, end in pairwise([readings[0], *readings]):
        bill = bill.plus(next_chunk(terms, bill, start=start, end=end))
    return bill


@pytest.mark.parametrize(
    ("values", "cents"),
    [
        ([(1_000, 600), (2_000, 1_200)], 60),
        ([(1_000, 601)], 20),
        ([(1_000, 600), (1_000, 2_000), (2_000, 2_400), (3_000, 3_000)], 80),
        ([(1_000, 2_400), (2_000, 2_400), (3_000, 2_400), (4_000, 3_000)], 40),
    ],
    ids=["read at the change", "in doubt", "reported late", "reported in several values"],
)
def test_energy_that_could_fall_on_either_side_of_a_price_change_gets_the_lower_price(
    values, cents
):
    assert bill_of([reading(0, 0), *(reading(*each) for each in values)]).total == cents * 10_000


def test_seller_ends_a_chunk_at_each_price_change_without_waiting_for_a_voucher():
    scene = delivering_seller()
    memory = scene.play.dialogue.memory
    memory.terms = terms_with({0: 40, 31: 20, 61: 40})
    for at_s in range(10, 100, 10):
        scene >>= Does("metered", reading(3 * at_s, at_s), final=at_s == 90)
    scene.played()
    assert memory.bill.total == 90 * 400 + 120 * 200 + 60 * 400


@pytest.mark.parametrize(("false_s", "phase"), [(0, Phase.OPEN), (3_600, Phase.CLOSING)])
def test_buyer_refuses_readings_falsely_dated_into_an_expensive_hour(false_s, phase):
    scene = delivering_buyer()
    memory = scene.play.dialogue.memory
    memory.terms, scene.play.dialogue.speed = terms_with({0: 10, 36_000: 90}), 60
    values = (reading(1, 1), reading(1_000, 400))
    dated = [replace(each, at_us=each.at_us + false_s * 10**6) for each in values]
    bill = bill_of([reading(0, 0), *dated], memory.terms)
    (
        scene >> Waits(7) >> Receives(Meter(index=1, chunks=bill.chunks[1:], total=bill.total))
    ).played()
    assert memory.phase is phase
    assert ("other hours" in memory.reason) is bool(false_s)


@pytest.mark.parametrize("seed", range(10))
def test_planned_price_is_the_average_of_the_cheapest_window(seed):
    random = Random(seed)
    cents = [random.randint(1, 50) for _ in range(24)]
    tariff = terms_with({60 * at: each for at, each in enumerate(cents)}).tariff
    planned = tariff.planned(NOW_US, lasts_us=3 * 10**6, ready_by_us=NOW_US + 13 * 10**6)
    cheapest = min(sum(cents[at : at + 3]) for at in range(11))
    assert planned.price(ElementKind.ENERGY) == round(cheapest * 10_000 / 3)


@pytest.mark.parametrize(
    ("starts_us", "levels"),
    [((), ()), ((1, 2), (1,)), ((2, 2), (1, 2)), ((1, 2), (0, 0)), (range(201), range(201))],
)
def test_empty_inconsistent_or_oversized_price_schedule_is_refused(starts_us, levels):
    with pytest.raises(ValueError, match="schedule"):
        Schedule(starts_us=starts_us, levels=levels)


def test_receipt_with_a_price_schedule_uses_format_3_and_cannot_be_downgraded():
    bill, hold = bill_of(ALL_PRICES), finished.hold_record(NIGHT)
    settle = finished.settle_record(hold, amount=bill.total, number=4, over=bill)
    frames = finished.conversation(NIGHT, finished.pieces(bill))
    receipt = SessionReceipt.of(frames, terms=NIGHT, ledger=finished.ledger_receipt(settle, hold))
    data = receipt.packed(frames).encode()

    assert data.startswith(b'{"format":"tangleway.session-receipt/3"')
    assert paid_session(SessionReceipt.parse(data)).bill.total == TOKEN
    with pytest.raises(SessionReceiptError, match="changed"):
        paid_session(SessionReceipt.parse(data.replace(b"receipt/3", b"receipt/2")))


def test_a_receipt_has_a_line_for_each_price():
    receipt = sales_receipt(sold(tariff=NIGHT.tariff, readings=ALL_PRICES), None, Currency("EUR"))
    lines = [(line.quantity, line.price, line.amount) for line in receipt.lines]
    assert lines == [(2_000, 400_000, 800_000), (1_000, 200_000, 200_000), (1_000, 0, 0)]


def test_ocpi_charging_periods_add_up_to_the_amount_paid():
    settings = replace(SETTINGS, taxes=(), token_price="1")
    (record,) = charge_records(sold(tariff=NIGHT.tariff, readings=ALL_PRICES), settings)
    prices = {
        each["id"]: each["elements"][0]["price_components"][0]["price"]
        for each in record["tariffs"]
    }
    total = sum(
        dimension["volume"] * prices[period["tariff_id"]]
        for period in record["charging_periods"]
        for dimension in period["dimensions"]
        if dimension["type"] == "ENERGY"
    )
    assert len(prices) == 3
    assert total == record["total_energy_cost"]["before_taxes"] == Decimal(1)
    assert not any("max_price" in each for each in record["tariffs"])
