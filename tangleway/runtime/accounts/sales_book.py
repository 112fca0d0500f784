"""A seller's sales and refunds of today and this week, by place, also after a restart.

They are counted by the `rules`, so the dashboard shows the same sums as the exports.
"""

import asyncio
import datetime as dt
import os
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import msgspec

from ledger_core import currency_in_use
from ledger_core.units import US_PER_S
from tangleway.negotiation import (
    VIA,
    DamagedMemoryError,
    DialogueEnd,
    DialogueState,
    unearned,
)
from tangleway.runtime.accounts.documents import SaleDocument
from tangleway.runtime.accounts.proved import proved_sales, write_given_back
from tangleway.runtime.accounts.rules import (
    ACCOUNT_NOTES,
    LOST_NOTE,
    PAID_REFUND_NOTE,
    BookedSale,
    PaidRefund,
    SellerAccounts,
    is_free_sale,
)
from tangleway.runtime.clock import Clock
from tangleway.runtime.journal.archive import ArchivingJournal, sales_without_bills
from tangleway.runtime.journal.journal import Entry, Journal
from tangleway.runtime.journal.note_kinds import NoteName
from tangleway.runtime.journal.notes import JournalNotes

PLACES_LISTED_MAX = 50
"""Maximum number of places that are listed separately; a larger site only has a total."""


class _Sum(NamedTuple):
    """A sale or a refund."""

    amount: int
    """In a currency, the cents of its receipt. [base units]"""
    at_us: int
    """[µs since 1970]"""
    place: str = ""
    """The outlet, bay or gate of a sale."""


class _Credited(msgspec.Struct):
    """The money given back, in a dialogue's saved state."""

    credited: int = 0


