"""The databases of the storage, with their names and the meaning of their errors.

By default, a node has three SQLite files. SQLite allows only one writer at a time for each file, so
this way the log never waits while the look-up indexes are written. On a server
(`tangleway.node.store.postgres_database`), one database contains everything.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from enum import Enum
from pathlib import Path
from sqlite3 import Connection as SqliteConnection
from urllib.parse import quote

from sqlalchemy import URL, Connection, Engine, Table, create_engine, event
from sqlalchemy.exc import DBAPIError, PendingRollbackError
from sqlalchemy.pool import ConnectionPoolEntry

from ledger_core import UnavailableError
from tangleway.node.errors import LogWriteError
from tangleway.node.store.tables import BATCH, BEGINNING, CHECKPOINT, INDEX_PAGE, PAYLOAD

WAL_SIZE_MAX = 16 * 1_024 * 1_024
"""When SQLite's write-ahead log reaches this size, it is copied into the database. If a burst makes
it larger, it is shortened to this size afterwards. [bytes]

With a lower value, the same pages would be copied more often. With a higher value, a batch that has
to copy the log would wait longer; with this value, it waits 25 ms."""

FAILURES = (DBAPIError, PendingRollbackError)
"""Errors that a statement can raise if the database does not execute it or the connection is
lost."""

BUSY_WAIT_MS = 10_000
"""How long a connection waits for another connection's transaction; such a wait only happens with a
failing disk. [ms]"""

_PRIMARY_CODE = 0xFF
"""Bit mask for the part of SQLite's extended error codes that names the kind of error."""

_OUT_OF_REACH = frozenset({3, 5, 6, 7, 8, 9, 14, 23})
"""The numbers of SQLite errors that say nothing about a file's content: PERM, BUSY, LOCKED, NOMEM,
READONLY, INTERRUPT, CANTOPEN, AUTH."""

_MAY_LACK_SPACE = frozenset({10, 13, 14})
"""The numbers of SQLite errors that a full disk causes: IOERR, FULL, CANTOPEN."""


class DatabasePurpose(Enum):
    """What a database is used for.

    The purpose determines the database's tables, and which data may be lost in a crash. Each value
    consists of SQLite's `journal_mode` and `synchronous`, the page size in bytes, and the tables.
    """

    LOG = (("WAL", "FULL"), 4_096, (BATCH, BEGINNING, PAYLOAD))
    """The log: committed data survives any crash."""
    CHECKPOINTS = (("PERSIST", "FULL"), 4_096, (CHECKPOINT,))
    """The checkpoints: signed ones survive any crash, and damaged ones are detected.

    SQLite cannot tell a damaged end of a write-ahead log from an unfinished one, and ignores it: a
    node or validator would forget what it has signed. So checkpoints are written directly into the
    database file."""
    INDEX = (("WAL", "NORMAL"), 8_192, (INDEX_PAGE,))
    """The look-up indexes: consistent after any crash, and rebuilt from the log if they are
    behind."""

    def __init__(
        self, durability: tuple[str, str], page_size: int, tables: tuple[Table, ...]
    ) -> None:
        self.journal, self.synchronous = durability
        self.page_size = page_size
        self.tables = tables


class Database:
    """An open database.

    Args:
        engine: The source of connections.
        place: The database's name in error messages: a path, or a schema of a server.
    """

    def __init__(self, engine: Engine, *, place: str) -> None:
        self.engine = engine
        self.place = place

    @contextmanager
    def writing(self) -> Iterator[Connection]:
        """Yield a connection for one transaction.

        The transaction is committed at the end, or rolled back after an error.
        """
        with self.engine.begin() as connection:
            yield connection

    def reader(self) -> Connection:
        """Return a connection for reading, without transactions; the caller closes it.

        Raises:
            UnavailableError: The database is offline.
            sqlalchemy.exc.DBAPIError: The database cannot be opened.
        """
        connection = self.engine.connect()
        return connection.execution_options(isolation_level="AUTOCOMMIT")

    def lost(self, error: Exception) -> UnavailableError | None:
        """Return the error to raise if the database is offline, or None for any other error."""
        return None

    def part(self, _table: str) -> str:
        """Return which part of the storage an error concerns: a file, or a server's table."""
        return self.place

    def close(self) -> None:
        """Close files and connections."""
        self.engine.dispose()


