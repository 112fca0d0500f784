"""The 22 names with which journals, exports and events describe a dialogue.

A dialogue runs on six phases (see `dialogue`). `DialogueState.state` computes the name from the
phase and the dialogue's facts.
"""

from enum import StrEnum

from tangleway.negotiation.messages import Performative
from tangleway.negotiation.states import (
    ExternalEvent,
    Phase,
)


class State(StrEnum):
    """The name of a dialogue's situation. The names of ends come last."""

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
    """The seller made no offer."""
    REJECTED = "rejected"
    """The buyer rejected the offer."""
    EXPIRED = "expired"
    """No answer arrived in time; no money was at risk."""
    CANCELLED = "cancelled"
    """One side withdrew before anything was delivered."""
    NO_SHOW = "no_show"
    """The buyer did not come; the place is free again."""
    FAILED = "failed"
    """The negotiation or session failed, and nothing was paid."""
    SETTLED = "settled"
    """Delivered and paid."""
    RELEASED = "released"
    """Ended without a payment. The reserved money was returned to the payer."""
    RECLAIMED = "reclaimed"
    """The seller let the hold expire, and the payer reclaimed the money."""
    UNPAID = "unpaid"
    """The ledger refused the payment."""


# Abbreviations for the tables below.
S = State
P = Performative
E = ExternalEvent

PHASES = {
    **dict.fromkeys(State, Phase.ENDED),
    **dict.fromkeys((S.NEW, S.CALLED, S.COUNTERED), Phase.ASKED),
    S.OFFERED: Phase.OFFERED,
    **dict.fromkeys((S.ACCEPTED, S.CONFIRMED, S.HOLDING, S.HELD, S.STARTED), Phase.AGREED),
    S.DELIVERING: Phase.OPEN,
    **dict.fromkeys((S.STOPPING, S.CLOSING), Phase.CLOSING),
}
"""The phase that each name stands for. Only a buyer that has STARTED is further."""

ENDS = frozenset(name for name, phase in PHASES.items() if phase is Phase.ENDED)
"""The names of ended dialogues."""

END_NAMES: dict[str, State] = {
    P.REFUSE: S.REFUSED,
    P.REJECT: S.REJECTED,
    P.CANCEL: S.CANCELLED,
    P.FAILURE: S.FAILED,
    E.DEADLINE: S.EXPIRED,
    E.UNHELD: S.CANCELLED,
    E.SETTLED: S.SETTLED,
    E.RELEASED: S.RELEASED,
    E.RECLAIMED: S.RECLAIMED,
    E.UNPAID: S.UNPAID,
}
"""The usual name of an end, by the event that has caused it."""
