"""Converts JSON to a table: finds the list of objects that have the wanted names, at any depth."""

import itertools
import json
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

import msgspec

from tangleway.table_readers.errors import PastFileError
from tangleway.table_readers.joined_lists import FoundList, joined_series
from tangleway.table_readers.numbers import plain_number
from tangleway.table_readers.tables import TextTable
from tangleway.table_readers.user_inputs import USER_INPUTS

Record = dict[str, Any]

ENOUGH = 3
"""Number of wanted names that a list must have to be chosen at once. Otherwise, the lists inside it
are searched for a better one."""

DEPTH_MAX = 12
"""How many levels of a nested document are searched."""

CONTEXT_LENGTH_MAX = 2_000
"""Maximum length of the text around a list that is searched for the unit and other information.
[characters]"""


def document_table(
    text: str, count_columns: Callable[[Sequence[str]], int], *, series: str | None = None
) -> TextTable:
    """Return the list of objects that has most of the wanted names, as a table.

    The name of a nested value contains the names of the objects around it. Equivalent lists beside
    each other, such as those for today and tomorrow, are combined.

    Args:
        text: JSON, or one object in each line.
        count_columns: Returns how many of the wanted columns are among the given names.
        series: If the lists may be several series: the name of the wanted one, or an empty text.

    Raises:
        PastFileError: There is no such list.
    """
    try:
        document = msgspec.json.decode(text)
    except (msgspec.DecodeError, RecursionError) as error:
        document = _parse_lines(text)
        if document is None:
            document = _parse_with_nan(text)
        if document is None:
            raise PastFileError(f"this is not valid JSON: {error}") from error

    # Search level by level, because the wanted list is usually near the top.
    # The best list names most of the wanted columns. Then several rows count, a low depth, and
    # the length.
    best: tuple[int, bool, int, int] = (0, False, 0, 0)
    records: list[Record] = []
    context: Record = {}
    level: list[Place] = [("", document, {})]
    for depth in range(DEPTH_MAX):
        lists, level = _search_level(level)
        for _, table, beside in _joined(lists, series):
            names = _field_names(itertools.islice(table, 100))
            rank = (count_columns(names), len(table) > 1, -depth, len(table))
            if rank > best or (not records and names):
                best = rank
                records = table
                context = beside
        if (best[0] >= ENOUGH and best[1]) or not level:
            break
    if not records:
        raise PastFileError("the JSON contains no list of objects")

    rows = [dict(_flatten(record)) for record in _without_replaced_cdrs(records)]
    nulls = [name for name in records[0] if all(each.get(name) is None for each in records)]
    header = list(dict.fromkeys(itertools.chain(*rows, nulls)))
    return TextTable(
        header,
        lambda: ([row.get(name, "") for name in header] for row in rows),
        about=" ".join(f"{name} {value}" for name, value in _flatten(context))[:CONTEXT_LENGTH_MAX],
        is_document=True,
    )


Place = tuple[str, Any, Record]
"""A value in a document, as a tuple: its path, the value, and the simple values beside it."""


def _search_level(level: Iterable[Place]) -> tuple[list[FoundList], list[Place]]:
    """Search one level of a document: return the lists found there, and the values to search next.

    Each list comes with the single values beside it, which may name the unit of its numbers.
    """
    lists: list[FoundList] = []
    inside: list[Place] = []
    for path, value, beside in level:
        if isinstance(value, list):
            if records := _records_of_list(value):
                lists.append(FoundList(path, records, beside))
            inside += ((path, item, beside) for item in value if isinstance(item, dict | list))

        elif isinstance(value, dict):
            if rows := _records_of_columns(value):
                lists.append(FoundList(f"{path} ", rows, beside))
            context = beside | {
                name: item for name, item in value.items() if not isinstance(item, dict | list)
            }
            inside += (
                (f"{path} {name}", item, context)
                for name, item in value.items()
                if isinstance(item, dict | list)
            )
    return lists, inside


def _joined(lists: Iterable[FoundList], series: str | None) -> Iterator[FoundList]:
    """Join the lists whose rows have the same names: all for a series, else those of one object."""
    alike: dict[tuple[str, frozenset[str]], list[FoundList]] = {}
    for each in lists:
        parent = each.path.rpartition(" ")[0] if series is None else ""
        alike.setdefault((parent, frozenset(each.records[0])), []).append(each)
    for group in alike.values():
        if series is None:
            yield group[0]._replace(records=[row for each in group for row in each.records])
        else:
            yield joined_series(group, series)


