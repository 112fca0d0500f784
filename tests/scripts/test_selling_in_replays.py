"""Cars sell energy in replays, within their batteries and the site's limit."""

import json
import math
import pickle
import re
from pathlib import Path
from random import Random

import pytest

import tangleway as tw
from ledger_core import InputError
from tests.support.project import ROOT

STORE = {"arrival": 9, "departure": 10, "kwh": 0, "spare_kwh": 18, "max_kw": 30, "outlet": "store"}
CAR = {"arrival": 9, "departure": 10, "kwh": 50, "max_kw": 50, "outlet": "car"}


def sell(site):
    return {car.outlet: -car.power_w_max for car in site.cars if car.sells_at < math.inf}


def cells(run, *keys):
    return [tuple(row[key] for key in keys) for row in run.sessions]


def test_selling_example_of_the_guide_earns_the_calculated_amount(capsys):
    page = (ROOT / "docs/start/stepping.md").read_text("utf-8")
    code = re.findall(r"```python\n(.*?)```", page.split("## Sell energy\n")[1], re.DOTALL)[0]
    names = {}

    exec(code, names)

    assert capsys.readouterr().out == code.rpartition("# ")[2]
    assert cells(names["run"], "cost", "missing_kwh") == [(pytest.approx(20 * 0.1 - 18 * 0.45), 0)]
    assert len(code.splitlines()) < 30


def test_energy_that_each_car_buys_and_sells_matches_the_ev2gym_simulator():
    """`test_selling_against_ev2gym.py` describes these days."""
    for line in Path(__file__).with_name("ev2gym_days.jsonl").read_text().splitlines():
        day = json.loads(line)
        site = tw.ReplaySite(
            [
                {"arrival": car["first"] / 4, "departure": (car["first"] + len(car["watts"])) / 4}
                | {"kwh": 50 - car["kwh"], "spare_kwh": car["kwh"] - 5, "outlet": number}
                for number, car in enumerate(day)
            ]
        )
        while site.state:
            steps = {car.outlet: round(car.plugged_in_s / 900) for car in site.state.cars}
            site.step({name: day[int(name)]["watts"][step] for name, step in steps.items()})

        assert cells(site.result(), "kwh", "sold_kwh", "missing_kwh") == [
            pytest.approx((car["in"], car["out"], 50 - car["left_with"]), abs=0.2) for car in day
        ]


def random_study(draw, count):
    rows = [
        {"arrival": (at := draw.uniform(0, count / 2)), "departure": at + draw.uniform(0.2, 9)}
        | {"kwh": draw.uniform(1, 30), "spare_kwh": draw.choice([None, 0, 5, 20])}
        | {"max_kw": draw.choice([3.7, 11, 22]), "outlet": str(number)}
        for number in range(count)
    ]
    return rows, {
        "limit_kw": 15,
        "prices": [draw.uniform(-0.1, 0.5) for _ in range(24)],
        "selling_prices": [draw.uniform(-0.1, 0.4) for _ in range(24)],
        "round_trip_percent": draw.choice([100, 85]),
        "building_kw": [draw.uniform(-10, 10) for _ in range(24)],
    }


@pytest.mark.heavy
@pytest.mark.parametrize(("seed", "count", "step_s"), [(200_000, 1_000, 900), (200_001, 100, 300)])
def test_random_setpoints_respect_all_limits_and_energy_and_money_add_up(seed, count, step_s):
    draw = Random(seed)
    rows, arguments = random_study(draw, count)
    site, steps = tw.ReplaySite(rows, step_s=step_s, **arguments), []
    round_trip = arguments["round_trip_percent"] / 100

    while site.state:
        watts, lean = {}, draw.choice([-1, 0, 1])  # Often most cars want the same.
        for car in site.state.cars:
            row = rows[int(car.outlet)]
            lowest_wh = -1_000 * (row["spare_kwh"] or 0)
            assert lowest_wh - 1 <= car.delivered_wh <= 1_000 * row["kwh"] + 1
            share = draw.uniform(-1, 1) + lean / 2
            watts[car.outlet] = 30_000 * (abs(share) if row["spare_kwh"] is None else share)
        steps.append(site.step(watts))
    run = site.result()

    flows_kw = [step["grid_kw"] for step in steps]
    assert (min(flows_kw), max(flows_kw)) == pytest.approx((-15, 15), abs=1e-6)
    for row, car in zip(rows, run.sessions, strict=True):
        gained_kwh = car["kwh"] - car["sold_kwh"] / round_trip
        assert gained_kwh == pytest.approx(row["kwh"] - car["missing_kwh"], abs=0.003)
        assert -(row["spare_kwh"] or 0) - 0.003 <= gained_kwh <= row["kwh"] + 0.003
        hours = car["departure_h"] - car["arrival_h"]
        assert car["kwh"] + car["sold_kwh"] <= row["max_kw"] * hours + 0.003

    def total(table, key):
        return pytest.approx(sum(row[key] for row in table), abs=count / 1_000)

    sold_kwh = sum(car["sold_kwh"] for car in run.sessions)
    assert sold_kwh > count
    for key in ("sold_kwh", "missing_kwh", "cost"):
        assert sum(step[key] for step in steps) == total(run.sessions, key)
    assert sum(step["kwh"] for step in steps) + sold_kwh == total(run.sessions, "kwh")
    assert sum(row["kw"] / 4 for row in run.power) + sold_kwh == total(run.sessions, "kwh")
    assert_money_adds_up(steps, arguments, step_s)


