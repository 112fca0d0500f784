"""`tw.replay`, on sessions whose results can be worked out by hand."""

import re
from datetime import datetime
from random import Random

import numpy as np
import pytest

import tangleway as tw
from ledger_core import InputError

CAR = {"arrival": 8, "departure": 12, "kwh": 22}
DATED = CAR | {"arrival": "2027-01-04 08:00", "departure": "2027-01-04 12:00"}
CHEAP_FROM_NINE = [0.4] * 9 + [0.2] * 15


def column(rows, key):
    return [row[key] for row in rows]


def test_cars_share_the_capacity_that_the_building_load_leaves():
    run = tw.replay([CAR, CAR], limit_kw=12, building_kw=[2, 12], prices=CHEAP_FROM_NINE)
    assert run.sessions[1] == {
        "session": 1,
        "outlet": "2",
        "arrival_h": 8,
        "charged_h": None,
        "departure_h": 12,
        "max_kw": 11,
        "wanted_kwh": 22,
        "kwh": 20,
        "missing_kwh": 2,
        "cost": 5,
        "sold_kwh": 0,
    }
    assert run.power[0] == {"hour": 8, "time": None, "kw": 10, "building_kw": 2, "price": 0.4}


def test_control_function_receives_the_site_state_and_can_pause_a_car():
    seen = []

    def when_cheap(site):
        seen.append(site)
        return {"1": 0} if site.prices[0] > min(site.prices) else {}

    run = tw.replay([CAR], limit_kw=30, prices=CHEAP_FROM_NINE, control=when_cheap)
    assert (run.sessions[0]["charged_h"], run.sessions[0]["cost"]) == (11, 4.4)
    site, (car,) = seen[-4], seen[-4].cars
    assert (site.hour, site.time_s, site.next_call_s, site.limit_w) == (10, 36_000, 900, 30_000)
    assert (car.leaves_in_s, car.missing_wh, len(site.prices)) == (7_200, 11_000, 192)


def test_sharing_function_gives_power_to_the_lowest_ranked_car_first():
    run = tw.replay([CAR, CAR | {"kwh": 11}], limit_kw=11, sharing=lambda car: car.wanted_wh)
    assert column(run.sessions, "charged_h") == [11, 9]


def test_control_function_is_called_only_at_multiples_of_a_given_time_step():
    rows, hours = [CAR | {"arrival": 8.1, "kwh": 1}, CAR | {"arrival": 8.2, "kwh": 5}], []
    rows.append({"arrival": 8.01, "departure": 8.02, "kwh": 0.1})
    run = tw.replay(rows, step_s=900, control=lambda site: hours.append(site.hour) or {})
    assert hours == [8, 8.25, 8.5]
    assert column(run.sessions, "arrival_h") == [8, 8.25, 8]
    assert column(run.sessions, "kwh") == [1, 5, 0.1]


@pytest.mark.parametrize("step_s", [None, 420])
def test_random_control_never_exceeds_the_limit_and_totals_stay_consistent(step_s):
    dice = Random(1)
    rows = [
        {"arrival": at, "departure": at + dice.uniform(0.1, 9), "kwh": dice.uniform(1, 30)}
        | {"outlet": dice.choice(["", "2", "garage"])}
        for at in (dice.uniform(0, 48) for _ in range(60))
    ]
    run = tw.replay(
        rows,
        limit_kw=25,
        max_kw=22,
        prices=[dice.uniform(-0.1, 0.5) for _ in range(96)],
        building_kw=[dice.uniform(-5, 20) for _ in range(24)],
        control=lambda site: {car.outlet: dice.choice([0, 4e3, np.inf]) for car in site.cars},
        sharing=lambda _: dice.randrange(3),
        step_s=step_s,
    )
    assert max(row["kw"] + row["building_kw"] for row in run.power) == pytest.approx(25)
    kwh, cost = (sum(column(run.sessions, key)) for key in ("kwh", "cost"))
    assert sum(column(run.power, "kw")) / 4 == pytest.approx(kwh, abs=0.05)
    bought = (max(0, row["kw"] + min(0, row["building_kw"])) * row["price"] for row in run.power)
    assert sum(bought) / 4 == pytest.approx(cost, abs=0.01)


