"""Keeps the sales in an owner's journals up to date for the screens, without delaying them.

Journals decide which sales have ended, and which are open. Telemetry adds their negotiations and
readings, and the dialogues that have led to no sale.
"""

import asyncio
import datetime as dt
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from typing import Protocol

from ledger_core import TanglewayError, currency_in_use
from ledger_core.units import US_PER_S
from tangleway.dashboard.model import Earnings, Model, ShownSession
from tangleway.dashboard.model.sessions import UNKNOWN
from tangleway.dashboard.periods import WEEK, Period
from tangleway.dashboard.plain_text import NAME_LENGTH_MAX, plain
from tangleway.dashboard.viewer import Viewer
from tangleway.records.listed_sales import SALE, ListedDays, ListedSale, OpenSale, SalesSum

POLL_INTERVAL_S = 1.0
"""Interval at which the journals are checked for changes. [s]"""

RETRY_INTERVAL_S = 10.0
"""Interval at which journals that cannot be read are tried again. [s]"""

REST_FACTOR = 8
"""After a period has been read, it is not read again for this many times as long."""

PERIODS_KEPT = 12
"""Maximum number of periods in memory."""

JOURNAL_DELAY_US = 2 * US_PER_S
"""How much earlier than a journal telemetry may report a change. [µs]"""


class SalesSource(Protocol):
    """An owner's journals. The methods block, and may raise a `TanglewayError`."""

    @property
    def sellers(self) -> set[str]:
        """The sellers' present names."""

    @property
    def zone(self) -> dt.tzinfo | None:
        """The time zone of their days; None for this machine's."""

    def poll(self) -> tuple[object, list[OpenSale]]:
        """Return a value that changes when the rows may have, and the open sales."""

    def read(self, first: dt.date, last: dt.date) -> ListedDays:
        """Return the rows of some days."""

    def refund(self, sale: ListedSale, *, amount: str, reason: str) -> str:
        """Refund a sale, wholly if the amount is empty; return the seller's answer."""


class BookedSession(ShownSession, kw_only=True):
    """A row of the journals, for a table of sessions. `dialogue` is its key there."""

    sale: ListedSale

    @property
    def price(self) -> int | None:
        return self.sale.price


@dataclass(kw_only=True)
class ReadPeriod:
    """The rows of a period, oldest first."""

    rows: list[BookedSession]
    total: SalesSum
    by_day: Counter[dt.date]
    """The revenue in the present currency. [base units]"""
    receipts: frozenset[str]
    """The short ids of all sessions in the rows."""
    missing: int
    version: object
    current_us: int
    """Until when the rows are known to be complete. [µs]"""
    rests_until_s: float

    @cached_property
    def by_seller(self) -> dict[str, list[BookedSession]]:
        rows: dict[str, list[BookedSession]] = {}
        for each in self.rows:
            rows.setdefault(each.sale.seller, []).append(each)
        return rows


