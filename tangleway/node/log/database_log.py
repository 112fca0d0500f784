"""The common part of logs in databases: tables, reading and pruning.

Tables, connections and reading use SQLAlchemy, the same for every database. Each log defines what
differs: how a batch is written, how space is freed, and what a database error means.

An *entry* holds the accepted records of one batch, and is one row. Its *header* is its first
position, its length and its digest. Each digest also covers the previous one, so that a changed or
missing row breaks the chain. The *beginning* is the first position that is not pruned, with the
digest before it. Rows before the beginning no longer count, even if they are not deleted yet.
"""

from abc import ABC, abstractmethod
from asyncio import sleep
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from sqlalchemy import (
    BigInteger,
    Connection,
    Executable,
    Integer,
    LargeBinary,
    Row,
    Select,
    bindparam,
    cast,
    delete,
    func,
    insert,
    select,
)
from sqlalchemy.exc import MultipleResultsFound

from ledger_core import ID_SIZE, RECORD_SIZE, TanglewayError
from tangleway.node.errors import LogDamagedError, LogWriteError
from tangleway.node.log.port import FIRST_DIGEST, LogEntry, Stored, chain_digest
from tangleway.node.store import BATCH, BEGINNING, FAILURES, PAYLOAD, Database, let_go, reason

ROWS_AT_ONCE = 16
"""Maximum number of rows read at a time: at most 16 MiB."""

PAYLOADS_AT_ONCE = 512
"""Maximum number of payloads read at a time, or deleted in one transaction: at most 16 MiB."""

UNREADABLE = (*FAILURES, TypeError, ValueError, OverflowError)
"""Errors that reading can raise if the database is offline or contains damaged data."""

BatchRow = Row[tuple[int, int, int, bytes, bytes]]
"""Columns of a batch: position of its first record, time, number of records, digest, and the
records."""