@pytest.mark.parametrize(
    ("arrival", "departure"),
    [
        ("8", np.int64(12)),
        (datetime.fromisoformat("2027-01-04 08:00"), np.datetime64("2027-01-04T12:00", "ns")),
        ("2027-01-04T08:00-08:00", "2027-01-04T20:00Z"),
    ],
)
def test_times_given_as_hours_or_as_naive_or_aware_datetimes_all_get_local_time_prices(
    arrival, departure
):
    run = tw.replay([CAR | {"arrival": arrival, "departure": departure}], prices=CHEAP_FROM_NINE)
    assert [run.sessions[0][key] for key in ("arrival_h", "departure_h", "cost")] == [8, 12, 6.6]


def test_a_night_is_shorter_when_summer_time_begins():
    night = {"arrival": "2027-03-28 00:00", "departure": "2027-03-28 04:00", "kwh": 44}
    run = tw.replay([night], time_zone="Europe/Oslo", max_kw=11)
    assert run.sessions[0]["kwh"] == 33
    assert run.power[8]["time"].isoformat() == "2027-03-28T03:00:00+02:00"


def test_finer_load_series_is_averaged_per_quarter_hour():
    run = tw.replay([CAR], building_kw={8: 0, 8.125: 10, 12: 0})
    assert column(run.power, "building_kw")[:2] == [5, 10]


@pytest.mark.heavy
def test_a_dataframe_and_its_file_give_the_same_rows(tmp_path):
    import pandas as pd

    hours = pd.date_range("2027-01-04", periods=24, freq="h", tz="Europe/Oslo")
    prices = pd.Series(CHEAP_FROM_NINE, hours)
    frame = pd.DataFrame(
        {"arrival": hours[8], "departure": hours[12], "kwh": 22, "max_kw": [None, 22]}
    )
    frame.to_csv(tmp_path / "saved.csv")
    run = tw.replay(frame, prices=prices)
    assert column(run.sessions, "cost") == [6.6, 8.8]
    assert tw.replay(tmp_path / "saved.csv", prices=prices) == run

    frame.loc[1, "departure"] = pd.NaT
    with pytest.warns(UserWarning, match="left out 1 session without an end"):
        tw.replay(frame)


def test_ambiguous_file_gives_an_error_that_names_the_argument_to_set(tmp_path):
    file, prices = tmp_path / "export.csv", tmp_path / "prices.csv"
    file.write_text("Start;End;Foo\n04/01/2027 08:00;04/01/2027 12:00;22 kWh\n")
    hours = (f"2027-01-04 {hour:02}:00,{price}\n" for hour, price in enumerate(CHEAP_FROM_NINE))
    prices.write_text("Time,Price (EUR/kWh)\n" + "".join(hours))
    with pytest.raises(InputError, match=re.escape('columns={"energy": "NAME"}')):
        tw.replay(file)
    with pytest.raises(InputError, match='add dates="dmy" or dates="mdy"'):
        tw.replay(file, columns={"energy": "Foo"})
    run = tw.replay(file, columns={"energy": "Foo"}, dates="dmy", max_kw=11, prices=prices)
    assert run.sessions[0]["cost"] == 6.6


