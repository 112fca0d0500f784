"""Requests to the ledger that are repeated until the answer is certain.

A session must not be lost because a node is offline, and a missing answer is not a refusal. So
the methods of `LedgerChecks` repeat their requests until the node has answered. Submitting a record
again is safe, because the ledger accepts it at most once.

The answers `Found`, `Absent` and `Forgotten` are explained in the module `questions`. `Absent` is
not certain at once, since the record may be on its way: it counts only after `UNSEEN_S`. The quick
checks `is_there` and `is_closed` ask only once.

A *hold* is money that a buyer reserves for a seller. One of three records closes it: a SETTLE pays
the seller (the buyer signs it as a *voucher*), with a RELEASE the seller gives everything back, and
with a RECLAIM the buyer takes back a hold that has expired.

`KnownParents`, at the end, lets a seller check that the ledger will know a voucher's parents.
"""

import asyncio
import contextlib
from collections import OrderedDict
from dataclasses import dataclass, field, replace

from ledger_core import (
    CLOCK_SKEW_MAX_US,
    Hold,
    Kind,
    Records,
    UnavailableError,
    Verdict,
    parse_records,
    record_ids,
)
from tangleway.negotiation import (
    AnyReason,
    ExternalEvent,
    Terms,
    ends_us,
    is_credit_note,
    is_hold_of,
)
from tangleway.negotiation.messages import Explanation, ReasonDetail
from tangleway.node.client import Absent, Forgotten, Found
from tangleway.runtime.clock import Clock, monotonic_s
from tangleway.runtime.ledger.payment_fate import (
    ACCEPTED,
    PaymentFate,
    can_never_be_accepted,
    find_payment,
)
from tangleway.runtime.ledger.port import LedgerPort, TransactionLike
from tangleway.runtime.ledger.questions import HiddenError, LedgerQuestions
from tangleway.runtime.ledger.wallet import Wallet, is_node_offline, parents_of

WRONG_CLOCK = frozenset({Verdict.NOT_YET_VALID, Verdict.EXPIRED})
"""Verdicts on a new record that show that this machine's clock differs from the node's."""

WRONG_CLOCK_S = 600.0
"""If a node refuses a record because its own clock or the agent's is wrong, the agent submits the
record again for this long: the clock may be corrected. A hold that is not released by then ends by
itself. [real s]"""

UNSEEN_S = 5.0
"""How long to wait for a record that the node does not know, because it may still be on its way:
ten times what a busy node needs. [real s]"""

LOOK_S = 1.0
"""How long to wait for the node's answer in a quick check of an account or a hold. Such a check can
be repeated later. [real s]"""

ASK_AGAIN_S = 0.5
"""Interval between questions to the node about a record that may still arrive. [real s]"""


@dataclass(frozen=True, slots=True)
class SubmissionOutcome:
    """The result of a submitted record."""

    transaction: bytes
    """The record's id."""
    position: int | None
    """The record's position on the ledger, None if it was refused."""
    refusal: AnyReason = ""
    """The reason why the record was refused, in one sentence."""
    verdict: Verdict | None = None
    """The verdict with which the ledger refused a payment."""


@dataclass(frozen=True, slots=True)
class PaymentOutcome:
    """The result of a hold or a payment."""

    fact: ExternalEvent
    """Settled, released, reclaimed, or unpaid."""
    transaction: bytes = b""
    """Id of the transaction that caused this result."""
    amount: int = 0
    """The amount paid. [base units]"""
    credited: int = 0
    """The amount returned by a credit note. [base units]"""
    position: int | None = field(default=None, compare=False)
    """The transaction's position on the ledger, if the node has shown it."""


