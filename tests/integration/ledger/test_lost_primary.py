"""What a node is told by database servers of which none, or the wrong one, takes its records."""

import asyncio
import os
import re
import signal
import subprocess
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from unittest.mock import Mock

import psycopg
import pytest
from sqlalchemy import text
from structlog.testing import capture_logs

from ledger_core import KeyPair, UnavailableError, genesis
from scenarios.run.database_pair import DatabasePair
from tangleway.node.errors import DataInUseError, LogWriteError, StoreError, StoreUnavailableError
from tangleway.node.log import LogEntry, PostgresLog
from tangleway.node.store import (
    DataDirectory,
    PostgresDatabase,
    StandbyStores,
    open_for_reading,
    open_stores,
    parse_store,
)
from tangleway.node.store.postgres_opening import open_for_writing
from tests.support.patience import PATIENCE_S, until
from tests.support.processes.postgres_server import PostgresServer
from tests.support.project import ROOT

CANCEL = b"SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
"""Ends a commit's wait, as an impatient operator would."""

CANCEL_WAITING = (
    b"SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
)
"""Ends what waits for a table, as statement_timeout would."""

RECORD = genesis(
    KeyPair.from_seed(bytes(32)), network=7, target=bytes(32), amount=1, issued_at=1
).tobytes()


def entry(first: int) -> LogEntry:
    """Return a batch of one record."""
    return LogEntry(first=first, at_us=1, records=RECORD)


@pytest.fixture
def servers(server_program: Callable[[str], Path]) -> Iterator[DatabasePair]:
    """Run a primary and its synchronous replica."""
    with DatabasePair(server_program("postgres").resolve().parent) as pair:
        yield pair


@pytest.fixture(autouse=True)
def impatience(monkeypatch: pytest.MonkeyPatch) -> None:
    """Wait for no primary, and for no replica."""
    monkeypatch.setattr("tangleway.node.store.postgres_primary.PRIMARY_WAIT_S", 0.0)
    monkeypatch.setattr("tangleway.node.store.postgres_lag.LAG_S_MAX", 0.2)
    monkeypatch.setattr("tangleway.node.store.postgres_lag.LOOK_S", 0.05)
    monkeypatch.setattr("tangleway.node.store.postgres_database.LOCK_WAIT", "50ms")


def opened(url: str, note: Path | None = None) -> PostgresDatabase:
    """Open a ledger's schema as its node does."""
    return open_for_writing(parse_store(url, schema="street"), note=note)


async def test_write_fails_if_the_synchronous_replica_does_not_confirm_it(
    servers: DatabasePair,
) -> None:
    """The write is not acknowledged; once the replica is back, the record is there."""
    store = servers.store("street")
    with closing(PostgresLog(opened(store))) as log:
        await log.append(entry(0))
        servers.replica.stop()
        with pytest.raises(LogWriteError, match=r"replica has confirmed nothing .* start the"):
            await log.append(entry(1))
        with pytest.raises(LogWriteError, match="failed before"):
            await log.append(entry(2))
    with pytest.raises(DataInUseError, match="waits for a replica that lags"):
        opened(store)
    servers.replica.start()
    servers.wait_for_replica()
    with closing(PostgresLog(opened(store))) as log:
        assert log.size == 2
        await log.append(entry(2))


async def test_commit_whose_replica_wait_is_cancelled_counts_as_failed(
    servers: DatabasePair, monkeypatch: pytest.MonkeyPatch
) -> None:
    """PostgreSQL reports success with a warning, but the replica may never get it."""
    monkeypatch.setattr("tangleway.node.store.postgres_lag.LAG_S_MAX", PATIENCE_S)
    store = servers.store("street")
    with closing(PostgresLog(opened(store))) as log:
        await log.append(entry(0))
        servers.replica.stop()
        with servers.primary.connect() as connection, pytest.raises(LogWriteError) as found:
            await asyncio.gather(
                asyncio.to_thread(lambda: asyncio.run(log.append(entry(1)))),
                until(lambda: connection.execute(CANCEL).fetchone() == (True,), "the wait"),
            )
        assert "replica was cancelled on the server" in str(found.value)
        assert log.size == 1
        with pytest.raises(LogWriteError, match="failed before"):
            await log.append(entry(1))
    servers.lose_primary()
    servers.replica.start()
    servers.promote()
    with closing(PostgresLog(opened(store))) as log:
        assert log.size == 1
        await log.append(entry(1))


@contextmanager
def frozen_session(database: PostgresDatabase) -> Iterator[None]:
    """Stop the server's process of a session. Its socket stays open."""
    pid = database.driver.info.backend_pid
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


