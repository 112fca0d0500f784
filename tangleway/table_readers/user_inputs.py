"""Finds what drivers have announced in ACN-Data's layout, which nests it in a list."""

import re
from collections.abc import Iterator, Sequence

from tangleway.table_readers.tables import TextTable

USER_INPUTS = "userInputs"
"""The column with a list of a driver's answers. The first entry is from the arrival."""

_ANSWERS = {
    name: re.compile(rf"""["']{name}["']:\s*(?:["']([^"']*)|([\d.]+))""")
    for name in ("requestedDeparture", "kWhRequested")
}
"""Patterns for the answers in such a list, as JSON or Python writes it."""


def with_user_inputs(sheet: TextTable) -> TextTable:
    """Return the table with a column for each answer, if it has the column `userInputs`."""
    if USER_INPUTS not in sheet.header:
        return sheet
    column = sheet.header.index(USER_INPUTS)
    width = len(sheet.header)

    def rows() -> Iterator[Sequence[str]]:
        for row in sheet.rows():
            if len(row) != width:
                yield row[:width]
                continue
            matches = (pattern.search(row[column]) for pattern in _ANSWERS.values())
            yield [*row, *(match[1] or match[2] or "" if match else "" for match in matches)]

    header = ["" if name == USER_INPUTS else name for name in sheet.header]
    return sheet.with_rows(rows, header=[*header, *_ANSWERS])
