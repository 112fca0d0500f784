"""Refunds a receipt that bank cards have paid, as often as staff want, up to its sum.

Staff name the whole sum that the visitor should have back. The provider lists what the visitor has,
so only the difference is ordered, and a repeated command pays nothing. The ledger takes no part:
the money leaves the provider's account.
"""

import asyncio
from contextlib import suppress

from ledger_core import RefusedError, UnavailableError
from tangleway.alerts.staff_link import BankRefund, RefundBankPayment
from tangleway.kiosk.bank.books import BankBooks
from tangleway.kiosk.bank.payments import split
from tangleway.kiosk.bank.provider import Repayments
from tangleway.kiosk.bank.records import BankPayment
from tangleway.kiosk.bank.refunds import OrderStatus
from tangleway.runtime import Runtime
from tangleway.runtime.sessions.settlement.receipt_refunds import amount_to_refund

BOOKING_TIMEOUT_S = 3.0
"""How long staff wait for the credit note; after that, it is issued in the background. [real s]"""


class StaffRefunds:
    """The refunds that staff order for bank payments."""

    def __init__(self, runtime: Runtime, books: BankBooks) -> None:
        self._clock = runtime.clock
        self._money = runtime.currency
        self._payments = books.payments
        self._books = books
        self._lock = asyncio.Lock()

    async def refund(self, request: RefundBankPayment) -> BankRefund | None:
        """Order what a visitor lacks; return None unless bank cards have paid all the sessions.

        Raises:
            InputError: The amount is invalid.
            RefusedError: Less was paid, the payment is disputed, or the provider refuses.
            UnavailableError: The provider does not answer.
        """
        if not (parts := await self._parts_of(set(request.sessions))):
            return None
        paid = sum(each.taken for each in parts)
        total = amount_to_refund(request.amount, paid, self._money)
        async with self._lock:
            try:
                before = await self._order(parts, total)
            finally:  # Also a refusal may have brought news.
                self._books.read_soon()
        with suppress(TimeoutError):
            async with self._clock.timeout(BOOKING_TIMEOUT_S):
                await self._books.catch_up()
        cards = ", ".join(dict.fromkeys(each.card for each in parts if each.card))
        return BankRefund(paid=paid, before=before, ordered=max(0, total - before), card=cards)

    async def _parts_of(self, sessions: set[str]) -> list[BankPayment]:
        """Return the authorisations that have paid some sessions."""
        found = await self._payments.records.of_dialogues(sessions)
        is_whole = sessions <= {name for each in found for name in each.dialogues}
        if is_whole and not any(map(self._payments.is_left_test, found)):
            return [
                part for each in sorted(found, key=lambda it: it.closed_us) for part in each.parts
            ]
        kept = [await self._payments.records.get(each.number) for each in found]
        if None in kept:  # No ledger's refund would reach it.
            raise RefusedError("the kiosk no longer has this sale: refund it in Stripe's dashboard")
        return []

    async def _order(self, parts: list[BankPayment], total: int) -> int:
        """Order what is missing of a total, and return what the visitor had got before."""
        try:
            found = [await self._payments.repayments.fetch(each) for each in parts]
        except UnavailableError as error:
            raise UnavailableError(f"nothing was refunded, because {error}") from error
        # The excess of a capture is no refund of the receipt.
        returned = [
            min(max(0, it.returned - part.own_excess), part.taken)
            for part, it in zip(parts, found, strict=True)
        ]
        rests = [part.taken - it for part, it in zip(parts, returned, strict=True)]
        shares = split(total - sum(returned), rests)
        for it, share in zip(found, shares, strict=True):
            _check_disputes(it, is_ordered=share > 0)

        for part, back, share in zip(parts, returned, shares, strict=True):
            if share:
                await self._order_part(part, part.own_excess + back + share)
        return sum(returned)

    async def _order_part(self, part: BankPayment, total: int) -> None:
        try:
            status = await self._payments.refunds.order_again(part, total)
        except UnavailableError as error:
            raise UnavailableError(
                f"the refund is not confirmed, and is safe to repeat: {error}"
            ) from error
        if status is OrderStatus.UNKNOWN:
            raise UnavailableError(
                "Stripe has not confirmed the refund, so the kiosk keeps asking for it: do not pay"
                " the visitor yourself"
            )
        if status is OrderStatus.FAILED:
            raise RefusedError(
                f"Stripe has not paid the refund: look at {part.payment_id} in its dashboard"
            )


def _check_disputes(found: Repayments, *, is_ordered: bool) -> None:
    """Refuse a refund that a dispute makes impossible, or whose sum it makes uncertain."""
    if found.has_unread_disputes and is_ordered:
        raise RefusedError(
            "nothing was refunded, because the payment has a dispute whose sum is unknown: let the"
            " key in stripe_key_file read Disputes"
        )
    if any(each.is_open and not each.allows_refund for each in found.disputes):
        raise RefusedError(
            "nothing was refunded, because the payment is disputed: answer or accept the dispute in"
            " Stripe's dashboard; if you lose it, it is booked by itself"
        )
    if is_ordered and not all(each.allows_refund for each in found.disputes):
        raise RefusedError(
            "nothing was refunded, because Stripe refunds no payment after a lost dispute: give the"
            " visitor the rest as a prepaid card"
        )
