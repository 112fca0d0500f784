"""Finds credit notes that an agent has issued, but that its journal does not contain.

A *credit note* is a refund on the ledger: a TRANSFER to the payer, with the id of the refunded
payment as its digest. No payment may be refunded twice, but the journal may be an old copy from a
backup. So `earlier_credit_note` searches the ledger before a refund. If the node has deleted the
records of that time, the refund is made only if the journal is known to be complete.

`check_final` handles the opposite case: the journal has a credit note, but the node has lost it.
"""

from ledger_core import (
    Kind,
    Records,
    RefusedError,
    Verdict,
    format_money,
    money_noun,
    parse_records,
    record_ids,
)
from tangleway.negotiation import DialogueState, unearned
from tangleway.node.client import Absent, Forgotten, Found
from tangleway.runtime.errors import PaymentLostError, RecordMissingError
from tangleway.runtime.journal.journal import Journal
from tangleway.runtime.journal.note_kinds import NoteKind
from tangleway.runtime.ledger import (
    ACCEPTED,
    NOT_YET,
    HiddenError,
    PaymentFate,
    SignedPayments,
    ask_together,
    find_payment,
)
from tangleway.runtime.runtime import Runtime

LACKING_NOTE = NoteKind("refunds/lacking", bytes, encoding="bytes")
"""Name of a journal entry which shows that credit notes may be missing from the journal. The entry
is never deleted."""


async def earlier_credit_note(
    paid_by: bytes, target: bytes, runtime: Runtime, *, advance: int = 0
) -> Records | None:
    """Return the credit note with which this agent refunded a payment, None if there is none.

    Args:
        paid_by: Id of the payment.
        target: The payer's public key.
        runtime: The agent's connections, journal and clock.
        advance: The amount of a returned advance, whose credit note does not count. [base units]

    Raises:
        RefusedError: Neither the node nor the journal knows whether there is a credit note.
        UnavailableError: The node is offline.
    """
    # The journal's check comes first, so that a failed search does not cancel it.
    knows_all, earlier = await ask_together(
        knows_all_credit_notes(runtime),
        _find_credit_note(paid_by, target, runtime, advance=advance),
    )
    match earlier:
        case Found(credit_note):
            return credit_note
        case Forgotten() if not knows_all:
            raise RefusedError(
                "cannot find out whether this payment was refunded: the journal may come from a"
                " backup, and the node has pruned its transactions. Look for the refund in a copy"
                f" of the ledger; if it is missing, send the {money_noun()} with `tangleway wallet"
                " send ADDRESS AMOUNT`"
            )
        case Absent() | Forgotten():
            return None


async def _find_credit_note(
    paid_by: bytes, target: bytes, runtime: Runtime, *, advance: int
) -> Found[Records] | Absent | Forgotten:
    """Search for this agent's transfer to a payer that has a payment's id as digest."""
    questions = runtime.questions
    own = runtime.wallet.public_key
    payment = await questions.position(paid_by)
    if isinstance(payment, Forgotten):
        return payment

    after = payment.value if isinstance(payment, Found) else -1
    account = target  # Its history is the shorter one.
    while True:
        try:
            page = await questions.history(account, after=after)
        except HiddenError:
            account = own
            page = await questions.history(account, after=after)
        if isinstance(page, Forgotten):
            return page
        if not page.value:
            return Absent()
        for record in (each.record for each in page.value):
            is_own = record["kind"] == Kind.TRANSFER and record["issuer"].tobytes() == own
            is_for_payer = record["target"].tobytes() == target
            if is_own and is_for_payer and record["digest"].tobytes() == paid_by:
                if int(record["amount"]) != advance:
                    return Found(record)
                advance = 0  # A refund of the same amount may follow.
        after = page.value[-1].position


async def check_final(signed: bytes, runtime: Runtime) -> None:
    """Check that a credit note is final; if a node's disk has lost it, submit it again.

    The disk may also have lost other records of the account. Until they are submitted again, the
    ledger may refuse the credit note, but it does not count as lost.

    Args:
        signed: The accepted record, 256 bytes.
        runtime: The agent's connections, journal and clock.

    Raises:
        PaymentLostError: The credit note is lost, and can never be accepted again.
        UnavailableError: The credit note is not final yet.
    """
    note = parse_records(signed)[0]
    if not isinstance(await runtime.proofs.find_receipt(record_ids(note)[0].tobytes()), Absent):
        return  # It has a receipt, or is pruned; a node prunes only what is final.

    (answer,) = await runtime.questions.submit(note.reshape(1))
    may_come = answer.verdict in ACCEPTED | NOT_YET | {Verdict.INSUFFICIENT_FUNDS}
    if may_come or await find_payment(note, runtime) is not PaymentFate.UNPAID:
        raise RecordMissingError("the node has lost a credit note, which was submitted again")
    raise PaymentLostError(
        f"the node's disk has lost a refund of {format_money(int(note['amount']))}, so it is"
        " signed again"
    )


async def knows_all_credit_notes(runtime: Runtime) -> bool:
    """Return whether the journal contains all credit notes of the agent, and save the answer.

    Call this before signing a credit note: a new one would hide that earlier ones are missing.

    Raises:
        UnavailableError: The node is offline.
    """
    payments = runtime.wallet.payments
    journal = runtime.journal
    if payments is None or await journal.notes(LACKING_NOTE):
        return False
    if await payments.is_up_to_date():
        return True

    if not await payments.is_new() and await _lacks_credit_notes(payments, journal):
        await journal.note(LACKING_NOTE.name, b"1")
        return False
    await payments.catch_up()
    return True


async def _lacks_credit_notes(payments: SignedPayments, journal: Journal) -> bool:
    """Return whether the ledger has, or may have had, a refund that the journal does not show."""
    notes: dict[str, set[str]] = {}  # Unknown transfers by digest: a credit note's is a payment.
    async for payment in payments.unknown():
        if isinstance(payment, Forgotten):
            return True  # Nobody can tell.
        if payment["kind"] == Kind.TRANSFER:
            own_id = record_ids(payment)[0].tobytes().hex()
            notes.setdefault(payment["digest"].tobytes().hex(), set()).add(own_id)

    for entry in [*await journal.sales(0), *await journal.open_dialogues()] if notes else []:
        known = set(entry.transactions)
        if any(notes[each] - known for each in known & notes.keys()):
            sale = DialogueState.decode(entry.snapshot)
            if sale.credited <= unearned(sale):  # It could be refunded again.
                return True
    return False
