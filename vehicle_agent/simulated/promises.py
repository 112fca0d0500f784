"""A car's promise to pay for a stay after it has left, as an entry in the book of debts."""

import msgspec

from tangleway.buying import VisitRecord
from tangleway.runtime import DebtEntry, DebtKind


def promise_of(record: VisitRecord) -> DebtEntry:
    """Return a promise as an entry for the book of debts.

    Args:
        record: The visit that pays the promise; its `order.at_most` is the promised amount.
    """
    assert record.stay is not None, "a promise names its parking session"
    return DebtEntry(
        kind=DebtKind.PROMISE,
        subject=record.stay.entry.hex(),
        # The key is unknown if the car has found the car park only by its place.
        creditor=record.stay.car_park.hex() or "a car park",
        amount=record.order.at_most or 0,
        details=msgspec.json.encode(record),
    )
