"""Keeps a process's alerts in a file, for `site run` and the owner's commands on this machine."""

from collections.abc import Callable
from pathlib import Path

from tangleway.alerts.faults import Faults
from tangleway.alerts.local_reports import LocalReport, write_report
from tangleway.runtime.clock import Clock

LOCAL_REPORT_S = 5.0
"""Shortest interval between two changes of a report. [real s]"""


async def keep_report(file: Path, faults: Callable[[], Faults], clock: Clock) -> None:
    """Write each change until cancelled, and then delete the file."""
    written = None
    try:
        while True:
            if (report := LocalReport.of(faults())) != written:
                write_report(file, report)
                written = report
            await clock.sleep(LOCAL_REPORT_S)
    finally:
        write_report(file, LocalReport())
