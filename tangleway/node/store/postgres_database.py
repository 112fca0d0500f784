"""A schema of a PostgreSQL server, used as the database of exactly one node.

The node's session locks the schema until it ends, so a second node cannot write there. A standby
node waits for this lock, and ends the session of an active node that is frozen (`take_lock`).

All tables are created together. If one is missing later, that is an error, and it is not created
again. The exception is the index, which can be rebuilt from the log.

The node writes through the same session that holds the lock. If that session ends, the node exits,
because another node may have taken the lock and written meanwhile. A lock that expires after a set
time (a lease) would only be safe if the machines' clocks agreed.
"""

import os
import socket
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from hashlib import sha256
from typing import TYPE_CHECKING, cast

from sqlalchemy import Connection, Engine, text
from sqlalchemy.exc import DBAPIError, PendingRollbackError
from sqlalchemy.schema import CreateSchema

from tangleway.node.boot import boot_id
from tangleway.node.errors import (
    DataInUseError,
    LogDamagedError,
    StoreUnavailableError,
)
from tangleway.node.store.database import FAILURES, Database, let_go, reason
from tangleway.node.store.postgres_lag import FOR_REPLICA, LagWatch
from tangleway.node.store.store_url import PATRONI_ADVICE, StoreAddress
from tangleway.node.store.tables import BATCH, BEGINNING, CHECKPOINT, INDEX_PAGE, PAYLOAD

if TYPE_CHECKING:
    import psycopg

LOCK_WAIT = "2s"
"""How long to wait for the lock on the schema. If a node was killed, the server may need this long
to notice it and to release the lock."""

LOOK_AGAIN_S = 0.1
"""Interval at which a standby node reads new data, and checks whether the active node has released
the database schema. [s]"""

NAME_MAX = 63
"""Maximum length of the name of a database session; PostgreSQL cuts off the rest. [characters]"""

LOCK_NOT_AVAILABLE = "55P03"
"""PostgreSQL's code for a lock that another session has."""

SILENT_S = 5
"""How long an active node may send no query before it counts as frozen: five times the usual
interval between two queries. [s]"""

SERVES = "tangleway serves"
"""The session name of a node that answers requests, and so queries the server every second. A node
that is still opening its ledger has another name, because it may be silent for longer."""

_HELD = (
    "FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE locktype = 'advisory' AND granted "
    "AND classid::bigint = :high AND objid::bigint = :low AND objsubid = 1 "
    "AND pg_locks.database = (SELECT oid FROM pg_database WHERE datname = current_database())"
)
"""The end of a query for the session that has a schema's lock; `_lock_parts` gives its values."""

HOLDER = text(f"SELECT application_name, host(client_addr) AS address, wait_event {_HELD}")
"""Query for the name and address of the session that has a schema's lock, and what it waits for."""

_END_SILENT = text(
    f"SELECT pg_terminate_backend(pid) {_HELD} AND wait_event_type = 'Client' "
    f"AND application_name LIKE '{SERVES}%' "
    "AND state_change < clock_timestamp() - make_interval(secs => :silent_s)"
)
"""Ends the session of a serving node for which the server waits, also within a transaction."""

_END_HOLDER = text(f"SELECT pg_terminate_backend(pid) {_HELD}")


def lock(session: Connection, schema: str, *, place: str) -> None:
    """Lock a schema for a session until it ends.

    Args:
        session: A connection without transactions.
        place: The schema's name in error messages.

    Raises:
        DataInUseError: Another session has the lock; the message says which.
        sqlalchemy.exc.DBAPIError: The server cannot be queried.
    """
    key = _lock_key(schema)
    session.execute(text(f"SET lock_timeout TO '{LOCK_WAIT}'"))
    try:
        session.execute(text("SELECT pg_advisory_lock(:key)"), {"key": key})
    except DBAPIError as error:
        if getattr(error.orig, "sqlstate", None) != LOCK_NOT_AVAILABLE:
            raise
        raise DataInUseError(
            f"{place} is used by another node ({_describe_holder(session, key)}); "
            "stop that one or name another schema."
        ) from error
    session.execute(text("SET lock_timeout TO 0"))


