"""Reads the codes of the reason in a partner's message.

A code of a later version counts as none. Where an earlier release sends no code,
`old_names.sentences` supplies it.
"""

from msgspec import UNSET, UnsetType

from tangleway.negotiation.endings import BY_OPENING, Ending
from tangleway.negotiation.messages import Cause, CodedReason, Message, StopReason
from tangleway.negotiation.old_names.sentences import ending_in

OF_SELLERS = frozenset({*BY_OPENING.values(), Ending.PLACE_TAKEN, Ending.CAR_GONE})
"""What a closing message can report. A seller cannot claim that its buyer has `STOPPED`."""


def cause_received(code: str | UnsetType) -> Cause | None:
    """Return the cause that a seller has sent; None for none, or for that of a later version."""
    return Cause(code) if code and code in list(Cause) else None


def reason_received(body: Message) -> CodedReason:
    """Return the reason in a message, with its cause; empty if the message has none."""
    return CodedReason(getattr(body, "reason", ""), cause_received(getattr(body, "cause", UNSET)))


def ending_received(code: str, sentence: str, why: StopReason | None) -> Ending:
    """Return what a seller's message reports; the code of a later version counts as `OTHER`."""
    if not code:
        return ending_in(sentence, why)
    return Ending(code) if code in OF_SELLERS else Ending.OTHER
