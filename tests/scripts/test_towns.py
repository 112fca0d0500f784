"""A script steps a town, reads it, rewinds it and saves it, and none of that changes its result."""

import asyncio
import datetime as dt
import gc
import random
import re
import runpy
import signal
import sys
from itertools import count
from zoneinfo import ZoneInfo

import pytest

import tangleway as tw
from ledger_core import InputError
from tangleway.dashboard.model import Model
from tangleway.dashboard.recording import Recording
from tests.support.depot import depot, pricing, van
from tests.support.included import simulated_scenarios
from tests.support.project import ROOT
from tests.support.towns import result_of

CHARGE = {"step": "charge", "energy_wh": "22 kWh"}
CAR = {"name": "anna", "charge_percent": 10, "battery": {"capacity_wh": 100_000}}
MILL = {
    "charger": [{"name": "mill", "outlets": 1, "price": "0.30"}],
    "vehicle": [CAR | {"itinerary": [CHARGE]}],
}


def plain_result(scenario):
    with tw.start(scenario) as town:
        return result_of(town)


def stepped_result(scenario, dice, record):
    with tw.start(scenario, record=record) as town:
        while town.state:
            town.step(dice.choice([0, 1, 60, 900, 3_600]) * dice.random())
            town.dashboard_model()
        return result_of(town)


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("name", list(simulated_scenarios({"one_charge", "earning", "no_show"})))
@pytest.mark.timeout(900)  # `street` takes two minutes of processor time.
def test_random_steps_with_reading_and_recording_give_the_plain_result(name, tmp_path):
    stepped = stepped_result(name, random.Random(name), tmp_path / "day.rec")

    assert stepped == plain_result(name)
    assert stepped.tables["ledger"]
    assert Recording(tmp_path / "day.rec").pieces


def test_stepping_past_the_last_car_up_to_lasts_s_gives_the_plain_result():
    cheap = [{"from_hour": 22, "until_hour": 6, "percent": 50}]
    scenario = depot(pricing=pricing(hours=cheap)) | {"lasts_s": "24 h"}
    town, states = tw.start(scenario), []
    while town.state:
        states.append(town.state)
        town.step()

    assert [state.hour for state in states] == [8 + quarter / 4 for quarter in range(96)]
    assert [states[each].sellers["depot"]["price"] for each in (40, 60, 95)] == [0.4, 0.2, 0.4]
    assert result_of(town) == plain_result(scenario)


def test_town_without_lasts_s_ends_with_its_last_car_and_refuses_changes_then():
    town = tw.start(MILL)
    town.run_until("17:00")

    assert (town.state, repr(town)) == (None, "<Town: 09:03, ended>")
    with pytest.raises(InputError, match=r"has ended at 09:03: .* lasts_s"):
        town.set("mill", closed=True)


def test_state_has_the_present_values_between_two_meter_readings():
    town = tw.start(
        MILL
        | {
            "vehicle": [
                *MILL["vehicle"],
                {"name": "ben", "itinerary": [CHARGE], "starts_s": 300, "charge_percent": 5},
            ]
        }
    )
    town.run_until("08:30")
    earlier = town.state
    town.run_until("09:10")

    assert earlier.sellers["mill"] == {"kind": "charger", "online": True, "closed": False} | {
        "price": 0.3,
        "kw": 22,
        "limit_kw": 22,
        "free": 0,
        "queue": 1,
        "revenue": 0,
    }
    assert earlier.cars["anna"]["charge_percent"] == pytest.approx(10 + 11, abs=0.1)
    assert [(it["activity"], it["seller"], it["kw"]) for it in earlier.cars.values()] == [
        ("charging", "mill", 22),
        ("seeking", "", 0),
    ]
    assert (town.state.sellers["mill"]["revenue"], town.state.cars["anna"]["charge_percent"]) == (
        6.6,
        32,
    )


def test_state_follows_a_drive_a_gates_queue_and_a_car_parks_bays():
    trip = [{"step": "drive", "to": "city"}, {"step": "park", "duration_s": "1 h"}]
    gate = {"name": "gate", "road": ["home", "city"], "at_m": 5_000, "service_s": "5 min"}
    town = tw.start(
        {
            "place": [
                {"name": "home", "position_m": [0, 0]},
                {"name": "city", "position_m": [6_000, 0]},
            ],
            "road": [{"ends": ["home", "city"], "speed_limit_kmh": 60}],
            "toll_gate": [gate | {"price": "0.50"}],
            "car_park": [{"name": "park", "place": "city", "bays": 5, "price": "2.00"}],
            "vehicle": [{"count": 3, "place": "home", "itinerary": trip}],
        }
    )
    levels = []
    for _ in range(4):
        town.step("50 s")
        levels.append(town.state.cars["car-1"]["charge_percent"])
    assert levels == sorted(set(levels), reverse=True)
    town.run_until("08:07")
    assert town.state.sellers["gate"]["queue"] == 2
    town.run_until("08:30")
    assert (town.state.sellers["park"]["free"], town.state.sellers["gate"]["revenue"]) == (2, 1.5)
    assert {(car["place"], car["activity"]) for car in town.state.cars.values()} == {
        ("city", "parking")
    }


