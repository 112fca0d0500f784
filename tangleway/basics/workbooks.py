"""Writes tables as CSV for programs, and as a workbook (Office Open XML, ECMA-376) for people.

A spreadsheet reads a CSV file by the user's settings: with German ones, 1.053 becomes 1053.
"""

import csv
import io
import re
from collections.abc import Sequence
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from typing import IO, Any, NamedTuple

from ledger_core import InputError

NUMBER_FORMATS = {"money": 2, "time": "yyyy-mm-dd hh:mm:ss", "day": "yyyy-mm-dd"}
"""The formats of cells; 2 is the built-in one with two decimals."""

UNWRITABLE = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\ufffe\uffff\ud800-\udfff]")
"""Characters that XML cannot represent."""

DAY_ZERO = datetime(1899, 12, 30, tzinfo=UTC)
"""Spreadsheets store a time as the number of days since this one."""

WIDTHS = 10, 40
"""The least and the largest width of a column. A narrow one shows `###`. [characters]"""

ROWS_MEASURED = 200
"""How many rows decide on the width of a column."""

ROWS_MAX = 1_048_575
"""The rows that fit below a sheet's headings."""

Cell = str | int | Decimal | datetime | date
"""A cell's value; numbers and times remain such in a workbook."""


class SalesTable(NamedTuple):
    """A table for an export."""

    name: str
    head: tuple[str, ...]
    """The table's column headings."""
    rows: Sequence[tuple[Cell, ...]]
    has_cents: bool = False
    """Whether numbers with two decimals are money, which shows both decimals."""


def csv_text(table: SalesTable) -> str:
    """Return a table as comma-separated values (RFC 4180, but with plain line ends)."""
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    for row in (table.head, *table.rows):
        writer.writerow(map(_csv_cell, row))
    return text.getvalue()


def _csv_cell(cell: Cell) -> Cell:
    """Return a number without an exponent, and a text that no spreadsheet takes for a formula."""
    if isinstance(cell, str) and cell.startswith(("=", "+", "-", "@", "\t", "\r")):
        return f"'{cell}"
    return f"{cell:f}" if isinstance(cell, Decimal) else cell


def write_workbook(file: IO[bytes], tables: Sequence[SalesTable]) -> dict[str, int]:
    """Write a workbook with a sheet for each table, and return the number of sheets.

    Args:
        file: The file to write.
        tables: The tables; their names differ.

    Raises:
        InputError: A table is too long for a sheet.
    """
    import xlsxwriter  # Most commands that import this module write no workbook.

    if any(len(table.rows) > ROWS_MAX for table in tables):
        raise InputError(f"a workbook's sheet holds at most {ROWS_MAX:,} rows: export CSV instead")

    content = io.BytesIO()  # XlsxWriter would wrap a full disk's OSError in an error of its own.
    with xlsxwriter.Workbook(content, {"in_memory": True}) as book:
        formats = {
            key: book.add_format({"num_format": each}) for key, each in NUMBER_FORMATS.items()
        }
        for table in tables:
            _fill(book.add_worksheet(table.name), table, formats)
    file.write(content.getvalue())
    return {"sheets": len(tables)}


def _fill(sheet: Any, table: SalesTable, formats: dict[str, object]) -> None:  # noqa: ANN401 (XlsxWriter has no types)
    """Write each cell by its type: the generic `write` turns text into formulas and links."""
    sheet.freeze_panes(1, 0)
    for column in range(len(table.head)):
        sheet.set_column(column, column, _width(table, column))

    for row, cells in enumerate((table.head, *table.rows)):
        for column, cell in enumerate(cells):
            if not isinstance(cell, str):
                number, kind = _number(cell, has_cents=table.has_cents)
                sheet.write_number(row, column, number, formats.get(kind))
                continue
            text = UNWRITABLE.sub("\N{REPLACEMENT CHARACTER}", re.sub("\r\n?", "\n", cell))
            if text.startswith("<r>"):  # In one piece, XlsxWriter would take it for its own XML.
                sheet.write_rich_string(row, column, text[0], text[1], text[2:])
            else:
                sheet.write_string(row, column, text)


def _width(table: SalesTable, column: int) -> int:
    rows = (table.head, *table.rows[:ROWS_MEASURED])
    longest = max(len(str(cell)) for row in rows for cell in row[column : column + 1])
    return min(max(longest + 2, WIDTHS[0]), WIDTHS[1])


def _number(value: int | Decimal | date, *, has_cents: bool) -> tuple[float | Decimal, str]:
    """Return the number that a cell stores, and its key in `NUMBER_FORMATS`, if any."""
    if isinstance(value, datetime):
        # LibreOffice cuts off fractions of a second, so the rounded number must not be too small.
        return round((value.replace(tzinfo=UTC) - DAY_ZERO) / timedelta(days=1) + 1e-9, 9), "time"
    if isinstance(value, date):
        return (value - DAY_ZERO.date()).days, "day"
    is_money = has_cents and isinstance(value, Decimal) and value.as_tuple().exponent == -2
    return value, "money" if is_money else ""
