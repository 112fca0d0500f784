"""Reads how long power has flowed in each session, which is often a small part of the stay.

A heading such as `Duration` may mean either, so the values decide: a charging time fits into its
stay, and is clearly shorter in some rows.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from itertools import islice

from tangleway.table_readers.errors import PastFileError
from tangleway.table_readers.numbers import NumberColumn, is_empty, likely_decimal
from tangleway.table_readers.session_columns import CHARGING_END, CHARGING_TIME
from tangleway.table_readers.stays import Stays
from tangleway.table_readers.tables import TableOptions, TextTable
from tangleway.table_readers.times import UNITS_S, duration_s, is_time
from tangleway.table_readers.words import words_of

Row = Sequence[str]
LengthReader = Callable[[Row], float | None]

COMPARED_MAX = 2_000
"""The number of rows whose lengths are compared with their stays."""

ROUNDED_S = 120
"""How much a length may differ from its stay, whose times may lack seconds. [s]"""

FITTING_SHARE = 0.9
"""The share of rows in which a charging time must fit into the stay."""

UNNAMED_UNITS_S = (86_400, 3_600, 60, 1, 1e-3, 1e-9)
"""The units of plain numbers, from a spreadsheet's days to evcc's nanoseconds. The longest one that
fits counts."""


def charging_time_reader(
    sheet: TextTable, positions: dict[str, int], options: TableOptions, *, stays: Stays
) -> LengthReader | None:
    """Return a function that reads a row's charging time; None if the table has none. [s]

    The chosen column is added to `positions`.

    Raises:
        PastFileError: The column that the user has named has no charging times.
    """
    if options.columns.get(CHARGING_TIME.name) == "":
        return None
    named = positions.pop(CHARGING_TIME.name, None)
    times = {column for what, column in positions.items() if what != "duration"}
    candidates = [
        (rank, column)
        for column, name in enumerate(sheet.header)
        for wanted in (CHARGING_TIME, CHARGING_END)
        if column not in times and (rank := wanted.rank(name)) is not None
    ]
    if named is not None:
        candidates = [(0, named)]

    rows = list(islice(filter(any, sheet.rows()), COMPARED_MAX)) if candidates else []
    stays_s = [(end or 0) - start if start else 0 for start, end in map(stays.read, rows)]
    for rank, column in sorted(set(candidates)):
        for read in _readers(sheet.header[column], column, rows, stays=stays):
            pairs = zip(map(read, rows), stays_s, strict=True)
            spare_s = [stay_s - each for each, stay_s in pairs if each and each > 0 < stay_s]
            if sum(each >= -ROUNDED_S for each in spare_s) <= FITTING_SHARE * len(spare_s):
                continue
            # The best names mention charging. With other names, equal lengths are the stays.
            is_shorter = sum(each > ROUNDED_S for each in spare_s) * 10 > len(spare_s)
            if rank == 0 or is_shorter:
                positions[CHARGING_TIME.name] = column
                return read
            break

    if named is not None:
        raise PastFileError(
            f"column {sheet.header[named]!r} has no lengths that fit into the stays: choose another"
            f" one with --column {CHARGING_TIME.name}=NAME"
        )
    return None


def _readers(name: str, column: int, rows: list[Row], *, stays: Stays) -> Iterator[LengthReader]:
    """Yield the possible ways to read a column."""

    def cell(row: Row) -> str:
        return row[column] if column < len(row) else ""

    cells = [each for each in map(cell, rows) if not is_empty(each)]
    if any(duration_s(each) is not None for each in cells):
        yield lambda row: duration_s(cell(row))
        return
    if CHARGING_END.rank(name) is not None and any(map(is_time, cells)):
        yield lambda row: stays.since_start_s(row, cell(row))
        return

    named_s = [UNITS_S[word] for word in words_of(name) if word in UNITS_S][:1]
    with suppress(PastFileError):
        number = NumberColumn(name, cells, decimal=likely_decimal(cells)).read

        def in_unit(unit_s: float) -> LengthReader:
            return lambda row: (number(cell(row)) or 0) * unit_s

        yield from map(in_unit, named_s or UNNAMED_UNITS_S)
