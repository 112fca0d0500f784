"""Checks sellers at the end of a simulation: payments must match deliveries.

Checks:

- `sales_covered`: no account got a second slice unpaid at a charger or car park.
- `paid_for_delivery`: nobody paid if the seller failed before anything was delivered.
- `refunds_covered`: no payment was refunded twice.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable

from ledger_core import Kind, format_amount, record_ids
from scenarios.checks.discrepancies import short_id
from scenarios.checks.evidence import RunEvidence, Side
from scenarios.checks.gathering import timed_records
from scenarios.checks.invariants import Finding, finding_of
from tangleway.negotiation import Role, Service
from tangleway.node.log import LogEntry

ON_CREDIT = frozenset({Service.CHARGE, Service.PARK})
"""Services whose buyers get the first slice before they pay."""

SLICES_MAX = 1.25
"""Maximum number of slices that one account may leave unpaid: more than one, because a device
delivers a little more before it stops."""


def sales_covered(evidence: RunEvidence) -> Finding:
    """Check that no seller delivered a second slice to an account that had not paid the first one.

    An amount that was due at the start is not counted, because it may be an old debt. Simultaneous
    sessions of an account may each have one unpaid slice.
    """
    bought = defaultdict[tuple[str, str], list[Side]](list)
    honest = evidence.told_by_honest.promised
    for side in sorted(honest.sides, key=lambda side: side.opened_at_us):
        if side.service not in ON_CREDIT or side.is_sellers_fault:
            continue
        if side.role is Role.SELLER and side.quantity:
            earlier = bought[side.agent, side.partner]
            if not earlier or side.opened_at_us > earlier[-1].changed_at_us:
                earlier.append(side)

    faults = []
    for (seller, buyer), sides in bought.items():
        unpaid = sum(side.delivered_cost - side.start_cost - side.paid for side in sides)
        slice_amount = max(side.slice_amount for side in sides)
        if unpaid > slice_amount * SLICES_MAX and seller not in evidence.absent:
            faults.append(
                f"{seller} delivered {format_amount(unpaid)} to {short_id(buyer)} without payment"
            )
    return finding_of("sales_covered", faults, f"{len(bought)} accounts have bought something")


def paid_for_delivery(evidence: RunEvidence) -> Finding:
    """Check that buyers paid nothing if a seller's device or site failed before any delivery."""
    sales = [
        side
        for side in evidence.told_by_honest.promised.sides
        if side.role is Role.SELLER and side.service in ON_CREDIT
    ]
    faults = [
        f"{short_id(side.partner)} paid {side.agent} {format_amount(side.paid)} for nothing"
        for side in sales
        if side.paid and not side.quantity and (side.is_sellers_fault or side.has_obstacle)
    ]
    return finding_of("paid_for_delivery", faults, f"{len(sales)} sales")


def refunds_covered(log: Iterable[LogEntry]) -> Finding:
    """Check that no refund exceeded its payment.

    Args:
        log: The whole ledger.
    """
    paid = dict[bytes, int]()
    given = Counter[bytes]()
    for _, record in timed_records(log):
        digest = record["digest"].tobytes()
        amount = int(record["amount"])
        if record["kind"] == Kind.TRANSFER and digest in paid:
            given[digest] += amount
        if record["kind"] in {Kind.TRANSFER, Kind.SETTLE}:
            paid[record_ids(record).tobytes()] = amount
    faults = [
        f"{format_amount(amount)} were refunded for payment {short_id(id_.hex())} of"
        f" {format_amount(paid[id_])}"
        for id_, amount in given.items()
        if amount > paid[id_]
    ]
    return finding_of("refunds_covered", faults, f"{len(given)} payments were refunded")
