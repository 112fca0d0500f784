"""Reads the alerts of a simulation's sellers, and records those that last."""

from collections.abc import Iterable

from charger_agent.agent import ChargerAgent
from scenarios.schema.document import Scenario
from scenarios.simulation.agent_process import AgentProcess
from scenarios.simulation.alerts import ALERT_LASTS_S, AlertLog, in_scenario_terms
from scenarios.simulation.site_changes import SiteChanges
from tangleway.alerts.faults import Faults
from tangleway.runtime import Clock

ALERTS_FROM_S = 30.0
"""When after the scenario's beginning the alerts are first read. [simulated s]"""

ALERTS_EVERY_S = 900.0
"""The interval between two readings. [simulated s]"""


async def watch_alerts(
    sellers: Iterable[AgentProcess], log: AlertLog, *, scenario: Scenario, clock: Clock
) -> None:
    """Read the alerts of the sellers that have had some or may have changed, until cancelled."""
    sellers = list(sellers)
    changes = SiteChanges()
    alerting: set[str] = set()
    await clock.sleep_story(scenario.begins_s + ALERTS_FROM_S - clock.story_s())
    while True:
        due = (each for each in sellers if changes.has_changed(each) or each.name in alerting)
        earlier = _present_alerts(due)
        alerting = {name for name, _, _ in earlier}
        await clock.sleep_story(ALERT_LASTS_S)
        later = _present_alerts(each for each in sellers if each.name in alerting)
        for name, subject, text in sorted(earlier & later):
            log.add(name, in_scenario_terms({subject: text}, scenario))
        await clock.sleep_story(ALERTS_EVERY_S - ALERT_LASTS_S)


def _present_alerts(sellers: Iterable[AgentProcess]) -> set[tuple[str, str, str]]:
    return {
        (seller.name, subject, text)
        for seller in sellers
        for subject, text in _faults_of(seller.running_agent).published.items()
    }


def _faults_of(agent: object) -> Faults:
    if isinstance(agent, ChargerAgent):  # Its whole status takes twice as long.
        return agent.trade.overview.faults
    backend = getattr(agent, "trade", None)
    return Faults.quoting(backend.status.get("faults")) if backend else Faults()