def assert_money_adds_up(steps, arguments, step_s):
    for step in steps:
        hour = int(step["hour"]) % 24
        price, selling_price = arguments["prices"][hour], arguments["selling_prices"][hour]
        grid_kwh = step["grid_kw"] * step_s / 3_600
        exported_kwh = min(step["sold_kwh"], max(0, -grid_kwh))
        grid_cost = price * max(0, grid_kwh) - selling_price * exported_kwh
        assert step["grid_cost"] == pytest.approx(grid_cost, abs=1e-6)
        if step_s == 900:  # Shorter steps may correct earlier ones.
            paid_kwh = max(0, step["kwh"] + step["sold_kwh"] + min(0, step["building_kw"] / 4))
            cost = price * paid_kwh - selling_price * step["sold_kwh"]
            assert step["cost"] == pytest.approx(cost, abs=1e-6)


def test_replay_with_selling_cars_gives_the_same_sessions_step_by_step_as_in_one_call():
    rows, arguments = random_study(Random(1), 30)
    rule = {"control": lambda site: sell(site) if site.hour % 3 < 1 else {}, "step_s": 900}
    site = tw.ReplaySite(rows, **arguments, **rule)
    for _ in range(20):
        site.step()

    run = tw.replay(rows, **arguments, **rule)

    assert any(car["sold_kwh"] for car in run.sessions)
    assert site.result().sessions == site.result().sessions == run.sessions


@pytest.mark.parametrize("step_s", [None, 900])
def test_spare_kwh_column_changes_no_result_unless_a_car_sells(step_s):
    rows, arguments = random_study(Random(2), 30)
    del arguments["selling_prices"], arguments["round_trip_percent"]

    selling, usual = (
        tw.replay(rows, step_s=step_s, columns=columns, **arguments)
        for columns in ({}, {"spare_kwh": ""})
    )

    assert (selling.sessions, selling.power) == (usual.sessions, usual.power)


def test_selling_car_lets_another_charge_above_the_site_limit_until_its_spare_energy_ends():
    run = tw.replay([CAR, STORE], limit_kw=20, control=sell)

    assert cells(run, "kwh", "sold_kwh", "missing_kwh") == [(38, 0, 12), (0, 18, 18)]
    assert [row["kw"] for row in run.power[:4]] == [20] * 4
    assert "18.0 kWh sold" in repr(run)


def test_export_is_cut_to_the_site_limit_once_the_car_that_absorbed_it_is_full():
    site = tw.ReplaySite([CAR | {"kwh": 2}, STORE], limit_kw=10)

    row = site.step({"car": 20_000, "store": -30_000})

    assert (row["grid_kw"], row["sold_kwh"]) == (-10, 2 + 2.5)


def test_control_function_sees_how_much_a_car_can_still_sell_after_losses():
    site = tw.ReplaySite([STORE], round_trip_percent=80)
    site.step({"store": -16_000})

    [car] = pickle.loads(pickle.dumps(site)).state.cars

    assert (car.spare_wh, car.missing_wh, car.sells_at) == (10_400, 5_000, 0)


def test_negative_watts_are_valid_at_an_empty_outlet_but_not_for_a_car_that_does_not_sell():
    site = tw.ReplaySite([CAR, STORE | {"arrival": 9.5}])

    assert site.step({"store": -5_000})["sold_kwh"] == 0
    with pytest.raises(ValueError, match=r"this car sells no energy: .* spare_kwh"):
        site.step({"car": -5_000})


@pytest.mark.parametrize(
    "selling_prices",
    [
        0.2,
        [0.9, 0.2, 0.9],
        {"2027-01-04 09:00": 0.2},
        [{"time": f"2027-01-04 {hour:02}:00", "EUR/MWh": 200} for hour in range(24)],
    ],
    ids=["number", "list", "dict", "table"],
)
@pytest.mark.parametrize("time_zone", ["", "Europe/Oslo"])
def test_selling_prices_can_be_a_number_list_dict_or_table(selling_prices, time_zone):
    store = STORE | {"arrival": "2027-01-04 09:00", "departure": "2027-01-04 10:00"}

    run = tw.replay([store], selling_prices=selling_prices, control=sell, time_zone=time_zone)

    assert cells(run, "cost") == [(-3.6,)]


def test_csv_column_for_spare_energy_is_read_with_decimal_commas(tmp_path):
    rows = "Start;End;kWh;Max kW;Spare (kWh)\n04.01.2027 09:00;04.01.2027 10:00;1,5;11;2,5"
    (tmp_path / "sessions.csv").write_text(rows)

    run = tw.replay(tmp_path / "sessions.csv", control=sell, dates="dmy")

    assert cells(run, "sold_kwh", "missing_kwh") == [(2.5, 4)]


@pytest.mark.parametrize(
    ("row", "arguments", "words"),
    [
        ({"spare_kwh": -5}, {}, "values such as '-5', so those cars do not sell"),
        ({"spare_kwh": True}, {}, "values such as 'True', so those cars do not sell"),
        ({"spare_kwh": 20_000}, {}, "reaches 20,000 kWh"),
        ({}, {"selling_prices": 0.3}, "no car sells"),
        ({}, {"round_trip_percent": 90}, "no car sells"),
        ({"spare_kwh": 5}, {"selling_prices": 30}, "selling_prices are around 30"),
    ],
)
def test_probable_mistake_in_the_selling_arguments_gives_a_warning(row, arguments, words):
    with pytest.warns(UserWarning, match=words):
        tw.replay([CAR | row], **arguments)


@pytest.mark.parametrize("percent", [0.9, 101, "most"])
def test_invalid_round_trip_percent_is_refused(percent):
    with pytest.raises(InputError, match="round_trip_percent must be"):
        tw.replay([STORE], round_trip_percent=percent)
