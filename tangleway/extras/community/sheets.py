"""The cells of a file, as tables with a time in each row.

A month of 1,000 meters has three million rows, but few different cells. So each different cell is
kept once, and a table is a matrix of their numbers, the *codes*.

Two layouts are rearranged here: tables that stand side by side, and a row for each day.
"""

import csv
import datetime as dt
import io
import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain, count, islice, pairwise
from typing import Any, Self

import numpy as np
from numpy.typing import NDArray

from ledger_core.units import S_PER_DAY
from tangleway.extras.community.errors import CommunityError
from tangleway.extras.community.headings import unit_in
from tangleway.extras.community.months import QUARTER_S, QUARTERS_A_DAY, BillingMonth
from tangleway.table_readers import (
    WORKBOOKS,
    DateOrder,
    TimeColumn,
    clock_s,
    is_number,
    is_time,
    number_of,
    plain_number,
    table_text,
)
from tangleway.table_readers.workbooks import workbook_cells

Cell = str | float
Row = Sequence[Cell]

SAMPLE_ROWS = 120
"""Number of rows in which the form of a table is searched: a long head, and then enough times."""

TIME_COLUMNS_MAX = 12
"""Number of columns at the left in which times are searched."""

CELLS_MAX = 60_000_000
"""Maximum number of cells in a table, empty ones included: twenty columns for each reading of 1,000
meters. Each takes four bytes."""

_PIECE_SIZE = 1 << 20
"""How much of a text is split into lines at once. [characters]"""

_ROWS_AT_ONCE = 200
"""How many rows exist as Python objects at a time."""

_RANGE = re.compile(r"(.*?\d:\d\d(?::\d\d)?)(?:\s+[-\u2013]\s+\d.*|[-\u2013]\d\d?:(?:15|30|45))")
"""Matches a range of times. Without spaces, `-01:00` may also be a time zone."""

_CLOCK_RANGE = re.compile(r"(\d\d?:\d\d)\s*[-\u2013]\s*\d\d?:\d\d")


@dataclass(frozen=True)
class CodedSheet:
    """Rows of equal length, none of them empty."""

    cells: list[Cell]
    """The cell for each code; 0 is the empty one."""
    codes: NDArray[np.int32]

    @classmethod
    def of(cls, rows: Iterable[Row]) -> Self:
        """Return the sheet with some rows.

        Raises:
            CommunityError: They have too many cells.
        """
        code_of: defaultdict[Cell, int] = defaultdict(count(1).__next__, {"": 0})
        parts: list[NDArray[np.int32]] = []
        filled = filter(None, rows)
        height = 0
        width = 1
        while some := list(islice(filled, _ROWS_AT_ONCE)):
            lengths = np.fromiter(map(len, some), np.int64)
            height += len(some)
            width = max(width, int(lengths.max()))
            if height * width > CELLS_MAX:
                raise CommunityError(f"it has more than {CELLS_MAX:,} cells: split it")
            part = np.zeros((len(some), width), np.int32)
            codes = map(code_of.__getitem__, chain.from_iterable(some))
            part[np.arange(width) < lengths[:, None]] = np.fromiter(codes, np.int32)
            parts.append(part[part.any(axis=1)])

        cells = list(code_of)
        code_of.clear()
        whole = np.zeros((sum(map(len, parts)), width), np.int32)
        at = 0
        for part in parts:
            whole[at : at + len(part), : part.shape[1]] = part
            at += len(part)
        return cls(cells, whole)

    def rows(self, which: slice) -> list[list[Cell]]:
        return [[self.cells[code] for code in row] for row in self.codes[which].tolist()]

    def only(self, which: slice | tuple[slice, slice] | NDArray[Any]) -> Self:
        """Return the rows or columns that an index of numpy selects."""
        codes = self.codes[which]
        is_filled = codes.any(axis=1)
        return type(self)(self.cells, codes if is_filled.all() else codes[is_filled])

    def distinct(self, column: int) -> list[Cell]:
        """Return the different cells of a column, without the empty one."""
        return [self.cells[code] for code in np.unique(self.codes[:, column]).tolist() if code]

    def mapped(self, column: int, meaning: Callable[[Cell], Any]) -> NDArray[Any]:
        """Return the meaning of each cell in a column; equal cells are asked for once."""
        codes = self.codes[:, column]
        used = np.unique(codes)
        meanings = np.array([meaning(self.cells[code]) for code in used.tolist()])
        return meanings[np.searchsorted(used, codes)]


def sheets_of(content: bytes, name: str, month: BillingMonth) -> list[CodedSheet]:
    """Return the tables in a workbook, or in a text with any separator.

    Raises:
        InputError: The file is no table.
    """
    try:
        if content.startswith(WORKBOOKS):
            sheets = list(map(CodedSheet.of, workbook_cells(content, name=name)))
        else:
            sheets = [CodedSheet.of(_text_rows(content, name))]
    except csv.Error as error:
        raise CommunityError(f"this is not a table ({error}): save it as CSV") from error
    return [_with_days_unfolded(each, month) for sheet in sheets for each in _side_by_side(sheet)]


def cell_text(cell: Cell) -> str:
    """Return a cell as text, without the `="…"` that keeps spreadsheets from rounding an id."""
    if not isinstance(cell, str):
        return plain_number(cell)
    text = cell.strip()
    return text[2:-1] if text.startswith('="') and text.endswith('"') else text


