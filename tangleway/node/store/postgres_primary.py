"""Chooses the primary among several PostgreSQL servers, and refuses one that has been replaced.

A replica that is promoted starts a new timeline. So if two servers accept writes, the one with the
higher timeline is used. A server with a lower timeline than the saved one has returned after a
failure, and lacks everything written since.
"""

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import structlog
from sqlalchemy import text
from sqlalchemy.exc import DBAPIError

from tangleway.basics.whole_files import write_whole
from tangleway.node.errors import LogWriteError, StoreError, StoreUnavailableError
from tangleway.node.store.postgres_database import PostgresDatabase
from tangleway.node.store.store_url import PATRONI_ADVICE, StoreAddress

PRIMARY_WAIT_S = 30.0
"""If several servers are named, this is how long to wait until a replica has become the primary
server. Cluster managers need about this long to be sure that the old primary has failed. [s]"""

LOOK_AGAIN_S = 0.25
"""The wait before the servers are queried again. [s]"""

_SERVER_STATE = text(
    "SELECT pg_is_in_recovery() AS replica, "
    "current_setting('default_transaction_read_only') = 'on' AS read_only"
)
"""Query for the server's state and the rights of the role. A replica that is just being promoted
still reports this transaction as read-only."""

_TIMELINE = text(
    "SELECT system_identifier::text AS cluster, "
    "('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int AS number "
    "FROM pg_control_system()"
)


@dataclass(frozen=True, slots=True)
class Timeline:
    """The number of times that the primary of a group of servers was replaced."""

    cluster: str = ""
    """The identifier that all copies of one server share."""
    number: int = 0
    """The timeline's number, which grows with each promotion."""


def open_primary(
    address: StoreAddress,
    connect: Callable[[StoreAddress], PostgresDatabase],
    *,
    note: Path | None = None,
    promoted: Callable[[], None] = lambda: None,
    is_patient: bool = True,
) -> PostgresDatabase:
    """Connect to the server that accepts writes, and save its identity.

    Args:
        address: The address of the store, with one server or several.
        connect: Opens the store on one server.
        note: The file that says which server was the last primary; None saves nothing.
        promoted: Called before a new primary is saved in that file, since the new server may lack
            the latest data.
        is_patient: Whether to wait for the promotion of a replica.

    Raises:
        StoreUnavailableError: No server accepts writes, or only one that was replaced.
        StoreError: The role may only read.
    """
    addresses = address.by_server()
    patience_s = PRIMARY_WAIT_S if is_patient and len(addresses) > 1 else 0.0
    end_s = time.monotonic() + patience_s
    has_warned = False
    while True:
        try:
            return _connect_to_latest(addresses, connect, note, promoted=promoted)
        except StoreUnavailableError as error:
            if time.monotonic() >= end_s:
                raise
            if not has_warned:
                structlog.get_logger().warning("no primary", message=str(error))
                has_warned = True
        time.sleep(LOOK_AGAIN_S)


def open_any(
    address: StoreAddress, connect: Callable[[StoreAddress], PostgresDatabase]
) -> PostgresDatabase:
    """Connect to the server that accepts writes, or to a replica if none does.

    Args:
        address: The address of the store, with one server or several.
        connect: Opens the store on one server.

    Raises:
        StoreUnavailableError: No server can be reached.
    """
    addresses = address.by_server()
    if len(addresses) == 1:
        return connect(addresses[0])

    replicas: list[PostgresDatabase] = []
    errors: list[BaseException | None] = []
    try:
        for server in addresses:
            try:
                database = connect(server)
            except StoreUnavailableError as error:
                errors.append(error)
                continue
            if not database.session.execute(_SERVER_STATE).one().replica:
                return database
            replicas.append(database)

        if not replicas:
            raise _no_primary_error(errors)
        return replicas.pop()
    finally:
        for other in replicas:
            other.close()


