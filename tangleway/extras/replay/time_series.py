"""Converts the prices and the building's load of `tangleway.replay` to quarter hours."""

import math
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from itertools import pairwise
from typing import Any

from ledger_core import InputError
from ledger_core.units import S_PER_HOUR
from tangleway.extras.replay import inputs
from tangleway.extras.replay.inputs import TimeKind
from tangleway.extras.replay.playing import QUARTER_S, QUARTERS_A_DAY, PastSite
from tangleway.records.past import EnergyPrices, PlaceClock


class QuarterValues:
    """Finds a value for each quarter hour of a replay.

    Args:
        span_s: The first arrival and the last departure, before any rounding. [s since 1970]
    """

    def __init__(self, site: PastSite, span_s: tuple[int, int], *, has_dates: bool) -> None:
        self._site, self._has_dates = site, has_dates
        self._since_s, self._until_s = span_s
        self.warnings: list[str] = []
        self.uses_local_time = False

    def of(self, given: Any, what: str, *, count: int) -> list[float]:  # noqa: ANN401 (any library's series)
        """Return the values of the first `count` quarter hours.

        Args:
            given: A number, a list for equal parts of each day, a mapping from times to values,
                or the prices of a file.
        """
        if isinstance(given, EnergyPrices):
            starts_s = range(self._since_s, self._until_s, QUARTER_S)
            if missing := sum(math.isnan(given.at(each)) for each in starts_s):
                self.warnings.append(
                    f"{what} lacks {missing / 4:g} hours, so an earlier price holds: fill the gaps"
                )
            return self._means(given.times_s, given.per_kwh, count)
        if hasattr(given, "columns"):
            raise InputError(f"{what} is a whole table: give one column, with times as its index")
        if hasattr(given, "items"):
            return self._of_series(given.items(), what, count)
        if isinstance(given, Iterable) and not isinstance(given, str):
            return self._of_day(given, what, count)
        return [inputs.number(given, what)] * count

    def _of_day(self, given: Iterable[object], what: str, count: int) -> list[float]:
        day = [inputs.number(each, f"{what}[{index}]") for index, each in enumerate(given)]
        if not day or QUARTERS_A_DAY % len(day):
            raise InputError(
                f"{what}: {len(day)} values do not divide a day into whole quarter hours: give 24"
                " or 96, or a dict from times to values"
            )
        self.uses_local_time = True
        day = [day[at * len(day) // QUARTERS_A_DAY] for at in range(QUARTERS_A_DAY)]
        return [day[self._site.shown_quarter(at) % QUARTERS_A_DAY] for at in range(count)]

    def _of_series(self, items: Iterable[tuple[Any, Any]], what: str, count: int) -> list[float]:
        past = self._site.past
        clock, values = PlaceClock(past.zone), dict[int, float]()
        for time, value in items:
            time_s, kind = inputs.time_s(time, f"{what}:")
            if (kind is not TimeKind.HOURS) != self._has_dates:
                raise InputError(
                    f"the times of {what} are {kind}, unlike those of the sessions: write both in"
                    " the same way, or give a list for each day"
                )
            if kind is TimeKind.ZONED and not past.is_zoned:
                raise InputError(f"{what} has a time zone, and the sessions do not: set time_zone")
            if kind is TimeKind.LOCAL:
                self.uses_local_time = True
                time_s = clock.moment_s(time_s, is_second=clock.moment_s(time_s) in values)
            values[time_s] = inputs.number(value, f"{what} at {time}")

        times_s = sorted(values)
        if not times_s or times_s[0] > self._since_s:
            raise InputError(f"{what} has no value for the first arrival: add an earlier time")
        # The last value may last as long as any other.
        lasts_s = max((end - start for start, end in pairwise(times_s)), default=math.inf)
        if (early_s := self._until_s - times_s[-1]) > lasts_s:
            self.warnings.append(
                f"{what} ends {round(early_s / S_PER_HOUR, 2):g} hours before the last departure,"
                " so its last value holds: add later times"
            )
        return self._means(times_s, [values[each] for each in times_s], count)

    def _means(self, times_s: Sequence[int], values: Sequence[float], count: int) -> list[float]:
        """Return each quarter hour's mean, if each value holds until the next one."""
        means = []
        for quarter in range(self._site.first_quarter, self._site.first_quarter + count):
            start_s, end_s = quarter * QUARTER_S, (quarter + 1) * QUARTER_S
            first = max(0, bisect_right(times_s, start_s) - 1)
            mean = values[first]
            for at in range(first + 1, bisect_left(times_s, end_s)):
                mean += (values[at] - values[at - 1]) * (end_s - times_s[at]) / QUARTER_S
            means.append(mean)
        return means
