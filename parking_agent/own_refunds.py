"""Refunds that a car park or a toll gate makes by itself, when a session has ended."""

from tangleway.runtime import Refunds

REFUND_EVERY_S = 30.0
"""Interval between such refunds, and how long each waits for the ledger. The driver has left, and
does not wait for it. [real s]"""


async def refund_if_ended(refunds: Refunds, dialogue: bytes, *, at_most: int) -> bool:
    """Refund what a session has paid; return False if it has not ended yet.

    Raises:
        RefusedError: It was refunded before, or the ledger refuses the refund.
        UnavailableError: The node is offline.
    """
    entry = await refunds.runtime.journal.session(dialogue.hex())
    if entry is not None and not entry.ended:
        return False
    if entry is not None and entry.paid:
        await refunds.give_back(entry, min(entry.paid, at_most), within_s=REFUND_EVERY_S)
    return True
