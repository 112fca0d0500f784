"""Converts files, rows and DataFrames to the tables of text that the one reader takes."""

import gzip
import io
import os
import zlib
from codecs import BOM_UTF8
from collections.abc import Iterable, Iterator, Mapping, Sized
from importlib import import_module
from importlib.util import find_spec
from itertools import chain, islice
from pathlib import Path
from typing import Any, TypeGuard

import numpy as np

from ledger_core import InputError
from tangleway.basics.script_limits import (
    ITERATOR_ROWS_MAX,
    TABLE_ROWS_MAX,
    refusing_excess,
)
from tangleway.basics.user_files import TABLE_BYTES_MAX, read_file, unpacked
from tangleway.table_readers import (
    WORKBOOKS,
    TextTable,
    cell_text,
    number_of,
    plain_number,
    table_text,
)

PARQUET = b"PAR1"
"""The first bytes of that format."""

START_BYTES = 4_096
"""How much of a file shows its format."""

_EMPTY = frozenset({"nan", "NaT", "<NA>", "None"})
"""The texts of missing values in Python, NumPy and pandas."""

Column = tuple[object, list[Any]]
"""A column's name, and its cells."""


def is_file(value: object) -> TypeGuard[str | os.PathLike[str]]:
    return isinstance(value, str | os.PathLike)


def is_table(value: object) -> bool:
    """Return whether a value is a file, a DataFrame or a list of dicts."""
    if isinstance(value, list | tuple):
        return bool(value) and isinstance(value[0], Mapping)
    if isinstance(value, str):
        return number_of(value) is None
    return is_file(value) or hasattr(value, "columns")


def table_of(given: Any, what: str) -> str | TextTable:  # noqa: ANN401 (any library's table)
    """Return a file's text, or the table of a DataFrame or of dicts.

    Args:
        what: The argument's name, for error messages.
    """
    with refusing_excess(what):
        return _file_table(given) if is_file(given) else _object_table(given, what)


def _object_table(given: Any, what: str) -> TextTable:  # noqa: ANN401 (any library's table)
    if isinstance(given, Sized):
        _check_rows(len(given), what)
    if hasattr(given, "to_dicts"):  # Polars
        return text_table(given.to_dict(as_series=False).items())
    if hasattr(given, "to_pydict"):  # Arrow
        return text_table(given.to_pydict().items())
    if hasattr(given, "columns") and hasattr(given, "items"):  # pandas
        return text_table(_pandas_columns(given))
    if isinstance(given, Iterable) and not isinstance(given, Mapping | bytes):
        rows = list(given if isinstance(given, Sized) else islice(given, ITERATOR_ROWS_MAX + 1))
        if len(rows) > ITERATOR_ROWS_MAX and not isinstance(given, Sized):
            raise InputError(f"{what} does not end after {ITERATOR_ROWS_MAX:,} rows: give a list")
        if not rows:
            raise InputError(f"{what} has no rows: give at least one")
        if any(issubclass(kind, Mapping) for kind in set(map(type, rows))):
            return text_table(_columns_of(rows))
    raise InputError(f"{what} must be a file, a list of dicts or a DataFrame")


def row_labels(given: Any) -> list[Any] | None:  # noqa: ANN401 (any library's table)
    """Return the labels in a DataFrame's index; None for other tables."""
    return list(given.index) if hasattr(given, "columns") and hasattr(given, "index") else None


def text_table(columns: Iterable[Column]) -> TextTable:
    """Return columns of any values as a table of text."""
    flat = list(_without_nesting(columns))
    rows = list(zip(*(_texts(cells) for _, cells in flat), strict=True))
    zones = {at: zone for at, (_, cells) in enumerate(flat) if (zone := _zone_of(cells))}
    return TextTable([str(name) for name, _ in flat], rows.__iter__, zones=zones)


def _check_rows(count: int, what: object) -> None:
    if count > TABLE_ROWS_MAX:
        raise InputError(f"{what} has more than {TABLE_ROWS_MAX:,} rows: split it by site or year")