class LogReading(ABC):
    """Reads a log from a database.

    Args:
        database: The database; closed with the log.

    Raises:
        UnavailableError: The database cannot be read now.
        LogDamagedError: The log is damaged.
    """

    def __init__(self, database: Database) -> None:
        self._database = database
        self._place = database.place
        self._first = 0
        self._size = 0
        self._iterator_connections: set[Connection] = set()
        self._reader = database.reader()
        try:
            self.refresh()
        except BaseException:
            LogReading.close(self)  # subclasses have not started yet
            raise

    @property
    def first(self) -> int:
        """Position of the first record that is still stored; the size if there is none."""
        return self._first

    @property
    def size(self) -> int:
        """The number of records in the log, including pruned ones."""
        return self._size

    @property
    def digest(self) -> bytes:
        """The digest of the last entry.

        If there are no entries, the digest with which every log begins.
        """
        return self._digest

    def digest_before(self, position: int) -> bytes | None:
        """Return the digest of the log's hash chain before a given position.

        None if no entry begins there.

        Args:
            position: The beginning of an entry, or the log's end.

        Raises:
            LogDamagedError: The log cannot be read.
        """
        start, digest = self._entry_start(position)
        return digest if start == position else None

    def refresh(self) -> None:
        """Update the size after another process has written to the log.

        Raises:
            LogDamagedError: The log cannot be read.
        """
        self._first, self._first_digest = self._read_beginning()
        self._size, self._digest = self._read_end()

    def entries(self, first: int = 0, *, stop: int | None = None) -> Iterator[LogEntry]:
        """Read entries in order; each is checked against the digest chain.

        Args:
            first: Begin with the entry that contains this position, or with the first stored one.
            stop: End before the first entry that begins at or after this position; None for the
                log's end.

        Raises:
            LogDamagedError: An entry is damaged or missing.
        """
        start, digest = self._entry_start(first)
        query = _ENTRIES_FROM if stop is None else _ENTRIES_BETWEEN
        try:
            with self._connection() as connection:
                rows = connection.execute(query, {"start": start, "stop": stop})
                for row in rows.yield_per(ROWS_AT_ONCE):
                    entry = self._checked_entry(row, start, digest)
                    yield entry
                    start += entry.count
                    digest = row.digest
        except UNREADABLE as error:
            raise self._reading_error(start, error) from error

    def stored(self, position: int) -> Stored | None:
        """Return the record at a given position, None if it does not exist or was pruned.

        Raises:
            LogDamagedError: The log cannot be read.
        """
        if not self._first <= position < self._size:
            return None
        try:
            row = self._reader.execute(_RECORD_AT, {"position": position}).one_or_none()
            if row is None or len(row.record) != RECORD_SIZE:
                return None
            return Stored(position, int(row.at_us), _as_bytes(row.record))
        except UNREADABLE as error:
            raise self._reading_error(position, error) from error

    def payload(self, position: int) -> bytes | None:
        """Return the payload of the record at a given position, or None if there is none.

        Raises:
            LogDamagedError: The log cannot be read.
        """
        if position < self._first:
            return None
        query = select(PAYLOAD.c.body).where(PAYLOAD.c.position == position)
        try:
            body: bytes | None = self._reader.execute(query).scalar_one_or_none()
        except UNREADABLE as error:
            raise self._reading_error(position, error) from error
        return body

    def payloads(self, first: int | None = None) -> Iterator[tuple[int, bytes]]:
        """Read payloads with their records' positions, in rising order, without checks.

        Args:
            first: The first position to read. None reads all payloads, even those with impossible
                positions.

        Raises:
            LogDamagedError: They cannot be read.
        """
        query = select(PAYLOAD.c.position, PAYLOAD.c.body).order_by(PAYLOAD.c.position)
        if first is not None:
            query = query.where(PAYLOAD.c.position >= first)
        position = 0
        try:
            with self._connection() as connection:
                for row in connection.execute(query).yield_per(PAYLOADS_AT_ONCE):
                    position = row.position
                    yield row.position, _as_bytes(row.body)
        except UNREADABLE as error:
            raise self._reading_error(position, error) from error

    def oldest_payload(self) -> int | None:
        """Return the position of the oldest record with a stored payload, None if there is none.

        Raises:
            LogDamagedError: The log cannot be read.
        """
        try:
            oldest: int | None = self._reader.execute(select(func.min(PAYLOAD.c.position))).scalar()
        except UNREADABLE as error:
            raise self._reading_error(self._first, error) from error
        return oldest

    @abstractmethod
    def disk_bytes(self) -> int:
        """Return the log's size on disk, including the write-ahead log. [bytes]"""

    def close(self) -> None:
        """Close files and connections, even if some iterators are not finished."""
        for connection in (*self._iterator_connections, self._reader):
            let_go(connection)
        self._database.close()

    @contextmanager
    def _connection(self) -> Iterator[Connection]:
        """Return a connection for a longer iteration."""
        with self._database.engine.connect() as connection:
            self._iterator_connections.add(connection)
            try:
                yield connection
            finally:
                self._iterator_connections.discard(connection)

    def _reading_error(self, position: int, error: Exception) -> TanglewayError:
        """Return the error for a failed read near a position."""
        return self._database.lost(error) or LogDamagedError(
            f"{self._place} cannot be read near position {position} ({reason(error)}); restore "
            "it from a copy.",
            position=position,
        )

    def _read_beginning(self) -> tuple[int, bytes]:
        """Return the position of the log's first record, and the digest before it."""
        try:
            row = self._reader.execute(select(BEGINNING)).one_or_none()
            if row is None:
                return 0, FIRST_DIGEST
            if not 0 <= row.first < 1 << 63 or len(row.digest) != ID_SIZE:
                raise ValueError("the log's beginning was altered")
        except (*UNREADABLE, MultipleResultsFound) as error:
            raise self._reading_error(0, error) from error
        return row.first, bytes(row.digest)

    def _read_end(self) -> tuple[int, bytes]:
        """Return the log's size and last digest."""
        rows = self._read_headers(_LAST_HEADER)
        if not rows or rows[0].first < self._first:
            return self._first, self._first_digest
        return rows[0].first + rows[0].length, bytes(rows[0].digest)

    def _entry_start(self, position: int) -> tuple[int, bytes]:
        """Return where the entry with a given position begins, and the log's digest there."""
        if position <= self._first:
            return self._first, self._first_digest
        # The last entry that begins at or before the position, and the entry before that one.
        rows = self._read_headers(_TWO_HEADERS_UP_TO, start=self._first, position=position)
        if rows and rows[0].first + rows[0].length <= position:  # the position is after its end
            return rows[0].first + rows[0].length, rows[0].digest
        if len(rows) < 2:  # no entry before this one, whose digest would be needed
            return self._first, self._first_digest
        return rows[0].first, rows[1].digest

    def _read_headers(
        self, query: Select[tuple[int, int, bytes]], **positions: int
    ) -> Sequence[Row[tuple[int, int, bytes]]]:
        """Return first position, length and digest of the entries that a query finds."""
        try:
            rows = self._reader.execute(query, positions).all()
            for row in rows:
                _check_header(row)
        except UNREADABLE as error:
            raise self._reading_error(self._first, error) from error
        return rows

    def _checked_entry(self, row: BatchRow, first: int, before: bytes) -> LogEntry:
        """Return a row as an entry, if it is undamaged."""
        if row.first != first:
            raise LogDamagedError(
                f"{self._place}: the records from position {first} to {row.first - 1} are "
                "missing; restore it from a copy.",
                position=first,
            )

        entry = LogEntry(first=first, at_us=row.at_us, records=_as_bytes(row.records))
        if not isinstance(entry.at_us, int):
            raise TypeError("a time is not a number")

        is_complete = len(entry.records) == row.length * RECORD_SIZE and row.length > 0
        if (
            not is_complete
            or not 0 <= entry.at_us < 1 << 63
            or chain_digest(before, entry) != row.digest
        ):
            raise LogDamagedError(
                f"{self._place}: the batch at position {first} was changed: restore it from a"
                " copy.",
                position=first,
            )
        return entry


