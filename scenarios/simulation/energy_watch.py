"""Compares what each site's devices have delivered with its bills, at the end of a simulation.

Checks:

- `energy_billed`: each site has billed the energy that its devices have delivered. Unsold energy
  stays within a slice for each charge that a fault or a cheat may have affected.
"""

from collections import defaultdict
from collections.abc import Sequence
from typing import TYPE_CHECKING

from charger_agent import ChargerSettings
from charger_agent.drivers.simulated import SimulatedChargerOptions
from charger_agent.policy import (
    LIMIT_LIFE_MIN_S,
    OVERRUN_S,
    SLICE_LIMIT_MAX_S,
    SLICE_S,
    slice_wh_of,
    usual_slice_wh,
)
from ledger_core.units import S_PER_HOUR
from scenarios.checks.evidence import RunEvidence, Side
from scenarios.checks.invariants import Finding, counted, finding_of
from scenarios.schema.sites import SIMULATED
from scenarios.simulation.agent_process import AgentProcess
from scenarios.simulation.battery_watch import WHOLE
from scenarios.simulation.sale_watch import SLICES_MAX
from tangleway.negotiation import DialogueState, Role, Service
from tangleway.runtime import driver_options

if TYPE_CHECKING:
    from scenarios.simulation.world import World

ROUNDING_WH = 2
"""How far a bill may differ from the exact energy, because its registers count whole Wh. [Wh]"""


async def energy_billed(world: "World", evidence: RunEvidence) -> Finding:
    """Check each honest charging site whose loss has a limit."""
    sales = defaultdict[str, list[Side]](list)
    for side in evidence.told_by_honest.sides:
        if side.service is Service.CHARGE and side.role is Role.SELLER:
            sales[side.agent].append(side)

    faults = []
    checked = []
    unlimited = []
    for site in world.sellers:
        if not (isinstance(site.settings, ChargerSettings) and site.agent.is_honest):
            continue
        sold = sales[site.name]
        metered_wh = world.devices.counted_wh(site.name)
        sold_wh = sum(side.quantity for side in sold)
        if abs(metered_wh - sold_wh) > ROUNDING_WH * len(sold):
            if not _has_limited_loss(site, site.settings):
                unlimited.append(site.name)
                continue
            allowed_wh = await _allowed_wh(world, site, sold)
            if not sold_wh <= metered_wh <= sold_wh + allowed_wh:
                faults.append(
                    f"{site.name} has delivered {metered_wh} Wh and billed {sold_wh} Wh, but at"
                    f" most {allowed_wh} Wh may stay unsold"
                )
        checked.append(site.name)

    detail = f"{counted(checked, 'site', 'sites')} checked against their bills"
    if unlimited:
        detail += f"; the loss of {', '.join(unlimited)} has no limit"
    return finding_of("energy_billed", faults, detail)


def _has_limited_loss(site: AgentProcess, settings: ChargerSettings) -> bool:
    """Return whether a site has all its bills, and simulated devices that stop without it."""
    if site.journal.was_restored or any(outlet.driver != SIMULATED for outlet in settings.outlets):
        return False
    shared = settings.drivers.get(SIMULATED, {})
    for outlet in settings.outlets:
        options = driver_options(shared | outlet.options, SimulatedChargerOptions, driver=SIMULATED)
        runs_on = outlet.fallback_w or options.limits in {"none", "lasting"}
        if runs_on and (site.starts > 1 or options.silent_at_s is not None):
            return False
    return True


async def _allowed_wh(world: "World", site: AgentProcess, sales: Sequence[Side]) -> int:
    """Return how much energy a site may have delivered without a bill. [Wh]"""
    settings = site.settings
    assert isinstance(settings, ChargerSettings)
    power_w = max(outlet.power_w_max for outlet in settings.outlets)
    interrupted = (site.starts - 1) * min(len(sales), len(settings.outlets))
    if world.is_calm and all(side.ended for side in sales):
        # A study's large slices are only a shortcut, so they excuse no loss.
        broken = max(interrupted, sum(side.state not in WHOLE for side in sales))
        return power_w * (len(sales) * OVERRUN_S + broken * SLICE_S) // S_PER_HOUR

    shortest_s = LIMIT_LIFE_MIN_S * world.scenario.speed
    slices_wh = [
        usual_slice_wh(power_w, shortest_limit_s=shortest_s),
        power_w * SLICE_LIMIT_MAX_S / S_PER_HOUR,
    ]
    for side in sales:
        entry = await site.journal.session(side.dialogue)
        if entry is not None and (terms := DialogueState.decode(entry.snapshot).terms):
            slices_wh.append(slice_wh_of(terms))
    return round(max(slices_wh) * SLICES_MAX * (len(sales) + interrupted))
