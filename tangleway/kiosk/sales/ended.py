"""The kiosk's ended sales, which are deleted when nobody needs them any longer.

The car of an ended sale may still be inside a car park (`StaySale.is_inside`). The sale is then
kept, and changes when the car leaves. Only these sales are in memory, too.

A browser can send a form twice, and the second one must buy nothing. So even a *refused* sale, one
that has bought nothing, is kept as long as its form is valid. But somebody with an empty card could
fill the disk with them. So only a payer's latest ones are kept, and all older forms are void.
"""

import sqlite3
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress

from sqlalchemy import bindparam, select

from ledger_core import UnavailableError
from ledger_core.units import S_PER_DAY
from tangleway.basics.limits import KIOSK_REFUSED_PURCHASES
from tangleway.buying import OfferRefusedError
from tangleway.kiosk.offers.quotes import FORM_US, ShownPrice
from tangleway.kiosk.payments import ForgettingPayments, Payments
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.sales.sale_store import (
    BY_NUMBER,
    IS_ENDED,
    SaleQuery,
    SaleStatement,
    among,
    change_sales,
    delete_sale,
    write_payments,
    write_sale,
)
from tangleway.kiosk.sales.sale_tables import IS_INSIDE, PARKINGS, SALES
from tangleway.kiosk.sales.saved_sales import (
    SALES_KEPT_US,
    SalePayment,
    StaySale,
    VisitorSale,
    stay_after,
)
from tangleway.negotiation import DialogueState
from tangleway.runtime import Runtime, confirmed_us

REFUSED_KEPT_US = 2 * FORM_US
"""How long the record of a refused purchase is kept: its form must be invalid by then, and the
visitor can read the reason until then. [µs]"""

REFUSED_MAX = KIOSK_REFUSED_PURCHASES.most
"""Maximum number of refused purchases that are kept for a payer. Nobody reads more of their
reasons, and a thousand cards then fill less than 100 MB."""

CONFIRMATION_POLL_S = 5.0
"""Interval at which a starting kiosk checks whether the ledger has told its time. [real s]"""

_INSIDE = SaleQuery(StaySale, IS_ENDED, among(PARKINGS, IS_INSIDE))

_INSIDE_OF_STAY = SaleQuery(
    StaySale, IS_ENDED, among(PARKINGS, IS_INSIDE, PARKINGS.c.stay == bindparam("stay"))
)

_REFUSED_OF_PAYER = SaleQuery(
    VisitorSale, SALES.c.payer == bindparam("payer"), SALES.c.was_refused == bindparam("refused")
)

_OLD_NUMBERS = SaleStatement(
    select(SALES.c.number).where(
        SALES.c.was_refused == bindparam("refused"),
        SALES.c.latest_us <= bindparam("until_us"),
        IS_ENDED,
    )
)


