"""Reads arrivals and departures: two times, dates with separate times, or a duration."""

import itertools
from collections import Counter
from collections.abc import Callable, Sequence

from ledger_core.units import S_PER_DAY
from tangleway.table_readers.columns import RATHER_NOT, SAMPLE, find_columns
from tangleway.table_readers.errors import PastFileError
from tangleway.table_readers.hours import HourColumn, are_hours, spread_sample
from tangleway.table_readers.numbers import NumberColumn, is_empty
from tangleway.table_readers.questions import VALUE_LENGTH_MAX
from tangleway.table_readers.row_zones import local_zone, zone_in, zone_of_offsets
from tangleway.table_readers.session_columns import CLOCK_COLUMNS, DURATION
from tangleway.table_readers.stated_zones import named_zone, other_zone_note, zone_of_table
from tangleway.table_readers.tables import TableOptions, TextTable
from tangleway.table_readers.times import (
    UNITS_S,
    DateOrder,
    TimeColumn,
    clock_s,
    duration_s,
    is_time,
)
from tangleway.table_readers.words import words_of
from tangleway.table_readers.zones import PlaceClock

Stay = tuple[int | None, int | None]
"""Arrival and departure, each None if missing. [s]"""

OCPI_TIMES = frozenset({"start_date_time", "end_date_time", "stop_date_time"})
"""OCPI's names of columns with times. These times are in UTC if they contain no time zone."""