@pytest.mark.parametrize("call", ["one batch", "several batches", "check", "standby"])
async def test_every_database_call_times_out_on_a_frozen_server(
    postgres_server: PostgresServer, monkeypatch: pytest.MonkeyPatch, call: str
) -> None:
    database = opened(f"{postgres_server.url}&schema=frozen_{call.split()[0]}")
    monkeypatch.setattr("tangleway.node.store.postgres_deadline.SILENCE_MAX_S", 0.3)
    with closing(PostgresLog(database)) as log, frozen_session(database):
        calls = {
            "one batch": lambda: log._write([(entry(0), bytes(32))]),
            "several batches": lambda: log._write([(entry(n), bytes(32)) for n in (0, 1)]),
            "check": log.check,
            "standby": lambda: StandbyStores._try_take_lock(Mock(database=database, _schema="")),
        }
        with pytest.raises(UnavailableError, match=r"has not answered for 0\.3 s: restart"):
            calls[call]()


def test_maintenance_queries_get_an_extended_deadline(
    postgres_server: PostgresServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    with closing(opened(f"{postgres_server.url}&schema=maintained")) as database:
        monkeypatch.setattr("tangleway.node.store.postgres_deadline.SILENCE_MAX_S", 0.0)
        with database.deadline.extended():
            assert database.session.execute(text("SELECT 1 FROM pg_sleep(0.5)")).scalar() == 1


async def test_the_manuals_steps_replace_a_lost_primary(servers: DatabasePair) -> None:
    """The replica is a later copy, so it has the primary's setting for synchronous replicas."""
    page = (ROOT / "docs/operating/postgresql.md").read_text("utf-8")
    promotion, protection = re.findall("```sql\n(.*?)```", page, re.DOTALL)[-2:]

    def run(script: str) -> None:
        with servers.primary.connect() as connection:
            for statement in script.strip().splitlines():
                connection.execute(statement.encode())

    for size in range(2):
        servers.replica.stop()
        servers.replica.copy(servers.primary)
        servers.replica.start()
        run(protection)
        await until(lambda: servers._has_replica_in("sync"), "the synchronous replica")
        with closing(PostgresLog(opened(servers.store("street")))) as log:
            await log.append(entry(2 * size))

        servers.lose_primary()
        servers.primary, servers.replica = servers.replica, servers.primary
        run(promotion)
        with closing(PostgresLog(opened(servers.store("street")))) as log:
            await log.append(entry(2 * size + 1))


async def test_opening_for_writing_without_a_primary_fails_but_reading_works(
    servers: DatabasePair,
) -> None:
    """The error gives each server's role."""
    with closing(PostgresLog(opened(servers.store("street")))) as log:
        await log.append(entry(0))
    servers.lose_primary()
    with pytest.raises(
        StoreUnavailableError, match=r"None of 2 .* promote a replica.* is a replica"
    ):
        opened(servers.store("street"))
    alone = f"{servers.replica.url}&schema=street"
    with pytest.raises(
        StoreUnavailableError, match="is a replica and accepts no writes: promote it"
    ):
        opened(alone)
    address = parse_store(servers.store("street"), schema="street")
    with closing(PostgresLog(open_for_reading(address))) as log:
        assert log.size == 1


async def test_former_database_primary_is_refused_after_a_replica_was_promoted(
    servers: DatabasePair, tmp_path: Path
) -> None:
    """It accepts writes when it is back, but lacks the newer transactions."""
    note = tmp_path / "timeline"
    old = servers.primary
    opened(servers.store("street"), note).close()
    servers.replace_primary()
    opened(servers.store("street"), note).close()
    old.start()
    with closing(opened(servers.store("street"), note)) as database:
        assert str(servers.primary.folder) in database.place
    servers.primary.stop()
    with pytest.raises(StoreUnavailableError, match="was replaced by a promoted replica"):
        opened(servers.store("street"), note)


async def test_read_only_database_role_raises_an_error_with_the_remedy(
    postgres_server: PostgresServer,
) -> None:
    url = f"{postgres_server.url}&schema=street&options=-cdefault_transaction_read_only%3Don"
    with pytest.raises(StoreError, match="only lets this role read: set default_transaction"):
        opened(url)


@contextmanager
def small_disk(folder: Path, size: str) -> Iterator[Path]:
    """Give a folder that has so much room."""
    folder.mkdir()
    made = subprocess.run(
        ["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", folder],
        check=False,
        capture_output=True,
    )
    if made.returncode:
        pytest.skip("only root can make a small disk")
    try:
        yield folder
    finally:
        subprocess.run(["umount", folder], check=True)


async def test_full_database_disk_fails_the_write_and_the_log_recovers_afterwards(
    postgres_server: PostgresServer,
) -> None:
    """Nothing is half-written."""
    schema = postgres_server.schema()
    url = f"{postgres_server.url}&schema={schema}"
    many = RECORD * 1_000
    with (
        small_disk(postgres_server.folder / "small", "1m") as disk,
        postgres_server.connect("public") as connection,
    ):
        postgres_server.give(disk)
        connection.execute(f"CREATE TABLESPACE small LOCATION '{disk}'")
        with closing(PostgresLog(opened(url))) as log:
            await log.append(entry(0))
            move(connection, schema, "small")
            try:
                while log.size < 100_000:
                    await log.append(LogEntry(first=log.size, at_us=1, records=many))
            except LogWriteError as error:
                reported, size = str(error), log.size
            finally:
                move(connection, schema, "pg_default")
                connection.execute("DROP TABLESPACE small")
        assert reported.endswith(
            "No space left on device): free some space or repair the disk, then start the node"
            " again."
        )
        with closing(PostgresLog(opened(url))) as log:
            assert log.size == size
            await log.append(entry(size))


def move(connection: "psycopg.Connection[tuple[object, ...]]", schema: str, place: str) -> None:
    """Move the log's records to another disk."""
    name = schema.replace('"', '""')
    connection.execute(f'ALTER TABLE "{name}".batch SET TABLESPACE {place}'.encode())


async def test_ledger_is_marked_as_possibly_incomplete_after_a_replica_promotion(
    servers: DatabasePair, tmp_path: Path
) -> None:
    """The node then asks its validators before it continues, once for each promotion."""
    store = servers.store("street")
    for is_promoted in (False, False, True, False):
        if is_promoted:
            servers.lose_primary()
            servers.promote()
        with DataDirectory(tmp_path) as directory:
            open_stores(directory, store, schema="street").close()
            assert directory.is_copy == is_promoted
            directory.confirm_latest()


async def test_missing_synchronous_replication_logs_a_warning(
    servers: DatabasePair, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Also when the setting is changed while the node runs."""
    monkeypatch.setattr("tangleway.node.store.postgres_lag.REPLICA_LOOK_S", 0.05)
    with capture_logs() as logs, closing(PostgresLog(opened(servers.store("street")))) as log:
        await log.append(entry(0))
        assert not logs
        with servers.primary.connect() as connection:
            connection.execute("ALTER SYSTEM SET synchronous_standby_names TO ''")
            connection.execute("SELECT pg_reload_conf()")
        await until(lambda: len(logs) > 0, "the warning")
    assert logs[0]["event"] == "no synchronous replica"


async def test_node_sessions_override_the_administrators_postgresql_timeouts(
    postgres_server: PostgresServer,
) -> None:
    """Otherwise an idle session or a waiting reader would be ended."""
    schema = postgres_server.schema()
    url = f"{postgres_server.url}&schema={schema}"
    limits = ("statement", "lock", "idle_session", "idle_in_transaction_session")
    with postgres_server.connect("public") as connection:
        for limit in limits:
            connection.execute(f"ALTER ROLE CURRENT_USER SET {limit}_timeout TO '100ms'".encode())
    try:
        with (
            closing(PostgresLog(opened(url))) as log,
            closing(PostgresLog(open_for_reading(parse_store(url, schema=schema)))) as reader,
        ):
            for database in (log, reader):
                with closing(database._database.reader()) as session:
                    for limit in limits:
                        assert session.execute(text(f"SHOW {limit}_timeout")).scalar() == "0"
            await log.append(entry(0))
    finally:
        with postgres_server.connect("public") as connection:
            connection.execute("ALTER ROLE CURRENT_USER RESET ALL")


async def test_cancelled_read_is_reported_as_unavailable_not_as_damage(
    postgres_server: PostgresServer,
) -> None:
    """An operator who restored a backup because of it would lose payments."""
    schema = postgres_server.schema()
    url = f"{postgres_server.url}&schema={schema}"
    with closing(PostgresLog(opened(url))) as log:
        await log.append(entry(0))
    with (
        closing(PostgresLog(open_for_reading(parse_store(url, schema=schema)))) as reader,
        postgres_server.connect(schema) as blocker,
        blocker.transaction(),
    ):
        blocker.execute("LOCK TABLE batch IN ACCESS EXCLUSIVE MODE")
        reading = asyncio.create_task(asyncio.to_thread(lambda: list(reader.entries())))
        with postgres_server.connect("public") as other:
            await until(lambda: other.execute(CANCEL_WAITING).fetchone() is not None, "a reader")
        with pytest.raises(StoreUnavailableError, match="interrupted the node's last write"):
            await reading
