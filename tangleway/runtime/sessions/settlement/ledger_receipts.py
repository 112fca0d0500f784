"""Tasks after the end of a session: its receipt is fetched and saved, and the journal shrinks.

All this runs in the background and never delays a customer. The journal contains the sessions whose
receipts are missing, so a restart forgets none. If a receipt is not available yet, it is requested
again, at growing intervals. If the node no longer has it, it is recorded as unavailable.

With its receipt saved, a session is archived, which keeps only its lasting evidence. Those that an
earlier release or a crash has left are archived one by one, while no receipt is due. Old dialogues
are deleted.

A request also reveals a payment that the node has lost before it was final. `LostPayments` then
submits or makes it again, and the receipt is that of the replacement.
"""

import asyncio
import contextlib

import msgspec

from ledger_core import (
    CheckFailedError,
    Kind,
    Receipt,
    RefusedError,
    UnavailableError,
    id_of_record,
    parse_records,
)
from tangleway.negotiation import (
    DialogueState,
    Performative,
    Role,
    SessionReceipt,
    SessionReceiptError,
    verify_session_receipt,
)
from tangleway.node.client import Found, PrunedError
from tangleway.runtime.clock import confirmed_us, monotonic_s
from tangleway.runtime.errors import (
    JournalDamagedError,
    JournalUnavailableError,
    PaymentLostError,
    ReceiptUnwritableError,
    RecordMissingError,
)
from tangleway.runtime.journal.archive import ArchivingJournal
from tangleway.runtime.journal.notes import JournalNotes
from tangleway.runtime.journal.receipt_notes import (
    PROVEN_ENDS,
    RECEIPT_NOTE,
    SIGNED_NOTE,
    PaymentFinality,
    ReceiptNote,
    ReceiptState,
)
from tangleway.runtime.journal.shrinking import shrink_session
from tangleway.runtime.ledger import ReceiptFolder
from tangleway.runtime.ledger.proofs import MemoryReceipts
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.sessions.session import runtime_on
from tangleway.runtime.sessions.settlement.payment_recovery import LostPayments
from tangleway.runtime.sessions.settlement.refunds import check_refund_final

FIRST_LOOK_S = 0.2
"""How long after a session its receipt is first requested: the log has signed a checkpoint by then.
[real s]"""

BACK_OFF = 2.0
"""Factor by which the pause grows after each request."""

LONGEST_PAUSE_S = 300.0
"""Maximum pause between two requests for a receipt. If the validators are offline for a day, a
session sends about three hundred requests. [real s]"""

DUE_MAX = 10_000
"""Maximum number of sessions that wait for their receipt at one time; more are loaded from the
journal at the next start."""

FORGET_EVERY = 100
"""Number of ended dialogues after which old ones are deleted from the journal."""

FORGET_UNPAID_EVERY = 1_000
"""The same while no session is paid. Strangers can cause unpaid dialogues for free, so these must
neither fill the disk nor cause a search of the journal every moment."""

KEPT_NOTE = ReceiptNote(state=ReceiptState.KEPT, finality=PaymentFinality.FINAL).encode()
"""The journal entry of nearly every receipt; a start need not read it for each sale."""

RECEIPT_MESSAGES = frozenset(
    {Performative.PROPOSE, Performative.ACCEPT, Performative.CONFIRM, Performative.METER}
)
"""Types of messages that a receipt may contain."""


def _closing_record_id(memory: DialogueState) -> bytes:
    """Return the id of the record that closed a session; a credit note may have followed it."""
    known = memory.transactions
    return next((record for record in reversed(known) if record != memory.credit), known[-1])


SHORTEST_S = 1e-6
"""Shortest pause between requests. Clocks cannot measure shorter pauses, which might therefore
never end. [real s]"""


class _Due(msgspec.Struct):
    """A session whose receipt is missing."""

    at_s: float
    """When to request the receipt, on the clock of `monotonic_s`. [real s]"""
    pause_s: float = FIRST_LOOK_S
    """Time between this request for the receipt and the next one. [real s]"""


