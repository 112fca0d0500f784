"""The meaning of reasons that a message or an old journal has without a code.

They are translated once, when a message arrives or when a journal is read. These sentences never
change. A new reason gets a code, not a line here.
"""

import re

from tangleway.negotiation.endings import BY_CODE, BY_OPENING, Ending
from tangleway.negotiation.messages import ReasonDetail, StopReason

STAYS_ALL_THE_SAME = frozenset(
    {
        "the buyer has restarted",
        "no meter reading came in time",
        "the voucher could not be signed in time",
    }
)
"""Reasons with which a buyer ends a dialogue although its car stays parked. Old journals have
only the reason, not `Stop.stays`."""

BY_SENTENCE = {
    **BY_OPENING,
    "the seller did not offer the requested place": Ending.OTHER_PLACE,
    "the car takes no more power: it is full, or has stopped by itself": Ending.FULL,
    "energy flows, but the car does not report that it charges": Ending.WRONG_CAR,
    **dict.fromkeys(STAYS_ALL_THE_SAME, Ending.INTERRUPTED),
    "no voucher came in time": Ending.INTERRUPTED,
    "the cable was pulled": Ending.CAR_GONE,
    "the seller has restarted": Ending.CAR_GONE,
    "the agreed amount is reached": Ending.USED_UP,
    "the agreed energy is delivered": Ending.USED_UP,
    "the agreed time is over": Ending.USED_UP,
    "the hold ends soon": Ending.USED_UP,
} | {f"the charger has ended the session: {code}": ending for code, ending in BY_CODE.items()}
"""The meaning of our fixed sentences."""

TAKEN = re.compile(r"(the car at )?(outlet|bay) .+ (is occupied|is taken by|was served for).*")
"""The sentences with which sellers refuse a place that another account has."""

DETAILS = {
    ReasonDetail.ONLY_ASKED: "only (ask(s|ed)|compares)|asks only|reads first|plugged in elsewhere",
    ReasonDetail.OTHERS_FIRST: "^other cars have waited longer$",
    ReasonDetail.NO_ANSWER: "^no answer came in time$",
    ReasonDetail.SEQUENCE_USED: "SEQUENCE_USED",
    ReasonDetail.ENDED_BY_DEVICE: r"^the charger has ended the session: \w+$",
}
"""For each detail, a regular expression for its sentences."""

LACKS_MONEY = re.compile(r"top up|card is empty|has too little money")
"""The phrases with which a buyer that sends no `cause` rejects an offer that it cannot pay."""


def detail_in(sentence: str) -> ReasonDetail | None:
    """Return the detail of a reason that has come without one."""
    return next((each for each, phrases in DETAILS.items() if re.search(phrases, sentence)), None)


def means_no_money(sentence: str) -> bool:
    """Return whether a buyer that rejects an offer with this reason cannot pay."""
    return LACKS_MONEY.search(sentence) is not None


def ending_in(sentence: str, code: StopReason | None = None) -> Ending:
    """Return what a reason without an `Ending` reports; its sentence counts if it has no code."""
    if code is not None:
        return BY_CODE.get(code, Ending.OTHER)
    if TAKEN.fullmatch(sentence):
        return Ending.PLACE_TAKEN
    return BY_SENTENCE.get(sentence, Ending.OTHER)


def means_leaving(sentence: str) -> bool:
    """Return whether a car wants out whose buyer ends a stay with this reason, and no `stays`."""
    return sentence not in STAYS_ALL_THE_SAME
