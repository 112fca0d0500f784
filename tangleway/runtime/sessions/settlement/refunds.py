"""Refunds of sessions: ordered by an operator, or owed because nothing was delivered.

Bills, vouchers and payments never change. A refund is a *credit note*: a separate TRANSFER by the
seller, whose digest is the id of the payment. The session's journal entry contains its id, and so
do exported records. There is at most one refund for each session, and never more than was paid.
An advance that the seller has returned by itself does not count: one refund may follow it.

A refund stays in the book of debts until its credit note is final. If a node's disk loses the note
before that, it is submitted or signed again. The journal may be a backup, so the ledger is searched
for an earlier note before one is signed.

An operator's refund begins in `Refunds.give_back`; one for an undelivered sale in `refund_notes`.
Both are paid by `pay_refund`, which `keep_paying_refunds` repeats. In a refund's `DebtEntry`,
`subject` is the dialogue, `digest` the id of the payment, and `record` the signed credit note. If
an advance was returned before, `details` is its amount.
"""

import asyncio
import contextlib
from collections.abc import Coroutine
from functools import partial
from weakref import WeakValueDictionary

import msgspec
from msgspec.structs import replace

from ledger_core import (
    CheckFailedError,
    InputError,
    RefusedError,
    UnavailableError,
    Verdict,
    currency_in_use,
    format_amount,
    format_money,
    id_of_record,
    parse_records,
)
from tangleway.basics.commands import command_line
from tangleway.negotiation import DialogueState, Role, unearned
from tangleway.node.client import Absent, NotFinalError
from tangleway.runtime.debts import DebtEntry, DebtKind, NeverAccepted
from tangleway.runtime.discovery import public_id
from tangleway.runtime.errors import LedgerUnavailableError, PaymentLostError, PaymentRefusedError
from tangleway.runtime.journal.archive import sales_without_bills
from tangleway.runtime.journal.journal import Entry
from tangleway.runtime.journal.note_kinds import NoteName
from tangleway.runtime.journal.notes import JournalNotes
from tangleway.runtime.journal.receipt_notes import RECEIPT_NOTE, ReceiptState
from tangleway.runtime.ledger import ask_together
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.sessions.session import runtime_on
from tangleway.runtime.sessions.settlement import credit_notes
from tangleway.runtime.tasks import end_tasks
from tangleway.wallet import encode_address

REFUND_VALID_S = 86_400
"""How long a signed credit note is valid: longer than any outage. [s]"""

ID_DIGITS_MIN = 4
"""Minimum number of digits to identify a dialogue. Logs contain eight."""

CERTAIN_ID_DIGITS = 12
"""Number of digits from which an id is not also searched among the public names of all sales."""

ALREADY_REFUNDED = (
    "this session was already refunded, which is possible only once: make a prepaid card for the"
    " rest, or send it to the buyer's account; refund a bank card in Stripe's dashboard"
)
"""The reason for refusing a second refund."""

LOST_PAYMENT = (
    "the ledger does not have the payment for this session, so there is nothing to refund: refund a"
    " bank card in Stripe's dashboard; if an account has paid again since, send the money back with"
    " `tangleway wallet send ADDRESS AMOUNT`"
)
"""The reason for not refunding a payment that the ledger has lost."""

NUMBER_EVERY_S = 3_600.0
"""Interval between two checks that the journal contains all refunds so far. Each check saves the
account's sequence number up to which this is so. The node deletes old records, so if an agent
waited for weeks, it could no longer check this. [real s]"""

ATTEMPT_EVERY_S = 5.0
"""Interval between attempts to pay open refunds, and to find them final. [real s]"""

HOPELESS = frozenset({Verdict.INSUFFICIENT_FUNDS, Verdict.INVALID_TARGET, Verdict.WRONG_NETWORK})
"""Verdicts that a newly signed refund would get again."""

_ORDER_LOCKS = WeakValueDictionary[str, asyncio.Lock]()
"""A lock for each session whose refund is being entered, shared by all `Refunds` of a process."""