def wait_for_replica(session: Connection) -> None:
    """Wait until all readable data is also on the synchronous replica, if there is one.

    After an interrupted commit, data may exist only on the primary server. Without this wait, a
    node would read it there and report it as saved.

    Raises:
        sqlalchemy.exc.DBAPIError: The server cannot be queried.
    """
    # An empty write: its commit waits for the replica, and so for everything written before it.
    session.execute(text("SELECT pg_logical_emit_message(true, 'tangleway', '')"))


def take_lock(session: Connection, schema: str) -> bool:
    """Lock a schema for a session if no other session has locked it; return whether this succeeded.

    An active node queries the server every second. A node that is silent for longer is frozen,
    perhaps with its machine. Its session is then ended, so that it can no longer write, and a later
    call can lock the schema. The node notices this when it continues.

    Raises:
        sqlalchemy.exc.DBAPIError: The server cannot be queried.
    """
    key = _lock_key(schema)
    if session.execute(text("SELECT pg_try_advisory_lock(:key)"), {"key": key}).scalar():
        return True
    session.execute(_END_SILENT, {**_lock_parts(key), "silent_s": SILENT_S})
    return False


def seize_lock(session: Connection, schema: str) -> None:
    """Take a schema's lock from the nodes, until the session ends.

    Raises:
        sqlalchemy.exc.DBAPIError: The server cannot be queried.
    """
    key = _lock_key(schema)
    # Standby nodes ask only at intervals, so this session is soon the first.
    while not session.execute(text("SELECT pg_try_advisory_lock(:key)"), {"key": key}).scalar():
        session.execute(_END_HOLDER, _lock_parts(key))
    wait_for_replica(session)


def lock_holder(session: Connection, schema: str) -> str:
    """Return the name of the session that has a schema's lock; empty if none has."""
    row = session.execute(HOLDER, _lock_parts(_lock_key(schema))).first()
    return "" if row is None else str(row.application_name)


def serving_name(process_id: int) -> str:
    """Return the session name of a serving node on this machine.

    By this name, a machine knows that its own node serves. Machines from one disk image may have
    the same host name and process ids, so a mark of the machine comes before the end is cut off.
    """
    host = socket.gethostname()
    mark = sha256(f"{boot_id()} {host}".encode()).hexdigest()[:8]
    return f"{SERVES} [{mark}], process {process_id} on {host}"[:NAME_MAX]


def _lock_key(schema: str) -> int:
    digest = sha256(f"tangleway {schema}".encode()).digest()
    return int.from_bytes(digest[:8], "big", signed=True)


def _lock_parts(key: int) -> dict[str, int]:
    """Return a lock's number in the two parts that the server lists."""
    return {"high": (key >> 32) & 0xFFFF_FFFF, "low": key & 0xFFFF_FFFF}


def _describe_holder(session: Connection, key: int) -> str:
    """Return a description of the session that has a lock, if the server reports it."""
    row = session.execute(HOLDER, _lock_parts(key)).first()
    if row is None:
        return "unknown"
    name = row.application_name or "unknown"
    name = f"{name}, {row.address}" if row.address else str(name)
    return f"{name}, waits for a replica that lags" if row.wait_event == FOR_REPLICA else name


TABLES = (BATCH, BEGINNING, PAYLOAD, CHECKPOINT, INDEX_PAGE)
"""All tables of a node."""

KEPT = frozenset({BATCH.name, BEGINNING.name, PAYLOAD.name, CHECKPOINT.name})
"""Names of the tables that cannot be rebuilt from other tables. If one is lost, it must not be
replaced by an empty table."""

WIDE_COLUMNS = {BATCH.name: "records", PAYLOAD.name: "body", INDEX_PAGE.name: "entries"}
"""The columns that PostgreSQL must not compress: their content hardly gets smaller, and parts of
compressed values cannot be read alone."""

