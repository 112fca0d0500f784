"""Tariffs of stays that are too long, or have too many bands, for one agreement.

A seller computes a stay's prices as a `LongTariff`, which has no limit. An agreement gets as much
of it as fits into a message (`for_agreement`), and the time after that becomes a debt.
"""

import math
from bisect import bisect_left
from collections import deque
from collections.abc import Sequence
from operator import attrgetter
from typing import NamedTuple

from msgspec.structs import replace

from ledger_core.units import S_PER_DAY
from tangleway.negotiation.bands import (
    elements_after,
    elements_until,
    elements_up_to_maximum,
    stay_cost,
    with_additive_fees,
)
from tangleway.negotiation.rates import FREE, PRICED_BY_LENGTH, Ticket, with_tickets
from tangleway.negotiation.services import ElementKind
from tangleway.negotiation.terms import BANDS_MAX, LENGTH_MAX_S, Element, Tariff

AGREED_MAX = BANDS_MAX - 4
"""Maximum number of a stay's elements in an agreement. The rest is room for debts."""

NEARLY_FULL = AGREED_MAX - 12
"""A tariff with this many elements may have been cut: elements that begin together are left out
together, and an open-ended stay drops some more."""

_BEGINS_S = attrgetter("begins_s")


class LongTariff(Tariff, frozen=True, kw_only=True):
    """A tariff with any number of elements, for any length of stay. It is never sent or stored."""

    def __post_init__(self) -> None:
        """Skip the limits of a message."""

    @classmethod
    def of(cls, tariff: Tariff) -> "LongTariff":
        """Return a tariff's prices without its limits."""
        return cls(elements=tariff.elements, minimum=tariff.minimum, maximum=tariff.maximum)


def for_agreement(tariff: Tariff) -> Tariff:
    """Return as much of a tariff as fits into an agreement; see `complete_until_s`."""
    elements = tariff.elements
    if len(elements) > AGREED_MAX or any(map(_is_too_late, elements)):
        lines, others = _split(tariff)
        room = AGREED_MAX - len(others)
        until_s = LENGTH_MAX_S
        if len(lines) > room:
            until_s = min(until_s, sorted(map(_BEGINS_S, lines))[room])
        elements = (*elements_until(lines, until_s), *others)
    return Tariff(elements=elements or (FREE,), minimum=tariff.minimum, maximum=tariff.maximum)


def complete_until_s(tariff: Tariff) -> float:
    """Return the length of stay up to which `for_agreement` has left no price out. [s]

    It is infinite for a tariff that had room for all its prices.
    """
    if len(tariff.elements) < NEARLY_FULL:
        return math.inf
    return max(each.begins_s for each in tariff.elements if each.kind in PRICED_BY_LENGTH)


def joined(first: Tariff, second: Tariff, *, at_s: int) -> LongTariff:
    """Return the prices of one tariff up to a length of stay, and those of another after it. [s]

    The minimum, the maximum and the prices for overstay are those of the first.
    """
    early, others = _split(first)
    late, _ = _split(second)
    elements = (*elements_until(early, at_s), *elements_after(late, at_s), *others)
    return replace(LongTariff.of(first), elements=elements or (FREE,))


def with_credit(tariff: Tariff, credit: int) -> Tariff:
    """Return a tariff that charges for time only beyond a sum that is already paid. [base units]"""
    lines, others = _split(tariff)
    lengths_s = range(LENGTH_MAX_S)
    used_up_s = bisect_left(lengths_s, credit + 1, key=lambda each: stay_cost(lines, each))
    rest = elements_after(lines, used_up_s)
    if (excess := stay_cost(lines, used_up_s) - credit) > 0:
        rest.append(Element(kind=ElementKind.FLAT, price=excess, from_s=max(1, used_up_s - 1)))
    return replace(LongTariff.of(tariff), elements=(*rest, *others) or (FREE,))


def with_day_maximum(tariff: Tariff, maximum: int, *, stay_s: int) -> LongTariff:
    """Return a tariff in which each 24 hours from the arrival cost at most `maximum`.

    A fee or a billing step belongs to the 24 hours in which it begins. Overstay is not included.

    Args:
        maximum: The cap. [base units]
        stay_s: The longest possible stay; the prices end with its last day. [s]
    """
    lines, others = _split(tariff)
    fees = sorted((each for each in lines if each.kind is ElementKind.FLAT), key=_BEGINS_S)
    times = [each for each in lines if each.kind is not ElementKind.FLAT]

    capped: list[Element] = []
    for from_s in range(0, stay_s + 1, S_PER_DAY):
        until_s = from_s + S_PER_DAY
        times = elements_after(times, from_s) if from_s else times
        day = [*_beginning_within(fees, from_s, until_s), *elements_until(times, until_s)]
        if stay_cost(day, until_s) > maximum:
            day = elements_up_to_maximum(day, maximum, exceeded_at_s=until_s)
        capped += day
    return replace(LongTariff.of(tariff), elements=(*capped, *others) or (FREE,))


