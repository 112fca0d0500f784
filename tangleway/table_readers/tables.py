"""A table of text, whatever its source."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Annotated

import msgspec

from tangleway.table_readers.numbers import plain_number
from tangleway.table_readers.times import DateOrder

SHEET = "\x1c"
"""Character before the name of each sheet, in the text of a workbook: ASCII's file separator."""


class TableOptions(msgspec.Struct, frozen=True, kw_only=True):
    """The user's options for a file."""

    columns: dict[str, str] = {}
    """Names of columns, by purpose. An empty name leaves an optional column unused."""
    dates: DateOrder | None = None
    """The order of day, month and year in dates; None to detect it."""
    decimal: str = ""
    """The decimal mark: a dot or a comma."""
    separator: Annotated[str, msgspec.Meta(max_length=1)] = ""
    """The separator of cells."""


class TextTable:
    """A table whose cells are text.

    Args:
        header: The names of its columns.
        rows: Returns an iterator over its rows; each call starts at the first row.
        about: Text around the table: a title, or values that apply to all rows.
        foot: Text below the table.
        left_out: Names of the workbook's sheets that are not read, because their content differs.
        is_document: Whether the table comes from JSON, in which the names were chosen by programs.
        zones: The time zones of columns, by position, if the source knows more than the text shows.
    """

    def __init__(
        self,
        header: Sequence[str],
        rows: Callable[[], Iterator[Sequence[str]]],
        *,
        about: str = "",
        foot: str = "",
        left_out: Sequence[str] = (),
        is_document: bool = False,
        zones: Mapping[int, str] | None = None,
    ) -> None:
        self.header = [" ".join(each.split()) for each in header]
        self.rows = rows
        self.about = about
        self.foot = foot
        self.left_out = tuple(left_out)
        self.is_document = is_document
        self.zones = zones or {}

    def cells(self, column: int) -> Iterator[str]:
        """Yield all existing cells of a column."""
        return (row[column] for row in self.rows() if len(row) > column)

    def with_rows(
        self, rows: Callable[[], Iterator[Sequence[str]]], *, header: Sequence[str] = ()
    ) -> "TextTable":
        """Return the same table with other rows, and optionally other columns."""
        return TextTable(
            header or self.header,
            rows,
            about=self.about,
            foot=self.foot,
            left_out=self.left_out,
            is_document=self.is_document,
            zones=self.zones,
        )


def cell_text(value: object) -> str:
    """Return a cell of a workbook or DataFrame as unambiguous text.

    >>> cell_text(1.234), cell_text(12.0), cell_text(timedelta(hours=26))
    ('1.2340', '12', '26:00:00')
    """
    if isinstance(value, float):
        return plain_number(value)
    if isinstance(value, timedelta):
        minutes, seconds = divmod(round(value.total_seconds()), 60)
        return f"{minutes // 60}:{minutes % 60:02}:{seconds:02}"
    return value.isoformat(" ") if isinstance(value, datetime) else str(value)
