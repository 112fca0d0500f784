"""The part of an offer that says how the price of energy changes with time.

A tariff's element has the *highest* price, and its schedule says which share of that holds when.
So holds and slices cover the worst case, and a discount or a counter-offer changes one number.
"""

from bisect import bisect_left, bisect_right
from itertools import pairwise
from typing import Annotated

import msgspec

from ledger_core import SUPPLY_MAX

LEVELS_MAX = 200
"""Maximum length of a schedule: a little more than two days of quarter hours."""

LATEST_US = 2**55
"""The latest time in a schedule, in the year 3111, so that each is a valid date. [µs]"""

Moment = Annotated[int, msgspec.Meta(ge=0, le=LATEST_US)]


class Schedule(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Periods in which a kWh costs its element's price x level / highest level, rounded down."""

    starts_us: tuple[Moment, ...]
    """When each period begins. The first level also holds earlier, and the last one has no end.
    [µs since the Unix epoch]"""
    levels: tuple[Annotated[int, msgspec.Meta(ge=0, le=SUPPLY_MAX)], ...]
    """The prices of the periods, in relation to each other."""

    def __post_init__(self) -> None:
        if not len(self.starts_us) == len(self.levels) <= LEVELS_MAX:
            raise ValueError(f"a schedule has up to {LEVELS_MAX} levels, each with its start")
        if any(first >= second for first, second in pairwise(self.starts_us)):
            raise ValueError("the starts of a schedule must be in order")
        if not any(self.levels):
            raise ValueError("a schedule needs a level above 0")

    def periods(self, from_us: int, until_us: int) -> range:
        """Return the numbers of the periods that a time span touches, at least one."""
        first = max(0, bisect_right(self.starts_us, from_us) - 1)
        return range(first, max(first + 1, bisect_left(self.starts_us, until_us)))

    def next_change_us(self, after_us: int) -> int | None:
        """Return when the price changes next; None if it never does."""
        following = self.periods(after_us, after_us).stop
        return self.starts_us[following] if following < len(self.starts_us) else None

    def lowest_mean(self, from_us: int, until_us: int, *, lasts_us: int) -> float:
        """Return the mean level of the cheapest unbroken stretch within a time span.

        If the span is too short for the stretch, the stretch begins with the span.
        """
        lasts_us = max(1, lasts_us)
        latest_us = max(from_us, until_us - lasts_us)
        # The cheapest stretch begins or ends at a change of price, or at an end of the span.
        edges_us = {from_us, latest_us, *self.starts_us, *(at - lasts_us for at in self.starts_us)}
        return min(self._mean(at, at + lasts_us) for at in edges_us if from_us <= at <= latest_us)

    def _mean(self, from_us: int, until_us: int) -> float:
        periods = self.periods(from_us, until_us)
        spans = pairwise([from_us, *(self.starts_us[each] for each in periods[1:]), until_us])
        weighted = zip(periods, spans, strict=True)
        total = sum(self.levels[period] * (end - start) for period, (start, end) in weighted)
        return total / (until_us - from_us)
