"""The work that a simulation without faults skips does not change its results."""

import pytest

import tangleway as tw
from scenarios.simulation import agent_process, disk
from tangleway.cli.example import examples_folder


@pytest.mark.parametrize("scenario", ["commute", examples_folder() / "scenarios" / "town.toml"])
def test_speed_optimisations_of_a_fault_free_simulation_do_not_change_its_results(
    scenario, monkeypatch
):
    quick = tw.simulate(scenario)
    monkeypatch.setattr(disk.SimulatedJournal, "defer", lambda *_, **__: False)
    monkeypatch.setattr(agent_process, "CHARGER", None)  # No agent has instant devices.
    plain = tw.simulate(scenario)
    assert (quick.sales, quick.steps, quick.power) == (plain.sales, plain.steps, plain.power)
    assert quick._picture == plain._picture
