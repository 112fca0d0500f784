"""The feed of the reports that an owner's agents leave on this machine."""

import asyncio
from collections.abc import Callable, Mapping

from tangleway.alerts.local_reports import LocalReport
from tangleway.dashboard.observed import Observation, ReportRead
from tangleway.runtime import Clock

READ_INTERVAL_S = 1.0

ReportReaders = Mapping[str, Callable[[], LocalReport]]
"""The functions that read the agents' reports, by name. They may block."""


async def follow_reports(
    readers: ReportReaders, *, emit: Callable[[Observation], None], clock: Clock
) -> None:
    """Pass on each report that has changed, until cancelled."""
    known: dict[str, LocalReport] = {}
    while True:
        reports = await asyncio.to_thread(lambda: {name: read() for name, read in readers.items()})
        for name, report in reports.items():
            if report != known.get(name):
                emit(ReportRead(at_us=clock.now_us(), agent=name, report=report))
        known = reports
        await clock.sleep(READ_INTERVAL_S)
