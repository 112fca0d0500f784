"""Long outages of a node that prunes, among forgers and old disks: every seller is paid."""

from pathlib import Path

import pytest

from scenarios import find_scenario, load_scenario
from scenarios.schema.document import Scenario
from scenarios.simulation import simulate
from scenarios.simulation.injected_bugs import Plant
from tests.integration.scenarios.simulated_failures import failures
from tests.support.shares import slow_after

PLANTS = {
    "judges_by_arrival": (43,),
    "believes_forgeries": (1, 6, 116),
    "forgets_pruned_ids": (10,),
}
"""Planted faults, and seeds of which one finds each."""


@pytest.fixture(scope="module")
def scenario() -> Scenario:
    """Load the scenario."""
    return load_scenario(find_scenario("dark_ledger"))


@pytest.mark.parametrize("seed", slow_after(1, [7, 43, 420]))
def test_sellers_are_paid_after_a_ledger_outage_for_what_they_delivered_before(
    scenario: Scenario, seed: int
) -> None:
    """After a minute, and after holds have ended; snapshots get their quorum on an old disk too."""
    assert not failures(simulate(scenario, seed))


@pytest.mark.parametrize("name", slow_after(1, PLANTS))
def test_outage_checks_detect_injected_bugs(scenario: Scenario, name: str) -> None:
    """Each bug costs a seller its money, or keeps snapshots from being signed."""
    plant = Plant(**{name: True})
    assert any(
        each.startswith(("paid_after_outages", "snapshots_signed"))
        for seed in PLANTS[name]
        for each in failures(simulate(scenario, seed, plant=plant))
    )


@pytest.mark.parametrize("is_planted", [False, True])
def test_forged_signatures_do_not_crowd_out_a_late_validators_signature(is_planted: bool) -> None:
    scenario = load_scenario(Path(__file__).with_name("late_validator.toml"))
    outcome = simulate(scenario, 1, plant=Plant(keeps_made_up_lines=is_planted))
    (finding,) = (each for each in outcome.findings if each.name == "snapshots_signed")
    assert finding.ok is not is_planted
