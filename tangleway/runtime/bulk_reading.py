"""Reads tens of thousands of small rows from SQLite in one step.

`sqlite3` releases the interpreter's lock for each row. While another thread is busy, taking it back
costs more than the query.
"""

import sqlite3
from typing import Any, TypeVar

import msgspec
from sqlalchemy import Connection, Select, func

_Row = TypeVar("_Row")


def rows_at_once(connection: Connection, query: Select[Any], row: type[_Row]) -> list[_Row]:
    """Return the rows of a query of texts and numbers, in no certain order.

    Args:
        row: A type of tuple with one item for each column.

    Raises:
        msgspec.MsgspecError: A row is damaged.
    """
    as_json = func.json_group_array(func.json_array(*query.selected_columns))
    found = connection.execute(query.with_only_columns(as_json)).scalar_one()
    return msgspec.json.decode(found, type=list[row])  # type: ignore[valid-type]


def sqlite_of(connection: Connection) -> sqlite3.Connection:
    """Return SQLite's own connection behind one of SQLAlchemy."""
    file = connection.connection.driver_connection
    assert isinstance(file, sqlite3.Connection), "journals and books are in SQLite"
    return file
