"""Splits a members' file into its heading and rows, so that a damaged row spoils no other."""

import csv
import re
import unicodedata
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import NamedTuple

from tangleway.kiosk.members.headings import BADGE_LIKE, WORDS, is_heading

SEPARATORS = ";\t,"
"""The comma is last, because it may be the decimal mark."""

COMMENT_SIGNS = ("#", "//", "--", ";")

ROW_LINES_MAX = 20
"""How many lines the cells of one row may have, such as an address and a note."""

ROW_LENGTH_MAX = 20_000
"""The rest of a longer line is not read. [characters]"""


class MemberRows(NamedTuple):
    """The cells of a members' file."""

    heading: list[str]
    """Empty if there is none."""
    rows: dict[int, list[str]]
    """The other rows that are not empty, by number."""
    comments: dict[int, list[str]]
    """The rows that begin like a comment, but have a badge."""


def member_rows(text: str) -> MemberRows:
    lines = re.sub(r"\A\"?sep=.\"?\n", "", text).replace("\r", "\n").split("\n")
    lines = [f"{line[:ROW_LENGTH_MAX]}\n" for line in lines]
    tables = (list(_rows(lines, each)) for each in SEPARATORS)
    table = max(tables, key=lambda rows: sum(len(row) > 1 for row in rows))
    filled = {
        number: list(map(_plain_cell, row))
        for number, row in enumerate(table, 1)
        if "".join(row).strip()
    }
    comments = {number: row for number, row in filled.items() if row[0].startswith(COMMENT_SIGNS)}
    rows = {number: row for number, row in filled.items() if number not in comments}
    with_badge = {n: row for n, row in comments.items() if any(map(BADGE_LIKE.fullmatch, row))}

    # A title above the heading has only one cell. A heading may begin with `#`, too.
    top = next((n for n, row in rows.items() if sum(map(bool, row)) > 1), min(rows, default=0))
    if rows and is_heading(rows[top]):
        return MemberRows(rows[top], {n: row for n, row in rows.items() if n > top}, with_badge)
    above = (row for number, row in reversed(comments.items()) if number < top)
    return MemberRows(next(filter(_names_badges, above), []), rows, with_badge)


def _plain_cell(cell: str) -> str:
    return " ".join(unicodedata.normalize("NFC", cell).replace("\0", "").split())


def _names_badges(row: Sequence[str]) -> bool:
    titles = [each.lower() for each in row if len(each.split()) <= 3]
    is_short = len(titles) == len(row) > 1
    return is_short and is_heading(row) and any(re.search(WORDS["badge"], each) for each in titles)


def _rows(lines: Sequence[str], separator: str) -> Iterator[list[str]]:
    """Yield the rows. A quote that is not closed properly counts as none."""
    at = 0
    while at < len(lines):
        following = (lines[each] for each in range(at, len(lines)))
        source = islice(following, ROW_LINES_MAX)
        reader = csv.reader(source, delimiter=separator, skipinitialspace=True, strict=True)
        try:
            row = next(reader)
            count = reader.line_num
        except csv.Error:
            row = _alone(lines[at], separator)
            count = 1
        inner = (_alone(line, separator) for line in lines[at + 1 : at + count - 1])
        if any(len(each) > 1 and any(map(BADGE_LIKE.fullmatch, each)) for each in inner):
            row = _alone(lines[at], separator)  # Two stray quotes enclose other members.
            count = 1
        at += count
        yield row


def _alone(line: str, separator: str) -> list[str]:
    paired = line.replace('"', "") if line.count('"') % 2 else line
    return next(csv.reader([paired], delimiter=separator, skipinitialspace=True))
