"""Reading what is stored without changing it, and telling damage from absence."""

import os
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from tangleway.node.cosigning import notes_in_file
from tangleway.node.cosigning.checkpoint_store import stored_notes
from tangleway.node.errors import CheckpointDamagedError, LogDamagedError, LogWriteError
from tangleway.node.log.stored_log import StoredLog
from tangleway.node.store.database import ReadOnlyDatabase
from tests.support.node.stored_town import PAYLOAD, at_work, killed, put_down, town_with_history

pytestmark = pytest.mark.heavy


def test_stored_log_returns_the_written_entries_and_payloads(tmp_path: Path) -> None:
    town = town_with_history()
    with closing(StoredLog(put_down(town, tmp_path) / "log.sqlite")) as log:
        assert (log.first, log.size) == (0, 16)
        assert [e.records for e in log.entries()] == [e.records for e in town.entries]
        assert list(log.payloads()) == [(6, PAYLOAD)]
        assert list(log.payloads(7)) == []
        assert log.disk_bytes() >= (tmp_path / "log.sqlite").stat().st_size
        log.check_file()


def test_reader_sees_the_wal_of_a_killed_process_without_changing_it(tmp_path: Path) -> None:
    data = killed(town_with_history(), tmp_path / "data", tmp_path / "live")
    before = (data / "log.sqlite-wal").read_bytes()
    with closing(StoredLog(data / "log.sqlite")) as log:
        assert log.size == 16
    assert (data / "log.sqlite-wal").read_bytes() == before
    assert len(before) > len((data / "log.sqlite").read_bytes())


def test_read_only_database_refuses_writes(tmp_path: Path) -> None:
    database = ReadOnlyDatabase(put_down(town_with_history(), tmp_path) / "log.sqlite")
    with closing(database), database.engine.connect() as connection:
        driver: object = connection.connection.dbapi_connection
        assert isinstance(driver, sqlite3.Connection)
        with pytest.raises(sqlite3.OperationalError, match="readonly"):
            driver.execute("DELETE FROM batch")


def test_log_can_be_read_from_a_read_only_disk(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    put_down(town_with_history(), tmp_path)
    for path in tmp_path.glob("*-*"):
        path.unlink()
    monkeypatch.setattr(os, "access", lambda _path, _mode: False)
    with closing(StoredLog(tmp_path / "log.sqlite")) as log:
        assert log.size == 16
    assert stored_notes(tmp_path / "checkpoints.sqlite")
    assert sorted(path.name for path in tmp_path.iterdir()) == ["checkpoints.sqlite", "log.sqlite"]


def test_missing_database_raises_and_is_not_created(tmp_path: Path) -> None:
    with pytest.raises(LogDamagedError, match="is missing"):
        StoredLog(tmp_path / "log.sqlite")
    with pytest.raises(CheckpointDamagedError, match="is missing or empty"):
        stored_notes(tmp_path / "checkpoints.sqlite")
    assert list(tmp_path.iterdir()) == []


def test_failure_to_open_is_not_reported_as_corruption(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = put_down(town_with_history(), tmp_path) / "log.sqlite"

    def refuse(*_args: object, **_more: object) -> None:
        error = sqlite3.OperationalError("unable to open database file")
        error.sqlite_errorcode = sqlite3.SQLITE_CANTOPEN
        raise error

    monkeypatch.setattr(sqlite3.dbapi2, "connect", refuse)
    with pytest.raises(LogWriteError, match="unable to open database file"):
        StoredLog(path)
    with pytest.raises(LogWriteError, match="unable to open database file"):
        stored_notes(tmp_path / "checkpoints.sqlite")


def test_file_check_detects_corruption_outside_the_transactions(tmp_path: Path) -> None:
    """Such damage may still break the next write."""
    path = put_down(town_with_history(), tmp_path) / "log.sqlite"
    content = bytearray(path.read_bytes())
    content[4_096:8_192] = bytes(4_096)  # where pages say whose they are
    path.write_bytes(content)
    with closing(StoredLog(path)) as log:
        assert [entry.first for entry in log.entries()][-1] == 15
        with pytest.raises(LogDamagedError, match="damaged outside its transactions"):
            log.check_file()


def test_missing_or_empty_checkpoint_file_counts_as_not_yet_written(tmp_path: Path) -> None:
    path = tmp_path / "checkpoints.sqlite"
    assert notes_in_file(path) is None
    path.touch()
    assert notes_in_file(path) is None
    with at_work(town_with_history(), tmp_path / "data") as data:
        assert notes_in_file(data / "checkpoints.sqlite")


def test_corrupt_primary_key_in_the_checkpoint_file_is_detected(tmp_path: Path) -> None:
    """Otherwise a checkpoint could be written twice."""
    path = put_down(town_with_history(), tmp_path) / "checkpoints.sqlite"
    content = bytearray(path.read_bytes())
    place = content.index(b"final", 3 * 4_096)
    content[place] ^= 1
    path.write_bytes(content)
    with pytest.raises(CheckpointDamagedError, match="is damaged"):
        stored_notes(path)
