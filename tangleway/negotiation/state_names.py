"""The 22 names with which journals, exports and events describe a dialogue.

No decision depends on them. A dialogue runs on six phases (see `dialogue`), and has a `DialogueEnd`
in the last one. `DialogueState.state` computes the name from these and the dialogue's facts.
"""

from enum import StrEnum


class State(StrEnum):
    """The name of a dialogue's situation. The names of ends are those of `DialogueEnd`."""

    NEW = "new"
    """No message was sent."""
    CALLED = "called"
    """The buyer has asked for an offer."""
    OFFERED = "offered"
    """The seller has made an offer."""
    COUNTERED = "countered"
    """The buyer has made a counter-offer."""
    ACCEPTED = "accepted"
    """The buyer has accepted the offer."""
    CONFIRMED = "confirmed"
    """The seller has reserved the place."""
    HOLDING = "holding"
    """The buyer has signed a HOLD and waits for the ledger's answer."""
    HELD = "held"
    """The ledger has accepted the HOLD."""
    STARTED = "started"
    """The buyer has arrived and has asked to start."""
    DELIVERING = "delivering"
    """The service is being delivered. The seller sends chunks of the bill, and the buyer answers
    each with a voucher."""
    STOPPING = "stopping"
    """The delivery is ending. The last part of the bill, or the voucher for it, is still
    missing."""
    CLOSING = "closing"
    """Only the ledger's answer about the payment is still missing."""
    REFUSED = "refused"
    REJECTED = "rejected"
    EXPIRED = "expired"
    CANCELLED = "cancelled"
    NO_SHOW = "no_show"
    FAILED = "failed"
    SETTLED = "settled"
    RELEASED = "released"
    RECLAIMED = "reclaimed"
    UNPAID = "unpaid"
