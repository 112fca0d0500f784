"""The day-ahead prices that a site knows, from all deliveries of their source."""

import asyncio
import datetime as dt
import math
from collections.abc import Mapping, Sequence

from structlog.typing import FilteringBoundLogger

from charger_agent.day_ahead.reading import PAST_KEPT_S, PriceDelivery, PriceReader
from tangleway.capacity import QUARTERS_A_DAY, QuarterClock

VERSIONS_KEPT = 4
"""How many versions of the prices are kept, for visitors who have seen an earlier one."""

PROBLEM_LENGTH_MAX = 600
"""The length to which a problem is cut, since it may quote a whole error page. [characters]"""


class KnownPrices:
    """The prices of the coming quarter hours; the base class of their sources.

    Args:
        name: The source's name for alerts and logs.
    """

    advice = ""
    """What the owner should do if the prices have run out."""

    def __init__(
        self, name: str, quarters: QuarterClock, log: FilteringBoundLogger, *, reader: PriceReader
    ) -> None:
        self._name = name
        self._reader = reader
        self._quarters = quarters
        self._log = log
        self._version = 0
        self._versions: dict[int, tuple[float, dict[int, float]]] = {0: (-math.inf, {})}
        """By number: since when each version is known, and its prices. [simulated s]"""
        self._secondary: set[int] = set()  # The times with prices of a secondary auction.
        self._notes: tuple[str, ...] = ()
        self._problem = ""
        self._warning = ""
        self._is_outdated = False  # Whether the latest delivery had only past prices.
        self._has_placeholders = False
        self.changed = asyncio.Event()
        """Set with each new version."""

    def refresh(self) -> int:
        """Return the number of the latest version."""
        return self._version

    async def run(self) -> None:
        """Get new prices until cancelled, if `refresh` does not do that."""

    def price(self, quarter: int, version: int) -> float:
        """Return the price of a kWh in a quarter hour; NaN if that version has none."""
        _, prices = self._versions[version]
        return prices.get(round(self._quarters.begins(quarter).timestamp()), math.nan)

    def ahead(self) -> Sequence[float]:
        """Return the prices of one day, starting with the current quarter hour.

        Unknown prices are NaN; if no price is known at all, the result is empty.
        """
        version = self.refresh()
        now = self._quarters.now()
        prices = [self.price(now + at, version) for at in range(QUARTERS_A_DAY)]
        return () if all(map(math.isnan, prices)) else prices

    def version_before(self, ago_s: float) -> int:
        """Return the version that held some time ago, or the oldest that is kept. [simulated s]"""
        then_s = self._quarters.now_s() - ago_s
        earlier = (number for number, (since_s, _) in self._versions.items() if since_s <= then_s)
        return max(earlier, default=min(self._versions))

    @property
    def latest(self) -> Mapping[int, float]:
        """All prices by the start of their quarter hour. [s since 1970]"""
        return self._versions[self._version][1]

    @property
    def confirmed(self) -> Mapping[int, float]:
        """The same without those of a secondary auction."""
        return {at_s: price for at_s, price in self.latest.items() if at_s not in self._secondary}

    @property
    def awaits_first_fetch(self) -> bool:
        """Whether the source has not been tried yet."""
        return False

    @property
    def alert(self) -> str:
        """What is wrong with the prices, and what the owner can do; empty if all is well."""
        return self._present_fault or (self._warning and f"{self._name} {self._warning}")

    @property
    def _present_fault(self) -> str:
        """Why the price of this hour may be wrong, apart from guesses about the layout."""
        is_missing = math.isnan(self.price(self._quarters.now(), self.refresh()))
        holds = "the list price holds" if is_missing else "its earlier prices hold"
        if self._problem:
            return f"{self._name} cannot be read, so {holds}: {self._problem}"
        if is_missing or self._is_outdated:
            cause = " (a day of zeros counts as none)" if self._has_placeholders else ""
            return f"{self._name} has no price for this hour{cause}, so {holds}: {self.advice}"
        if self._now().timestamp() in self._secondary:
            return (
                f"{self._name} has only a secondary auction for this hour, so that is billed:"
                " compare them with your supplier's"
            )
        return ""

    def start_with(self, saved: Mapping[int, float]) -> None:
        """Fill gaps with the prices from before a restart, and make that the oldest version."""
        saved = self._reader.plausible(saved, self._now())
        prices = {**self.latest, **saved, **self.confirmed}
        self._secondary -= saved.keys()
        self._version += 1
        self._versions = {self._version: (-math.inf, prices)}

    def _now(self) -> dt.datetime:
        return self._quarters.begins(self._quarters.now())

    def _add(self, delivery: PriceDelivery) -> None:
        """Replace the prices of the times that a delivery covers, and log new assumptions."""
        for note in delivery.notes:
            if note not in self._notes:
                message = "the energy prices may have been misread: check them"
                self._log.warning(message, file=self._name, reason=note)
        self._notes = delivery.notes
        self._warning = delivery.warning
        self._has_placeholders = delivery.has_placeholders
        self._is_outdated = max(delivery.by_start_s, default=0) < self._now().timestamp()

        new = delivery.by_start_s
        since_s = self._now().timestamp() - PAST_KEPT_S
        self._secondary = {at_s for at_s in self._secondary if at_s >= since_s}
        outranked = delivery.secondary_s & self.confirmed.keys()
        new = {at_s: price for at_s, price in new.items() if at_s not in outranked}
        self._secondary = (self._secondary - new.keys()) | (delivery.secondary_s - outranked)
        if new.items() <= self.latest.items():
            return

        kept = {start_s: price for start_s, price in self.latest.items() if start_s >= since_s}
        self._version += 1
        self._versions[self._version] = (self._quarters.now_s(), kept | new)
        self._versions.pop(self._version - VERSIONS_KEPT, None)
        self.changed.set()

    def _set_problem(self, problem: str) -> None:
        """Record why the source cannot be read, or an empty text if it can."""
        before, self._problem = self._problem, problem[:PROBLEM_LENGTH_MAX]
        if self._problem not in {"", before}:
            self._log.warning(
                "cannot read the energy prices", file=self._name, reason=self._problem
            )
