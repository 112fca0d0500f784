"""A script gets the truth about its scenario, as rows."""

import asyncio
import copy
import json
import runpy
import sys
from pathlib import Path

import pytest

import tangleway as tw
from ledger_core import CheckFailedError, InputError
from scenarios import scenario_from
from tangleway.cli.example import examples_folder
from tests.support.processes.running_command import run_here

EXAMPLES = examples_folder() / "scenarios"
CHARGE = {"step": "charge", "energy_wh": "2 kWh", "budget": "6"}
PRICES = {"published": True, "tariff": {"elements": [{"kind": "energy", "price": "0.40"}]}}


def town(*steps, hook=None, outlets=1, **car):
    site = {"name": "mine", "place": "mill", "outlets": outlets, "site_power_w": "11 kW"}
    return {
        "title": "A queue",
        "place": [{"name": "mill", "position_m": [0, 0]}],
        "charger": [site | {"pricing": PRICES | ({"hook": hook} if hook else {})}],
        "shop": [{"name": "foam", "place": "mill", "item": "wash", "price": "8"}],
        "vehicle": [
            {"name": "car", "place": "mill", "funds": "30", "itinerary": [*steps] or [CHARGE]} | car
        ],
    }


@pytest.mark.parametrize("speed", [1, 10, 60, 600])
def test_all_queued_cars_are_charged_at_every_simulation_speed(speed):
    run = tw.simulate(town(count=3) | {"speed": speed})
    assert [(sale["kwh"], sale["paid"]) for sale in run.sales] == [(2, 0.8)] * 3
    assert run.skipped == []
    assert sum(row["kw"] / 4 for row in run.power) == pytest.approx(6, abs=0.01)


@pytest.mark.parametrize("speed", [10, 300])
def test_driver_gives_up_after_the_same_simulated_time_at_every_speed(speed):
    long = CHARGE | {"energy_wh": "11 kWh"}
    run = tw.simulate(town(long, count=2, patience_s="30 min") | {"speed": speed})
    [skipped] = run.skipped
    assert skipped["hour"] == pytest.approx(8.5, abs=0.05)
    assert "all outlets are taken" in skipped["reason"]


def test_cars_taking_turns_on_a_weak_connection_all_finish_at_real_time_speed():
    scenario = town(CHARGE | {"energy_wh": "1.5 kWh"}, count=3) | {"speed": 1}
    outlets = [{"name": name, "power_w_max": 5_000, "power_w_min": 4_200} for name in "abc"]
    scenario["charger"][0] |= {"outlets": outlets, "site_power_w": "5 kW", "slice_wh": 500}
    assert [sale["kwh"] for sale in tw.simulate(scenario).sales] == [1.5] * 3


def test_car_with_too_small_a_budget_gives_up_at_once_and_reports_why(tmp_path):
    run = tw.simulate(town(CHARGE | {"budget": "0.01"}))
    [skipped] = run.skipped
    assert (run.sales, skipped["vehicle"], skipped["kind"]) == ([], "car", "charge")
    assert skipped["hour"] < 8.05
    assert "but the budget is 0.01" in skipped["reason"]
    run.save_page(tmp_path / "page.html")
    assert "car gave up step 1 (charge) at 08:0" in (tmp_path / "page.html").read_text()


def test_unmet_required_sales_count_raises_an_error_with_the_reason():
    with pytest.raises(CheckFailedError, match=r"0 settled, 1 expected.*the budget is 0\.01"):
        tw.simulate(town(CHARGE | {"budget": "0.01"}) | {"must": {"charge": 1}})


POOR = """
title = "Poor"
place = [{ name = "mill", position_m = [0, 0] }]
shop = [{ name = "foam", place = "mill", item = "wash", price = "8" }]
[[vehicle]]
name = "eva"
place = "mill"
funds = "30"
telemetry = false
itinerary = [
    { step = "buy", item = "wash", budget = "7" },
    { step = "buy", item = "wash", budget = "9" },
]
"""


def test_simulate_command_returns_the_same_rows_as_the_python_api(tmp_path):
    (file := tmp_path / "poor.toml").write_text(POOR)
    done = run_here("simulate", file, "--json", "-")
    run, document = tw.simulate(file), json.loads(done.stdout)
    assert done.returncode == 0
    assert (document["sales"], document["skipped"]) == (run.sales, run.skipped)
    assert [(sale["place"], sale["paid"]) for sale in run.sales] == [("wash", 8)]
    assert "story_ended: the scenario ended in time, but 1 step was given up" in done.stderr
    assert "but eva gave up step 1 (buy)" in done.stderr


def test_live_run_also_reports_skipped_steps_and_their_reasons(tmp_path):
    (file := tmp_path / "poor.toml").write_text(POOR)
    page = tmp_path / "page.html"
    done = run_here("run", file, "--headless", "--data", tmp_path / "run", "--report", page)
    assert done.returncode == 0
    assert "1 purchase, 8.00 tokens, fee 0, nothing missing. But 1 step was given up" in done.stdout
    [skipped] = json.loads(page.with_suffix(".json").read_text())["skipped"]
    assert "may cost 8 tokens, but the budget is 7" in skipped["reason"].replace(".00", "")
    assert "eva gave up step 1 (buy)" in page.read_text()


