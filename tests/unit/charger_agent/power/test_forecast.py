"""When cars start, and what they will draw."""

import math
from random import Random

import pytest

from charger_agent.power.forecast import CarLoad, plan_starts
from charger_agent.site import Outlet, Site

HOUR = 3_600
NIGHT = [0.40] * 16 + [0.20] * 32 + [0.40] * 48
"""From 18:00, with half the price between 22:00 and 06:00."""


def sharing(power_w):
    outlets = [Outlet(name, power_w_max=22_000) for name in "12345"]
    return Site(outlets, power_w_max=power_w).limits.shares_w


def plan(cars, prices, *, site_w=110_000, left_s=900, **rooms):
    prices = [*prices, *[math.nan] * 96][:96]
    by_outlet = {car.outlet: prices for car in cars if car.stays_s}
    return plan_starts(cars, by_outlet, left_s=left_s, shares_w=sharing(site_w), **rooms)


def test_forecast_power_ends_when_the_requested_energy_is_delivered():
    cars = [CarLoad(11_000, 5_500, 0, "1"), CarLoad(22_000, 5_500, 0, "2"), CarLoad(0, 5_000)]
    assert plan(cars, NIGHT, left_s=600)[:2] == ({}, [33_000, 33_000, 11_000, *[0] * 93])


def test_car_with_spare_time_is_scheduled_in_the_cheapest_contiguous_window():
    prices = [0.3, 0.0, *[0.3] * 6, *[0.1] * 4, *[0.2] * 4]
    hasty, patient = CarLoad(11_000, 2_750, HOUR / 3, "1"), CarLoad(11_000, 13_750, 6 * HOUR, "2")
    starts_s, powers_w, _ = plan([patient, hasty], prices)
    assert starts_s == {"2": 2 * HOUR}
    assert powers_w[:14] == [11_000, *[0] * 7, *[11_000] * 5, 0]


def test_cars_that_share_a_connection_are_scheduled_one_after_the_other():
    cars = [CarLoad(11_000, 22_000, 13 * HOUR, name) for name in "12"]
    assert plan(cars, NIGHT, site_w=11_000).starts_s == {"1": 4 * HOUR, "2": 6 * HOUR}


def test_charging_window_never_spans_hours_without_free_capacity():
    rooms_w = [11_000] * 20 + [0] * 4 + [11_000] * 72
    car = CarLoad(11_000, 22_000, 13 * HOUR, "1")
    assert plan([car], NIGHT, rooms_w=rooms_w).starts_s == {"1": 6 * HOUR}


def test_car_without_spare_time_starts_at_once_whatever_the_price():
    assert not plan([CarLoad(11_000, 11_000, HOUR + 800, "1")], [0.3, *[0.1] * 8]).starts_s


