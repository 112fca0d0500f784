"""Joins the lists of a JSON document that may be several series, such as one for each country."""

from collections import Counter
from collections.abc import Sequence
from typing import Any, NamedTuple

from tangleway.table_readers.numbers import is_number
from tangleway.table_readers.times import is_time

LABEL = "list "
"""The start of the name of each added column; a number follows."""

KEPT_NAMES = frozenset({"unit", "currency"})
"""Values beside a list that keep their names, because they say what its numbers mean."""


class FoundList(NamedTuple):
    """A list of objects in a document."""

    path: str
    """The names that lead to it, with spaces between them."""
    records: list[dict[str, Any]]
    beside: dict[str, Any]
    """The single values around it."""


def joined_series(lists: Sequence[FoundList], wanted: str) -> FoundList:
    """Return lists as one, with a column for each name or text that tells them apart.

    Args:
        wanted: The name of a series; it gets a column even if the document has no other.
    """
    sizes = Counter[str]()
    for each in lists:
        sizes[_parent(each)] += len(each.records)
    lists = sorted(lists, key=lambda each: -sizes[_parent(each)])  # Means have shorter lists.

    labels = [_labels(each) for each in lists]
    columns: dict[str | int, str] = {}
    for key in dict.fromkeys(key for each in labels for key in each):
        values = {each.get(key, "").casefold() for each in labels}
        if len(values) > 1 or (wanted and wanted.casefold() in values):
            columns[key] = str(key) if key in KEPT_NAMES else f"{LABEL}{len(columns) + 1}"

    records = [
        {**record, **{name: label[key] for key, name in columns.items() if key in label}}
        for each, label in zip(lists, labels, strict=True)
        for record in each.records
    ]
    return lists[0]._replace(records=records)


def _parent(found: FoundList) -> str:
    return found.path.rpartition(" ")[0]


def _labels(found: FoundList) -> dict[str | int, str]:
    """Return the texts around a list by their names, and the parts of its path by position."""
    texts: list[tuple[str | int, Any]] = [*found.beside.items(), *enumerate(found.path.split())]
    return {
        key: text
        for key, text in texts
        if isinstance(text, str) and not (is_number(text) or is_time(text))
    }