def _as_bytes(value: object) -> bytes:
    """Return a value from the database as bytes.

    Numbers are refused, because `bytes(5)` would return five zeros.
    """
    if not isinstance(value, bytes | memoryview):
        raise TypeError(f"a column contains {type(value).__name__} instead of bytes")
    return bytes(value)


def _check_header(row: Row[tuple[int, int, bytes]]) -> None:
    """Check the format of a row that was read without its records.

    Raises:
        ValueError: The row is invalid.
        TypeError: A value has another type.
    """
    if not 0 <= row.first < row.first + row.length < 1 << 63 or len(row.digest) != ID_SIZE:
        raise ValueError("an entry was altered")


# Clients can ask for these queries at any rate. So they are built only once: building takes longer
# than executing them.

_ENTRIES_FROM = select(BATCH).where(BATCH.c.first >= bindparam("start")).order_by(BATCH.c.first)
_ENTRIES_BETWEEN = _ENTRIES_FROM.where(BATCH.c.first < bindparam("stop"))

_HEADERS_LATEST_FIRST = select(BATCH.c.first, BATCH.c.length, BATCH.c.digest).order_by(
    BATCH.c.first.desc()
)
_LAST_HEADER = _HEADERS_LATEST_FIRST.limit(1)
_TWO_HEADERS_UP_TO = _HEADERS_LATEST_FIRST.where(
    BATCH.c.first.between(bindparam("start"), bindparam("position"))
).limit(2)


def _record_query() -> Select[tuple[int, bytes]]:
    """Return the query that reads the time and the bytes of the record at a position."""
    position = bindparam("position", type_=BigInteger)
    offset = cast((position - BATCH.c.first) * RECORD_SIZE + 1, Integer)
    record = func.substr(BATCH.c.records, offset, RECORD_SIZE, type_=LargeBinary)
    query = select(BATCH.c.at_us, record.label("record")).where(BATCH.c.first <= position)
    return query.order_by(BATCH.c.first.desc()).limit(1)


_RECORD_AT = _record_query()


RECORDS_AT_ONCE = 65_536
"""Maximum number of records deleted in one transaction: at most 16 MiB, so that a new batch can
soon be written."""


