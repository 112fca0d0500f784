"""One purchase from one seller: accepts its offer, opens a hold, and pays each slice.

The session checks and pays the bill until the agent stops it, the seller does, or a limit is
reached. It ends when the ledger has shown the result of the payment.

A *hold* is money that the buyer reserves on the ledger. For each *slice* of the delivery, it signs
a *voucher* for the total so far, and the seller settles the last one. A *place* is what the seller
reserves: an outlet, or a bay in a car park.

The rules of the protocol are in `BuyerDialogue`, which does no input or output and keeps its state
in `memory`. A `BuyerSession` passes it *steps* (`do` waits for one, `post` does not), and carries
out the commands that they return; slow ones run in the background (`start_task`).

A first reading can skip these cases:

- A toll has no hold: the buyer sends one signed transfer (`BuyerSession.pay`), and the gate submits
  it.
- A seller that charges for reservations requires a *deposit* before the car drives there. If it
  can, the buyer opens a small hold over the deposit alone, and the large hold only at the place.
  Otherwise, the large hold is opened at once and covers the deposit, too.
- A seller may keep no state for an offer, and send a *ticket* with it instead. The session returns
  the ticket unread with its answer (see `offers`).
"""

import asyncio
import contextlib
import dataclasses
import math
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable
from functools import partial

from ledger_core import (
    Records,
    RefusedError,
    TanglewayError,
    UnavailableError,
    parse_records,
    record_ids,
)
from ledger_core.units import US_PER_S
from tangleway.negotiation import (
    COUNTERS_MAX,
    PACE_SLACK_S,
    SERVICES,
    AnyReason,
    AskLedger,
    Bill,
    BuyerDialogue,
    Cause,
    Command,
    Confirmed,
    DialogueState,
    Ended,
    Explanation,
    ExternalEvent,
    Forecast,
    FrameError,
    Instant,
    Offered,
    Performative,
    Phase,
    Service,
    SignVoucher,
    Tariff,
    Terms,
    deposit_until_us,
    ends_us,
    is_credit_note,
    unseal,
)
from tangleway.negotiation.messages import CarEvidence, ReasonDetail, attach_ticket, detach_ticket
from tangleway.runtime.clock import monotonic_s
from tangleway.runtime.errors import (
    ConnectionClosedError,
    EndpointError,
    LedgerUnavailableError,
    PeerUnreachableError,
)
from tangleway.runtime.journal.session_summary import SessionSummary
from tangleway.runtime.ledger import (
    ACCEPTED,
    TRY_AGAIN_S,
    Found,
    LedgerChecks,
    PaymentOutcome,
)
from tangleway.runtime.links import Connection
from tangleway.runtime.places.places import submitted_within_s
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.sessions.buyer.permits import permit_for
from tangleway.runtime.sessions.session import Session, Step, unwrapped_task_group
from tangleway.runtime.sessions.waiting_list import FULL, QueuePlaces

HOLD_MARGIN_S = 30
"""Time added to a hold beyond what the terms require, in case clocks differ. [s]"""

FOLLOW_S = 1.0
"""Shortest interval between two checks whether the seller's address has changed. [real s]"""

SILENT_MAX_S = {Phase.OPEN: 60.0, Phase.CLOSING: 15.0}
"""How long a seller may be silent in each state before the buyer looks at the ledger: it may have
ended the delivery while the connection was broken. Somebody who wants to stop is waiting, for
example at the exit of a car park. [real s]"""

SILENCE_CHECK_S = 15.0
"""Interval for checking whether a seller is silent. [real s]"""

LINGER_S = 1.0
"""How long an ended dialogue still answers and sends its last messages. [real s]"""

HOLD_WAIT_S = 30.0
"""How long to wait until the ledger accepts a hold. The node may restart in this time. [real s]"""

REFUND_WAIT_S = 10.0
"""How long a buyer waits for a refund that the seller has announced. A later one still reaches the
account, but is missing in the result of the purchase. [real s]"""

TOLL_REFUND_WAIT_S = 120.0
"""The same for a refused toll: after an outage, the gate may reconnect after the car. [real s]"""

TRANSFER_VALID_S = 30
"""How long a toll's signed transfer is valid, unless the terms require more. [s]"""


