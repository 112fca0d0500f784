"""Stores, opened by data directory: in files, on a server, and never twice for one ledger."""

import os
import signal
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from ledger_core import RECORD_SIZE
from tangleway.node.audit import find_ledger, open_log, read_checkpoints, stored_facts
from tangleway.node.cosigning import CheckpointRole
from tangleway.node.errors import (
    DataInUseError,
    LogDamagedError,
    LogWriteError,
    NoLedgerError,
    StoreError,
    StoreUnavailableError,
)
from tangleway.node.index.pages import IndexKind
from tangleway.node.log import LogEntry, PostgresLog
from tangleway.node.store.data_directory import DataDirectory
from tangleway.node.store.store_url import noted_store
from tangleway.node.store.stores import open_stores
from tests.support.node.store_suite import note
from tests.support.processes.postgres_server import PostgresServer

pytestmark = pytest.mark.heavy

ENTRY = LogEntry(first=0, at_us=1, records=bytes(RECORD_SIZE))


@pytest.fixture
def directory(tmp_path: Path) -> Iterator[DataDirectory]:
    """Give a data directory."""
    with DataDirectory(tmp_path / "data") as directory:
        yield directory


@pytest.fixture
def url(postgres_server: PostgresServer) -> str:
    """Give a schema that no test has used."""
    return f"{postgres_server.url}&schema={postgres_server.schema()}"


async def test_log_and_checkpoints_are_stored_in_postgres_not_in_the_directory(
    directory: DataDirectory, url: str
) -> None:
    with open_stores(directory, url) as stores:
        await stores.log.append(ENTRY)
        stores.checkpoints.save({CheckpointRole.SIGNED: note("one")})
    assert sorted(path.name for path in directory.path.iterdir()) == ["lock", "store.url"]
    with open_stores(directory, url) as stores:
        assert list(stores.log.entries()) == [ENTRY]
        assert stores.checkpoints.read(CheckpointRole.SIGNED) == note("one")


def test_store_url_file_emptied_by_a_power_cut_is_rewritten(
    directory: DataDirectory, url: str
) -> None:
    """Up to 0.6.0, it was not synced."""
    (directory.path / "store.url").touch()
    open_stores(directory, url).close()
    assert (directory.path / "store.url").read_text().startswith("postgresql://")


def test_removed_index_is_recreated_empty(directory: DataDirectory, url: str) -> None:
    with open_stores(directory, url) as stores:
        for _ in range(2):
            index = stores.open_index()
            assert (index.covered, list(index.candidates(IndexKind.ID, bytes(32)))) == (0, [])
            index.close()
            stores.remove_index()
        assert stores.log.size == 0


async def test_postgres_log_opens_read_only_while_a_node_holds_the_lock(
    directory: DataDirectory, url: str
) -> None:
    """An auditor finds the server through the data directory."""
    with open_stores(directory, url) as stores:
        await stores.log.append(ENTRY)
        stores.checkpoints.save({CheckpointRole.SIGNED: note("one")})
        assert find_ledger(directory.path.parent) == directory.path
        log = open_log(directory.path)
        assert list(log.entries()) == [ENTRY]
        assert read_checkpoints(directory.path) == {CheckpointRole.SIGNED: note("one")}
        assert isinstance(log, PostgresLog)
        with pytest.raises(LogWriteError, match="read-only transaction"):
            await log.append(LogEntry(first=1, at_us=1, records=ENTRY.records))
        log.close()
        await stores.log.append(LogEntry(first=1, at_us=1, records=ENTRY.records))


def test_reading_a_schema_without_a_ledger_raises_no_ledger_error(
    directory: DataDirectory, url: str
) -> None:
    (directory.path / "store.url").write_text(f"{url}\n")
    with pytest.raises(NoLedgerError, match="has no ledger: name another schema"):
        open_log(directory.path)
    with pytest.raises(NoLedgerError, match="has no ledger: name another schema"):
        stored_facts(directory.path)


def test_directory_of_a_postgres_ledger_cannot_be_opened_without_its_url(
    directory: DataDirectory, url: str
) -> None:
    """A node that started again in files would forget what it has signed."""
    open_stores(directory, url).close()
    with pytest.raises(StoreError, match="is on a server"):
        open_stores(directory, None)
    assert not directory.log.exists()


def test_directory_of_a_file_ledger_cannot_be_opened_with_a_postgres_url(
    directory: DataDirectory, url: str
) -> None:
    open_stores(directory, None).close()
    with pytest.raises(StoreError, match="already has a ledger in files"):
        open_stores(directory, url)
    assert noted_store(directory.path) is None


def test_reopening_a_directory_with_another_schema_is_refused(
    directory: DataDirectory, url: str
) -> None:
    """A directory belongs to one ledger."""
    open_stores(directory, url).close()
    before = noted_store(directory.path)
    with pytest.raises(StoreError, match="is in another place"):
        open_stores(directory, f"{url}2")
    assert noted_store(directory.path) == before


