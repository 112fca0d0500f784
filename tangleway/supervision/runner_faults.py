"""The faults that `site run` and `ledger run` see from outside their parts."""

import time
from collections import defaultdict, deque
from pathlib import Path

from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds.operations import (
    CLOCK_UNCONFIRMED,
    PROCESS_DYING,
    PROCESS_STOPPED,
)
from tangleway.alerts.problem import Problem
from tangleway.node.process import clock_warning
from tangleway.runtime.disk_watch import unusable_disk
from tangleway.supervision.events import ProcessDied, ProcessEvent
from tangleway.supervision.keeper import is_hopeless

# A part keeps dying if it has died so often within so many seconds.
DEATHS_ALERTED = 3
DEATHS_WITHIN_S = 3_600.0

STABLE_MIN_S = 60.0
"""Its alert ends when it has run for twice `notify_after_s`, but at least this long. [s]"""


class RunnerFaults:
    """Watches a runner's processes, disk and clock.

    Args:
        data: The folder with the parts' data and logs.
        ledger: The data folder of its node, if it has one.
    """

    def __init__(self, data: Path, *, ledger: Path | None, notify_after_s: float) -> None:
        self._data = data
        self._ledger = ledger
        self._stable_s = max(STABLE_MIN_S, 2 * notify_after_s)
        self._deaths: dict[str, ProcessDied] = {}  # The latest one of each part.
        self._death_times_s = defaultdict[str, deque[float]](lambda: deque(maxlen=DEATHS_ALERTED))

    def observe(self, event: ProcessEvent) -> None:
        """Count the deaths of each part."""
        if isinstance(event, ProcessDied) and (is_hopeless(event) or not unusable_disk(self._data)):
            self._deaths[event.name] = event  # A bad disk has its own alert.
            self._death_times_s[event.name].append(time.monotonic())

    def present(self) -> Faults:
        """Return the present problems."""
        clock_text = clock_warning(self._ledger) if self._ledger else ""
        return Faults(
            {
                "disk space": unusable_disk(self._data),
                "date": CLOCK_UNCONFIRMED.quoting_any(clock_text),
                **{f"{name} process": self._process_problem(name) for name in self._deaths},
            }
        )

    def _process_problem(self, name: str) -> Problem | None:
        death = self._deaths[name]
        times_s = self._death_times_s[name]
        if is_hopeless(death):
            return PROCESS_STOPPED(reason=death.last_line)
        is_often = len(times_s) == DEATHS_ALERTED and times_s[-1] - times_s[0] < DEATHS_WITHIN_S
        if not is_often or time.monotonic() - times_s[-1] > self._stable_s:
            return None
        return PROCESS_DYING(how=death.how, log=f"{self._data}/logs/{name}.log")