class Refund(msgspec.Struct, frozen=True, kw_only=True):
    """The refund of a session."""

    dialogue: str
    """The session's dialogue, hexadecimal."""
    target: bytes
    """The payer's account, 32 bytes."""
    paid_by: bytes
    """Id of the payment, 32 bytes."""
    amount: int
    """The amount to return. [base units]"""
    note: bytes = b""
    """The signed TRANSFER; empty if there is none yet."""

    @property
    def transaction(self) -> bytes:
        """Id of the signed TRANSFER, 32 bytes."""
        return id_of_record(self.note)

    def as_debt(self) -> DebtEntry:
        """Return the refund as an entry for the book of debts."""
        return DebtEntry(
            kind=DebtKind.REFUND,
            subject=self.dialogue,
            creditor=self.target.hex(),
            amount=self.amount,
            digest=self.paid_by,
            record=self.note,
        )


class Refunds:
    """The refunds that one seller's operator orders."""

    def __init__(self, runtime: Runtime) -> None:
        self.runtime = runtime
        self._journal = runtime.journal
        self._tasks: list[asyncio.Task[None]] = []

    async def resume(self) -> None:
        """Continue refunds that a restart has interrupted, in the background."""
        self._start_paying()
        self._run_in_background(self._save_sequence_numbers())

    async def close(self) -> None:
        """Stop making refunds; unfinished refunds continue at the next start."""
        await end_tasks(*self._tasks)
        self._tasks.clear()

    async def find(self, beginning: str) -> Entry:
        """Return a session by the beginning of its id.

        Args:
            beginning: The first digits of the dialogue's id, or of its public name on a dashboard;
                hexadecimal.

        Raises:
            InputError: No session has such an id, or several have.
        """
        if len(beginning) < ID_DIGITS_MIN:
            raise InputError(f"give at least {ID_DIGITS_MIN} digits of the session's id")
        beginning = beginning.lower()
        matching = await self._journal.sessions_beginning(beginning)
        is_certain = matching and len(beginning) >= CERTAIN_ID_DIGITS
        for sale in [] if is_certain else await sales_without_bills(self._journal, 0):
            if public_id(sale.dialogue).startswith(beginning):
                matching += await self._journal.sessions_beginning(sale.dialogue)
        sales = [entry for entry in matching if entry.role == Role.SELLER]
        if len(sales) != 1:
            problem = f"{len(sales)} sessions begin" if sales else "no session begins"
            raise InputError(f"{problem} with {beginning!r}: copy the id from the receipt")
        return sales[0]

    async def give_back(self, entry: Entry, amount: int | None, *, within_s: float) -> Refund:
        """Refund a session. A session can be refunded only once.

        A refund that is refused within `within_s` is withdrawn. If that time passes without an
        answer, the operator is informed that it will be made, so it stays a debt until it is paid.

        Args:
            entry: The session's journal entry.
            amount: The amount; None for everything. [base units]
            within_s: How long to wait for the ledger. [real s]

        Raises:
            RefusedError: Less than the amount was paid, or there was a refund before.
            PaymentRefusedError: The ledger refuses the refund; nothing was refunded.
            LedgerUnavailableError: The node has not answered. The refund is saved, and will be made
                later.
        """
        runtime = self.runtime
        async with _ORDER_LOCKS.setdefault(entry.dialogue, asyncio.Lock()):
            debt = await _enter_ordered_refund(runtime, entry, amount)

        try:
            async with runtime.clock.timeout(within_s):
                refusal = await runtime.debts.pursue(debt, self._pay_or_withdraw)
        except TimeoutError as error:
            raise LedgerUnavailableError(
                f"the node does not answer: {format_money(debt.amount)} will be"
                " refunded automatically when it does. Do not repeat the command"
            ) from error
        finally:
            self._start_paying()
        if refusal is not None:
            raise refusal

        refunded = await self._journal.session(entry.dialogue) or entry
        paid = _received_refund(DialogueState.decode(refunded.snapshot), paid_by=debt.digest)
        return replace(paid, amount=paid.amount - _advance_before(debt))

    async def _pay_or_withdraw(self, debt: DebtEntry) -> RefusedError | None:
        """Pay a refund for which the operator is waiting; return why it is refused, if it is."""
        try:
            paid, was_earlier = await pay_refund(self.runtime, debt)
        except RefusedError as refusal:
            current = await self.runtime.debts.get(debt.kind, debt.subject)
            if current is not None and current.record:
                raise  # The ledger may still accept it.
            await self.runtime.debts.close(debt)
            return refusal
        await _record_in_session(self.runtime, paid)
        return RefusedError(ALREADY_REFUNDED) if was_earlier else None

    def _start_paying(self) -> None:
        if not self._tasks:
            self._run_in_background(keep_paying_refunds(self.runtime))

    def _run_in_background(self, work: Coroutine[object, object, None]) -> None:
        task = asyncio.create_task(work)
        self._tasks.append(task)
        task.add_done_callback(self._log_failure)

    def _log_failure(self, task: asyncio.Task[None]) -> None:
        if not task.cancelled() and (error := task.exception()):
            self.runtime.log.error("a payment was not refunded", reason=str(error))

    async def _save_sequence_numbers(self) -> None:
        """Regularly check that the journal has all refunds, which also saves the latest number."""
        while True:
            for runtime in self.runtime.on_each_ledger:
                with contextlib.suppress(UnavailableError):
                    await credit_notes.knows_all_credit_notes(runtime)
            await self.runtime.clock.sleep(NUMBER_EVERY_S)