def test_second_node_on_a_schema_is_refused_until_the_first_closes(
    directory: DataDirectory, url: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The error names the process that holds the lock."""
    monkeypatch.setattr("tangleway.node.store.postgres_database.LOCK_WAIT", "50ms")
    with DataDirectory(tmp_path / "other") as other:
        with (
            open_stores(directory, url),
            pytest.raises(DataInUseError, match=f"tangleway process {os.getpid()} on"),
        ):
            open_stores(other, url)
        open_stores(other, url).close()


@pytest.mark.parametrize("table", ["batch", "payload", "beginning", "checkpoint"])
def test_dropped_table_is_reported_as_damage_and_not_recreated(
    directory: DataDirectory, postgres_server: PostgresServer, table: str
) -> None:
    """A node that has lost what it signed must not continue to sign."""
    schema = postgres_server.schema()
    open_stores(directory, postgres_server.url, schema=schema).close()
    with postgres_server.connect(schema) as connection:
        connection.execute(f"DROP TABLE {table}".encode())
    with pytest.raises(LogDamagedError, match=f"has lost the table {table}"):
        open_stores(directory, postgres_server.url, schema=schema)
    with pytest.raises(NoLedgerError):
        open_log(directory.path)


def test_dropped_index_table_is_recreated(
    directory: DataDirectory, postgres_server: PostgresServer
) -> None:
    """The index can be rebuilt from the log."""
    schema = postgres_server.schema()
    open_stores(directory, postgres_server.url, schema=schema).close()
    with postgres_server.connect(schema) as connection:
        connection.execute("DROP TABLE index_page")
    with open_stores(directory, postgres_server.url, schema=schema) as stores:
        stores.open_index().close()


def test_default_schema_is_used_if_the_url_names_none(
    directory: DataDirectory, postgres_server: PostgresServer
) -> None:
    name = postgres_server.schema()
    open_stores(directory, postgres_server.url, schema=name).close()
    with postgres_server.connect(name) as connection:
        assert connection.execute("SELECT count(*) FROM batch").fetchone() == (0,)


async def test_node_that_lost_its_database_lock_cannot_write_log_or_checkpoints(
    directory: DataDirectory, postgres_server: PostgresServer, url: str
) -> None:
    with open_stores(directory, url) as stores:
        await stores.log.append(ENTRY)
        with postgres_server.connect("public") as connection:
            connection.execute(
                "SELECT pg_terminate_backend(pid) FROM pg_locks WHERE locktype = 'advisory'"
            )
        with pytest.raises(LogWriteError, match="is offline"):
            stores.log.check()
        following = LogEntry(first=1, at_us=1, records=ENTRY.records)
        with pytest.raises(LogWriteError, match="failed before"):
            await stores.log.append(following)
        with pytest.raises(LogWriteError, match="is offline"):
            stores.checkpoints.save({CheckpointRole.SIGNED: note("one")})
    with open_stores(directory, url) as stores:
        assert (stores.log.size, stores.checkpoints.read_all()) == (1, {})


async def test_stopped_server_is_reported_as_offline_not_as_damage(
    directory: DataDirectory, server_program: Callable[[str], Path]
) -> None:
    with PostgresServer(server_program("postgres").resolve().parent) as server:
        stores = open_stores(directory, server.url)
        index = stores.open_index()
        await stores.log.append(ENTRY)
        server.stop(signal.SIGINT)
        with pytest.raises(LogWriteError, match="is offline"):
            await stores.log.append(LogEntry(first=1, at_us=1, records=ENTRY.records))
        for _ in range(2):
            with pytest.raises(StoreUnavailableError, match="is offline"):
                stores.log.stored(0)
        with pytest.raises(StoreUnavailableError, match="is offline"):
            next(stores.log.entries())
        with pytest.raises(StoreUnavailableError):
            stores.open_index()
        with pytest.raises(StoreUnavailableError):
            stores.checkpoints.read_all()
        index.close()
        stores.close()
        with pytest.raises(StoreUnavailableError, match="cannot be used"):
            open_stores(directory, server.url)


def test_missing_psycopg_raises_an_error_that_names_the_extra_to_install(
    directory: DataDirectory, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(sys.modules, "psycopg", None)
    with pytest.raises(StoreUnavailableError, match=r"install .*\[postgres\]"):
        open_stores(directory, "postgresql://ann@127.0.0.1/ledgers")
    assert noted_store(directory.path) is None


def test_server_with_fsync_off_is_refused(
    directory: DataDirectory, postgres_server: PostgresServer, url: str
) -> None:
    """It would break the node's promise of durability."""
    with postgres_server.connect("public") as connection:
        connection.execute("ALTER SYSTEM SET fsync TO off")
        connection.execute("SELECT pg_reload_conf()")
        try:
            with pytest.raises(StoreError, match="set fsync = on"):
                open_until_it_is_refused(directory, url)
        finally:
            connection.execute("ALTER SYSTEM RESET fsync")
            connection.execute("SELECT pg_reload_conf()")
    while connection_says_off(postgres_server):
        pass


def open_until_it_is_refused(directory: DataDirectory, url: str) -> None:
    """Open stores anew: a server takes a moment to read its settings."""
    while True:
        open_stores(directory, url).close()


def connection_says_off(server: PostgresServer) -> bool:
    """Tell whether the server still runs without fsync."""
    with server.connect("public") as connection:
        return connection.execute("SHOW fsync").fetchone() == ("off",)
