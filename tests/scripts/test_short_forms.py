"""A scenario states only what matters to it, and then gives the results of its long form."""

import random
import re
import warnings
from pathlib import Path

import msgspec
import pytest

import tangleway as tw
from ledger_core import TOKEN, CheckFailedError, InputError
from scenarios import scenario_from
from scenarios.schema.defaults import SITE_POWER_W_MAX, with_defaults
from scenarios.schema.probable_mistakes import scenario_warnings
from tangleway.settings import dump, read_table
from tests.support.project import ROOT
from vehicle_agent import Charge

CHARGE = {"step": "charge", "energy_wh": "10 kWh"}
PARK = {"step": "park", "duration_s": "90 min"}
SITE = {"outlets": 2, "price": "0.40"}
HERE = [{"name": "town", "position_m": [0, 0]}]
ROAD = {
    "place": [{"name": "a", "position_m": [0, 0]}, {"name": "b", "position_m": [2_000, 0]}],
    "road": [{"ends": ["a", "b"]}],
}


def loaded(**table):
    return scenario_from({"vehicle": []} | table, Path("scenario"))


def paid(**table):
    run = tw.simulate(table)
    assert (run.warnings, run.skipped) == ((), [])
    return [round(step["paid"], 2) for step in run.steps]


def test_short_scenario_form_gives_the_same_results_as_the_long_form():
    def pricing(kind, price):
        return {"published": True, "tariff": {"elements": [{"kind": kind, "price": price}]}}

    short = {
        "charger": [SITE],
        "car_park": [{"bays": 1, "price": "2.00"}],
        "vehicle": [{"starts_s": 120 * n, "itinerary": [CHARGE, PARK]} for n in range(3)],
    }
    here, steps = {"place": "town"}, [each | {"budget": "9"} for each in (CHARGE, PARK)]
    site = {"name": "charger", "outlets": 2, "site_power_w": "44 kW"}
    long = {
        "place": HERE,
        "charger": [here | site | {"pricing": pricing("energy", "0.40")}],
        "car_park": [here | {"name": "car-park", "bays": 1, "pricing": pricing("time", "2.00")}],
        "vehicle": [
            here | {"name": f"car-{n + 1}", "funds": "20", "starts_s": 120 * n, "itinerary": steps}
            for n in range(3)
        ],
    }

    run, expected = tw.simulate(short), tw.simulate(long)
    assert (run.steps, run.sales, run.power) == (expected.steps, expected.sales, expected.power)
    assert [round(step["paid"], 2) for step in run.steps[:2]] == [4, 3]


def test_first_scripts_of_the_manual_print_the_documented_output(capsys):
    page = (ROOT / "docs/start/scripts.md").read_text("utf-8")
    for code in re.findall(r"```python\n(.*?)```", page, re.DOTALL)[:2]:
        exec(code, {})

    waits = [
        f"car-{n} waits {minutes} min and pays 4.40" for n, minutes in enumerate((0, 0, 26, 26), 1)
    ]
    assert capsys.readouterr().out.splitlines() == [*waits, "16.5"]


def test_single_toll_price_applies_to_every_vehicle_class():
    drive = {"place": "a", "itinerary": [{"step": "drive", "to": "b"}]}
    gate = {"road": ["a", "b"], "at_m": 500, "price": "2.50"}

    assert (
        paid(**ROAD, toll_gate=[gate], vehicle=[drive, drive | {"vehicle_class": "van"}])
        == [2.5] * 2
    )


def test_itinerary_function_may_omit_budgets_and_the_destination_on_a_one_place_map():
    steps = [{"step": "drive", "depart_s": "09:00"}, CHARGE, {"step": "buy", "item": "wash"}]
    car = {"itinerary": lambda car: None if car.step else steps}

    assert paid(charger=[SITE], shop=[{"item": "wash", "price": "8"}], vehicle=[car]) == [0, 4, 8]


def test_car_with_a_fresh_account_for_each_trip_needs_no_budget():
    car = {"fresh_account": True, "itinerary": [CHARGE, {"step": "drive"}, CHARGE]}

    assert paid(charger=[SITE], vehicle=[car]) == [4, 0, 4]


def test_car_that_pays_with_anonymous_ecash_must_state_a_budget():
    with pytest.raises(InputError, match="the key budget is missing"):
        loaded(till=[{}], vehicle=[{"fresh_account": True, "till": "till", "itinerary": [CHARGE]}])