def _connect_to_latest(
    addresses: list[StoreAddress],
    connect: Callable[[StoreAddress], PostgresDatabase],
    note: Path | None,
    *,
    promoted: Callable[[], None],
) -> PostgresDatabase:
    """Connect to all servers at once. Keep the connection to the one with the highest timeline."""
    with ThreadPoolExecutor(len(addresses)) as pool:
        attempts = [pool.submit(_connect_if_writable, connect, server) for server in addresses]
    found = [attempt.result() for attempt in attempts if attempt.exception() is None]
    if not found:
        error = _no_primary_error([attempt.exception() for attempt in attempts])
        if addresses[0].has_patroni and isinstance(error, StoreUnavailableError):
            raise StoreUnavailableError(
                f"None of {len(addresses)} PostgreSQL servers accepts writes: {PATRONI_ADVICE}"
            ) from error
        raise error

    found.sort(key=lambda server: server[0].number)
    timeline, database = found.pop()
    for _, other in found:
        other.close()
    try:
        _check_and_save_timeline(database, timeline, note, promoted=promoted)
    except BaseException:
        database.close()
        raise
    return database


def _connect_if_writable(
    connect: Callable[[StoreAddress], PostgresDatabase], address: StoreAddress
) -> tuple[Timeline, PostgresDatabase]:
    """Connect to one server if it accepts writes."""
    database = connect(address)
    try:
        _check_takes_writes(database)
        timeline = _query_timeline(database)
    except DBAPIError as error:
        database.close()
        raise database.lost(error) or error from error
    except BaseException:
        database.close()
        raise
    return timeline, database


def _check_takes_writes(database: PostgresDatabase) -> None:
    row = database.session.execute(_SERVER_STATE).one()
    if row.replica:
        raise StoreUnavailableError(
            f"{database.place} is a replica and accepts no writes: promote it if its primary is"
            " lost, or name the primary in `store` as well."
        )
    if row.read_only:
        raise StoreError(
            f"{database.place} only lets this role read: set default_transaction_read_only = off "
            "for it."
        )


def _query_timeline(database: PostgresDatabase) -> Timeline:
    """Query a primary for its timeline; some servers do not report one."""
    try:
        row = database.session.execute(_TIMELINE).one()
    except DBAPIError as error:
        if lost := database.lost(error):
            raise lost from error
        return Timeline()
    return Timeline(row.cluster, row.number)


def _no_primary_error(errors: list[BaseException | None]) -> BaseException:
    """Return one error that says why no server accepts writes."""
    first = errors[0]
    assert first is not None, "every server has failed"
    for error in errors:
        if error is not None and not isinstance(error, StoreUnavailableError):
            return error
    if len(errors) == 1:
        return first
    return StoreUnavailableError(
        f"None of {len(errors)} PostgreSQL servers accepts writes: wait for Patroni, or promote a"
        f" replica, then start again. {' '.join(str(error) for error in errors)}"
    )


def _check_and_save_timeline(
    database: PostgresDatabase,
    timeline: Timeline,
    note: Path | None,
    *,
    promoted: Callable[[], None],
) -> None:
    """Refuse a replaced server; for a replacement, call `promoted` and save its timeline."""
    if note is None or not timeline.number:
        return
    saved = _read_timeline(note)
    if saved == timeline or (not saved.number and timeline.number == 1):
        return  # no timeline is lower than the first
    if saved.cluster == timeline.cluster and saved.number > timeline.number:
        raise StoreUnavailableError(
            f"{database.place} was replaced by a promoted replica and lacks the latest"
            " transactions: start that one, and make this one its replica."
        )
    promoted()
    try:
        write_whole(note, f"{timeline.cluster} {timeline.number}\n".encode())
    except OSError as error:
        raise LogWriteError(
            f"{note} cannot be written ({error.strerror}): free some space, then start again."
        ) from error


def _read_timeline(note: Path) -> Timeline:
    """Read the saved timeline, or return an empty one if the file is missing or damaged."""
    try:
        cluster, number = note.read_text("ascii").split()
        return Timeline(cluster, int(number))
    except (OSError, ValueError):
        return Timeline()
