"""Warns weeks before the disk with an agent's journal is full.

Once a day, the free space is saved in the journal as a *sample*. The samples show how much the disk
loses on a usual day, whatever fills it: sales, a ledger, logs or other programs.
"""

import asyncio
import contextlib
import os
import shutil
import statistics
from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from ledger_core.units import BYTES_PER_MB, S_PER_HOUR, US_PER_S
from tangleway.alerts.kinds.operations import (
    DISK_FULL,
    DISK_READ_ONLY,
    DISK_UNUSABLE,
    disk_low,
)
from tangleway.alerts.problem import Problem
from tangleway.runtime.discovery import Telemetry
from tangleway.runtime.disk_reserve import FULL_BYTES
from tangleway.runtime.errors import JournalUnavailableError
from tangleway.runtime.journal.note_kinds import NoteKind
from tangleway.runtime.journal.notes import JournalNotes, NoteStore
from tangleway.runtime.runtime import Runtime

DAY_US = 24 * S_PER_HOUR * US_PER_S

# A forecast needs three days, so that one large copy raises no alert. It looks back two weeks.
SAMPLES_MIN = 4
SAMPLES_MAX = 15

ALERT_DAYS = 42
"""An alert begins this long before the disk is full: an owner may be away for weeks. [days]"""

FREE_MIN_BYTES = 500_000_000
"""With less free space, there is an alert whatever the forecast says: an update of the system, or
fifty charges at the same time, can use it up."""

LOOK_EVERY_S = 60.0
"""Interval between two looks at a disk that has enough space. [real s]"""

REPORT_EVERY_S = 1.0
"""Interval at which an alert is published, so that `tangleway status` receives it. [real s]"""


class DiskSample(NamedTuple):
    """The free space at one moment."""

    at_us: int
    free_bytes: int


SAMPLES_NOTE = NoteKind("disk/free", list[DiskSample])
"""Name of the journal entry with the samples, oldest first."""


def days_left(samples: Sequence[DiskSample], free_bytes: int) -> int | None:
    """Return in how many days a disk is full; None if it is not filling up, or that is unknown."""
    if len(samples) < SAMPLES_MIN:
        return None
    daily_loss = statistics.median(
        (earlier.free_bytes - later.free_bytes) * DAY_US / (later.at_us - earlier.at_us)
        for earlier, later in pairwise(samples)
    )
    return int(free_bytes / daily_loss) if daily_loss > 0 else None


def _is_low(free_bytes: int, days: int | None) -> bool:
    return free_bytes < FREE_MIN_BYTES or (days is not None and days < ALERT_DAYS)


def is_read_only(folder: Path) -> bool:
    """Return whether a folder's disk is mounted read-only, as Linux does after its errors."""
    return hasattr(os, "statvfs") and bool(os.statvfs(folder).f_flag & os.ST_RDONLY)


def unusable_disk(folder: Path, *, least_bytes: int = FULL_BYTES) -> Problem | None:
    """Return an alert if a folder's disk is full, or cannot be written."""
    try:
        if is_read_only(folder):
            return DISK_READ_ONLY(folder=folder)
        if shutil.disk_usage(folder).free < least_bytes:
            return DISK_FULL(folder=folder)
    except OSError as error:
        return DISK_UNUSABLE(folder=folder, reason=error.strerror)
    return None


async def saved_samples(journal: NoteStore) -> list[DiskSample]:
    """Return the samples in a journal, oldest first."""
    return await JournalNotes(journal, SAMPLES_NOTE).get() or []


def disk_problem(folder: Path, samples: Sequence[DiskSample]) -> Problem | None:
    """Return an alert if the disk with an agent's journal is filling up."""
    free_bytes = shutil.disk_usage(folder).free
    if not _is_low(free_bytes, days := days_left(samples, free_bytes)):
        return None
    return disk_low(free_bytes // BYTES_PER_MB, days)


async def watch_disk(runtime: Runtime, telemetry: Telemetry) -> None:
    """Report a disk that fills up, until cancelled: as telemetry, and once a day in the log."""
    if runtime.folder is None or runtime.settings.clock.epoch_us:
        await asyncio.Event().wait()  # Simulations have no disk, and scenarios end soon.
        return
    notes = JournalNotes(runtime.journal, SAMPLES_NOTE)
    samples = await notes.get() or []
    next_warning_us = 0

    while True:
        now = DiskSample(runtime.clock.now_us(), shutil.disk_usage(runtime.folder).free)
        # If the clock was set back, the samples from its future are dropped.
        samples = [each for each in samples if each.at_us <= now.at_us]
        if not samples or now.at_us - samples[-1].at_us >= DAY_US:
            samples = [*samples, now][-SAMPLES_MAX:]
            with contextlib.suppress(JournalUnavailableError):  # A full disk needs its alert most.
                await notes.set("", samples)

        days = days_left(samples, now.free_bytes)
        is_low = _is_low(now.free_bytes, days)
        if is_low:
            facts = {"free_mb": now.free_bytes // BYTES_PER_MB, "days_left": days}
            telemetry.publish("disk", **facts)
            if now.at_us >= next_warning_us:
                next_warning_us = now.at_us + DAY_US
                runtime.log.warning(
                    "the disk is filling up: delete files, or use a larger one", **facts
                )
        await runtime.clock.sleep(REPORT_EVERY_S if is_low else LOOK_EVERY_S)
