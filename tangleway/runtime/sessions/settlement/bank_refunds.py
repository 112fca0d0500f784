"""Passes a refund on to the seller's kiosk if a bank card has paid the sale.

Such a refund leaves the account at the bank cards' provider, and not the ledger. So the ledger's
rule of one refund for each payment does not apply to it. Only while the kiosk or its provider does
not answer, a receipt's first refund is paid on the ledger, where the kiosk finds it later.
"""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import msgspec

from ledger_core import Currency, InputError, RefusedError, TanglewayError, UnavailableError
from ledger_core.units import US_PER_S
from tangleway.alerts.staff_link import KIOSK_SOCKET, BankRefund, KioskReport, RefundBankPayment
from tangleway.records import RECEIPT_NUMBER_DIGITS
from tangleway.runtime.accounts import KIOSK_REFUNDS_US, ReceiptBook, SaleDocument
from tangleway.runtime.clock import SystemClock
from tangleway.runtime.links.operator_socket import ask_agent_async
from tangleway.runtime.sessions.settlement.receipt_refunds import amount_to_refund, refund_receipt
from tangleway.runtime.sessions.settlement.refunds import Refunds

KIOSK_TIMEOUT_S = 25.0
"""How long the kiosk may take, which asks its provider: less than any command waits. [real s]"""

_ERRORS = {each.exit_code: each for each in (InputError, RefusedError)}


async def refund_bank_payment(
    refunds: Refunds, ids: Sequence[str], typed: str, *, kiosk: str | None = None
) -> tuple[str, dict[str, Any]] | None:
    """Refund a receipt like `refund_receipt`; return None unless bank cards have paid it.

    Args:
        kiosk: The kiosk's socket, for a seller that does not share the kiosk's book.

    Raises:
        InputError: The amount or an id is invalid.
        RefusedError: Less was paid, the payment is disputed, or the provider refuses.
        UnavailableError: The kiosk or its provider does not answer, and the refund cannot wait.
    """
    runtime = refunds.runtime
    book = runtime.settings.receipt_book
    socket = Path(book.kiosk, KIOSK_SOCKET) if book and book.kiosk else kiosk and Path(kiosk)
    if not socket:
        return None
    sessions = tuple(dict.fromkeys([(await refunds.find(each)).dialogue for each in ids]))
    documents = await asyncio.to_thread(_documents, socket.with_name("receipts"), sessions)
    if not sessions or (documents and not documents[0].payment_id):
        return None

    until_us = SystemClock().now_us() + round(KIOSK_TIMEOUT_S * US_PER_S)
    request = RefundBankPayment(
        seller=runtime.settings.name, until_us=until_us, sessions=sessions, amount=typed
    )
    try:
        answer = await ask_agent_async(
            socket, msgspec.json.encode(request), within_s=KIOSK_TIMEOUT_S
        )
    except UnavailableError as error:
        if not documents:
            return None  # The kiosk passes the ledger's refund on, and pays nothing twice.
        if saved := await _leave_on_ledger(refunds, sessions, typed, documents=documents):
            return saved
        raise UnavailableError(
            "the kiosk, which refunds bank cards, does not answer: check that it runs, and repeat"
            " this command; nothing is paid twice"
        ) from error

    report = msgspec.json.decode(answer, type=KioskReport)
    if report.exit_code:
        if report.exit_code in _ERRORS:
            raise _ERRORS[report.exit_code](report.error)
        if saved := await _leave_on_ledger(refunds, sessions, typed, documents=documents):
            return saved
        raise UnavailableError(report.error)
    if documents and not report.takes_bank_cards:
        raise RefusedError(
            "bank cards are turned off: set stripe_key_file and restart, so that the kiosk can"
            " refund and book this payment"
        )
    if report.bank_refund is None:
        return None
    return _outcome(report.bank_refund, sessions[-1], runtime.currency)


def _documents(receipts: Path, sessions: Sequence[str]) -> list[SaleDocument]:
    """Return a receipt with its credit notes; nothing without one that this user can read."""
    with suppress(TanglewayError, OSError):
        return ReceiptBook(receipts).of_session(sessions[-1]) if sessions else []
    return []


async def _leave_on_ledger(
    refunds: Refunds, sessions: Sequence[str], typed: str, *, documents: Sequence[SaleDocument]
) -> tuple[str, dict[str, Any]] | None:
    """Pay a receipt's first refund to the kiosk's account; return None if that is impossible.

    The kiosk takes it for the whole sum that its visitor should have back, so it pays nothing twice
    even if it has carried out the request.
    """
    runtime = refunds.runtime
    if len(documents) != 1 or runtime.clock.now_us() > documents[0].dated_us + KIOSK_REFUNDS_US:
        return None
    total = documents[0].content.total
    amount_to_refund(typed, total, runtime.currency)  # A wrong amount gets its own message.
    try:
        _, facts = await refund_receipt(refunds, sessions, typed, total=total)
    except RefusedError:  # Its remedies are for accounts.
        return None
    amount, paid = map(runtime.currency.format_sum, (facts["amount"], facts["paid"]))
    text = (
        f"the refund of {amount} of {paid} for receipt {facts['receipt']} is saved: the bank card"
        " gets what it lacks of that as soon as the kiosk runs and reaches Stripe"
    )
    transaction = facts["transactions"][-1]
    return text, facts | {"dialogue": sessions[-1], "ordered": 0, "transaction": transaction}


def _outcome(refund: BankRefund, session: str, money: Currency) -> tuple[str, dict[str, Any]]:
    """Return what the kiosk has done as a sentence, and as the data of either kind of seller."""
    name = session[:RECEIPT_NUMBER_DIGITS]
    card = f"bank card {refund.card}".strip()
    paid, before, ordered = map(money.format_sum, (refund.paid, refund.before, refund.ordered))
    text = f"{ordered} of {paid} were refunded for receipt {name}, to the {card}"
    if not refund.ordered:
        text = (
            f"the {card} already has {before} of {paid} back for receipt {name}, so nothing is due"
        )
    elif refund.before:
        text += f", which already had {before} back"
    return text, {
        "receipt": name,
        "dialogue": session,
        "amount": refund.before + refund.ordered,
        "ordered": refund.ordered,
        "paid": refund.paid,
        "currency": money.code,
        "transaction": "",
        "transactions": [],
    }
