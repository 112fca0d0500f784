"""The local log, beyond the suite that every log passes: odd files, and what is written ahead."""

import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from ledger_core import RECORD_SIZE
from tangleway.node.errors import LogDamagedError, LogWriteError
from tangleway.node.log.local_log import COPIED_FROM_BYTES, LocalLog, WrittenAhead
from tangleway.node.log.port import LogEntry

CONTENT = bytes(COPIED_FROM_BYTES // 4)


@pytest.fixture
def writer(tmp_path: Path) -> Iterator[sqlite3.Connection]:
    """Give a connection that copies nothing by itself."""
    with closing(sqlite3.connect(tmp_path / "file")) as connection:
        connection.execute("PRAGMA journal_mode = WAL")
        connection.execute("PRAGMA wal_autocheckpoint = 0")
        connection.execute("CREATE TABLE kept (content)")
        yield connection


def write(writer: sqlite3.Connection, ahead: WrittenAhead, *, times: int) -> None:
    """Write transactions, and wait behind each for the thread if there is one."""
    for _ in range(times):
        writer.execute("INSERT INTO kept VALUES (?)", (CONTENT,))
        writer.commit()
        ahead.add_transaction(len(CONTENT))
        ahead.close()


@pytest.mark.heavy
def test_background_checkpointing_keeps_the_write_ahead_log_small(
    tmp_path: Path, writer: sqlite3.Connection
) -> None:
    ahead = WrittenAhead(tmp_path / "file", writer)
    write(writer, ahead, times=40)
    assert (tmp_path / "file-wal").stat().st_size < 3 * COPIED_FROM_BYTES
    assert (tmp_path / "file").stat().st_size > 30 * len(CONTENT)
    assert writer.execute("SELECT count(*) FROM kept").fetchone() == (40,)


def test_few_writes_trigger_no_wal_checkpoint(tmp_path: Path, writer: sqlite3.Connection) -> None:
    size = (tmp_path / "file").stat().st_size
    write(writer, WrittenAhead(tmp_path / "file", writer), times=2)
    assert (tmp_path / "file").stat().st_size == size


def test_failed_wal_checkpoint_loses_no_data_and_blocks_no_writes(
    tmp_path: Path, writer: sqlite3.Connection
) -> None:
    write(writer, WrittenAhead(tmp_path / "nowhere" / "file", writer), times=6)
    assert writer.execute("SELECT count(*) FROM kept").fetchone() == (6,)
    assert (tmp_path / "file-wal").stat().st_size > 6 * len(CONTENT)


ENTRY = LogEntry(first=0, at_us=1, records=bytes(2 * RECORD_SIZE))


async def written(path: Path) -> None:
    """Write a log of one entry."""
    with closing(LocalLog(path)) as log:
        await log.append(ENTRY)


async def test_database_uses_wal_mode_and_syncs_every_commit(tmp_path: Path) -> None:
    with closing(LocalLog(tmp_path / "log.sqlite")) as log:
        modes = [log.connection.execute(f"PRAGMA {name}").fetchone()[0] for name in MODES]
    assert modes == list(MODES.values())


async def test_closing_with_an_unfinished_reader_leaves_no_wal_files(tmp_path: Path) -> None:
    with closing(LocalLog(tmp_path / "log.sqlite")) as log:
        await log.append(ENTRY)
        reading = log.entries()
        next(reading)
    assert [path.name for path in tmp_path.iterdir()] == ["log.sqlite"]


MODES = {"journal_mode": "wal", "synchronous": 2, "fullfsync": 1}


async def test_log_database_has_no_secondary_index(tmp_path: Path) -> None:
    """SQLite keeps rows by their position alone: one page a commit, not two."""
    await written(tmp_path / "log.sqlite")
    with closing(sqlite3.connect(tmp_path / "log.sqlite")) as file:
        assert file.execute("SELECT name FROM sqlite_master WHERE type = 'index'").fetchall() == []


def test_file_that_is_not_a_database_is_refused_and_left_unchanged(tmp_path: Path) -> None:
    path = tmp_path / "log.sqlite"
    path.write_bytes(b"my holiday" * 1_000)
    with pytest.raises(LogDamagedError, match=r"log\.sqlite"):
        LocalLog(path)
    assert path.read_bytes() == b"my holiday" * 1_000


def test_missing_folder_raises_a_write_error(tmp_path: Path) -> None:
    with pytest.raises(LogWriteError, match="nowhere"):
        LocalLog(tmp_path / "nowhere" / "log.sqlite")


async def test_truncated_database_raises_a_damage_error(tmp_path: Path) -> None:
    path = tmp_path / "log.sqlite"
    with closing(LocalLog(path)) as log:
        for first in range(0, 100, 2):
            await log.append(LogEntry(first=first, at_us=1, records=ENTRY.records))
    path.write_bytes(path.read_bytes()[:20_000])
    with pytest.raises(LogDamagedError), closing(LocalLog(path)) as log:
        list(log.entries())


@pytest.mark.parametrize(
    "change",
    [
        "at_us = 'yesterday'",
        "at_us = -1",
        "length = 3",
        "length = 0",
        "digest = x'00'",
        "records = 'text'",
        "records = x'00'",
    ],
)
async def test_altered_column_value_raises_a_damage_error(tmp_path: Path, change: str) -> None:
    await written(tmp_path / "log.sqlite")
    with closing(sqlite3.connect(tmp_path / "log.sqlite")) as file, file:
        file.execute(f"UPDATE batch SET {change}")
    with pytest.raises(LogDamagedError), closing(LocalLog(tmp_path / "log.sqlite")) as log:
        list(log.entries())


def payload_entry(first: int) -> LogEntry:
    """Return an entry of two records, the first of them with a payload."""
    return LogEntry(first=first, at_us=1, records=ENTRY.records, payloads=((first, b"evidence"),))


async def test_interrupted_prune_is_completed_after_reopening(tmp_path: Path) -> None:
    """The process was killed after saving the new start, before deleting anything."""
    path = tmp_path / "log.sqlite"
    with closing(LocalLog(path)) as log:
        await log.extend([payload_entry(first) for first in (0, 2, 4)])
        digests = [row[0] for row in log.connection.execute("SELECT digest FROM batch")]
    with closing(sqlite3.connect(path)) as file, file:
        file.execute("INSERT INTO beginning VALUES (2, ?)", (digests[0],))
    with closing(LocalLog(path)) as log:
        assert (log.first, log.size) == (2, 6)
        assert [entry.first for entry in log.entries()] == [2, 4]
        assert (log.stored(1), log.payload(0), log.payload(2)) == (None, None, b"evidence")
        assert await log.prune(0) == 2
        rows = log.connection.execute("SELECT first FROM batch UNION SELECT position FROM payload")
        assert sorted(first for (first,) in rows) == [2, 4]


async def test_uncommitted_prune_deletes_nothing(tmp_path: Path) -> None:
    path = tmp_path / "log.sqlite"
    with closing(LocalLog(path)) as log:
        await log.extend([payload_entry(first) for first in (0, 2, 4)])
        log.connection.execute("DELETE FROM batch WHERE first < 4")  # not committed
    with closing(LocalLog(path)) as log:
        assert (log.first, len(list(log.entries()))) == (0, 3)


async def test_old_database_without_auto_vacuum_shrinks_when_pruned(tmp_path: Path) -> None:
    path = tmp_path / "log.sqlite"
    with closing(sqlite3.connect(path)) as file, file:
        file.execute("CREATE TABLE older (than BLOB)")
    large = bytes(4_000 * RECORD_SIZE)
    with closing(LocalLog(path)) as log:
        assert log.connection.execute("PRAGMA auto_vacuum").fetchone() == (0,)
        for first in range(0, 16_000, 4_000):
            await log.append(LogEntry(first=first, at_us=1, records=large))
        before = log.disk_bytes()
        await log.prune(12_000)
        assert before - log.disk_bytes() > 2.5 * len(large)
        assert log.connection.execute("PRAGMA auto_vacuum").fetchone() == (2,)
        assert [entry.first for entry in log.entries()] == [12_000]


async def test_full_disk_while_pruning_raises_and_blocks_writes_until_reopened(
    tmp_path: Path,
) -> None:
    path = tmp_path / "log.sqlite"
    with closing(LocalLog(path)) as log:
        await log.extend([payload_entry(first) for first in (0, 2)])
        log.connection.execute(
            "CREATE TRIGGER no_room BEFORE DELETE ON batch "
            "BEGIN SELECT RAISE(ABORT, 'database or disk is full'); END"
        )
        with pytest.raises(LogWriteError, match="disk is full"):
            await log.prune(2)
        with pytest.raises(LogWriteError, match="failed before"):
            await log.append(payload_entry(4))
    with closing(LocalLog(path)) as log:
        assert (log.first, [entry.first for entry in log.entries()]) == (2, [2])


@pytest.mark.parametrize("change", ["first = 'x'", "first = -1", "digest = x'00'", "digest = 'x'"])
async def test_altered_start_marker_of_a_pruned_log_raises_a_damage_error(
    tmp_path: Path, change: str
) -> None:
    path = tmp_path / "log.sqlite"
    with closing(LocalLog(path)) as log:
        await log.extend([payload_entry(first) for first in (0, 2)])
        await log.prune(2)
    with closing(sqlite3.connect(path)) as file, file:
        file.execute("PRAGMA ignore_check_constraints = on")
        file.execute("CREATE TABLE other (first, digest)")
        file.execute("INSERT INTO other SELECT * FROM beginning")
        file.execute(f"UPDATE other SET {change}")
        file.execute("DROP TABLE beginning")
        file.execute("ALTER TABLE other RENAME TO beginning")
    with pytest.raises(LogDamagedError), closing(LocalLog(path)) as log:
        list(log.entries())
