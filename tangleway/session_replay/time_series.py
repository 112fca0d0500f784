"""Converts the prices and the building's load of `tangleway.replay` to quarter hours.

Gaps, repeated times and suspicious units give a warning.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from itertools import islice, pairwise
from statistics import median
from typing import Any

from msgspec.structs import replace

from ledger_core import InputError
from ledger_core.units import S_PER_HOUR
from tangleway.session_replay import inputs
from tangleway.session_replay.playing import QUARTER_S, QUARTERS_A_DAY, PastSite
from tangleway.session_replay.tables import text_table
from tangleway.table_readers import (
    SPRING,
    TableOptions,
    TimedValues,
    changes_clock,
    read_pairs,
    rows_by_utc,
    series_clock,
    usual_step_s,
)

REGULAR_MIN = 3
"""The number of equal steps from which a series may have a fixed interval."""

IRREGULAR_FACTOR = 10
"""In a series that lists only changes, a value that holds so many times longer than usual is taken
for a gap."""


class QuarterValues:
    """Finds a value for each quarter hour of a replay.

    Args:
        span_s: The first arrival and the last departure, before any rounding. [s since 1970]
        whole_days: Whether the site covers whole days, which then need values instead.
    """

    def __init__(
        self, site: PastSite, span_s: tuple[int, int], options: TableOptions, *, whole_days: bool
    ) -> None:
        self._site = site
        self._options = options
        self._since_s, self._until_s = (site.since_s, site.until_s) if whole_days else span_s
        self._first, self._last = ("midnight",) * 2 if whole_days else ("arrival", "departure")
        self.warnings: list[str] = []
        self.uses_local_time = False

    def of(self, given: Any, what: str, *, count: int) -> list[float]:  # noqa: ANN401 (any library's series)
        """Return the values of the first `count` quarter hours.

        Args:
            given: A number, a list for equal parts of each day, a mapping from times to values,
                or the values of a table.
        """
        if isinstance(given, TimedValues):
            return self._of_times(given, what, count)
        if hasattr(given, "items"):
            return self._of_series(given, what, count)
        if isinstance(given, Iterable) and not isinstance(given, str):
            return self._of_day(given, what, count)
        return [inputs.number(given, what)] * count

    def _of_day(self, given: Iterable[object], what: str, count: int) -> list[float]:
        first = islice(given, QUARTERS_A_DAY + 1)  # An iterator may be endless.
        day = [inputs.number(each, f"{what}[{index}]") for index, each in enumerate(first)]
        if not day or QUARTERS_A_DAY % len(day):
            shown = len(day) if len(day) < QUARTERS_A_DAY else f"more than {QUARTERS_A_DAY}"
            raise InputError(
                f"{what}: {shown} values do not divide a day into whole quarter hours: give 24"
                " or 96, or a dict from times to values"
            )
        self.uses_local_time = True
        day = [day[at * len(day) // QUARTERS_A_DAY] for at in range(QUARTERS_A_DAY)]
        return [day[self._site.shown_quarter(at) % QUARTERS_A_DAY] for at in range(count)]

    def _of_series(self, given: Any, what: str, count: int) -> list[float]:  # noqa: ANN401 (a dict or a Series)
        pairs = list(given.items())
        times = [time for time, _ in pairs]
        values = [value for _, value in pairs]
        has_default_index = hasattr(given, "index") and times == list(range(len(times)))
        if has_default_index and len(times) == QUARTERS_A_DAY:
            self.warnings.append(
                f"{what} has 96 values without times, so they are read as the quarter hours of each"
                " day: give a list for that, or a dict from hours to values"
            )
            return self._of_day(values, what, count)
        if has_default_index and len(times) == QUARTERS_A_DAY // 2:
            self.warnings.append(
                f"{what} has 48 values without times, so they are read as 48 hours: give a list for"
                " the half hours of each day, or a dict from hours to values"
            )
        table = text_table([("time", times), (what, values)])
        return self._of_times(read_pairs(table, self._options), what, count)

    def _of_times(self, given: TimedValues, what: str, count: int) -> list[float]:
        given = self._on_sessions_clock(given, what)
        if given.times_s[0] > self._since_s:
            raise InputError(
                f"{what} has no value for the first {self._first}: add an earlier time"
            )
        self.warnings += (*given.notes, *self._gap_warnings(given, what))
        return self._means(given.times_s, given.values, count)

    def _on_sessions_clock(self, given: TimedValues, what: str) -> TimedValues:
        past = self._site.past
        if given.has_dates != past.has_dates:
            raise InputError(
                f"the times of {what} are {'dates' if given.has_dates else 'hours'}, unlike those"
                " of the sessions: write both in the same way, or give a list for each day"
            )
        if given.is_zoned and not past.is_zoned:
            raise InputError(f"{what} has a time zone, and the sessions do not: set time_zone")
        if given.is_zoned or not past.is_zoned:
            return given
        self.uses_local_time |= not given.zone
        rows = sorted(rows_by_utc(given, series_clock(given, usual=past.zone)).items())
        values = [given.values[row] for _, row in rows]
        return replace(given, times_s=[at_s for at_s, _ in rows], values=values, is_zoned=True)

    def _gap_warnings(self, given: TimedValues, what: str) -> Iterable[str]:
        """Yield warnings if values are missing between the first arrival and the last departure."""
        times_s = given.times_s
        steps_s = [later - earlier for earlier, later in pairwise(times_s)]
        if not steps_s:
            return
        usual_s = usual_step_s(times_s)
        # A tariff with two or three rates a day also repeats its steps, but less often.
        share_min = 1 / 2 if usual_s <= S_PER_HOUR else 3 / 4
        is_regular = steps_s.count(usual_s) >= max(REGULAR_MIN, share_min * len(steps_s))
        holds_s = usual_s if is_regular else IRREGULAR_FACTOR * median(steps_s)

        missing_s = 0.0
        for at, (earlier_s, later_s) in enumerate(pairwise(times_s)):
            step_s = later_s - earlier_s
            # Exchanges have changed from hours to quarter hours, and some files have both.
            is_hourly = step_s == S_PER_HOUR and steps_s[max(0, at - 1) : at + 2].count(step_s) > 1
            if step_s > holds_s * 1.5 and not is_hourly and not _skips_hour(given, later_s, step_s):
                missing_s += max(
                    0, min(later_s, self._until_s) - max(earlier_s + holds_s, self._since_s)
                )
        if missing_s:
            yield (
                f"{what} lacks {round(missing_s / S_PER_HOUR, 2):g} hours, so an earlier value"
                " holds: fill the gaps"
            )

        # The last value may last as long as any other.
        lasts_s = max(usual_s, steps_s[-1]) if is_regular else max(steps_s)
        if (early_s := self._until_s - times_s[-1]) > lasts_s:
            yield (
                f"{what} ends {round(early_s / S_PER_HOUR, 2):g} hours before the last"
                f" {self._last}, so its last value holds: add later times"
            )

    def _means(self, times_s: Sequence[int], values: Sequence[float], count: int) -> list[float]:
        """Return each quarter hour's mean, if each value holds until the next one."""
        means = []
        for quarter in range(self._site.first_quarter, self._site.first_quarter + count):
            start_s = quarter * QUARTER_S
            end_s = (quarter + 1) * QUARTER_S
            first = max(0, bisect_right(times_s, start_s) - 1)
            mean = values[first]
            for at in range(first + 1, bisect_left(times_s, end_s)):
                mean += (values[at] - values[at - 1]) * (end_s - times_s[at]) / QUARTER_S
            means.append(mean)
        return means


def _skips_hour(given: TimedValues, later_s: int, step_s: int) -> bool:
    """Return whether a step between local times may be the hour that clocks skip in spring."""
    is_local = given.has_dates and not given.is_zoned
    return is_local and step_s <= 2 * S_PER_HOUR and changes_clock(later_s, SPRING)
