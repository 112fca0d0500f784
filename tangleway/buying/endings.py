"""What has happened at the end of a purchase, and the sentences with which a buyer ends one."""

from tangleway.negotiation import DialogueState, Ending as Ending

CAR_IS_FULL = "the car takes no more power: it is full, or has stopped by itself"

NOT_OUR_CAR = "energy flows, but the car does not report that it charges"


def ending_of(memory: DialogueState) -> Ending:
    """Return what has happened at the end of a buyer's dialogue, even if nobody has reported it."""
    if memory.ending is not None:
        return memory.ending
    # Without a final bill, the buyer has seen the end only on the ledger.
    return Ending.INTERRUPTED if memory.bill.chunks and not memory.final else Ending.OTHER