def test_only_cars_without_a_budget_get_large_default_funds():
    cars = [[CHARGE], [CHARGE | {"budget": "9"}], [{"step": "drive"}]]
    scenario = loaded(
        vehicle=[*({"itinerary": it} for it in cars), {"itinerary": cars[0], "funds": "3"}]
    )

    assert [each.funds // TOKEN for each in scenario.vehicle] == [400_000, 1, 1, 3]


def test_applying_defaults_leaves_a_long_form_scenario_unchanged():
    car = {"name": "car", "place": "a", "itinerary": [{"step": "drive", "to": "b"}]}
    gate = {"name": "gate", "road": ["a", "b"], "at_m": 5, "pricing": {"classes": {"car": "2"}}}
    cars = [car, car | {"name": "taxi", "itinerary": "rules:next_step"}]
    long = ROAD | {"title": "Long", "toll_gate": [gate], "vehicle": cars}

    assert with_defaults(long) == long


def test_default_token_supply_is_enough_for_2000_cars():
    assert loaded(vehicle=[{"count": 1_000, "itinerary": [CHARGE]}] * 2).network.supply == 10**15


def test_charge_step_outside_a_scenario_still_requires_a_budget():
    with pytest.raises(msgspec.ValidationError, match="budget"):
        msgspec.convert({"step": "charge", "energy_wh": 5_000}, Charge)


def test_default_names_are_unique():
    cars = [{"name": "car", "count": 3}, {}, {"count": 2}]
    scenario = loaded(vehicle=cars, charger=[SITE | {"outlets": [{}, {"name": "1"}]}])

    names = [name for table in scenario.vehicle for name in table.names]
    assert names == ["car-1", "car-2", "car-3", "car-2x", "car-3x-1", "car-3x-2"]
    assert [each.name for each in scenario.charger[0].outlets] == ["1x", "1"]
    assert loaded(vehicle=[{"count": 20}]).vehicle[0].names[::19] == ["car-01", "car-20"]


def test_scenario_without_a_map_accepts_any_name_for_its_single_place():
    scenario = loaded(charger=[SITE], vehicle=[{"place": "depot"}])

    assert scenario.charger[0].place == scenario.place[0].name == "depot"
    with pytest.raises(InputError, match="place"):
        loaded(vehicle=[{"place": "depot"}, {"place": "mill"}])
    with pytest.raises(InputError, match=r"vehicle\[0\].*place"):
        loaded(**ROAD, vehicle=[{}])


@pytest.mark.parametrize(
    "site",
    [
        {"outlets": [{"power_w_max": "7.2 kW"}] * 3},
        {"outlets": 3, "meter": {"driver": "simulated", "options": {"building_w": [90_000]}}},
    ],
)
def test_site_without_a_power_limit_supplies_all_its_outlets_at_full_power(site):
    def hours(**limit):
        cars = {"count": 3, "phases": 1, "itinerary": [CHARGE]}
        run = tw.simulate({"charger": [SITE | site | limit], "vehicle": [cars]})
        return [step["charged_h"] for step in run.steps]

    assert hours() == pytest.approx(hours(site_power_w="1000 kW"), abs=0.01)


def test_site_power_above_the_maximum_of_the_settings_is_refused():
    assert loaded(charger=[SITE | {"site_power_w": SITE_POWER_W_MAX}])
    with pytest.raises(InputError, match="site_power_w"):
        loaded(charger=[SITE | {"site_power_w": SITE_POWER_W_MAX + 1}])
    with pytest.raises(InputError, match="may draw 12 MW"):
        loaded(charger=[SITE | {"outlets": [{"power_w_max": "400 kW"}] * 30}])


@pytest.mark.parametrize(
    ("pricing", "moves"),
    [
        ({}, (100, 0)),
        ({"floor_percent": 60}, (60, 0)),
        ({"load_percent": 30}, (100, 30)),
    ],
)
def test_price_given_as_one_number_has_no_discount_or_load_surcharge_unless_configured(
    pricing, moves
):
    found = loaded(charger=[SITE | {"pricing": pricing}]).charger[0].pricing

    assert (found.floor_percent, found.load_percent) == moves


@pytest.mark.parametrize(
    ("kind", "seller"),
    [
        ("charger", {"outlets": 1, "place": "a"}),
        ("car_park", {"bays": 1, "place": "a"}),
        ("toll_gate", {"road": ["a", "b"], "at_m": 500}),
    ],
)
def test_errors_and_warnings_about_a_price_name_its_key(kind, seller):
    table = ROAD | {kind: [seller | {"price": 2}]}
    [warning] = scenario_warnings(loaded(**table), table)

    assert warning.startswith(f"{kind}[0].price: ")
    for price in ("cheap", -1, [1]):
        with pytest.raises(InputError, match=rf"{kind}\[0\]\.price\b"):
            loaded(**ROAD, **{kind: [seller | {"price": price}]})
    with pytest.raises(InputError, match=rf"{kind}\[0\]\.price is missing"):
        loaded(**ROAD, **{kind: [seller]})
    with pytest.raises(InputError, match="sets it too"):
        loaded(**ROAD, **{kind: [seller | {"price": "2", "pricing": {"tariff": {}}}]})


@pytest.mark.parametrize(("kind", "size"), [("charger", "outlets"), ("car_park", "bays")])
def test_function_given_as_price_is_refused_with_a_hint_to_use_pricing_hook(kind, size):
    with pytest.raises(InputError, match=rf"{kind}\[0\]\.price: .*pricing\.hook"):
        tw.simulate({kind: [{size: 1, "price": lambda _: 0.3}], "vehicle": []})


def test_short_scenario_round_trips_through_a_toml_file(tmp_path):
    scenario = loaded(charger=[SITE], vehicle=[{"itinerary": [CHARGE]}])
    (file := tmp_path / "town.toml").write_text(dump(scenario), "utf-8")

    assert scenario_from(read_table(file), file) == scenario


def test_junk_values_raise_only_one_line_input_errors():
    chance = random.Random(1)
    junk = [0, -1, True, 0.5, "", "x", [], [[]], ["x", 1], {}, {"a": 1}, [{"step": []}]]
    keys = ("name", "place", "price", "pricing", "count", "itinerary", "outlets", "process")
    for _ in range(300):
        table = {"charger": [dict(SITE)], "vehicle": [{"itinerary": [CHARGE]}]}
        target = chance.choice([table, table["charger"][0], table["vehicle"][0]])
        target[chance.choice([*keys, "network", "charger"])] = chance.choice(junk)
        try:
            loaded(**table)
        except InputError as error:
            assert "\n" not in str(error)  # noqa: PT017 (some junk is valid)


def stay_warnings(stays_s):
    table = {"vehicle": [{"itinerary": [PARK | {"duration_s": each}]} for each in stays_s]}
    return scenario_warnings(loaded(**table), table)


def test_random_durations_and_energies_give_no_false_unit_warning():
    for seed in range(10):
        draw = random.Random(seed)
        hours = [draw.expovariate(1) for _ in range(20)]
        for form in (float, lambda s: round(s) + 1, lambda s: 60 * round(s / 60 + 1)):
            assert stay_warnings([form(3_600 * each) for each in hours]) == ()
        table = {
            "vehicle": [
                {"itinerary": [CHARGE | {"energy_wh": round(9_000 * it) + 1}]} for it in hours
            ]
        }
        assert scenario_warnings(loaded(**table), table) == ()


def test_durations_given_in_hours_instead_of_seconds_give_a_warning():
    draw = random.Random(1)
    hours = [1 + draw.expovariate(1) for _ in range(20)]

    assert stay_warnings(hours)
    assert stay_warnings([*hours[:4], *(3_600 * each for each in hours)])
    assert stay_warnings([900, 1_800, 2, 3_600, 7_200, 5_400])


@pytest.mark.parametrize(("unit_s", "is_warned"), [(3_600, False), (1, True)])
def test_short_durations_from_a_function_warn_only_if_they_look_like_hours(unit_s, is_warned):
    def park_once(car):
        hours = 0.0287567 if car.name == "car-1" else 0.5 + car.random.random()
        return None if car.step else PARK | {"duration_s": unit_s * hours}

    town = {
        "car_park": [{"bays": 6, "price": "2"}],
        "vehicle": [{"count": 6, "itinerary": park_once}],
    }
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        assert bool(tw.simulate(town).warnings) is is_warned


def test_endless_itinerary_is_stopped_by_a_limit_on_simulated_time():
    car = {"itinerary": lambda car: {"step": "drive", "depart_s": car.time_s + 86_400}}

    with pytest.raises(CheckFailedError, match=r"after 8 d 10 h of simulated time.*return None"):
        tw.simulate({"vehicle": [car]})
