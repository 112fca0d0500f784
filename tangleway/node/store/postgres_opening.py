"""Opens a schema of a PostgreSQL server: for writing, as a standby, or for reading."""

import asyncio
import os
import socket
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from sqlalchemy import Engine, create_engine, event, text
from sqlalchemy.exc import DBAPIError

from tangleway.basics.extra_libraries import import_problem
from tangleway.node.errors import NoLedgerError, StoreError, StoreUnavailableError
from tangleway.node.store.postgres_database import (
    LOOK_AGAIN_S,
    NAME_MAX,
    PostgresDatabase,
    first_line,
    is_complete,
    lock,
    make_tables,
    take_lock,
    wait_for_replica,
)
from tangleway.node.store.postgres_primary import open_any, open_primary
from tangleway.node.store.store_url import StoreAddress

if TYPE_CHECKING:
    import psycopg

CONNECTING = {
    "connect_timeout": "10",
    "keepalives_idle": "10",
    "keepalives_interval": "5",
    "keepalives_count": "3",
    "tcp_user_timeout": "15000",
}
"""Timeouts of libpq: 10 s for connecting, 15 s for a write, 25 s for an idle connection. Values in
the URL have priority. They do not notice a frozen server, see `postgres_deadline`."""

CONNECTING_TO_SEVERAL = CONNECTING | {"connect_timeout": "3"}
"""The same if there are several servers: each search for the primary waits for a frozen one."""

NO_TIME_LIMITS = (
    "SELECT set_config(name, '0', false) FROM pg_settings WHERE name IN ('statement_timeout', "
    "'lock_timeout', 'transaction_timeout', 'idle_session_timeout', "
    "'idle_in_transaction_session_timeout')"
)
"""SQL that removes the time limits which an administrator has set for a role or server, because
they are meant for other programs. Which limits exist depends on the server's version."""

SETTINGS = (
    NO_TIME_LIMITS,
    "SET synchronous_commit TO on",
    "SET client_min_messages TO warning",
    "SET tcp_keepalives_idle TO 10",
    "SET tcp_keepalives_interval TO 5",
    "SET tcp_keepalives_count TO 3",
)
"""SQL for each new connection; it replaces settings of the role and the server. Committed data is
then on disk and on the replica, or the server warns; and the lock of a node whose machine fails
ends within half a minute."""

READING_SETTINGS = (NO_TIME_LIMITS, "SET default_transaction_read_only TO on")
"""The settings of each connection that only reads."""

LACKS_RESOURCES = "53"
"""The first characters of PostgreSQL's error codes for a lack of disk space or memory."""


def open_for_writing(
    address: StoreAddress, *, note: Path | None = None, promoted: Callable[[], None] = lambda: None
) -> PostgresDatabase:
    """Open a schema for one node, and create its tables if necessary.

    Args:
        note: The file that says which server was the last primary.
        promoted: Called before a new primary is saved in that file, since the new server may lack
            the latest data.

    Raises:
        StoreUnavailableError: The server cannot be reached, or the driver is not installed.
        StoreError: The server could lose committed data, or does not allow creating tables.
        DataInUseError: Another node uses the schema.
    """
    database = open_primary(address, _connector(address, SETTINGS), note=note, promoted=promoted)
    try:
        database.watch(needs_replica=len(address.by_server()) > 1)
        _check_durable(database)
        lock(database.session, address.schema, place=database.place)
        with database.committing():
            wait_for_replica(database.session)
        with database.writing() as session:
            make_tables(session, address.schema, place=database.place)
    except DBAPIError as error:
        database.close()
        raise _refused_error(database, error) from error
    except BaseException:
        database.close()
        raise
    return database