def _records_of_list(value: list[Any]) -> list[Record]:
    """Return the objects in a JSON list.

    If the list contains rows, and the first row contains names, the rows are converted to objects.
    """
    if value and all(isinstance(item, dict) for item in value):
        return value if any(True for item in value for _ in _flatten(item)) else []
    rows = [item for item in value if isinstance(item, list)]
    if len(rows) > 1 and len(rows) == len(value) and all(isinstance(name, str) for name in rows[0]):
        return [dict(zip(rows[0], row, strict=False)) for row in rows[1:]]
    return []


def _records_of_columns(value: Record) -> list[Record]:
    """Return the rows of a table that is not a list of objects.

    Its object contains one list for each column, or a list of rows and a list with the columns'
    names.
    """
    columns = {
        name: cells
        for name, cells in value.items()
        if isinstance(cells, list) and cells and not isinstance(cells[0], dict | list)
    }
    for rows in value.values():
        if isinstance(rows, list) and rows and isinstance(rows[0], list):
            for names in columns.values():
                if isinstance(names[0], str) and len(names) == len(rows[0]):
                    return [dict(zip(names, row, strict=False)) for row in rows]

    if len(columns) < 2 or len({len(cells) for cells in columns.values()}) > 1:
        return []
    common = {name: item for name, item in value.items() if not isinstance(item, dict | list)}
    table = zip(*columns.values(), strict=True)
    return [common | dict(zip(columns, row, strict=True)) for row in table]


def _field_names(records: Iterable[Record]) -> list[str]:
    return list(dict.fromkeys(name for record in records for name, _ in _flatten(record)))


def _without_replaced_cdrs(records: list[Record]) -> list[Record]:
    """Return OCPI's CDRs, without credit CDRs and replaced ones.

    A session with a complete refund still counts, because it has taken place, but costs nothing.
    """
    credited = {record.get("credit_reference_id") for record in records if record.get("credit")}
    if not credited:
        return records
    invoices = [record for record in records if not record.get("credit")]
    valid = {_session_of(record) for record in invoices if record.get("id") not in credited}
    return [
        _without_costs(record) if record.get("id") in credited else record
        for record in invoices
        if record.get("id") not in credited or _session_of(record) not in valid
    ]


def _session_of(cdr: Record) -> str:
    """Return what identifies the session of a CDR, whose `session_id` is optional."""
    return str(cdr.get("session_id") or (cdr.get("start_date_time"), cdr.get("cdr_location")))


def _without_costs(cdr: Record) -> Record:
    """Return a CDR in which all costs are 0, in whichever form they are given."""

    def zeroed(cost: object) -> object:
        if isinstance(cost, dict):
            return {name: [] if isinstance(part, list) else 0 for name, part in cost.items()}
        return 0

    return {name: zeroed(value) if name.endswith("_cost") else value for name, value in cdr.items()}


def _parse_lines(text: str) -> list[Record] | None:
    """Return the objects of a text that has one JSON object in each line."""
    try:
        return [msgspec.json.decode(line, type=Record) for line in text.splitlines() if line]
    except (msgspec.DecodeError, RecursionError):
        return None


def _parse_with_nan(text: str) -> Any:  # noqa: ANN401
    """Parse a document with `NaN`, which is not valid JSON but which Python writes."""
    try:
        return json.loads(text)
    except (ValueError, RecursionError):
        return None


def _flatten(value: Record, path: str = "") -> Iterator[tuple[str, str]]:
    """Yield the simple values of an object with their names."""
    if "before_taxes" in value and (total := _price_with_taxes(value)) is not None:
        yield f"{path}incl taxes", plain_number(total)
    for key, inner in value.items():
        if isinstance(inner, dict):
            yield from _flatten(inner, f"{path}{key} ")
        elif isinstance(inner, int | float) and not isinstance(inner, bool):
            yield path + key, plain_number(inner)
        elif inner is not None and (key == USER_INPUTS or not isinstance(inner, list)):
            yield path + key, str(inner)


def _price_with_taxes(price: Record) -> float | None:
    """Return an OCPI 2.3.0 price with its taxes, which OCPI lists separately."""
    taxes = price.get("taxes") or []
    parts = [
        price["before_taxes"],
        *(tax.get("amount") for tax in taxes if isinstance(tax, dict)),
    ]
    return sum(parts) if all(isinstance(part, int | float) for part in parts) else None