def start_of(cell: Cell) -> str:
    """Return the start of a range of times, and any other cell as it is."""
    text = cell_text(cell)
    found = ":" in text and (_CLOCK_RANGE.fullmatch(text) or _RANGE.fullmatch(text[:100]))
    return found[1] if found else text


def is_date(cell: Cell) -> bool:
    text = start_of(cell)
    return is_time(text) and number_of(text.replace(",", ".")) is None


def is_clock(cell: Cell) -> bool:
    text = start_of(cell)
    return ":" in text and clock_s(text) is not None


def is_numeric(cell: Cell) -> bool:
    """Return whether a cell is a number, perhaps with a unit, and no id such as `1SAG01`."""
    if not isinstance(cell, str):
        return True
    return is_number(cell) and (not re.search("[A-DF-Za-df-z]", cell) or bool(unit_in(cell)))


def _text_rows(content: bytes, name: str) -> Iterator[Row]:
    text = table_text(content, name=name)

    def rows(separator: str) -> Iterator[Row]:
        lines = chain.from_iterable(map(io.StringIO, _pieces(text)))
        return csv.reader(lines, delimiter=separator, skipinitialspace=True)

    def rows_with_time(separator: str) -> int:
        sample = (row[:TIME_COLUMNS_MAX] for row in islice(rows(separator), SAMPLE_ROWS))
        return sum(len(row) > 1 and any(is_time(start_of(cell)) for cell in row) for row in sample)

    # The comma is last, because it may be the decimal mark.
    return rows(max(";\t|,", key=rows_with_time))


def _pieces(whole: str) -> Iterator[str]:
    start = 0
    while start < len(whole):
        end = whole.find("\n", start + _PIECE_SIZE) + 1 or len(whole)
        yield whole[start:end]
        start = end


def _side_by_side(sheet: CodedSheet) -> list[CodedSheet]:
    """Split a sheet wherever the heading of its times, in the first column, is repeated."""
    for at, headings in enumerate(sheet.codes[:-1][:SAMPLE_ROWS]):
        starts = np.flatnonzero(headings == headings[0]).tolist()
        if not headings[0] or len(starts) == 1 or is_date(sheet.cells[headings[0]]):
            continue
        [first] = sheet.rows(slice(at + 1, at + 2))
        parts = [slice(*each) for each in pairwise([*starts, None])]
        if all(is_date(first[part][0]) and any(map(is_value, first[part])) for part in parts):
            return [sheet.only((slice(None), part)) for part in parts]
    return [sheet]


def is_value(cell: Cell) -> bool:
    return is_numeric(cell) and not is_date(cell) and not is_clock(cell)


def _with_days_unfolded(sheet: CodedSheet, month: BillingMonth) -> CodedSheet:
    """Give each quarter hour its own row, if the sheet has a column for each time of day."""
    if sheet.codes.shape[1] <= QUARTERS_A_DAY:
        return sheet
    for at, row in enumerate(sheet.codes[:SAMPLE_ROWS]):
        headings = [sheet.cells[code] for code in row[: TIME_COLUMNS_MAX + QUARTERS_A_DAY]]
        clocks_s = [clock_s(start_of(each)) if is_clock(each) else None for each in headings]
        for first in range(1, len(headings) - QUARTERS_A_DAY + 1):
            # A heading may be the start or the end of its quarter hour; the last one may be 00:00.
            found_s = clocks_s[first : first + QUARTERS_A_DAY - 1]
            if any(
                found_s == list(range(start_s, S_PER_DAY - QUARTER_S + start_s, QUARTER_S))
                for start_s in (0, QUARTER_S)
            ):
                return CodedSheet.of(_quarter_rows(sheet, month, heading_row=at, first=first))
    return sheet


def _quarter_rows(
    sheet: CodedSheet, month: BillingMonth, *, heading_row: int, first: int
) -> Iterator[Row]:
    """Yield the head, and a row for each value in the columns from `first` on."""
    *title, headings = sheet.rows(slice(heading_row + 1))
    yield from title
    yield [*headings[:first], "start", "quarter hours"]

    usual = [f"{at // 4:02}:{at % 4 * 15:02}" for at in range(QUARTERS_A_DAY)]
    clocks_of: defaultdict[dt.date, list[str]] = defaultdict(list)
    for time in map(month.local_time, range(month.quarters)):
        clocks_of[time.date()].append(f"{time:%H:%M}")

    for at in range(heading_row + 1, len(sheet.codes)):
        [row] = sheet.rows(slice(at, at + 1))
        values = row[first:]
        # On the days on which clocks change, the values either follow each other, or the headings.
        clocks = clocks_of.get(_day_in(row[:first]), usual)
        if sum(each != "" for each in values) == len(clocks) and "" not in values[: len(clocks)]:
            pairs = list(zip(clocks, values, strict=False))
        else:
            pairs = [each for each in zip(usual, values, strict=False) if each[0] in clocks]
        yield from ([*row[:first], *pair] for pair in pairs)


def _day_in(cells: Row) -> dt.date:
    """Return the date among some cells; 1 January 1970 if there is none."""
    text = next(map(start_of, filter(is_date, cells)), "")
    read_s = text and TimeColumn("", [text], order=DateOrder.DAY_FIRST).read(text)
    return dt.date(1970, 1, 1) + dt.timedelta(seconds=read_s or 0)
