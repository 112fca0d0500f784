"""Bills and tariffs: one bill on both sides however it is cut, which only grows."""

from fractions import Fraction
from itertools import pairwise
from typing import Any

import msgspec
import pytest
from hypothesis import assume, given, strategies as st

from tangleway.negotiation import (
    Bill,
    Chunk,
    Element,
    ElementKind,
    ImplausibleError,
    Reading,
    Tariff,
    Terms,
    Usage,
)
from tangleway.negotiation.bill import check_chunk, check_step, extend, next_chunk
from tests.support.dialogues.cast import TERMS

POWER_W = TERMS.limits.power_w_max

COUNTED = (ElementKind.ENERGY, ElementKind.MESSAGES, ElementKind.CAPACITY)
"""What is billed by how much there is, whenever it comes."""

prices = st.one_of(st.integers(0, 10), st.integers(0, 10**9))
elements = st.builds(
    Element,
    kind=st.sampled_from(ElementKind),
    price=prices,
    step=st.sampled_from([1, 7, 60, 1_000]),
)


@st.composite
def bands(draw: st.DrawFn) -> Element:
    """Draw a price that holds from and until a length of time."""
    kind = draw(st.sampled_from([kind for kind in ElementKind if kind not in COUNTED]))
    begins_s, length_s = draw(st.integers(0, 5_000)), draw(st.integers(1, 5_000))
    changes: dict[str, Any] = {"from_s": begins_s} if draw(st.booleans()) else {}
    if draw(st.booleans()):
        changes["until_s"] = begins_s + length_s
    if kind is ElementKind.TIME and draw(st.booleans()):
        changes["whole_stay"] = True
    step = draw(st.sampled_from([1, 7, 60, 1_000]))
    return Element(kind=kind, price=draw(prices), step=step, **changes)


@st.composite
def tariffs(draw: st.DrawFn) -> Tariff:
    minimum = draw(prices)
    maximum = draw(st.none() | st.integers(minimum, minimum + 10**9))
    some = draw(st.lists(elements | bands(), min_size=1, max_size=8))
    return Tariff(elements=tuple(some), minimum=minimum, maximum=maximum)


quantities = st.integers(0, 10**6)
usages = st.builds(
    Usage,
    energy_wh=quantities,
    time_s=quantities,
    idle_s=quantities,
    reserved_s=quantities,
    messages=quantities,
    capacity_wh=quantities,
)


