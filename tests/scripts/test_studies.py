"""Studies agree with plain arithmetic."""

import heapq
import random
import runpy

import numpy as np
import pytest

import tangleway as tw
from ledger_core import InputError
from tangleway.cli.example import examples_folder
from tests.support.shares import slow_after

EXAMPLES = examples_folder() / "scenarios"
ENERGY = {"kind": "energy", "price": "0.40"}
MINUTE = 1 / 60


def priced(*elements):
    return {"published": True, "tariff": {"elements": elements}}


def site(outlets=1, kw=22, **more):
    table = {"name": "mine", "place": "mill", "outlets": outlets, "site_power_w": kw * 1000}
    return table | {"pricing": priced(ENERGY)} | more


def charge(kwh, **more):
    return {"step": "charge", "energy_wh": kwh * 1000, "budget": "60", **more}


def car(at_h, *steps, **more):
    return {"itinerary": steps, "vary": {"delay_s": [at_h * 3600] * 2}, **more}


def town(*cars, **more):
    usual = {"place": "mill", "funds": "200", "charge_percent": 10, "patience_s": "24 h"}
    return {
        "begins_at": "00:00",
        "place": [{"name": "mill", "position_m": [0, 0]}],
        "charger": [site()],
        "vehicle": [usual | {"name": f"car-{n:02}"} | each for n, each in enumerate(cars)],
    } | more


def column(run, key):
    return [step[key] for step in run.steps]


def hours(*values):
    return pytest.approx(values, abs=MINUTE)


def waits_in_order(visits, places):
    free = [0.0] * places
    for at_h, lasts_h in visits:
        start_h = max(at_h, heapq.heappop(free))
        heapq.heappush(free, start_h + lasts_h)
        yield start_h - at_h


def random_visits(count):
    chance = random.Random(5)
    arrivals_h = sorted(chance.uniform(0, 1) for _ in range(count))
    return [(at_h, chance.uniform(0.1, 0.8)) for at_h in arrivals_h]


@pytest.mark.parametrize(("speed", "slice_wh"), [(10, 0), (60, 1_000), (600, 20_000)])
def test_cars_at_a_workplace_share_the_grid_connection_equally(speed, slice_wh):
    stays = [(0.1, 2, 20), (0.5, 0.5, 30), (0.6, 3, 4), (1, 1.5, 9)]
    expected = [0.0] * len(stays)
    for tick in range(4 * 360):
        here = [
            number
            for number, (at_h, stay_h, kwh) in enumerate(stays)
            if 0 <= tick / 360 - at_h < stay_h and expected[number] < kwh
        ]
        for number in here:
            expected[number] += 11 / len(here) / 360

    cars = [car(at_h, charge(kwh, leaves_s=stay_h * 3600)) for at_h, stay_h, kwh in stays]
    run = tw.simulate(town(*cars, charger=[site(4, 11, slice_wh=slice_wh)], speed=speed))

    assert column(run, "kwh") == pytest.approx(expected, abs=0.1)
    assert column(run, "end_h") == hours(*(at_h + stay_h for at_h, stay_h, _ in stays))
    assert column(run, "paid") == pytest.approx([0.4 * kwh for kwh in column(run, "kwh")])
    assert max(row["kw"] for row in run.power) == pytest.approx(11, abs=0.02)
    assert len(run.sales) == len(stays)


@pytest.mark.parametrize(
    "changes",
    [
        {"speed": 10, "charger": [site(2, 44)]},
        {"speed": 600, "charger": [site(2, 44)]},
        {"charger": [site(), site(name="rival")]},
    ],
)
def test_outlets_go_to_cars_in_the_order_of_arrival(changes):
    visits = random_visits(9)
    run = tw.simulate(town(*(car(at_h, charge(22 * h)) for at_h, h in visits), **changes))
    assert column(run, "wait_h") == hours(*waits_in_order(visits, 2))


def test_a_car_that_crashes_in_the_queue_keeps_its_place():
    cars = [car(at_h, charge(5.5)) for at_h in (0, 0.02, 0.04)]
    crash = {"kill": "car-01", "at_s": 400, "away_s": 60}
    run = tw.simulate(town(*cars, charger=[site(slice_wh=2_000)], fault=[crash]))
    assert column(run, "start_h") == hours(0, 0.25, 0.5)


def test_bays_go_to_cars_in_the_order_of_arrival():
    visits = random_visits(7)
    park = {"name": "square", "place": "mill", "bays": 2}
    park["pricing"] = priced({"kind": "time", "price": "2", "whole_stay": True})
    cars = [
        car(at_h, {"step": "park", "duration_s": h * 3600, "budget": "9"}) for at_h, h in visits
    ]
    run = tw.simulate(town(*cars, car_park=[park]))
    assert column(run, "wait_h") == hours(*waits_in_order(visits, 2))


