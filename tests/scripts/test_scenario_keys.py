"""Each key of a scenario acts as a planner expects, or warns that it does not."""

import copy
import datetime as dt
import functools
import html
import json
import traceback

import pytest

import tangleway as tw
from ledger_core import InputError
from tangleway.settings import dump
from tests.support.depot import agents_warnings, read
from tests.support.processes.forked_process import COMMAND, run as run_process

ENERGY = {"kind": "energy", "price": 0.40}
IDLE_FEE = {"tariff.elements": [ENERGY, {"kind": "parking_time", "price": "6"}]}
SMALL = {"site.site_power_w": "11 kW"}
WALLBOX = SMALL | {"outlet.power_w_max": "7.4 kW", "site.site_phases": 3}
SINGLE_PHASE_DC = {
    "site.circuits": [{"name": "shed", "power_w_max": "25 kW", "phases": 1}],
    "outlet.circuit": "shed",
    "outlet.power_w_max": "25 kW",
}
TAPER = [{"percent": 0, "power_w": "20 kW"}, {"percent": 100, "power_w": "5 kW"}]
SELLS = {"step.sells": {"price": "1", "energy_wh": "1 kWh"}, "step.leaves_s": "10:00"}
HALF = {"from_hour": 8, "until_hour": 9, "percent": 50}
CHEAP_LATER = {
    "pricing.hours": [HALF | {"from_hour": 9, "until_hour": 10}],
    "pricing.follows_clock": True,
}
SUN_LATER = {"site.sun": {"surplus_w": [0] * 9 + [30_000] * 15, "reserve_s": 0}}
DEPARTURES = [{"step.by_s": "11:00"}, {"step.leaves_s": "11:00"}, {"step.stays_s": "3 h"}]


def scenario(changes):
    """Return a car that charges 11 kWh from 08:00 to 08:30 for 4.40, unless something changes."""
    step = {"step": "charge", "energy_wh": "11 kWh", "budget": "40"}
    tariff, outlet = {"elements": [ENERGY]}, {"name": "1"}
    pricing = {"published": True, "tariff": tariff}
    site = {"name": "mill", "place": "town", "site_power_w": "22 kW", "pricing": pricing}
    site["outlets"] = [outlet]
    car = {"name": "car", "place": "town", "funds": "100", "itinerary": [step]}
    farm = {"name": "farm", "position_m": [30_000, 0]}
    top = {"begins_at": "08:00", "charger": [site], "vehicle": [car]}
    top |= {
        "place": [{"name": "town", "position_m": [0, 0]}, farm],
        "road": [{"ends": ["town", "farm"]}],
    }
    tables = dict(locals())
    for path, value in copy.deepcopy(changes).items():
        *names, key = path.split(".")
        functools.reduce(lambda table, name: table.setdefault(name, {}), names, tables)[key] = value
    return top


def building(load):
    return {"site.meter": {"driver": "simulated", "options": {"building_w": [load]}}}


def grid_order(at):
    orders = [{"at_s": at, "limit_w": "11 kW"}]
    return {"site.operator": {"driver": "simulated", "options": {"orders": orders}}}


def staff(*accounts):
    return {"pricing.groups": [{"name": "staff", "discount_percent": 50, "accounts": accounts}]}