class Stays:
    """Reads arrivals and departures.

    Args:
        positions: Positions of its columns, by purpose. If times of day have their own columns,
            those are added here.
        options: The user's options for the file.
        has_own_layout: Whether the table was written for a replay, so that times may be hours.

    Raises:
        PastFileError: The table does not contain the end of stays, or the time of their start.
    """

    def __init__(
        self,
        sheet: TextTable,
        positions: dict[str, int],
        options: TableOptions,
        *,
        has_own_layout: bool = False,
    ) -> None:
        self._positions = positions
        self.unreadable = ""
        """The first cell with a time that could not be read; empty if there was none."""
        self.is_zoned = False
        """Whether the times are in UTC; if not, they are local."""
        self.zone = ""
        """The site's time zone; empty if the table does not show it."""
        self.mixes_zones = False
        """Whether some times lack the time zone that others have."""
        self.zone_note = ""
        """A sentence if the table states a zone that is not understood."""
        self._has_row_zones = False
        self._time_s: Callable[[str], int | None]

        names = [name for name in ("start", "end", "announced_departure") if name in positions]
        cells = [cell for name in names for cell in sheet.cells(positions[name])]
        start = sheet.header[positions["start"]]
        self.has_dates = not (has_own_layout and are_hours(cells))
        """Whether the times are dates; if not, they are hours since the first midnight."""
        if self.has_dates:
            self._prepare_dates(
                sheet,
                TimeColumn(start, cells, order=options.dates),
                options,
                has_own_layout=has_own_layout,
            )
        else:
            self._time_s = HourColumn(start, cells, decimal=options.decimal).read

        self.has_lengths = "duration" in positions and "end" not in positions
        """Whether the file has the lengths of stays instead of their ends."""
        self._length = _length_reader(sheet, positions, options)
        self._plain_columns: tuple[int, int] | None = None
        """The columns of start and end, if each has a whole time. That is much faster to read."""
        has_parts = self._has_row_zones or {"start_clock", "end_clock"} & positions.keys()
        if "end" in positions and not has_parts:
            self._plain_columns = (positions["start"], positions["end"])

    def _prepare_dates(
        self, sheet: TextTable, time: TimeColumn, options: TableOptions, *, has_own_layout: bool
    ) -> None:
        self._time_s = time.read
        self._find_clocks(sheet, options, are_needed=time.has_only_dates and not has_own_layout)
        if not {"end", "end_clock", "duration"} & self._positions.keys():
            raise PastFileError(
                "no column seems to contain when sessions end, or how long they are: name the"
                " column with --column end=NAME or --column duration=NAME"
            )
        self._find_zone(sheet, time)

    def _find_clocks(self, sheet: TextTable, options: TableOptions, *, are_needed: bool) -> None:
        """Add the columns with the times of day, if start or end have only days."""
        positions = self._positions
        wanted = [
            column
            for what, column in zip(("start", "end"), CLOCK_COLUMNS, strict=True)
            if column.name in options.columns
            or holds_days(sheet, positions.get(what, positions["start"]))
        ]
        if not wanted:
            return
        clocks = find_columns(sheet, wanted, options.columns)
        start = (
            clocks.positions.get("start_clock") if "start_clock" not in options.columns else None
        )
        if start is not None and (CLOCK_COLUMNS[0].rank(sheet.header[start]) or 0) > RATHER_NOT:
            del clocks.positions["start_clock"]  # `Charging time` is a length.
        for column in wanted if are_needed else ():
            is_needed = column.name.removesuffix("_clock") in positions
            if is_needed and column.name not in clocks.positions.keys() | clocks.unclear.keys():
                clocks.questions.miss(column.name, column.about)
        clocks.questions.check()
        positions |= clocks.positions
        if "duration" not in options.columns and _is_other_duration(sheet, positions):
            del positions["duration"]

    def _find_zone(self, sheet: TextTable, time: TimeColumn) -> None:
        """Find the zone in the cells of the starts, or wherever the table states it."""
        column = self._positions["start"]
        start = sheet.header[column]
        is_ocpi = sheet.is_document and start.split(" ")[-1] in OCPI_TIMES
        named = "UTC" if is_ocpi else named_zone(start)
        if not (named or time.is_zoned or "zone" in self._positions):
            clock = sheet.header[self._positions.get("start_clock", column)]
            named, self.zone_note = zone_of_table(sheet, f"{start} {clock}")
        if "end" in self._positions and not (time.is_zoned or "zone" in self._positions):
            end = sheet.header[self._positions["end"]]
            self.zone_note = self.zone_note or other_zone_note(end, zone=named)
        self.is_zoned = time.is_zoned or named == "UTC"
        self.mixes_zones = time.mixes_zones

        if "zone" in self._positions:
            self.zone = self._zone_of_rows(sheet)
            self._has_row_zones, self.is_zoned = not self.is_zoned, True
        if self.zone or not self.is_zoned:
            self.zone = self.zone or named
        elif column in sheet.zones:
            self.zone = local_zone(sheet.zones[column])
        else:
            starts = spread_sample(list(sheet.cells(column)), SAMPLE)
            self.zone = zone_of_offsets(
                (at_s, time.ahead_s(cell)) for cell in starts if (at_s := time.read(cell))
            )
        self._site_clock = PlaceClock(self.zone)

    def _zone_of_rows(self, sheet: TextTable) -> str:
        """Return the zone that most rows name, or one that explains their offsets."""
        names = Counter[str]()
        offsets = []
        for row in sheet.rows():
            zone = zone_in(cell := _cell(row, self._positions, "zone"))
            if isinstance(zone, PlaceClock):
                names[cell.strip()] += 1
            elif zone is not None and cell.strip() != "UTC":
                offsets.append((_cell(row, self._positions, "start"), zone))
        if names.total() > len(offsets):
            return local_zone(names.most_common(1)[0][0])
        return zone_of_offsets(
            (at_s, ahead_s)
            for cell, ahead_s in offsets[:: len(offsets) // SAMPLE + 1]
            if (at_s := self._time_s(cell))
        )

    def read(self, row: Sequence[str]) -> Stay:
        """Return arrival and departure."""
        if self._plain_columns:
            start, end = self._plain_columns
            if start < len(row) > end:
                start_s = self._time_s(row[start])
                end_s = self._time_s(row[end])
                if start_s is not None and end_s is not None:
                    return start_s, end_s
        shown_s = self._read_time(row, "start")
        start_s = self._in_utc(row, shown_s, "zone") if self._has_row_zones else shown_s
        if shown_s is None or start_s is None or "end" in self._positions:
            end_s = self._read_time(row, "end")
        elif "duration" in self._positions:
            length_s = self._length(row)
            return start_s, None if length_s is None else start_s + round(length_s)
        elif (time_of_day_s := clock_s(_cell(row, self._positions, "end_clock"))) is None:
            end_s = None
        else:
            end_s = shown_s - shown_s % S_PER_DAY + time_of_day_s
            # An earlier time of day than the start's is on the next day.
            end_s += 0 if end_s > shown_s else S_PER_DAY
        return start_s, self._in_utc(row, end_s, "end_zone") if self._has_row_zones else end_s

    def announced_end_s(self, row: Sequence[str]) -> int | None:
        """Return the departure that the driver has announced."""
        at_s = self._read_time(row, "announced_departure")
        return self._in_utc(row, at_s, "zone") if self._has_row_zones else at_s

    def since_start_s(self, row: Sequence[str], cell: str) -> int | None:
        """Return how long after a row's arrival the time in a cell is."""
        start_s = self._read_time(row, "start")
        at_s = self._time_s(cell)
        return None if start_s is None or at_s is None else at_s - start_s

    def _read_time(self, row: Sequence[str], what: str) -> int | None:
        """Return the time in a row; the date and the time of day may be in two columns."""
        cell = _cell(row, self._positions, what)
        at_s = self._time_s(cell)
        if at_s is None and not self.unreadable and any(map(str.isdigit, cell)):
            self.unreadable = cell[:VALUE_LENGTH_MAX]
        if at_s is None or what + "_clock" not in self._positions:
            return at_s
        time_of_day_s = clock_s(_cell(row, self._positions, what + "_clock"))
        day_s = at_s if self.is_zoned else at_s - at_s % S_PER_DAY
        return None if time_of_day_s is None else day_s + time_of_day_s

    def _in_utc(self, row: Sequence[str], shown_s: int | None, what: str) -> int | None:
        """Convert a local time by the zone in its row, or else by the site's zone."""
        if shown_s is None:
            return None
        cell = _cell(row, self._positions, what) or _cell(row, self._positions, "zone")
        zone = zone_in(cell)
        if isinstance(zone, int):
            return shown_s - zone
        return (zone or self._site_clock).moment_s(shown_s)


def _is_other_duration(sheet: TextTable, positions: dict[str, int]) -> bool:
    """Return whether the column that looks like the length of stays contains something else.

    `Connected Time` may be the time of day of the arrival. `Charge Duration` may end long before
    the departure. Both are ignored if another column has the time of day of the departure.
    """
    if (column := positions.get("duration")) is None or "end_clock" not in positions:
        return False
    is_charging_time = (DURATION.rank(sheet.header[column]) or 0) >= RATHER_NOT
    return is_charging_time or column == positions.get("start_clock")


def holds_days(sheet: TextTable, column: int) -> bool:
    """Return whether a column has dates without times, or nearly all at midnight."""
    if column < 0:
        return False
    cells = list(itertools.islice(filter(is_time, sheet.cells(column)), SAMPLE))
    return TimeColumn("", cells, order=DateOrder.DAY_FIRST).has_days(cells)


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
    column = positions["duration"]
    name = sheet.header[positions["duration"]]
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
