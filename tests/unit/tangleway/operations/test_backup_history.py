"""Which histories of backups raise an alert, and which stay quiet."""

import random
from pathlib import Path

import pytest

from tangleway.operations.backups import backup_history
from tangleway.operations.backups.backup_history import HISTORY_FILE, backup_faults, note_backup

HOUR_US = 3_600_000_000
DISK = Path("/mnt/backup")


@pytest.fixture(autouse=True)
def _long_after_boot(monkeypatch):
    monkeypatch.setattr(backup_history, "uptime_s", lambda: 1e6)


def back_up(folder, *hours, output=DISK):
    for hour in hours:
        note_backup([folder], output, made_at_us=round((1_000 + hour) * HOUR_US))


def fail(folder, output=DISK):
    note_backup([folder], output, made_at_us=None, failure="the disk is full")


def kinds_at(folder, hour):
    return [each.kind for each in backup_faults(folder, round((1_000 + hour) * HOUR_US)).values()]


@pytest.mark.alerts("backup-overdue")
@pytest.mark.parametrize("interval", [0.1, 1, 24, 168])
def test_regular_backups_that_stop_raise_an_alert_until_the_next_one(tmp_path, interval):
    delay = random.Random(1)
    for number in range(12):
        hour = number * interval + delay.uniform(0, min(interval / 10, 0.08))
        assert not kinds_at(tmp_path, hour)
        back_up(tmp_path, hour)

    late = hour + 4 * interval + 1
    assert kinds_at(tmp_path, late) == ["backup-overdue"]
    back_up(tmp_path, late)
    assert not kinds_at(tmp_path, late)


def test_backups_on_working_days_raise_no_alert_at_the_weekend(tmp_path):
    back_up(tmp_path, 0, 24, 48, 72, 96)
    assert not kinds_at(tmp_path, 168)


@pytest.mark.parametrize("hours", [[], [0], [0, 1], [0, 0.01, 0.02, 0.03], [0, 1, 50, 700]])
def test_backups_by_hand_never_become_overdue(tmp_path, hours):
    back_up(tmp_path, *hours)
    assert not kinds_at(tmp_path, 10_000)


def test_machine_that_was_switched_off_gets_time_for_its_backup(tmp_path, monkeypatch):
    back_up(tmp_path, 0, 1, 2)
    monkeypatch.setattr(backup_history, "uptime_s", lambda: 60)
    assert not kinds_at(tmp_path, 50)


@pytest.mark.alerts("backup-fails")
def test_only_failures_of_a_regular_backup_raise_an_alert(tmp_path):
    back_up(tmp_path, 0)
    fail(tmp_path)
    for _ in range(3):
        fail(tmp_path, output=Path("/mnt/mistyped"))
    assert not kinds_at(tmp_path, 1)

    fail(tmp_path)
    assert kinds_at(tmp_path, 2) == ["backup-fails"]
    back_up(tmp_path, 3, output=Path("/mnt/new"))
    assert not kinds_at(tmp_path, 3)


def test_timer_whose_backup_has_never_worked_raises_an_alert_at_its_third_run(tmp_path):
    for hour in (0, 24, 48):
        assert not kinds_at(tmp_path, hour)
        now_us = (1_000 + hour) * HOUR_US
        note_backup([tmp_path], DISK, made_at_us=None, failure="it is read-only", now_us=now_us)

    assert kinds_at(tmp_path, 48) == ["backup-fails"]
    back_up(tmp_path, 49)
    assert not kinds_at(tmp_path, 49)


@pytest.mark.parametrize("content", [b"", b"[]", b"\xff", b'{"latest_us": "x"}'])
def test_damaged_history_begins_again(tmp_path, content):
    (tmp_path / HISTORY_FILE).write_bytes(content)
    assert not kinds_at(tmp_path, 0)
    back_up(tmp_path, 0, 1, 2)
    assert kinds_at(tmp_path, 50) == ["backup-overdue"]