class PastSales:
    """The records of a kiosk's ended sales.

    Args:
        runtime: The kiosk's journal and clock.
        payments: The payment service, whose records are deleted together with the sales.
    """

    def __init__(self, runtime: Runtime, payments: Payments) -> None:
        self._journal = runtime.journal
        self._clock = runtime.clock
        self._payments = payments
        self.inside: dict[str, StaySale] = {}
        """The sales whose cars are inside, by number, the oldest first."""

    def load(self) -> None:
        """Load the sales whose cars are inside."""
        self.inside.update({each.number: each for each in reversed(_INSIDE.read(self._journal))})

    def check_form(self, payer: str, quote: ShownPrice) -> None:
        """Refuse a form that may have been used for a purchase whose record was deleted.

        Raises:
            OfferRefusedError: The payer must load the page again.
        """
        kept = self._refused_of(payer)[:REFUSED_MAX]
        if len(kept) == REFUSED_MAX and quote.shown_us <= kept[-1].quote.shown_us:
            raise OfferRefusedError(Reason.OLD_PRICE)

    async def add(self, sale: VisitorSale) -> None:
        """Save a sale that has just ended, with its payments and whether its car has left."""
        payments = [it for each in sale.dialogues for it in await self._payments_of(sale, each)]

        def write(file: sqlite3.Connection) -> list[VisitorSale]:
            has_left = sale.quote.stay and not stay_after(sale)
            inside = _INSIDE_OF_STAY.run(file, stay=sale.quote.stay) if has_left else []
            outside = change_sales(file, inside, is_inside=False)
            write_sale(file, sale)
            write_payments(file, payments)
            return [*outside, sale]

        await self._save(write)

    async def _payments_of(self, sale: VisitorSale, dialogue: str) -> list[SalePayment]:
        entry = await self._journal.session(dialogue)
        memory = None if entry is None else DialogueState.decode(entry.snapshot)
        if memory is None or memory.terms is None:
            return []
        return [
            SalePayment(
                sale=sale.number,
                id=each,
                dialogue=dialogue,
                account=memory.terms.buyer,
                paid=memory.paid,
                earned=memory.earned,
                credited=memory.credited,
                credit=memory.credit,
            )
            for each in memory.transactions
        ]

    async def change(self, number: str, **changes: object) -> None:
        """Change fields of an ended sale, if it is still kept."""
        await self._save(
            lambda file: change_sales(file, BY_NUMBER.run(file, number=number), **changes)
        )

    async def record_exit(self, stay: str, **changes: object) -> None:
        """Save that the car of a stay has left, with further changes to its sales."""

        def write(file: sqlite3.Connection) -> list[StaySale]:
            inside = _INSIDE_OF_STAY.run(file, stay=stay)
            return change_sales(file, inside, is_inside=False, **changes)

        if any(each.stay == stay for each in self.inside.values()):
            await self._save(write)

    async def _save(self, write: Callable[[sqlite3.Connection], Sequence[VisitorSale]]) -> None:
        """Carry out a change, which returns the changed sales."""
        for sale in await self._journal.write_tables(write):
            if isinstance(sale, StaySale) and sale.is_inside:
                self.inside[sale.number] = sale
            else:
                self.inside.pop(sale.number, None)

    async def forget_refused_before(self, sale: VisitorSale) -> None:
        """If a sale that has just ended was refused, delete older ones of that kind."""
        if not sale.was_refused:
            return

        surplus = [
            each.number
            for each in self._refused_of(sale.payer)[REFUSED_MAX:]
            if not any(part.unused_us for part in each.parts.values())  # `needs_cable` asks these.
        ]
        expired = self._old_numbers(are_refused=True)
        await self._forget_all(each for each in (*surplus, *expired) if each != sale.number)

    async def forget_old_daily(self) -> None:
        """Delete old sales once the ledger has told its time, and then daily, until cancelled."""
        while not confirmed_us(self._clock):
            await self._clock.sleep(CONFIRMATION_POLL_S)
        while True:
            await self.forget_old()
            await self._clock.sleep(S_PER_DAY)

    async def forget_old(self) -> None:
        """Delete all sales that have been kept long enough."""
        for are_refused in (True, False):
            await self._forget_all(self._old_numbers(are_refused=are_refused))

    def _old_numbers(self, *, are_refused: bool) -> list[str]:
        until_us = confirmed_us(self._clock) - (REFUSED_KEPT_US if are_refused else SALES_KEPT_US)
        rows = _OLD_NUMBERS.read(self._journal, refused=are_refused, until_us=until_us)
        return [number for (number,) in rows]

    def _refused_of(self, payer: str) -> list[VisitorSale]:
        """Return a payer's refused sales; the one with the latest form comes first."""
        own = _REFUSED_OF_PAYER.read(self._journal, payer=payer, refused=True)
        return sorted(own, key=lambda each: each.quote.shown_us, reverse=True)

    async def _forget_all(self, numbers: Iterable[str]) -> None:
        for number in numbers:
            if number not in self.inside:
                await self.forget(number)

    async def forget(self, number: str) -> None:
        """Delete a sale, or keep it for now if a service does not answer.

        The payment service deletes its own record first, so that none is left alone.
        """
        with suppress(UnavailableError):
            if isinstance(self._payments, ForgettingPayments):
                await self._payments.forget(number)
            await self._journal.write_tables(lambda file: delete_sale(file, number))
            self.inside.pop(number, None)