def _file_table(file: str | os.PathLike[str]) -> str | TextTable:
    try:
        content = unpacked(read_file(Path(file).expanduser(), TABLE_BYTES_MAX))
    except (gzip.BadGzipFile, EOFError, zlib.error) as error:
        raise InputError(f"{file} is damaged or cut off ({error}): get it again") from error
    except OSError as error:
        raise InputError(f"cannot read {file}: {error.strerror}") from error
    if row_end := _row_end(content[:START_BYTES]):
        _check_rows(content.count(row_end) - 1, file)  # One is the heading.
    if content.startswith(PARQUET):
        return table_of(_parquet_table(content, file), os.fspath(file))
    return table_text(content, name=os.fspath(file))


def _row_end(beginning: bytes) -> bytes:
    """Return the byte that ends each row of a file; none if its format has none."""
    first = beginning.removeprefix(BOM_UTF8).lstrip()[:1]
    if first == b"<" or beginning.startswith((PARQUET, *WORKBOOKS)):
        return b""
    return b"}" if first in {b"[", b"{"} else b"\n"


def _parquet_table(content: bytes, file: object) -> object:
    if find_spec("polars"):
        read = import_module("polars").read_parquet
    elif find_spec("pyarrow"):
        read = import_module("pyarrow.parquet").read_table
    elif find_spec("fastparquet"):
        read = import_module("pandas").read_parquet
    else:
        raise InputError(f"{file} is a Parquet file: install polars or pyarrow, or save it as CSV")
    try:
        return read(io.BytesIO(content))
    except Exception as error:  # Each library has errors of its own.
        raise InputError(f"{file} is a damaged Parquet file ({error}): get it again") from error


def _pandas_columns(frame: Any) -> Iterator[Column]:  # noqa: ANN401 (pandas is optional)
    """Yield the columns, and those levels of the index that have a name or times."""
    for level, name in enumerate(frame.index.names):
        values = frame.index.get_level_values(level)
        if name not in frame.columns and (name is not None or values.dtype.kind == "M"):
            yield name or "time", values.tolist()
    for name, values in frame.items():
        yield name, values.tolist()


def _columns_of(rows: Iterable[object]) -> Iterator[Column]:
    """Yield a column for each key. A row that is no dict stays, so that it is accounted for."""
    dicts = [row if type(row) is dict or isinstance(row, Mapping) else {"": "?"} for row in rows]
    for name in dict.fromkeys(chain.from_iterable(dicts)):
        yield name, [row.get(name) for row in dicts]


def _without_nesting(columns: Iterable[Column]) -> Iterator[Column]:
    """Replace a column of dicts with a column for each of their keys, as for JSON."""
    for name, cells in columns:
        if dict not in set(map(type, cells)):
            yield name, cells
            continue
        others = [None if isinstance(cell, dict) else cell for cell in cells]
        if any(map(_text, others)):
            yield name, others
        inner = _columns_of(cell if isinstance(cell, dict) else {} for cell in cells)
        yield from _without_nesting((f"{name} {key}", values) for key, values in inner)


def _texts(cells: list[Any]) -> list[str]:
    kinds = set(map(type, cells))
    if kinds <= {str}:
        return cells
    if kinds <= {float, int}:  # Numbers often repeat, and are slow to write.
        texts = {number: plain_number(number) for number in set(cells)}
        return ["" if (text := texts[number]) == "nan" else text for number in cells]
    return list(map(_text, cells))


def _text(value: object) -> str:
    if isinstance(value, str):
        return value
    if isinstance(value, float):
        return "" if value != value else plain_number(float(value))
    if isinstance(value, np.datetime64):
        value = value.astype("M8[us]").item()
    text = str(value)
    if isinstance(value, np.floating) and text not in _EMPTY:
        return plain_number(float(text))
    return "" if text in _EMPTY else cell_text(value)


def _zone_of(cells: list[Any]) -> str:
    """Return the name of the time zone of a column's times; empty unless they have exactly one."""
    if not any(hasattr(kind, "tzinfo") for kind in set(map(type, cells))):
        return ""
    zones = (zone for cell in cells if (zone := getattr(cell, "tzinfo", None)))
    # The first attribute is zoneinfo's, and the second pytz's.
    names = {getattr(zone, "key", None) or getattr(zone, "zone", None) for zone in zones}
    return str(names.pop() or "") if len(names) == 1 else ""
