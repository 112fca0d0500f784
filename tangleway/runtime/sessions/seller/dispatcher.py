"""All sales of one seller: passes each frame to its sale, and starts and continues sales.

A frame of a running sale goes to that `SellerSession` at once. Any other goes to the `OfferDesk`,
which answers requests one at a time, with the `BaseSeller`'s offer or refusal. When a
buyer accepts an offer, a new sale begins. A *peer* is the connection on which a frame has arrived.

No sale can end another one. Errors of devices are expected, and an error in the program only
interrupts its own dialogue (`interruptions`). The agent only ends if its journal is damaged or
cannot be written. What a seller does when many buyers come at once is in `crowds`.
"""

import asyncio
import contextlib
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import Self

from tangleway.basics.sparse_log import SparseLog
from tangleway.negotiation import (
    Cancel,
    DialogueState,
    Envelope,
    FrameError,
    Role,
    SellerDialogue,
    Stop,
    unearned,
    unseal,
)
from tangleway.negotiation.messages import claimed_dialogue, detach_ticket
from tangleway.negotiation.seller import lost_sale_failure
from tangleway.runtime.clock import pass_turns, right_clock
from tangleway.runtime.disk_watch import watch_disk
from tangleway.runtime.journal.reopening import open_dialogues
from tangleway.runtime.journal.session_summary import SessionSummary
from tangleway.runtime.links import Listener, SupportsAddresses, SupportsSparing
from tangleway.runtime.places.places import (
    ReservationBook,
)
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.sessions.offers import OfferDesk, PendingOffer
from tangleway.runtime.sessions.seller.admission import Admission, WaitingFrames
from tangleway.runtime.sessions.seller.customers import Blocklist, CustomerAccounts
from tangleway.runtime.sessions.seller.interface import BaseSeller
from tangleway.runtime.sessions.seller.interruptions import continue_after_error
from tangleway.runtime.sessions.seller.sale import SellerSession
from tangleway.runtime.sessions.seller.sale_messages import LastWord
from tangleway.runtime.sessions.session import (
    runtime_on,
    unwrapped_task_group,
)
from tangleway.runtime.sessions.settlement.account_receipts import AccountReceipts
from tangleway.runtime.sessions.settlement.ledger_receipts import ReceiptFetcher
from tangleway.runtime.sessions.settlement.refunds import keep_paying_refunds, pay_saved_refund
from tangleway.runtime.sessions.settlement.stray_holds import StrayHolds
from tangleway.runtime.sessions.settlement.unused_holds import UnusedHolds
from tangleway.runtime.tasks import JOURNAL_ERRORS, keep_running

ENDED_KEPT_MAX = 500
"""Maximum number of ended dialogues that still answer a repeated message with their closing
message."""


WIND_UP_S = 3.0
"""How long a stopping seller waits for its dialogues to end. Dialogues that are still open continue
at the next start. [real s]"""


