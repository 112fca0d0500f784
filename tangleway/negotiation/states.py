"""The six states of a dialogue, and the events that change them.

Buyer and seller have the same six states, called *phases* in the code. An event is a pair: its kind
and its content. SENDS and HEARS are used with a performative; SEES with an external event, such as
a deadline or the ledger's answer.

Details, such as "the ledger has the hold", are stored as separate facts beside the state. They can
become true in any order, and a state for each combination would make far too many.
"""

from enum import StrEnum

from tangleway.negotiation.messages import Performative


class Role(StrEnum):
    """The side of a dialogue."""

    BUYER = "buyer"
    SELLER = "seller"


class EventKind(StrEnum):
    """The ways in which an event can reach a dialogue."""

    SENDS = "sends"
    HEARS = "hears"
    SEES = "sees"


class ExternalEvent(StrEnum):
    """Events that are not messages."""

    DEADLINE = "deadline"
    """The deadline of the current state has passed."""
    PREPARED = "prepared"
    """The HOLD is signed, so it may reach the ledger at any time."""
    HELD = "held"
    """The ledger has accepted the HOLD."""
    FINISHED = "finished"
    """A signed record covers the whole bill. So no more messages are needed before the payment."""
    SETTLED = "settled"
    """The ledger has accepted the payment: the SETTLE, or for a toll the TRANSFER."""
    RELEASED = "released"
    """The hold (reserved money) was closed without a payment, so the payer has its money back: a
    RELEASE was accepted, or the hold had ended before."""
    RECLAIMED = "reclaimed"
    """The ledger has accepted the RECLAIM."""
    UNPAID = "unpaid"
    """The payment will never be on the ledger: it was refused, or another record has used its
    sequence number."""
    UNHELD = "unheld"
    """There is no open hold for this dialogue, so no money is at risk."""


class Phase(StrEnum):
    """The states of a dialogue, in their order."""

    ASKED = "asked"
    """A call or a counter-offer waits for its answer."""
    OFFERED = "offered"
    """Terms are on the table."""
    AGREED = "agreed"
    """Both sides have signed the terms, and the place is kept until the start."""
    OPEN = "open"
    """The money is on hold, and the bill grows."""
    CLOSING = "closing"
    """The delivery is over. The final bill, its voucher or the ledger's answer is missing."""
    ENDED = "ended"
    """Nothing more can be due."""


class DialogueEnd(StrEnum):
    """How a dialogue has ended."""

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


USUAL_ENDS: dict[str, DialogueEnd] = {
    Performative.REFUSE: DialogueEnd.REFUSED,
    Performative.REJECT: DialogueEnd.REJECTED,
    Performative.CANCEL: DialogueEnd.CANCELLED,
    ExternalEvent.DEADLINE: DialogueEnd.EXPIRED,
    ExternalEvent.UNHELD: DialogueEnd.CANCELLED,
    ExternalEvent.SETTLED: DialogueEnd.SETTLED,
    ExternalEvent.RELEASED: DialogueEnd.RELEASED,
    ExternalEvent.RECLAIMED: DialogueEnd.RECLAIMED,
    ExternalEvent.UNPAID: DialogueEnd.UNPAID,
}
"""The end to which each event usually leads; after any other, the dialogue has failed."""

Happening = tuple[EventKind, Performative | ExternalEvent]
"""An event."""


def sends(*performatives: Performative) -> tuple[Happening, ...]:
    """Return the events of sending these messages."""
    return tuple((EventKind.SENDS, each) for each in performatives)


def receives(*performatives: Performative) -> tuple[Happening, ...]:
    """Return the events of receiving these messages."""
    return tuple((EventKind.HEARS, each) for each in performatives)


def sees(*events: ExternalEvent) -> tuple[Happening, ...]:
    """Return the events of noticing these things."""
    return tuple((EventKind.SEES, each) for each in events)