def let_go(connection: Connection) -> None:
    """Close a connection, even if it was lost."""
    is_held = not (connection.closed or connection.invalidated)
    if is_held and getattr(connection.connection.dbapi_connection, "closed", False):
        connection.invalidate()
    connection.close()


def opened(place: Path | Database, purpose: DatabasePurpose) -> Database:
    """Return a database that is already open, or open a SQLite file.

    Args:
        place: The open database, or the file's path.

    Raises:
        sqlalchemy.exc.DBAPIError: The file cannot be opened, or is not a database.
    """
    return place if isinstance(place, Database) else open_database(place, purpose)


def reason(error: object) -> object:
    """Return the driver's message, without the text that SQLAlchemy adds."""
    return error.orig if isinstance(error, DBAPIError) else error


def disk_error(place: object, error: object) -> LogWriteError | None:
    """Return the error to raise if SQLite may have failed for lack of space, which is no damage."""
    code: int = getattr(reason(error), "sqlite_errorcode", 0)
    if code & _PRIMARY_CODE not in _MAY_LACK_SPACE:
        return None
    return LogWriteError(
        f"{place} cannot be used ({reason(error)}): free some space or repair the disk, then start"
        " again."
    )


def open_database(path: Path, purpose: DatabasePurpose) -> Database:
    """Open a SQLite file, and create its tables if necessary.

    Args:
        path: The SQLite file; its folder must exist.

    Raises:
        sqlalchemy.exc.DBAPIError: The file cannot be opened, or is not a database.
    """
    engine = create_engine(f"sqlite:///{path}")

    @event.listens_for(engine, "connect")
    def prepare(connection: SqliteConnection, _entry: ConnectionPoolEntry) -> None:
        for pragma in (
            f"page_size = {purpose.page_size}",
            # Frees the space of pruned pages; costs nothing in a new file.
            "auto_vacuum = INCREMENTAL",
            # Some builds overwrite deleted pages, which needs as much space as they free.
            "secure_delete = FAST",
            f"journal_mode = {purpose.journal}",
            f"synchronous = {purpose.synchronous}",
            "fullfsync = ON",  # Without it, macOS leaves a commit in the disk's cache.
            f"wal_autocheckpoint = {WAL_SIZE_MAX // purpose.page_size}",
            f"journal_size_limit = {WAL_SIZE_MAX}",
            f"busy_timeout = {BUSY_WAIT_MS}",
        ):
            connection.execute(f"PRAGMA {pragma}").close()

    try:
        for table in purpose.tables:
            table.create(engine, checkfirst=True)
    except BaseException:
        engine.dispose()
        raise
    return Database(engine, place=str(path))


class ReadOnlyDatabase(Database):
    """Reads a SQLite file that another process writes.

    Args:
        path: The file. It is only opened when something is read.
    """

    def __init__(self, path: Path) -> None:
        written_ahead = path.with_name(f"{path.name}-wal")
        # Without write access, SQLite can only read the file if it assumes that nobody writes it.
        is_sealed = not os.access(path.parent, os.W_OK) and not _file_size(written_ahead)
        query = {"mode": "ro", "uri": "true", **({"immutable": "1"} if is_sealed else {})}
        name = f"file:{quote(str(path.absolute()))}"
        engine = create_engine(URL.create("sqlite", database=name, query=query))

        @event.listens_for(engine, "connect")
        def prepare(connection: SqliteConnection, _entry: ConnectionPoolEntry) -> None:
            for pragma in (f"busy_timeout = {BUSY_WAIT_MS}", "trusted_schema = OFF"):
                connection.execute(f"PRAGMA {pragma}").close()

        super().__init__(engine, place=str(path))

    def lost(self, error: Exception) -> UnavailableError | None:
        """Return the error to raise if the file cannot be accessed; None for all other errors."""
        code: int = getattr(reason(error), "sqlite_errorcode", 0)
        if code & _PRIMARY_CODE not in _OUT_OF_REACH:
            return None
        return LogWriteError(
            f"{self.place} cannot be opened ({reason(error)}); make the directory accessible to "
            "this user, or copy it elsewhere."
        )


def _file_size(path: Path) -> int:
    return path.stat().st_size if path.exists() else 0