@dataclass(frozen=True, slots=True)
class LedgerChecks:
    """Asks the ledger until the answer is certain."""

    ledger: LedgerPort
    """The node."""
    wallet: Wallet
    """The agent's account."""
    clock: Clock
    """Real time, for pauses."""

    @property
    def _questions(self) -> LedgerQuestions:
        return LedgerQuestions(self.ledger)

    async def open_hold(self, hold: bytes, until_us: int) -> Hold | None:
        """Wait for a hold (reserved money) to arrive on the ledger; return it if it is open.

        Args:
            hold: The hold's id.
            until_us: The end of the hold. [µs since the Unix epoch]

        Returns:
            The hold; None if it is closed, or does not arrive in time.
        """
        timer = _RetryTimer(self.clock)
        while self.clock.now_us() < until_us:
            try:
                match await self._questions.hold(hold):
                    case Found(status):
                        return status.hold if status.open else None
                    case Absent() | Forgotten() if timer.has_run_for(UNSEEN_S):
                        return None
            except HiddenError:  # The buyer has named a transaction between others.
                return None
            except UnavailableError:
                pass
            await self.clock.sleep(ASK_AGAIN_S)
        return None

    async def is_there(self, account: bytes) -> bool:
        """Return whether the node quickly answers a request about an account."""
        if is_node_offline(self.ledger):
            return False
        with contextlib.suppress(UnavailableError, TimeoutError):
            async with self.clock.timeout(LOOK_S):
                with contextlib.suppress(HiddenError):  # A refusal is an answer, too.
                    await self._questions.account(account)
            return True
        return False

    async def is_closed(self, hold: bytes) -> bool:
        """Return whether the ledger shows that a hold is closed; False if the node is offline."""
        if is_node_offline(self.ledger):
            return False
        with contextlib.suppress(UnavailableError, TimeoutError):
            async with self.clock.timeout(LOOK_S):
                answer = await self._questions.hold(hold)
            return isinstance(answer, Found) and not answer.value.open
        return False

    async def settle_that_closed(self, hold: bytes) -> TransactionLike | None:
        """Return the SETTLE that closed a hold; None if it is open, or another record closed it.

        The result is also None if the node answers for `UNSEEN_S` without showing the SETTLE.
        """
        timer = _RetryTimer(self.clock)
        while True:
            with contextlib.suppress(UnavailableError):
                answer = await self._questions.hold(hold)
                if not isinstance(answer, Found) or answer.value.open:
                    return None
                closed_by = answer.value.closed_by
                match await self._questions.transaction(closed_by) if closed_by else Absent():
                    case Found(closing):
                        return closing if closing.record["kind"] == Kind.SETTLE else None
                    case Forgotten():
                        return None
                    case Absent() if timer.has_run_for(UNSEEN_S):
                        return None
            await self.clock.sleep(ASK_AGAIN_S)

    async def is_pruned(self, hold: bytes) -> bool:
        """Return whether the node has deleted the records that show what closed a hold."""
        while True:
            with contextlib.suppress(UnavailableError):
                if isinstance(await self._questions.hold(hold), Found):
                    return False
                # `LedgerPort.hold` is also None for a pruned hold, so ask for its record.
                return isinstance(await self._questions.transaction(hold), Forgotten)
            await self.clock.sleep(ASK_AGAIN_S)

    async def collect(self, signed: bytes) -> SubmissionOutcome:
        """Submit a signed record until the ledger has answered, and return the result."""
        (record,) = parse_records(signed)
        answer = await self.wallet.submit(record)
        timer = _RetryTimer(self.clock)
        while (
            record["kind"] == Kind.SETTLE
            and answer.verdict is Verdict.NOT_YET_VALID
            and not timer.has_run_for(WRONG_CLOCK_S)
        ):  # The node's clock is behind, as after a power cut.
            await self.clock.sleep(ASK_AGAIN_S)
            answer = await self.wallet.submit(record)
        transaction = record_ids(record)[0].tobytes()
        if answer.verdict in ACCEPTED:
            return SubmissionOutcome(transaction, answer.position)
        detail = ReasonDetail.SEQUENCE_USED if answer.verdict is Verdict.SEQUENCE_USED else None
        sentence = f"the ledger refused the payment: {answer.verdict.name}"
        return SubmissionOutcome(
            transaction, None, Explanation(sentence, detail=detail), answer.verdict
        )

    async def give_back(self, hold: bytes) -> SubmissionOutcome:
        """Release a hold. If the hold is not found, it was already released or never existed."""
        timer = _RetryTimer(self.clock)
        while True:
            try:
                answer, transaction = await self.wallet.release(hold)
            except UnavailableError:
                await self.clock.sleep(ASK_AGAIN_S)
                continue
            if answer.verdict in ACCEPTED:
                return SubmissionOutcome(transaction, answer.position)
            if answer.verdict in WRONG_CLOCK and not timer.has_run_for(WRONG_CLOCK_S):
                # The record is signed again until the clock is right.
                await self.clock.sleep(UNSEEN_S)
                continue
            refusal = f"the ledger refused to release the hold: {answer.verdict.name}"
            return SubmissionOutcome(transaction, None, refusal)

    async def give_back_own(self, terms: Terms, hold: bytes) -> None:
        """Release the hold of a buyer that could not be served, if it is open and fits the terms.

        The check is needed because the buyer may have sent the id of any hold.

        Args:
            terms: The agreed terms.
            hold: The id that the buyer has sent.
        """
        open_hold = await self.open_hold(hold, terms.hold_until_us)
        if open_hold is not None and is_hold_of(terms, open_hold):
            await self.give_back(hold)

    async def fate_of_hold(
        self, signed: bytes, *, is_refused: bool = False, vouched: int = 0
    ) -> PaymentOutcome:
        """Wait until the hold is closed or can no longer be opened; reclaim an expired hold.

        A node that does not know the hold may still accept it later. To prevent that, an empty
        record with the hold's sequence number is submitted. If the ledger answers that the hold
        itself has this number, the node is asked for the hold again. If the node has deleted the
        records of that time, the latest voucher counts as paid.

        Args:
            signed: The signed HOLD, 256 bytes.
            is_refused: Whether the ledger has reported that it refused the hold, so that the hold
                cannot still be on its way.
            vouched: The amount of the latest voucher. [base units]
        """
        (record,) = parse_records(signed)
        hold = record_ids(record)[0].tobytes()
        timer = _RetryTimer(self.clock)
        while True:
            with contextlib.suppress(UnavailableError):
                answer = await self._questions.hold(hold)
                status = answer.value if isinstance(answer, Found) else None
                if status is None and (is_refused or timer.has_run_for(UNSEEN_S)):
                    fate = await find_payment(record, self)
                    if fate is PaymentFate.UNPAID:
                        return PaymentOutcome(ExternalEvent.UNPAID)
                    # A node never deletes an open hold, so a forgotten one is closed.
                    if fate is PaymentFate.UNKNOWN:
                        fact = ExternalEvent.SETTLED if vouched else ExternalEvent.RELEASED
                        return PaymentOutcome(fact, amount=vouched)

                if status is not None and not status.open and status.closed_by is not None:
                    return await self._closing_fate(status.closed_by)

                has_ended = self.clock.now_us() >= ends_us(record)
                if has_ended and status is not None and status.open and await self._reclaim(hold):
                    continue  # Look again at once: the hold is closed now.
            await self.clock.sleep(ASK_AGAIN_S)

    async def _reclaim(self, hold: bytes) -> bool:
        """Take back the rest of an expired hold; return whether the ledger has accepted that."""
        answer = await self.wallet.reclaim(hold)
        return answer.verdict in ACCEPTED

    async def fate_of_transfer(self, signed: bytes) -> PaymentOutcome:
        """Wait until the signed transfer is on the ledger, or can no longer be accepted.

        If the node has deleted the records of that time, the transfer counts as paid.
        """
        (record,) = parse_records(signed)
        transaction = record_ids(record)[0].tobytes()
        while True:
            with contextlib.suppress(UnavailableError):
                # Waiting for an untimely record is pointless. `find_payment` uses up its sequence
                # number if that is still unused, and so decides the result.
                if self._is_untimely(record):
                    fate = await find_payment(record, self)
                elif await self._is_on_ledger(record):
                    fate = PaymentFate.PAID
                elif await can_never_be_accepted(record, self.ledger, self.clock):
                    fate = PaymentFate.UNPAID
                else:
                    raise UnavailableError("the payment may still arrive: ask again")
                if fate is PaymentFate.UNPAID:
                    return PaymentOutcome(ExternalEvent.UNPAID)
                return PaymentOutcome(ExternalEvent.SETTLED, transaction, int(record["amount"]))
            await self.clock.sleep(ASK_AGAIN_S)

    async def credited(self, terms: Terms, fate: PaymentOutcome, credit: bytes) -> PaymentOutcome:
        """Add the amount of a credit note (a refund) to a toll's result, if it is on the ledger.

        Args:
            terms: The agreed terms.
            fate: The result of the payment.
            credit: Id of the credit note, as the gate has sent it.
        """
        timer = _RetryTimer(self.clock)
        while True:
            try:
                match await self._questions.transaction(credit):
                    case Found(note):
                        is_note = is_credit_note(terms, note.record, paid_by=fate.transaction)
                        return replace(fate, credited=int(note.record["amount"]) if is_note else 0)
                    case Forgotten():
                        return fate
                    case Absent() if timer.has_run_for(UNSEEN_S):
                        return fate  # The gate has named a refund that the ledger does not have.
            except HiddenError:  # It has named a transaction between others.
                return fate
            except UnavailableError:
                pass
            await self.clock.sleep(ASK_AGAIN_S)

    async def _is_on_ledger(self, record: Records) -> bool:
        answer = await self._questions.transaction(
            record_ids(record)[0].tobytes(), issued_at_us=int(record["issued_at"])
        )
        return isinstance(answer, Found)

    def _is_untimely(self, record: Records) -> bool:
        """Return whether a record has expired, or was signed with a clock that is too far ahead.

        In the second case, the ledger refuses it now, but could accept it when its time has come.
        """
        now_us = self.clock.now_us()
        is_early = int(record["issued_at"]) - now_us > CLOCK_SKEW_MAX_US
        return is_early or now_us >= ends_us(record)

    async def _closing_fate(self, transaction: bytes) -> PaymentOutcome:
        """Return the effect of the transaction that closed a hold."""
        match await self._questions.transaction(transaction):
            case Found(closing):
                fact = CLOSING_FACTS[Kind(int(closing.record["kind"]))]
                amount = int(closing.record["amount"])
                return PaymentOutcome(fact, transaction, amount, position=closing.position)
            case Absent() | Forgotten():  # The node will forget the hold, too.
                raise UnavailableError("the node does not show yet what closed the hold: ask again")