def test_towns_take_turns_inside_a_running_event_loop_as_in_a_notebook():
    euros = MILL | {"network": {"currency": "EUR"}}

    async def cell():
        towns = [tw.start(MILL), tw.start(euros)]
        while any(town.state for town in towns):
            for town in towns:
                town.step("7 min")
                await asyncio.sleep(0)
        return [*map(result_of, towns)]

    assert asyncio.run(cell()) == [plain_result(MILL), plain_result(euros)]


def test_sweep_finishes_a_steered_town_with_the_seed_of_its_case():
    def steered(price):
        town = tw.start(MILL)
        town.set("mill", price=price)
        return town

    rows = tw.sweep(steered, {"price": ["0.10", "0.20"]}, rows="sales", processes=1)
    assert [row["paid"] for row in rows] == [2.2, 4.4]


@pytest.mark.parametrize(
    ("time", "time_s"),
    [
        ("08:30", 1_800),
        ("20 min", 1_200),
        (1_000.5, 1_000.5),
        (dt.timedelta(minutes=20), 1_200),
        (dt.time(8, 30), 1_800),
        ("05:00", 21 * 3_600),
        ("2026-06-02 08:00", 86_400),
    ],
)
def test_run_until_takes_times_as_a_scenario_does(time, time_s):
    with tw.start(MILL | {"begins_at": "2026-06-01 08:00", "lasts_s": "2 d"}) as town:
        town.run_until(time)
        assert town.state.time_s == time_s


@pytest.mark.parametrize(
    ("method", "time", "words"),
    [
        ("run_until", "08:10", "has just passed, because it is 08:15"),
        ("run_until", 60, "has passed"),
        ("run_until", "soon", "is no time"),
        ("run_until", "2026-06-01 09:00", "the scenario has none"),
        ("step", -1, "is no time"),
        ("step", float("nan"), "is no time"),
        ("step", None, "is no time"),
        ("rewind", "09:00", "name a time from 08:00 to 08:15"),
    ],
)
def test_wrong_time_is_refused_and_the_town_stays_where_it_is(method, time, words):
    with tw.start(MILL) as town:
        town.step()
        with pytest.raises(InputError, match=words):
            getattr(town, method)(time)
        assert town.state.hour == 8.25


def test_rewind_repeats_later_changes_or_drops_them():
    town = tw.start(MILL)
    town.run_until("08:30")
    before = town.state
    town.set("mill", limit_w="11 kW")
    steered = result_of(town)

    town.rewind("08:20")
    assert result_of(town) == steered
    town.rewind("08:30", keep_changes=False)
    assert town.state == before
    assert result_of(town) == plain_result(MILL)


def test_rewind_warns_if_a_function_with_state_gives_another_past():
    prices = count(30)
    site = MILL["charger"][0] | {
        "pricing": {"hook": lambda _: tw.priced(energy=next(prices) / 100)}
    }
    town = tw.start(MILL | {"charger": [site]})
    town.run_until("08:30")
    assert isinstance(town.dashboard_model(), Model)  # This must not play the past again.

    with pytest.warns(UserWarning, match="another course than before, by 08:15"):
        town.rewind("08:20")


def test_interrupted_step_can_be_continued_with_the_same_result():
    def interrupt(site):
        if site.hour > 8.4 and not interrupts:
            interrupts.append(signal.raise_signal(signal.SIGINT))
        return {}

    interrupts = []
    scenario = MILL | {"charger": [MILL["charger"][0] | {"control": interrupt}]}
    town = tw.start(scenario)
    with pytest.raises(KeyboardInterrupt):
        town.finish()

    assert 8.4 < town.state.hour < 9
    assert result_of(town) == plain_result(scenario)


def test_error_of_a_function_is_raised_by_the_step_and_it_cannot_call_its_town():
    site = MILL["charger"][0] | {"control": lambda site: town.step() if site.cars else {}}
    with tw.start(MILL | {"charger": [site]}) as town:
        with pytest.raises(InputError, match="not from one of its own functions"):
            town.step()
        assert town.state is None


def test_closed_or_dropped_town_completes_its_recording_and_leaves_nothing_running(tmp_path):
    with tw.start(MILL, record=tmp_path / "closed.rec") as town:
        town.step()
    with pytest.raises(InputError, match="the town is closed"):
        town.step()
    tw.start(MILL, record=tmp_path / "dropped.rec").step()
    gc.collect()

    assert (tmp_path / "dropped.rec").read_bytes() == (tmp_path / "closed.rec").read_bytes()