_EXISTING = text("SELECT tablename FROM pg_tables WHERE schemaname = :schema")

_SCHEMA = text("SELECT count(*) FROM pg_namespace WHERE nspname = :schema")


def make_tables(session: Connection, schema: str, *, place: str) -> None:
    """Create the schema and its tables if none of them exists.

    Args:
        session: A connection in a transaction, whose search path is the schema.
        place: The schema's name in error messages.

    Raises:
        LogDamagedError: Some tables exist, but others are missing.
    """
    existing = _existing_tables(session, schema)
    missing = sorted(KEPT - existing)
    if existing & KEPT and missing:
        raise LogDamagedError(
            f"{place} has lost the table {missing[0]}; restore the schema from a copy."
        )
    if not session.execute(_SCHEMA, {"schema": schema}).scalar():
        session.execute(CreateSchema(schema))
    for table in TABLES:
        if table.name not in existing:
            table.create(session, checkfirst=False)
            if table.name in WIDE_COLUMNS:
                change = f"ALTER COLUMN {WIDE_COLUMNS[table.name]} SET STORAGE EXTERNAL"
                session.execute(text(f"ALTER TABLE {table.name} {change}"))


def is_complete(session: Connection, schema: str) -> bool:
    """Return whether a schema has all tables that a ledger needs."""
    return _existing_tables(session, schema) >= KEPT


def _existing_tables(session: Connection, schema: str) -> set[str]:
    return set(session.execute(_EXISTING, {"schema": schema}).scalars())


CONNECTION_LOST = ("08", "57P")
"""The first characters of PostgreSQL's error codes for a lost connection or server."""


INTERRUPTED = frozenset({"25P03", "25P04", "40001", "40P01", "57014"})
"""PostgreSQL's codes for statements ended by a user, a time limit or a replica's conflict, which
say nothing about the stored data."""


