"""The data directory: one node at a time."""

import os
import shutil
from contextlib import closing
from pathlib import Path

import pytest

from ledger_core import RECORD_SIZE
from tangleway.node import LogWriteError
from tangleway.node.errors import DataInUseError
from tangleway.node.log.local_log import LocalLog
from tangleway.node.log.port import LogEntry
from tangleway.node.store.data_directory import RESERVE_BUDGET_MIN, WRITE_AHEAD_BYTES, DataDirectory


def test_missing_directory_is_created_with_its_parents(tmp_path: Path) -> None:
    with DataDirectory(tmp_path / "a" / "b") as directory:
        assert directory.log == tmp_path / "a" / "b" / "log.sqlite"
        assert directory.index.parent.is_dir()


def test_second_node_is_refused_with_the_pid_of_the_lock_holder(tmp_path: Path) -> None:
    with DataDirectory(tmp_path):
        with pytest.raises(DataInUseError, match=f"process {os.getpid()}"):
            DataDirectory(tmp_path)
        with pytest.raises(DataInUseError):
            DataDirectory(tmp_path)


def test_directory_can_be_reopened_although_the_lock_file_remains(tmp_path: Path) -> None:
    with DataDirectory(tmp_path):
        pass
    with DataDirectory(tmp_path):
        assert (tmp_path / "lock").exists()


def test_file_in_place_of_the_directory_raises_an_error_with_its_path(tmp_path: Path) -> None:
    (tmp_path / "file").write_bytes(b"")
    with pytest.raises(LogWriteError, match="file"):
        DataDirectory(tmp_path / "file")


def test_directory_restored_from_backup_counts_as_an_old_copy_until_confirmed_as_current(
    tmp_path: Path,
) -> None:
    """This holds at the original path too, and across restarts."""
    first = tmp_path / "first"
    for _ in range(2):
        with DataDirectory(first) as directory:
            assert not directory.is_copy
    shutil.copytree(first, tmp_path / "backup")
    shutil.rmtree(first)
    shutil.copytree(tmp_path / "backup", first)
    for _ in range(2):
        with DataDirectory(first) as directory:
            assert directory.is_copy
    with DataDirectory(first) as directory:
        directory.confirm_latest()
        assert not directory.is_copy


def test_directory_counts_as_a_copy_if_the_file_that_marks_it_as_the_original_is_damaged(
    tmp_path: Path,
) -> None:
    """A flipped bit must not stop the node, but a copy can no longer be ruled out."""
    with DataDirectory(tmp_path) as directory:
        assert not directory.is_copy
        content = directory.home_is.read_bytes()
        directory.home_is.write_bytes(bytes([content[0] | 0x80]) + content[1:])
        assert directory.is_copy


@pytest.mark.parametrize("written_before", [0, 2])
async def test_preallocated_write_ahead_file_loses_no_batch_in_a_crash(
    tmp_path: Path, written_before: int
) -> None:
    """Batches from before and after the zeros are found in the files of a running node."""
    entries = [LogEntry(first=n, at_us=n, records=bytes([n]) * RECORD_SIZE) for n in range(5)]
    with DataDirectory(tmp_path / "live") as directory:
        LocalLog(directory.log).close()  # The next write-ahead file begins empty.
        with closing(LocalLog(directory.log)) as log:
            for entry in entries[:written_before]:
                await log.append(entry)
            directory.keep_reserve(budget_bytes=None)
            directory.extend_write_ahead_file()
            for entry in entries[written_before:]:
                await log.append(entry)
            shutil.copytree(directory.path, tmp_path / "crashed")

    assert (tmp_path / "crashed" / "log.sqlite-wal").stat().st_size == WRITE_AHEAD_BYTES
    with closing(LocalLog(tmp_path / "crashed" / "log.sqlite")) as log:
        assert list(log.entries()) == entries


def test_write_ahead_file_is_not_preallocated_under_a_small_disk_budget(tmp_path: Path) -> None:
    with DataDirectory(tmp_path) as directory, closing(LocalLog(directory.log)) as log:
        before = log.disk_bytes()
        directory.keep_reserve(budget_bytes=RESERVE_BUDGET_MIN - 1)
        directory.extend_write_ahead_file()
        assert log.disk_bytes() == before


def test_database_failover_does_not_overwrite_the_mark_that_a_directory_is_a_copy(
    tmp_path: Path,
) -> None:
    with DataDirectory(tmp_path) as directory:
        directory.mark_as_promoted()
        assert (directory.is_copy, directory.is_promoted) == (True, True)
        directory.mark_as_copy()
        directory.mark_as_promoted()
        assert (directory.is_copy, directory.is_promoted) == (True, False)
