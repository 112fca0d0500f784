"""Writes tables as a workbook (Office Open XML, ECMA-376), for every spreadsheet program."""

import re
from collections.abc import Sequence
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from typing import IO
from xml.sax.saxutils import escape
from zipfile import ZIP_DEFLATED, ZipFile

from tangleway.cli.sales_accounts import Cell, SalesTable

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

COLUMNS = '<cols><col min="1" max="2" width="20" customWidth="1"/></cols>'
"""The first two columns may have times, for which a narrow one would show only `###`."""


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

    parts = {
        "[Content_Types].xml": f'<Types xmlns="{PACKAGE}/content-types"><Default Extension="rels"'
        ' ContentType="application/vnd.openxmlformats-package.relationships+xml"/><Override'
        f' PartName="/xl/workbook.xml" ContentType="{SHEET}.sheet.main+xml"/>{types}</Types>',
        "_rels/.rels": _links_xml(_link_xml(1, "officeDocument", "xl/workbook.xml")),
        "xl/workbook.xml": f'<workbook xmlns="{MAIN}" xmlns:r="{RELATED}"><sheets>{sheets}'
        "</sheets></workbook>",
        "xl/_rels/workbook.xml.rels": _links_xml(links),
        "xl/styles.xml": STYLES,
    }

    with ZipFile(file, "w", ZIP_DEFLATED) as archive:
        for name, text in parts.items():
            archive.writestr(name, HEAD + text)
        for number, table in zip(numbers, tables, strict=True):
            archive.writestr(f"xl/worksheets/sheet{number}.xml", HEAD + _sheet_xml(table))
    return {"sheets": len(tables)}


def _links_xml(links: str) -> str:
    return f'<Relationships xmlns="{PACKAGE}/relationships">{links}</Relationships>'


def _link_xml(number: int, kind: str, target: str) -> str:
    return f'<Relationship Id="rId{number}" Type="{RELATED}/{kind}" Target="{target}"/>'


def _sheet_xml(table: SalesTable) -> str:
    rows = "".join(
        f"<row>{''.join(_cell_xml(cell, has_cents=table.has_cents) for cell in row)}</row>"
        for row in (table.head, *table.rows)
    )
    return f'<worksheet xmlns="{MAIN}">{COLUMNS}<sheetData>{rows}</sheetData></worksheet>'


def _cell_xml(value: Cell, *, has_cents: bool) -> str:
    if isinstance(value, str):
        text = escape(UNWRITABLE.sub("\N{REPLACEMENT CHARACTER}", value))
        return f'<c t="inlineStr"><is><t xml:space="preserve">{text}</t></is></c>'
    if isinstance(value, datetime):
        days = (value.replace(tzinfo=UTC) - DAY_ZERO) / timedelta(days=1)
        return f'<c s="2"><v>{days:.9f}</v></c>'
    if isinstance(value, date):
        return f'<c s="3"><v>{(value - DAY_ZERO.date()).days}</v></c>'
    is_money = has_cents and isinstance(value, Decimal) and value.as_tuple().exponent == -2
    return f'<c s="1"><v>{value:f}</v></c>' if is_money else f"<c><v>{value:f}</v></c>"
