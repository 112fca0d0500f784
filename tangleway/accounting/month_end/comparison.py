"""Compares a month's receipts with another book, receipt by receipt.

Both sides are *postings*. Where they differ in the month, but agree over all months, one side has
counted the money earlier: that is an *adjustment*, as is rounding. Anything else is a *difference*.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from enum import StrEnum
from typing import NamedTuple

from ledger_core import Currency


class Adjustment(StrEnum):
    """Why another book rightly has more or less than the month's revenue."""

    ROUNDING = "rounding"
    OTHER_MONTH = "counted in another month"
    SHARED = "paid partly by prepaid card"
    PARKED = "paid by cars that are still parked"
    OPEN_DISPUTE = "disputes that are still open"
    BY_KIOSK = "paid by the site's own kiosk"
    OTHER_LEDGER = "paid on another ledger"


class Posting(NamedTuple):
    """An amount in one book."""

    key: str
    """The same for all postings of one sale, on both sides."""
    amount: int
    """What the seller has received; negative for a refund. [base units]"""
    is_in_month: bool
    name: str
    """What people find it by, such as `receipt 17`."""
    reason: str = ""
    """Why it is no revenue of this way to pay; empty if it is."""


class Deviation(NamedTuple):
    """How much more the other book has for one sale than the month's receipts."""

    reason: str
    """Empty for a difference."""
    name: str
    amount: int
    """[base units]"""
    on_receipts: int = 0
    in_book: int = 0
    reference: str = ""
    """The names of its postings in the other book."""


def compare(
    receipts: Iterable[Posting], book: Iterable[Posting], *, rounded_to: Currency | None = None
) -> list[Deviation]:
    """Return what must be added to the month's revenue to get the other book's sum.

    Args:
        receipts: One with a `reason` is no revenue, but the other book should have it.
        book: One with a `reason` needs no receipt.
        rounded_to: The receipts' currency, if the other book has fractions of its cents.
    """
    found = []
    sides: defaultdict[str, tuple[list[Posting], list[Posting]]] = defaultdict(lambda: ([], []))
    for each in receipts:
        sides[each.key][0].append(each)
        if each.reason and each.is_in_month:
            found.append(Deviation(each.reason, each.name, each.amount, each.amount, each.amount))
    for each in book:
        if not each.reason:
            sides[each.key][1].append(each)
        elif each.is_in_month:
            found.append(Deviation(each.reason, each.name, each.amount, in_book=each.amount))

    for ours, theirs in sides.values():
        on_receipts = in_month(ours)
        in_book = in_month(theirs)
        if not (more := in_book - on_receipts):
            continue
        # Each payment is rounded by itself, by up to half a cent.
        allowed = rounded_to.step * max(1, len(theirs)) // 2 if rounded_to else 0
        ever_more = sum(each.amount for each in theirs) - sum(each.amount for each in ours)
        reason = ""
        if abs(more) <= allowed:
            reason = Adjustment.ROUNDING
        elif abs(ever_more) <= allowed:
            reason = Adjustment.OTHER_MONTH
        reference = ", ".join(dict.fromkeys(each.name for each in theirs))
        name = (ours or theirs)[0].name
        found.append(Deviation(reason, name, more, on_receipts, in_book, reference))
    return found


def in_month(postings: Sequence[Posting]) -> int:
    """Return the sum of the month's postings. [base units]"""
    return sum(each.amount for each in postings if each.is_in_month)
