"""The data directory: one node at a time."""

import os
import shutil
from contextlib import closing
from pathlib import Path

import pytest

from ledger_core import RECORD_SIZE
from tangleway.node import DataInUseError, LogWriteError
from tangleway.node.log.local_log import LocalLog
from tangleway.node.log.port import LogEntry
from tangleway.node.store.data_directory import RESERVE_BUDGET_MIN, WRITE_AHEAD_BYTES, DataDirectory


def test_it_is_made_when_it_is_not_there(tmp_path: Path) -> None:
    """Folders on the way are made, too; the files have their names in it."""
    with DataDirectory(tmp_path / "a" / "b") as directory:
        assert directory.log == tmp_path / "a" / "b" / "log.sqlite"
        assert directory.index.parent.is_dir()


def test_a_second_node_is_refused_and_told_who_is_there(tmp_path: Path) -> None:
    """The sentence names the process that works there, and that one is not disturbed."""
    with DataDirectory(tmp_path):
        with pytest.raises(DataInUseError, match=f"process {os.getpid()}"):
            DataDirectory(tmp_path)
        with pytest.raises(DataInUseError):
            DataDirectory(tmp_path)


def test_it_is_free_again_afterwards(tmp_path: Path) -> None:
    """The next node may have it, though the lock's file is still there."""
    with DataDirectory(tmp_path):
        pass
    with DataDirectory(tmp_path):
        assert (tmp_path / "lock").exists()


def test_a_place_that_is_no_directory_is_named(tmp_path: Path) -> None:
    """A file in its place is an error that names it."""
    (tmp_path / "file").write_bytes(b"")
    with pytest.raises(LogWriteError, match="file"):
        DataDirectory(tmp_path / "file")


def test_a_copy_is_told_until_somebody_vouches_for_it(tmp_path: Path) -> None:
    """Wherever it comes from, and also where the first one was; a restart makes it no better."""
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


def test_a_damaged_note_is_that_of_a_copy(tmp_path: Path) -> None:
    """One flipped bit ends no node; nobody knows any more whether this was copied."""
    with DataDirectory(tmp_path) as directory:
        assert not directory.is_copy
        content = directory.home_is.read_bytes()
        directory.home_is.write_bytes(bytes([content[0] | 0x80]) + content[1:])
        assert directory.is_copy


@pytest.mark.parametrize("written_before", [0, 2])
async def test_an_extended_write_ahead_file_loses_no_batch_in_a_crash(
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


def test_a_small_budget_leaves_no_room_for_an_extended_write_ahead_file(tmp_path: Path) -> None:
    """The log takes only what it has written."""
    with DataDirectory(tmp_path) as directory, closing(LocalLog(directory.log)) as log:
        before = log.disk_bytes()
        directory.keep_reserve(budget_bytes=RESERVE_BUDGET_MIN - 1)
        directory.extend_write_ahead_file()
        assert log.disk_bytes() == before


def test_a_promotion_does_not_shorten_the_wait_of_a_real_copy(tmp_path: Path) -> None:
    with DataDirectory(tmp_path) as directory:
        directory.mark_as_promoted()
        assert (directory.is_copy, directory.is_promoted) == (True, True)
        directory.mark_as_copy()
        directory.mark_as_promoted()
        assert (directory.is_copy, directory.is_promoted) == (True, False)
