"""Reads arrivals and departures: two times, dates with separate times, or a duration."""

import itertools
from collections.abc import Callable, Sequence

from ledger_core.units import S_PER_DAY
from tangleway.records.errors import PastFileError
from tangleway.records.past.columns import SAMPLE, find_columns
from tangleway.records.past.numbers import NumberColumn, is_empty
from tangleway.records.past.questions import VALUE_LENGTH_MAX
from tangleway.records.past.session_columns import CLOCK_COLUMNS
from tangleway.records.past.tables import TableOptions, TextTable
from tangleway.records.past.times import (
    UNITS_S,
    DateOrder,
    TimeColumn,
    clock_s,
    duration_s,
    is_time,
)
from tangleway.records.past.words import words_of
from tangleway.records.past.zones import named_zone

Stay = tuple[int | None, int | None]
"""Arrival and departure, each None if missing. [s]"""

OCPI_TIMES = frozenset({"start_date_time", "end_date_time", "stop_date_time"})
"""OCPI's names of columns with times. These times are in UTC if they contain no time zone."""


class Stays:
    """Reads arrivals and departures.

    Args:
        sheet: The table.
        positions: Positions of its columns, by purpose. If times of day have their own columns,
            those are added here.
        options: The user's options for the file.

    Raises:
        PastFileError: The table does not contain the end of stays, or the time of their start.
    """

    def __init__(self, sheet: TextTable, positions: dict[str, int], options: TableOptions) -> None:
        self._positions = positions
        self.unreadable = ""
        """The first cell with a time that could not be read; empty if there was none."""
        self.has_lengths = "duration" in positions and "end" not in positions
        """Whether the file has the lengths of stays instead of their ends."""
        names = [name for name in ("start", "end") if name in positions]
        cells = itertools.chain.from_iterable(sheet.cells(positions[name]) for name in names)
        start = sheet.header[positions["start"]]
        self._time = TimeColumn(start, cells, order=options.dates)
        if self._time.has_only_dates:
            clocks = find_columns(sheet, CLOCK_COLUMNS, options.columns)
            clocks.questions.check()
            positions |= clocks.positions
        if len(names) == 1 and not {"end_clock", "duration"} & positions.keys():
            raise PastFileError(
                "no column seems to contain when sessions end, or how long they are: name the"
                " column with --column end=NAME"
            )

        self._length = _length_reader(sheet, positions, options)
        is_ocpi = sheet.is_document and start.split(" ")[-1] in OCPI_TIMES
        zone = "UTC" if is_ocpi else named_zone(words_of(start))
        self.is_zoned = self._time.is_zoned or zone == "UTC"
        """Whether the times are in UTC; if not, they are local."""
        self.zone = "" if self.is_zoned else zone
        """The time zone of the times, as named in the file. Empty if none is named, or the times
        are in UTC."""

    def read(self, row: Sequence[str]) -> Stay:
        """Return arrival and departure."""
        start_s = self._read_time(row, "start")
        if start_s is None or "end" in self._positions:
            return start_s, self._read_time(row, "end")
        if "duration" in self._positions:
            length_s = self._length(row)
            return start_s, None if length_s is None else start_s + round(length_s)
        time_of_day_s = clock_s(_cell(row, self._positions, "end_clock"))
        if time_of_day_s is None:
            return start_s, None
        end_s = start_s - start_s % S_PER_DAY + time_of_day_s
        # An earlier time of day than the start's is on the next day.
        return start_s, end_s if end_s > start_s else end_s + S_PER_DAY

    def _read_time(self, row: Sequence[str], what: str) -> int | None:
        """Return the time in a row; the date and the time of day may be in two columns."""
        cell = _cell(row, self._positions, what)
        at_s = self._time.read(cell)
        if at_s is None and not self.unreadable and any(map(str.isdigit, cell)):
            self.unreadable = cell[:VALUE_LENGTH_MAX]
        if at_s is None or not self._time.has_only_dates:
            return at_s
        time_of_day_s = clock_s(_cell(row, self._positions, f"{what}_clock"))
        return None if time_of_day_s is None else at_s + time_of_day_s


def holds_days(sheet: TextTable, column: int) -> bool:
    """Return whether a column has dates without times, so that times need another column."""
    if column < 0:
        return False
    cells = filter(is_time, sheet.cells(column))
    return TimeColumn("", itertools.islice(cells, SAMPLE), order=DateOrder.DAY_FIRST).has_only_dates


def stay_columns(sheet: TextTable) -> dict[str, int]:
    """Return the columns of start and end from their contents, whatever their names.

    There must be two columns of times. The times in one column must be later by the usual length of
    a stay.
    """
    rows = [row for row in itertools.islice(sheet.rows(), SAMPLE) if any(row)]
    columns = [  # those with a time in more than nine of ten rows
        column
        for column in range(len(sheet.header))
        if sum(is_time(row[column]) for row in rows if len(row) > column) * 10 > 9 * len(rows)
    ]
    if len(columns) != 2 or any(holds_days(sheet, column) for column in columns):
        return {}

    first, second = (
        TimeColumn(sheet.header[column], sheet.cells(column), order=DateOrder.DAY_FIRST)
        for column in columns
    )
    lengths_s = [
        (second.read(row[columns[1]]) or 0) - (first.read(row[columns[0]]) or 0)
        for row in rows
        if len(row) > max(columns)
    ]
    lengths_s.sort()
    usual_s = lengths_s[(len(lengths_s) - 1) // 2]
    has_both_orders = lengths_s[0] < 0 < lengths_s[-1]
    if not 0 < abs(usual_s) <= S_PER_DAY or has_both_orders:
        return {}
    return dict(zip(("start", "end") if usual_s > 0 else ("end", "start"), columns, strict=True))


def _length_reader(
    sheet: TextTable, positions: dict[str, int], options: TableOptions
) -> Callable[[Sequence[str]], float | None]:
    """Return a function that reads the length of a stay from a row. [s]

    Raises:
        PastFileError: Neither the cells nor the column's name contain the unit.
    """
    if "duration" not in positions or "end" in positions:
        return lambda _: None
    column, name = positions["duration"], sheet.header[positions["duration"]]
    cells = [cell for cell in sheet.cells(column) if not is_empty(cell)]
    if any(duration_s(cell) is not None for cell in cells):
        return lambda row: duration_s(_cell(row, positions, "duration"))
    unit_s = next((UNITS_S[word] for word in words_of(name) if word in UNITS_S), None)
    if unit_s is None:
        raise PastFileError(
            f"the times in column {name!r} can be minutes or hours: rename it to"
            f" {name + ' (min)'!r} or {name + ' (h)'!r}"
        )
    read = NumberColumn(name, cells, decimal=options.decimal).read
    return lambda row: (
        None if (value := read(_cell(row, positions, "duration"))) is None else value * unit_s
    )


def _cell(row: Sequence[str], positions: dict[str, int], what: str) -> str:
    column = positions.get(what, -1)
    return row[column] if 0 <= column < len(row) else ""
