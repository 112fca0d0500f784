"""The facts that the end of a dialogue reports, as codes.

A reason is for people. But some reasons also report a fact that the partner must know: the exit is
open, the cable is out, a person has pressed the charger's button. So a seller sends a code beside
each sentence, and its buyer saves the result as `DialogueState.ending`.
"""

from enum import StrEnum

from tangleway.negotiation.messages import (
    ENTRY_OPENS,
    PAY_LATER,
    WAY_IS_FREE,
    AnyReason,
    Explanation,
    StopReason,
)

CAR_CHANGE_S = 15.0
"""The shortest time in which one car can leave and another be plugged in. [real s]"""

UNSEEN_MAX_S = 12 * 3_600.0
"""How long any device may hide a cable until its plug-in ends: one night. [real s]"""

REPLUG_S = 30
"""How long a driver may take to pull a cable and plug it in again, before any energy. [real s]"""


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


BY_OPENING: dict[str, Ending] = {
    Opening.ENTRY: Ending.ENTRY_OPENS,
    Opening.EXIT: Ending.EXIT_IS_FREE,
    Opening.EXIT_ON_PROMISE: Ending.PAYS_LATER,
}
"""The meaning of each `Opening`. A seller's backend may also answer with its value."""


def ending_to_send(refusal: AnyReason) -> Ending:
    """Return the code that a seller sends beside the refusal of its backend."""
    if Explanation.of(refusal).is_place_taken:
        return Ending.PLACE_TAKEN
    return BY_OPENING.get(str(refusal), Ending.OTHER)


def means_complete(code: StopReason | None) -> bool:
    """Return whether a seller that ends a charge with this code says that no energy is missing."""
    return code is StopReason.ENERGY


def means_car_unseen(code: StopReason | None) -> bool:
    """Return whether a seller that ends a charge with this code has seen no sign of a new car."""
    return code in {StopReason.RESTART, StopReason.FAULT}