@st.composite
def meters(draw: st.DrawFn) -> list[Reading]:
    """Draw what a real meter shows, at least twice."""
    readings = [Reading(at_us=draw(quantities), energy_wh=draw(quantities))]
    for _ in range(draw(st.integers(1, 12))):
        time_s, idle_s = draw(st.integers(0, 900)), draw(st.integers(0, 900))
        before = readings[-1]
        readings.append(
            Reading(
                at_us=before.at_us + draw(st.integers(0, 10**6)),
                energy_wh=before.energy_wh + draw(st.integers(0, POWER_W * time_s // 3600)),
                time_s=before.time_s + time_s,
                idle_s=before.idle_s + idle_s,
                reserved_s=before.reserved_s + draw(st.sampled_from([0, 0, 600])),
            )
        )
    return readings


def under(tariff: Tariff, amount_max: int) -> Terms:
    """Return terms with that tariff and limit."""
    limits = msgspec.structs.replace(TERMS.limits, amount_max=amount_max)
    return msgspec.structs.replace(TERMS, tariff=tariff, limits=limits, slice_amount=1)


agreements = st.builds(under, tariffs(), st.integers(1, 10**12))


def billed(terms: Terms, readings: list[Reading]) -> Bill:
    """Return the bill that a seller writes over these readings."""
    bill = Bill()
    for start, end in pairwise(readings):
        bill = bill.plus(next_chunk(terms, bill, start=start, end=end))
    return bill


@given(terms=agreements, readings=meters(), data=st.data())
def test_bill_total_does_not_depend_on_how_it_is_split_into_chunks(
    terms: Terms, readings: list[Reading], data: st.DataObject
) -> None:
    """Any choice of readings in between gives the same total, which is the cost of the whole."""
    kept = [reading for reading in readings[1:-1] if data.draw(st.booleans())]
    coarse = billed(terms, [readings[0], *kept, readings[-1]])
    fine = billed(terms, readings)
    whole = terms.tariff.cost(readings[-1].since(readings[0]))
    assert coarse.total == fine.total == min(whole, terms.limits.amount_max)
    assert coarse.usage == fine.usage == readings[-1].since(readings[0])


@given(terms=agreements, readings=meters())
def test_bill_total_never_falls_and_never_exceeds_the_agreed_maximum(
    terms: Terms, readings: list[Reading]
) -> None:
    bill = billed(terms, readings)
    totals = [bill.until(count).total for count in range(len(bill.chunks) + 1)]
    assert totals == sorted(totals)
    assert totals[-1] == bill.total <= terms.limits.amount_max
    assert all(chunk.cost >= 0 for chunk in bill.chunks)


@given(terms=agreements, readings=meters(), data=st.data())
def test_buyer_rebuilds_the_sellers_bill_from_overlapping_chunk_messages(
    terms: Terms, readings: list[Reading], data: st.DataObject
) -> None:
    bill, known = billed(terms, readings), Bill()
    while known != bill:
        index = data.draw(st.integers(0, len(known.chunks)))
        until = data.draw(st.integers(len(known.chunks) + 1, len(bill.chunks)))
        known = extend(terms, known, index=index, chunks=bill.chunks[index:until])
    assert extend(terms, known, index=0, chunks=bill.chunks) == bill


@given(terms=agreements, readings=meters(), data=st.data())
def test_bill_with_a_changed_or_missing_chunk_is_rejected(
    terms: Terms, readings: list[Reading], data: st.DataObject
) -> None:
    bill = billed(terms, readings)
    index = data.draw(st.integers(0, len(bill.chunks) - 1))
    old = bill.chunks[index]
    other = msgspec.structs.replace(old, cost=old.cost + data.draw(st.sampled_from([-1, 1])))
    altered = (*bill.chunks[:index], other, *bill.chunks[index + 1 :])
    with pytest.raises(ImplausibleError, match="a chunk of the bill has changed"):
        extend(terms, bill, index=0, chunks=altered)
    with pytest.raises(ImplausibleError, match="a chunk of the bill has changed"):
        extend(terms, bill, index=index, chunks=bill.chunks[index + 1 :])
    with pytest.raises(ImplausibleError, match="a chunk of the bill is missing"):
        extend(terms, bill.until(index), index=index + 1, chunks=bill.chunks[index + 1 :])


@given(terms=agreements, readings=meters(), data=st.data())
def test_chunk_whose_cost_differs_from_the_tariff_is_rejected(
    terms: Terms, readings: list[Reading], data: st.DataObject
) -> None:
    bill = billed(terms, readings)
    last = bill.chunks[-1]
    wrong = data.draw(st.integers(-(10**6), 10**6).filter(bool))
    forged = Chunk(start=last.start, end=last.end, cost=last.cost + wrong)
    with pytest.raises(ImplausibleError, match="by the tariff it should be"):
        check_chunk(terms, bill.until(len(bill.chunks) - 1), forged)


@given(tariff=tariffs(), usage=usages, more=usages)
def test_more_usage_never_costs_less(tariff: Tariff, usage: Usage, more: Usage) -> None:
    """A tariff is monotone in every quantity, and stays between its minimum and maximum."""
    total = Usage(
        energy_wh=usage.energy_wh + more.energy_wh,
        time_s=usage.time_s + more.time_s,
        idle_s=usage.idle_s + more.idle_s,
        reserved_s=usage.reserved_s + more.reserved_s,
        messages=usage.messages + more.messages,
        capacity_wh=usage.capacity_wh + more.capacity_wh,
    )
    assert tariff.cost(usage) <= tariff.cost(total)
    assert tariff.minimum <= tariff.cost(usage)
    assert tariff.maximum is None or tariff.cost(total) <= tariff.maximum


@given(element=elements, usage=usages)
def test_quantities_round_up_to_steps_and_money_rounds_down_to_base_units(
    element: Element, usage: Usage
) -> None:
    assume(element.kind is not ElementKind.FLAT)
    quantity, unit = {
        ElementKind.ENERGY: (usage.energy_wh, 1_000),
        ElementKind.TIME: (usage.time_s, 3_600),
        ElementKind.PARKING_TIME: (usage.idle_s, 3_600),
        ElementKind.RESERVATION: (usage.reserved_s, 3_600),
        ElementKind.MESSAGES: (usage.messages, 1_000),
        ElementKind.CAPACITY: (usage.capacity_wh, 1_000),
    }[element.kind]
    exact = Fraction(element.price * quantity, unit)
    most = Fraction(element.price * (quantity + element.step - 1), unit)
    assert exact - 1 < element.cost(usage) <= most
    if quantity % element.step == 0:
        assert element.cost(usage) == exact // 1


@given(readings=meters())
def test_meter_readings_within_the_rated_power_always_pass_the_plausibility_check(
    readings: list[Reading],
) -> None:
    for start in range(len(readings)):
        for end in range(start, len(readings)):
            check_step(readings[start], readings[end], power_w_max=POWER_W)


@given(terms=agreements, readings=meters())
def test_cost_at_a_reading_never_falls_and_ends_at_the_bill_total(
    terms: Terms, readings: list[Reading]
) -> None:
    costs = [next_chunk(terms, Bill(), start=readings[0], end=each).cost for each in readings]
    assert costs == sorted(costs)
    assert billed(terms, readings).total == costs[-1]
