"""Reads times that are numbers of hours since the first midnight, as scripts write them."""

from collections.abc import Sequence

from ledger_core.units import S_PER_HOUR
from tangleway.table_readers.numbers import (
    NumberColumn,
    is_empty,
    is_number,
    likely_decimal,
)
from tangleway.table_readers.times import is_time

HOURS_MAX = 1e7
"""A larger number is no time. This is over a thousand years."""

SAMPLE = 40
"""Number of cells, spread over a column, that show which kind of times it has."""


class HourColumn:
    """The number format of a column of hours.

    Args:
        decimal: The decimal mark, if the user has given one.
    """

    def __init__(self, column: str, values: Sequence[str], *, decimal: str = "") -> None:
        number = NumberColumn(column, values, decimal=decimal or likely_decimal(values))
        self._times_s = {
            text: round(hours * S_PER_HOUR)
            for text in set(values)
            if (hours := number.read(text)) is not None and 0 <= hours < HOURS_MAX
        }

    def read(self, text: str) -> int | None:
        """Return the time in a cell of the column, or None. [s since the first midnight]"""
        return self._times_s.get(text)


def spread_sample(cells: Sequence[str], count: int = SAMPLE) -> list[str]:
    """Return up to `count` filled cells, from all parts of a column."""
    filled = list(filter(None, cells))
    return [cell for cell in filled[:: len(filled) // count + 1] if not is_empty(cell)]


def are_hours(cells: Sequence[str]) -> bool:
    """Return whether cells are hours. Numbers are dates if nearly all fit Excel's or Unix's."""
    sample = spread_sample(cells)
    numbers = [cell for cell in sample if is_number(cell)]
    if len(numbers) * 2 <= len(sample):
        return False
    hours = sum(not is_time(cell) for cell in numbers)
    return hours * 10 > len(numbers) and (hours > 1 or len(numbers) <= 2)
