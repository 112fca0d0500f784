"""Finds the sites at which a reserve on other wires limits cars with fewer than three phases.

A site does not rely on the phases that a car announces, so it reserves current on the outlet's
other wires too. A planner who has rotated the outlets expects each car to load only its own wire.
"""

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from charger_agent import ChargerSettings
from charger_agent.agent import ChargerAgent
from charger_agent.power.wiring import PHASES, SiteLimits
from scenarios.schema.document import Scenario
from scenarios.simulation.agent_process import AgentProcess
from scenarios.simulation.alerts import AlertLog
from tangleway.runtime import Clock

SAMPLE_INTERVAL_S = 120.0
"""How often the sites are sampled. [simulated s]"""

LOST_SHARE_MIN = 0.05
"""The share of the cars' power that the reserve must cost for a warning."""

RESERVE_LIMITS = (
    "single-phase cars got less power than their own wires can carry, because the site also"
    " reserves current on the other wires of a three-phase outlet: give such cars single-phase"
    " outlets (7.4 kW), or the site more power"
)


class WireWatch:
    """Samples the sites with rotated outlets, if the scenario has cars with few phases."""

    def __init__(self, processes: Iterable[AgentProcess], scenario: Scenario, clock: Clock) -> None:
        vehicles: tuple[Any, ...] = scenario.vehicle
        has_few_phases = any(0 < each.phases < PHASES for each in vehicles)
        self._sites = [
            each
            for each in processes
            if has_few_phases and isinstance(each.settings, ChargerSettings)
            if any(outlet.phase_rotation for outlet in each.settings.outlets)
        ]
        """The sites that have no warning yet."""
        self._clock = clock

    async def run(self, alerts: AlertLog) -> None:
        """Sample the sites until cancelled, or until each has its warning."""
        while self._sites:
            await self._clock.sleep_story(SAMPLE_INTERVAL_S)
            for process in tuple(self._sites):
                if isinstance(agent := process.running_agent, ChargerAgent):
                    site = agent.trade.site
                    if _is_limited_by_reserve(site.limits, site.asked_w()):
                        alerts.add(process.name, {"wire reserve": RESERVE_LIMITS})
                        self._sites.remove(process)


def _is_limited_by_reserve(limits: SiteLimits, asked_w: dict[str, int]) -> bool:
    """Return whether cars would draw more if outlets had only the phases that their cars use."""
    exact = {
        name: replace(wiring, phases=min(wiring.used, wiring.phases))
        for name, wiring in limits.wirings.items()
    }
    wanted_w = {name: limits.wiring(name).drawn_w(power_w) for name, power_w in asked_w.items()}
    possible_w = sum(replace(limits, wirings=exact).shares_w(wanted_w).values())
    shares_w = limits.shares_w(asked_w)
    drawn_w = sum(limits.wiring(name).drawn_w(share_w) for name, share_w in shares_w.items())
    return drawn_w < (1 - LOST_SHARE_MIN) * possible_w
