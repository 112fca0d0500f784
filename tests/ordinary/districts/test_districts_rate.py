"""The drivers of a few generated districts choose well, and their judge notices errors."""

import copy
import dataclasses

import pytest

from tests.ordinary.districts.generator import District
from tests.ordinary.districts.judge import Judge
from tests.ordinary.studies.verdicts import play
from tests.support.shares import slow_after


@pytest.mark.seeds(*slow_after(2, [*range(10), 885423, 885459]))
def test_no_driver_of_a_generated_district_had_a_clearly_better_choice(seed):
    scenario = District(seed).scenario()

    judge = Judge(scenario, play(scenario)[0])

    assert judge.faults == {}
    assert judge.is_warning_right


def test_checker_detects_drivers_that_ignore_prices():
    scenario = District(1).scenario()
    hasty = scenario | {"vehicle": [car | {"policy": "fastest"} for car in scenario["vehicle"]]}

    faults = Judge(scenario, play(hasty)[0]).faults

    assert any("clearly cheaper" in fault for fault in faults.values())


def test_checker_accepts_a_drive_in_vain_only_if_the_lost_seller_was_worth_it():
    """A taxi leaves the suburb's free site for `fast`, which another car takes meanwhile."""
    scenario = District(885459).scenario()
    cars = [car for car in scenario["vehicle"] if car["name"] in ("taxi-6", "commuter-13")]
    scenario["vehicle"] = cars
    run = play(scenario)[0]
    assert Judge(scenario, run).faults == {}

    next(site for site in scenario["charger"] if site["name"] == "fast")["price"] = "2.00"

    assert "at outer, but it took kerb-1" in Judge(scenario, run).faults["taxi-6"]


@pytest.fixture(scope="module")
def weak_site():
    """A resident has two hours for 20 kWh, and only a site with 5 kW. A commuter parks."""
    scenario = District(0).scenario()
    charge = {"step": "charge", "energy_wh": 20_000, "leaves_s": "09:00"}
    steps = {"resident": charge, "commuter": {"step": "park", "duration_s": 3_600}}
    usual = {"place": "j00", "battery": {"capacity_wh": 77_000}, "charge_percent": 20}
    scenario["vehicle"] = [usual | {"name": name, "itinerary": [it]} for name, it in steps.items()]
    site = {"name": "weak", "place": "j00", "price": "0.30", "site_power_w": 5_000}
    scenario["charger"] = [site | {"outlets": [{"power_w_max": 11_000}]}]
    run = play(scenario)[0]
    assert Judge(scenario, run).faults == {}
    return scenario, run


def test_checker_detects_a_car_that_could_have_had_its_energy_in_time(weak_site):
    scenario = copy.deepcopy(weak_site[0])
    stronger = {"name": "strong", "price": "0.90", "site_power_w": 22_000}
    stronger["outlets"] = [{"power_w_max": 22_000}]
    scenario["charger"].append(scenario["charger"][0] | stronger)

    assert "energy in time at strong" in Judge(scenario, weak_site[1]).faults["resident"]


@pytest.mark.parametrize(
    ("car", "key", "error", "fault"),
    [
        ("commuter", "end_h", -0.5, "before its stay was over"),
        ("resident", "end_h", 0.5, "missed its departure"),
        ("resident", "wait_h", 0.5, "waited at"),
        ("resident", "start_h", 0.5, "kept a place empty"),
    ],
)
def test_checker_detects_an_injected_error_in_a_days_plan(weak_site, car, key, error, fault):
    scenario, run = weak_site
    steps = [dict(row) for row in run.steps]
    next(row for row in steps if row["vehicle"] == car)[key] += error

    assert fault in Judge(scenario, dataclasses.replace(run, steps=steps)).faults[car]


def test_checker_requires_the_warning_about_a_car_that_left_short(weak_site):
    scenario, run = weak_site

    assert Judge(scenario, run).is_warning_right
    assert not Judge(scenario, dataclasses.replace(run, warnings=())).is_warning_right
