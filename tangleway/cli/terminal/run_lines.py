"""Converts the events of a run to lines for people: the same lines as in the dashboard's log."""

import time
from collections.abc import Iterator

from ledger_core.units import NS_PER_US
from scenarios import AgentSaid, RunEvent, ScenarioBegan, observed
from tangleway.dashboard import AgentNews, AlarmRaised, Observation, RunBegan
from tangleway.dashboard.model import new_model, take
from tangleway.supervision.events import LieFound, ProcessReady


class RunLines:
    """Converts events to lines."""

    def __init__(self) -> None:
        self._model = new_model(0, sources={})

    def take(self, happening: RunEvent) -> Iterator[str]:
        """Yield the lines for an event, often none."""
        match happening:
            case AgentSaid(_, agent, "vehicle", {"skipped": {"reason": str(reason)}}):
                yield f"{agent} gave up a step: {reason}"
        log = self._model.log
        written = log.written
        for observation in _observations(happening, time.time_ns() // NS_PER_US):
            take(self._model, observation)
        number = f" (process {happening.process_id})" if isinstance(happening, ProcessReady) else ""
        if new := log.written - written:
            for line in log.lines[-new:]:
                yield f"{'' if line.who == 'run' else f'{line.who} '}{line.text}{number}"


def _observations(happening: RunEvent, at_us: int) -> Iterator[Observation]:
    """Return an event as the dashboard receives it."""
    match happening:
        case ScenarioBegan(title, agents, names):
            yield RunBegan(at_us=at_us, title=title, agents=agents, keys=dict(names))
        case AgentSaid(role, agent, "session" | "said" as kind, fields):
            yield AgentNews(at_us=at_us, role=role, agent=agent, kind=kind, fields=fields)
        case LieFound(by, about, _, reason):
            yield AlarmRaised(at_us=at_us, by=by, about=about, reason=reason)
        case _:
            yield from observed(happening, at_us)
