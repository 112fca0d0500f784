"""The note that each backup leaves at a site or a network, for its alerts and for `status`."""

import os
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from itertools import pairwise
from pathlib import Path
from statistics import median_low

import msgspec

from ledger_core.units import US_PER_S
from tangleway.alerts.kinds.service import BACKUP_FAILS, BACKUP_OVERDUE
from tangleway.alerts.problem import Problem
from tangleway.basics.quantity_text import rough_duration
from tangleway.basics.whole_files import write_whole

HISTORY_FILE = "backups.json"

BACKUP = "backup"
"""What the alerts are about."""

REGULAR_RUNS = 3
"""From this many runs on, backups count as regular: a person who tries one sees its error."""

REMEMBERED = 8
"""Number of remembered times, and of remembered folders."""

SPACING_US = 600 * US_PER_S
"""Backups that follow each other more closely count as one when the interval is estimated. [µs]"""

DEVIATION = 0.25
"""By this share, an interval may differ from the usual one, and still count as regular."""

MISSED_INTERVALS = 3
"""So many intervals may pass without a backup: daily ones on working days raise no alert."""

LATE_US = 1_800 * US_PER_S
"""Additional time for a timer's random delay, and for the backup itself. [µs]"""

CATCH_UP_S = 900.0
"""After the machine has started, its timer gets this long to make up for missed backups. [s]"""

REASON_LENGTH_MAX = 600


class BackupHistory(msgspec.Struct, kw_only=True):
    """The recent backups of a site or a network."""

    latest_us: int = 0
    """When the last backup was made; 0 for never. [µs since 1970]"""
    times_us: list[int] = []
    """The times of recent ones, at least `SPACING_US` apart. [µs since 1970]"""
    runs: dict[str, int] = {}
    """For each folder of backups, the number of runs from its first good one on."""
    tries_us: dict[str, list[int]] = {}
    """For each folder without a good backup, when runs have failed, at least `SPACING_US` apart."""
    failure: str = ""
    """Why the latest regular backup has failed; empty if a good one has followed."""

    def add(self, output: Path, *, made_at_us: int | None, failure: str, now_us: int) -> None:
        """Record a run. One that finds a file missing has both a time and a failure."""
        folder = str(output)
        if made_at_us is not None:
            self.latest_us = made_at_us
            # Later times were noted while the clock was wrong.
            self.times_us = [each for each in self.times_us if each <= made_at_us]
            if not self.times_us or made_at_us - self.times_us[-1] >= SPACING_US:
                self.times_us = [*self.times_us, made_at_us][-REMEMBERED:]
        tries_us = self.tries_us.pop(folder, [])
        if made_at_us is not None or folder in self.runs:
            tries_us = []
            self.runs[folder] = self.runs.pop(folder, 0) + 1
            self.runs = dict(list(self.runs.items())[-REMEMBERED:])
        else:  # A timer that has never worked counts, but a person's quick retries do not.
            if not tries_us or abs(now_us - tries_us[-1]) >= SPACING_US:
                tries_us = [*tries_us, now_us][-REGULAR_RUNS:]
            self.tries_us = dict([*self.tries_us.items(), (folder, tries_us)][-REMEMBERED:])
        if not failure or self.runs.get(folder, len(tries_us)) >= REGULAR_RUNS:
            self.failure = failure[:REASON_LENGTH_MAX]

    def is_overdue(self, now_us: int) -> bool:
        """Return whether backups were made at regular intervals, and have stopped."""
        intervals_us = [later - earlier for earlier, later in pairwise(self.times_us)]
        usual_us = median_low(intervals_us or [0])
        regular = sum(abs(each - usual_us) <= DEVIATION * usual_us for each in intervals_us)
        is_regular = regular >= max(REGULAR_RUNS - 1, len(intervals_us) / 2)
        return is_regular and now_us - self.latest_us > MISSED_INTERVALS * usual_us + LATE_US


def read_history(folder: Path) -> BackupHistory:
    """Return the history in a site's data folder or a node's folder; empty if there is none."""
    try:
        return msgspec.json.decode((folder / HISTORY_FILE).read_bytes(), type=BackupHistory)
    except (OSError, ValueError, msgspec.DecodeError):
        return BackupHistory()


def note_backup(
    folders: Iterable[Path],
    output: Path,
    *,
    made_at_us: int | None,
    failure: str = "",
    now_us: int = 0,
) -> None:
    """Add a run to the history in each folder, as far as these can be written.

    Args:
        now_us: The time of a run that has made no backup. [µs since 1970]
    """
    for folder in folders:
        with suppress(OSError), _as_owner_of(folder):
            history = read_history(folder)
            printable = failure.encode(errors="replace").decode()
            history.add(output, made_at_us=made_at_us, failure=printable, now_us=now_us)
            with suppress(UnicodeError):
                write_whole(folder / HISTORY_FILE, msgspec.json.encode(history))


def latest_backup(folder: Path) -> str:
    """Return where a folder's latest backup was made, or a placeholder for a message's command."""
    return next(reversed(read_history(folder).runs), "BACKUP")


def backup_faults(folder: Path, now_us: int) -> dict[str, Problem]:
    """Return the problem of the backups whose history is in a folder, if they have one."""
    history = read_history(folder)
    if history.failure:
        return {BACKUP: BACKUP_FAILS(reason=history.failure)}
    if history.is_overdue(now_us) and uptime_s() > CATCH_UP_S:
        age = rough_duration((now_us - history.latest_us) // US_PER_S)
        return {BACKUP: BACKUP_OVERDUE(age=age, file=folder / HISTORY_FILE)}
    return {}


def uptime_s() -> float:
    """Return the time since the machine has started."""
    return time.monotonic()  # On Linux, this clock begins there.


@contextmanager
def _as_owner_of(folder: Path) -> Iterator[None]:
    """Let root act as a folder's owner in a block: its own backups may have others' sites."""
    if not hasattr(os, "geteuid") or os.geteuid() != 0:
        yield
        return
    owner = folder.stat()
    group = os.getegid()
    try:
        os.setegid(owner.st_gid)
        os.seteuid(owner.st_uid)
        yield
    finally:
        os.seteuid(0)
        os.setegid(group)
