"""Records faults and alarms of a running scenario, with their times, for the report."""

from ledger_core.units import US_PER_S
from scenarios.reporting.picture import Incident, PlotPoint
from scenarios.run.event_log import RunEventLog
from scenarios.run.events import ChangeBegan, ClockStarted, FinalityMoved, RunEvent, TimeIsUp
from scenarios.schema.change_table import ChangeTable
from tangleway.supervision.events import LieFound


class Chronicle:
    """Records events that only the report needs."""

    def __init__(self) -> None:
        self.finals: list[PlotPoint] = []
        self.final_sizes: list[PlotPoint] = []
        self.checkpoint: tuple[int, bytes] = (0, b"")
        self.changes: list[ChangeTable] = []
        self.has_clock_started = False
        self.took_s = 0.0
        """The time from the first event to the latest one. [s]"""
        self._began_us = 0
        self._event_log = RunEventLog()
        self._alarms: dict[tuple[str, str], Incident] = {}
        self._ends: list[Incident] = []

    def take(self, happening: RunEvent, at_us: int) -> None:
        """Process an event.

        Args:
            happening: Any event.
            at_us: The event's time. [µs since the Unix epoch]
        """
        self._event_log.take(happening, at_us)
        self._began_us = self._began_us or at_us
        self.took_s = (at_us - self._began_us) / US_PER_S
        match happening:
            case ClockStarted():
                self.has_clock_started = True
            case LieFound(by=by, about=about, reason=reason):
                words = f"alarm about {about}: {reason}"
                moment = Incident(kind="alarm", whom=by, words=words, from_us=at_us)
                self._alarms.setdefault((by, about), moment)
            case FinalityMoved(size=size, wait_ms=wait_ms, root=root):
                self.checkpoint = (size, root)
                self.final_sizes.append(PlotPoint(at_us, size))
                if wait_ms is not None:
                    self.finals.append(PlotPoint(at_us, wait_ms))
            case ChangeBegan(change=change):
                self.changes.append(change)
            case TimeIsUp(limit_s=limit_s):
                words = f"time is up after {limit_s:g} s"
                self._ends.append(Incident(kind="death", whom="story", words=words, from_us=at_us))

    @property
    def moments(self) -> tuple[Incident, ...]:
        """Faults and alarms, in order."""
        outages = [
            Incident(
                kind="fault" if outage.wanted else "death",
                whom=outage.name,
                words="killed by the scenario" if outage.wanted else "died",
                from_us=outage.from_us,
                until_us=outage.until_us,
            )
            for outage in self._event_log.outages
        ]
        lies = [
            Incident(kind="lie", whom=name, words="begins to lie", from_us=at_us)
            for name, at_us in self._event_log.lies_from_us.items()
        ]
        found = [*outages, *lies, *self._alarms.values(), *self._ends]
        return tuple(sorted(found, key=lambda moment: moment.from_us))
