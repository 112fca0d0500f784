"""Collects the alerts that a simulation's agents would show to their owners."""

from collections import defaultdict
from collections.abc import Mapping

from scenarios.schema.document import Scenario
from tangleway.runtime import UTC, place_time

ALERT_LASTS_S = 90.0
"""How long an alert must stay the same: a queue that moves at an exit is no fault. [simulated s]"""

NAMES_MAX = 3
"""Maximum number of agents that a sentence names: a fleet often shares one mistake."""


class AlertLog:
    """The first alert of each agent about each subject."""

    def __init__(self) -> None:
        self._texts: dict[tuple[str, str], str] = {}
        self.summary = ""
        """A last sentence about the whole run; empty if there is none."""

    def add(self, agent: str, alerts: Mapping[str, str]) -> None:
        """Record an agent's present alerts, which are sentences by their subject."""
        for subject, text in alerts.items():
            self._texts.setdefault((agent, subject), text)

    @property
    def sentences(self) -> tuple[str, ...]:
        """Each different alert, after the names of its agents."""
        agents: defaultdict[str, set[str]] = defaultdict(set)
        for (agent, _), text in self._texts.items():
            agents[text].add(agent)
        named = tuple(f"{_listed(sorted(names))}: {text}" for text, names in agents.items())
        return (*named, self.summary) if self.summary else named


def in_scenario_terms(alerts: Mapping[str, str], scenario: Scenario) -> Mapping[str, str]:
    """Return a seller's alerts; one about its prices also names the date that it looks for."""
    if (text := alerts.get("price file")) is None:
        return alerts
    day = place_time(UTC, first_day=scenario.first_day).date()
    return {**alerts, "price file": f"{text} (by begins_at, the scenario's first day is {day})"}


def _listed(names: list[str]) -> str:
    more = f" and {len(names) - NAMES_MAX} more" if len(names) > NAMES_MAX else ""
    return ", ".join(names[:NAMES_MAX]) + more
