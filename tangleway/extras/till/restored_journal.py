"""Detects that a till's journal is an old copy.

With an old copy, the till would pay spent tokens again. The ledger has all payments of the till. If
the journal lacks the last payment for tokens, it also lacks these tokens.
"""

from ledger_core import ZERO, Kind
from tangleway.extras.till.spent_tokens import SpentTokens
from tangleway.runtime import Forgotten, SignedPayments


async def is_old_copy(spent: SpentTokens, payments: SignedPayments) -> bool:
    """Return whether the till's journal is an old copy.

    This is the case if the till has paid for a spent token that the journal does not contain.

    Args:
        spent: The journal's spent tokens.
        payments: The payments of the till's account.

    Raises:
        UnavailableError: The node is offline.
    """
    is_old = False
    number = await spent.next_number()
    if number is None and spent.accepts_earlier_tokens and await payments.has_pruned_payments():
        return True  # Any token may have been spent before this empty journal began.
    async for payment in payments.unknown(number):
        if isinstance(payment, Forgotten):
            # The journal cannot be checked. It is only trusted if it has no number for this
            # account yet, like the journals of 0.1.0.
            return not await payments.is_new()
        if payment["kind"] == Kind.TRANSFER and payment["digest"].tobytes() != ZERO:
            is_old = not await spent.has_payment(payment)
            break
    if not is_old:
        await spent.note_number(await payments.catch_up())
    return is_old
