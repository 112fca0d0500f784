"""A seller's sales of today and this week, by place, also after a restart."""

import datetime as dt
from collections.abc import Iterable
from typing import NamedTuple

import msgspec

from ledger_core import currency_in_use
from ledger_core.units import US_PER_S
from tangleway.negotiation import DamagedMemoryError, Memory, unearned
from tangleway.runtime.clock import Clock
from tangleway.runtime.journal import Entry, Journal
from tangleway.runtime.journal_archive import sales_without_bills

PLACES_LISTED_MAX = 50
"""Maximum number of places that are listed separately; a larger site only has a total."""


class PaidSale(NamedTuple):
    """A sale that was paid."""

    place: str
    """The outlet, bay or gate."""
    paid: int
    """The amount paid on the ledger. [base units]"""
    at_us: int
    """When the sale ended. [µs since 1970]"""


class SalesBook:
    """The sales of this week.

    Args:
        journal: The agent's journal.
        clock: Used for the beginning of a day, in the machine's time zone.
    """

    def __init__(self, journal: Journal, clock: Clock) -> None:
        self._journal = journal
        self._clock = clock
        self._sales: list[PaidSale] = []

    async def load(self) -> None:
        """Load the sales since Monday."""
        # Journals written for the first release do not have it.
        if not hasattr(self._journal, "sales"):
            return
        _, monday_us = self._day_and_week_starts_us()
        self._sales = []
        for sale in await sales_without_bills(self._journal, monday_us):
            refunded = await self._journal.session(sale.dialogue) if _has_refund(sale) else None
            kept = sale.paid if refunded is None else _kept(refunded)
            self._sales.append(
                PaidSale(str(sale.agreed.get("place", "")), kept, sale.changed_at_us)
            )

    def add(self, place: str, paid: int) -> None:
        """Add a sale that has just ended, if something was paid.

        Args:
            place: The outlet, bay or gate.
            paid: The amount paid on the ledger, without an advance that is refunded. [base units]
        """
        if paid:
            self._sales.append(PaidSale(place, paid, self._clock.now_us()))

    @property
    def week(self) -> tuple[int, int]:
        """The number and the sum of sales since Monday."""
        _, monday_us = self._day_and_week_starts_us()
        return _count_and_sum(sale for sale in self._sales if sale.at_us >= monday_us)

    @property
    def news(self) -> dict[str, object]:
        """The number and the sum of sales today, this week, and today by place."""
        midnight_us, monday_us = self._day_and_week_starts_us()
        if self._sales and self._sales[0].at_us < monday_us:
            self._sales = [sale for sale in self._sales if sale.at_us >= monday_us]
        today = [sale for sale in self._sales if sale.at_us >= midnight_us]
        places = sorted({sale.place for sale in today})[:PLACES_LISTED_MAX]
        return {
            "today": _count_and_sum(today),
            "week": self.week,
            "places": {
                place: _count_and_sum(sale for sale in today if sale.place == place)
                for place in places
            },
        }

    def _day_and_week_starts_us(self) -> tuple[int, int]:
        """Return the start of today and of this week. [µs since 1970]"""
        now = dt.datetime.fromtimestamp(self._clock.now_us() / US_PER_S).astimezone()
        midnight = now.replace(hour=0, minute=0, second=0, microsecond=0, tzinfo=None)
        monday = midnight - dt.timedelta(days=midnight.weekday())
        return round(midnight.timestamp() * US_PER_S), round(monday.timestamp() * US_PER_S)


class _Credited(msgspec.Struct):
    """The refund in a dialogue's saved state."""

    credited: int = 0


def _has_refund(entry: Entry) -> bool:
    """Return whether a part of a sale's payment was refunded; the entry needs no bill."""
    try:
        return msgspec.msgpack.decode(entry.snapshot, type=_Credited).credited > 0
    except msgspec.MsgspecError:
        return False


def _kept(entry: Entry) -> int:
    """Return a sale's payment without an advance that was refunded. [base units]"""
    try:
        memory = Memory.decode(entry.snapshot)
    except DamagedMemoryError:  # A figure for the dashboard is no reason not to start.
        return entry.paid
    return entry.paid - (memory.credited and min(memory.credited, unearned(memory)))


def _count_and_sum(sales: Iterable[PaidSale]) -> tuple[int, int]:
    """Return the number and the sum of sales; in a currency, the sum of their receipts."""
    paid = [currency_in_use().round(sale.paid) for sale in sales]
    return len(paid), sum(paid)
