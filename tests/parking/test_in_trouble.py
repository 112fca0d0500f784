"""Agents, node, links and broker fail at any moment: nobody is locked in, no bay is sold twice.

Each of the three promises is broken on purpose as well, or nobody knew that they are looked at.
"""

from pathlib import Path

import pytest

from scenarios.schema.loading import load_scenario
from scenarios.simulation.injected_bugs import Plant
from scenarios.simulation.play import simulate
from tests.support.shares import slow_after

SCENARIO = Path(__file__).with_name("trouble.toml")


@pytest.mark.seeds(*slow_after(1, (2, 5, 11, 610450424)))
def test_invariants_hold_and_all_cars_leave_despite_random_failures(seed):
    outcome = simulate(load_scenario(SCENARIO), seed)
    assert [each for each in outcome.findings if not each.ok] == []
    assert outcome.unfinished == ()


@pytest.mark.parametrize(
    ("mistake", "invariant"),
    slow_after(
        1,
        [
            ("keeps_shut", "nobody_locked_in"),
            ("forgets_bays", "one_car_a_bay"),
            ("forgets_payments", "no_stay_billed_twice"),
        ],
    ),
)
def test_injected_car_park_bug_violates_the_matching_invariant(mistake, invariant):
    outcome = simulate(load_scenario(SCENARIO), 2, plant=Plant(**{mistake: True}))
    assert invariant in {each.name for each in outcome.findings if not each.ok}