class JournalSales:
    """The dashboard's connection to an owner's journals.

    Args:
        opening: Returns the source. It is called in a thread, since its imports are slow.
    """

    def __init__(self, opening: Callable[[], SalesSource]) -> None:
        self._opening = opening
        self.source: SalesSource | None = None
        self.trouble = ""
        """Why the journals cannot be read; empty if they can, or have not been tried yet."""
        self._periods: dict[Period, ReadPeriod] = {}
        self._wanted: Period | None = None
        self._ahead: Period | None = None
        self._open: list[OpenSale] = []
        self._version: object = None
        self._polled_us = 0
        self._has_request = asyncio.Event()

    def day_of(self, at_us: int) -> dt.date:
        zone = self.source.zone if self.source else None
        return dt.datetime.fromtimestamp(at_us / US_PER_S, dt.UTC).astimezone(zone).date()

    def loaded(self, period: Period) -> ReadPeriod | None:
        """Return a period's rows. Today and the seven days before it are always kept current."""
        return self._periods.get(period)

    def recent(self, now_us: int) -> tuple[ReadPeriod, ReadPeriod] | None:
        """Return the rows of the last seven days, and those of today; None until they are read."""
        today = self.day_of(now_us)
        before = self.loaded(Period.week_before(today))
        now = self.loaded(Period.around(today))
        return (before, now) if before and now else None

    def recent_of(
        self, seller: str, now_us: int, *, is_today_only: bool = False
    ) -> list[BookedSession]:
        """Return one seller's `recent` rows, oldest first."""
        if (recent := self.recent(now_us)) is None:
            return []
        periods = recent[1:] if is_today_only else recent
        return [row for each in periods for row in each.by_seller.get(seller, ())]

    def revenue_before(self, now_us: int) -> dict[dt.date, int]:
        """Return the revenue of the six days before today; nothing until it is read."""
        if (recent := self.recent(now_us)) is None:
            return {}
        days = Period.week_before(self.day_of(now_us)).days[1:]
        return {day: recent[0].by_day[day] for day in days}

    def request(self, period: Period, *, ahead: Period | None = None) -> ReadPeriod | None:
        """Return a period's rows, or None until they are read; repeat it to keep them current.

        Args:
            ahead: The period that will probably be requested next.
        """
        self._wanted = period
        self._ahead = ahead
        if period not in self._periods and not self.trouble:
            self._has_request.set()
        return self._periods.get(period)

    def running(self, model: Model) -> list[ShownSession]:
        """Return the owner's open sales, with their telemetry if there is some."""
        agreed = (it for it in model.sessions.values() if it.state != UNKNOWN and not it.is_quote)
        seen = {each.number: each for each in agreed}
        sessions = []
        for sale in self._open:
            session = seen.pop(sale.receipt, None) or _open_session(sale)
            session.opened_us = sale.opened_us  # Telemetry may have begun in its middle.
            sessions.append(session)
        sessions += (
            each
            for each in seen.values()
            if each.since_us > self._polled_us - JOURNAL_DELAY_US and self._is_own(each)
        )
        return [each for each in sessions if not each.ended]

    def unbooked(self, model: Model, period: Period) -> Iterator[ShownSession]:
        """Yield the sessions of a period that are not among its rows, or not yet."""
        read = self._periods.get(period)
        receipts, current_us = (read.receipts, read.current_us) if read else (frozenset(), 0)
        if period.has(self.day_of(model.now_us)):
            yield from (each for each in self.running(model) if each.number not in receipts)

        for each in model.sessions.values():
            if each.number in receipts or not period.has(self.day_of(each.since_us)):
                continue
            is_new = read is not None and each.since_us > current_us - JOURNAL_DELAY_US
            is_unsold = each.state not in {"settled", UNKNOWN} and not each.paid
            if each.is_quote or not self._is_own(each) or (each.ended and (is_new or is_unsold)):
                yield each

    async def refund(self, sale: ListedSale, *, amount: str, reason: str) -> str:
        """Refund a sale, and return the seller's answer.

        Raises:
            TanglewayError: The seller refuses, or does not answer.
        """
        assert self.source is not None, "the sale has been read"
        answer = await asyncio.to_thread(self.source.refund, sale, amount=amount, reason=reason)
        for each in self._periods.values():
            each.rests_until_s = 0
        self._has_request.set()
        return answer

    async def keep_updating(self, viewer: Callable[[], Viewer], show: Callable[[], None]) -> None:
        """Read what has changed until cancelled; call `show` when a new period has arrived."""
        while True:
            self._has_request.clear()
            if not viewer().shown.now_us:  # The first frame and the feeds start first.
                await asyncio.sleep(POLL_INTERVAL_S / 20)
                continue
            await self.refresh(viewer().shown, show)
            await self._read_ahead()
            with suppress(TimeoutError):
                async with asyncio.timeout(RETRY_INTERVAL_S if self.trouble else POLL_INTERVAL_S):
                    await self._has_request.wait()

    async def refresh(self, model: Model, show: Callable[[], None] = lambda: None) -> None:
        """Read the periods that have changed, and give the model the owner's totals."""
        try:
            source = await asyncio.to_thread(self._opening) if self.source is None else self.source
            self.source = source
            now_us = model.now_us
            wanted = self._wanted
            self._wanted = None
            version, open_sales = await asyncio.to_thread(source.poll)
            today = self.day_of(now_us)
            periods = (Period.around(today), Period.week_before(today))
            for period in dict.fromkeys(filter(None, (wanted, *periods))):
                if await self._update(period, version, now_us=now_us) and period == wanted:
                    show()
        except (TanglewayError, OSError) as error:
            self.source = None
            self.trouble = plain(str(error))
            self._periods = {}
            self._open = []
            model.booked = {}
            return

        self.trouble = ""
        self._open = open_sales
        self._polled_us = now_us
        self._version = version
        sales = [row.sale for each in periods for row in self._periods[each].rows]
        model.booked = _earnings(sales, source.sellers, today)
        model.booked_us = model.now_us

    async def _read_ahead(self) -> None:
        ahead, self._ahead = self._ahead, None
        is_idle = not self.trouble and self._wanted in {None, *self._periods}
        if ahead is not None and ahead not in self._periods and is_idle:
            with suppress(TanglewayError, OSError):  # It is reported if the period is requested.
                await self._update(ahead, self._version, now_us=self._polled_us)

    async def _update(self, period: Period, version: object, *, now_us: int) -> bool:
        """Read a period if it may have changed; return whether it is new."""
        known = self._periods.get(period)
        if known is not None and known.version == version:
            known.current_us = now_us
        elif known is None or time.monotonic() >= known.rests_until_s:
            self._periods[period] = await asyncio.to_thread(self._read, period, version, now_us)
        self._periods[period] = self._periods.pop(period)  # The oldest use comes first.
        if len(self._periods) > PERIODS_KEPT:
            del self._periods[next(iter(self._periods))]
        return known is None

    def _read(self, period: Period, version: object, now_us: int) -> ReadPeriod:
        assert self.source is not None
        began_s = time.thread_time()
        by_day = Counter[dt.date]()
        sales, missing = self.source.read(*period)
        for each in filter(_is_present_money, sales):
            by_day[each.ended.date()] += each.amount
        return ReadPeriod(
            rows=[_booked_session(each) for each in sales],
            total=SalesSum.of(sales),
            by_day=by_day,
            receipts=frozenset(part for it in sales if it.kind == SALE for part in it.sessions),
            missing=missing,
            version=version,
            current_us=now_us,
            rests_until_s=time.monotonic() + REST_FACTOR * (time.thread_time() - began_s),
        )

    def _is_own(self, session: ShownSession) -> bool:
        return self.source is not None and session.seller in self.source.sellers


