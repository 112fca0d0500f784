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
def test_bus_that_missed_a_dated_departure_leaves_at_once_and_reports_its_delay(
    back, keys, as_function
):
    run = tw.simulate(
        line("09:00", back, None, "2026-06-01 12:00", as_function=as_function, **keys)
    )

    assert times(run) == [(9, 0), (10, 0.25), (11, 0), (12, 0)]


def test_missed_time_of_day_from_an_itinerary_function_means_the_next_day_and_warns():
    with pytest.warns(UserWarning, match="bus: .*depart_s = 09:55 .* means the next day"):
        run = tw.simulate(line("09:00", "09:55", as_function=True))

    assert run.steps[1]["start_h"] == pytest.approx(33.917, abs=0.001)


def test_departure_time_that_passed_long_ago_means_the_next_day_without_a_warning():
    assert times(tw.simulate(line("09:00", "08:00", as_function=True)))[1] == (32, 0)


@pytest.mark.parametrize(
    ("town", "key"),
    [
        (line("07:55"), "vehicle[0].itinerary[0].depart_s: 07:55"),
        (depot(van(step={"by_s": "07:00", "leaves_s": "07:30"})), "by_s (and 1 more): 07:00"),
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
def test_itinerary_time_just_before_the_beginning_warns_that_it_means_the_next_day(town, key):
    [warning] = read(town).settings_warnings

    assert key in warning
    assert "means the next day" in warning


@pytest.mark.parametrize("as_function", [False, True], ids=["list", "function"])
def test_departure_shortly_before_the_previous_one_means_the_next_day_without_a_warning(
    as_function,
):
    run = tw.simulate(line("09:00", "08:30", "08:00", as_function=as_function))

    assert (times(run), run.warnings) == ([(9, 0), (32.5, 0), (56, 0)], ())


def test_function_that_returns_the_same_departure_each_day_gets_no_warning():
    run = tw.simulate(line("09:00", "09:00", as_function=True))

    assert (times(run), run.warnings) == ([(9, 0), (33, 0)], ())


@pytest.mark.parametrize("town", [line("06:00"), line("09:00", "09:00"), line("2026-06-02 07:55")])
def test_unambiguous_itinerary_times_give_no_next_day_warning(town):
    assert read(town).settings_warnings == ()


@pytest.mark.parametrize("as_function", [False, True], ids=["list", "function"])
def test_departure_at_23_59_on_the_first_day_gives_no_warning(as_function):
    run = tw.simulate(line("23:59", as_function=as_function, begins_at="00:00"))

    assert (run.steps[0]["start_h"], run.warnings) == (pytest.approx(24 - 1 / 60, abs=0.001), ())


def test_error_in_a_scenario_dict_is_prefixed_with_the_word_scenario():
    with pytest.raises(InputError, match=r"^scenario: "):
        read(line("25:00"))


@pytest.mark.parametrize("begins_at", ["08:00", "2026-06-02 08:00"])
def test_date_from_an_itinerary_function_is_refused_unless_begins_at_has_an_earlier_one(begins_at):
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
def test_charge_row_reports_how_late_the_car_was_ready(step, car, delay_h):
    [row] = tw.simulate(depot(van(step=step, **car))).steps

    assert row["delay_h"] == pytest.approx(delay_h, abs=0.01)


def test_step_from_an_itinerary_function_warns_about_a_key_without_effect():
    [step] = van(step={"stays_s": "1 h", "leaves_s": "08:10"})["itinerary"]

    with pytest.warns(UserWarning, match="van: stays_s has no effect"):
        tw.simulate(depot(van(itinerary=lambda car: None if car.step else step)))


def test_leaves_when_full_frees_the_outlet_early_and_still_respects_the_departure_time():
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
