"""Releases the holds for a seller that belong to none of its running sales.

A restored ledger may have a hold without the record that closed it, and a restored journal may lack
the sale. The buyer's money would then stay reserved until the hold ends, which may take days.

The seller does not submit an ended sale's voucher again, because the ledger may have lost a refund
with it. `LostPayments` recovers the payments that were not final yet.

A buyer that has survived a restore may try to stop a sale that the seller has never heard of. Its
car may be waiting at the exit, so its hold is released at once.
"""

import asyncio
from collections.abc import Awaitable, Callable, Container, Iterable
from contextlib import suppress

from ledger_core import Hold, RefusedError, UnavailableError, format_sum
from tangleway.negotiation import DialogueState, is_hold_of
from tangleway.runtime.clock import monotonic_s
from tangleway.runtime.ledger import Found, ReconnectingLedger, latest_first, open_holds
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.sessions.settlement.payment_recovery import OTHERS_S

SEARCH_INTERVAL_S = 60.0
"""[real s]"""

GRACE_S = 2 * OTHERS_S
"""How long a hold stays open after it was found. Its buyer may still settle it, and then the seller
gets its money. [real s]"""

STOPS_INTERVAL_S = 1.0
"""The shortest time between two searches, however many buyers try to stop a sale. [real s]"""

HOLDS_MAX = 1_024
"""Maximum number of open holds that are followed; four for each outlet of the largest site."""


class StrayHolds:
    """Searches one of a seller's ledgers.

    Args:
        runtime: The seller on that ledger.
        running: Returns the sales that have not ended.
    """

    def __init__(self, runtime: Runtime, running: Callable[[], Iterable[DialogueState]]) -> None:
        self._runtime = runtime
        self._running = running
        self._connections = 0
        self._searched = -1
        """The last position that was searched."""
        self._holds: dict[bytes, Hold] = {}
        self._stray_since_s: dict[bytes, float] = {}
        self._stopping: dict[bytes, Callable[[], Awaitable[None]]] = {}
        """How to answer each buyer that tries to stop an unknown sale."""
        self._has_stop = asyncio.Event()

    def hurry(self, buyer: bytes, *, answer: Callable[[], Awaitable[None]]) -> None:
        """Release a buyer's holds without a sale now, and call `answer` if it had any."""
        may_have_hold = self._searched < 0 or any(it.payer == buyer for it in self._holds.values())
        if may_have_hold and len(self._stopping) < HOLDS_MAX:
            self._stopping[buyer] = answer
            self._has_stop.set()

    async def run(self) -> None:
        """Release such holds until cancelled. A simulation has none without a restore."""
        runtime = self._runtime
        is_real = isinstance(runtime.ledger, ReconnectingLedger)
        while (is_real and not runtime.settings.clock.epoch_us) or runtime.restored:
            with suppress(TimeoutError):
                async with runtime.clock.timeout(SEARCH_INTERVAL_S - STOPS_INTERVAL_S):
                    await self._has_stop.wait()
            self._has_stop.clear()
            stopping, self._stopping = self._stopping, {}
            with suppress(RefusedError, UnavailableError):
                await self._search()
                for buyer in await self._release_strays(at_once=stopping) & stopping.keys():
                    await stopping[buyer]()
            await runtime.clock.sleep(STOPS_INTERVAL_S)
        await asyncio.Event().wait()  # A job that ends would be started again and again.

    async def _search(self) -> None:
        """Add the holds that are new. After a reconnection, the ledger may be an older one."""
        runtime = self._runtime
        ledger = runtime.ledger
        own = runtime.wallet.public_key
        if isinstance(ledger, ReconnectingLedger) and ledger.connections != self._connections:
            self._connections = ledger.connections
            self._searched = -1

        if self._searched >= 0:  # Usually nothing is new, and this answer is short.
            news = await runtime.questions.history(own, after=self._searched)
            if isinstance(news, Found) and not news.value:
                return
        if (latest := await anext(latest_first(ledger, own), None)) is None:
            return
        now_us = runtime.clock.now_us()
        async for hold in open_holds(ledger, own, now_us=now_us, after=self._searched):
            if hold.payee == own and hold.ends_at > now_us:
                if len(self._holds) >= HOLDS_MAX and hold.id not in self._holds:
                    return
                self._holds[hold.id] = hold
        self._searched = latest.position

    async def _release_strays(self, *, at_once: Container[bytes]) -> set[bytes]:
        """Release the holds whose grace is over, and those of some buyers; return their payers."""
        runtime = self._runtime
        strays = await self._find_strays()
        now_s = monotonic_s(runtime.clock)
        self._stray_since_s = {each.id: self._stray_since_s.get(each.id, now_s) for each in strays}

        payers = set()
        for hold in strays:
            if hold.payer in at_once or now_s >= self._stray_since_s[hold.id] + GRACE_S:
                answer, _ = await runtime.wallet.release(hold.id)
                payers.add(hold.payer)
                runtime.log.warning(
                    "releasing a hold without a sale",
                    amount=format_sum(hold.amount),
                    verdict=answer.verdict.name,
                )
        return payers

    async def _find_strays(self) -> list[Hold]:
        """Return the open holds without a running sale, and forget the closed ones."""
        runtime = self._runtime
        holds = []
        for hold in _without_sale(self._holds.values(), self._running()):
            if hold.ends_at > runtime.clock.now_us() and await runtime.questions.open_hold(hold.id):
                holds.append(hold)
            else:
                del self._holds[hold.id]
        if not holds:
            return []
        # A sale that an error has stopped goes on after the next start.
        entries = await runtime.journal.open_dialogues()
        return _without_sale(holds, (DialogueState.decode(each.snapshot) for each in entries))


def _without_sale(holds: Iterable[Hold], sales: Iterable[DialogueState]) -> list[Hold]:
    terms = {each.terms.digest(): each.terms for each in sales if each.terms is not None}
    return [it for it in holds if not (it.digest in terms and is_hold_of(terms[it.digest], it))]