class SellerSessions:
    """All dialogues of one seller, with one listening socket.

    Args:
        runtime: The agent's connections, journal and clock.
        trade: The agent's decisions and devices.
        listener: The socket for buyers.
    """

    _group: asyncio.TaskGroup
    """All tasks, while `run` runs."""

    def __init__(self, runtime: Runtime, trade: BaseSeller, listener: Listener) -> None:
        self._runtime = runtime
        seller = trade
        self._backend = seller
        self._history = seller._history  # noqa: SLF001 (no part of the promise)
        self._listener = listener
        self._open: dict[bytes, SellerSession] = {}
        self._ended: OrderedDict[bytes, LastWord] = OrderedDict()
        self._is_closing = False
        self._one_ended = asyncio.Event()

        self._sparse_log = SparseLog(runtime.clock.now_us)

        self._receipts = ReceiptFetcher(runtime)
        book = runtime.settings.receipt_book
        self._documents = None if book is None else AccountReceipts(runtime, seller, book)
        self._unused_holds = UnusedHolds(runtime)
        self._stray_holds = [
            StrayHolds(each, lambda: [sale.memory for sale in self._open.values()])
            for each in runtime.on_each_ledger
        ]
        self._backlog_lock = asyncio.Lock()
        self._blocklist = Blocklist(runtime.journal, is_exempt=seller.is_own_kiosk)
        self._customers = CustomerAccounts(
            runtime.journal,
            lambda: [sale.memory for sale in self._open.values()],
            is_own_kiosk=seller.is_own_kiosk,
        )
        seller.report_debts_to(self._customers.add_debt)
        self._reservations = ReservationBook(
            runtime.ledger,
            runtime.clock,
            is_regular=self._customers.is_regular,
            ledger_of=lambda terms: runtime_on(runtime, terms.network).ledger,
        )
        self._offers = OfferDesk(
            runtime,
            seller,
            listener=listener,
            blocklist=self._blocklist,
            customers=self._customers,
            reservations=self._reservations,
            sale_of=lambda dialogue: sale.memory if (sale := self._open.get(dialogue)) else None,
        )

        self._is_answering = False
        self._waiting = WaitingFrames()
        self._admission = Admission(self._open.values(), self._reservations, runtime.journal)
        self._address_of: Callable[[bytes], str] = (
            listener.address_of if isinstance(listener, SupportsAddresses) else bytes.hex
        )
        if isinstance(listener, SupportsSparing):
            listener.spare(self._admission.spared_peers)

        self.sales = runtime.sales
        """The sales of today and this week."""
        self.running: Mapping[bytes, SellerSession] = self._open
        """The sales that have not ended, by dialogue."""
        self.on_end: Callable[[DialogueState], None] = lambda _: None
        """Called with each sale that has ended."""

    @classmethod
    def open(cls, runtime: Runtime, trade: BaseSeller, endpoint: str) -> Self:
        """Listen at `endpoint` with the agent's identity.

        Raises:
            EndpointInUseError: Another program uses the address.
        """
        return cls(runtime, trade, runtime.transport.listen(endpoint, runtime.key_pair))

    @property
    def endpoint(self) -> str:
        """The seller's address for buyers."""
        return self._listener.endpoint

    def report_failed_negotiations_to(self, report: Callable[[DialogueState], None]) -> None:
        """Call `report` after each refusal, and each rejection that returns its offer."""
        self._offers.on_failure = report

    @property
    def queue_length(self) -> int:
        """The number of cars that wait for a free place."""
        return self._offers.waiting_list.queue_length

    async def run(self) -> None:
        """Continue dialogues that were interrupted, then serve until cancelled.

        Raises:
            JournalUnavailableError: The journal cannot be written.
            JournalDamagedError: The journal is damaged.
        """
        if self._documents:
            await self._documents.open()
        async with unwrapped_task_group() as self._group:
            self._start_background_tasks()
            await self._restore()
            await self._receive_frames()

    # Routing.

    async def _receive_frames(self) -> None:
        """Route the frames of running sales at once, and all others one after the other."""
        while True:
            peer, received = await self._listener.receive()
            sale = self._open.get(claimed_dialogue(received))
            if sale is not None and sale.memory.peer == peer:
                await self._route_safely(peer, received)
            elif self._is_answering:
                self._waiting.put(peer, received, address=self._address_of(peer))
            else:
                self._is_answering = True
                self._group.create_task(self._answer(peer, received))

    async def _answer(self, peer: bytes, received: bytes) -> None:
        """Route a frame that has no running sale, and then those that have arrived meanwhile."""
        try:
            await self._route_safely(peer, received)
            await pass_turns(1)  # Running sales go on between any two frames.
            if not self._waiting.is_empty:
                await self._waiting.serve(self._route_safely)
        finally:
            self._is_answering = False

    async def _route_safely(self, peer: bytes, received: bytes) -> None:
        """Route a frame; an error in the program affects no other buyer."""
        try:
            await self._route(peer, received)
        except JOURNAL_ERRORS:
            raise
        except Exception:  # noqa: BLE001  (it is logged, with its traceback)
            self._sparse_log.write(self._runtime.log.exception, "could not process a frame")

    async def _route(self, peer: bytes, received: bytes) -> None:
        """Check a frame's signature, and pass it to its sale or to the offers."""
        if (reply := await self._backend.answer_queue_question(received)) is not None:
            await self._listener.send(peer, reply)
            return

        frame, ticket = detach_ticket(received)
        try:
            envelope = unseal(frame)
        except FrameError as error:
            self._sparse_log.write(self._runtime.log.info, "ignoring a frame", reason=str(error))
            return

        if isinstance(envelope.body, Cancel) and envelope.dialogue not in self._open:
            self._unused_holds.add_cancellation(envelope)

        if known := self._open.get(envelope.dialogue) or self._ended.get(envelope.dialogue):
            if envelope.sender == known.memory.partner:
                await known.receive_from_peer(envelope, frame, peer=peer)
        elif isinstance(envelope.body, Stop) and self._runtime.restored:
            answer = partial(self._end_lost_sale, envelope, peer=peer)
            for strays in self._stray_holds:
                strays.hurry(envelope.sender, answer=answer)
        elif not self._is_closing:
            accepted = await self._offers.receive(envelope, frame, ticket=ticket, peer=peer)
            if accepted is not None and await self._admit(accepted, envelope, peer=peer):
                await self._begin_sale(accepted, envelope, frame, peer=peer)

    async def _end_lost_sale(self, stop: Envelope, *, peer: bytes) -> None:
        """Tell a buyer that its sale, which the restored journal lacks, has ended."""
        await self._listener.send(peer, lost_sale_failure(self._runtime.key_pair, stop))

    # The beginning and the end of a sale.

    async def _begin_sale(
        self, accepted: PendingOffer, acceptance: Envelope, frame: bytes, *, peer: bytes
    ) -> None:
        self._offers.close(accepted, has_sale=True)
        sale = self._add_sale(accepted.memory)
        sale.add_negotiation(accepted.frames)
        await sale.receive_from_peer(acceptance, frame, peer=peer)
        self._group.create_task(sale.run_and_report(on_end=self._retire))

    def _add_sale(
        self, memory: DialogueState, summary: SessionSummary | None = None
    ) -> SellerSession:
        """Create the sale of a dialogue, and add it to the open ones."""
        sale = SellerSession(
            runtime_on(self._runtime, memory.network),
            SellerDialogue(self._runtime.key_pair, memory),
            seller=self._backend,
            listener=self._listener,
            blocklist=self._blocklist,
            customers=self._customers,
            backlog_lock=self._backlog_lock,
            summary=summary,
            reservations=self._reservations,
        )
        self._open[memory.dialogue] = sale
        if self._history:
            self._history.update(memory)
        if self._documents:
            sale.issue_with(self._documents.for_buyer)
        return sale

    async def _retire(self, sale: SellerSession, error: BaseException | None) -> None:
        """Free the place of a sale that no longer runs, pay its refund, and record its end."""
        if error is not None:
            sale = await continue_after_error(
                sale, error, runtime=self._runtime, reopen=self._add_sale
            )

        memory = sale.memory
        if memory.ended and self._history:  # Before the next buyer can ask for its place.
            self._history.add(memory)
        await sale.free()
        if memory.ended and unearned(memory):
            await pay_saved_refund(self._runtime, memory.dialogue.hex())

        del self._open[memory.dialogue]
        self._one_ended.set()
        self._receipts.add_session(memory)
        if memory.terms and memory.paid > unearned(memory):
            self._reservations.allowance.refill(memory.terms)
        if memory.ended:
            self.sales.add(memory)
            if self._documents:
                self._documents.add(memory)
            self.on_end(memory)
            self._ended[memory.dialogue] = sale.last_word()
        if len(self._ended) > ENDED_KEPT_MAX:
            self._ended.popitem(last=False)

    async def _admit(self, accepted: PendingOffer, acceptance: Envelope, *, peer: bytes) -> bool:
        """Return whether an acceptance begins a sale; if not, end its negotiation."""
        memory = accepted.memory
        log = self._runtime.log
        reason = await self._admission.why_not_in_crowd(memory) if self._waiting.is_crowded else ""

        # This also waits for the journal's earlier work, so that new sales cannot swamp it.
        dialogue = memory.dialogue.hex()
        if not reason and await self._runtime.journal.messages(dialogue):
            self._sparse_log.write(log.warning, "ignoring an old request", dialogue=dialogue[:8])
            self._offers.close(accepted, has_sale=False)
            return False

        reason = reason or self._offers.why_outdated(accepted)
        if not reason and self._open:
            reason = self._admission.make_room_or_refuse(acceptance.sender, peer)
        if reason:
            await self._offers.decline(accepted, acceptance, reason, peer=peer)
        return not reason

    # The seller's start and stop.

    def _start_background_tasks(self) -> None:
        runtime = self._runtime
        for task, what in (
            (self._receipts.run, "looking for receipts"),
            (self._offers.waiting_list.run, "calling waiting cars"),
            (self._unused_holds.run, "returning reserved money"),
            (partial(keep_paying_refunds, runtime), "paying refunds"),
            (partial(runtime.debts.report, runtime.telemetry), "publishing debts"),
            (partial(watch_disk, runtime, runtime.telemetry), "watching the disk"),
        ):
            self._group.create_task(keep_job(runtime, task, what))
        for strays in self._stray_holds:
            self._group.create_task(keep_job(runtime, strays.run, "releasing stray holds"))
        if self._documents:
            self._group.create_task(keep_job(runtime, self._documents.run, "issuing receipts"))
            follow = self._documents.follow_kiosk
            self._group.create_task(keep_job(runtime, follow, "reading the kiosk's book"))

    async def _restore(self) -> None:
        """Load what the journal knows of buyers, and continue the sales that were open."""
        runtime = self._runtime
        await self._blocklist.load()
        await self._customers.load()
        await self.sales.load()
        if self._history:
            await self._history.load(runtime.journal)

        if await runtime.journal.open_dialogues():  # The clock may have been set since.
            for on in runtime.on_each_ledger:
                await on.clock_offset.measure(on.ledger, on.clock)
        clock = right_clock(runtime.clock, runtime.clock_offset)
        for memory, summary in await open_dialogues(runtime.journal, clock, Role.SELLER):
            sale = self._add_sale(memory, summary)
            self._group.create_task(sale.run_and_report(sale.resume, on_end=self._retire))

    async def wind_up(self) -> None:
        """End the dialogues that cannot pause, and wait for that, but at most for WIND_UP_S."""
        self._is_closing = True
        for session in self._open.values():
            session.post(session.wind_up)
        with contextlib.suppress(TimeoutError):
            async with self._runtime.clock.timeout(WIND_UP_S):
                while not all(session.outlasts_stop for session in self._open.values()):
                    self._one_ended.clear()
                    await self._one_ended.wait()


async def keep_job(runtime: Runtime, job: Callable[[], Awaitable[None]], what: str) -> None:
    """Keep a seller's background task running, unless the journal fails."""
    await keep_running(job, what, clock=runtime.clock, log=runtime.log, fatal=JOURNAL_ERRORS)
