"""The space that a program keeps for a full disk."""

import errno
import sqlite3
import sys
from contextlib import closing
from types import SimpleNamespace

import pytest
import structlog

from tangleway.runtime import SqlJournal, report_failure
from tangleway.runtime.disk_reserve import (
    JOURNAL_ROOM_BYTES,
    PART_BYTES,
    RESERVE_BYTES,
    RESERVE_FILE,
    WORKING_BYTES,
    DiskReserve,
)
from tangleway.runtime.disk_watch import SAMPLES_NOTE


@pytest.fixture
def disk(tmp_path, monkeypatch):
    """Return a disk whose `room_bytes` are either free or in the reserve."""
    disk = SimpleNamespace(room_bytes=100_000_000)
    disk.kept_bytes = lambda: sum(it.stat().st_size for it in tmp_path.glob(RESERVE_FILE))

    def usage(_):
        free = disk.room_bytes - disk.kept_bytes()  # It is negative once root uses its own share.
        return SimpleNamespace(free=max(0, free), used=10**9 - free)

    monkeypatch.setattr("shutil.disk_usage", usage)
    return disk


def test_reserve_gives_only_what_is_needed_and_returns_when_there_is_room(tmp_path, disk):
    reserve = DiskReserve(tmp_path)
    reserve.adjust()
    assert (disk.kept_bytes(), reserve.is_disk_full) == (RESERVE_BYTES, False)

    disk.room_bytes = RESERVE_BYTES
    reserve.adjust()
    assert (disk.kept_bytes(), reserve.is_disk_full) == (RESERVE_BYTES - WORKING_BYTES, True)
    assert DiskReserve(tmp_path).was_used

    disk.room_bytes = 100_000_000
    reserve.adjust()
    assert (disk.kept_bytes(), reserve.is_disk_full) == (RESERVE_BYTES, False)
    assert not DiskReserve(tmp_path).was_used


def test_reserve_stops_giving_while_its_parts_only_refill_roots_share(tmp_path, disk):
    DiskReserve(tmp_path).adjust()

    disk.room_bytes = -100_000_000
    for _ in range(10):
        DiskReserve(tmp_path).adjust()
    assert disk.kept_bytes() == pytest.approx(RESERVE_BYTES - PART_BYTES, abs=1)
    assert not DiskReserve(tmp_path).give_part()

    disk.room_bytes = RESERVE_BYTES - PART_BYTES // 2
    DiskReserve(tmp_path).adjust()
    DiskReserve(tmp_path).adjust()
    assert disk.room_bytes - disk.kept_bytes() >= WORKING_BYTES


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux allocates beyond a file's end")
async def test_journal_beside_a_reserve_gets_its_room_back_after_its_log_was_emptied(tmp_path):
    def room_bytes():
        return (tmp_path / "journal.db-wal").stat().st_blocks * 512

    journal = await SqlJournal.open(tmp_path / "journal.db")
    try:
        assert room_bytes() < JOURNAL_ROOM_BYTES
        (tmp_path / RESERVE_FILE).touch()
        await journal.note(SAMPLES_NOTE.name, b"1")
        assert room_bytes() >= JOURNAL_ROOM_BYTES

        with closing(sqlite3.connect(tmp_path / "journal.db")) as other:
            other.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        assert room_bytes() < JOURNAL_ROOM_BYTES
        await journal.note(SAMPLES_NOTE.name, b"2")
        assert room_bytes() >= JOURNAL_ROOM_BYTES
    finally:
        await journal.close()


def test_reserve_never_fills_a_small_disk(tmp_path, disk):
    disk.room_bytes = RESERVE_BYTES + WORKING_BYTES
    DiskReserve(tmp_path).adjust()
    assert disk.kept_bytes() == 0


@pytest.mark.parametrize("code", [errno.ENOSPC, errno.EDQUOT])
def test_full_disk_is_named_and_not_called_a_bug(code):
    with structlog.testing.capture_logs() as lines:
        assert report_failure(OSError(code, "no room"), "kiosk") == 3
    assert lines[0]["reason"] == "the disk is full (no room): delete other files"
