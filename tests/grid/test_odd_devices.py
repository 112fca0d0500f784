"""Devices that do not always do as they are told overload no wire, take no fee, lock nobody in."""

from pathlib import Path

import pytest

from scenarios.schema.loading import load_scenario
from scenarios.simulation.injected_bugs import Plant
from scenarios.simulation.play import simulate
from tests.support.shares import slow_after

SCENARIO = Path(__file__).with_name("devices.toml")

SILENT = Path(__file__).with_name("silent.toml")

EARLY_FAULT = Path(__file__).with_name("early_fault.toml")


@pytest.mark.parametrize("seed", slow_after(2, [1, 2, 4]))
def test_misbehaving_devices_violate_no_invariant_and_all_cars_finish(seed):
    """`simulate` runs more seeds."""
    outcome = simulate(load_scenario(SCENARIO), seed)
    assert [each for each in outcome.findings if not each.ok] == []
    assert outcome.unfinished == ()


@pytest.mark.parametrize(
    ("seed", "mistake", "invariant"),
    slow_after(
        1,
        [
            (1, "forgets_phases", "wires_kept"),
            (2, "trusts_switches", "limits_kept"),
        ],
    ),
)
def test_invariant_checks_detect_a_site_with_wrong_assumptions_about_its_devices(
    seed, mistake, invariant
):
    """The injected bug shows with this seed or one of the next."""
    scenario, plant = load_scenario(SCENARIO), Plant(**{mistake: True})
    outcomes = (simulate(scenario, each, plant=plant) for each in range(seed, seed + 40))
    assert any(each.name == invariant and not each.ok for one in outcomes for each in one.findings)


@pytest.mark.parametrize("mistake", ["", "trusts_expiry", "trusts_silence"])
def test_offline_wallbox_that_keeps_charging_still_counts_against_the_site_limit(mistake):
    """Its limit does not expire, so a site that assumes so gives its power away twice."""
    outcome = simulate(load_scenario(SILENT), 1, plant=Plant(**{mistake: True} if mistake else {}))
    found = {each.name for each in outcome.findings if not each.ok}
    assert found == ({"limits_kept", "wires_kept"} if mistake else set())


@pytest.mark.parametrize("keeps_fees", [False, True])
def test_fee_is_not_charged_if_the_car_gives_up_during_a_device_fault(keeps_fees):
    outcome = simulate(load_scenario(EARLY_FAULT), 1, plant=Plant(keeps_fees=keeps_fees))
    found = {each.name for each in outcome.findings if not each.ok}
    assert found == ({"paid_for_delivery"} if keeps_fees else set())
