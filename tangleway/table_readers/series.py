"""Extracts one series of prices from a table with several, or with one day in each row."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import compress, pairwise
from typing import NamedTuple

from ledger_core.units import S_PER_DAY, S_PER_HOUR
from tangleway.table_readers.day_hours import AUTUMN, HOURS_A_DAY, SOUTHERN_AUTUMN, changes_clock
from tangleway.table_readers.errors import PastFileError
from tangleway.table_readers.joined_lists import LABEL
from tangleway.table_readers.price_columns import first_time
from tangleway.table_readers.tables import TextTable
from tangleway.table_readers.times import clock_s
from tangleway.table_readers.words import words_of

SERIES_MAX = 60
"""Maximum number of areas or auctions in one file."""

DATE_PARTS = tuple(
    frozenset(names.split())
    for names in (
        "year jahr annee ano anno jaar ar rok vuosi",
        "month monat mois mes mese maand manad maned miesiac mesic kuukausi",
        "day tag jour dia giorno dag dzien den paiva",
    )
)
"""Names of columns for the parts of a date."""

SECONDARY = "secondary auction"
_SECONDARY_NAME = re.compile(rf"{SECONDARY}|(sequence )+[2-9]", re.IGNORECASE)
"""Matches the cells that mark a price as not being from the main day-ahead auction."""

# Octopus lists a variable tariff once for each of these payment methods, in either order.
USUAL_PAYMENT = "DIRECT_DEBIT"
OTHER_PAYMENT = "NON_DIRECT_DEBIT"

SEVERAL_PRICES = "some times have several prices; using the first one"

StartTimes = Sequence[int | None]
"""The time of each row."""


def one_price_a_row(sheet: TextTable) -> TextTable:
    """Return a table with one price in each row, even if the file has a row for each day."""
    hours = {column: hour for column, name in enumerate(sheet.header) if (hour := _hour_of(name))}
    if len(hours) < HOURS_A_DAY:
        return sheet
    others = [column for column in range(len(sheet.header)) if column not in hours]

    def rows() -> Iterator[Sequence[str]]:
        for row in sheet.rows():
            common = [row[column] if column < len(row) else "" for column in others]
            for column, hour in hours.items():
                if column < len(row):
                    yield [*common, hour, row[column]]

    header = [sheet.header[column] for column in others]
    return sheet.with_rows(rows, header=[*header, "hour", "price"])


def with_full_dates(sheet: TextTable) -> TextTable:
    """Add a date column to a table that has separate columns for year, month and day."""
    words = [words_of(name) for name in sheet.header]
    parts = [
        next(
            (column for column, name in enumerate(words) if len(name) == 1 and name[0] in names),
            -1,
        )
        for names in DATE_PARTS
    ]
    if min(parts) < 0:
        return sheet

    def rows() -> Iterator[Sequence[str]]:
        for row in sheet.rows():
            date = "-".join(row[column].strip().zfill(2) for column in parts if column < len(row))
            yield [date, *row]

    header = ["" if column in parts else name for column, name in enumerate(sheet.header)]
    return sheet.with_rows(rows, header=["date", *header])


def _hour_of(name: str) -> str:
    """Return the hour of a column, such as `00:00 - 01:00`, `H1` or `3B`; empty if it has none."""
    begins = first_time(name).replace("\u2013", "-").split("-")[0].strip().lower()
    if clock_s(begins) is not None:
        return begins
    number = begins.removeprefix("hour").removeprefix("stunde").removeprefix("h").strip(" .ab")
    return number if number.isdigit() and int(number) <= HOURS_A_DAY + 1 else ""


class SeriesChoice(NamedTuple):
    """One series of a table."""

    sheet: TextTable
    note: str = ""
    """A note about the choice, for the user."""
    guessed: tuple[str, ...] = ()
    """The names of the series among which it was only a guess, the chosen one first."""


def one_series(
    sheet: TextTable, start_times: StartTimes, taken: Sequence[int], *, wanted: str = ""
) -> SeriesChoice:
    """Return the rows of one area or auction, if a file has several.

    The column that names the area is found by its contents: among the rows with the same value, no
    time occurs twice. Secondary auctions fill the hours that the main auction lacks.

    Args:
        start_times: The time of each row.
        taken: The columns that hold times and prices.
        wanted: The area or auction chosen by the user.

    Raises:
        PastFileError: No row has the chosen value.
    """
    columns = [column for column in range(len(sheet.header)) if column not in taken]
    if wanted:
        is_wanted = _rows_named(sheet, columns, wanted)
        if not any(is_wanted):
            known = ", ".join(one_series(sheet, start_times, taken).guessed)
            problem = f"--column series={wanted}: no column contains this series"
            raise UnknownSeriesError(problem, names=known)
        rows = sheet.with_rows(lambda: compress(sheet.rows(), is_wanted))
        return one_series(rows, list(compress(start_times, is_wanted)), taken)

    if _has_both_payment_methods(sheet):
        usual = sheet.with_rows(lambda: (row for row in sheet.rows() if OTHER_PAYMENT not in row))
        return SeriesChoice(usual, guessed=(USUAL_PAYMENT, OTHER_PAYMENT))
    if not (repeated := unexpectedly_repeated_times(Counter(start_times))):
        return SeriesChoice(sheet)

    found = ((column, _series_names(sheet, column, start_times)) for column in columns)
    candidates = [(len(values), column, values) for column, values in found if values]
    if not candidates:
        return SeriesChoice(sheet, SEVERAL_PRICES)

    # If several columns could name the series, the one with the fewest different values does.
    _, column, values = min(candidates)
    chosen, *others = sorted(values, key=names_secondary_auction)
    guessed = () if all(map(names_secondary_auction, others)) else (chosen, *others)
    if sheet.header[column].startswith(LABEL) and 2 * len(repeated) < len(set(start_times)):
        return SeriesChoice(sheet, SEVERAL_PRICES)  # Lists that only overlap are one series.
    note = (
        f"column {sheet.header[column]!r} has several series of prices; using {chosen!r}, not"
        f" {', '.join(map(repr, others))}: --column series=VALUE chooses another"
    )

    names = [row[column].strip() if column < len(row) else "" for row in sheet.rows()]
    is_used = _rows_used(names, start_times, chosen)
    return SeriesChoice(sheet.with_rows(lambda: compress(sheet.rows(), is_used)), note, guessed)


class UnknownSeriesError(PastFileError):
    """A table lacks the series that its user has chosen.

    Args:
        names: The series that it has, as text; empty if they are unknown.
    """

    def __init__(self, problem: str, *, names: str = "") -> None:
        super().__init__(problem)
        self.names = names


def _rows_named(sheet: TextTable, columns: Sequence[int], name: str) -> list[bool]:
    """Return for each row whether one of some columns has a name, in any case."""
    name = name.strip().casefold()
    return [
        any(row[column].strip().casefold() == name for column in columns if column < len(row))
        for row in sheet.rows()
    ]


def _has_both_payment_methods(sheet: TextTable) -> bool:
    methods = {USUAL_PAYMENT, OTHER_PAYMENT}
    return methods == {cell for row in sheet.rows() for cell in methods.intersection(row)}


def _rows_used(names: Sequence[str], start_times: StartTimes, chosen: str) -> list[bool]:
    """Return for each row whether it is of the chosen series, or fills one of its gaps."""
    rows = [
        (name, (at_s or 0) // S_PER_HOUR) for name, at_s in zip(names, start_times, strict=True)
    ]
    covered = {hour for name, hour in rows if name == chosen}
    return [
        name == chosen or (hour not in covered and names_secondary_auction(name))
        for name, hour in rows
    ]


def names_secondary_auction(cell: str) -> bool:
    """Return whether a cell names an auction such as EXAA's, which is ENTSO-E's sequence 2."""
    return _SECONDARY_NAME.fullmatch(cell.strip()) is not None


def _series_names(sheet: TextTable, column: int, start_times: StartTimes) -> list[str]:
    """Return the different values of a column if it names areas or auctions, otherwise nothing."""
    times: defaultdict[str, Counter[int | None]] = defaultdict(Counter)
    for row, time_s in zip(sheet.rows(), start_times, strict=True):
        times[row[column].strip() if column < len(row) else ""][time_s] += time_s is not None
        if len(times) > SERIES_MAX:
            return []
    times.pop("", None)
    return (
        list(times)
        if len(times) > 1 and not any(map(unexpectedly_repeated_times, times.values()))
        else []
    )


def usual_step_s(times_s: Sequence[int]) -> int:
    """Return the most common interval between sorted times; 0 if there is none. [s]"""
    steps = Counter(later - earlier for earlier, later in pairwise(times_s))
    return steps.most_common(1)[0][0] if steps else 0


def unexpectedly_repeated_times(times: Counter[int | None]) -> list[int]:
    """Return the times that occur more often than the clock explains.

    When clocks change in autumn, one hour occurs twice. Times in this hour are not returned.
    """
    repeated = [time_s for time_s, count in times.items() if count > 1 and time_s is not None]
    hours: defaultdict[int, set[int]] = defaultdict(set)
    for time_s in repeated:
        hours[time_s // S_PER_DAY].add(time_s // 3600)
    return [
        time_s
        for time_s in repeated
        if times[time_s] > 2
        or len(hours[time_s // S_PER_DAY]) > 1
        or not changes_clock(time_s, AUTUMN | {SOUTHERN_AUTUMN})
    ]