CLOSING_FACTS = {
    Kind.SETTLE: ExternalEvent.SETTLED,
    Kind.RELEASE: ExternalEvent.RELEASED,
    Kind.RECLAIM: ExternalEvent.RECLAIMED,
}
"""The result of a dialogue for each kind of record that closes its hold."""


class _RetryTimer:
    """Measures for how long a node has given an answer that may still change."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._since_s: float | None = None

    def has_run_for(self, seconds: float) -> bool:
        """Return whether the first call of this method was at least `seconds` ago.

        Call it whenever the node gives such an answer: that it does not know a record, or that a
        clock is wrong.
        """
        now_s = monotonic_s(self._clock)
        if self._since_s is None:
            self._since_s = now_s
        return now_s - self._since_s >= seconds


PARENTS_KEPT_MAX = 64
"""Maximum number of parent records for which a session remembers that the ledger contains them. A
buyer uses two or four at a time."""


class KnownParents:
    """Remembers which parents of a buyer's vouchers are on the ledger.

    A voucher names two earlier records, its parents. If the ledger does not know one of them, it
    refuses the voucher at the end of the sale. So a seller checks the parents before it accepts a
    voucher. Known parents are not checked again, so a voucher needs no request to the ledger while
    the buyer keeps its parents.
    """

    def __init__(self, ledger: LedgerPort) -> None:
        self._questions = LedgerQuestions(ledger)
        self._known: OrderedDict[bytes, None] = OrderedDict()

    def remember(self, signed: bytes) -> None:
        """Remember the parents of a record that was accepted before, without asking the node."""
        self._known |= dict.fromkeys(parents_of(signed))

    async def are_known(self, signed: bytes) -> bool:
        """Return whether both parents of the signed record are on the ledger.

        Raises:
            UnavailableError: When the node does not answer.
            MalformedRecordError: When the record is incomplete.
        """
        first, second = parents_of(signed)
        if first == second or first in self._known or second in self._known:
            # At most one question is needed, and usually none: that is not worth a task.
            return await self._is_known(first) and await self._is_known(second)

        asking_second = asyncio.ensure_future(self._is_known(second))
        try:  # An unknown first parent decides, even if the second question gets no answer.
            return await self._is_known(first) and await asking_second
        finally:
            asking_second.cancel()

    async def _is_known(self, parent: bytes) -> bool:
        if parent in self._known:
            return True
        if not isinstance(await self._questions.position(parent), Found):
            return False  # Deleted or never seen: a node accepts neither as a parent.

        self._known[parent] = None
        if len(self._known) > PARENTS_KEPT_MAX:
            self._known.popitem(last=False)
        return True
