"""Collects the alerts that the agents of a run with real processes have raised."""

import time
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path

import msgspec

from scenarios.run.events import AgentSaid, RunEvent
from scenarios.simulation.alerts import ALERT_LASTS_S, AlertLog

LASTS_MIN_S = 3.0
"""However fast a scenario runs, a shorter alert may only be a process that starts. [real s]"""

NODE_ALERTS = frozenset({"ledger", "own ledger"})
"""The alerts about an offline node, which a run reports itself."""


class _LogLine(msgspec.Struct):
    agent: str
    alerts: dict[str, str]


class RunAlerts:
    """Sellers' lasting alerts, and each alert that is in an agent's log.

    Telemetry only shows the present state, so it may miss a function that has failed once.
    """

    def __init__(self, speed: float) -> None:
        self._lasts_s = max(LASTS_MIN_S, ALERT_LASTS_S / speed)
        self._since_s: dict[str, dict[tuple[str, str], float]] = {}
        self._alerts = AlertLog()

    def take(self, event: RunEvent) -> None:
        """Record the alerts in a seller's telemetry."""
        if not isinstance(event, AgentSaid) or event.kind != "seller":
            return
        faults, now_s = event.fields.get("faults"), time.monotonic()
        present = faults.items() if isinstance(faults, Mapping) else ()
        earlier = self._since_s.get(event.agent, {})
        since_s = {(key, str(text)): earlier.get((key, str(text)), now_s) for key, text in present}
        self._since_s[event.agent] = since_s
        for (key, text), began_s in since_s.items():
            if now_s - began_s >= self._lasts_s and key not in NODE_ALERTS:
                self._alerts.add(event.agent, {key: text})

    def sentences(self, logs: Iterable[Path]) -> tuple[str, ...]:
        """Return each different alert, after the names of its agents."""
        for log in logs:
            for line in _lines_with_alerts(log):
                self._alerts.add(line.agent, line.alerts)
        return self._alerts.sentences


def _lines_with_alerts(path: Path) -> Iterator[_LogLine]:
    with suppress(FileNotFoundError), path.open("rb") as log:
        for line in log:
            if b'"alerts"' in line:
                with suppress(msgspec.DecodeError):  # A kill may have cut the line.
                    yield msgspec.json.decode(line, type=_LogLine)
