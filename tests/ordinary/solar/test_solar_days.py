"""Generated days at an office with a solar roof, and the judge that reads their powers."""

from functools import cache

import numpy as np
import pytest

from tangleway.basics.own_code import lent_name
from tests.ordinary.solar import studies
from tests.ordinary.solar.judge import judge, total
from tests.ordinary.solar.plan import HOURS, STEP_S, Car, generated_day
from tests.ordinary.solar.stage import play
from tests.support.shares import slow_after

pytestmark = pytest.mark.heavy


@cache
def played(seed):
    day = generated_day(seed)
    return day, play(day)


def steady_day(surplus_w, *, until_h, trouble="", **car):
    """Return a day with a given surplus, and a car from 08:00 that must be ready by 18:00."""
    day = generated_day(0, trouble)
    usual = {"comes": 8, "ready": 18, "leaves": until_h, "named_kwh": 15, "kwh": 15}
    day.cars = [Car(**usual | car)]
    day.fuse_a, day.fault_h, day.building_w[:], day.roof_w[:] = 63, 8.2, 1_000, 3_000 + surplus_w
    return day


def power_w(record, hour):
    return record.cars_w[0, round(hour * 3_600 / STEP_S)]


@pytest.mark.seeds(*slow_after(1, [1003, 1000, 1002, 1016, 542]))
def test_generated_solar_day_charges_each_punctual_car_and_overloads_no_phase(seed):
    day, record = played(seed)
    verdict = judge(day, record.cars_w, record.grid_w)
    assert verdict.misses == [], verdict


@pytest.mark.seeds(*slow_after(1, [1003, 1000, 1002]))
def test_solar_study_charges_every_car_fully_and_reports_the_correct_solar_share(seed):
    day = generated_day(seed)
    for study in (studies.replayed, studies.simulated):
        run = study(day, control="surplus")
        assert run.missing_kwh < 0.05
        assert run.reported_percent == pytest.approx(100 * run.solar_kwh / run.kwh, abs=0.1)


def test_checker_detects_injected_undercharging_overload_pauses_and_low_solar_share():
    day, record = played(1003)

    def verdict(cars_w=record.cars_w, grid_w=record.grid_w):
        return judge(day, cars_w, grid_w)

    assert verdict().misses == []
    assert verdict(cars_w=record.cars_w * 0.8).misses == ["short"]
    overloaded = {at: [1.2 * 230 * day.fuse_a] * 3 for at in range(65 // STEP_S)}
    assert verdict(grid_w=overloaded).misses == ["overload"]
    assert "pauses" in verdict(cars_w=record.cars_w * (HOURS % 1 > 0.01)).misses_on_average

    sunny, at_night = np.zeros((2, *record.cars_w.shape))
    sunny[0], at_night[0] = day.surplus_w, (HOURS < 3) * 11_000
    assert "solar" not in verdict(cars_w=sunny).misses_on_average
    assert total([verdict(cars_w=at_night)] * 2).misses_on_average == ["solar"]


def test_cars_charged_despite_a_0_w_control_function_rarely_pause_when_power_is_scarce():
    day = generated_day(1016)
    day.fuse_a, day.every_s = 50, 60
    for car in day.cars:
        car.leaves = 10.7
    with lent_name(lambda site: {car.outlet: 0 for car in site.cars}) as name:
        record = play(day, control=name)
    assert judge(day, record.cars_w, record.grid_w).pauses <= len(day.cars)


def test_control_function_sees_the_surplus_of_all_phases_even_while_a_car_uses_it():
    seen_w = []
    with lent_name(lambda site: seen_w.append(site.surplus_w) or {}) as name:
        record = play(steady_day(12_000, until_h=8.3), control=name)
    assert power_w(record, 8.25) > 11_000
    assert seen_w == pytest.approx([12_000, 12_000], abs=100)


def test_a_car_waits_for_the_surplus_follows_it_and_is_not_paused_for_a_cloud():
    surplus_w = np.select([HOURS < 8.25, HOURS < 8.6, HOURS < 8.9], [2_000, 7_500, -2_000], 10_000)
    day = steady_day(surplus_w, until_h=9.2)
    record = play(day)
    assert [power_w(record, hour) for hour in (8.2, 8.55, 8.85, 9.15)] == [0, 6_900, 4_140, 9_660]
    assert judge(day, record.cars_w, record.grid_w).pauses == 0


def test_a_home_battery_is_charged_first_and_not_emptied_into_the_car():
    surplus_w = np.select([HOURS < 8.3, HOURS < 8.7], [4_800, 15_500], 5_000)
    record = play(steady_day(surplus_w, until_h=9.3, trouble="battery"))
    assert [power_w(record, hour) for hour in (8.25, 8.65, 9.25)] == [0, 9_660, 4_140]


def test_power_drawn_by_a_car_is_not_taken_for_a_solar_surplus_if_the_meter_lags():
    day = steady_day(0, until_h=8.4, trouble="battery", named_kwh=40, kwh=40)
    day.lag_s = 60
    day.building_w[:, HOURS < 7.96] = 3_000  # More than the battery hides, which proves the unit.
    record = play(day)
    assert record.cars_w.any()
    assert power_w(record, 8.35) == 0


def test_car_stops_waiting_for_solar_surplus_when_the_building_meter_fails():
    day = steady_day(0, until_h=8.5, trouble="dead")
    record = play(day)
    assert [power_w(record, hour) for hour in (8.15, 8.45)] == [0, 4_140]
