"""One dialogue of a toll gate: submits the toll, opens the gate, or refunds the toll.

The gate submits the toll. While the node does not answer, the seller backend may trust the payment
and open the gate. The gate submits such payments when the node answers again, in the order of the
cars.

A gate that neither trusts a toll nor gets it confirmed in time refuses the car, and never opens for
that toll. If the gate did not open, the toll's refund is entered in the book of debts. The dialogue
ends when the ledger has accepted the credit note.
"""

import asyncio
import contextlib
from functools import partial

from structlog.typing import FilteringBoundLogger

from ledger_core import (
    CLOCK_SKEW_MAX_US,
    Records,
    RefusedError,
    UnavailableError,
    Verdict,
    id_of_record,
    parse_records,
)
from ledger_core.units import US_PER_S
from tangleway.negotiation import UNSEEN, Credit, Refusal, SellerDialogue
from tangleway.runtime.debts import DebtKind
from tangleway.runtime.ledger import (
    TRY_AGAIN_S,
    LedgerChecks,
    PaymentFate,
    SubmissionOutcome,
    find_payment,
)
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.sessions.seller.device_calls import (
    DEVICE_ERRORS,
    DeviceCallQueue,
    call_or_default,
)
from tangleway.runtime.sessions.seller.interface import BaseSeller
from tangleway.runtime.sessions.session import Session
from tangleway.runtime.sessions.settlement.payment_collector import IssueReceipt
from tangleway.runtime.sessions.settlement.refunds import Refund, pay_refund

MAY_CHANGE = frozenset(
    {
        Verdict.SEQUENCE_GAP,
        Verdict.INSUFFICIENT_FUNDS,
        Verdict.UNKNOWN_PARENT,
        Verdict.UNKNOWN_ISSUER,
        Verdict.NOT_YET_VALID,
    }
)
"""Verdicts after which the ledger may still accept the same toll: when an earlier toll arrives, the
card is topped up, the records that a takeover has lost return, or the node's clock is set."""

RESUBMIT_INTERVAL_S = 10.0
"""Interval between the submissions of such a toll. [real s]"""

CONFIRMATION_TIMEOUT_S = 30.0
"""How long a gate that needs the node waits for it: as long as the toll is valid. [real s]"""

UNANSWERED_WAIT_US = 60 * US_PER_S
"""How long a car is assumed to wait at a gate that has crashed before it could answer. [µs]"""

NOT_CONFIRMED = "the node has not confirmed the toll, so the gate stays shut and charges nothing"


class TollSeller(BaseSeller):
    """A seller backend that tells its `TollBooth` how to treat tolls that are confirmed late."""

    is_gantry = False
    """Whether cars have crossed before they pay. Then no payment is too late."""
    sells_offline = False
    """Whether `trust_or_refuse` is final: the gate then refuses the car without waiting."""

    def ledger_answered(self) -> None:
        """Record that the node has accepted or refused a toll."""


