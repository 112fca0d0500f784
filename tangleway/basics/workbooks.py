"""Writes tables as CSV for programs, and as a workbook (Office Open XML, ECMA-376) for people.

A spreadsheet reads a CSV file by the user's settings: with German ones, 1.053 becomes 1053.
"""

import csv
import io
import re
from collections.abc import Iterable, Sequence
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from html import escape
from string import ascii_uppercase
from typing import IO, NamedTuple
from zipfile import ZIP_DEFLATED, ZipFile

HEAD = '<?xml version="1.0" encoding="UTF-8" standalone="yes"?>\n'
MAIN = "http://schemas.openxmlformats.org/spreadsheetml/2006/main"
RELATED = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
PACKAGE = "http://schemas.openxmlformats.org/package/2006"
SHEET = "application/vnd.openxmlformats-officedocument.spreadsheetml"

STYLES = (
    f'<styleSheet xmlns="{MAIN}"><numFmts count="2">'
    '<numFmt numFmtId="165" formatCode="yyyy-mm-dd"/>'
    '<numFmt numFmtId="164" formatCode="yyyy-mm-dd hh:mm:ss"/></numFmts>'
    '<fonts count="1"><font><sz val="11"/></font></fonts>'
    '<fills count="1"><fill><patternFill patternType="none"/></fill></fills>'
    '<borders count="1"><border/></borders><cellStyleXfs count="1"><xf/></cellStyleXfs>'
    '<cellXfs count="4"><xf/><xf numFmtId="2" applyNumberFormat="1"/>'
    '<xf numFmtId="164" applyNumberFormat="1"/><xf numFmtId="165" applyNumberFormat="1"/>'
    "</cellXfs>"
    '<cellStyles count="1"><cellStyle name="Normal" xfId="0" builtinId="0"/></cellStyles>'
    "</styleSheet>"
)
"""Four formats of cells: the general one, numbers with two decimals, times, and days."""

UNWRITABLE = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\ufffe\uffff\ud800-\udfff]")
"""Characters that XML cannot represent."""

DAY_ZERO = datetime(1899, 12, 30, tzinfo=UTC)
"""Spreadsheets store a time as the number of days since this one."""

WIDTHS = 10, 40
"""The least and the largest width of a column. A narrow one shows `###`. [characters]"""

ROWS_MEASURED = 200
"""How many rows decide on the width of a column."""

