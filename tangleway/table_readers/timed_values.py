"""Reads values over time that are no price table: a building's load, or pairs of time and value."""

from collections.abc import Sequence

import msgspec

from tangleway.table_readers.columns import WantedColumn, column_counter, find_columns
from tangleway.table_readers.errors import PastFileError
from tangleway.table_readers.hours import HourColumn, are_hours
from tangleway.table_readers.numbers import NumberColumn, is_number, likely_decimal
from tangleway.table_readers.price_choice import find_by_content
from tangleway.table_readers.price_columns import CLOCK_COLUMN, TIME_COLUMN
from tangleway.table_readers.prices import RowTimes, values_by_time
from tangleway.table_readers.series import usual_step_s, with_full_dates
from tangleway.table_readers.sheets import read_sheet
from tangleway.table_readers.stated_units import check_unit, unit_note
from tangleway.table_readers.tables import TableOptions, TextTable
from tangleway.table_readers.times import TimeColumn
from tangleway.table_readers.words import words_of

LOAD_COLUMN = WantedColumn(
    name="load",
    about="the building's load",
    words="""
        building, *gebaude;
        load, =last, demand, power, *leistung, puissance, potenc, potenz, vermogen, =effekt;
        =kw, =w, =mw;
        consum, consom, *verbrauch, verbruik, forbru, =kwh, =wh, =mwh
    """,
    never="date, time, id, price, cost, perkwh, permwh, reactive, =kvar, factor",
    holds=is_number,
    is_needed=False,
)

_KILO = {"w": 1e-3, "kw": 1.0, "mw": 1e3, "wh": 1e-3, "kwh": 1.0, "mwh": 1e3}
"""Factors from units to kilowatts or kilowatt-hours."""


class TimedValues(msgspec.Struct, frozen=True, kw_only=True):
    """Values that each hold until the next one."""

    times_s: Sequence[int]
    """In order. Local times of the hour that is repeated in autumn may occur twice.
    [s since 1970]"""
    values: Sequence[float]
    is_zoned: bool
    """Whether the times are in UTC; if not, they are local."""
    zone: str = ""
    """The time zone of local times, if the table names it."""
    is_numbered: bool = False
    """Whether the table numbers the intervals of each day, instead of giving their times."""
    is_own: bool = False
    """Whether a script has made up the times, and so may have included the hour that is skipped."""
    has_dates: bool = True
    """Whether the times are dates; if not, they count from the first midnight."""
    notes: tuple[str, ...] = ()


def read_pairs(sheet: TextTable, options: TableOptions) -> TimedValues:
    """Return the values of a table with two columns: times or hours, and values.

    Raises:
        PastFileError: The table is ambiguous, or has no value.
    """
    times = list(sheet.cells(0))
    cells = list(sheet.cells(1))
    name = sheet.header[1]
    column = (
        HourColumn(name, times, decimal=options.decimal)
        if are_hours(times)
        else TimeColumn(name, times, order=options.dates, days_min=2)
    )
    starts_s = list(map(column.read, times))
    if set(starts_s) == {None}:
        raise PastFileError(
            f"{name}: {times[0][:40]!r} is not a time: write hours, such as 8.5, or a date, such as"
            " '2027-01-04 08:30'"
        )
    number = NumberColumn(name, cells, decimal=options.decimal or likely_decimal(cells))
    found = _timed_values(
        starts_s,
        list(map(number.read, cells)),
        name=name,
        is_zoned=isinstance(column, TimeColumn) and column.is_zoned,
        has_dates=isinstance(column, TimeColumn),
    )
    return msgspec.structs.replace(found, is_own=True)


def read_load(table: str | TextTable, options: TableOptions) -> TimedValues:
    """Return a building's load from a table of powers, or of energies per interval. [kW]

    Raises:
        PastFileError: The table contains no load, or is ambiguous.
    """
    count_columns = column_counter((TIME_COLUMN, LOAD_COLUMN, CLOCK_COLUMN))
    sheet = read_sheet(table, count_columns, separator=options.separator, what="times and loads")
    sheet = with_full_dates(sheet)
    # The option `time` names a column of the prices, which this table need not have.
    named = {what: name for what, name in options.columns.items() if name in sheet.header}
    named |= {what: name for what, name in options.columns.items() if what == "load"}
    options = msgspec.structs.replace(options, columns=named)
    found = find_columns(sheet, (TIME_COLUMN, LOAD_COLUMN), named)
    find_by_content(sheet, found, (TIME_COLUMN, LOAD_COLUMN))
    found.questions.check()

    times = RowTimes(sheet, found.positions, options)
    column = found.positions["load"]
    starts_s = times.start_times(sheet)
    name = sheet.header[column]
    cells = [row[column] if column < len(row) else "" for row in sheet.rows()]
    number = NumberColumn(name, cells, decimal=options.decimal)
    check_unit(name, known=_KILO, usual="kW")
    unit = next((each for each in (number.unit.lower(), *words_of(name)) if each in _KILO), "kw")
    factor = _KILO[unit]
    if unit.endswith("h"):
        factor *= 3_600 / (usual_step_s(sorted(set(filter(None, starts_s)))) or 3_600)
    values = [None if value is None else value * factor for value in map(number.read, cells)]
    load = _timed_values(starts_s, values, name=f"column {name!r}", is_zoned=times.is_zoned)
    about_unit = "" if number.unit.lower() in _KILO else unit_note(name, known=_KILO, assumed="kW")
    notes = (*load.notes, *filter(None, [times.note, about_unit]))
    return msgspec.structs.replace(
        load, zone=times.zone, is_numbered=times.is_numbered, notes=notes
    )


def _timed_values(
    starts_s: Sequence[int | None],
    values: Sequence[float | None],
    *,
    name: str,
    is_zoned: bool,
    has_dates: bool = True,
) -> TimedValues:
    found = values_by_time(starts_s, values, is_local=has_dates and not is_zoned)
    if not found.entries:
        raise PastFileError(f"{name} has no time with a number: give at least one")
    notes = []
    if found.repeated:
        notes.append(
            f"{name} repeats {found.repeated:,} of its times, so the first value holds: remove the"
            " others"
        )
    rows = zip(starts_s, values, strict=True)
    without_time = sum(at_s is None and value is not None for at_s, value in rows)
    if unusable := found.missing + without_time:
        notes.append(
            f"{name} lacks the time or the number in {unusable:,} of its rows, so an earlier value"
            " holds: complete them"
        )
    return TimedValues(
        times_s=[at_s for at_s, _ in found.entries],
        values=[value for _, value in found.entries],
        is_zoned=is_zoned,
        has_dates=has_dates,
        notes=tuple(notes),
    )
