"""The formats of a book of receipts, and the step between them. No document changes in it.

| format | what it has changed                                                         |
|-------:|-----------------------------------------------------------------------------|
|      0 | Releases up to 0.12.0 have added tables and columns without a number.       |
|      1 | All of them exist, and each document has its running number in `number`.    |
"""

import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager

BOOK_FORMAT = 1

TABLES = {
    "series": "prefix VARCHAR NOT NULL PRIMARY KEY, since_us INTEGER NOT NULL",
    "tax_period": "since_us INTEGER NOT NULL PRIMARY KEY, taxes VARCHAR NOT NULL",
}
"""The tables that have come with series, and their columns."""

LATER_TEXTS = ("vehicle_class", "provider_id", "reason", "amends")
"""The columns of `document` that have come after those."""


def book_format(file: sqlite3.Connection) -> int:
    """Return a book's format number; a book without documents has nothing to convert."""
    number = int(file.execute("PRAGMA user_version").fetchone()[0])
    return number if number or _columns(file, "document") else BOOK_FORMAT


def allow_series(file: sqlite3.Connection) -> None:
    """Add what a new series needs, but keep the format: each release still reads the book."""
    if _columns(file, "series"):
        return
    file.execute("ALTER TABLE document ADD series VARCHAR NOT NULL DEFAULT ''")
    file.execute("ALTER TABLE document ADD number INTEGER")
    file.execute("ALTER TABLE document ADD member VARCHAR")
    file.execute("CREATE INDEX by_number ON document (series, number)")
    for table, columns in TABLES.items():
        file.execute(f"CREATE TABLE {table} ({columns})")


def convert_book(file: sqlite3.Connection) -> None:
    """Convert a book in the caller's transaction; this may be repeated until `mark_converted`."""
    allow_series(file)
    present = _columns(file, "document")
    for name in (each for each in LATER_TEXTS if each not in present):
        file.execute(f"ALTER TABLE document ADD {name} VARCHAR")
    file.execute("CREATE INDEX IF NOT EXISTS ix_document_amends ON document (amends)")
    file.execute("UPDATE document SET number = running_number WHERE number IS NULL")


def mark_converted(file: sqlite3.Connection) -> None:
    """Give a converted book its format number, when a program of this release starts with it.

    Until then, 0.2.0 may still be running or be started again, and add documents without `number`.
    """
    file.execute(f"PRAGMA user_version = {BOOK_FORMAT}")


@contextmanager
def shown_converted_book(file: sqlite3.Connection) -> Iterator[None]:
    """Let a connection see a book's documents in today's format during a block, through a view."""
    present = _columns(file, "document")
    values = {"series": "''", **dict.fromkeys(("member", *LATER_TEXTS), "NULL")}
    values |= {name: f'"{name}"' for name in present}
    values["number"] = f"coalesce({values.get('number', 'NULL')}, running_number)"
    columns = ", ".join(f'{value} AS "{name}"' for name, value in values.items())
    file.execute(f"CREATE TEMP VIEW document AS SELECT {columns} FROM main.document")  # noqa: S608 (the file's own columns)
    try:
        yield
    finally:
        file.execute("DROP VIEW temp.document")


def _columns(file: sqlite3.Connection, table: str) -> list[str]:
    return [row[1] for row in file.execute(f"PRAGMA main.table_info({table})")]
