"""The kiosk's ended sales, which are deleted when nobody needs them any longer.

The car of an ended sale may still be inside a car park (`VisitorSale.is_inside`). The sale is then
kept, and changes when the car leaves.

A browser can send a form twice, and the second one must buy nothing. So even a *refused* sale, one
that has bought nothing, is kept as long as its form is valid. But somebody with an empty card could
fill the disk with them. So only a payer's latest ones are kept, and all older forms are void.
"""

from contextlib import suppress

import msgspec

from ledger_core import UnavailableError
from ledger_core.units import S_PER_DAY
from tangleway.basics.limits import KIOSK_REFUSED_PURCHASES
from tangleway.buying import OfferRefusedError
from tangleway.kiosk.offers.quotes import FORM_US, ShownPrice
from tangleway.kiosk.payments import ForgettingPayments, Payments
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.sales.saved_sales import SALE_NOTE, SALES_KEPT_US, VisitorSale
from tangleway.runtime import Clock, Journal, JournalNotes
from tangleway.runtime.journal.note_kinds import NoteName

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
        self._notes = JournalNotes(journal, SALE_NOTE)
        self._clock = clock
        self._payments = payments
        self.ended: dict[str, VisitorSale] = {}
        """The sales by number, the oldest first."""

    def check_form(self, payer: str, quote: ShownPrice) -> None:
        """Refuse a form that may have been used for a purchase whose record was deleted.

        Raises:
            OfferRefusedError: The payer must load the page again.
        """
        kept = self._refused_of(payer)[:REFUSED_MAX]
        if len(kept) == REFUSED_MAX and quote.shown_us <= kept[-1].quote.shown_us:
            raise OfferRefusedError(Reason.OLD_PRICE)

    async def add(self, sale: VisitorSale) -> None:
        """Save a sale that has just ended. If its car has left, save that in the same step."""
        outside = [] if sale.stay else await self._after_exit(sale.quote.stay)
        await self._save([*outside, sale])

    async def change(self, number: str, **changes: object) -> None:
        """Change fields of an ended sale, if it is still kept."""
        if (sale := await self._notes.get(number)) is not None:
            await self._save([msgspec.structs.replace(sale, **changes)])

    async def record_exit(self, stay: str, **changes: object) -> None:
        """Save that the car of a stay has left, with further changes to its sales."""
        if outside := await self._after_exit(stay):
            await self._save([msgspec.structs.replace(each, **changes) for each in outside])

    async def _after_exit(self, stay: str) -> list[VisitorSale]:
        """Return the sales of a stay as they are when its car has left."""
        inside = [each for each in self.ended.values() if each.is_inside and each.stay == stay]
        saved = [await self._notes.get(each.number) or each for each in inside]
        return [msgspec.structs.replace(each, is_inside=False) for each in saved]

    async def _save(self, sales: list[VisitorSale]) -> None:
        changes: dict[NoteName, bytes | None] = {}
        for sale in sales:
            changes |= self._notes.change(sale.number, sale)
        await self._journal.note_all(changes)
        self.ended.update({sale.number: sale for sale in sales})

    async def forget_refused_before(self, sale: VisitorSale) -> None:
        """If a sale that has just ended was refused, delete older ones of that kind."""
        if not sale.was_refused:
            return

        surplus = [
            each
            for each in self._refused_of(sale.payer)[REFUSED_MAX:]
            if not any(part.unused_us for part in each.parts.values())  # `needs_cable` asks these.
        ]
        expired = [each for each in self.ended.values() if each.was_refused and self._is_old(each)]
        await self._forget_all(
            [each for each in (*surplus, *expired) if each.number != sale.number]
        )

    async def forget_old_daily(self) -> None:
        """Delete old sales now and once a day, until this is cancelled."""
        while True:
            await self.forget_old()
            await self._clock.sleep(S_PER_DAY)

    async def forget_old(self) -> None:
        """Delete all sales that have been kept long enough."""
        await self._forget_all([each for each in self.ended.values() if self._is_old(each)])

    def _is_old(self, sale: VisitorSale) -> bool:
        kept_us = REFUSED_KEPT_US if sale.was_refused else SALES_KEPT_US
        return max(sale.began_us, sale.ended_us, sale.left_us) + kept_us <= self._clock.now_us()

    def _refused_of(self, payer: str) -> list[VisitorSale]:
        """Return a payer's refused sales; the one with the latest form comes first."""
        own = (each for each in self.ended.values() if each.payer == payer and each.was_refused)
        return sorted(own, key=lambda each: each.quote.shown_us)[::-1]

    async def _forget_all(self, sales: list[VisitorSale]) -> None:
        for sale in sales:
            if not sale.is_inside:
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
