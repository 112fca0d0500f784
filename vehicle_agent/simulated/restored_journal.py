"""Checks whether a car's journal is an old copy, with which the car would repeat purchases."""

import contextlib

from ledger_core import UnavailableError
from tangleway.negotiation import DialogueState
from tangleway.runtime import Runtime, search_holds_again
from vehicle_agent.errors import OldJournalError

ASK_AGAIN_S = 1.0
"""Interval between questions to a node that is offline. [real s]"""

HURRIED_S = 5.0
"""How long a car that may not wait gives the node to answer. [real s]"""


async def check_journal(runtime: Runtime, *, again: bool, may_wait: bool) -> None:
    """Wait until the ledger shows that the journal contains all payments of this car.

    Payments that another car made from the same account do not count. Payments that the node has
    deleted cannot be checked.

    Args:
        again: Continue even if the journal is an old copy.
        may_wait: Whether to wait while the node is offline. If not, the check is skipped, so that a
            car can still leave a car park. A car with an unfinished payment never waits.

    Raises:
        OldJournalError: Some payments are missing.
    """
    payments = runtime.wallet.payments
    may_wait = may_wait and not await _has_unfinished_payment(runtime)
    while payments is not None:
        with contextlib.suppress(UnavailableError, TimeoutError):
            if not may_wait:
                async with runtime.clock.timeout(HURRIED_S):
                    await runtime.questions.account(runtime.key_pair.public_key)
            if await payments.are_lost():
                if not again:
                    raise OldJournalError
                await search_holds_again(runtime)
            await payments.catch_up()
            return
        if not may_wait:
            return
        await runtime.clock.sleep(ASK_AGAIN_S)


async def _has_unfinished_payment(runtime: Runtime) -> bool:
    """Return whether a seller may still wait for a voucher, although the car has driven on."""
    memories = [
        DialogueState.decode(entry.snapshot) for entry in await runtime.journal.open_dialogues()
    ]
    return any(memory.voucher and not memory.awaits_ledger for memory in memories)
