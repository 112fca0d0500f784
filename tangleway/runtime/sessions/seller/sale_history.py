"""A seller's recent and running sales, for its owner's price functions; also after a restart."""

import datetime as dt
import math
import threading
from bisect import bisect_left, insort
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from numbers import Real
from operator import attrgetter
from typing import NamedTuple

from ledger_core import TOKEN
from ledger_core.units import S_PER_DAY, US_PER_S, WH_PER_KWH
from tangleway.basics.time_of_day import time_after
from tangleway.negotiation import DamagedMemoryError, DialogueState, unearned
from tangleway.runtime.clock import Clock
from tangleway.runtime.journal.archive import sales_without_bills
from tangleway.runtime.journal.journal import Journal

KEPT_S = 8 * S_PER_DAY
"""How far a price function can look back: a week and a day. [simulated s]"""

KEPT_MAX = 500_000
"""Maximum number of ended sales in memory, about 150 MB."""

DELETED_TOGETHER = 1_000
"""Old sales are deleted in batches of at least this size, because that moves all others."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RecentSale:
    """A sale that is running, or has ended."""

    start: dt.datetime
    """When the delivery began; for a toll, when the car crossed; for an item, when it was paid."""
    end: dt.datetime | None
    """When the delivery ended; None while it runs."""
    kwh: float
    """The energy so far."""
    paid: float
    """What the buyer has paid or signed for so far, less what the sale itself has refunded."""
    address: str = ""
    """The buyer's address, as in `PriceRequest.address`. It is empty if a kiosk has bought for a
    visitor, because all visitors share the kiosk's account."""


class _Sale(NamedTuple):
    start_us: int
    latest_us: int
    is_over: bool
    energy_wh: int
    paid: int
    address: str


_BY_START = attrgetter("start_us")
_BY_END = attrgetter("latest_us")


def _span_of_crossing(at: dt.datetime, seconds: float, now: dt.datetime) -> tuple[float, float]:
    """Return between which times the sales count for a crossing. [simulated s from now]

    Tolls can be paid in any order, so a later crossing that is already paid counts too. A span that
    reaches back to a midnight means calendar days, even if the clocks have changed since.
    """
    midnight = dt.datetime.combine(at.date(), dt.time(), at.tzinfo)
    days, rest_s = divmod(seconds - (at - midnight).seconds, S_PER_DAY)
    if not rest_s:
        since = midnight - dt.timedelta(days=days)
        until = midnight + dt.timedelta(days=1)
        return since.timestamp() - now.timestamp(), until.timestamp() - now.timestamp()

    crossed_s = min(0, at.timestamp() - now.timestamp())  # A toll may also be agreed in advance.
    return crossed_s - seconds, crossed_s + seconds


class SaleHistory:
    """The sales of one seller. `within` may be called from any thread.

    Args:
        address_of: Returns the `RecentSale.address` of a buyer's account.
    """

    def __init__(self, clock: Clock, *, address_of: Callable[[bytes], str] = lambda _: "") -> None:
        self._clock = clock
        self._address_of = address_of
        self._lock = threading.Lock()
        self._ended: list[_Sale] = []  # Sorted by their end.
        self._open: dict[bytes, _Sale] = {}  # By dialogue.
        self._deleted_us = -1  # The end of the latest sale that was deleted.

    async def load(self, journal: Journal) -> None:
        """Load the sales that have ended before this start."""
        for entry in await sales_without_bills(journal, self._before_us(KEPT_S)):
            with suppress(DamagedMemoryError):
                sale = DialogueState.decode(entry.snapshot)
                if sale.ended:
                    self._add_ended(sale, sale.paid - sale.credited, entry.changed_at_us)

    def update(self, sale: DialogueState) -> None:
        """Record the state of an open dialogue, if it has begun to deliver."""
        if not sale.ended and (metered := self._metered(sale, sale.vouched_amount)):
            with self._lock:
                self._open[sale.dialogue] = metered

    def add(self, sale: DialogueState) -> None:
        """Record that a dialogue has just ended."""
        paid = sale.paid - max(sale.credited, unearned(sale))
        self._add_ended(sale, paid, self._clock.now_us())

    def within(
        self, seconds: float, *, now: dt.datetime, at: dt.datetime | None = None
    ) -> list[RecentSale]:
        """Return the sales that run, or have ended within `seconds` before the site's `now`.

        Args:
            at: The local time of a crossing, to count from that instead; see `_span_of_crossing`.

        Raises:
            ValueError: The history does not reach back so far, or `seconds` is no such number.
        """
        if not isinstance(seconds, Real) or not 0 <= seconds <= KEPT_S:
            raise ValueError(f"sales({seconds!r}): give seconds, from 0 to {KEPT_S} (eight days)")
        since_s = -seconds
        until_s = math.inf
        if at is not None:
            since_s, until_s = _span_of_crossing(at, seconds, now)
        since_us = self._before_us(-since_s)
        now_us = self._clock.now_us()
        with self._lock:
            if since_us <= self._deleted_us:
                raise ValueError(
                    f"sales({seconds!r}): only the latest {KEPT_MAX} sales are kept, so give fewer"
                    " seconds"
                )
            sales = self._ended[bisect_left(self._ended, since_us, key=_BY_END) :]
            sales += self._open_since(since_us)

        def from_now_s(at_us: int) -> float:
            return (at_us - now_us) / US_PER_S * self._clock.speed

        def local(at_us: int) -> dt.datetime:
            return time_after(now, from_now_s(at_us))

        return [
            RecentSale(
                start=local(each.start_us),
                end=local(each.latest_us) if each.is_over else None,
                kwh=each.energy_wh / WH_PER_KWH,
                paid=each.paid / TOKEN,
                address=each.address,
            )
            for each in sorted(sales, key=_BY_START)
            if from_now_s(each.start_us) < until_s
        ]

    def _open_since(self, since_us: int) -> Iterator[_Sale]:
        """Yield running deliveries, and those that have ended lately but await their payment."""
        return (it for it in self._open.values() if not it.is_over or it.latest_us >= since_us)

    def _add_ended(self, sale: DialogueState, paid: int, at_us: int) -> None:
        ended = self._metered(sale, paid)
        if ended is None and paid > 0:
            at_us = sale.crossed_us or at_us  # A toll may be paid late.
            ended = _Sale(at_us, at_us, True, 0, paid, self._address_of(sale.partner))
        with self._lock:
            self._open.pop(sale.dialogue, None)
            if ended is not None:
                insort(self._ended, ended, key=_BY_END)
            too_old = bisect_left(self._ended, self._before_us(KEPT_S), key=_BY_END)
            if (count := max(too_old, len(self._ended) - KEPT_MAX)) >= DELETED_TOGETHER:
                self._deleted_us = self._ended[count - 1].latest_us if count > too_old else -1
                del self._ended[:count]

    def _before_us(self, seconds: float) -> int:
        return self._clock.now_us() - round(seconds / self._clock.speed * US_PER_S)

    def _metered(self, sale: DialogueState, paid: int) -> _Sale | None:
        """Return a charge or a stay that has begun; None for anything else."""
        first = sale.first
        latest = sale.latest
        if not sale.service.on_hold or first is None or latest is None:
            return None
        known = self._open.get(sale.dialogue)  # Encoding an address at each reading would be slow.
        return _Sale(
            start_us=first.at_us,
            latest_us=latest.at_us,
            is_over=sale.final or sale.ended,
            energy_wh=latest.energy_wh - first.energy_wh,
            paid=paid,
            address=known.address if known else self._address_of(sale.partner),
        )