def test_buy_step_is_skipped_if_no_seller_has_the_requested_item():
    [skipped] = tw.simulate(town({"step": "buy", "item": "tyres", "budget": "9"})).skipped
    assert "no seller of 'tyres' is online" in skipped["reason"]


def test_vary_setting_gives_each_car_a_random_start_and_energy_within_its_ranges():
    vary = {"delay_s": ["2 h", "3 h"], "energy_wh": ["1 kWh", "3 kWh"]}
    run = tw.simulate(town({"step": "charge", "budget": "6"}, count=2, outlets=2, vary=vary))
    assert all(10 <= sale["start_h"] <= 11.1 and 1 <= sale["kwh"] <= 3 for sale in run.sales)
    assert len({sale["kwh"] for sale in run.sales}) == 2


def test_times_of_day_in_an_itinerary_roll_over_to_the_next_day():
    drives = [{"step": "drive", "to": "mill", "depart_s": at} for at in ("7:30", "22:00", "06:00")]
    scenario = scenario_from(town(*drives), Path("story"))
    assert scenario.begins_at == "07:30"
    assert [step.depart_s / 3600 for step in scenario.vehicle[0].itinerary] == [0, 14.5, 22.5]
    assert scenario.time_limit_s * scenario.speed > 24 * 3600


def test_price_function_receives_hour_occupancy_and_requested_energy():
    seen = []

    def price(request):
        seen.append((request.hour, request.occupancy, request.needs.energy_wh))
        return tw.priced(energy=0.30 + 0.20 * request.occupancy)

    scenario = town(hook=price, outlets=2) | {"begins_at": "17:10"}
    scenario["charger"][0]["site_power_w"] = "44 kW"
    scenario["vehicle"].append(
        scenario["vehicle"][0] | {"name": "late", "vary": {"delay_s": [200, 200]}}
    )
    before = copy.deepcopy(scenario)
    assert [sale["price"] for sale in tw.simulate(scenario).sales] == [0.3, 0.4]
    assert seen == [(17, 0, 2_000), (17, 0.5, 2_000)]
    assert scenario == before


@pytest.mark.parametrize(
    ("scenario", "error"),
    [
        (town(hook=lambda request: request.load), AttributeError),
        (town(hook=lambda request: [0.4]), TypeError),
        (town(policy=lambda offer, conditions: 1 / 0), ZeroDivisionError),
        (town(policy=lambda offer, conditions: None), TypeError),
    ],
)
def test_error_in_a_user_function_ends_the_simulation_with_that_error(scenario, error):
    with pytest.raises(error):
        tw.simulate(scenario)


def test_user_modules_are_imported_from_the_scenarios_folder(tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "path", [*sys.path])
    monkeypatch.setenv("PYTHONPATH", "")
    (tmp_path / "bids_beside.py").write_text("def mine(offer, wish):\n    return offer.cost\n")
    (file := tmp_path / "own.toml").write_text(POOR + 'policy = "bids_beside:mine"\n')
    done = run_here("simulate", file)
    assert done.returncode == 6
    assert "'cost'\") in bids_beside.py, line 2" in done.stdout

    with pytest.raises(InputError, match="No module named 'nowhere'"):
        tw.simulate(town(hook="nowhere:price"))


async def test_simulate_works_inside_an_event_loop_and_prints_nothing(capfd):
    assert len(tw.simulate(town()).sales) == 1
    await asyncio.sleep(0)
    assert capfd.readouterr() == ("", "")


@pytest.mark.parametrize(
    ("name", "printed"),
    [
        ("price_sweep", "0.30,6,"),
        ("busy_price", "kWh at 0.33"),
        ("grid_town", "16 sales, 0 steps given up"),
    ],
)
def test_example_scripts_print_their_expected_output(name, printed, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    runpy.run_path(str(EXAMPLES / f"{name}.py"), run_name="__main__")
    assert printed in capsys.readouterr().out


def test_examples_are_short():
    whole_studies = {"toll_road", "solar_depot", "day_ahead"}  # The last has the depot's prices.
    whole_studies |= {"battery_swap", "haggling", "tournament"}
    limits = dict.fromkeys(whole_studies, 50) | {"auction": 45, "reporting_fleet": 45}
    limits |= {"site_battery": 45, "cheap_hours": 55}
    limits |= {"compare_strategies": 70, "learning": 70, "tangle_graph": 60}
    limits["notebook"] = 140  # Half of its lines are JSON.
    for file in EXAMPLES.glob("*.*"):
        assert len(file.read_text().splitlines()) < limits.get(file.stem, 40), file


def test_parking_is_still_settled_if_the_car_restarts_during_a_long_node_outage():
    stay = {"step": "park", "duration_s": 600, "budget": "9"}
    scenario = town(stay, {"step": "drive", "to": "mill", "depart_s": "2 h"})
    prices = {"tariff": {"elements": [{"kind": "time", "price": "2", "whole_stay": True}]}}
    scenario["car_park"] = [{"name": "square", "place": "mill", "bays": 1, "pricing": prices}]
    scenario["fault"] = [
        {"kill": "node", "at_s": 590, "away_s": 9_000},
        {"kill": "car", "at_s": 2_150, "away_s": 60},
    ]
    assert [sale["state"] for sale in tw.simulate(scenario).sales] == ["settled"]