class ReceiptFetcher:
    """Fetches and saves the receipts of one agent's ended sessions."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._notes = JournalNotes(runtime.journal, RECEIPT_NOTE)
        self._signed_values = JournalNotes(runtime.journal, SIGNED_NOTE)
        self._lost_payments = LostPayments(runtime)
        self._own_lost_payments = LostPayments(runtime.own or runtime)
        self._due: dict[str, _Due] = {}
        self._new_session = asyncio.Event()
        self._is_loaded = asyncio.Event()
        self._ended_sessions = 0
        self._backlog: list[str] = []
        """Ids of earlier sessions that are still to be archived."""
        if runtime.follower is not None:
            runtime.follower.on_change.append(self._request_all_again)

    async def run(self) -> None:
        """Fetch the missing receipts of ended sessions until cancelled.

        Raises:
            JournalUnavailableError: The journal cannot be written.
            JournalDamagedError: The journal is damaged.
        """
        await self._load_missing_receipts()
        self._is_loaded.set()
        await self._clean_up_journal()
        while True:
            if self._backlog:
                await self._shrink_earlier_session()
            else:
                await self._wait_until_due()
            now_s = monotonic_s(self._runtime.clock)
            for dialogue in [each for each, due in self._due.items() if due.at_s <= now_s]:
                await self._request_receipt(dialogue)
            if self._ended_sessions >= FORGET_EVERY:
                await self._clean_up_journal()

    def add_session(self, memory: DialogueState) -> None:
        """Add a session that has ended."""
        self._ended_sessions += 1
        if memory.end in PROVEN_ENDS and memory.transactions:
            self._add_missing_receipt(memory.dialogue.hex())
        elif self._ended_sessions >= FORGET_UNPAID_EVERY:
            self._new_session.set()

    async def until_done(self, within_s: float) -> None:
        """Wait until no receipt is missing, but at most `within_s`. [real s]

        If a node has lost a payment, the buyer must wait some time before it may pay again. In that
        case, `within_s` starts after this time, so that the buyer does not end before it has paid.
        """
        await self._is_loaded.wait()
        clock = self._runtime.clock
        start_s = monotonic_s(clock)
        while (
            self._due
            and monotonic_s(clock) < max(start_s, self._lost_payments.others_until_s) + within_s
        ):
            await clock.sleep(FIRST_LOOK_S)

    async def _load_missing_receipts(self) -> None:
        journal = self._runtime.journal
        if isinstance(journal, ArchivingJournal):
            names = await journal.notes_other_than(RECEIPT_NOTE, KEPT_NOTE)
        else:
            names = list(await journal.notes(RECEIPT_NOTE))

        for name in names:
            dialogue = name.removeprefix(RECEIPT_NOTE)
            note = await self._notes.get(dialogue)
            if note is not None and note.state is ReceiptState.DUE:
                self._add_missing_receipt(dialogue)

    def _request_all_again(self) -> None:
        """Ask a node that has taken over at once: payments that it lacks may expire."""
        for dialogue in list(self._due):
            self._add_missing_receipt(dialogue)

    def _add_missing_receipt(self, dialogue: str) -> None:
        if len(self._due) < DUE_MAX:
            self._due[dialogue] = _Due(monotonic_s(self._runtime.clock) + FIRST_LOOK_S)
            self._new_session.set()

    async def _wait_until_due(self) -> None:
        """Wait until a receipt must be requested, or another session has ended."""
        self._new_session.clear()
        if not self._due:
            await self._new_session.wait()
            return
        next_s = min(due.at_s for due in self._due.values())
        wait_s = next_s - monotonic_s(self._runtime.clock)
        if wait_s > 0:
            with contextlib.suppress(TimeoutError):
                async with self._runtime.clock.timeout(max(wait_s, SHORTEST_S)):
                    await self._new_session.wait()

    async def _request_receipt(self, dialogue: str) -> None:
        """Request the receipt of one session, and save it."""
        try:
            await self._fetch_and_save(dialogue)
        except (PrunedError, SessionReceiptError) as error:
            await self._save_result(dialogue, ReceiptState.GONE, str(error))
        except PaymentLostError as error:
            await self._report_loss(dialogue, str(error))
            self._retry_later(dialogue, error)
        except (UnavailableError, CheckFailedError, RefusedError) as error:
            self._retry_later(dialogue, error)
        except JournalDamagedError:
            raise
        except Exception as error:
            self._runtime.log.exception("could not get a receipt", dialogue=dialogue[:8])
            self._retry_later(dialogue, error)
        else:
            await self._save_result(dialogue, ReceiptState.KEPT)

    async def _fetch_and_save(self, dialogue: str) -> None:
        runtime = self._runtime
        entry = await runtime.journal.session(dialogue)
        if entry is None:
            raise SessionReceiptError("the journal no longer has the session")
        memory = DialogueState.decode(entry.snapshot)
        runtime = runtime_on(runtime, memory.network)
        if memory.role is Role.SELLER and memory.credit_note:
            await check_refund_final(runtime, memory)

        messages = await runtime.journal.messages(dialogue)
        terms = memory.terms
        assert terms is not None, "a paid dialogue has terms"
        proof = await self._ledger_receipt(memory)
        signed_meter = await self._signed_values.get(dialogue) or ()

        def build() -> bytes:
            receipt = SessionReceipt.of(
                (message.frame for message in messages if message.performative in RECEIPT_MESSAGES),
                terms=terms,
                ledger=proof,
                signed_meter=signed_meter,
            )
            frames = [each.frame for each in messages if each.performative == Performative.RECEIPT]
            content = receipt.packed(frames).encode()
            verify_session_receipt(content, runtime.proofs.policy)
            return content

        name = f"{dialogue}.json"
        if isinstance(runtime.receipts, MemoryReceipts) and runtime.receipts.defers:
            runtime.receipts.defer(name, build)
        else:
            await runtime.receipts.keep(name, build())
        if isinstance(runtime.receipts, ReceiptFolder):  # Nobody can accept a simulated loss.
            runtime.proofs.guard(proof)

    async def _ledger_receipt(self, memory: DialogueState) -> Receipt:
        """Return the receipt of the record that closed a session, or of its replacement."""
        runtime = runtime_on(self._runtime, memory.network)
        is_repeated = False
        try:
            receipt = await self._closing_receipt(runtime, _closing_record_id(memory))
        except RecordMissingError:
            receipt = await self._closing_receipt(runtime, await self._recover(memory))
            is_repeated = parse_records(receipt.record)[0]["kind"] == Kind.TRANSFER
        if memory.role is Role.SELLER:
            await runtime.sales.book_recovered(memory.dialogue.hex())
        if memory.service.on_hold and is_repeated:
            raise SessionReceiptError(
                "the node's disk had lost the payment before it was final, so it was repeated: ask"
                f" for the receipt of transaction {id_of_record(receipt.record).hex()}"
            )
        return receipt

    async def _recover(self, memory: DialogueState) -> bytes:
        """Return the id of the record that replaces a lost one; without one, book the loss."""
        runtime = runtime_on(self._runtime, memory.network)
        lost = self._lost_payments if runtime is self._runtime else self._own_lost_payments
        try:
            return await lost.closing(memory)
        except PaymentLostError:
            if memory.role is Role.SELLER:
                await runtime.sales.book_lost(memory.dialogue.hex())
            raise

    async def _closing_receipt(self, runtime: Runtime, transaction: bytes) -> Receipt:
        """Return the receipt of a record.

        For a HOLD, return the receipt of the record that has closed it.
        """
        receipt = await runtime.proofs.receipt(transaction)
        if int(parse_records(receipt.record)[0]["kind"]) != Kind.HOLD:
            return receipt
        hold = await runtime.questions.hold(transaction)
        if not isinstance(hold, Found) or hold.value.closed_by is None:
            raise UnavailableError("the node does not show what closed the hold: ask again later")
        return await runtime.proofs.receipt(hold.value.closed_by)

    async def _save_result(self, dialogue: str, state: ReceiptState, reason: str = "") -> None:
        """Save the result for a receipt, and publish it as telemetry."""
        finality = (
            PaymentFinality.FINAL
            if state is ReceiptState.KEPT
            else await self._saved_finality(dialogue)
        )
        note = ReceiptNote(state=state, finality=finality, reason=reason)
        await self._runtime.journal.note(RECEIPT_NOTE + dialogue, note.encode())
        await self._runtime.journal.note(SIGNED_NOTE + dialogue, None)
        await self._lost_payments.forget(dialogue)
        await self._own_lost_payments.forget(dialogue)
        if state is ReceiptState.KEPT and self._archiving_journal:
            await self._archiving_journal.archive(dialogue)
        del self._due[dialogue]
        fields = msgspec.to_builtins(note)
        self._runtime.log.info("receipt", dialogue=dialogue[:8], **fields)
        self._runtime.telemetry.publish("receipt", dialogue=dialogue, **fields)

    async def _report_loss(self, dialogue: str, reason: str) -> None:
        """Record once that a payment is lost, and tell the agent's owner the reason."""
        note = ReceiptNote(state=ReceiptState.DUE, reason=reason)
        saved = await self._runtime.journal.notes(RECEIPT_NOTE + dialogue)
        if note.encode() not in saved.values():
            await self._runtime.journal.note(RECEIPT_NOTE + dialogue, note.encode())
            self._runtime.log.warning("a payment is lost", dialogue=dialogue[:8], reason=reason)
            fields = msgspec.to_builtins(note)
            self._runtime.telemetry.publish("receipt", dialogue=dialogue, **fields)

    async def _saved_finality(self, dialogue: str) -> PaymentFinality:
        """Return how certain a payment was when its session ended."""
        saved = await self._notes.get(dialogue)
        return PaymentFinality.DURABLE if saved is None else saved.finality

    def _retry_later(self, dialogue: str, error: Exception) -> None:
        due = self._due[dialogue]
        self._runtime.log.info("no receipt yet", dialogue=dialogue[:8], reason=str(error))
        now_s = monotonic_s(self._runtime.clock)
        due.at_s = now_s + due.pause_s
        if now_s < self._lost_payments.others_until_s:
            due.at_s = min(due.at_s, self._lost_payments.others_until_s)
        due.pause_s = min(LONGEST_PAUSE_S, due.pause_s * BACK_OFF)

    @property
    def _archiving_journal(self) -> ArchivingJournal | None:
        """The journal, if it archives. That of a scenario does not: reports draw every voucher."""
        journal = self._runtime.journal
        is_scenario = self._runtime.settings.clock.epoch_us > 0
        return journal if not is_scenario and isinstance(journal, ArchivingJournal) else None

    async def _clean_up_journal(self) -> None:
        """Delete the oldest dialogues, and find the sessions that are not archived yet."""
        self._ended_sessions = 0
        await self._delete_old_dialogues()
        if self._archiving_journal:
            self._backlog = await self._archiving_journal.archivable()
            await self._release_space_if_idle()

    async def _shrink_earlier_session(self) -> None:
        """Shrink one session of the backlog. A full disk postpones the rest, and ends nothing."""
        runtime = self._runtime
        try:
            await shrink_session(runtime.journal, runtime.receipts, self._backlog.pop())
        except (ReceiptUnwritableError, JournalUnavailableError) as error:
            runtime.log.warning("cannot shrink the journal now", reason=str(error))
            self._backlog = []
        else:
            await self._release_space_if_idle()

    async def _release_space_if_idle(self) -> None:
        """Let the journal's file shrink, once the backlog is done and no customer waits."""
        journal = self._archiving_journal
        if not journal or self._backlog or await self._runtime.journal.open_dialogues():
            return
        try:
            await journal.release_space()
        except JournalUnavailableError as error:
            self._runtime.log.warning("cannot shrink the journal now", reason=str(error))

    async def _delete_old_dialogues(self) -> None:
        """Delete the journal's oldest dialogues; saved receipts are kept."""
        settings = self._runtime.settings
        journal = self._runtime.journal
        deleted = await journal.forget(kept_max=settings.dialogues_kept, spared=self._due)
        deleted += await journal.forget_sales(
            kept_years=settings.sales_kept_years,
            confirmed_us=confirmed_us(self._runtime.clock),
            spared=self._due,
        )
        if deleted:
            self._runtime.log.info("deleting old dialogues", count=deleted)