FIXED_HEAD = (
    '<sheetViews><sheetView workbookViewId="0"><pane ySplit="1" topLeftCell="A2"'
    ' activePane="bottomLeft" state="frozen"/></sheetView></sheetViews>'
)
"""Keeps the headings in view."""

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
    """
    numbers = range(1, len(tables) + 1)
    types = "".join(
        f'<Override PartName="/xl/worksheets/sheet{number}.xml"'
        f' ContentType="{SHEET}.worksheet+xml"/>'
        for number in numbers
    )
    sheets = "".join(
        f'<sheet name="{escape(table.name)}" sheetId="{number}" r:id="rId{number}"/>'
        for number, table in zip(numbers, tables, strict=True)
    )
    links = "".join(
        _link_xml(number, "worksheet", f"worksheets/sheet{number}.xml") for number in numbers
    )
    links += _link_xml(len(tables) + 1, "styles", "styles.xml")
    types += f'<Override PartName="/xl/styles.xml" ContentType="{SHEET}.styles+xml"/>'
    links += _link_xml(len(tables) + 2, "sharedStrings", "sharedStrings.xml")
    types += f'<Override PartName="/xl/sharedStrings.xml" ContentType="{SHEET}.sharedStrings+xml"/>'

    parts = {
        "[Content_Types].xml": f'<Types xmlns="{PACKAGE}/content-types"><Default Extension="rels"'
        ' ContentType="application/vnd.openxmlformats-package.relationships+xml"/><Override'
        f' PartName="/xl/workbook.xml" ContentType="{SHEET}.sheet.main+xml"/>{types}</Types>',
        "_rels/.rels": _links_xml(_link_xml(1, "officeDocument", "xl/workbook.xml")),
        "xl/workbook.xml": f'<workbook xmlns="{MAIN}" xmlns:r="{RELATED}"><bookViews>'
        f"<workbookView/></bookViews><sheets>{sheets}</sheets></workbook>",
        "xl/_rels/workbook.xml.rels": _links_xml(links),
        "xl/styles.xml": STYLES,
    }

    texts: dict[str, int] = {}
    with ZipFile(file, "w", ZIP_DEFLATED) as archive:
        for name, text in parts.items():
            archive.writestr(name, HEAD + text)
        for number, table in zip(numbers, tables, strict=True):
            archive.writestr(f"xl/worksheets/sheet{number}.xml", HEAD + _sheet_xml(table, texts))
        archive.writestr("xl/sharedStrings.xml", HEAD + _texts_xml(texts))
    return {"sheets": len(tables)}


def _links_xml(links: str) -> str:
    return f'<Relationships xmlns="{PACKAGE}/relationships">{links}</Relationships>'


def _link_xml(number: int, kind: str, target: str) -> str:
    return f'<Relationship Id="rId{number}" Type="{RELATED}/{kind}" Target="{target}"/>'


def _texts_xml(texts: Iterable[str]) -> str:
    """Return the table of all texts. Some previews show no text that is written in its cell."""
    written = (escape(UNWRITABLE.sub("\N{REPLACEMENT CHARACTER}", each)) for each in texts)
    items = "".join(f'<si><t xml:space="preserve">{each}</t></si>' for each in written)
    return f'<sst xmlns="{MAIN}">{items}</sst>'


def _sheet_xml(table: SalesTable, texts: dict[str, int]) -> str:
    """Return a sheet, and give its texts their numbers in `texts`."""

    def row_xml(number: int, row: Sequence[Cell]) -> str:
        # Addresses are optional, but some readers need them.
        cells = "".join(
            f'<c r="{_column_name(index)}{number}"{kind}><v>{value}</v></c>'
            for index, (kind, value) in enumerate(
                _stored(cell, texts, has_cents=table.has_cents) for cell in row
            )
        )
        return f'<row r="{number}">{cells}</row>'

    rows = "".join(row_xml(number, row) for number, row in enumerate((table.head, *table.rows), 1))
    columns = "".join(
        f'<col min="{index + 1}" max="{index + 1}" width="{_width(table, index)}" customWidth="1"/>'
        for index in range(len(table.head))
    )
    content = f"{FIXED_HEAD}<cols>{columns}</cols><sheetData>{rows}</sheetData>"
    return f'<worksheet xmlns="{MAIN}">{content}</worksheet>'


def _width(table: SalesTable, column: int) -> int:
    rows = (table.head, *table.rows[:ROWS_MEASURED])
    longest = max(len(str(cell)) for row in rows for cell in row[column : column + 1])
    return min(max(longest + 2, WIDTHS[0]), WIDTHS[1])


def _column_name(index: int) -> str:
    """Return the letters of a column.

    >>> [_column_name(each) for each in (0, 25, 26, 701, 702)]
    ['A', 'Z', 'AA', 'ZZ', 'AAA']
    """
    before, last = divmod(index, len(ascii_uppercase))
    return (_column_name(before - 1) if before else "") + ascii_uppercase[last]


def _stored(value: Cell, texts: dict[str, int], *, has_cents: bool) -> tuple[str, str]:
    """Return the attribute with a cell's type or format, and the number that the cell stores."""
    if isinstance(value, str):
        return ' t="s"', str(texts.setdefault(value, len(texts)))
    if isinstance(value, datetime):
        # LibreOffice cuts off fractions of a second, so the rounded number must not be too small.
        days = (value.replace(tzinfo=UTC) - DAY_ZERO) / timedelta(days=1) + 1e-9
        return ' s="2"', f"{days:.9f}"
    if isinstance(value, date):
        return ' s="3"', str((value - DAY_ZERO.date()).days)
    is_money = has_cents and isinstance(value, Decimal) and value.as_tuple().exponent == -2
    return ' s="1"' if is_money else "", f"{value:f}"