class SalesBook:
    """The sales and refunds of this week, by their dialogue.

    Args:
        journal: The agent's journal.
        clock: Real time.
        zone: The site's time zone, in which days begin; None for the machine's.
        receipts: The folder of the receipts, which have the sales that a restored journal lacks.
    """

    def __init__(
        self,
        journal: Journal,
        clock: Clock,
        *,
        zone: dt.tzinfo | None = None,
        receipts: Path | None = None,
    ) -> None:
        self._journal = journal
        self._clock = clock
        self._zone = zone
        self._receipts = receipts
        self._sales: dict[str, _Sum] = {}
        self._refunds: dict[str, _Sum] = {}
        self.test_sales: frozenset[str] = frozenset()
        """The dialogues that a kiosk's visitors have paid with test money. They count in no sum."""
        self.bank_notes: Sequence[SaleDocument] = ()
        """The credit notes and corrections of bank payments. They replace the ledger's refunds."""
        self.receipt_fault = ""
        """Why a receipt cannot be issued now, for staff; empty if nothing is wrong."""
        self.on_refund: Callable[[DialogueState], None] = lambda _: None
        """Called with each sale whose refund the journal has saved."""

    async def load(self) -> None:
        """Load the sales and refunds since Monday, as far as they are in today's network."""
        _, monday_us = self._day_and_week_starts_us()
        accounts = SellerAccounts.of(await self._journal.notes(*ACCOUNT_NOTES))
        entries = {
            each.dialogue: each for each in await sales_without_bills(self._journal, monday_us)
        }

        # Only sales with money given back are read whole, because that takes long.
        whole = {name for name, each in accounts.paid_refunds.items() if each.at_us >= monday_us}
        whole |= accounts.lost
        whole |= accounts.open_refunds | {name for name in entries if _is_credited(entries[name])}
        for name, entry in entries.items():
            if (entry.paid or is_free_sale(entry)) and accounts.is_current(entry.changed_at_us):
                place = str(entry.agreed.get("place", "")).partition(VIA)[0]
                self._sales[name] = _Sum(_rounded(entry.paid), entry.changed_at_us, place)
        for name in sorted(whole):
            found = await self._journal.session(name)
            if found is not None and found.ended and accounts.is_current(found.changed_at_us):
                with suppress(DamagedMemoryError):  # A figure is no reason not to start.
                    self._add_booked(accounts.booked(found, DialogueState.decode(found.snapshot)))

        await self._load_receipts(accounts, since_us=monday_us)

    def add(self, sale: DialogueState) -> None:
        """Add a sale that has just ended, if something was paid, or was delivered for free."""
        now_us = self._clock.now_us()
        advance = unearned(sale)
        name = sale.dialogue.hex()
        paid = sale.paid - advance
        has_delivered = sale.service.on_hold and sale.bill.usage.quantity(sale.service) > 0
        if paid or (has_delivered and not sale.bill.total and sale.end is not DialogueEnd.UNPAID):
            self._sales[name] = _Sum(_rounded(paid), now_us, sale.terms.bay if sale.terms else "")
        if sale.credited > advance:  # A toll whose gate has not opened.
            self._add_refund(name, paid, PaidRefund(at_us=now_us, amount=sale.credited - advance))

    async def book_lost(self, dialogue: str) -> None:
        """Take a sale out of the accounts, because the ledger has lost its payment."""
        if not await self._journal.notes(LOST_NOTE + dialogue):
            await self._journal.note(LOST_NOTE + dialogue, b"1")
        self._sales.pop(dialogue, None)

    async def book_recovered(self, dialogue: str) -> None:
        """Count a sale again if it was booked as lost, because its payment is final now."""
        if await JournalNotes(self._journal, LOST_NOTE).get(dialogue) is not None:
            await self._journal.note(LOST_NOTE + dialogue, None)
            await self.load()

    def refund_notes(self, sale: DialogueState) -> dict[NoteName, bytes]:
        """Add the refund of an ended sale; return the journal entries that give it today's date."""
        name = sale.dialogue.hex()
        advance = unearned(sale)
        if sale.credited <= advance:
            return {}
        refund = PaidRefund(at_us=self._clock.now_us(), amount=sale.credited - advance)
        self._add_refund(name, sale.paid - advance, refund)
        return {PAID_REFUND_NOTE + name: PAID_REFUND_NOTE.pack(refund)}

    async def note_beside_receipt(self, dialogue: str) -> None:
        """Copy what was given back for a sale to the receipts, in case the journal is lost.

        Raises:
            OSError: It cannot be written.
        """
        if self._receipts is None or (entry := await self._journal.session(dialogue)) is None:
            return
        accounts = SellerAccounts.of(await self._journal.notes(PAID_REFUND_NOTE + dialogue))
        sale = accounts.booked(entry, DialogueState.decode(entry.snapshot))
        await asyncio.to_thread(write_given_back, self._receipts, sale)

    @property
    def week(self) -> tuple[int, int]:
        """The number and the sum of sales since Monday."""
        _, monday_us = self._day_and_week_starts_us()
        return _count_and_sum(self._real(self._sales), monday_us)

    @property
    def news(self) -> dict[str, object]:
        """The number and sum of sales today, this week and today by place; the sums of refunds."""
        midnight_us, monday_us = self._day_and_week_starts_us()
        self._sales, self._refunds = (
            {name: each for name, each in sums.items() if each.at_us >= monday_us}
            for sums in (self._sales, self._refunds)
        )

        today = [sale for sale in self._real(self._sales) if sale.at_us >= midnight_us]
        places = sorted({sale.place for sale in today})[:PLACES_LISTED_MAX]
        news: dict[str, object] = {
            "today": _count_and_sum(today),
            "week": self.week,
            "places": {
                place: _count_and_sum(sale for sale in today if sale.place == place)
                for place in places
            },
        }
        if refunds := self._real_refunds():
            sums = [_count_and_sum(refunds, since)[1] for since in (midnight_us, monday_us)]
            news["refunded"] = tuple(max(0, each) for each in sums)
            # Dashboards read no negative sums, so more money back than refunded counts as sold.
            sold = {"today": _count_and_sum(today), "week": self.week}
            for (name, (count, amount)), refunded in zip(sold.items(), sums, strict=True):
                news[name] = count, amount - min(0, refunded)
        return news

    def _real_refunds(self) -> list[_Sum]:
        replaced = {session for each in self.bank_notes for session in each.sessions}
        on_ledger = {name: each for name, each in self._refunds.items() if name not in replaced}
        by_bank = (each for each in self.bank_notes if not each.is_test)
        return [*self._real(on_ledger), *(_Sum(-it.content.total, it.dated_us) for it in by_bank)]

    def _real(self, sums: dict[str, _Sum]) -> list[_Sum]:
        return [each for name, each in sums.items() if name not in self.test_sales]

    async def _load_receipts(self, accounts: SellerAccounts, *, since_us: int) -> None:
        """Add the sales that only receipts prove."""
        if (folder := self._receipts) is None or not isinstance(self._journal, ArchivingJournal):
            return
        known = await self._journal.dialogues()
        keys = {each.key for each in accounts.periods}

        def read_new_receipts() -> list[BookedSale]:
            with suppress(OSError):
                files = os.listdir(folder)  # noqa: PTH208 (tens of thousands of paths are slow)
                new = [
                    name
                    for file in files
                    if (name := file.removesuffix(".json")) not in known
                    and file.endswith(".json")
                    and (folder / file).stat().st_mtime * US_PER_S >= since_us
                ]
                return [*proved_sales(folder, new, sellers=keys)] if new else []
            return []

        for sale in await asyncio.to_thread(read_new_receipts):
            if accounts.is_current(sale.ended_us, sale.terms):
                self._add_booked(sale)

    def _add_booked(self, sale: BookedSale) -> None:
        self._sales.pop(sale.dialogue, None)
        if sale.paid or sale.is_free:
            place = sale.terms.bay if sale.terms else ""
            self._sales[sale.dialogue] = _Sum(_rounded(sale.paid), sale.ended_us, place)
        if sale.refund is not None:
            self._add_refund(sale.dialogue, sale.paid, sale.refund)

    def _add_refund(self, dialogue: str, paid: int, refund: PaidRefund) -> None:
        amount = _rounded(paid) - _rounded(paid - refund.amount)
        self._refunds[dialogue] = _Sum(amount, refund.at_us)

    def _day_and_week_starts_us(self) -> tuple[int, int]:
        """Return the start of today and of this week. [µs since 1970]"""
        now = dt.datetime.fromtimestamp(self._clock.now_us() / US_PER_S, self._zone)
        midnight = dt.datetime.combine(now.date(), dt.time(), self._zone)
        monday = midnight - dt.timedelta(days=midnight.weekday())
        return round(midnight.timestamp() * US_PER_S), round(monday.timestamp() * US_PER_S)


def _is_credited(entry: Entry) -> bool:
    """Return whether a part of a sale's payment was given back; the entry needs no bill."""
    try:
        return msgspec.msgpack.decode(entry.snapshot, type=_Credited).credited > 0
    except msgspec.MsgspecError:
        return False


def _rounded(amount: int) -> int:
    return currency_in_use().round(amount)


def _count_and_sum(sums: Iterable[_Sum], since_us: int = 0) -> tuple[int, int]:
    amounts = [each.amount for each in sums if each.at_us >= since_us]
    return len(amounts), sum(amounts)