def test_recording_that_cannot_be_written_is_refused_at_the_start(tmp_path):
    with pytest.raises(tw.TanglewayError, match="cannot be written"):
        tw.start(MILL, record=tmp_path / "missing" / "day.rec")


def test_dashboards_model_has_the_past_and_the_energy_since_the_latest_reading():
    town = tw.start(MILL)
    town.run_until("08:30")
    [session] = town.dashboard_model().sessions.values()
    assert session.metered == pytest.approx(11_000, abs=100)


def test_saved_town_takes_its_large_map_data_files_and_module_along(tmp_path, monkeypatch):
    here, there = tmp_path / "here", tmp_path / "there"
    here.mkdir()
    there.mkdir()
    monkeypatch.syspath_prepend(here)
    monkeypatch.setenv("PYTHONPATH", "")
    (here / "saved_rules.py").write_text("def slowly(site):\n    return {'0/11': 5_000}\n")
    hours = "".join(f"2026-06-01 {hour:02}:00,{100 + hour}\n" for hour in range(24))
    (here / "prices.csv").write_text("Time,Price (EUR/MWh)\n" + hours)
    prices = pricing(prices_file=here / "prices.csv", prices_plus="0.18")
    begins = dt.datetime(2026, 6, 1, 8, tzinfo=ZoneInfo("Europe/Berlin"))
    scenario = depot(
        van(), begins_at=begins, pricing=prices, control=__import__("saved_rules").slowly
    )
    scenario["place"] += [{"name": f"p{n}", "position_m": [100 * n, 50]} for n in range(300)]
    with tw.start(scenario) as town:
        town.step()
        town.set("depot", limit_w="8 kW")
        steered = result_of(town)
    town.save(there / "steered.toml")
    here.rename(tmp_path / "gone")
    del sys.modules["saved_rules"]

    names = ["saved_rules.py", "steered-prices.csv", "steered-tables.json", "steered.toml"]
    assert sorted(file.name for file in there.iterdir()) == names
    assert str(tmp_path) not in (there / "steered.toml").read_text()
    assert plain_result(there / "steered.toml") == steered
    assert len(tw.read_scenario(there / "steered.toml")["place"]) == 301
    (there / "steered-tables.json").unlink()
    with pytest.raises(InputError, match=r"tables_file: .*steered-tables.json cannot be read"):
        tw.start(there / "steered.toml")
    del sys.modules["saved_rules"]


def test_function_without_a_name_is_not_saved_but_stays_in_the_towns_scenario(tmp_path):
    town = tw.start(MILL)
    town.add({"policy": lambda offer, _: offer.price, "itinerary": [CHARGE], "charge_percent": 5})

    with pytest.raises(InputError, match=r"change\[0\]\.add\.policy: the lambda in line \d+"):
        town.save(tmp_path / "steered.toml")
    assert list(tmp_path.iterdir()) == []
    assert plain_result(town.scenario) == result_of(town)


def test_saving_into_a_missing_folder_is_refused(tmp_path):
    with tw.start(MILL) as town, pytest.raises(InputError, match="cannot be saved"):
        town.save(tmp_path / "missing" / "steered.toml")


@pytest.mark.parametrize("number", range(2))
def test_guides_examples_print_what_their_comments_say(number, tmp_path, monkeypatch, capsys):
    page = (ROOT / "docs/start/steering.md").read_text("utf-8")
    code = re.findall(r"```python\n(.*?)```", page, re.DOTALL)[number]
    monkeypatch.chdir(tmp_path)
    exec(code, {})
    assert capsys.readouterr().out.splitlines() == re.findall(r"print\(.*\)  # (.*)", code)


def example_lines(name, capsys):
    runpy.run_path(str(ROOT / "examples/scenarios" / name))
    return capsys.readouterr().out.splitlines()


def test_controller_example_lowers_the_peak_and_fills_all_vans(capsys):
    lines = example_lines("load_controller.py", capsys)
    (free_kw, _, free_kwh), (kw, changes, kwh) = (map(int, re.findall(r"\d+", it)) for it in lines)
    assert free_kw > 110
    assert kw < 90 + 22 / 3, "a car may arrive just after a step"
    assert changes
    assert free_kwh == kwh == 4 * 30


def test_outage_example_shows_that_only_a_new_car_waits_and_both_pay(capsys):
    assert example_lines("node_outage.py", capsys) == [
        "08:30 {'early': '22 kW', 'late': '0 kW'}",
        "08:50 {'early': '22 kW', 'late': '22 kW'}",
        "early gets 22 kWh, and pays 8.80",
        "late gets 22 kWh, and pays 8.80",
    ]