async def open_as_standby(
    address: StoreAddress, *, note: Path | None = None, promoted: Callable[[], None] = lambda: None
) -> PostgresDatabase:
    """Open a schema that another node may use; wait until it has a ledger or no node uses it.

    Args:
        note: The file that says which server was the last primary.
        promoted: Called before a new primary is saved in that file, since the new server may lack
            the latest data.

    Raises:
        StoreUnavailableError: The server cannot be reached, or the driver is not installed.
        StoreError: The server could lose committed data, or does not allow creating tables.
    """
    database = open_primary(address, _connector(address, SETTINGS), note=note, promoted=promoted)
    try:
        database.watch(needs_replica=len(address.by_server()) > 1)
        _check_durable(database)
        while not is_complete(database.session, address.schema):
            if take_lock(database.session, address.schema):
                with database.writing() as session:
                    make_tables(session, address.schema, place=database.place)
                break
            await asyncio.sleep(LOOK_AGAIN_S)
    except DBAPIError as error:
        database.close()
        raise _refused_error(database, error) from error
    except BaseException:
        database.close()
        raise
    return database


def open_beside_node(address: StoreAddress) -> PostgresDatabase:
    """Connect to the primary without locking the schema, which may not exist yet.

    Raises:
        StoreUnavailableError: No server accepts writes now, or the driver is not installed.
        StoreError: The role may only read.
    """
    return open_primary(address, _connector(address, SETTINGS), is_patient=False)


def open_for_reading(address: StoreAddress) -> PostgresDatabase:
    """Open a schema for reading; a node may be using it.

    Raises:
        StoreUnavailableError: The server cannot be reached, or the driver is not installed.
        NoLedgerError: There is no ledger.
    """
    database = open_any(address, _connector(address, READING_SETTINGS))
    try:
        _check_has_ledger(database, address.schema)
    except DBAPIError as error:
        database.close()
        raise _refused_error(database, error) from error
    except BaseException:
        database.close()
        raise
    return database


def _connector(
    store: StoreAddress, settings: tuple[str, ...]
) -> Callable[[StoreAddress], PostgresDatabase]:
    """Return a function that connects to one of a store's servers."""
    timeouts = CONNECTING_TO_SEVERAL if len(store.by_server()) > 1 else CONNECTING
    return lambda server: PostgresDatabase(_create_engine(server, settings, timeouts), server)


def _create_engine(
    address: StoreAddress, settings: tuple[str, ...], timeouts: dict[str, str]
) -> Engine:
    arguments = {key: value for key, value in timeouts.items() if key not in address.url.query}
    name = f"tangleway process {os.getpid()} on {socket.gethostname()}"
    try:
        engine = create_engine(
            address.url,
            connect_args={"application_name": name[:NAME_MAX], **arguments},
            hide_parameters=True,
        )
    except ImportError as error:
        missing = "PostgreSQL needs a driver that is not installed"
        raise StoreUnavailableError(
            import_problem(error, "postgres", if_missing=missing)
        ) from error

    @event.listens_for(engine, "connect")
    def prepare(connection: "psycopg.Connection[tuple[object, ...]]", _entry: object) -> None:
        quoted = engine.dialect.identifier_preparer.quote_identifier(address.schema)
        connection.execute("; ".join((f"SET search_path TO {quoted}", *settings)).encode())
        connection.commit()

    return engine


def _check_durable(database: PostgresDatabase) -> None:
    if database.session.execute(text("SHOW fsync")).scalar() != "on":
        raise StoreError(
            f"{database.place}: the server runs with fsync off and would lose what it has "
            "committed; set fsync = on."
        )


def _check_has_ledger(database: PostgresDatabase, schema: str) -> None:
    if not is_complete(database.session, schema):
        raise NoLedgerError(f"{database.place} has no ledger: name another schema.")


def _refused_error(
    database: PostgresDatabase, error: DBAPIError
) -> StoreUnavailableError | StoreError:
    if str(getattr(error.orig, "sqlstate", "")).startswith(LACKS_RESOURCES):
        return StoreUnavailableError(
            f"{database.place} cannot be used now ({first_line(error)}): free some space there."
        )
    return database.lost(error) or StoreError(
        f"{database.place} cannot be used ({first_line(error)}); correct `store` or the rights "
        "of its user."
    )
