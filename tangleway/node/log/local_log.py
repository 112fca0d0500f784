"""A local log: a SQLite database with one row for each batch, written to the disk at each commit.

Tables, connections and reading use SQLAlchemy. Only the insert of a batch is time-critical:
SQLAlchemy compiles it, and the database driver executes it directly. Otherwise SQLAlchemy would
take a tenth of the millisecond that a single transfer needs (measured between batches, with cold
caches:
0.36 ms with SQLAlchemy Core, 0.32 ms with `exec_driver_sql`, 0.26 ms with the driver, of which the
disk takes 0.2 ms).

`append` deliberately blocks the caller until the batch is on the disk. The node has nothing else to
do until then, and new requests wait in the sockets and form the next batch. Passing the write to a
thread would take longer than most writes.

A separate thread copies the write-ahead log into the database. Without this thread, SQLite would
copy during a transaction, which then takes 6 to 30 ms for 16 MiB. Copying needs no lock that
writing needs, so the thread copies more often, in smaller parts. SQLite reuses the write-ahead log
only when all of it is copied, but new transactions arrive while the thread copies. The writer
copies these itself, between two transactions, in a millisecond.
"""

import shutil
import sqlite3
import threading
from asyncio import sleep
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from pathlib import Path

from sqlalchemy import insert
from sqlalchemy.exc import DBAPIError, OperationalError

from tangleway.basics.commands import command_line
from tangleway.node.errors import LogDamagedError, LogWriteError
from tangleway.node.log.database_log import DatabaseLog
from tangleway.node.log.port import LogEntry
from tangleway.node.store import BATCH, PAYLOAD, DatabasePurpose, keep_log_room, open_database

COPIED_FROM_BYTES = 4 * 1_024 * 1_024
"""Size at which the write-ahead log is copied into the database. With a smaller size, the disk is
synced too often. With a larger size, a commit takes longer (0.19 instead of 0.13 ms with 16 MiB,
measured with batches of eight). [bytes]"""

REST_MAX = 1_024 * 1_024
"""Largest remainder of the write-ahead log that the writer itself copies into the database, between
two transactions; a separate thread copies larger ones. [bytes]"""

COMMIT_BYTES = 8_192
"""Size that each transaction adds to the write-ahead log, in addition to its content: about two
pages. [bytes]"""

_COPY = "PRAGMA wal_checkpoint(PASSIVE)"


class WrittenAhead:
    """Copies the write-ahead log into the database when it has become large enough.

    Errors are ignored, because no data is lost: the write-ahead log is on disk, and is copied
    later, if necessary by SQLite itself (`tangleway.node.store.database`). If the disk is full or
    faulty, the next transaction reports an error.

    Args:
        path: The database file.
    """

    def __init__(self, path: Path, writer: sqlite3.Connection) -> None:
        self._path = path
        self._writer = writer
        self._ahead_bytes = 0
        self._copying: threading.Thread | None = None

    def add_transaction(self, content_bytes: int) -> None:
        """Count a committed transaction; copy the write-ahead log to the database if it is large.

        Args:
            content_bytes: The approximate size of its content. [bytes]
        """
        self._ahead_bytes += content_bytes + COMMIT_BYTES
        if self._copying is None:
            if self._ahead_bytes >= COPIED_FROM_BYTES:
                self._start_copying()
        elif not self._copying.is_alive():
            if self._ahead_bytes > REST_MAX:
                self._start_copying()
            else:
                self._copy_rest()

    def close(self) -> None:
        """Wait for the thread."""
        if self._copying is not None:
            self._copying.join()

    def _start_copying(self) -> None:
        """Start a thread that copies the write-ahead log; count the bytes written after that."""
        self._ahead_bytes = 0
        self._copying = threading.Thread(target=self._copy, name="written-ahead", daemon=True)
        self._copying.start()

    def _copy(self) -> None:
        with suppress(sqlite3.Error), closing(sqlite3.connect(self._path)) as connection:
            connection.execute(_COPY).fetchall()

    def _copy_rest(self) -> None:
        self._ahead_bytes = 0
        self._copying = None
        with suppress(sqlite3.Error):
            self._writer.execute(_COPY).fetchall()


PAGES_AT_ONCE = 4_096
"""Maximum number of free pages removed in one transaction: 16 MiB, about 10 ms."""

STEP_SHARE = 8
"""Divisor for the part of the free disk space that one such transaction may use."""

OPENING_BYTES = 128 * 1_024
"""With less free space than this, SQLite may be unable to create the files beside a log. [bytes]"""

INCREMENTAL = 2
"""SQLite's code for incremental vacuum: free pages can be removed without rewriting the whole
file."""


