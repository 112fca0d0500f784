"""A script steps a replay: the same tables as `tw.replay`, and rows that add up to them."""

import copy
import datetime as dt
import pickle
import random
import warnings

import pytest

import tangleway as tw
from ledger_core import InputError

CAR = {"arrival": 9, "departure": 10, "kwh": 50, "max_kw": 50, "outlet": "a"}

SESSIONS_PER_SEED = 50


def just_in_time(site):
    return {
        car.outlet: 200 + car.missing_wh * 3600 / max(900, car.leaves_in_s - 900)
        for car in site.cars
    }


def cheap_hours(site):
    is_cheap = site.prices[0] <= sum(site.prices[:32]) / 32
    return {car.outlet: 0 for car in site.cars if not is_cheap and car.leaves_in_s > 7_200}


def first_come(site):
    return {car.outlet: site.limit_w + 200 if car is site.cars[0] else 0 for car in site.cars}


def earliest_departure(car):
    return car.leaves_in_s


def finish(site, rule=lambda _: {}, other_kw=lambda: 0):
    rows = []
    while site.state:
        rows.append(site.step(rule(site.state), other_kw=other_kw()))
    return rows


def total(rows, key):
    return sum(row[key] for row in rows)


def generated_study(draw):
    """Return sessions and arguments; dated sessions include a change of the clocks."""
    first_day = draw.choice([None, dt.datetime(2026, 3, 28), dt.datetime(2026, 10, 24)])  # noqa: DTZ001

    def time(hour):
        return first_day + dt.timedelta(seconds=round(hour * 3_600)) if first_day else hour

    sessions = []
    for _ in range(SESSIONS_PER_SEED):
        arrival, stay_h = draw.uniform(0, 48), draw.choice([0.1, 2, 6, 14]) * draw.uniform(1, 2)
        sessions.append(
            {
                "arrival": time(arrival),
                "departure": time(arrival + stay_h),
                "kwh": draw.uniform(0.5, 40),
                "max_kw": draw.choice([3.7, 11, 22]),
                "outlet": str(draw.randrange(12)),
            }
        )
    return sessions, {
        "limit_kw": draw.choice([None, 20, 60]),
        "prices": [draw.uniform(-0.1, 0.5) for _ in range(draw.choice([1, 24, 96]))],
        "building_kw": [draw.uniform(-25, 15) for _ in range(draw.choice([1, 24, 96]))],
        "sharing": draw.choice([None, earliest_departure]),
        "step_s": draw.choice([300, 600, 900, 900, 1_800, 3_600]),
        "time_zone": "Europe/Oslo" if first_day else "",
    }


def assert_rows_add_up(rows, run):
    for key in ("kwh", "missing_kwh", "cost"):  # The table rounds each session's figure.
        rounding = 5e-7 if key == "cost" else 5e-4
        expected = pytest.approx(total(run.sessions, key), abs=rounding * len(run.sessions))
        assert total(rows, key) == expected
    assert total(rows, "kwh") == pytest.approx(total(run.power, "kw") / 4, abs=0.05)


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.seeds(0, 1, 2, 3)
def test_replay_run_step_by_step_gives_the_same_tables_as_in_one_call(seed):
    draw = random.Random(seed)
    sessions, arguments = generated_study(draw)
    rule = draw.choice([just_in_time, cheap_hours, first_come])

    site = tw.ReplaySite(sessions, **arguments)
    rows = finish(site, rule)

    run = site.result()
    whole = tw.replay(sessions, control=rule, control_every_s=arguments["step_s"], **arguments)
    assert (run.sessions, run.power, run.left_out) == (whole.sessions, whole.power, whole.left_out)
    assert_rows_add_up(rows, run)


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.seeds(0, 1)
def test_per_step_results_add_up_to_the_replays_totals_with_a_varying_building_load(seed):
    draw = random.Random(seed)
    sessions, arguments = generated_study(draw)
    step_h, limit_kw = arguments["step_s"] / 3_600, arguments["limit_kw"] or 1e9

    site = tw.ReplaySite(sessions, whole_days=True, **arguments)
    rows = finish(site, other_kw=lambda: draw.uniform(-15, 5))

    run = site.result()
    assert_rows_add_up(rows, run)
    assert len(rows) * step_h == pytest.approx(len(run.power) / 4)
    building_kwh = total(run.power, "building_kw") / 4
    assert total(rows, "building_kw") * step_h == pytest.approx(building_kwh, abs=0.05)
    assert max(row["grid_kw"] for row in rows) <= limit_kw + 1e-6


def test_step_returns_its_power_cost_and_missing_energy():
    site = tw.ReplaySite([CAR], limit_kw=60, prices=0.4, building_kw=-4, step_s=1_800)
    assert (site.building_kw, site.state.limit_w, site.state.next_call_s) == (-4, 64_000, 1_800)

    first, last = site.step({"a": 10_000}), site.step({"a": 20_000}, other_kw=6)

    assert first == {
        "hour": 9,
        "kw": 10,
        "kwh": 5,
        "cost": 1.2,
        "missing_kwh": 0,
        "building_kw": -4,
        "grid_kw": 6,
        "grid_cost": 1.2,
        "sold_kwh": 0,
    }
    assert list(last.values()) == [9.5, 20, 10, 4, 35, 2, 22, 4.4, 0]
    assert site.state is None


