"""A study ends after its `lasts_s`; without that key, its time limit is an error with rows."""

import io
import sys

import pytest

import tangleway as tw
from ledger_core import CheckFailedError, InputError
from tangleway.basics import progress_bars

ENDED = "the scenario has ended"
CHARGE = {"step": "charge", "energy_wh": "22 kWh"}
ROAD = {
    "place": [{"name": "home", "position_m": [0, 0]}, {"name": "work", "position_m": [30_000, 0]}],
    "road": [{"ends": ["home", "work"], "speed_limit_kmh": 60}],
}


def commutes(car):
    if car.place == "work":
        return {"step": "drive", "to": "home", "depart_s": "17:00"}
    if car.charge_percent < 40:
        return {"step": "charge", "to_percent": 90}
    return {"step": "drive", "to": "work", "depart_s": "07:00"}


COMMUTER = ROAD | {
    "begins_at": "00:00",
    "charger": [{"place": "home", "outlets": 1, "price": "0.30"}],
    "vehicle": [{"place": "home", "itinerary": commutes}],
}


def test_endless_habit_lasts_as_long_as_the_scenario_says():
    run = tw.simulate(COMMUTER | {"lasts_s": "12 d"})

    assert sum(step["km"] for step in run.steps) == 12 * 60
    assert [step["kind"] for step in run.steps].count("drive") == 2 * 12
    assert {step["reason"] for step in run.steps} == {""}


def test_endless_habit_without_a_duration_raises_an_error_with_the_key_and_the_rows():
    with pytest.raises(tw.TimeLimitError, match=r'lasts_s = "31 d".*`run`') as caught:
        tw.simulate(COMMUTER)

    assert isinstance(caught.value, CheckFailedError)
    week = tw.simulate(COMMUTER | {"lasts_s": "7 d"})
    assert caught.value.run.steps[: len(week.steps)] == week.steps
    assert caught.value.run.sales[: len(week.sales)] == week.sales


def test_time_limit_that_is_shorter_than_the_duration_is_named():
    with pytest.raises(tw.TimeLimitError, match="shorten lasts_s, or raise time_limit_s"):
        tw.simulate(COMMUTER | {"lasts_s": "2 d", "time_limit_s": 60})


def test_open_charge_is_paid_and_a_waiting_car_has_its_wait_so_far():
    step = CHARGE | {"by_s": "12:00"}
    cars = [{"starts_s": at_s, "itinerary": [step, step]} for at_s in (0, 600, 9_000)]

    run = tw.simulate(
        {"lasts_s": "30 min", "charger": [{"outlets": 1, "price": "0.40"}], "vehicle": cars}
    )

    charging, waiting = run.steps
    (sale,) = run.sales
    assert charging["kwh"] == sale["kwh"] == pytest.approx(11, abs=0.1)
    assert (sale["state"], sale["paid"]) == ("settled", pytest.approx(0.40 * sale["kwh"]))
    assert waiting["wait_h"] == pytest.approx(20 / 60, abs=0.01)
    assert [(each["reason"], each["late"]) for each in run.steps] == [(ENDED, False)] * 2
    assert run.skipped == []


def test_parked_car_pays_for_its_time_so_far():
    car = {"itinerary": [{"step": "park", "duration_s": "8 h"}]}

    run = tw.simulate(
        {"lasts_s": "1 h", "car_park": [{"bays": 1, "price": "2.00"}], "vehicle": [car]}
    )

    assert [step["paid"] for step in run.steps] == [pytest.approx(2, abs=0.03)]


def test_drive_ends_on_the_road():
    car = {"place": "home", "itinerary": [{"step": "drive", "to": "work"}]}

    (step,) = tw.simulate(ROAD | {"lasts_s": "10 min", "vehicle": [car]}).steps

    assert (step["km"], step["start_h"], step["reason"]) == (10, 8, ENDED)


@pytest.mark.parametrize("lasts_s", [11, 12.5, 13, 14, 15, 16, 18])
def test_study_may_end_at_any_moment_of_a_negotiation(lasts_s):
    sellers = {
        "charger": [{"outlets": 1, "price": "0.40"}],
        "car_park": [{"bays": 1, "price": "2.00"}],
    }
    cars = [{"itinerary": [step]} for step in (CHARGE, {"step": "park", "duration_s": "1 h"})]

    run = tw.simulate(sellers | {"lasts_s": f"{lasts_s} s", "vehicle": cars})

    assert [step["end_h"] for step in run.steps] == [pytest.approx(8, abs=1 / 60)] * 2


@pytest.mark.parametrize("lasts_s", [0, "a month", "1000000 d"])
def test_impossible_duration_is_refused(lasts_s):
    with pytest.raises(InputError, match="lasts_s"):
        tw.simulate(COMMUTER | {"lasts_s": lasts_s})


def test_progress_bar_counts_the_hours_of_the_duration(monkeypatch):
    screen = io.StringIO()
    screen.isatty = lambda: True
    monkeypatch.setattr(sys, "stderr", screen)
    monkeypatch.setattr(progress_bars, "DELAY_S", 0)
    monkeypatch.setattr(progress_bars, "REDRAW_INTERVAL_S", 0)

    tw.simulate(COMMUTER | {"lasts_s": "2 d"})

    assert "24/48 hours" in screen.getvalue()