def with_tickets_and_day_maximum(
    tariff: Tariff, tickets: Sequence[Ticket], maximum: int, *, stay_s: int
) -> LongTariff:
    """Return `with_day_maximum` for a stay's rates.

    The cap of each day and the maximum of a rate that lasts for days, such as a week's, both count
    only what the other has left to pay.
    """
    days_s = range(0, stay_s + 1, S_PER_DAY)
    end_s = days_s[-1] + S_PER_DAY
    weeks = [
        Cap(each.from_s, round(min(each.until_s, end_s)), each.maximum)
        for each in tickets
        if each.spans_days and each.maximum is not None
    ]
    if not weeks:
        return with_day_maximum(with_tickets(tariff, tickets), maximum, stay_s=stay_s)

    uncapped = (each.without_maximum() if each.spans_days else each for each in tickets)
    days = [Cap(from_s, from_s + S_PER_DAY, maximum) for from_s in days_s]
    lines, others = _split(with_tickets(tariff, uncapped))
    capped = _within_caps(elements_until(lines, end_s), [*days, *weeks])
    return replace(LongTariff.of(tariff), elements=(*capped, *others) or (FREE,))


class Cap(NamedTuple):
    """The most that a part of a stay may cost."""

    from_s: int
    until_s: int
    maximum: int


def with_rest_of_caps(
    usual: Tariff, agreed: Tariff, caps: Sequence[Cap], *, at_s: int
) -> LongTariff:
    """Return the prices that follow agreed ones from `at_s` on, so that both share some caps."""
    early, _ = _split(agreed)
    rests = []
    for cap in caps:
        used = stay_cost(early, at_s) - (stay_cost(early, cap.from_s) if cap.from_s else 0)
        rests.append(Cap(at_s, cap.until_s, max(0, cap.maximum - used)))
    lines, others = _split(usual)
    return replace(LongTariff.of(usual), elements=(*_within_caps(lines, rests), *others) or (FREE,))


def _within_caps(lines: Sequence[Element], caps: Sequence[Cap]) -> list[Element]:
    """Return prices that keep all caps, which may overlap. A fee or step counts where it begins."""
    waiting = deque(sorted(lines, key=_BEGINS_S))
    coming = deque(sorted(set(caps)))
    running: list[Element] = []
    left: dict[Cap, int] = {}
    capped: list[Element] = []
    for until_s in sorted({length_s for cap in caps for length_s in (cap.from_s, cap.until_s)}):
        while waiting and waiting[0].begins_s < until_s:
            running.append(waiting.popleft())
        part = elements_until(running, until_s)
        running = elements_after(running, until_s)

        cost = stay_cost(part, until_s)
        if cost > (most := min(left.values(), default=cost)):
            part = elements_up_to_maximum(part, most, exceeded_at_s=until_s)
            cost = most
        capped += part

        left = {cap: rest - cost for cap, rest in left.items() if cap.until_s > until_s}
        while coming and coming[0].from_s == until_s:
            cap = coming.popleft()
            left[cap] = cap.maximum
    return [*capped, *running, *waiting]


def _beginning_within(fees: Sequence[Element], from_s: int, until_s: int) -> Sequence[Element]:
    """Return those of some sorted fees that begin in a span, which excludes its end. [s]"""
    first = bisect_left(fees, from_s, key=_BEGINS_S)
    return fees[first : bisect_left(fees, until_s, key=_BEGINS_S)]


def _split(tariff: Tariff) -> tuple[list[Element], list[Element]]:
    """Return the prices by length of stay, with fees that add up, and all other elements."""
    lines = [each for each in tariff.elements if each.kind in PRICED_BY_LENGTH]
    others = [each for each in tariff.elements if each.kind not in PRICED_BY_LENGTH]
    return with_additive_fees(lines), others


def _is_too_late(element: Element) -> bool:
    """Return whether a buyer would refuse the lengths that an element names."""
    return max(element.begins_s, element.until_s or 0) > LENGTH_MAX_S
