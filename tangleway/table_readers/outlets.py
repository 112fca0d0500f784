"""Reads the outlet of a session, whose name may be spread over a station and a connector."""

import re
from collections.abc import Collection, Sequence
from functools import cache

from tangleway.table_readers.tables import TextTable

_WHOLE_NUMBER = re.compile(r"\d+\.0")
"""Matches a whole number as pandas writes it in a column with empty cells."""


class OutletColumn:
    """Reads outlets. A station or connector is added to the name if it distinguishes more outlets.

    Args:
        positions: Positions of the table's columns, by purpose. Unused ones are removed here.
        named: The purposes whose columns the user has named.
    """

    def __init__(self, sheet: TextTable, positions: dict[str, int], named: Collection[str]) -> None:
        used = {"outlet"} & positions.keys()
        for what in ("station", "connector"):
            if what not in positions:
                continue
            columns = [positions[each] for each in used]
            is_wanted = what in named or (
                "outlet" not in named
                and _count_names(sheet, [*columns, positions[what]]) > _count_names(sheet, columns)
            )
            if is_wanted and positions[what] not in columns:
                used.add(what)
            else:
                del positions[what]
        parts = ("station", "outlet", "connector")
        self._columns = [positions[what] for what in parts if what in used]
        self._cleaned = cache(_cleaned)

    def read(self, row: Sequence[str]) -> str:
        """Return a name such as `CP1/2`; empty if the row has none."""
        if len(self._columns) == 1 and self._columns[0] < len(row):
            return self._cleaned(row[self._columns[0]])
        names = [self._cleaned(row[column]) for column in self._columns if column < len(row)]
        return "/".join(filter(None, names))


def _count_names(sheet: TextTable, columns: Sequence[int]) -> int:
    """Return the number of different combinations of cells, in the rows that have them all."""
    rows = (row for row in sheet.rows() if len(row) > max(columns, default=0))
    names = {tuple(row[column] for column in columns) for row in rows}
    return sum(map(all, names))


def _cleaned(cell: str) -> str:
    name = " ".join("".join(each for each in cell if each.isprintable() or each.isspace()).split())
    return name.removesuffix(".0") if _WHOLE_NUMBER.fullmatch(name) else name