class TollBooth:
    """The steps that only the sale of a toll has: trusting an offline payment, and refunds.

    Args:
        session: The sale, which receives the results.
        dialogue: The sale's dialogue.
        runtime: The agent's connections, journal and clock.
        seller: The gate's decisions and devices.
        devices: The queue for calls on the gate.
        backlog_lock: A lock for submitting trusted tolls; shared by all sales of one gate.
        log: The dialogue's log.
    """

    def __init__(
        self,
        session: Session,
        dialogue: SellerDialogue,
        *,
        runtime: Runtime,
        seller: BaseSeller,
        devices: DeviceCallQueue,
        backlog_lock: asyncio.Lock,
        log: FilteringBoundLogger,
    ) -> None:
        self._session = session
        self._dialogue = dialogue
        self._runtime = runtime
        self._backend = seller
        self._gate = seller if isinstance(seller, TollSeller) else None
        dialogue.is_gantry = self._gate is not None and self._gate.is_gantry
        self._is_resumed = bool(dialogue.memory.transfer)
        self._devices = devices
        self._backlog_lock = backlog_lock
        self._log = log
        self._checks = LedgerChecks(runtime.ledger, runtime.wallet, runtime.clock)
        self.issue: IssueReceipt | None = None
        """Issues the numbered receipt; None if the seller keeps no book."""

    def arrived(self) -> None:
        """Record that a car has asked to pass: its waiting time starts now."""
        self._session.summary.begin("toll", self._runtime.clock.now_us())

    def closed(self) -> None:
        """Tell the seller backend how this toll has ended."""
        closed = partial(self._backend.closed, self._session.memory)
        call_or_default(closed, otherwise=None, log=self._log, what="how a toll has ended")

    async def open(self, demand_w: int) -> None:
        """Open the gate after a payment; if it does not open, refund the payment."""
        terms = self._dialogue.terms
        try:
            await self._devices.call(lambda: self._backend.deliver(terms, demand_w))
        except DEVICE_ERRORS as error:
            self._log.error("a gate did not open", error=str(error))
            self._session.post(partial(self._dialogue.gate_jammed, str(error)))
            return
        self._session.summary.finish("toll", self._runtime.clock.now_us())
        memory = self._session.memory
        if self.issue and memory.paid:  # A trusted toll gets its receipt when it is collected.
            memory.issued = await self.issue(memory)
        self._session.post(self._dialogue.gate_opened)

    async def collect(self, record: bytes) -> SubmissionOutcome:
        """Submit a toll and return its result; the gate may open before that is known.

        Args:
            record: The signed TRANSFER, 256 bytes.
        """
        memory = self._session.memory
        patience_s = self._backend.patience_s
        if memory.on_trust:
            return await self._collect_late(record)
        if patience_s is not None and self._has_car_left(record):
            await self._refuse_car()
        if patience_s is None or memory.jammed:
            return await self._submit(record)

        # The usual case: the node answers within `patience_s`. Otherwise, the gate opens on trust
        # or refuses the car.
        submitting = asyncio.create_task(self._submit(record))
        try:
            if await self._ends_within(submitting, patience_s):
                return await submitting
            if not await self._open_if_trusted():
                refuses_at_once = self._gate is not None and self._gate.sells_offline
                is_answered = False
                if not refuses_at_once:
                    is_answered = await self._ends_within(submitting, CONFIRMATION_TIMEOUT_S)
                if not is_answered:
                    await self._refuse_car()
                return await submitting
        finally:
            submitting.cancel()
        return await self._collect_late(record)  # The gate has opened on trust.

    async def _ends_within(self, task: asyncio.Task[SubmissionOutcome], time_s: float) -> bool:
        with contextlib.suppress(TimeoutError):
            async with self._runtime.clock.timeout(time_s):
                await asyncio.wait([task])
        return task.done()

    def _has_car_left(self, record: bytes) -> bool:
        """Return whether a restart has left a toll unanswered for longer than a car waits."""
        signed_us = int(parse_records(record)[0]["issued_at"])
        return self._is_resumed and self._session.now().at_us > signed_us + UNANSWERED_WAIT_US

    async def _refuse_car(self) -> None:
        if not self._dialogue.is_gantry:
            await self._session.do(partial(self._dialogue.toll_refused, NOT_CONFIRMED))

    async def _submit(
        self, record: bytes, *, turn: asyncio.Lock | None = None
    ) -> SubmissionOutcome:
        """Submit a toll and return its result.

        After a long outage, the node may have deleted the record of a paid toll. It then answers
        that the payment has expired. So the payer's sequence number is also checked: it shows
        whether the toll was paid after all.

        Args:
            record: The signed TRANSFER, 256 bytes.
            turn: A lock that is held during each submission, but released while the result is
                unknown.
        """
        while True:
            async with turn or contextlib.nullcontext():
                outcome = await self._await_verdict(record)
            if outcome.position is not None:
                return outcome
            since_us = self._session.summary.opened_at_us - CLOCK_SKEW_MAX_US
            with contextlib.suppress(UnavailableError):
                (payment,) = parse_records(record)
                if self._session.memory.on_trust and await self._may_be_accepted(payment, outcome):
                    await self._runtime.clock.sleep(RESUBMIT_INTERVAL_S)
                    continue
                fate = await find_payment(payment, self._runtime, since_us=since_us)
                if fate is PaymentFate.UNPAID:
                    return outcome
                return SubmissionOutcome(outcome.transaction, UNSEEN)
            await self._runtime.clock.sleep(TRY_AGAIN_S)

    async def _await_verdict(self, record: bytes) -> SubmissionOutcome:
        try:
            outcome = await self._checks.collect(record)
        except RefusedError:
            self._report_ledger_answer()
            raise
        self._report_ledger_answer()
        return outcome

    def _report_ledger_answer(self) -> None:
        if self._gate:
            self._gate.ledger_answered()

    async def _may_be_accepted(self, payment: Records, refusal: SubmissionOutcome) -> bool:
        """Return whether the ledger may still accept a refused toll.

        Such a toll must not become a debt yet, or it could be paid twice.
        """
        if refusal.verdict not in MAY_CHANGE:
            return False
        account = await self._runtime.questions.payer(payment)
        return account.next_sequence <= int(payment["sequence"])

    async def _collect_late(self, record: bytes) -> SubmissionOutcome:
        """Submit a toll for which the gate has opened on trust.

        The tolls of all earlier cars are submitted first.
        """
        return await self._submit(record, turn=self._backlog_lock)

    async def _open_if_trusted(self) -> bool:
        """Open the gate if the seller backend trusts the payment; return whether it does."""
        refusal = call_or_default(
            partial(self._backend.trust_or_refuse, self._session.memory),
            otherwise=Refusal("the check of the payer has failed"),
            log=self._log,
            what="whether a toll is taken on trust",
        )
        if refusal:
            self._log.warning(
                "the node has not confirmed a toll, and its payer is not trusted",
                reason=refusal.reason,
            )
            return False
        return await self._session.do(self._dialogue.trusted)

    async def credit(self, command: Credit) -> None:
        """Refund a toll, and pass its credit note to the dialogue."""
        debts = self._runtime.debts
        dialogue = self._session.memory.dialogue.hex()
        refund = Refund(
            dialogue=dialogue,
            target=self._dialogue.terms.buyer,
            paid_by=command.paid_by,
            amount=command.amount,
            note=command.note,  # 0.1.0 has saved a signed one only in the dialogue.
        )
        debt = await debts.get(DebtKind.REFUND, dialogue)  # A restart may have left one.
        if debt is None:
            debt = await debts.save(refund.as_debt())

        result = await debts.pursue(debt, partial(pay_refund, self._runtime))
        assert result is not None, "a refund stays in the book while its dialogue is open"
        paid, _ = result
        self._session.post(lambda _: self._dialogue.credit_signed(paid.record))
        self._session.post(partial(self._dialogue.credited, id_of_record(paid.record), paid.amount))
