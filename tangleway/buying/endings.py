"""Why a dialogue has ended, as a code: the only place where a buyer reads the text of a reason.

Sellers send a code with the end of a delivery (`StopReason`). Sellers of earlier software
releases (*released* ones) send only a sentence, and journals of released buyers contain only that.
Their sentences never change, so a table translates them. It also has the sentences of endings
without a code, such as the buyer's own: rewording one of them changes how journals are read.
"""

from enum import StrEnum

from tangleway.negotiation import (
    ENTRY_OPENS,
    OTHER_PLACE,
    PAY_LATER,
    WAY_IS_FREE,
    Memory,
    StopReason,
)

CAR_IS_FULL = "the car takes no more power: it is full, or has stopped by itself"

NOT_OUR_CAR = "energy flows, but the car does not report that it charges"

BUYER_RESTARTED = "the buyer has restarted"


class Ending(StrEnum):
    """The reason for the end of a dialogue, as far as it decides what a buyer does next."""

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
    """The car park opens its entry again for a car that has a stay, but is still outside."""
    OTHER_PLACE = "other_place"
    """The offer was not for the place that the buyer has named."""
    OTHER = "other"
    """Anything else, such as a refusal or a fault of the device."""


BY_CODE = {
    StopReason.BUYER: Ending.AT_DEVICE,
    StopReason.LOCAL: Ending.AT_DEVICE,
    StopReason.EMERGENCY: Ending.AT_DEVICE,
    StopReason.CABLE: Ending.CAR_GONE,
    StopReason.RESTART: Ending.CAR_GONE,
    StopReason.UNPAID: Ending.INTERRUPTED,
    StopReason.CREDIT: Ending.USED_UP,
    StopReason.ENERGY: Ending.USED_UP,
    StopReason.TIME: Ending.USED_UP,
    StopReason.MESSAGES: Ending.USED_UP,
}
"""The meaning of each code with which a seller ends a delivery."""

BY_SENTENCE = {
    WAY_IS_FREE: Ending.EXIT_IS_FREE,
    PAY_LATER: Ending.PAYS_LATER,
    ENTRY_OPENS: Ending.ENTRY_OPENS,
    OTHER_PLACE: Ending.OTHER_PLACE,
    CAR_IS_FULL: Ending.FULL,
    NOT_OUR_CAR: Ending.WRONG_CAR,
    BUYER_RESTARTED: Ending.INTERRUPTED,
    "no meter reading came in time": Ending.INTERRUPTED,
    "no voucher came in time": Ending.INTERRUPTED,
    "the voucher could not be signed in time": Ending.INTERRUPTED,
    "the cable was pulled": Ending.CAR_GONE,
    "the seller has restarted": Ending.CAR_GONE,
    "the agreed amount is reached": Ending.USED_UP,
    "the agreed energy is delivered": Ending.USED_UP,
    "the agreed time is over": Ending.USED_UP,
    "the hold ends soon": Ending.USED_UP,
} | {f"the charger has ended the session: {code}": ending for code, ending in BY_CODE.items()}
"""The meaning of the fixed sentences of released programs."""

COMPLETE_PERCENT = 95
"""A charge with this share of its agreed energy is complete: devices stop a little early. [%]"""


def ending_of(memory: Memory) -> Ending:
    """Return why a buyer's dialogue has ended."""
    if memory.stopped is StopReason.ENERGY and _lacks_energy(memory):
        return Ending.FULL  # The seller has ended a charge in which the car takes nothing.
    if memory.stopped is not None:
        return BY_CODE.get(memory.stopped, Ending.OTHER)
    if memory.bill.chunks and not memory.final and not memory.reason:
        return Ending.INTERRUPTED  # The buyer has seen the end only on the ledger.
    return BY_SENTENCE.get(memory.reason, Ending.OTHER)


def _lacks_energy(memory: Memory) -> bool:
    """Return whether the final bill has clearly less energy than was agreed."""
    agreed_wh = 0 if memory.terms is None else memory.terms.limits.energy_wh_max
    return memory.final and memory.bill.usage.energy_wh * 100 < agreed_wh * COMPLETE_PERCENT