@pytest.mark.parametrize(
    ("rows", "more", "warning"),
    [
        ([CAR, CAR | {"kwh": 0}], {}, "left out 1 session that has charged nothing"),
        ([CAR, CAR | {"kwh": np.nan}], {}, "left out 1 session without energy"),
        ([DATED, DATED | {"departure": DATED["arrival"]}], {}, "1 session shorter than a minute"),
        ([CAR | {"kwh": 22_000}], {}, "check that their energy is in kWh"),
        ([CAR], {"prices": {8: 0.4, 9: 0.2}}, "prices ends 3 hours before the last departure"),
        ([CAR], {"limit_kw": 22, "building_kw": 5_000}, "check that both are in kW"),
        ([CAR], {"control": lambda _: {"1": 7.4}}, "not kilowatts"),
        ([CAR], {"control": lambda _: {"1": 150}, "max_kw": 150}, "not kilowatts"),
        ([CAR], {"control": lambda _: {"1": 0}}, "the control function returns 0"),
        (
            [CAR | {"arrival": "2027-01-04T08:00Z", "departure": "2027-01-04T12:00Z"}],
            {"prices": CHEAP_FROM_NINE},
            "hours are in UTC: set time_zone",
        ),
    ],
)
def test_likely_mistake_in_the_replay_input_gives_exactly_one_warning(rows, more, warning):
    with pytest.warns(UserWarning, match=warning) as caught:
        run = tw.replay(rows, **more)
    assert run.warnings == (str(caught[0].message),)
    assert caught[0].filename == __file__


@pytest.mark.parametrize(
    ("rows", "more", "message"),
    [
        ([], {}, "give at least one"),
        (CAR, {}, "a list of dicts"),
        ("missing.csv", {}, "cannot read missing.csv"),
        ([CAR | {"departure": 7}], {}, "add 24 hours"),
        ([CAR | {"departure": 43_200}], {}, "must be hours"),
        ([CAR], {"limit_kw": "22 kW"}, "limit_kw must be a number"),
        ([CAR], {"prices": [0.4] * 25}, "give 24"),
        ([CAR], {"prices": {9: 0.4}}, "no value for the first arrival"),
        ([DATED], {"prices": {0: 0.4}}, "unlike those of the sessions"),
        ([DATED], {"time_zone": "Oslo"}, "not a time zone"),
        ([CAR], {"control": "cheap"}, "control: "),
    ],
)
def test_invalid_argument_raises_input_error_with_advice(rows, more, message):
    with pytest.raises(InputError, match=re.escape(message)):
        tw.replay(rows, **more)


@pytest.mark.heavy
@pytest.mark.filterwarnings("ignore::UserWarning")
def test_any_value_gives_a_result_or_an_input_error():
    values = [None, "", "x", "-", -1, 0, 9.5, 10**400, np.nan, np.inf, [], [None], {"a": 1}, b"1"]
    values += ["0001-01-01", "2027-01-04 09:00+23:00", "9999-12-31", np.datetime64("NaT", "s")]
    keys = [
        "limit_kw",
        "max_kw",
        "prices",
        "building_kw",
        "step_s",
        "time_zone",
        "dates",
        "columns",
    ]
    dice, results = Random(1), set()
    for _ in range(600):
        row, more = dict(dice.choice([CAR, DATED])), {}
        changed, names = dice.choice([(row, [*CAR, "max_kw", "outlet"]), (more, keys)])
        changed[dice.choice(names)] = dice.choice(values)
        try:
            results.add(type(tw.replay([row], **more)))
        except InputError:
            results.add(InputError)
    assert results == {tw.ReplayResult, InputError}


@pytest.mark.parametrize(
    ("answer", "message"),
    [
        (None, "return a dict of watts"),
        ({1: 7_000}, "unknown outlet 1: use car.outlet, such as '1'"),
        *(({"1": each}, "0 or more") for each in (np.nan, -5_000, "7000")),
    ],
)
def test_invalid_return_value_of_the_control_function_is_explained(answer, message):
    with pytest.raises((TypeError, ValueError), match=message):
        tw.replay([CAR], control=lambda _: answer)


def test_exception_in_the_control_function_keeps_its_traceback():
    def broken(_):
        raise InputError("mine")

    with pytest.raises(InputError, match="mine") as caught:
        tw.replay([CAR], control=broken)
    assert caught.traceback[-1].name == "broken"