def open_sales(model: Model, past: JournalSales | None) -> list[ShownSession]:
    """Return the running sales that every screen counts."""
    if past is not None and past.source is not None:
        return past.running(model)
    return [each for each in model.under_way() if not each.is_quote]


def _is_present_money(sale: ListedSale) -> bool:
    return sale.currency == (currency_in_use().code or "")


def _earnings(sales: list[ListedSale], sellers: set[str], today: dt.date) -> dict[str, Earnings]:
    """Return each seller's sums of today and this week."""
    week = Period.around(today, WEEK)
    earnings = {}
    sales = [each for each in sales if week.has(each.ended.date()) and _is_present_money(each)]
    for name in sorted(sellers | {each.seller for each in sales}):
        own = [each for each in sales if each.seller == name]
        todays = [each for each in own if each.ended.date() == today]
        earnings[name] = Earnings(
            sellers=(name,),
            sales_today=sum(each.kind == SALE for each in todays),
            sold_today=sum(max(0, each.amount) for each in todays),
            sold_week=sum(max(0, each.amount) for each in own),
            refunded_today=sum(max(0, -each.amount) for each in todays),
            refunded_week=sum(max(0, -each.amount) for each in own),
        )
    return earnings


def _booked_session(sale: ListedSale) -> BookedSession:
    ended_us = round(sale.ended.timestamp() * US_PER_S)
    is_sale = sale.kind == SALE
    return BookedSession(
        sale=sale,
        dialogue=sale.receipt if is_sale else f"{sale.receipt} {sale.kind} {sale.amount}",
        receipt=sale.receipt,
        service=sale.service,
        buyer=plain(sale.buyer, NAME_LENGTH_MAX),
        seller=plain(sale.seller, NAME_LENGTH_MAX),
        place=plain(sale.place, NAME_LENGTH_MAX),
        state="settled" if is_sale else sale.kind,
        ended=True,
        reason=plain(sale.reason),
        unit=sale.unit,
        quantity=sale.quantity,
        paid=sale.amount,
        opened_us=round(sale.began.timestamp() * US_PER_S),
        since_us=ended_us,
        heard_us=ended_us,
    )


def _open_session(sale: OpenSale) -> ShownSession:
    return ShownSession(
        dialogue=sale.receipt,
        receipt=sale.receipt,
        service=sale.service,
        seller=plain(sale.seller, NAME_LENGTH_MAX),
        place=plain(sale.place, NAME_LENGTH_MAX),
        state=sale.state,
        unit=sale.unit,
        quantity=sale.quantity,
        billed=sale.billed,
        opened_us=sale.opened_us,
        since_us=sale.opened_us,
        heard_us=sale.opened_us,
    )
