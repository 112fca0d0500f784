"""A missed departure shows as a delay, and never costs a day without a warning."""

import datetime as dt
from zoneinfo import ZoneInfo

import pytest

import tangleway as tw
from ledger_core import InputError
from tests.support.depot import depot, outlets, pricing, read, van


def line(*departures, as_function=False, begins_at="2026-06-01 08:00", **keys):
    """Return a bus that needs an hour from one end of its line to the other."""
    steps = [
        {"step": "drive", "to": ("end", "yard")[number % 2], "depart_s": at}
        for number, at in enumerate(departures)
    ]

    def itinerary(car):
        return steps[car.step] if car.step < len(steps) else None

    bus = {"name": "bus", "place": "yard", "itinerary": itinerary if as_function else steps}
    return keys | {
        "begins_at": begins_at,
        "place": [{"name": "yard", "position_m": [0, 0]}, {"name": "end", "position_m": [9e3, 0]}],
        "road": [{"ends": ["yard", "end"], "length_m": 10_000, "speed_limit_kmh": 10}],
        "vehicle": [bus],
    }


def times(run):
    return [(row["start_h"], row["delay_h"]) for row in run.steps]


@pytest.mark.parametrize("as_function", [False, True], ids=["list", "function"])
@pytest.mark.parametrize(
    ("back", "keys"),
    [
        ("2026-06-01 09:45", {}),
        (dt.datetime(2026, 6, 1, 7, 45, tzinfo=dt.UTC), {"time_zone": "Europe/Berlin"}),
        ("2026-06-01T04:15Z", {"begins_at": "2026-06-01T08:00+05:30"}),
        (
            "2026-06-01T08:45Z",
            {"begins_at": dt.datetime(2026, 6, 1, 8, tzinfo=ZoneInfo("Europe/London"))},
        ),
    ],
    ids=["local", "time_zone", "offset", "named zone"],
)
def test_a_late_bus_with_dates_leaves_at_once_and_shows_its_delay(back, keys, as_function):
    run = tw.simulate(
        line("09:00", back, None, "2026-06-01 12:00", as_function=as_function, **keys)
    )

    assert times(run) == [(9, 0), (10, 0.25), (11, 0), (12, 0)]


def test_a_function_that_misses_a_time_of_day_waits_a_day_and_warns():
    with pytest.warns(UserWarning, match="bus: .*depart_s = 09:55 .* means the next day"):
        run = tw.simulate(line("09:00", "09:55", as_function=True))

    assert run.steps[1]["start_h"] == pytest.approx(33.917, abs=0.001)


def test_a_time_of_day_that_passed_long_ago_is_tomorrows_without_a_warning():
    assert times(tw.simulate(line("09:00", "08:00", as_function=True)))[1] == (32, 0)


@pytest.mark.parametrize(
    ("town", "key"),
    [
        (line("07:55"), "vehicle[0].itinerary[0].depart_s: 07:55"),
        (line("09:00", "07:01", "06:00"), "itinerary[1].depart_s (and 1 more): 07:01"),
        (depot(van(step={"leaves_s": "07:30"})), "leaves_s: 07:30"),
        (depot(van(step={"by_s": dt.time(7, 30)})), "by_s: 07:30"),
        (
            depot(
                operator={
                    "driver": "simulated",
                    "options": {"orders": [{"at_s": "07:00", "limit_w": "5 kW"}]},
                }
            ),
            "at_s: 07:00",
        ),
    ],
)
def test_a_list_warns_of_a_time_that_has_just_passed(town, key):
    [warning] = read(town).settings_warnings

    assert key in warning
    assert "means the next day" in warning


@pytest.mark.parametrize("town", [line("06:00"), line("09:00", "09:00"), line("2026-06-02 07:55")])
def test_other_times_in_a_list_have_no_warning(town):
    assert read(town).settings_warnings == ()


@pytest.mark.parametrize("as_function", [False, True], ids=["list", "function"])
def test_the_end_of_the_first_day_has_no_warning(as_function):
    run = tw.simulate(line("23:59", as_function=as_function, begins_at="00:00"))

    assert (run.steps[0]["start_h"], run.warnings) == (pytest.approx(24 - 1 / 60, abs=0.001), ())


def test_an_error_in_a_table_names_the_scenario():
    with pytest.raises(InputError, match=r"^scenario: "):
        read(line("25:00"))


@pytest.mark.parametrize("begins_at", ["08:00", "2026-06-02 08:00"])
def test_a_functions_date_must_be_within_the_scenario(begins_at):
    with pytest.raises(InputError, match="give begins_at a date"):
        tw.simulate(line("2026-06-01 09:00", as_function=True, begins_at=begins_at))


def test_an_unknown_zone_is_refused():
    with pytest.raises(InputError, match="unknown time zone 'Berlin'"):
        read(line("09:00", time_zone="Berlin"))


@pytest.mark.parametrize(
    ("step", "car", "delay_h"),
    [
        ({"by_s": "09:30"}, {}, 0.5),
        ({"by_s": "08:30", "leaves_s": "09:00"}, {}, 0.5),
        ({"by_s": "11:00"}, {}, 0),
        ({"leaves_s": "1 h"}, {"starts_s": "3 h"}, 2),
    ],
    ids=["ready too late", "leaves short", "in time", "came after its departure"],
)
def test_a_charge_shows_its_delay(step, car, delay_h):
    [row] = tw.simulate(depot(van(step=step, **car))).steps

    assert row["delay_h"] == pytest.approx(delay_h, abs=0.01)


def test_a_functions_step_warns_of_a_key_without_effect():
    [step] = van(step={"stays_s": "1 h", "leaves_s": "08:10"})["itinerary"]

    with pytest.warns(UserWarning, match="van: stays_s has no effect"):
        tw.simulate(depot(van(itinerary=lambda car: None if car.step else step)))


def test_cars_that_leave_when_full_pass_on_their_outlet_and_keep_their_departure():
    def car(name, kwh, leaves, starts):
        step = {"energy_wh": 1_000 * kwh, "leaves_s": leaves, "leaves_when_full": True}
        return van(name, step=step, starts_s=starts)

    cars = [
        car("full", 11, "12:00", "08:00"),
        car("short", 22, "10:00", "08:10"),
        car("unserved", 11, "09:30", "08:20"),
    ]
    cheap_later = [{"from_hour": 11, "until_hour": 12, "percent": 25}]
    prices = pricing({"kind": "parking_time", "price": "3"}, follows_clock=True, hours=cheap_later)

    run = tw.simulate(depot(*cars, outlets=outlets(11), pricing=prices))

    assert {row["vehicle"]: (row["end_h"], row["kwh"], row["paid"]) for row in run.steps} == {
        "full": pytest.approx((9, 11, 4.4), rel=0.02),
        "short": pytest.approx((10, 11, 4.4), rel=0.02),
        "unserved": pytest.approx((9.5, 0, 0), rel=0.02),
    }