def late_cars(cars, prices):
    """Play a night on 11 kW in steps of five minutes; without prices, all charge at once."""
    shares_w, left_wh = sharing(11_000), {car.outlet: car.left_wh for car in cars}
    waiting = dict.fromkeys(left_wh if prices else ())
    for now_s in range(0, 14 * HOUR, 300):
        present = [
            car._replace(left_wh=left_wh[car.outlet], stays_s=car.stays_s - now_s)
            for car in cars
            if now_s < car.stays_s and left_wh[car.outlet] > 0
        ]
        if waiting:
            ahead = dict.fromkeys(waiting, prices[now_s // 900 :][:96])
            left_s = 900 - now_s % 900
            found = plan_starts(present, ahead, left_s=left_s, shares_w=shares_w, planned_s=waiting)
            waiting = {name: in_s - 300 for name, in_s in found.starts_s.items()}
        demands_w = {car.outlet: car.power_w for car in present if car.outlet not in waiting}
        for name, power_w in shares_w(demands_w).items():
            left_wh[name] -= power_w / 12
    return {name for name, energy_wh in left_wh.items() if energy_wh > 0}


@pytest.mark.heavy
@pytest.mark.parametrize("nights", [30, pytest.param(300, marks=pytest.mark.slow)])
def test_scheduling_makes_no_car_late_that_immediate_charging_would_have_ready(nights):
    for seed in range(nights):
        random = Random(seed)
        prices = [random.random() + 1 - seed % 2 * quarter / 20 for quarter in range(192)]
        cars = [
            CarLoad(
                random.choice([3_700, 7_400, 11_000]),
                random.randint(3_000, 35_000),
                random.choice([8, 11, 13, 13]) * HOUR,
                name,
            )
            for name in "12345"
        ]
        assert late_cars(cars, ()) or not late_cars(cars, prices), seed


@pytest.mark.parametrize(("other_wh", "ends_h"), [(0, 1), (5_500, 1.5), (22_000, 3), (44_000, 4)])
def test_car_starts_early_enough_to_finish_despite_sharing_power_with_another(other_wh, ends_h):
    cars = [CarLoad(11_000, 11_000, 12 * HOUR, "1"), CarLoad(11_000, other_wh, 0, "2")]
    starts_s, *_ = plan(cars, range(96, 0, -1), site_w=11_000)
    assert starts_s == {"1": pytest.approx((12 - 1.1 * ends_h) * HOUR - 600, abs=60)}


@pytest.mark.parametrize(
    ("site_w", "stays_h", "waiting"),
    [(22_000, 1, "2"), (22_000, 0, "23"), (33_000, 1, "23"), (22_000, 20, "123")],
)
def test_flexible_car_starts_early_if_an_urgent_car_makes_site_power_scarce(
    site_w, stays_h, waiting
):
    cars = [
        CarLoad(11_000, 22_000, stays_h * HOUR, "1"),
        CarLoad(11_000, 11_000, 20 * HOUR, "2"),
        CarLoad(11_000, 16_500, 20 * HOUR, "3"),
    ]
    assert set(plan(cars, NIGHT, site_w=site_w).starts_s) == set(waiting)


@pytest.mark.parametrize(
    ("others", "site_w", "takes_turns", "start_h"),
    [
        pytest.param([CarLoad(11_000, 80_000, 0)] * 2, 22_000, True, 4, id="no free power"),
        pytest.param([CarLoad(11_000, 80_000, 8 * HOUR)] * 2, 33_000 - 1, True, 4, id="late cars"),
        pytest.param([CarLoad(11_000, 80_000, 0)] * 3, 22_000, False, 4, id="equal shares"),
        pytest.param([CarLoad(11_000, 80_000, 0)] * 3, 22_000, True, 3.83, id="turns"),
    ],
)
def test_car_keeps_the_start_that_it_was_told_unless_it_would_be_late_itself(
    others, site_w, takes_turns, start_h
):
    cars = [CarLoad(11_000, 11_000, 8.4 * HOUR, "1")]
    cars += [car._replace(outlet=name) for name, car in zip("234", others, strict=False)]
    told = {"planned_s": {"1": 4 * HOUR}, "takes_turns": takes_turns}
    starts_s, _, hurried = plan(cars, NIGHT, site_w=site_w, **told)
    assert starts_s == {"1": pytest.approx(start_h * HOUR, abs=30)}
    assert ("1" in hurried) is (start_h < 4)


def test_visitors_car_waits_and_shares_the_power_if_a_waiting_car_leaves_it_no_window():
    cars = [CarLoad(11_000, 66_000, 16 * HOUR, "1"), CarLoad(11_000, 22_000, 9.5 * HOUR, "2")]
    prices = NIGHT[12:]  # From 21:00.
    told = {"planned_s": {"1": 1.5 * HOUR, "2": None}, "expecting": ["2"]}
    starts_s, _, hurried = plan(cars, prices, site_w=11_000, **told)
    assert starts_s == {"1": 1.5 * HOUR, "2": HOUR}
    assert not hurried


@pytest.mark.parametrize(
    ("takes_turns", "stays_h", "start_h"),
    [
        pytest.param(False, 6, 1, id="equal shares"),
        pytest.param(True, 6, 0, id="turns"),
        pytest.param(False, 5, 0, id="late with equal shares"),
    ],
)
def test_visitors_car_gets_the_start_that_its_form_has_shown_unless_it_would_be_late(
    takes_turns, stays_h, start_h
):
    cars = [CarLoad(11_000, 66_000, 16 * HOUR, "1"), CarLoad(11_000, 22_000, stays_h * HOUR, "2")]
    told = {"planned_s": {"1": HOUR, "2": None}, "expecting": ["2"], "takes_turns": takes_turns}
    starts_s, *_ = plan(cars, NIGHT[12:], site_w=11_000, **told)
    assert starts_s["1"] == HOUR
    assert starts_s.get("2", 0) == start_h * HOUR


@pytest.mark.parametrize(("told_h", "start_h"), [(2, 4), (6, 6), (13, 4)])
def test_car_gives_up_the_start_that_it_was_told_only_for_a_cheaper_one(told_h, start_h):
    car = CarLoad(11_000, 11_000, 20 * HOUR, "1")
    assert plan([car], NIGHT, planned_s={"1": told_h * HOUR}).starts_s == {"1": start_h * HOUR}


@pytest.mark.parametrize(
    ("hourly", "stays_h", "start_h"),
    [
        ([3, math.nan, 2.5], 9, 2),
        ([-1, -2, -2], 9, 1),
        ([3, 2, 9, 1], 4, 1),
        ([3, 2, 9, 1], 4.3, 3),
    ],
)
def test_charging_window_uses_only_known_prices_and_ends_before_the_departure(
    hourly, stays_h, start_h
):
    prices = [price for price in hourly for _ in range(4)]
    starts_s, *_ = plan([CarLoad(11_000, 11_000, stays_h * HOUR, "1")], prices, left_s=870)
    assert starts_s == {"1": start_h * HOUR - 30}


def test_forecast_shows_a_cars_full_demand_for_two_hours_even_above_the_site_limit():
    _, powers_w, _ = plan([CarLoad(22_000, 90_000, 0, "1")], NIGHT, site_w=11_000)
    assert powers_w == [22_000] * 8 + [0] * 88