async def _enter_ordered_refund(runtime: Runtime, entry: Entry, amount: int | None) -> DebtEntry:
    """Enter the refund of an ended session in the book.

    Args:
        runtime: The agent's connections, journal and clock.
        entry: The session's journal entry.
        amount: The amount; None for everything. [base units]

    Raises:
        RefusedError: Less than the amount was paid, or there was a refund before.
        UnavailableError: The session's own payments are not final yet.
    """
    dialogue = entry.dialogue
    owed = await runtime.debts.load(DebtKind.REFUND, dialogue)
    saved = await runtime.journal.session(dialogue)
    if saved is None or not saved.ended or not saved.paid:
        raise RefusedError("nothing was paid for this session, so nothing can be refunded")
    memory = DialogueState.decode(saved.snapshot)
    advance = unearned(memory)
    if memory.credited > advance or (owed is not None and (owed.details or not advance)):
        raise RefusedError(ALREADY_REFUNDED)

    # The session's receipt is found by its latest transactions, which a second note would hide.
    receipt = await JournalNotes(runtime.journal, RECEIPT_NOTE).get(dialogue)
    if owed is not None or (memory.credited and receipt and receipt.state is ReceiptState.DUE):
        raise UnavailableError("this session's payment is not final yet: try again in a moment")

    kept = saved.paid - memory.credited
    refunded = kept if amount is None else amount
    if not 0 < refunded <= kept:
        raise RefusedError(f"{format_money(kept)} were paid for this session: refund that, or less")
    debt = _new_debt(memory, refunded)
    if memory.credited:
        paid_by = parse_records(memory.credit_note)[0]["digest"].tobytes()
        debt = replace(debt, digest=paid_by, details=msgspec.json.encode(memory.credited))
    return await runtime.debts.save(debt)


def _advance_before(debt: DebtEntry) -> int:
    """Return the advance that was returned before a refund. [base units]"""
    return debt.read_details(int) if debt.details else 0


def refund_notes(runtime: Runtime, sale: DialogueState) -> dict[NoteName, bytes]:
    """Return the journal entries for refunding what a sale has not earned, to save with its end.

    Call `pay_saved_refund` when the session has written its entry for the last time.
    """
    amount = unearned(sale)
    return runtime.debts.notes_of(_new_debt(sale, amount)) if amount else {}