@pytest.mark.parametrize(
    ("changes", "key", "expected"),
    [
        (building("11 kW"), "end_h", 9),
        (SMALL | building(-11_000), "end_h", 8.5),
        (SMALL | {"site.sun.surplus_w": [5_500] * 96}, "end_h", 8.667),
        (SMALL | building(5_000) | {"site.sun.surplus_w": [5_000] * 24}, "end_h", 9),
        (SMALL | building(-5_500) | {"site.sun.surplus_w": [5_500] * 24}, "end_h", 8.667),
        ({"car.phases": 1}, "end_h", 9.5),
        ({"outlet.options.car_phases": 1}, "end_h", 9.5),
        (WALLBOX | {"car.phases": 1}, "end_h", 11),
        (WALLBOX | {"outlet.options.car_phases": 1}, "end_h", 11),
        (WALLBOX | {"outlet.phase_rotation": "STR", "car.phases": 3}, "end_h", 11),
        (WALLBOX | {"outlet.options.phases": 3}, "end_h", 9.487),
        (SINGLE_PHASE_DC | SMALL | {"site.site_phases": 3}, "end_h", 11),
        (grid_order("08:15"), "end_h", 8.75),
        (grid_order("2 h"), "end_h", 8.5),
        (grid_order(900), "end_h", 8.75),
        ({"car.starts_s": "09:00", "step.leaves_s": "10:00"}, "start_h", 9),
        (staff("car"), "paid", 2.2),
        ({"pricing.hours": [HALF | {"percent": 0}]}, "paid", 0),
        (
            {"pricing.hours": [HALF | {"days": ["sunday"]}], "top.begins_at": dt.date(2026, 6, 7)},
            "paid",
            2.2,
        ),
        ({"car.place": "farm"}, "km", 30),
        (
            {"car.place": "farm", "step.energy_wh": None, "step.to_percent": 60},
            "charge_percent",
            60,
        ),
        ({"tariff.minimum": "5", "car.purse.start_percent": 100}, "paid", 5),
        (IDLE_FEE | {"step.stays_s": "10 min"}, "end_h", 8.5),
        *((CHEAP_LATER | each, "paid", 2.2) for each in DEPARTURES),
        *((SUN_LATER | each, "charged_h", 9.5) for each in DEPARTURES),
        (SUN_LATER | {"step.by_s": "09:00", "step.leaves_s": "11:00"}, "charged_h", 8.5),
    ],
)
def test_each_scenario_key_has_its_expected_effect_on_the_result(changes, key, expected):
    [step] = tw.simulate(scenario(changes)).steps

    assert (step[key], step["reason"]) == (pytest.approx(expected, abs=0.02), "")


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"tariff.elements": [ENERGY | {"price": 9_999}]}, "price: 9999 base units"),
        ({"tariff.maximum": "2"}, "maximum"),
        ({"car.funds": "1"}, "car: its funds"),
        ({"car.charge_percent": 90}, "battery has no room"),
        ({"site.sun.file": "absent.csv"}, "sun.file"),
        ({"pricing.prices_file": "absent.csv", "pricing.prices_plus": "0.1"}, "absent.csv"),
        ({"pricing.prices_plus": "0.1"}, "prices_plus"),
        ({"pricing.first_hour": 8}, "first_hour"),
        ({"farm.position_m": [0.03, 0.01]}, "degrees"),
        (staff(), "no members"),
        (grid_order(29_700), "at_s counts from begins_at"),
    ],
)
def test_suspicious_setting_warns_in_python_and_in_the_html_report(changes, words):
    with pytest.warns(UserWarning, match=words) as caught:
        run = tw.simulate(scenario(changes))

    assert len(agents_warnings(run)) == 1
    assert {each.filename for each in caught} == {__file__}
    assert words in html.unescape(run._repr_html_()).partition("</header>")[0]


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        (WALLBOX, "give each a phase_rotation"),
        ({"site.site_phases": 1, "outlet.phase_rotation": "STR"}, "phase_rotation has no effect"),
        (
            {"outlet.power_w_max": "43 kW", "outlet.phase_rotation": "RST", "car.phases": 1},
            "direct current",
        ),
        ({"outlet.power_w_max": "43 kW", "car.phases": 1}, "direct current"),
        ({"site.control_every_s": 60}, "control_every_s has no effect"),
        ({"site.slice_wh": 500, "site.slice_amount": "1"}, "slice_wh has no effect"),
        ({"outlet.options.fault_for_s": "1 h"}, "add fault_at_s"),
        (building(0) | {"site.meter.options.silent_for_s": "1 h"}, "add silent_at_s"),
        ({"car.notify": "http://127.0.0.1:1/car"}, "notify has no effect"),
        ({"car.bay_data.price_max": "1"}, "bay_data has no effect"),
        (SELLS | {"car.battery.curve": TAPER}, "highest power of battery.curve"),
    ],
)
def test_setting_that_has_no_effect_in_its_scenario_gives_a_warning(changes, words):
    [warning] = read(scenario(changes)).settings_warnings

    assert words in warning


@pytest.mark.parametrize(
    ("rotations", "kwh"), [(["RST"] * 3, 22 / 3), (["RST", "STR", "TRS"], 22), ([""] * 3, 22 / 3)]
)
def test_single_phase_cars_share_power_only_with_wallboxes_on_the_same_phase(rotations, kwh):
    wallboxes = [
        {"name": str(number), "power_w_max": "7.4 kW", "phase_rotation": rotation}
        for number, rotation in enumerate(rotations)
    ]
    cars = {"car.count": 3, "car.phases": 1, "step.leaves_s": "09:00"}

    steps = tw.simulate(scenario(cars | {"site.outlets": wallboxes})).steps

    assert sum(step["kwh"] for step in steps) == pytest.approx(kwh, rel=0.01)


@pytest.mark.parametrize(("site_kw", "kwh", "is_warned"), [(22, 12, True), (44, 22, False)])
def test_study_warns_if_capacity_reserved_on_other_phases_limits_cars(
    site_kw, kwh, is_warned, recwarn
):
    rotated = [
        {"name": each, "power_w_max": "22 kW", "phase_rotation": each}
        for each in ("RST", "STR", "TRS")
    ]
    cars = {"car.count": 3, "car.phases": 1, "step.leaves_s": "09:00"}
    site = {"site.outlets": rotated, "site.site_power_w": 1_000 * site_kw}

    run = tw.simulate(scenario(cars | site))

    assert sum(step["kwh"] for step in run.steps) == pytest.approx(kwh, rel=0.01)
    assert ["on the other wires" in each for each in agents_warnings(run)] == [True] * is_warned
    assert len(recwarn) == len(run.warnings)


