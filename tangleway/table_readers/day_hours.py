"""Reads times of day from a separate column: clock times, or numbers of hours or quarter hours."""

from collections import defaultdict
from collections.abc import Iterable
from datetime import UTC, datetime

from ledger_core.units import S_PER_HOUR
from tangleway.table_readers.times import clock_s, number_of, plain_cell

HOURS_A_DAY = 24

PARTS_A_DAY_MAX = 100
"""Maximum number of intervals in a day: 25 hours of quarter hours, when clocks change in autumn."""

# Months in which clocks change in the northern hemisphere. They change on a Sunday, whose third
# hour is missing in spring and repeated in autumn.
SPRING = frozenset({3, 4})
AUTUMN = frozenset({9, 10, 11})
SOUTHERN_AUTUMN = 4


def is_hour(text: str) -> bool:
    """Return whether a cell may be a time of day."""
    return clock_s(text) is not None or _parse_interval_number(text) is not None


def _parse_interval_number(text: str) -> int | None:
    """Return the number of an hour or quarter hour in a cell, or None if it has none.

    `2A` and `2B` are the hour that is repeated in autumn.
    """
    number = number_of(plain_cell(text).upper().removesuffix("A").removesuffix("B"))
    is_count = number is not None and number.is_integer() and 0 <= number <= PARTS_A_DAY_MAX
    return int(number) if number is not None and is_count else None


def changes_clock(day_s: int, months: frozenset[int]) -> bool:
    """Return whether clocks may change on a day."""
    day = datetime.fromtimestamp(day_s, UTC)
    return day.month in months and day.weekday() == 6


class DayHours:
    """The format of the times of day in a column.

    Numbers from 1 on may count the hours of a day. A day has 23 hours when clocks change in spring,
    and 25 in autumn.

    Args:
        cells: All cells of the column, with their days. [s since 1970]
    """

    def __init__(self, cells: Iterable[tuple[int | None, str]]) -> None:
        self._counts: defaultdict[int, set[int]] = defaultdict(set)
        """The numbers that occur on each day."""
        for day_s, text in cells:
            if day_s is not None and (number := _parse_interval_number(text)) is not None:
                self._counts[day_s].add(number)

        self.are_numbers = bool(self._counts)
        """Whether the cells count the intervals of a day. Which hour the clocks skip or repeat then
        depends on the zone; `read` assumes the third, and `rows_by_utc` corrects that."""

        highest = max(map(max, self._counts.values()), default=0)
        self._lowest = 0 if any(0 in counts for counts in self._counts.values()) else 1
        """The number of the first interval of a day."""
        self._parts_an_hour = next(
            parts for parts in (1, 2, 4) if highest <= (HOURS_A_DAY + 1) * parts
        )
        """Number of intervals in an hour."""

    def read(self, day_s: int, text: str) -> int | None:
        """Return the local time of day. [s]"""
        number = _parse_interval_number(text)
        if number is None:
            return clock_s(text)
        number -= self._lowest

        # In autumn, the fourth of 25 hours repeats the third. In spring, the third hour is missing.
        counts = self._counts[day_s]
        parts = self._parts_an_hour
        has_23_hours = len(counts) == max(counts) == (HOURS_A_DAY - 1) * parts
        if max(counts) - self._lowest >= HOURS_A_DAY * parts:
            number -= parts * (number >= 3 * parts)
        elif has_23_hours and changes_clock(day_s, SPRING):
            number += parts * (number >= 2 * parts)
        return number * S_PER_HOUR // parts