def test_buffer_battery_lets_cars_charge_above_the_grid_limit():
    site = tw.ReplaySite([CAR], limit_kw=20)

    rows = finish(site, other_kw=lambda: -30)

    assert {(row["kw"], row["grid_kw"]) for row in rows} == {(50, 20)}
    assert site.result().sessions[0]["kwh"] == 50


@pytest.mark.parametrize(
    ("arrival", "departure", "hours"),
    [
        (9, 10, range(24)),
        (33, 48, range(24, 48)),
        (22, 30, range(48)),
        ("2026-03-29 09:00", "2026-03-29 10:00", range(23)),
        ("2026-10-25 09:00", "2026-10-25 10:00", range(25)),
    ],
)
def test_whole_days_option_also_steps_through_the_hours_without_cars(arrival, departure, hours):
    zone = "Europe/Oslo" if isinstance(arrival, str) else ""
    car = CAR | {"arrival": arrival, "departure": departure}
    site = tw.ReplaySite([car], whole_days=True, step_s=3_600, prices=1, time_zone=zone)
    assert (site.state.hour, site.state.cars) == (0, ())

    rows = finish(site, lambda state: {car.outlet: 1_000 for car in state.cars}, lambda: 2)

    assert [row["hour"] for row in rows] == list(hours)
    assert [row["building_kw"] for row in site.result().power] == [2] * 4 * len(hours)
    assert total(rows, "grid_cost") == 2 * len(hours) + site.result().sessions[0]["cost"]


@pytest.mark.parametrize(
    "copied",
    [tw.ReplaySite.copy, copy.copy, copy.deepcopy, lambda site: pickle.loads(pickle.dumps(site))],
)
@pytest.mark.filterwarnings("ignore::UserWarning")
def test_copy_of_a_replay_site_is_independent_of_the_original(copied):
    sessions, arguments = generated_study(random.Random(5))
    arguments |= {"step_s": 3_600, "limit_kw": 20}

    def half_played():
        site = tw.ReplaySite(sessions, **arguments)
        for _ in range(24):
            site.step(just_in_time(site.state), other_kw=-1)
        return site

    def outcome(site, rule, other_kw):
        return finish(site, rule, lambda: other_kw), site.result()

    site = half_played()
    twin = copied(site)
    assert outcome(twin, first_come, -3) == outcome(half_played(), first_come, -3)
    assert outcome(site, cheap_hours, 0) == outcome(half_played(), cheap_hours, 0)


def test_outlets_omitted_from_a_step_follow_the_control_function():
    cars = [CAR, CAR | {"outlet": "b"}]
    site = tw.ReplaySite(cars, control=lambda _: {"a": 4_000, "b": 8_000})

    assert [site.step({"a": 1_000})["kw"], site.step()["kw"]] == [9, 12]
    assert [row["kwh"] for row in site.result().sessions] == [3.25, 8]


def test_reading_the_result_before_the_end_warns_and_leaves_the_site_unchanged():
    site = tw.ReplaySite([CAR])
    site.step({"a": 0})

    with pytest.warns(UserWarning, match="has not ended"):
        assert site.result().sessions[0]["kwh"] == 37.5

    assert total(finish(site, lambda _: {"a": 4_000}), "kwh") == 3
    assert site.result().warnings == ()


@pytest.mark.parametrize(
    ("arguments", "error", "words"),
    [
        ({"watts": [1_000]}, TypeError, r"step got \[1000\]: pass a dict"),
        ({"watts": {0: 1_000}}, ValueError, "unknown outlet 0: use car.outlet"),
        ({"watts": {"a": -5}}, ValueError, "pass a number of watts, 0 or more"),
        ({"watts": {"a": float("nan")}}, ValueError, "pass a number of watts"),
        ({"other_kw": float("nan")}, InputError, "other_kw must be a number"),
    ],
)
@pytest.mark.parametrize("whole_days", [False, True])
def test_step_with_invalid_arguments_raises_and_changes_nothing(
    arguments, error, words, whole_days
):
    site = tw.ReplaySite([CAR], whole_days=whole_days)

    with pytest.raises(error, match=words):
        site.step(**arguments)

    assert finish(site) == finish(tw.ReplaySite([CAR], whole_days=whole_days))
    with pytest.raises(InputError, match="has ended"):
        site.step()


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ({"step_s": 0}, "step_s must be at least 1"),
        ({"limit_kw": "much"}, "limit_kw must be a number"),
        ({"whole_days": True, "prices": {8: 0.3}}, "no value for the first midnight"),
    ],
)
def test_invalid_replay_site_arguments_are_refused(arguments, words):
    with pytest.raises(InputError, match=words):
        tw.ReplaySite([CAR], **arguments)


@pytest.mark.parametrize(
    ("arguments", "step", "words"),
    [
        ({"prices": 35}, {}, "looks like cents"),
        ({"control_every_s": 300}, {}, "no effect without control"),
        ({"whole_days": True, "prices": dict.fromkeys(range(12), 1)}, {}, "the last midnight"),
        ({}, {"watts": {"a": 11}}, "pass watts, not kilowatts"),
        ({"limit_kw": 20}, {"other_kw": 25}, "connection to 25 kW"),
        ({"limit_kw": 20}, {"other_kw": -30_000}, "connection to -29,950 kW"),
    ],
)
def test_probable_mistake_warns_once_and_points_to_the_callers_file(arguments, step, words):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        site = tw.ReplaySite([CAR], **arguments)
        while site.state:
            site.step(**step)
        [warning] = site.result().warnings

    assert words in warning
    assert [(str(each.message), each.filename) for each in caught] == [(warning, __file__)]