async def pay_saved_refund(runtime: Runtime, dialogue: str) -> None:
    """Attempt an ended session's refund at once, if it has one; `keep_paying_refunds` goes on."""
    debt = await runtime.debts.load(DebtKind.REFUND, dialogue)
    if debt is not None:
        with contextlib.suppress(CheckFailedError, RefusedError, UnavailableError):
            await runtime.debts.attempt(debt, partial(_pay_until_final, runtime))


def _new_debt(memory: DialogueState, amount: int) -> DebtEntry:
    paid_by = memory.transactions[-1]  # The payment comes after its hold.
    dialogue = memory.dialogue.hex()
    return Refund(
        dialogue=dialogue, target=memory.partner, paid_by=paid_by, amount=amount
    ).as_debt()


def _received_refund(memory: DialogueState, *, paid_by: bytes) -> Refund:
    """Return the refund that a session has received."""
    return Refund(
        dialogue=memory.dialogue.hex(),
        target=memory.partner,
        paid_by=paid_by,
        amount=memory.credited,
        note=memory.credit_note,
    )


async def keep_paying_refunds(runtime: Runtime) -> None:
    """Pay the refunds in an agent's book and wait until they are final, until cancelled."""
    while True:
        await runtime.debts.attempt_all(partial(_pay_until_final, runtime), DebtKind.REFUND)
        await runtime.debts.until_open(DebtKind.REFUND)
        await runtime.clock.sleep(ATTEMPT_EVERY_S)


async def pay_refund(runtime: Runtime, debt: DebtEntry) -> tuple[DebtEntry, bool]:
    """Make one attempt to get a refund's credit note accepted.

    Returns:
        The debt with its accepted credit note, and whether the ledger had that note from before.

    Raises:
        RefusedError: The refund is impossible now.
        UnavailableError: The result is not certain yet.
    """
    if debt.is_accepted:
        return debt, False

    runtime = await _on_ledger_of(runtime, debt)
    if not debt.record:
        payer = bytes.fromhex(debt.creditor)
        earlier = await credit_notes.earlier_credit_note(
            debt.digest, payer, runtime, advance=_advance_before(debt)
        )
        if earlier is not None:
            amount = int(earlier["amount"])
            record = earlier.tobytes()
            paid = replace(debt, amount=amount, record=record, is_accepted=True, obstacle="")
            return await runtime.debts.save(paid), True
        await ask_together(_check_payment_exists(runtime, debt), _check_balance(runtime, debt))

    match await runtime.debts.transfer(debt, valid_for_s=REFUND_VALID_S, on=runtime):
        case DebtEntry() as paid:
            return await runtime.debts.save(paid), False
        case NeverAccepted(verdict=verdict) if verdict is not None and verdict in HOPELESS:
            raise _refused_error(runtime, debt, verdict)
        case NeverAccepted(verdict=None):
            raise RefusedError("the node does not admit the refund: ask the node's operator")
        case NeverAccepted():
            raise UnavailableError("the credit note came too late, and is signed again")


async def _on_ledger_of(runtime: Runtime, debt: DebtEntry) -> Runtime:
    """Return the runtime for a refund: money goes back on the ledger on which it was paid."""
    entry = await runtime.journal.session(debt.subject) if runtime.own else None
    return runtime_on(runtime, DialogueState.decode(entry.snapshot).network) if entry else runtime


async def _pay_until_final(runtime: Runtime, debt: DebtEntry) -> None:
    """Take a refund one step further, and end the debt when its credit note is final."""
    paid, _ = await pay_refund(runtime, debt)
    if not await _record_in_session(runtime, paid):
        return

    try:
        await credit_notes.check_final(paid.record, await _on_ledger_of(runtime, paid))
    except PaymentLostError:
        await runtime.debts.save(replace(paid, record=b"", is_accepted=False))
        raise
    except NotFinalError:
        return  # That is usual for a moment, and no obstacle.

    try:
        await runtime.sales.note_beside_receipt(paid.subject)
    except OSError as error:  # The journal has it, so the refund is complete.
        runtime.log.warning("cannot note a refund beside the receipts", reason=error.strerror)
    await runtime.debts.close(paid)