class LocalLog(DatabaseLog):
    """A log in a SQLite database.

    Args:
        path: The database file, which is created if necessary; its folder must exist.

    Raises:
        LogWriteError: The file cannot be opened for writing.
        LogDamagedError: The file is not such a database, or is damaged.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        try:
            database = open_database(path, DatabasePurpose.LOG)
        except DBAPIError as error:
            raise self._opening_error(error) from error
        super().__init__(database)
        self._writer = database.engine.connect()
        driver: object = self._writer.connection.dbapi_connection
        assert isinstance(driver, sqlite3.Connection), "this log is for SQLite"
        self._driver = driver
        self._written_ahead = WrittenAhead(path, driver)
        dialect = database.engine.dialect
        self._insert_batch = str(insert(BATCH).compile(dialect=dialect))
        self._insert_payload = str(insert(PAYLOAD).compile(dialect=dialect))
        self.check_file: Callable[[], None] = lambda: None
        """Raises a `FileReplacedError` if the open file is no longer at its path."""

    @property
    def connection(self) -> sqlite3.Connection:
        """The connection that writes to the database. Callers can use it to set limits."""
        return self._driver

    def disk_bytes(self) -> int:
        """Return the log's size on disk, including the write-ahead log. [bytes]"""
        files = self._path.parent.glob(f"{self._path.name}*")
        return sum(path.stat().st_size for path in files)

    def close(self) -> None:
        self._written_ahead.close()
        self._writer.close()
        super().close()

    def _write(self, chained: Sequence[tuple[LogEntry, bytes]]) -> None:
        try:
            for entry, digest in chained:
                row = (entry.first, entry.at_us, entry.count, digest, entry.records)
                self._driver.execute(self._insert_batch, row)
                if entry.payloads:
                    self._driver.executemany(self._insert_payload, entry.payloads)
            self._driver.commit()
            self.check_file()
            self._written_ahead.add_transaction(sum(_size_of(entry) for entry, _ in chained))
        except sqlite3.Error as error:
            raise self._writing_error(error) from error

    async def _free_space(self, dropped_bytes: int) -> None:
        """Remove free pages from the file, in small steps.

        A file of an earlier release may not support this, and is rewritten once first.
        """
        self._check_writable()
        try:
            if self._pragma("freelist_count") and self._pragma("auto_vacuum") != INCREMENTAL:
                self._driver.execute("VACUUM")
            while self._pragma("freelist_count"):
                pages = self._pages_to_move()
                # Each step of the statement frees one page; only a script executes all steps.
                self._driver.executescript(f"PRAGMA incremental_vacuum({pages})")
                if pages < PAGES_AT_ONCE:
                    self._cut_written_ahead()
                await sleep(0)
            self._cut_written_ahead()
            keep_log_room(self._path)
        except sqlite3.Error as error:
            raise self._writing_error(error) from error

    def _pages_to_move(self) -> int:
        """Return how many free pages a step may remove: their replacements need disk space."""
        free_pages = shutil.disk_usage(self._path.parent).free // DatabasePurpose.LOG.page_size
        return max(1, min(PAGES_AT_ONCE, free_pages // STEP_SHARE))

    def _cut_written_ahead(self) -> None:
        """Copy the write-ahead log into the file, and shorten it as much as its readers allow."""
        waits_ms = self._pragma("busy_timeout")
        self._pragma("busy_timeout = 0")  # do not wait for readers
        self._driver.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()
        self._pragma(f"busy_timeout = {waits_ms}")

    def _pragma(self, text: str) -> int:
        """Return the number from an SQLite pragma."""
        return int(self._driver.execute(f"PRAGMA {text}").fetchone()[0])

    def _opening_error(self, error: DBAPIError) -> LogWriteError | LogDamagedError:
        if isinstance(error, OperationalError) and _is_disk_full(self._path.parent):
            return LogWriteError(
                f"{self._path} cannot be opened, because the disk is full: free some space, or run"
                f" `{command_line('ledger', 'prune', self._path.parent)}`."
            )
        if isinstance(error, OperationalError):
            return LogWriteError(
                f"{self._path} cannot be opened ({error.orig}); make it writable for this user."
            )
        return LogDamagedError(
            f"{self._path} is not a ledger's log ({error.orig}); restore the file from a copy."
        )


def _size_of(entry: LogEntry) -> int:
    """Return the size of an entry's records and payloads. [bytes]"""
    return len(entry.records) + sum(len(payload) for _, payload in entry.payloads)


def _is_disk_full(folder: Path) -> bool:
    try:
        return shutil.disk_usage(folder).free < OPENING_BYTES
    except OSError:
        return False
