"""Returns reserved money to buyers whose purchase has ended before it began.

A buyer reserves its money on the ledger, and then asks the seller to start. If the connection
breaks between these two steps, the seller gives the place to others, and never learns that there is
a hold. Only the seller can release it before its end, which may be days away. So the buyer repeats
its cancellation, which names the hold, until the ledger shows that the money is back.
"""

import asyncio
import contextlib

from ledger_core import UnavailableError
from tangleway.basics.limits import WAITING_CANCELLATIONS
from tangleway.negotiation import Cancel, DialogueState, Envelope, is_hold_of
from tangleway.runtime.ledger import LedgerChecks
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.sessions.session import runtime_on


class UnusedHolds:
    """Releases the holds of one seller's ended dialogues.

    Args:
        runtime: The agent's connections, journal and clock.
    """

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._waiting: asyncio.Queue[Envelope] = asyncio.Queue(WAITING_CANCELLATIONS.most)

    def add_cancellation(self, envelope: Envelope) -> None:
        """Process the cancellation of a dialogue that is not open."""
        if isinstance(envelope.body, Cancel) and envelope.body.hold:
            with contextlib.suppress(asyncio.QueueFull):
                self._waiting.put_nowait(envelope)

    async def run(self) -> None:
        """Release the holds that cancellations name, until cancelled."""
        while True:
            envelope = await self._waiting.get()
            with contextlib.suppress(UnavailableError):  # The buyer asks again.
                await self._release_if_unused(envelope)

    async def _release_if_unused(self, envelope: Envelope) -> None:
        """Release the holds of an ended dialogue from which nothing is due."""
        assert isinstance(envelope.body, Cancel), "only cancellations wait"
        entry = await self._runtime.journal.session(envelope.dialogue.hex())
        memory = None if entry is None else DialogueState.decode(entry.snapshot)
        if memory is None or memory.terms is None or memory.partner != envelope.sender:
            return
        if not memory.ended:
            return

        runtime = runtime_on(self._runtime, memory.network)
        for hold in envelope.body.holds:
            if memory.bill.chunks and hold == memory.hold:
                continue
            # `give_back_own` would wait for a hold that does not exist, and so delay other buyers.
            status = await runtime.questions.open_hold(hold)
            if status is not None and is_hold_of(memory.terms, status.hold):
                await LedgerChecks(runtime.ledger, runtime.wallet, runtime.clock).give_back(hold)
                self._runtime.log.info("returned reserved money of a purchase that never began")
