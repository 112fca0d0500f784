"""A car park's prices on the entry's page: the totals of a sign, in the visitor's language."""

import datetime as dt
import math
from functools import lru_cache
from typing import NamedTuple

from ledger_core.units import S_PER_DAY, S_PER_MINUTE, US_PER_S
from tangleway.kiosk.web.languages import Wording
from tangleway.kiosk.web.price_texts import rate_text
from tangleway.negotiation import Element, ElementKind, Tariff
from tangleway.negotiation.long_tariffs import complete_until_s
from tangleway.negotiation.rates import PRICED_BY_LENGTH
from tangleway.negotiation.stay_totals import Total, totals_of, usual_totals

ROUND_LENGTH_S = 5 * S_PER_MINUTE
"""Signs name lengths that are multiples of this. Any other one ends at a time of day. [s]"""


class StayStart(NamedTuple):
    """When a stay begins."""

    at_us: int
    zone: dt.tzinfo | None


class Row(NamedTuple):
    """One line of the sign, in words."""

    length: str
    total: str


class PriceSign(NamedTuple):
    """The values of the template `totals.html`."""

    rows: list[Row]
    all_rows: list[Row]
    """Empty if `rows` has them all."""
    afterwards: str
    """What a longer stay costs; empty if the last row says so."""


@lru_cache  # Visitors share a price for some seconds.
def sign_of(
    tariff: Tariff, words: Wording, *, is_whole: bool, arrival: StayStart | None = None
) -> PriceSign | None:
    """Return the sign for a tariff; None if it has the same prices for any length of stay.

    Args:
        is_whole: Whether the tariff holds for a stay of any length, not only for the first day.
        arrival: With it, a row whose price ends at a time of day names that time.
    """
    lines = [each for each in tariff.elements if each.kind in PRICED_BY_LENGTH]
    if all(each.is_always for each in lines):
        return None

    until_s = int(min(S_PER_DAY, complete_until_s(tariff)))
    arrival = None if is_whole else arrival  # Its prices do not follow the clock.
    is_whole = is_whole and math.isinf(complete_until_s(tariff))
    if is_whole:  # Its last row begins after the last change of a price.
        changes_s = [max(each.begins_s, each.until_s or 0) for each in lines]
        until_s = max(until_s, max(changes_s) + S_PER_DAY)

    totals = totals_of(tariff, until_s=until_s)
    rows = {each: _row(each, words, arrival) for each in totals}
    last = totals[-1]
    running = [each.price for each in lines if _runs_at(each, until_s) and each.price]
    afterwards = ""
    if last.amount == tariff.maximum or (is_whole and not running):
        rows[last] = rows[last]._replace(length=_any_longer(totals, words))
    elif is_whole:
        price = rate_text(ElementKind.TIME, sum(running), words)
        afterwards = words.gettext("After that: %(price)s", price=price)
    else:
        afterwards = words.gettext("Longer stays can cost more.")

    usual = usual_totals(totals)
    all_rows = [] if usual == totals else list(rows.values())
    return PriceSign([rows[each] for each in usual], all_rows, afterwards)


def _runs_at(element: Element, length_s: int) -> bool:
    return element.kind is ElementKind.TIME and element.begins_s <= length_s < element.ends_s


def _row(total: Total, words: Wording, arrival: StayStart | None) -> Row:
    length = words.gettext("up to %(time)s", time=words.duration(total.length_s))
    if arrival is not None and total.length_s % ROUND_LENGTH_S:
        # The length is rounded down to minutes, so its price ends within the following minute.
        until_us = arrival.at_us + (total.length_s + S_PER_MINUTE - 1) * US_PER_S
        length = words.gettext("until %(time)s", time=words.time_of_day(until_us, arrival.zone))
    return Row(length, words.money(total.amount) if total.amount else words.gettext("free"))


def _any_longer(totals: list[Total], words: Wording) -> str:
    """Return the length of a last row that holds for all longer stays."""
    if len(totals) == 1:
        return words.gettext("any length of stay")
    return words.gettext("over %(time)s", time=words.duration(totals[-2].length_s))
