"""Towns so many times as large: everything grows that cars compete for."""

from pathlib import Path
from typing import Any

import pytest

from scenarios import find_scenario, load_scenario
from scenarios.run.cast import Addresses, Cast
from scenarios.schema.scaling import TIMES_MAX, enlarged
from scenarios.simulation import simulate


def test_scaling_multiplies_cars_outlets_bays_and_power_alike() -> None:
    before: Any = load_scenario(find_scenario("rush_hour"))
    after: Any = enlarged(before, TIMES_MAX)
    assert sum(each.count for each in after.vehicle) == 1_000
    for small, large in zip(before.charger, after.charger, strict=True):
        assert len(large.outlets) == len({each.name for each in large.outlets})
        assert len(large.outlets) == TIMES_MAX * len(small.outlets)
        assert large.site_power_w == TIMES_MAX * small.site_power_w
    bays = [sum(each.bays for each in town.car_park) for town in (before, after)]
    assert bays[1] == TIMES_MAX * bays[0]
    assert after.toll_gate == before.toll_gate


def test_scaling_by_one_returns_the_scenario_unchanged() -> None:
    scenario = load_scenario(find_scenario("commute"))
    assert enlarged(scenario, 1) is scenario


@pytest.mark.heavy
@pytest.mark.parametrize("name", ["rush_hour", "mixed_faults"])
def test_every_agent_of_a_scaled_scenario_has_a_unique_name_and_valid_settings(name: str) -> None:
    scenario = enlarged(load_scenario(find_scenario(name)), TIMES_MAX)
    cast = Cast(
        scenario, folder=Path("simulated"), addresses=Addresses.on_ports(1, 2, "mqtt://127.0.0.1:3")
    )
    names = [agent.name for agent in cast.agents]
    assert len(names) == len(set(names)) == 1_015
    assert all(cast.settings(agent, 1).name == agent.name for agent in cast.agents)


@pytest.mark.heavy
def test_doubled_scenario_passes_all_invariants_in_a_simulation() -> None:
    outcome = simulate(enlarged(load_scenario(find_scenario("commute")), 2), 3)
    assert [each.detail for each in outcome.findings if not each.ok] == []


def test_scaling_does_not_rename_a_car_that_also_sells() -> None:
    scenario = enlarged(load_scenario(find_scenario("earning")), 2)
    assert [table.names for table in scenario.vehicle[:2]] == [["van-1", "van-2"], ["taxi"]]
