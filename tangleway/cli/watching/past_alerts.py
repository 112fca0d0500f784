"""Puts the alerts from before a dashboard was opened into its log, from the sellers' traces."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from ledger_core import TanglewayError
from ledger_core.units import US_PER_DAY
from tangleway.alerts.alert import Level
from tangleway.basics.visible_text import visible
from tangleway.dashboard.model.logbook import Logbook
from tangleway.operations.folders.own_sales import sales_files
from tangleway.runtime.traces.alerts import ALERTS
from tangleway.runtime.traces.files import (
    TraceEntry,
    TraceKind,
    device_folder,
    entries_between,
    traces_folder,
)

ALERTS_SHOWN_MAX = 1_000
"""A flapping device must leave room in the log for what happens next."""


def log_past_alerts(log: Logbook, paths: Sequence[Path], *, now_us: int) -> None:
    """Write the last day's alerts of the sellers at some paths; the log shows no dates."""
    found = [each for path in paths for each in _alerts_at(path, now_us)]
    found.sort(key=lambda each: each[1].at_us)
    for seller, entry in found[-ALERTS_SHOWN_MAX:]:
        text = visible(entry.text)
        if entry.kind is TraceKind.ALERT:
            log.write(entry.at_us, seller, text, level=Level.ERROR)
        elif entry.kind is TraceKind.ALERT_ENDED:
            log.write(entry.at_us, seller, f"alert is over: {text}")
        else:
            log.write(entry.at_us, seller, text)


def _alerts_at(path: Path, now_us: int) -> Iterator[tuple[str, TraceEntry]]:
    with suppress(TanglewayError, OSError):  # The path has no seller, or another user's.
        for each in sales_files(path):
            if name := each.settings.name:
                folder = device_folder(traces_folder(each.journal, name), ALERTS)
                for entry in entries_between(folder, now_us - US_PER_DAY, now_us):
                    yield name, entry
