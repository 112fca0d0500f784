"""Arithmetic on prices that depend on the length of a stay: cutting, shifting and capping them."""

import math
from collections.abc import Sequence

import msgspec
from msgspec import UNSET, UnsetType

from ledger_core.units import ceil_div
from tangleway.negotiation.services import ElementKind
from tangleway.negotiation.terms import Element, Usage


def stay_cost(elements: Sequence[Element], length_s: int) -> int:
    """Return the price of a stay: the sum of the costs of all elements. [base units]"""
    usage = Usage(time_s=length_s)
    return sum(element.cost(usage) for element in elements)


def with_additive_fees(elements: Sequence[Element]) -> list[Element]:
    """Return the elements with flat fees that can be added up.

    In a tariff, a longer stay's fee replaces the fee for a shorter stay. The result contains only
    the difference between the two.
    """
    fees = [element for element in elements if element.kind is ElementKind.FLAT]
    lines = [element for element in elements if element.kind is not ElementKind.FLAT]
    if all(element.until_s is UNSET for element in fees):
        return [*fees, *lines]
    due = 0
    for begins_s in sorted({0} | {element.begins_s for element in fees}):
        fee = stay_cost(fees, begins_s + 1 if begins_s else 0)
        if fee > due:
            from_s: int | UnsetType = begins_s or UNSET
            lines.append(Element(kind=ElementKind.FLAT, price=fee - due, from_s=from_s))
            due = fee
    return lines


def elements_until(elements: Sequence[Element], length_s: float) -> list[Element]:
    """Return the elements without those that only apply after a longer stay. [s]"""
    if math.isinf(length_s):
        return list(elements)
    lines = []
    for element in elements:
        if element.kind is ElementKind.FLAT:
            if element.begins_s < length_s or not element.begins_s:
                lines.append(element)
        elif element.begins_s < length_s:
            until_s = round(min(element.ends_s, length_s))
            lines.append(msgspec.structs.replace(element, until_s=until_s))
    return lines


def elements_after(elements: Sequence[Element], length_s: int) -> list[Element]:
    """Return the prices for the time after the first `length_s` seconds.

    They contain only billing steps that begin then or later.
    """
    lines = []
    for element in elements:
        if element.begins_s >= length_s > 0:
            lines.append(element)
        elif element.kind is not ElementKind.FLAT:
            steps = ceil_div(length_s - element.begins_s, element.step)
            begins_s = element.begins_s + steps * element.step
            if begins_s < element.ends_s:
                lines.append(msgspec.structs.replace(element, from_s=begins_s))
    return lines


def elements_up_to_maximum(
    lines: Sequence[Element], maximum: int, *, exceeded_at_s: int
) -> list[Element]:
    """Return elements that end where they would exceed a maximum, and a fee for what is missing.

    Args:
        maximum: The most that the elements may cost together. [base units]
        exceeded_at_s: A length of stay that costs more than that. [s]
    """
    if stay_cost(lines, 0) > maximum:
        return [Element(kind=ElementKind.FLAT, price=maximum)]

    # A binary search for the longest stay that costs no more than the maximum.
    below_s = 0
    above_s = exceeded_at_s
    while above_s - below_s > 1:
        middle_s = (below_s + above_s) // 2
        if stay_cost(lines, middle_s) <= maximum:
            below_s = middle_s
        else:
            above_s = middle_s

    capped = elements_until(lines, below_s)
    if rest := maximum - stay_cost(lines, below_s):
        capped.append(Element(kind=ElementKind.FLAT, price=rest, from_s=below_s))
    return capped


def shifted(element: Element, by_s: int) -> Element:
    """Return a copy of an element that begins and ends `by_s` later. [s]"""
    if not by_s:
        return element
    until_s = element.until_s if isinstance(element.until_s, UnsetType) else element.until_s + by_s
    return msgspec.structs.replace(element, from_s=element.begins_s + by_s, until_s=until_s)


def join_equal_prices(elements: Sequence[Element]) -> list[Element]:
    """Join consecutive elements with the same price, where that does not change the cost."""
    lines: list[Element] = []
    for element in elements:
        before = lines[-1] if lines else None
        if (
            before is not None
            and element.kind is before.kind is ElementKind.TIME
            and before.ends_s == element.begins_s
            and (before.price, before.step, before.is_whole)
            == (element.price, element.step, element.is_whole)
            and (element.begins_s - before.begins_s) % element.step == 0
        ):
            lines[-1] = msgspec.structs.replace(before, until_s=element.until_s)
        elif element.price:
            lines.append(element)
    return lines
