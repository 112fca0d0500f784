"""Power is limited from outside while everything fails: no limit on any device is exceeded."""

from pathlib import Path

import pytest

from scenarios.schema.loading import load_scenario
from scenarios.simulation.injected_bugs import Plant
from scenarios.simulation.play import simulate
from tests.support.shares import slow_after

SITE, FEEDER, SILENT = (
    Path(__file__).with_name(f"{name}.toml") for name in ("site", "feeder", "silent")
)


@pytest.mark.parametrize("scenario", slow_after(1, [SITE, FEEDER]), ids=lambda path: path.stem)
@pytest.mark.seeds(1)
def test_power_limits_hold_under_injected_failures(scenario, seed):
    """Cut links, lost heartbeats, slow devices, killed agents."""
    outcome = simulate(load_scenario(scenario), seed)
    assert [each for each in outcome.findings if not each.ok] == []


@pytest.mark.parametrize(
    ("scenario", "mistake", "broken"),
    slow_after(
        1,
        [
            (SILENT, "doubles_capacity", {"limits_kept"}),
            (SITE, "doubles_capacity", {"limits_kept"}),
            (SITE, "forgets_silence", {"operator_obeyed"}),
            (FEEDER, "ignores_limits", {"devices_within_the_limit", "load_falls_in_time"}),
            (FEEDER, "books_twice", {"capacity_is_there_once"}),
            (FEEDER, "forgets_minimum", {"nobody_below_the_minimum"}),
        ],
    ),
)
def test_invariant_checks_detect_injected_power_limit_bugs(scenario, mistake, broken):
    outcome = simulate(load_scenario(scenario), 1, plant=Plant(**{mistake: True}))
    assert broken <= {each.name for each in outcome.findings if not each.ok}
