"""The ledger's side of one sale: checks the hold and the vouchers, and collects the money.

A *hold* is money that the buyer has reserved on the ledger for this seller. A *voucher* is a SETTLE
record that the buyer has signed for the total so far; submitting one pays it and closes the hold.
So the seller submits only the last one. Like every record, it names earlier ones as its *parents*.
"""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial

from structlog.typing import FilteringBoundLogger

from ledger_core import TanglewayError, UnavailableError, Verdict, id_of_record, parse_records
from tangleway.negotiation import (
    UNSEEN,
    AnyReason,
    Command,
    DialogueState,
    ImplausibleError,
    Instant,
    Phase,
    SellerDialogue,
    Shortfall,
    StopReason,
    check_hold,
)
from tangleway.negotiation.messages import IssuedReceipt
from tangleway.node.client import Found
from tangleway.runtime.clock import monotonic_s
from tangleway.runtime.debts import DebtEntry, DebtKind
from tangleway.runtime.errors import (
    ReceiptUnwritableError,
)
from tangleway.runtime.journal.note_kinds import NoteKind
from tangleway.runtime.journal.notes import JournalNotes
from tangleway.runtime.ledger import KnownParents, LedgerChecks, SubmissionOutcome, TransactionLike
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.sessions.seller.customers import Blocklist
from tangleway.runtime.sessions.session import (
    Session,
)
from tangleway.runtime.sessions.settlement.payment_recovery import OTHERS_S

CLOSED_BY_BUYER = "the buyer has closed the hold itself"

EARLIER_VOUCHER_NOTE = NoteKind("earlier voucher/", bool)
"""Prefix of the journal key that marks a voucher which the seller has submitted instead of the
latest one, so that it proves no cheating. The voucher's id follows it, in hexadecimal."""

IssueReceipt = Callable[[DialogueState], Awaitable[IssuedReceipt | None]]