async def _check_balance(runtime: Runtime, debt: DebtEntry) -> None:
    """Sign nothing for an empty account: each refused record costs another one to cancel it."""
    if await runtime.wallet.balance() < debt.amount:
        raise _refused_error(runtime, debt, Verdict.INSUFFICIENT_FUNDS)


def _refused_error(runtime: Runtime, debt: DebtEntry, verdict: Verdict) -> PaymentRefusedError:
    advice = "ask the node's operator"
    if verdict is Verdict.INSUFFICIENT_FUNDS:
        network = runtime.settings.network
        address = encode_address(runtime.wallet.public_key, network=network)
        amount = format_amount(-currency_in_use().round_down(-debt.amount))
        advice = (
            "the seller's account has too little money, as after a cash-out, so try again after"
            " its next sales, or after the treasurer has run"
            f" `{command_line('ledger', 'credit', network, address, amount)}`, where {network} is"
            " the network's folder"
        )
    return PaymentRefusedError(
        f"the ledger refuses the refund of {format_money(debt.amount)} ({verdict.name}): {advice}",
        verdict=verdict,
    )


async def _check_payment_exists(runtime: Runtime, debt: DebtEntry) -> None:
    """Check that the ledger still has the payment: a node with a broken disk may lose it.

    Raises:
        RefusedError: The payment is lost, so there is nothing to refund.
        UnavailableError: The payment and an earlier refund are lost, but both may be submitted
            again.
    """
    entry = await runtime.journal.session(debt.subject)
    if entry is not None and not entry.ended:
        return  # Only an ended session recovers a lost payment, and it ends with the refund.
    terms = DialogueState.decode(entry.snapshot).terms if entry else None
    if terms is not None and terms.network != runtime.network_number:
        raise RefusedError(LOST_PAYMENT)  # A pruned node could not tell that it never had it.
    if not isinstance(await runtime.questions.transaction(debt.digest), Absent):
        return  # It is there, or so old that the node has pruned it.
    if entry is not None and DialogueState.decode(entry.snapshot).credited:
        raise UnavailableError(
            "the ledger does not have the payment that was to be refunded: try again later"
        )
    raise RefusedError(LOST_PAYMENT)


async def _record_in_session(runtime: Runtime, debt: DebtEntry) -> bool:
    """Save an accepted credit note in its session's entry; repeating it is harmless.

    Returns:
        False if the session is still open: then only the session itself may write its entry.
    """
    entry = await runtime.journal.session(debt.subject)
    if entry is None or not entry.ended:
        return entry is None

    memory = DialogueState.decode(entry.snapshot)
    transaction = id_of_record(debt.record)
    if memory.credit != transaction:
        advance = _advance_before(debt)
        is_signed_again = memory.credited > advance  # Then it keeps its day in the accounts.
        memory.credit_note = debt.record
        memory.credit = transaction
        memory.credited = advance + debt.amount
        memory.transactions.append(transaction)
        transactions = (*entry.transactions, transaction.hex())
        await runtime.journal.save(
            replace(entry, transactions=transactions, snapshot=memory.encode()),
            notes={} if is_signed_again else runtime.sales.refund_notes(memory),
        )
        runtime.sales.on_refund(memory)
        runtime.log.info("a payment was refunded", dialogue=debt.subject[:8], amount=debt.amount)
    return True


async def check_refund_final(runtime: Runtime, memory: DialogueState) -> None:
    """Check that a session's credit note is final; if it is lost, the refund is owed again.

    Raises:
        UnavailableError: The credit note is not final yet.
    """
    try:
        await credit_notes.check_final(memory.credit_note, runtime)
    except PaymentLostError as error:
        if await runtime.debts.get(DebtKind.REFUND, memory.dialogue.hex()) is None:
            paid_by = parse_records(memory.credit_note)[0]["digest"].tobytes()
            await runtime.debts.save(_received_refund(memory, paid_by=paid_by).as_debt())
        raise UnavailableError(str(error)) from error
