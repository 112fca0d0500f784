"""Updates the model with a scenario's changes, and with what only a simulation reports."""

from collections.abc import Callable
from typing import Any

from ledger_core.units import US_PER_S
from tangleway.dashboard.model.figures import TimeMark
from tangleway.dashboard.model.model import Model
from tangleway.dashboard.observed import ChangeMade, GridDeclared, QuarterMetered, SimulationRead
from tangleway.dashboard.plain_text import NAME_LENGTH_MAX, plain, possible


def apply_change(model: Model, change: ChangeMade) -> None:
    """Mark and log a change."""
    text = plain(change.text)
    model.figures.add_mark(
        TimeMark(change.at_us, "change", plain(change.name, NAME_LENGTH_MAX), text)
    )
    model.add_log_line("run", text)


def apply_reading(model: Model, reading: SimulationRead) -> None:
    """Count the latest status of each running agent as repeated now."""
    at_us = reading.at_us
    second = at_us // US_PER_S
    model.run.story_s = possible(reading.story_s)
    model.run.story_at_us = at_us
    silent = set(reading.silent)
    for name, agent in model.agents.items():
        if not agent.heard_us or name in silent:
            continue
        agent.heard_us = at_us
        if agent.sales_us:
            agent.sales_us = at_us
        if agent.charge_percent is not None:
            agent.charges.add(second, agent.charge_percent)
        elif agent.powers.values:
            agent.powers.add(second, agent.power_w)
        if (limit_w := agent.limits.last) is not None:
            agent.limits.add(second, limit_w)
    for dialogue, energy_wh in reading.metered_wh.items():
        if (session := model.sessions.get(dialogue)) is not None:
            session.metered = max(session.metered, possible(energy_wh))
            session.heard_us = at_us


def apply_quarter(model: Model, metered: QuarterMetered) -> None:
    """Replace the sampled values of a quarter hour by those of the meters."""
    for name, (power_w, limit_w, price) in metered.sites.items():
        site = plain(name, NAME_LENGTH_MAX)
        if figures := model.figures.quarter_of(site, possible(metered.quarter)):
            figures.power_w = possible(power_w)
            figures.limit_w = possible(limit_w)
            figures.price = figures.price if price is None else possible(price)
            figures.is_metered = True


def apply_grid(model: Model, grid: GridDeclared) -> None:
    """Remember the limit that several sites share."""
    if grid.limits_w:
        model.figures.grid_sites = tuple(plain(each, NAME_LENGTH_MAX) for each in grid.sites)
        model.figures.grid_limits_w = tuple(map(possible, grid.limits_w))


REDUCERS: dict[type, Callable[[Model, Any], None]] = {
    ChangeMade: apply_change,
    SimulationRead: apply_reading,
    QuarterMetered: apply_quarter,
    GridDeclared: apply_grid,
}
"""The function for each kind of observation."""
