"""The record of a run's outages, lies and alarms, with their times."""

from dataclasses import dataclass, replace

from scenarios.checks.evidence import BrokerWord
from scenarios.run.events import (
    DATABASE,
    AgentSaid,
    DatabaseFaultInjected,
    DatabaseFollowed,
    LieBegan,
    ProcessFaultInjected,
    RunEvent,
)
from tangleway.supervision.events import LieFound, ProcessDied, ProcessReady


@dataclass(frozen=True, slots=True, kw_only=True)
class Outage:
    """A time in which a process was offline."""

    name: str
    """The process."""
    from_us: int
    """Start of the outage. [µs since the Unix epoch]"""
    until_us: int | None = None
    """End of the outage; None if the process never returned. [µs since the Unix epoch]"""
    wanted: bool = False
    """Whether the outage is part of the scenario's plan."""

    def covers_us(self, from_us: int, until_us: int) -> int:
        """Return for how much of a period the outage lasted. [µs]"""
        end_us = until_us if self.until_us is None else min(until_us, self.until_us)
        return max(0, end_us - max(from_us, self.from_us))


@dataclass(frozen=True, slots=True, kw_only=True)
class Alarm:
    """All alarms from one source about the same process."""

    by: str
    """The alarms' source: the node, or a validator."""
    about: str
    """The alarms' subject: a validator, or the node."""
    position: int
    """Position of a record, or size of a checkpoint, at which two versions of the ledger differ;
    taken from the first alarm."""
    reason: str
    """The reason in the first alarm."""
    count: int = 1
    """The number of alarms."""


class RunEventLog:
    """Records the events of a run that its final checks need.

    Args:
        reads_broker: Whether to record all agents' telemetry too.
    """

    def __init__(self, *, reads_broker: bool = False) -> None:
        self._reads_broker = reads_broker
        self.overheard: list[BrokerWord] = []
        self.outages: list[Outage] = []
        self.lies_from_us: dict[str, int] = {}
        self._alarms: dict[tuple[str, str], Alarm] = {}
        self._faulted: set[str] = set()

    @property
    def alarms(self) -> tuple[Alarm, ...]:
        """The alarms by source and subject, in the order of their first occurrence."""
        return tuple(self._alarms.values())

    @property
    def undetected_lies(self) -> frozenset[str]:
        """Validators that cheat, but have caused no alarm yet."""
        return frozenset(self.lies_from_us) - {alarm.about for alarm in self.alarms}

    def take(self, happening: RunEvent, at_us: int) -> None:
        """Process an event.

        Args:
            happening: Any event.
            at_us: The event's time. [µs since the Unix epoch]
        """
        match happening:
            case ProcessFaultInjected(name):
                self._faulted.add(name)
            case ProcessDied(name) if not self._open_outage_indexes(name):
                wanted = name in self._faulted
                self._faulted.discard(name)
                self.outages.append(Outage(name=name, from_us=at_us, wanted=wanted))
            case ProcessReady(name):
                for index in self._open_outage_indexes(name):
                    self.outages[index] = replace(self.outages[index], until_us=at_us)
            case DatabaseFaultInjected():
                self.outages.append(Outage(name=DATABASE, from_us=at_us, wanted=True))
            case DatabaseFollowed():
                for index in self._open_outage_indexes(DATABASE):
                    self.outages[index] = replace(self.outages[index], until_us=at_us)
            case AgentSaid(_, agent, kind, fields) if self._reads_broker:
                word = BrokerWord(at_us=at_us, agent=agent, kind=kind, fields=fields)
                self.overheard.append(word)
            case LieBegan(name):
                self.lies_from_us.setdefault(name, at_us)
            case LieFound():
                self._count_alarm(happening)

    def _open_outage_indexes(self, name: str) -> list[int]:
        """Return the indexes of a process's open outages."""
        outages = enumerate(self.outages)
        return [
            index for index, outage in outages if outage.name == name and outage.until_us is None
        ]

    def _count_alarm(self, alarm: LieFound) -> None:
        """Count an alarm, and keep the first of its kind."""
        key = (alarm.by, alarm.about)
        known = self._alarms.get(key)
        self._alarms[key] = (
            replace(known, count=known.count + 1)
            if known
            else Alarm(by=alarm.by, about=alarm.about, position=alarm.position, reason=alarm.reason)
        )
