"""Converts the entries that kiosks of earlier releases have saved beside their sales.

| earlier entry                      | now                                                 |
|------------------------------------|-----------------------------------------------------|
| a car is inside a car park         | the sale's `is_inside`                              |
| its exit was paid, but stayed shut | the sale's `exit_paid_us`                           |
| who has last charged at an outlet  | the sale's `charged_until_us`                       |
| what a linked id has spent         | the sale's `id_hash`; the link gets an expiry       |
| which forms of a payer are void    | nothing: `PastSales` computes it from refused sales |
| a running charge                   | gets `cable_by_us`, to go on                        |
| the kiosk's debts to a site        | an entry in the book of debts                       |

An old entry is deleted in the write that replaces it, so each is converted only once.
"""

import msgspec

from tangleway.kiosk.offers.own_debts import debt_to
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.rfid.linked_ids import ID_NOTE, LinkedId
from tangleway.kiosk.sales.saved_sales import SALE_NOTE, SaleStage, VisitorSale
from tangleway.negotiation import DialogueState, Service
from tangleway.runtime import JournalNotes, Runtime

INSIDE_NOTE = "kiosk inside/"
"""Prefix of the entries with the numbers of a stay's sales, one a line."""

SERVED_NOTE = "kiosk served/"
"""Prefix of the entries with a `_LastCustomer`; seller and outlet follow."""

VOID_NOTE = "kiosk void forms/"
"""Prefix of the entries with the time until which a payer's forms are void."""

DEBTS_NOTE = "kiosk debts/"
"""Prefix of the entries with what each dialogue has added to the debt to a site, or paid of it."""


class _LastCustomer(msgspec.Struct, frozen=True, kw_only=True):
    """The payer of the latest charge at an outlet, as earlier releases have saved it."""

    payer: str
    until_us: int
    """When charging ended. [µs since the Unix epoch]"""


async def load_sales(runtime: Runtime) -> list[VisitorSale]:
    """Return all sales, the oldest first. Convert the entries of earlier releases first."""
    saved = await JournalNotes(runtime.journal, SALE_NOTE, VisitorSale).all()
    conversion = _Conversion(runtime, saved)
    await conversion.run()
    return list(conversion.sales.values())


class _Conversion:
    def __init__(self, runtime: Runtime, sales: dict[str, VisitorSale]) -> None:
        self._runtime = runtime
        self._journal = runtime.journal
        self.sales = dict(sorted(sales.items(), key=lambda each: each[1].began_us))
        self._changes: dict[str, bytes | None] = {}  # By journal key; None deletes the entry.

    async def run(self) -> None:
        await self._convert_cars_inside()
        await self._convert_last_customers()
        await self._convert_links()
        await self._convert_running_charges()
        self._changes |= dict.fromkeys(await self._journal.notes(VOID_NOTE))
        if self._changes:
            await self._journal.note_all(self._changes)
        await self._convert_debts()

    def _change(self, sale: VisitorSale, **values: object) -> None:
        self.sales[sale.number] = msgspec.structs.replace(sale, **values)
        self._changes[SALE_NOTE + sale.number] = msgspec.json.encode(self.sales[sale.number])

    async def _convert_cars_inside(self) -> None:
        for name, numbers in (await self._journal.notes(INSIDE_NOTE)).items():
            self._changes[name] = None
            for sale in filter(None, map(self.sales.get, numbers.decode().splitlines())):
                # The time of the payment was not saved, so the start of the sale stands in for it.
                has_paid = sale.reason == Reason.STILL_SHUT
                self._change(sale, is_inside=True, exit_paid_us=sale.began_us if has_paid else 0)

    async def _convert_last_customers(self) -> None:
        served = await JournalNotes(self._journal, SERVED_NOTE, _LastCustomer).all()
        for outlet, last in served.items():
            self._changes[SERVED_NOTE + outlet] = None
            own = [
                sale
                for sale in self.sales.values()
                if (sale.outlet, sale.payer) == (outlet, last.payer) and sale.has_charged
            ]
            if own:
                self._change(own[-1], charged_until_us=last.until_us)

    async def _convert_links(self) -> None:
        notes = JournalNotes(self._journal, ID_NOTE, LinkedId)
        for id_hash, link in (await notes.all()).items():
            if link.until_us is not None:
                continue
            numbers = [number for day in (link.spent, *link.earlier.values()) for number in day]
            for sale in filter(None, map(self.sales.get, numbers)):
                self._change(sale, id_hash=id_hash)
            until_us = link.ends_us(self._runtime.clock.now_us())
            converted = msgspec.structs.replace(link, until_us=until_us, spent={}, earlier={})
            self._changes |= notes.change(id_hash, converted)

    async def _convert_running_charges(self) -> None:
        for sale in list(self.sales.values()):
            is_running = sale.stage is SaleStage.BUYING and sale.quote.service is Service.CHARGE
            if not is_running or sale.cable_by_us:
                continue
            entry = await self._journal.session(sale.dialogue)
            chunks = () if entry is None else DialogueState.decode(entry.snapshot).bill.chunks
            times_us = [each.end.at_us for each in chunks if each.end.since(each.start).energy_wh]
            if times_us:
                self._change(sale, cable_by_us=times_us[-1])

    async def _convert_debts(self) -> None:
        notes = JournalNotes(self._journal, DEBTS_NOTE, dict[str, int])
        book = self._runtime.debts
        for seller, changes in (await notes.all()).items():
            debt = debt_to(seller, sum(changes.values()))
            change = book.save if debt.amount > 0 else book.close
            await change(debt, write=book.together_with(notes.change(seller, None)))