class DatabaseLog(LogReading):
    """A log in the tables of a database.

    Args:
        database: The database; closed with the log.

    Raises:
        UnavailableError: The database cannot be read now.
        LogDamagedError: The log is damaged.
    """

    def __init__(self, database: Database) -> None:
        super().__init__(database)
        self._is_broken = False

    async def begin(self, first: int, digest: bytes) -> None:
        """Let an empty log begin at a later position; the change is saved when this returns.

        Args:
            first: Position of the next record.
            digest: The chain's digest before it.

        Raises:
            LogWriteError: As for `append`.
        """
        assert self._size == 0, "only an empty log can begin at another position"
        self._save_beginning(first, digest)
        self._size = first
        self._digest = digest

    async def append(self, entry: LogEntry) -> None:
        """Add an entry; it is saved when this returns.

        Args:
            entry: The entry; its first position must be the log's size.

        Raises:
            LogWriteError: The entry could not be written completely. Open the log again to see
                whether the entry was saved; until then, this log accepts no more entries.
        """
        await self.extend([entry])

    async def extend(self, entries: Sequence[LogEntry]) -> None:
        """Add several entries, all or none; they are saved when this returns.

        Args:
            entries: The entries, without gaps; the first begins at the log's size.

        Raises:
            LogWriteError: As for `append`.
        """
        self._check_writable()
        size = self._size
        digest = self._digest
        chained = []
        for entry in entries:
            assert entry.first == size, "entries follow each other without a gap"
            assert entry.count, "an entry has at least one record"
            assert len(entry.records) % RECORD_SIZE == 0, "an entry has no incomplete records"
            digest = chain_digest(digest, entry)
            size += entry.count
            chained.append((entry, digest))
        self._write(chained)
        self._size = size
        self._digest = digest

    async def prune(self, first: int) -> int:
        """Delete the entries that end at or before a given position, with their payloads.

        The new beginning is saved first; from then on, earlier entries do not belong to the log.
        Then they are deleted in small steps, so that batches can be written in between.

        Returns:
            The new beginning of the log, at most the position.

        Raises:
            LogWriteError: As for `append`.
        """
        start, digest = self._entry_start(min(first, self._size))
        if start > self._first:
            self._save_beginning(start, digest)
        await self._delete_pruned()
        return self._first

    async def drop_payloads(self, before: int) -> None:
        """Delete the payloads of all records before a given position, and free their space.

        Raises:
            LogWriteError: As for `append`.
        """
        await self._free_space(await self._delete_payloads(before))

    def check(self) -> None:
        """Check that this process may still write the log; slow checks are left out.

        Raises:
            LogWriteError: The process may not write, so it must not answer requests either.
        """
        self._check_writable()

    @abstractmethod
    def _write(self, chained: Sequence[tuple[LogEntry, bytes]]) -> None:
        """Write entries with their digests and payloads, all or none, durably."""

    @abstractmethod
    async def _free_space(self, dropped_bytes: int) -> None:
        """Return the space of deleted rows to the file system, if that is worthwhile."""

    def _writing_error(self, error: Exception) -> LogWriteError:
        """Return the error for a failed write, and prevent further writes."""
        self._is_broken = True
        message = str(reason(error)).partition("\n")[0]  # hints follow
        return LogWriteError(
            str(self._database.lost(error) or "")
            or f"{self._place} cannot be written ({message}): free some space or repair the disk, "
            "then start the node again."
        )

    def _check_writable(self) -> None:
        """Raise an error if an earlier write has failed, since the log's state is unknown then."""
        if self._is_broken:
            raise LogWriteError(f"{self._place} failed before: restart the node.")

    def _commit(self, *statements: Executable) -> Sequence[int]:
        """Execute statements in one transaction, and wait until it is on disk.

        Return the numbers that the last statement selects.
        """
        self._check_writable()
        numbers: Sequence[int] = ()
        try:
            with self._database.writing() as connection:
                for statement in statements:
                    result = connection.execute(statement)
                    numbers = result.scalars().all() if result.returns_rows else ()
        except FAILURES as error:
            raise self._writing_error(error) from error
        return numbers

    def _save_beginning(self, first: int, digest: bytes) -> None:
        row = {"first": first, "digest": digest}
        self._commit(delete(BEGINNING), insert(BEGINNING).values(row))
        self._first = first
        self._first_digest = digest

    async def _delete_pruned(self) -> None:
        """Delete the entries before the log's beginning, also those left by a crash."""
        dropped_bytes = await self._delete_payloads(self._first)
        oldest = self._oldest_position()
        for position in range(oldest, self._first, RECORDS_AT_ONCE):
            bound = min(position + RECORDS_AT_ONCE, self._first)
            self._commit(delete(BATCH).where(BATCH.c.first < bound))
            await sleep(0)
        await self._free_space(dropped_bytes + max(self._first - oldest, 0) * RECORD_SIZE)

    async def _delete_payloads(self, before: int) -> int:
        """Delete payloads in small steps, and return how many bytes they had. [bytes]"""
        oldest = select(PAYLOAD.c.position).where(PAYLOAD.c.position < before)
        oldest = oldest.order_by(PAYLOAD.c.position).limit(PAYLOADS_AT_ONCE)
        deletion = delete(PAYLOAD).where(PAYLOAD.c.position.in_(oldest))
        dropped_bytes = 0
        while sizes := self._commit(deletion.returning(func.length(PAYLOAD.c.body))):
            dropped_bytes += sum(sizes)
            await sleep(0)
        return dropped_bytes

    def _oldest_position(self) -> int:
        """Return the position of the oldest stored record, even if it already counts as pruned."""
        try:
            oldest = self._reader.execute(select(func.min(BATCH.c.first))).scalar()
        except UNREADABLE as error:
            raise self._reading_error(self._first, error) from error
        return self._first if oldest is None else oldest
