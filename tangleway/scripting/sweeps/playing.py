"""Simulates the scenario of a case. Loading this module takes longer than a small case."""

import os
from collections.abc import Mapping
from typing import Any

from tangleway.scripting.comparisons.settings_texts import settings_texts
from tangleway.scripting.simulating import Simulation, read_scenario
from tangleway.scripting.town import Town as Town, simulate


def play(
    scenario: str | os.PathLike[str] | Mapping[str, Any], *, seed: int, with_settings: bool
) -> tuple[Simulation, dict[str, str]]:
    """Return a scenario's run, and its settings as text if they are wanted."""
    run = simulate(scenario, seed=seed)
    if not with_settings:
        return run, {}
    table = scenario if isinstance(scenario, Mapping) else read_scenario(scenario)
    return run, settings_texts(table)
