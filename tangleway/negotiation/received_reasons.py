"""Reads the codes of the reason in a partner's message.

A code of a later version counts as none. Codes are optional, and `stop` has no `detail`. Where one
is missing, `uncoded_reasons` supplies it.
"""

from msgspec import UNSET, UnsetType

from tangleway.negotiation.endings import BY_OPENING, Ending
from tangleway.negotiation.messages import (
    Cause,
    Explanation,
    Message,
    ReasonDetail,
    Reject,
    StopReason,
)
from tangleway.negotiation.uncoded_reasons import detail_in, ending_in, means_no_money

OF_SELLERS = frozenset({*BY_OPENING.values(), Ending.PLACE_TAKEN, Ending.CAR_GONE})
"""What a closing message can report. A seller cannot claim that its buyer has `STOPPED`."""


def cause_received(code: str | UnsetType) -> Cause | None:
    """Return the cause that a seller has sent; None for none, or for that of a later version."""
    return Cause(code) if code and code in list(Cause) else None


def reason_received(body: Message) -> Explanation:
    """Return the reason in a seller's message, with its codes; empty if the message has none."""
    sentence = getattr(body, "reason", "")
    cause = cause_received(getattr(body, "cause", UNSET))
    return Explanation(sentence, cause, _detail_received(getattr(body, "detail", UNSET), sentence))


def rejection_received(body: Reject) -> Explanation:
    """Return why a buyer rejects an offer. The only cause that it may claim is `NO_MONEY`."""
    lacks_money = body.cause == Cause.NO_MONEY if body.cause else means_no_money(body.reason)
    cause = Cause.NO_MONEY if lacks_money else None
    return Explanation(body.reason, cause, _detail_received(body.detail, body.reason))


def ending_received(code: str, sentence: str, why: StopReason | None) -> Ending:
    """Return what a seller's message reports; the code of a later version counts as `OTHER`."""
    if not code:
        return ending_in(sentence, why)
    return Ending(code) if code in OF_SELLERS else Ending.OTHER


def _detail_received(code: str | UnsetType, sentence: str) -> ReasonDetail | None:
    if not code:
        return detail_in(sentence)
    return ReasonDetail(code) if code in list(ReasonDetail) else None