class PostgresDatabase(Database):
    """A node's database: an open schema on a PostgreSQL server.

    Args:
        engine: The source of connections.

    Raises:
        StoreUnavailableError: The server cannot be reached.
    """

    def __init__(self, engine: Engine, address: StoreAddress) -> None:
        super().__init__(engine, place=address.place)
        self._lag: LagWatch | None = None
        self._has_patroni = address.has_patroni
        # This needs the driver, which is known to be installed once there is an engine.
        from tangleway.node.store.postgres_deadline import limit_calls

        self.deadline = limit_calls(engine)
        """The time limit of all calls."""
        try:
            self.session = super().reader()
        except DBAPIError as error:
            engine.dispose()
            raise self._refused_error(error) from None  # the driver's error contains the password

    def watch(self, *, needs_replica: bool = False) -> None:
        """From now on, cancel every commit that a replica does not confirm in time.

        Args:
            needs_replica: Whether to warn if the server has no synchronous replica.
        """
        self._lag = LagWatch(
            self.engine, self.driver, place=self.place, needs_replica=needs_replica
        )

    def committing(self) -> AbstractContextManager[None]:
        """Return a context manager for a commit, which limits its time once `watch` was called."""
        return nullcontext() if self._lag is None else self._lag.committing()

    @property
    def driver(self) -> "psycopg.Connection[tuple[object, ...]]":
        """The session's psycopg connection, without SQLAlchemy's wrapper."""
        found = self.session.connection.dbapi_connection
        return cast("psycopg.Connection[tuple[object, ...]]", found)

    def reader(self) -> Connection:
        """Return a connection for reading, without transactions.

        Raises:
            StoreUnavailableError: The server is offline.
        """
        try:
            return super().reader()
        except DBAPIError as error:
            # The driver's error contains the password.
            raise self.lost(error) or self._refused_error(error) from None

    def mark_as_serving(self) -> None:
        """Mark the session as one that queries the server every second.

        If it is silent for longer, another node may end it and take over.

        Raises:
            StoreUnavailableError: The server cannot be used.
        """
        name = serving_name(os.getpid())
        with self.reporting_failures():
            self.session.execute(
                text("SELECT set_config('application_name', :name, false)"), {"name": name}
            )

    @contextmanager
    def reporting_failures(self) -> Iterator[None]:
        """Raise `StoreUnavailableError` instead of the driver's errors in a block."""
        try:
            yield
        except FAILURES as error:
            raise self.lost(error) or StoreUnavailableError(
                f"{self.place} cannot be used ({first_line(error)}): repair the server, then start"
                " again."
            ) from error

    @contextmanager
    def writing(self) -> Iterator[Connection]:
        """Yield a session for one transaction; commit it at the end, or undo it after an error."""
        self.session.execute(text("BEGIN"))
        try:
            yield self.session
            with self.committing():
                self.session.execute(text("COMMIT"))
        except BaseException:
            with suppress(*FAILURES):  # a lost session needs no rollback
                self.session.execute(text("ROLLBACK"))
            raise

    def lost(self, error: Exception) -> StoreUnavailableError | None:
        """Return the error to raise if the server is offline, or None for any other error."""
        if getattr(reason(error), "sqlstate", None) in INTERRUPTED:
            return StoreUnavailableError(
                f"{self.place} interrupted the node's last write ({first_line(error)}), which"
                " was not answered yet: end what blocks the tables, then start again."
            )
        if not _means_lost(error):
            return None
        if self._lag is not None and self._lag.trouble:
            return StoreUnavailableError(f"{self.place}: {self._lag.trouble}")
        if self._has_patroni:
            return StoreUnavailableError(
                f"{self.place} is offline ({first_line(error)}): {PATRONI_ADVICE}"
            )
        if self.deadline.missed_s:
            return StoreUnavailableError(
                f"{self.place} has not answered for {self.deadline.missed_s:g} s: restart the"
                " server, promote its replica, or end what blocks the tables; then start again."
            )
        return StoreUnavailableError(
            f"{self.place} is offline ({first_line(error)}), and clients will repeat their"
            " unanswered transactions: start the server, then start again."
        )

    def close(self) -> None:
        """Close all connections, and release the schema."""
        if self._lag is not None:
            self._lag.close()
        let_go(self.session)
        self.engine.dispose()

    def _refused_error(self, error: DBAPIError) -> StoreUnavailableError:
        return StoreUnavailableError(
            f"{self.place} cannot be used ({first_line(error)}): start the server, or correct"
            " `store`. Put its password into PGPASSFILE."
        )

    def part(self, table: str) -> str:
        """Return a table's name for error messages."""
        return f"The table {table} of {self.place}"

    def shared(self) -> Database:
        """Return a view of this database; closing the view leaves the database open for others."""
        return _Shared(self)


class _Shared(Database):
    """A view of a database; closing the view leaves the database open."""

    def __init__(self, owner: PostgresDatabase) -> None:
        super().__init__(owner.engine, place=owner.place)
        self._owner = owner

    def reader(self) -> Connection:
        """Return a connection of the whole database."""
        return self._owner.reader()

    @contextmanager
    def writing(self) -> Iterator[Connection]:
        """Yield the connection of the whole database."""
        with self._owner.writing() as connection:
            yield connection

    def lost(self, error: Exception) -> StoreUnavailableError | None:
        """Return the error that the shared database would raise."""
        return self._owner.lost(error)

    def part(self, table: str) -> str:
        """Return a table's name for error messages."""
        return self._owner.part(table)

    def close(self) -> None:
        """Do nothing, because the database is shared and others still use it."""


def first_line(error: Exception) -> str:
    """Return the first line of the driver's message."""
    return (str(reason(error)).strip() or type(error).__name__).splitlines()[0]


def _means_lost(error: Exception) -> bool:
    """Return whether an error means that the connection was lost."""
    import psycopg

    if isinstance(error, PendingRollbackError):
        return True
    cause = reason(error)
    if not isinstance(cause, psycopg.Error):
        return False
    if cause.sqlstate is not None:
        return cause.sqlstate.startswith(CONNECTION_LOST)
    return isinstance(cause, psycopg.OperationalError | psycopg.InterfaceError)
