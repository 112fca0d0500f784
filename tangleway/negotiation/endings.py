"""The border at which reasons become values: no other module reads the text or the code of one.

A reason is for people. But some reasons also report a fact that the partner must know: the exit is
open, the cable is out, a person has pressed the charger's button. So a seller sends a code
beside each sentence. Its buyer saves the result as `DialogueState.ending`, and a car park
`DialogueState.leaves`.

Programs of earlier software releases (*released* ones) send and save only sentences. This module
translates these once, when a message arrives or when an old journal is read. They never change, so
the tables for them must keep their wording.
"""

import re
from enum import StrEnum

from tangleway.negotiation.messages import (
    ENTRY_OPENS,
    PAY_LATER,
    STAYS_ALL_THE_SAME,
    WAY_IS_FREE,
    CodedReason,
    StopReason,
)

CAR_CHANGE_S = 15.0
"""The shortest time in which one car can leave and another be plugged in. [real s]"""


class Ending(StrEnum):
    """What has happened at the end of a buyer's dialogue."""

    STOPPED = "stopped"
    """The buyer wants no more."""
    FULL = "full"
    """The car takes no more power."""
    WRONG_CAR = "wrong_car"
    """The energy flows into somebody else's car."""
    AT_DEVICE = "at_device"
    """A person or the car has ended the charge at the charger."""
    CAR_GONE = "car_gone"
    """The car has left, or the seller cannot tell whether it is still the same one."""
    INTERRUPTED = "interrupted"
    """A connection or the buyer's program has failed, and the seller did not wait."""
    USED_UP = "used_up"
    """The agreement's energy, time or money is used up, or its hold ends."""
    EXIT_IS_FREE = "exit_is_free"
    """The car park opens its exit without an agreement, because nothing is due."""
    PAYS_LATER = "pays_later"
    """The car park opens its exit for a promise to pay, because the ledger is offline."""
    ENTRY_OPENS = "entry_opens"
    """An entry or a toll gate opens again for a car that has paid, but is still before it."""
    OTHER_PLACE = "other_place"
    """The offer was not for the place that the buyer has named."""
    PLACE_TAKEN = "place_taken"
    """Another account uses the place that the buyer has named, or has paid for the car there."""
    FAULT = "fault"
    """The seller's device or meter is faulty."""
    OTHER = "other"
    """Anything else, such as a refusal."""


BY_CODE = {
    StopReason.BUYER: Ending.AT_DEVICE,
    StopReason.LOCAL: Ending.AT_DEVICE,
    StopReason.EMERGENCY: Ending.AT_DEVICE,
    StopReason.CABLE: Ending.CAR_GONE,
    StopReason.RESTART: Ending.CAR_GONE,
    StopReason.FAULT: Ending.FAULT,
    StopReason.METER: Ending.FAULT,
    StopReason.UNPAID: Ending.INTERRUPTED,
    StopReason.CREDIT: Ending.USED_UP,
    StopReason.ENERGY: Ending.USED_UP,
    StopReason.TIME: Ending.USED_UP,
    StopReason.MESSAGES: Ending.USED_UP,
}
"""The meaning of each code with which a seller ends a delivery."""


class Opening(StrEnum):
    """A barrier's answer to a request that needs no offer. Its value is the sentence sent."""

    ENTRY = ENTRY_OPENS
    """An entry or a toll gate opens a second time, or the toll is 0."""
    EXIT = WAY_IS_FREE
    EXIT_ON_PROMISE = PAY_LATER


BY_ANSWER = {
    WAY_IS_FREE: Ending.EXIT_IS_FREE,
    PAY_LATER: Ending.PAYS_LATER,
    ENTRY_OPENS: Ending.ENTRY_OPENS,
}
"""The meaning of the constants with which a car park's backend answers instead of an offer."""

OF_SELLERS = frozenset({*BY_ANSWER.values(), Ending.PLACE_TAKEN, Ending.CAR_GONE})
"""What a closing message can report. A seller cannot claim that its buyer has `STOPPED`."""


class PlaceTakenReason(CodedReason):
    """A seller's sentence, in any wording, that means `Ending.PLACE_TAKEN`."""


def ending_to_send(refusal: str) -> Ending:
    """Return the code that a seller sends beside the refusal of its backend."""
    if isinstance(refusal, PlaceTakenReason):
        return Ending.PLACE_TAKEN
    return BY_ANSWER.get(refusal, Ending.OTHER)


def ending_sent(code: str, sentence: str, why: StopReason | None) -> Ending:
    """Return what a seller's message reports; the code of a later version counts as `OTHER`."""
    if not code:
        return ending_in(sentence, why)
    return Ending(code) if code in OF_SELLERS else Ending.OTHER


BY_SENTENCE = {
    **BY_ANSWER,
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
"""The meaning of the fixed sentences of released programs."""

TAKEN = re.compile(r"(the car at )?(outlet|bay) .+ (is occupied|is taken by|was served for).*")
"""The sentences with which released sellers refuse a place that another account has."""


def ending_in(sentence: str, code: StopReason | None = None) -> Ending:
    """Return what a reason without an `Ending` reports; its sentence counts if it has no code."""
    if code is not None:
        return BY_CODE.get(code, Ending.OTHER)
    if TAKEN.fullmatch(sentence):
        return Ending.PLACE_TAKEN
    return BY_SENTENCE.get(sentence, Ending.OTHER)


def means_complete(code: StopReason | None) -> bool:
    """Return whether a seller that ends a charge with this code says that no energy is missing."""
    return code is StopReason.ENERGY


def means_car_unseen(code: StopReason | None) -> bool:
    """Return whether a seller that ends a charge with this code has seen no sign of a new car."""
    return code in {StopReason.RESTART, StopReason.FAULT}


def means_leaving(sentence: str) -> bool:
    """Return whether a car wants out whose buyer ends a stay with this reason, and no `stays`."""
    return sentence not in STAYS_ALL_THE_SAME
