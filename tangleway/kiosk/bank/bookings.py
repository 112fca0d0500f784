"""Compares the documents of a bank payment with what the provider has paid back.

Each refund and each closed dispute is booked under its own id, with the money that has really gone.
If that money comes back, a correction under the same id follows. The documents themselves show what
is booked, so a repeated comparison, a crash or a restored backup books nothing twice.

Some money that has gone back is *covered*, and needs no new credit note: the excess of a capture,
and whatever releases up to 0.11.0 have booked without an id. It counts for the oldest refunds and
disputes. A payment's documents never give back more than its receipt has taken: see `unbooked`.
"""

from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from tangleway.kiosk.bank.provider import EXCESS, RefundStatus, Repayments
from tangleway.kiosk.bank.records import BankPayment
from tangleway.runtime.accounts import CreditBooking, SaleDocument

IN_DASHBOARD = "refunded in Stripe's dashboard"
REFUND_FAILED = "the refund has failed"
DISPUTE_LOST = "the visitor's bank has taken it back"
DISPUTE_WON = "the dispute was won"


class _Item(NamedTuple):
    """A refund or a dispute. Sums are in base units."""

    id: str
    due: int
    """What the books should show for it."""
    created_us: int
    reason: str
    """The reason on its credit note."""
    return_reason: str
    """The reason on its correction."""
    has_returned: bool
    """Whether its money has gone, and has come back."""
    is_excess: bool = False


def booked_refunds(
    payment: BankPayment, documents: Sequence[SaleDocument]
) -> list[tuple[int, int]]:
    """Return the time and the sum of each of a payment's credit notes and corrections."""
    with_id = [(each.dated_us, -each.content.total) for each in _with_id(payment, documents)]
    return [*_without_id(payment, documents), *with_id]


def missing_bookings(
    payment: BankPayment, found: Repayments, documents: Sequence[SaleDocument]
) -> list[CreditBooking]:
    """Return the credit notes and corrections that a closed payment lacks.

    Args:
        found: The refunds and disputes of all its parts.
        documents: The receipt that it is on, and all later documents of that receipt.
    """
    booked = Counter[str]()
    for each in _with_id(payment, documents):
        booked[each.provider_id] -= each.content.total
    without_id = sum(amount for _, amount in _without_id(payment, documents))
    total = without_id + booked.total()
    items = _items(found, booked)
    bookings = []

    for item in items:
        if (back := min(booked[item.id] - item.due, total)) > 0:
            bookings.append(CreditBooking(-back, payment.payment_ids, item.id, item.return_reason))
            booked[item.id] -= back
            total -= back

    listed = {each.id for each in items}
    unlisted = sum(max(0, amount) for name, amount in booked.items() if name not in listed)
    due = sum(each.due for each in items) + unlisted - payment.excess

    # Covered money counts first for what it has covered before.
    gaps = [(each, each.due - booked[each.id]) for each in items if each.due > booked[each.id]]
    gaps.sort(key=lambda gap: (booked[gap[0].id] >= 0, not gap[0].is_excess))
    covered = max(0, sum(amount for _, amount in gaps) - (due - total))
    for item, gap in gaps:
        if (amount := min(gap - covered, payment.taken - total)) > 0:
            bookings.append(CreditBooking(amount, payment.payment_ids, item.id, item.reason))
            total += amount
        covered = max(0, covered - gap)

    if (back := total - max(0, due + min(without_id, _undecided(found, without_id)))) > 0:
        returned = [(each.id, each.return_reason) for each in items if each.has_returned]
        name, reason = returned[-1] if returned else (payment.payment_id, REFUND_FAILED)
        bookings.append(CreditBooking(-back, payment.payment_ids, name, reason))
    return bookings


def unbooked_sum(payment: BankPayment, found: Repayments, documents: Sequence[SaleDocument]) -> int:
    """Return what refunds and closed disputes have taken beyond a payment. [base units]"""
    booked = Counter[str]()
    for each in _with_id(payment, documents):
        booked[each.provider_id] -= each.content.total
    return max(0, sum(each.due for each in _items(found, booked)) - payment.excess - payment.taken)


def _items(found: Repayments, booked: Counter[str]) -> list[_Item]:
    """Return all refunds and disputes, oldest first. An open dispute gets no credit note."""
    refunds = [
        _Item(
            each.id,
            due=each.paid,
            created_us=each.created_us,
            reason="" if each.purpose else IN_DASHBOARD,
            return_reason=REFUND_FAILED,
            has_returned=each.status is RefundStatus.FAILED,
            is_excess=each.purpose == EXCESS,
        )
        for each in found.refunds
    ]
    disputes = [
        _Item(
            each.id,
            due=min(each.withdrawn, max(0, booked[each.id])) if each.is_open else each.withdrawn,
            created_us=each.created_us,
            reason=DISPUTE_LOST,
            return_reason=DISPUTE_WON,
            has_returned=each.withdrawn < each.ever_withdrawn,
        )
        for each in found.disputes
    ]
    return sorted([*refunds, *disputes], key=lambda each: each.created_us)


def _undecided(found: Repayments, without_id: int) -> int:
    """Return how much of the documents without an id may rest on an open or unread dispute."""
    if found.has_unread_disputes:
        return max(0, without_id - sum(each.amount for each in found.refunds))
    return sum(each.withdrawn for each in found.disputes if each.is_open)


def _with_id(payment: BankPayment, documents: Sequence[SaleDocument]) -> list[SaleDocument]:
    return [it for it in documents if it.provider_id and it.payment_id == payment.payment_ids]


def _without_id(payment: BankPayment, documents: Sequence[SaleDocument]) -> list[tuple[int, int]]:
    """Return the time and the sum of a payment's refunds that releases up to 0.11.0 have booked."""
    receipt, *later = documents
    notes = [each for each in later if each.payment_id and not each.provider_id]
    if not notes:
        return []
    with_id_us = {each.dated_us for each in _with_id(payment, documents)}
    saved = [
        it for it in payment.refunds if it[0] <= notes[-1].dated_us and it[0] not in with_id_us
    ]
    issued = [(each.dated_us, -each.content.total) for each in notes]

    # If a receipt has several payments, only the journal knows the share of each.
    is_only_payment = payment.taken >= receipt.content.total
    agree = sum(amount for _, amount in saved) == sum(amount for _, amount in issued)
    return issued if is_only_payment and not agree else saved
