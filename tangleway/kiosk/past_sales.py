"""The kiosk's ended sales, which are deleted when nobody needs them any longer.

A browser can send a form twice, and the second one must buy nothing. So even a *refused* sale, one
that has bought nothing, is kept as long as its form is valid. But somebody with an empty card could
fill the disk with them. So only a payer's latest ones are kept, and all older forms are void.
"""

from collections.abc import Collection
from contextlib import suppress

from ledger_core import UnavailableError
from tangleway.buying import OfferRefusedError
from tangleway.kiosk.payments import ForgettingPayments, Payments
from tangleway.kiosk.quotes import FORM_US, ShownPrice
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.sales import SALE_NOTE, SALES_KEPT_US, VisitorSale
from tangleway.limits import KIOSK_REFUSED_PURCHASES
from tangleway.runtime import Clock, Journal

REFUSED_KEPT_US = 2 * FORM_US
"""How long the record of a refused purchase is kept: its form must be invalid by then, and the
visitor can read the reason until then. [µs]"""

REFUSED_MAX = KIOSK_REFUSED_PURCHASES.most
"""Maximum number of refused purchases that are kept for a payer. Nobody reads more of their
reasons, and a thousand cards then fill less than 100 MB."""


class PastSales:
    """The records of a kiosk's ended sales.

    Args:
        journal: The journal with the sales.
        clock: Real time.
        payments: The payment service, whose records are deleted together with the sales.
    """

    def __init__(self, journal: Journal, clock: Clock, payments: Payments) -> None:
        self._journal = journal
        self._clock = clock
        self._payments = payments
        self.ended: dict[str, VisitorSale] = {}
        """The sales by number, the oldest first. A stay may have changed in the journal since."""

    def check_form(self, payer: str, quote: ShownPrice) -> None:
        """Refuse a form that may have been used for a purchase whose record was deleted.

        Raises:
            OfferRefusedError: The payer must load the page again.
        """
        kept = self._refused_of(payer)[:REFUSED_MAX]
        if len(kept) == REFUSED_MAX and quote.shown_us <= kept[-1].quote.shown_us:
            raise OfferRefusedError(Reason.OLD_PRICE)

    async def add(self, sale: VisitorSale, *, needed: Collection[str]) -> None:
        """Keep a sale that has just ended. If it was refused, delete older ones of that kind.

        Args:
            needed: The numbers of sales that are needed longer, because they open an exit.
        """
        self.ended[sale.number] = sale
        if not sale.was_refused:
            return

        surplus = [
            each
            for each in self._refused_of(sale.payer)[REFUSED_MAX:]
            if not any(part.unused_us for part in each.parts.values())  # `needs_cable` asks these.
        ]
        expired = [each for each in self.ended.values() if each.was_refused and self._is_old(each)]
        await self._forget_all([*surplus, *expired], needed={sale.number, *needed})

    async def forget_old(self, *, needed: Collection[str]) -> None:
        """Delete all sales that have been kept long enough; for `needed`, see `add`."""
        old = [each for each in self.ended.values() if self._is_old(each)]
        await self._forget_all(old, needed=needed)

    def _is_old(self, sale: VisitorSale) -> bool:
        kept_us = REFUSED_KEPT_US if sale.was_refused else SALES_KEPT_US
        return max(sale.began_us, sale.ended_us, sale.left_us) + kept_us <= self._clock.now_us()

    def _refused_of(self, payer: str) -> list[VisitorSale]:
        """Return a payer's refused sales; the one with the latest form comes first."""
        own = (each for each in self.ended.values() if each.payer == payer and each.was_refused)
        return sorted(own, key=lambda each: each.quote.shown_us)[::-1]

    async def _forget_all(self, sales: list[VisitorSale], *, needed: Collection[str]) -> None:
        for sale in sales:
            if sale.number not in needed:
                await self.forget(sale.number)

    async def forget(self, number: str) -> None:
        """Delete a sale, or keep it for now if a service does not answer.

        The payment service deletes its own record first, so that none is left alone.
        """
        with suppress(UnavailableError):
            if isinstance(self._payments, ForgettingPayments):
                await self._payments.forget(number)
            await self._journal.note(SALE_NOTE + number, None)
            self.ended.pop(number, None)
