"""Compares the refunds that were ordered for a payment with the money that its visitor has got.

An order is met first by its own refund at the provider. Money that has gone back in another way, by
a refund in the provider's dashboard or by a dispute, then counts for the oldest order that lacks
some. So each cent counts once, and only what is still missing is ever ordered.
"""

from collections.abc import Sequence
from enum import StrEnum
from typing import NamedTuple

from tangleway.kiosk.bank.provider import RefundStatus, Repayments


class OrderStatus(StrEnum):
    """The status of an ordered refund. It has all values of `RefundStatus`."""

    UNKNOWN = "unknown"
    PENDING = "pending"
    PAID = "paid"
    FAILED = "failed"
    DISPUTED = "disputed"
    """The visitor has the money through a dispute, which the operator may still win."""
    BLOCKED = "blocked"
    """A dispute about a smaller sum keeps the provider from paying the rest."""
    UNVERIFIED = "unverified"
    """The provider refuses it because of a dispute that the key may not read."""
    EXCEEDED = "exceeded"
    """The visitor has got more than all orders together."""


class RefundOrder(NamedTuple):
    """An ordered refund. Sums are in base units."""

    purpose: str
    amount: int
    status: OrderStatus
    difference: int
    """The sum that the status is about: what is missing or pending, or what exceeds the orders."""


def compared(orders: Sequence[RefundOrder], found: Repayments) -> list[RefundOrder]:
    """Return a payment's orders, oldest first, with their present status."""
    own = {each.purpose: each for each in found.refunds if each.purpose}
    by_hand = [it for it in found.refunds if not it.purpose and it.status != RefundStatus.FAILED]
    is_pending_by_hand = any(each.status == RefundStatus.PENDING for each in by_hand)
    spare = sum(each.amount for each in by_hand) + (found.disputed or 0)

    results = []
    for order in orders:
        refund = own.get(order.purpose)
        sent = refund.amount if refund and refund.status != RefundStatus.FAILED else 0
        covered = min(spare, max(0, order.amount - sent))
        spare -= covered
        difference = order.amount
        if (missing := order.amount - sent - covered) > 0:
            status = _status_with_gap(order.status, found, is_listed=refund is not None)
            difference = missing
        elif (refund and refund.status == RefundStatus.PENDING) or (covered and is_pending_by_hand):
            status = OrderStatus.PENDING
        else:
            status = OrderStatus.DISPUTED if covered and found.is_dispute_open else OrderStatus.PAID
        results.append(order._replace(status=status, difference=difference))

    if spare and results[-1].status != OrderStatus.PENDING:
        results[-1] = results[-1]._replace(status=OrderStatus.EXCEEDED, difference=spare)
    return results


def _status_with_gap(before: OrderStatus, found: Repayments, *, is_listed: bool) -> OrderStatus:
    """Return the status of an order of which the visitor seems to lack some money."""
    if found.is_dispute_open:
        return OrderStatus.BLOCKED
    if before == OrderStatus.UNKNOWN and not is_listed:
        return OrderStatus.UNKNOWN
    if found.disputed is None and before != OrderStatus.FAILED:
        return OrderStatus.DISPUTED if found.may_read_disputes else OrderStatus.UNVERIFIED
    return OrderStatus.FAILED