@pytest.mark.parametrize("key", ["leaves_s", "stays_s"])
@pytest.mark.parametrize("fee", [0, 2])
def test_full_car_keeps_its_outlet_until_departure_and_pays_the_idle_fee(key, fee):
    fees = [{"kind": "parking_time", "price": str(fee)}] if fee else []
    cars = car(0, charge(11, **{key: "2 h"})), car(0.2, charge(11))
    run = tw.simulate(town(*cars, charger=[site(pricing=priced(ENERGY, *fees))]))
    assert column(run, "start_h") == hours(0, 2)
    assert column(run, "charged_h") == hours(0.5, 2.5)
    assert column(run, "paid") == pytest.approx([4.4 + 1.5 * fee, 4.4], abs=0.03)


@pytest.mark.parametrize("agreed_s", [0, 60])
def test_a_slow_charge_keeps_its_outlet_until_it_is_complete(agreed_s):
    run = tw.simulate(
        town(car(0, charge(8)), car(0.1, charge(1)), charger=[site(kw=2, slow_charge_s=agreed_s)])
    )
    assert column(run, "end_h") == pytest.approx([4, 4.5], abs=2 * MINUTE)
    assert len(run.sales) == (4 if agreed_s else 2)


def test_charge_that_begins_after_its_departure_time_reports_that_reason():
    run = tw.simulate(town(car(0, charge(5), charge(5, leaves_s=60))))
    assert "came after its departure" in run.steps[1]["reason"]


def test_report_begins_with_peak_power_waits_missing_energy_and_late_charges(tmp_path):
    late, unserved = charge(22, by_s="00:30"), charge(5, leaves_s="20 min")
    run = tw.simulate(town(car(0, late), car(0.1, unserved), car(0.5, charge(2, by_s="2 h"))))
    assert column(run, "late") == [True, False, False]
    assert column(run, "kwh") == [22, 0, 2]
    assert column(run, "wait_h") == hours(0, 1 / 3, 0.5)
    assert run.steps[0]["charge_percent"] == pytest.approx(10 + 2_200 / 58, abs=0.01)

    run.save_page(tmp_path / "page.html")
    top = (tmp_path / "page.html").read_text().partition("checks passed")[0]
    assert "22 of 22 kW at mine" in top
    assert "the longest 30 min" in top
    assert "5.0 of 29.0 kWh; 1 of 3 charges ended short. 1 charge was late." in top


@pytest.mark.parametrize("slice_wh", [0, 1_000, 20_000])
def test_charging_time_of_a_tapering_battery_does_not_depend_on_the_kwh_per_payment(slice_wh):
    curve = [{"percent": 0, "power_w": 100_000}, {"percent": 100, "power_w": 10_000}]
    battery = {"capacity_wh": 60_000, "curve": curve}
    fast = site([{"name": "1", "power_w_max": 150_000}], 150, slice_wh=slice_wh)
    run = tw.simulate(town(car(0, charge(54), battery=battery), charger=[fast]))
    assert column(run, "charged_h") == hours(60 / 90 * np.log(91 / 10))


def test_itinerary_function_is_called_once_for_each_step_even_if_the_car_crashes():
    seen = []

    def next_step(state):
        seen.append((state.step, round(state.hour), round(state.charge_percent)))
        return charge(5.8, leaves_s=f"0{state.step + 1}:00") if state.step < 2 else None

    crash = {"kill": "car-00", "at_s": 300, "away_s": 60}
    run = tw.simulate(town({"itinerary": next_step}, fault=[crash]))
    assert seen == [(0, 0, 10), (1, 1, 20), (2, 2, 30)]
    assert column(run, "kwh") == column(run, "wanted_kwh") == [5.8, 5.8]


@pytest.mark.parametrize(
    ("answer", "error", "words"),
    [
        ("charge", TypeError, "return a step such as"),
        ({"step": "fly"}, InputError, "'fly' is unknown"),
        ({"step": "drive", "to": "moon"}, InputError, "moon"),
        ({"step": "drive", "to": "mill"}, InputError, "steps that take no time"),
    ],
)
def test_invalid_step_from_an_itinerary_function_ends_the_simulation(answer, error, words):
    with pytest.raises(error, match=words):
        tw.simulate(town({"itinerary": lambda _: answer}))


