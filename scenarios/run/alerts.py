"""Collects the alerts that the agents of a run with real processes raise, as they happen."""

import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path

import msgspec

from scenarios.checks.skipped import SKIPPED_EVENT
from scenarios.run.events import AgentSaid, ChangeFailed, RunEvent
from scenarios.simulation.alerts import ALERT_LASTS_S, AlertLog
from tangleway.basics.recent_warnings import given_up

LASTS_MIN_S = 3.0
"""However fast a scenario runs, a shorter alert may only be a process that starts. [real s]"""

NODE_ALERTS = frozenset({"ledger", "own ledger"})
"""The alerts about an offline node, which a run reports itself."""


class _LogLine(msgspec.Struct):
    agent: str
    event: str = ""
    alerts: dict[str, str] = {}
    step: int = 0
    kind: str = ""
    reason: str = ""


class RunAlerts:
    """Sellers' lasting alerts, and each alert that is in an agent's log.

    Telemetry only shows the present state, so it may miss a function that has failed once.

    Args:
        warn: Is called once for each alert, and each step that was given up, with the agent's
            name, the subject and the text.
    """

    def __init__(
        self, speed: float, warn: Callable[[str, str, str], None] = lambda *_: None
    ) -> None:
        self._lasts_s = max(LASTS_MIN_S, ALERT_LASTS_S / speed)
        self._since_s: dict[str, dict[tuple[str, str], float]] = {}
        self._alerts = AlertLog()
        self._warn = warn
        self._warned: set[tuple[str, str]] = set()
        self._read_bytes: dict[Path, int] = {}

    def take(self, event: RunEvent) -> None:
        """Record the alerts in a seller's telemetry, and a change that has failed."""
        if isinstance(event, ChangeFailed):
            text = f"a change has failed: {event.reason}"
            self._add("scenario", {f"change at {event.change.at_s:g} s": text})
        if not isinstance(event, AgentSaid) or event.kind != "seller":
            return

        faults = event.fields.get("faults")
        now_s = time.monotonic()
        present = faults.items() if isinstance(faults, Mapping) else ()
        earlier = self._since_s.get(event.agent, {})
        since_s = {(key, str(text)): earlier.get((key, str(text)), now_s) for key, text in present}
        self._since_s[event.agent] = since_s
        for (key, text), began_s in since_s.items():
            if now_s - began_s >= self._lasts_s and key not in NODE_ALERTS:
                self._add(event.agent, {key: text})

    def read_logs(self, logs: Iterable[Path]) -> None:
        """Record what the logs have gained since the last call."""
        for log in logs:
            for line in self._new_lines(log):
                self._add(line.agent, line.alerts)
                if line.event == SKIPPED_EVENT:
                    self._warn_once(line.agent, given_up(line.step, line.kind), line.reason)

    def sentences(self, logs: Iterable[Path]) -> tuple[str, ...]:
        """Return each different alert, after the names of its agents."""
        self.read_logs(logs)
        return self._alerts.sentences

    def _add(self, agent: str, alerts: Mapping[str, str]) -> None:
        self._alerts.add(agent, alerts)
        for about, text in alerts.items():
            self._warn_once(agent, about, text)

    def _warn_once(self, agent: str, about: str, text: str) -> None:
        if (agent, about) not in self._warned:
            self._warned.add((agent, about))
            self._warn(agent, about, text)

    def _new_lines(self, path: Path) -> Iterator[_LogLine]:
        with suppress(OSError), path.open("rb") as log:
            start = self._read_bytes.get(path, 0)
            log.seek(start if start <= path.stat().st_size else 0)  # It may have been rotated.
            for line in log:
                if line.endswith(b"\n"):  # Otherwise it is read again.
                    self._read_bytes[path] = log.tell()
                if b'"alerts"' in line or SKIPPED_EVENT.encode() in line:
                    with suppress(msgspec.DecodeError):  # A kill may have cut the line.
                        yield msgspec.json.decode(line, type=_LogLine)