def test_simulate_command_shows_warnings_and_alerts(tmp_path):
    file = tmp_path / "story.toml"
    file.write_text(dump(scenario({"top.title": "A town", "car.funds": 100})))

    done = run_process([COMMAND, "simulate", str(file), "--json", "-"])

    warning, alert, counts = json.loads(done.stdout)["warnings"]
    assert f"warning: {warning}" in done.stderr
    assert alert.startswith("car: its funds")
    assert "1 gave up a step" in counts


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"step.budget": "2"}, "raise the budget"),
        ({"car.purse.hold_max": "2"}, "raise its purse.hold_max"),
        ({"car.purse.daily_spend_max": "2"}, "raise its purse.daily_spend_max"),
        ({"car.place": "farm", "car.charge_percent": 1}, "battery is too low"),
        ({"car.place": "farm", "top.road": []}, "no road leads"),
    ],
)
def test_reason_for_a_skipped_charge_names_the_money_limit_battery_or_missing_road(changes, words):
    assert words in tw.simulate(scenario(changes)).skipped[0]["reason"]


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"step.seller": "mil"}, "did you mean mill"),
        ({"top.begins_at": "2026-02-30"}, "begins_at"),
        ({"car.funds": 400_000.0}, "looks like base units"),
        (staff("nobody"), "pricing.groups"),
    ],
)
def test_scenario_error_has_a_short_traceback(changes, words):
    with pytest.raises(InputError, match=words) as caught:
        tw.simulate(scenario(changes))

    assert len("".join(traceback.format_exception(caught.value)).splitlines()) < 10


@pytest.mark.parametrize(
    ("changes", "seller"),
    [({}, "mill"), ({"step.seller": "rival"}, "rival"), ({"step.leaves_s": "09:00"}, "rival")],
)
def test_car_picks_the_cheapest_site_including_idle_fees_unless_a_seller_is_named(changes, seller):
    town = scenario(IDLE_FEE | {"car.policy": "cheapest"} | changes)
    rival = scenario({"site.name": "rival", "tariff.elements": [ENERGY | {"price": 0.5}]})
    town["charger"] += rival["charger"]

    assert tw.simulate(town).steps[0]["seller"] == seller


def test_car_can_charge_again_two_days_later_despite_idle_fee_and_daily_spending_limit():
    town = scenario(IDLE_FEE | {"step.leaves_s": "11:00", "car.purse.daily_spend_max": "30"})
    steps = town["vehicle"][0]["itinerary"]
    steps += [{"step": "drive", "to": "town", "depart_s": "48 h"}, steps[0] | {"leaves_s": "51 h"}]

    assert [step["kwh"] for step in tw.simulate(town).steps] == [11, 0, 11]


@pytest.mark.parametrize("slice_s", [None, 120])
@pytest.mark.parametrize(
    ("element", "paid"),
    [
        ({"kind": "time", "price": "1"}, 0.75),
        ({"kind": "time", "price": "6", "step": 1800}, 6),
        ({"kind": "flat", "price": "3", "from_s": "20 min"}, 3),
    ],
)
def test_parking_is_billed_correctly_with_linear_stepped_and_flat_tariffs(element, paid, slice_s):
    pricing = {"published": True, "tariff": {"elements": [element]}}
    garage = {"name": "garage", "place": "town", "bays": 1, "pricing": pricing, "slice_s": slice_s}
    park = {"step": "park", "duration_s": "35 min", "overstay_s": "10 min", "budget": "20"}

    [step] = tw.simulate(scenario({"top.car_park": [garage], "car.itinerary": [park]})).steps

    assert step["paid"] == pytest.approx(paid, abs=0.01)


def test_scenario_dict_with_a_price_function_runs_with_real_processes(tmp_path, capfd):
    price = 0.77
    changes = {"pricing.hook": lambda _: tw.priced(energy=price), "step.energy_wh": "1 kWh"}

    tw.run(
        scenario(changes | {"top.must.charge": 1, "top.begins_at": "2026-06-01"}),
        data=tmp_path / "run",
    )

    assert "0.77" in capfd.readouterr().out


@pytest.mark.parametrize("timing", [{"step.leaves_s": "11:00"}, {"top.begins_at": "08:50"}])
def test_battery_follows_its_charging_curve_despite_a_start_fee_and_a_price_change(timing):
    site = {"site.site_power_w": "150 kW", "outlet.power_w_max": "150 kW"}
    site["tariff.elements"] = [ENERGY, {"kind": "flat", "price": "1.50"}]
    car = {"car.battery.capacity_wh": "40 kWh", "car.charge_percent": 80, "step.energy_wh": "8 kWh"}

    [step] = tw.simulate(scenario(CHEAP_LATER | site | car | timing)).steps

    # The power falls from 50 to 8 kW, so 8 kWh take 8 ln(50 / 8) / 42 hours.
    assert step["charged_h"] - step["start_h"] == pytest.approx(0.349, abs=0.01)