@pytest.mark.parametrize(
    ("rule", "charged_h"),
    [
        (lambda car: -car.plugged_in_s, (1, 2)),
        (lambda car: (car.leaves_in_s, 0), (2, 1.5)),
        (lambda car: 0, (1.5, 2)),
    ],
)
def test_sharing_function_sets_the_cars_priority_within_the_site_limit(rule, charged_h):
    cars = car(0, charge(11, leaves_s="5 h")), car(0.5, charge(11, leaves_s="2 h"))
    run = tw.simulate(town(*cars, charger=[site(2, 11, sharing=rule)]))
    assert column(run, "charged_h") == hours(*charged_h)
    assert max(row["kw"] for row in run.power) == pytest.approx(11, abs=0.02)


def test_non_numeric_rank_from_a_sharing_function_ends_the_simulation():
    with pytest.raises(TypeError, match="a rank must be a number"):
        tw.simulate(town(car(0, charge(1)), charger=[site(kw=11, sharing=lambda car: None)]))


def test_numpy_numbers_and_graph_style_maps_are_accepted_in_a_scenario(tmp_path):
    places = [{"name": n, "position_m": np.array([x, 0.0])} for n, x in enumerate([0, 0, 12_000])]
    roads = [
        {"ends": (0, 1)},
        {"ends": (1, 1), "length_m": 80.5},
        {"ends": (1, 2), "speed_limit_kmh": 30},
        {"ends": (1, 2), "speed_limit_kmh": np.float64(48.3), "length_m": 11_970},
    ]
    anna = car(0, {"step": "drive", "to": 2}, charge(3.7), place=0)
    run = tw.simulate(town(anna, place=places, road=roads, charger=[site(kw=3.7, place=2)]))
    assert column(run, "end_h") == hours(0.25, 1.25)
    run.save_page(tmp_path / "page.html")


def test_example_finds_and_plots_the_smallest_sufficient_grid_connection(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    found = runpy.run_path(str(EXAMPLES / "smallest_connection.py"))
    *too_small, enough = found["missing"].values()
    assert min(too_small) > 0.1 > enough
    assert f"{too_small[0]:.0f} kWh missing" in (tmp_path / "connection.svg").read_text()


def test_example_robotaxis_charge_when_their_battery_is_low():
    run = runpy.run_path(str(EXAMPLES / "robotaxis.py"))["run"]
    assert len({sale["buyer"] for sale in run.sales}) == 4
    assert 15 < min(column(run, "charge_percent")) < 20
    assert run.skipped == []


def test_higher_toll_diverts_more_drivers_to_the_slower_free_road(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    moved = runpy.run_path(str(EXAMPLES / "toll_road.py"))["moved"]
    assert moved == {0: 0, 0.5: 1, 1: 4, 1.5: 7, 2: 8, 3: 9}
    assert "7 of 10" in (tmp_path / "toll.svg").read_text()


def test_solar_roof_lets_vans_charge_fully_that_the_building_load_would_limit(
    tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    without, with_roof = runpy.run_path(str(EXAMPLES / "solar_depot.py"))["runs"].values()
    assert column(without, "kwh") == pytest.approx([24, 24, 40, 40], abs=0.1)
    assert column(with_roof, "kwh") == pytest.approx([40] * 4, abs=0.1)
    assert column(with_roof, "paid")[2] < 40 * 0.22  # At 18:00, a kWh costs 0.30.


@pytest.mark.parametrize(("outlet_kw", "site_kw"), [(11, 11), (22, 22), (22, 15), (50, 50)])
@pytest.mark.parametrize("percent", slow_after(2, [20, 95, 80]))
def test_charge_to_100_percent_ends_when_the_battery_is_full(outlet_kw, site_kw, percent):
    curve = [{"percent": 0, "power_w": 200_000}, {"percent": 80, "power_w": 50_000}]
    battery = {"capacity_wh": 58_000, "curve": [*curve, {"percent": 100, "power_w": 8_000}]}
    full = {"step": "charge", "to_percent": 100}
    charger = site([{"name": "1", "power_w_max": 1_000 * outlet_kw}], site_kw)
    anna = {"itinerary": [full], "battery": battery, "charge_percent": percent}

    [step] = tw.simulate(town(anna, charger=[charger])).steps

    levels = np.linspace(percent, 100, 10_000)
    kw = np.minimum(site_kw, np.interp(levels, [0, 80, 100], [200, 50, 8]))
    due_s = 3_600 * 0.58 * (100 - percent) * np.mean(1 / kw)
    # A car learns a site's lower limit from its first bill, which is the last one from 95 %.
    error_s = 30 if site_kw < outlet_kw and percent == 95 else 5
    assert step["charge_percent"] == 100
    assert 3_600 * (step["charged_h"] - step["start_h"]) == pytest.approx(due_s, abs=error_s)
