"""Passes a refund on to the seller's kiosk if a bank card has paid the sale.

Such a refund leaves the account at the bank cards' provider, and not the ledger. So the ledger's
rule of one refund for each payment does not apply to it.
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
from tangleway.runtime.accounts import ReceiptBook
from tangleway.runtime.clock import SystemClock
from tangleway.runtime.links.operator_socket import ask_agent_async
from tangleway.runtime.sessions.refunds import Refunds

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
        UnavailableError: The kiosk or its provider does not answer.
    """
    runtime = refunds.runtime
    book = runtime.settings.receipt_book
    socket = Path(book.kiosk, KIOSK_SOCKET) if book and book.kiosk else kiosk and Path(kiosk)
    if not socket:
        return None
    sessions = tuple(dict.fromkeys([(await refunds.find(each)).dialogue for each in ids]))
    is_by_bank = await asyncio.to_thread(_is_by_bank, socket.with_name("receipts"), sessions)
    if not sessions or is_by_bank is False:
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
        if is_by_bank is None:
            return None  # The kiosk passes the ledger's refund on, and pays nothing twice.
        raise UnavailableError(
            "the kiosk, which refunds bank cards, does not answer: check that it runs, and repeat"
            " this command; nothing is paid twice"
        ) from error

    report = msgspec.json.decode(answer, type=KioskReport)
    if report.exit_code:  # A kiosk of an earlier release sends none.
        raise _ERRORS.get(report.exit_code, UnavailableError)(report.error)
    if is_by_bank and not report.takes_bank_cards:
        raise RefusedError(
            "bank cards are turned off: set stripe_key_file and restart, so that the kiosk can"
            " refund and book this payment"
        )
    if report.bank_refund is None:
        return None
    return _outcome(report.bank_refund, sessions[-1], runtime.currency)


def _is_by_bank(receipts: Path, sessions: Sequence[str]) -> bool | None:
    """Return whether a receipt names a bank payment; None without one that this user can read."""
    with suppress(TanglewayError, OSError):
        book = ReceiptBook(receipts)
        for documents in filter(None, map(book.of_session, sessions[-1:])):
            return bool(documents[0].payment_id)
    return None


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