class PaymentCollector:
    """The payment of one sale. Its results return to the sale as steps of the dialogue.

    A usual sale calls `look_up` once, `check_voucher` for each voucher, and at last `submit`; or
    `release` if nothing is due. The other methods serve deposits, offline nodes and cheating
    buyers.

    Args:
        session: The sale, which receives the results.
        dialogue: The sale's dialogue.
        runtime: The agent's connections, journal and clock.
        blocklist: The blocked buyers; shared by all sales of one seller.
        collect: Submits a payment and returns its result; None to submit it until the ledger has
            answered.
        log: The dialogue's log.
    """

    def __init__(
        self,
        session: Session,
        dialogue: SellerDialogue,
        *,
        runtime: Runtime,
        blocklist: Blocklist,
        collect: Callable[[bytes], Awaitable[SubmissionOutcome]] | None = None,
        log: FilteringBoundLogger,
    ) -> None:
        self.issue: IssueReceipt | None = None
        """Issues the receipt, if the seller keeps a book."""
        self._session = session
        self._dialogue = dialogue
        self._memory = dialogue.memory
        self._runtime = runtime
        self._blocklist = blocklist
        self._log = log
        self._checks = LedgerChecks(runtime.ledger, runtime.wallet, runtime.clock)
        self._collect = collect or self._checks.collect
        self._earlier_vouchers = JournalNotes(runtime.journal, EARLIER_VOUCHER_NOTE)
        self._lost_hold_until_s: float | None = None
        self._parents = KnownParents(runtime.ledger)
        if self._memory.voucher:  # from before a restart
            self._parents.remember(self._memory.voucher)

    # A usual sale.

    async def look_up(self, hold: bytes) -> None:
        """Look up a hold (reserved money) on the ledger, and pass the result to the dialogue."""
        open_hold = await self._checks.open_hold(hold, self._dialogue.terms.hold_until_us)
        if open_hold is not None and self._runtime.proofs.policy.quorum:
            await self._keep_hold_record(hold)

        def pass_on(now: Instant) -> list[Command]:
            if hold != self._memory.hold:  # The large hold has replaced the deposit's meanwhile.
                return []
            return self._dialogue.hold_seen(open_hold, now)

        self._session.post(pass_on)

    async def _keep_hold_record(self, hold: bytes) -> None:
        """Fetch and keep the buyer's signed HOLD record.

        A takeover may lose the hold after the buyer has gone. The seller can then submit it again.
        """
        with suppress(TanglewayError):
            answer = await self._runtime.questions.transaction(hold)
            if isinstance(answer, Found) and hold == self._memory.hold:
                self._memory.hold_record = answer.value.record.tobytes()

    async def check_voucher(self, record: bytes) -> bool:
        """Check what only the ledger knows of a voucher; return whether to pass it on.

        The dialogue checks all the rest, such as the signature and the amount. If the ledger would
        not pay the voucher, the delivery ends.
        """
        try:
            has_known_parents = await self._parents.are_known(record)
        except UnavailableError:
            # During a delivery, the buyer repeats its voucher until the node answers. After it, at
            # most a slice is unpaid, and nobody has to wait for a node that is offline.
            return self._memory.phase is Phase.CLOSING
        except TanglewayError:
            return True  # These bytes are no record: the dialogue refuses them, and tells why.

        if not has_known_parents:
            self._stop_as_unpaid("the voucher names parents that the ledger does not have")
            return False
        if self._memory.phase is Phase.OPEN and await self._checks.is_closed(self._memory.hold):
            self._stop_as_unpaid(CLOSED_BY_BUYER)  # The voucher is still needed, as evidence.
        return True

    async def submit(self, record: bytes) -> None:
        """Submit a payment to the ledger, and pass the result to the dialogue."""
        self._session.summary.begin("settle", self._runtime.clock.now_us())
        outcome = await self._collect_as_debt(record)
        if outcome.position is None:  # It has no position on the ledger: it was refused.
            # If an earlier voucher is accepted, `_pass_on_result` finds it on the ledger.
            await self._collect_earlier(record, outcome)
        self._session.summary.finish("settle", self._runtime.clock.now_us())
        if outcome.position is not None:
            await self._session.await_final(outcome.transaction, self._memory.vouched_amount)
        await self._pass_on_result(outcome)

    async def _collect_as_debt(self, record: bytes) -> SubmissionOutcome:
        """Submit a payment repeatedly until the ledger has accepted or refused it.

        Until then, the payment is listed among the seller's open debts.
        """
        debts = self._runtime.debts
        outcome = None
        debt = DebtEntry(
            kind=DebtKind.VOUCHER,
            subject=self._memory.dialogue.hex(),
            debtor=self._dialogue.terms.buyer.hex(),
            amount=int(parse_records(record)[0]["amount"]),
            record=record,
        )
        # The outcome is None if another task has closed the debt. The payment is then submitted
        # again, and the ledger repeats its verdict.
        while outcome is None:
            entered = await debts.enter_saved_elsewhere(debt)
            outcome = await debts.pursue(entered, self._collect_once)
        return outcome

    async def _collect_once(self, debt: DebtEntry) -> SubmissionOutcome:
        outcome = await self._collect(debt.record)
        if outcome.verdict is Verdict.UNKNOWN_HOLD and self._memory.hold_record:
            # The node has lost the hold: submit the seller's copy of it, then the voucher again.
            await self._runtime.questions.submit(parse_records(self._memory.hold_record))
            outcome = await self._collect(debt.record)
        is_early = outcome.verdict is Verdict.NOT_YET_VALID
        if is_early and self._runtime.clock.now_us() < self._memory.hold_until_us:
            raise UnavailableError("the node's clock is behind: ask its operator to set it")
        if outcome.verdict is Verdict.UNKNOWN_HOLD and await self._may_hold_return():
            raise UnavailableError("the node has lost the hold; the buyer may submit it again")
        await self._runtime.debts.close(debt)
        return outcome

    async def _may_hold_return(self) -> bool:
        """Return whether to keep waiting for a hold that the ledger does not know.

        A restore or a takeover can lose a hold that was not final. It returns if somebody submits
        it again.
        """
        runtime = self._runtime
        memory = self._memory
        if not runtime.proofs.policy.quorum or runtime.clock.now_us() >= memory.hold_until_us:
            return False
        now_s = monotonic_s(runtime.clock)
        if not self._lost_hold_until_s:  # The wait begins with the first call.
            self._lost_hold_until_s = now_s + OTHERS_S
        return now_s < self._lost_hold_until_s and not await self._checks.is_pruned(memory.hold)

    async def _pass_on_result(self, outcome: SubmissionOutcome) -> None:
        """Pass the result of a submitted record to the dialogue."""
        is_refused = outcome.position is None
        if is_refused and self._memory.service.on_hold:
            settle = await self._checks.settle_that_closed(self._memory.hold)
            if settle is not None:
                await self._record_other_settlement(settle)
                return
            if await self._may_have_been_paid():
                outcome = replace(outcome, position=UNSEEN)

        if self.issue and outcome.position is not None:
            self._memory.issued = await self.issue(self._memory)
        submitted = partial(self._dialogue.submitted, outcome.transaction, outcome.position)
        self._session.post(lambda now: submitted(now, refusal=outcome.refusal))

    async def release(self, hold: bytes) -> None:
        """End a sale from which nothing is due: release its hold, and tell the dialogue."""
        await self._pass_on_result(await self._checks.give_back(hold))

    # Questions and releases before a delivery.

    async def is_node_online(self) -> bool:
        """Return whether the node answers now, so that a buyer can open a hold."""
        return await self._checks.is_there(self._memory.partner)

    async def has_open_hold(self, hold: bytes) -> bool:
        """Return whether the ledger has an open hold with this id."""
        open_hold = await self._checks.open_hold(hold, self._dialogue.terms.hold_until_us)
        return open_hold is not None

    async def is_false_hold(self, hold: bytes) -> bool:
        """Return whether the ledger shows that a hold does not secure the agreed terms.

        While the node is offline, the buyer is believed.
        """
        if not await self.is_node_online():
            return False
        terms = self._dialogue.terms
        open_hold = await self._checks.open_hold(hold, terms.hold_until_us)
        if open_hold is None:
            return True
        try:
            check_hold(terms, open_hold)
        except ImplausibleError:
            return True
        return False

    async def release_spare(self, hold: bytes) -> None:
        """Release a hold that pays for nothing, such as a void deposit's; the dialogue is not told.

        Nothing happens unless the hold was opened for this sale.
        """
        await self._checks.give_back_own(self._dialogue.terms, hold)

    # Payments that fail.

    def _stop_as_unpaid(self, reason: str) -> None:
        stop = partial(stop_if_delivering, self._dialogue, why=StopReason.UNPAID)
        self._session.post(partial(stop, reason))

    async def _collect_earlier(self, record: bytes, outcome: SubmissionOutcome) -> None:
        """Submit an earlier voucher if the latest one was refused for an unknown parent.

        The seller accepted the latest one while no node could check its parents.
        """
        for voucher in reversed(await self._runtime.journal.vouchers(self._memory.dialogue.hex())):
            if outcome.verdict is not Verdict.UNKNOWN_PARENT:
                return
            if voucher.record != record:
                await self._earlier_vouchers.set(id_of_record(voucher.record).hex(), True)
                outcome = await self._checks.collect(voucher.record)

    async def _record_other_settlement(self, settle: TransactionLike) -> None:
        """Record that a SETTLE other than the latest voucher has closed the hold.

        The ledger accepts a SETTLE from anybody. If `_collect_earlier` did not submit this one, the
        buyer did. If it pays less than the vouchers, the proof is saved and the buyer is blocked.
        """
        memory = self._memory
        record = settle.record.tobytes()
        is_own = bool(await self._earlier_vouchers.get(id_of_record(record).hex()))
        if self._dialogue.is_restored:  # The lost original has had this voucher.
            memory.is_paid_in_lost_time = True
            is_own = True
        if memory.vouched_amount > int(settle.record["amount"]) and not is_own:
            shortfall = Shortfall(voucher=memory.voucher, settle=record)
            shortfall.check()

            name = f"{memory.dialogue.hex()}.shortfall.json"
            try:
                await self._runtime.receipts.keep(name, shortfall.encode())
            except ReceiptUnwritableError as error:
                self._log.error("could not save the proof of a shortfall", reason=str(error))
            await self._blocklist.add(
                memory.partner, dialogue=memory.dialogue, amount=shortfall.amount
            )
            self._log.error("a hold was closed by its payer", lost=shortfall.amount, proof=name)

        self._session.post(
            partial(self._dialogue.overtaken, record, settle.position, is_own=is_own)
        )

    async def _may_have_been_paid(self) -> bool:
        """Return whether the node has pruned a hold, so that nobody can tell how it was closed."""
        is_owed = self._memory.vouched_amount and self._memory.hold_until_us
        if not is_owed or not await self._checks.is_pruned(self._memory.hold):
            return False
        self._log.warning(
            "the node has pruned the records that could show a payment; it counts as paid"
        )
        return True

    async def salvage(self) -> None:
        """Submit the highest voucher, whatever the dialogue's state is."""
        if not self._memory.service.on_hold or not self._memory.voucher:
            return
        try:
            await self._collect_as_debt(self._memory.voucher)
        except Exception:  # noqa: BLE001  (this is the last attempt, so it is only logged)
            self._log.error("could not collect a payment", exc_info=True)


def stop_if_delivering(
    dialogue: SellerDialogue, reason: AnyReason, now: Instant, *, why: StopReason
) -> list[Command]:
    """End the delivery if it is running.

    Args:
        reason: The reason, for the partner and the journal.
        now: The current time.
        why: The reason as a code.
    """
    if dialogue.memory.phase is not Phase.OPEN:
        return []
    return dialogue.stop(reason, now, why=why)