class BuyerSession(Session):
    """One dialogue of a buyer.

    The agent's policy makes the decisions, and this class does the rest.

    The session processes the seller's messages, signs vouchers for the delivery, and finally asks
    the ledger for the result of the payment. Each method that the policy calls returns at the
    latest when the dialogue ends.

    The policy usually calls `offer`, perhaps `counter`, then `accept`; at the place `begin` (`pay`
    for a toll), later `stop`, and finally `result`. `run_and_close` runs beside these in a task of
    its own.

    Args:
        runtime: The agent's connections, journal and clock.
        endpoint: The seller's address.
        books: Additional information about the dialogue, if the journal already has it.

    Raises:
        EndpointError: The address is invalid.
    """

    _dialogue: BuyerDialogue

    def __init__(
        self,
        runtime: Runtime,
        dialogue: BuyerDialogue,
        endpoint: str,
        *,
        books: SessionSummary | None = None,
    ) -> None:
        super().__init__(runtime, dialogue, books)
        dialogue.speed = runtime.clock.speed
        dialogue.slack_s = PACE_SLACK_S * max(1.0, runtime.clock.speed)
        dialogue.outage_s = max(dialogue.outage_s, runtime.settings.ledger.outage_s)
        self._checks = LedgerChecks(runtime.ledger, runtime.wallet, runtime.clock)
        self._endpoint = endpoint
        self._connection = self._connect(endpoint)
        self._received_s = monotonic_s(runtime.clock)
        self._next_change = asyncio.Event()
        self._changes = 0
        self._is_aborted = False
        """Whether `run_and_close` has stopped before the dialogue's end: waiting is pointless."""
        self._is_hold_refused = False
        self.pays_offline = False
        """Whether a toll is signed without the node, for a gate that may trust it."""
        self.awaits_node = False
        """Whether a toll occupies the wallet until the node confirms a transaction."""
        self.queues: QueuePlaces | None = None
        """Keeps the session connected if its refusal has put the car on a waiting list."""
        self._tickets: dict[int, bytes] = {}
        """The tickets that came with offers, by the number of the offer's message."""

    @property
    def terms(self) -> Terms:
        """The offered, and later agreed, terms."""
        return self._dialogue.terms

    @property
    def forecast(self) -> Forecast | None:
        """The wait and the charging time that the seller expects, if it has named them."""
        return self._dialogue.forecast

    # What the policy calls, in the usual order.

    async def offer(self) -> Terms | None:
        """Wait for the seller's offer; None if it makes none."""
        await self._wait_until(lambda: self.memory.phase is Phase.OFFERED)
        return self.memory.terms if self.memory.phase is Phase.OFFERED else None

    async def counter(self, tariff: Tariff) -> Terms | None:
        """Make a counter-offer, and wait for the seller's answer."""
        await self.do(partial(self._dialogue.counter, tariff))
        return await self.offer()

    async def reject(self, reason: AnyReason) -> None:
        """Reject the offer, even if it has not arrived yet."""
        if await self.offer() is not None:
            await self.do(partial(self._dialogue.reject, reason))

    async def accept(self) -> bool:
        """Accept the offer; return whether the seller has reserved the place.

        A seller that charges for reservations requires a deposit. In this case, a hold is already
        opened now, before the car starts its drive: if possible, over the deposit alone.
        """
        if not await self.do(self._accept_with_permit):
            return False
        await self._wait_until(lambda: self.memory.awaits_car)
        if not self.memory.awaits_car:
            return False
        if self.memory.deposit is None:  # The usual case: `begin` opens the only hold.
            return True
        is_held = await self._open_hold(deposit=await self._deposit_to_hold_alone())
        return is_held and await self.do(lambda _: self._dialogue.secure())

    def _accept_with_permit(self, now: Instant) -> list[Command]:
        """Accept; a seller that keeps a place checks whether the buyer can pay for it."""
        terms = self.memory.terms
        permit = b""
        if terms is not None and (terms.service.on_hold or terms.service is Service.ITEM):
            permit = permit_for(terms.seller, self._runtime, until_us=terms.start_by_us)
        return self._dialogue.accept(now, permit=permit)

    async def begin(self, demand_w: int) -> bool:
        """Open the hold, and ask for the delivery to start.

        Args:
            demand_w: The power that the car requests. [W]

        Returns:
            Whether the seller was asked to start; if not, the dialogue has ended or will end.
        """
        memory = self.memory
        lacks_large_hold = memory.awaits_car and memory.hold in {b"", memory.deposit_hold}
        if lacks_large_hold and not await self._open_hold():
            return False
        return await self.do(partial(self._dialogue.start, demand_w))

    def demand(self, demand_w: int) -> None:
        """Change the power that the car requests; the next voucher tells the seller. [W]"""
        self._dialogue.demand(demand_w)

    def prove_cable(self) -> None:
        """Record that the car has confirmed its cable; the next voucher tells the site.

        From then on, the site may pause the charge to wait for lower prices.
        """
        self._dialogue.memory.is_cable_proved = True

    def disown_cable(self) -> None:
        """Record that the cable is another car's; the next `stop` tells the site."""
        self._dialogue.memory.is_cable_disowned = True

    def set_witness(self, witness: Callable[[], CarEvidence]) -> None:
        """Set the function that says what is known about the car after a gap in a charge."""
        self._dialogue.witness = witness

    def expect(self, charge_s: int) -> None:
        """Set the time that the car's battery needs for the agreed charge. [simulated s]"""
        self._dialogue.charge_s = charge_s

    def heard(self, messages: int, *, missing_max: int | None = None) -> None:
        """Set how many messages of a data channel have arrived: only these are paid.

        Args:
            missing_max: How many more a bill may count. Without it, the limit is the price of a
                slice, in addition to what was paid in advance.
        """
        self._dialogue.messages_heard = messages
        self._dialogue.messages_missing_max = missing_max

    async def progress(self) -> AsyncIterator[DialogueState]:
        """Yield the dialogue's state after each change, and finally when it has ended."""
        while True:
            changes = self._changes
            is_over = self.memory.ended or self._is_aborted
            yield self.memory
            if is_over:
                return
            await self._wait_until(partial(self._has_changed_since, changes))

    @property
    def shown_bill(self) -> Bill:
        """The bill for display, which runs until the seller's latest keep-alive message.

        The buyer owes only `memory.bill`.
        """
        return self._dialogue.shown_bill

    @property
    def shown_power_w(self) -> int:
        """The power that the seller's device has measured; 0 if it reports none. [W]"""
        return self._dialogue.shown_power_w

    @property
    def knows_power(self) -> bool:
        """Whether the seller reports its power, so that a `shown_power_w` of 0 is true."""
        return self._dialogue.knows_power

    @property
    def is_power_estimated(self) -> bool:
        """Whether the seller has called `shown_power_w` an estimate."""
        return self._dialogue.is_power_estimated

    async def stop(self, reason: str, *, stays: bool = False) -> None:
        """Ask for the end of the delivery; a parked car leaves then, unless it `stays`."""
        await self.do(partial(self._stop, reason, stays=stays))

    async def result(self) -> DialogueState:
        """Wait for the end, and return the final state."""
        await self._wait_until(lambda: False)  # Every wait ends with the dialogue.
        return self.memory

    async def withdraw(self, reason: AnyReason) -> None:
        """Leave the dialogue as its state allows: reject, cancel or stop."""
        await self.do(partial(self._withdraw, reason))

    # Messages and commands.

    async def run_and_close(self, *first: Step) -> None:
        """Process messages and events until the dialogue has ended, and a short time after that.

        Raises:
            JournalUnavailableError: The journal cannot be written.
            JournalDamagedError: The journal is damaged.
        """
        try:
            async with unwrapped_task_group() as group:
                listening = group.create_task(self._receive_messages())
                await self.run(*first)
                # A seller that is full refuses, but may call the buyer from its waiting list.
                is_listed = self.memory.cause in FULL and self.memory.terms is None
                if self.queues and is_listed and await self.queues.keep(self.memory.partner):
                    with contextlib.suppress(ConnectionClosedError):  # The agent may be ending.
                        await self._connection.send(self._dialogue.farewell(self.now()))
                await self._runtime.clock.sleep(LINGER_S)
                listening.cancel()
        finally:
            self._is_aborted = not self.memory.ended
            self._next_change.set()
            await self._connection.close()

    async def _receive_messages(self) -> None:
        while True:
            connection = self._connection
            try:
                frame, ticket = detach_ticket(await connection.receive())
                envelope = unseal(frame)
            except FrameError as error:
                self._log.info("ignoring a frame", reason=str(error))
            except ConnectionClosedError:
                if connection is self._connection:  # Otherwise, it was replaced.
                    return
            else:
                self._received_s = monotonic_s(self._runtime.clock)
                if ticket and 0 <= envelope.number <= COUNTERS_MAX:
                    # A repeated request gets another offer, which the dialogue ignores.
                    self._tickets.setdefault(envelope.number, ticket)
                if self.memory.ended:
                    await self.answer_late(envelope)
                    if self.queues and envelope.body.performative is Performative.REFUSE:
                        self.queues.record_call()
                else:
                    self.receive(envelope, frame)

    async def send(self, frame: bytes) -> None:
        """Send a frame to the seller; an answer to an offer includes that offer's ticket."""
        answers_offer = self.memory.said in {Performative.ACCEPT, Performative.COUNTER}
        call = self.memory.call
        if self.memory.said is Performative.REJECT and call is not None:
            # With the ticket, a site can tell its staff why the car at that outlet is not charging.
            answers_offer = call.service is Service.CHARGE and bool(call.needs.place)
        ticket = self._tickets.get(self.memory.heard, b"") if answers_offer else b""
        await self._connection.send(attach_ticket(frame, ticket))

    async def carry_out(self, command: Command) -> None:
        """Carry out a command.

        Commands that only report an offer or a result need no action, because the agent reads both
        from the dialogue's state.
        """
        match command:
            case SignVoucher():
                self.start_task(self._sign_voucher(command))
            case AskLedger():
                self.start_task(self._await_payment_outcome())
            case Offered() | Confirmed() | Ended():
                pass
            case _:
                raise AssertionError(f"a buyer cannot carry out the command {command}")

    def changed(self) -> None:
        """Wake the tasks that wait for a new state of this purchase."""
        if self.memory.awaits_ledger:
            self.summary.finish("toll", self._runtime.clock.now_us())
        super().changed()
        self._changes += 1
        change, self._next_change = self._next_change, asyncio.Event()
        change.set()

    async def _wait_until(self, condition: Callable[[], bool]) -> None:
        """Wait for a condition, or for the dialogue's end."""
        while not (condition() or self.memory.ended or self._is_aborted):
            await self._next_change.wait()

    def _has_changed_since(self, changes: int) -> bool:
        return self._changes != changes

    def _stop(self, reason: str, now: Instant, *, stays: bool) -> list[Command]:
        if self.memory.phase is not Phase.OPEN:
            return []
        return self._dialogue.stop(reason, now, stays=stays)

    def _withdraw(self, reason: AnyReason, now: Instant) -> list[Command]:
        match self.memory.phase:
            case Phase.OFFERED:
                return self._dialogue.reject(reason, now)
            case Phase.AGREED:
                return self._dialogue.cancel(reason, now)
            case Phase.OPEN:
                return self._dialogue.stop(reason, now)
            case _:
                return []

    def _connect(self, endpoint: str) -> Connection:
        connection = self._runtime.transport.connect(endpoint, self.memory.partner)
        self.memory.peer = endpoint.encode()  # For a restart while no advert arrives.
        return connection

    # The hold, the vouchers and the ledger's answer.

    async def _open_hold(self, *, deposit: int = 0) -> bool:
        """Open a hold; return whether the ledger has accepted it.

        Args:
            deposit: The amount of a hold over the deposit alone; 0 for the agreed amount. [base
                units]
        """
        wallet = self._runtime.wallet
        terms = self.terms
        until_us = deposit_until_us(terms) if deposit else terms.hold_until_us
        async with wallet.turn():
            left_us = until_us - self._runtime.clock.now_us()
            valid_for_s = max(0, math.ceil(left_us / US_PER_S)) + HOLD_MARGIN_S
            try:
                record = await wallet.sign_hold(
                    target=terms.seller,
                    amount=deposit or terms.limits.amount_max,
                    digest=terms.digest(),
                    valid_for_s=valid_for_s,
                )
            except TanglewayError as error:  # Nothing was sent, so there is no hold.
                await self.withdraw(Explanation.of(error))
                return False

            # Saved before it is sent, so that the buyer still finds the hold after a crash.
            is_saved = await self.do(
                lambda _: self._save_signed_hold(record, is_deposit=bool(deposit))
            )
            if not is_saved:
                return False
            return await self._submit_hold(record)

    def _save_signed_hold(self, record: Records, *, is_deposit: bool = False) -> list[Command]:
        hold = record_ids(record)[0].tobytes()
        self._dialogue.prepared(hold, ends_us(record))
        self.memory.hold_record = record.tobytes()
        if is_deposit:
            self.memory.deposit_hold = hold
            self.memory.deposit_hold_record = record.tobytes()
        return []

    async def _submit_hold(self, record: Records) -> bool:
        """Submit the signed hold; return whether the ledger has accepted it.

        If the node does not answer, the buyer withdraws. The hold may be open all the same, so
        `_await_payment_outcome` looks it up later.
        """
        until_us = self._runtime.clock.now_us() + int(HOLD_WAIT_S * US_PER_S)
        try:
            answer = await self._runtime.wallet.submit(record, deadline_us=until_us)
        except LedgerUnavailableError as error:
            await self.withdraw(Explanation.of(error))
            return False
        if answer.verdict in ACCEPTED:
            return await self.do(self._record_accepted_hold)

        self._is_hold_refused = True
        reason = Explanation(f"the ledger refused the hold: {answer.verdict.name}", Cause.NO_MONEY)
        await self.do(partial(self._dialogue.fail, reason))
        return False

    def _record_accepted_hold(self, _: Instant) -> list[Command]:
        self._dialogue.held()
        return []

    async def _sign_voucher(self, command: SignVoucher) -> None:
        """Sign a voucher and pass it to the dialogue; repeat while the wallet needs the node."""
        memory = self.memory
        latest_signed = memory.voucher or memory.hold_record
        if latest_signed:
            self._runtime.wallet.recall_parents(memory.hold, latest_signed)
        while not memory.ended:
            # Not the machine's clock: it may have been set since the hold was opened.
            now_us = self.now().at_us
            left_s = max(0, math.ceil((memory.hold_until_us - now_us) / US_PER_S))

            try:
                record = await self._runtime.wallet.voucher(
                    hold_id=memory.hold,
                    amount=command.amount,
                    number=command.index,
                    digest=command.digest,
                    valid_for_s=left_s + HOLD_MARGIN_S,
                    issued_at_us=now_us,
                )
            except UnavailableError:
                await self._runtime.clock.sleep(TRY_AGAIN_S)
            else:
                self.post(partial(self._dialogue.voucher_signed, record.tobytes()))
                return

    async def _await_payment_outcome(self) -> None:
        """Find out from the ledger what was paid and refunded, and tell the dialogue."""
        memory = self.memory
        deposit_taken = 0
        if memory.has_two_holds:
            fate, deposit_taken = await self._fate_of_both_holds()
        elif memory.service.on_hold:
            deposit = memory.deposit.cost if memory.deposit else 0
            fate = await self._fate_of_hold(vouched=memory.vouched_amount or deposit)
        else:
            fate = await self._fate_of_toll()

        if fate.fact is ExternalEvent.SETTLED and fate.transaction:
            await self.await_final(fate.transaction, fate.amount)
            # The seller has announced that it keeps only `earned`, and refunds the rest.
            if memory.earned is not None and memory.earned < fate.amount:
                fate = await self._with_refund(fate, within_s=REFUND_WAIT_S)
        self.post(
            lambda _: self._dialogue.ledger_said(
                fate.fact,
                transaction=fate.transaction,
                amount=fate.amount,
                credited=fate.credited,
                deposit_taken=deposit_taken,
            )
        )

    async def _fate_of_hold(self, *, vouched: int) -> PaymentOutcome:
        return await self._checks.fate_of_hold(
            self.memory.hold_record, is_refused=self._is_hold_refused, vouched=vouched
        )

    # Tolls.

    async def pay(self) -> None:
        """Pay a toll: send a signed transfer of the agreed amount, and wait for the gate's answer.

        Then the dialogue has ended, or only the ledger's answer is missing: see `result`.
        """
        wallet = self._runtime.wallet
        terms = self.terms
        self.summary.begin("toll", self._runtime.clock.now_us())
        sign = wallet.sign_offline_transfer if self.pays_offline else wallet.sign_transfer
        turn = contextlib.nullcontext() if self.pays_offline else wallet.turn()
        async with turn:
            try:
                record = await sign(
                    target=terms.seller,
                    amount=terms.limits.amount_max,
                    digest=terms.digest(),
                    valid_for_s=TRANSFER_VALID_S + submitted_within_s(terms),
                )
            except TanglewayError as error:
                await self.withdraw(Explanation.of(error))
                return

            transfer = record_ids(record)[0].tobytes()
            if not await self.do(partial(self._dialogue.pay, record.tobytes(), transfer)):
                await self.withdraw("the toll cannot be paid now")
                return

            # No other record is signed until the gate has submitted this one, because the next one
            # needs the next sequence number. If the gate has not submitted it, the next record
            # makes it invalid.
            await self._wait_until(lambda: self.memory.awaits_ledger)

    async def void_payment(self) -> None:
        """Invalidate a signed toll payment if the gate has not submitted it yet.

        Raises:
            LedgerUnavailableError: The node was offline for too long; the gate may still submit the
                payment.
        """
        if self.memory.transfer:
            (record,) = parse_records(self.memory.transfer)
            await self._runtime.wallet.void(int(record["sequence"]))

    async def _fate_of_toll(self) -> PaymentOutcome:
        """Return the result of a toll's payment, and the amount that the gate has refunded.

        If the gate opened before the ledger had accepted the payment, the gate may have no
        connection, or lose the record. So the buyer also submits it, before it signs anything else.
        """
        memory = self.memory
        terms = self._dialogue.terms
        if memory.on_trust:
            self.awaits_node = True
            async with self._runtime.wallet.turn():
                await self._checks.collect(memory.transfer)
            self.awaits_node = False
        elif memory.jammed:
            self.start_task(self._void_refused_toll(), endless=True)

        fate = await self._checks.fate_of_transfer(memory.transfer)
        if fate.fact is not ExternalEvent.SETTLED:
            return fate
        if memory.credit:
            return await self._checks.credited(terms, fate, memory.credit)
        if memory.jammed:
            return await self._with_refund(fate, within_s=TOLL_REFUND_WAIT_S)
        is_unanswered = memory.detail is ReasonDetail.NO_ANSWER
        if memory.service is Service.TOLL and is_unanswered and not memory.opened:
            return await self._with_refund(fate, within_s=LINGER_S)  # A refusal may have got lost.
        return fate

    async def _void_refused_toll(self) -> None:
        """Use up the sequence number of a refused toll, and retry until cancelled.

        The ledger accepts an account's transactions only in order, so later tolls would otherwise
        wait behind the refused one.
        """
        while True:
            self.awaits_node = True
            with contextlib.suppress(RefusedError, UnavailableError):
                await self.void_payment()
            self.awaits_node = False
            await self._runtime.clock.sleep(FOLLOW_S)

    # Deposits and refunds.

    async def _deposit_to_hold_alone(self) -> int:
        """Return the deposit if it gets a hold of its own, otherwise 0. [base units]

        At the place, both holds are open for a moment, so the account must cover both.
        """
        memory = self.memory
        terms = self.terms
        if memory.deposit is None or not memory.deposit_alone or self._dialogue.is_at_place:
            return 0
        with contextlib.suppress(UnavailableError):
            account = await self._runtime.questions.account(terms.buyer)
            if account.balance < terms.limits.amount_max + memory.deposit.cost:
                return 0
        return memory.deposit.cost

    async def _fate_of_both_holds(self) -> tuple[PaymentOutcome, int]:
        """Wait until both holds are closed.

        Returns:
            The result of the hold that decides the session, usually the large one; and what the
            seller has taken from the deposit's hold in addition. [base units]
        """
        memory = self.memory
        of_deposit = await self._checks.fate_of_hold(memory.deposit_hold_record)
        fate = await self._fate_of_hold(vouched=memory.vouched_amount)
        lacks_large_hold = fate.fact is ExternalEvent.UNPAID  # It was never opened.
        has_only_deposit_paid = of_deposit.amount and not fate.amount
        if lacks_large_hold or has_only_deposit_paid:
            await self.do(lambda _: self._dialogue.fall_back_on_deposit())
            return of_deposit, 0
        return fate, of_deposit.amount

    async def _with_refund(self, fate: PaymentOutcome, *, within_s: float) -> PaymentOutcome:
        """Wait for a refund that the seller has announced, and add it to a payment's result."""
        clock = self._runtime.clock
        paid_by = fate.transaction
        with contextlib.suppress(TimeoutError):
            async with clock.timeout(within_s):
                position = fate.position or await self._find_position(paid_by)
                while position is None:
                    await clock.sleep(TRY_AGAIN_S)
                    position = await self._find_position(paid_by)
                while (note := await self._find_credit_note(paid_by, after=position)) is None:
                    await clock.sleep(TRY_AGAIN_S)
            self.memory.credit = record_ids(note)[0].tobytes()
            return dataclasses.replace(fate, credited=int(note["amount"]))
        return fate

    async def _find_position(self, record_id: bytes) -> int | None:
        """Return a record's position in the ledger; None if the node does not show it now."""
        with contextlib.suppress(UnavailableError):
            found = await self._runtime.questions.transaction(record_id)
            if isinstance(found, Found):
                return found.value.position
        return None

    async def _find_credit_note(self, paid_by: bytes, *, after: int) -> Records | None:
        """Return the seller's refund of a payment; None if the node does not show one now."""
        terms = self.terms
        with contextlib.suppress(UnavailableError):
            page = await self._runtime.questions.history(terms.buyer, after=after)
            if not isinstance(page, Found):
                return None
            for later in page.value:
                if is_credit_note(terms, later.record, paid_by=paid_by):
                    return later.record
        return None

    # Restarts, and sellers that move or fall silent.

    @property
    def is_running(self) -> bool:
        """Whether a delivery is requested or under way, and is of a kind that survives restarts."""
        return self._dialogue.lives_on and self.memory.phase is Phase.OPEN

    @property
    def silent_s(self) -> float:
        """How long the seller of a running delivery has sent nothing; 0 without one. [real s]"""
        memory = self.memory
        is_running = memory.service.on_hold and memory.phase in SILENT_MAX_S
        if not is_running or memory.awaits_ledger:
            return 0.0
        started_s = (self.now().at_us - memory.started.at_us) / US_PER_S if memory.started else 0
        return min(started_s, monotonic_s(self._runtime.clock) - self._received_s)

    async def reaches_seller(self, *, within_s: float) -> bool:
        """Replace the connection at once, and return whether the seller accepts the new one."""
        try:
            await self._connect_again(self._endpoint)
            await self._connection.ready(within_s)
        except PeerUnreachableError:
            return False
        except ConnectionClosedError:
            pass  # The dialogue has ended, or the seller has moved.
        return True

    async def give_up(self) -> None:
        """End a reopened dialogue that the agent does not continue; a parked car stays."""
        await self.do(self._dialogue.give_up_after_restart)

    def background_tasks(self) -> Iterable[Coroutine[object, object, None]]:
        """Return the tasks that find a seller that has moved, and a hold that was closed."""
        if not self.memory.service.on_hold:
            return (self._follow_seller(),)
        return self._follow_seller(), self._watch_hold()

    async def _follow_seller(self) -> None:
        """Connect again to a seller whose advert has a new address, for example after a restart."""
        memory = self.memory
        discovery = self._runtime.discovery
        role = SERVICES[memory.service].seller
        while True:
            await self._runtime.clock.sleep(FOLLOW_S)
            endpoint = discovery.partner_endpoint(
                memory.partner, role=role, agent=memory.partner_name
            )
            if endpoint in {"", self._endpoint}:
                await discovery.wait_for_change()
                continue
            with contextlib.suppress(EndpointError):
                await self._connect_again(endpoint)
                self._log.info("the seller has a new address", endpoint=endpoint)

    async def _connect_again(self, endpoint: str) -> None:
        old_connection, self._connection = self._connection, self._connect(endpoint)
        self._endpoint = endpoint
        await old_connection.close()
        await self.send(self.memory.last_frame)  # So that the seller learns our new connection.

    async def _watch_hold(self) -> None:
        """End a delivery whose seller is silent, if the ledger shows that its hold is closed."""
        memory = self.memory
        if self.is_running:  # After a restart, look at once.
            await self._end_if_hold_closed()

        silent_s = 0.0
        while True:
            # Keep-alive messages do not advance `heard`, but they extend the shown bill.
            before = (memory.heard, len(self.shown_bill.chunks))
            await self._runtime.clock.sleep(SILENCE_CHECK_S * self._dialogue.silence_factor)
            is_silent = (memory.heard, len(self.shown_bill.chunks)) == before
            silent_s = silent_s + SILENCE_CHECK_S if is_silent else 0.0
            awaits_seller = memory.service.on_hold and not memory.awaits_ledger
            if awaits_seller and silent_s >= SILENT_MAX_S.get(memory.phase, math.inf):
                silent_s = 0.0
                await self._end_if_hold_closed()

    async def _end_if_hold_closed(self) -> None:
        if await self._checks.is_closed(self.memory.hold):
            await self.do(self._dialogue.hold_closed)
