"""The space that a program keeps for a full disk."""

import errno
from types import SimpleNamespace

import pytest
import structlog

from tangleway.runtime import report_failure
from tangleway.runtime.disk_reserve import RESERVE_BYTES, RESERVE_FILE, WORKING_BYTES, DiskReserve


@pytest.fixture
def disk(tmp_path, monkeypatch):
    """Return a disk whose `room_bytes` are either free or in the reserve."""
    disk = SimpleNamespace(room_bytes=100_000_000)
    disk.kept_bytes = lambda: sum(it.stat().st_size for it in tmp_path.glob(RESERVE_FILE))
    monkeypatch.setattr(
        "shutil.disk_usage", lambda _: SimpleNamespace(free=disk.room_bytes - disk.kept_bytes())
    )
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


def test_reserve_never_fills_a_small_disk(tmp_path, disk):
    disk.room_bytes = RESERVE_BYTES + WORKING_BYTES
    DiskReserve(tmp_path).adjust()
    assert disk.kept_bytes() == 0


@pytest.mark.parametrize("code", [errno.ENOSPC, errno.EDQUOT])
def test_full_disk_is_named_and_not_called_a_bug(code):
    with structlog.testing.capture_logs() as lines:
        assert report_failure(OSError(code, "no room"), "kiosk") == 3
    assert lines[0]["reason"] == "the disk is full (no room): delete other files"
