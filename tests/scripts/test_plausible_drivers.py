"""Default drivers weigh money against the time that they really lose."""

import itertools

import pytest

import tangleway as tw
from tangleway.negotiation import Forecast
from tangleway.runtime.sessions.seller.forecasts import Forecasts

OVERNIGHT = {"leaves_s": "06:30"}


def line(begins_at="18:00", **places_m):
    return {
        "begins_at": begins_at,
        "place": [{"name": name, "position_m": [m, 0]} for name, m in places_m.items()],
        "road": [{"ends": list(ends)} for ends in itertools.pairwise(places_m)],
    }


def site(name, place, price, kw=11, outlets=1, **more):
    outlets = [{"power_w_max": f"{kw} kW"}] * outlets
    return {"name": name, "place": place, "price": price, "outlets": outlets} | more


def car(name, place, *steps, **more):
    return {"name": name, "place": place, "charge_percent": 30, "itinerary": list(steps)} | more


def charge(kwh, **more):
    return {"step": "charge", "energy_wh": f"{kwh} kWh"} | more


def drive(to, **more):
    return {"step": "drive", "to": to} | more


def rows(town, kind="charge"):
    run = tw.simulate(town)
    assert run.warnings == ()
    return {step["vehicle"]: step for step in run.steps if step["kind"] == kind}


@pytest.mark.parametrize(
    ("steps", "more", "seller", "paid"),
    [
        ([charge(30, **OVERNIGHT)], {}, "slow", 9),
        ([charge(30, stays_s="8 h")], {}, "slow", 9),
        ([charge(30, by_s="06:30")], {}, "slow", 9),
        ([charge(30), drive("home", depart_s="06:30")], {}, "slow", 9),
        ([charge(30, leaves_s="19:00")], {}, "fast", 16.5),
        ([charge(30), drive("home")], {}, "fast", 16.5),
        ([charge(30), drive("home")], {"hour_value": "2.00"}, "slow", 9),
        ([charge(30, leaves_when_full=True, **OVERNIGHT)], {}, "fast", 16.5),
        ([charge(30, **OVERNIGHT)], {"policy": "fastest"}, "fast", 16.5),
        ([charge(30), drive("home")], {"policy": "cheapest", "hour_value": "99.00"}, "slow", 9),
    ],
)
def test_car_pays_for_speed_only_if_its_driver_gains_time(steps, more, seller, paid):
    town = line(home=0) | {
        "charger": [site("slow", "home", "0.30"), site("fast", "home", "0.55", kw=150)],
        "vehicle": [car("car", "home", *steps, **more)],
    }

    row = rows(town)["car"]

    assert (row["seller"], row["paid"]) == (seller, pytest.approx(paid, abs=0.01))


@pytest.mark.parametrize(("away_m", "seller"), [(4_000, "near"), (300, "far")])
def test_driver_counts_the_walk_home_from_an_overnight_charge(away_m, seller):
    town = line(home=0, far=away_m) | {
        "charger": [site("near", "home", "0.37"), site("far", "far", "0.30")],
        "vehicle": [car("car", "home", charge(30, **OVERNIGHT))],
    }

    assert rows(town)["car"]["seller"] == seller


def test_drive_to_a_charger_on_the_route_costs_no_time():
    town = line(home=0, halfway=40_000, goal=60_000) | {
        "charger": [site("dear", "home", "0.45", kw=50), site("cheap", "halfway", "0.30", kw=50)],
        "vehicle": [car("car", "home", charge(20), drive("goal"))],
    }

    assert rows(town)["car"]["paid"] == pytest.approx(6)


def two_cars(first, **second):
    return line(here=0, far=30_000) | {
        "charger": [site("here", "here", "0.40", kw=50), site("far", "far", "0.40", kw=50)],
        "vehicle": [
            car("first", "here", first),
            car("second", "here", charge(10), drive("here"), starts_s="2 min", **second),
        ],
    }


@pytest.mark.parametrize(
    ("first", "second", "seller", "wait_min"),
    [
        (charge(10), {}, "here", 10),
        (charge(10), {"policy": "fastest"}, "here", 10),
        (charge(10, stays_s="20 min"), {}, "here", 18),
        (charge(10, **OVERNIGHT), {}, "far", 0),
        (charge(10), {"patience_s": "5 min"}, "far", 0),
        (charge(10), {"policy": "cheapest"}, "far", 0),
    ],
)
def test_car_waits_for_a_full_site_if_that_is_better_than_a_long_drive(
    first, second, seller, wait_min
):
    row = rows(two_cars(first, **second))["second"]

    assert (row["seller"], 60 * row["wait_h"]) == (seller, pytest.approx(wait_min, abs=1))


@pytest.mark.parametrize(("first_stays", "seller"), [("3 h", "near"), ("5 h", "far")])
def test_car_waits_for_a_bay_if_that_is_better_than_a_long_walk(first_stays, seller):
    town = line(shop=0, far=1_800) | {
        "car_park": [
            {"name": "near", "place": "shop", "bays": 1, "price": "1.00"},
            {"name": "far", "place": "far", "bays": 1, "price": "1.00"},
        ],
        "vehicle": [
            car("first", "shop", {"step": "park", "duration_s": first_stays}),
            car("second", "shop", {"step": "park", "duration_s": "1 h"}, starts_s="165 min"),
        ],
    }

    assert rows(town, "park")["second"]["seller"] == seller


@pytest.mark.parametrize("gap_s", [0, 300])
@pytest.mark.parametrize("second_kw", [88, 33])
def test_cars_spread_over_sites_so_that_all_get_their_energy(gap_s, second_kw):
    town = line(home=0) | {
        "charger": [
            site("weak", "home", "0.30", outlets=8, site_power_w="22 kW"),
            site("strong", "home", "0.31", outlets=8, site_power_w=f"{second_kw} kW"),
        ],
        "vehicle": [
            car(f"car-{n}", "home", charge(30, leaves_s="23:00"), starts_s=gap_s * n)
            for n in range(8)
        ],
    }

    steps = rows(town).values()

    assert [step["kwh"] for step in steps] == pytest.approx([30] * 8, abs=0.1)
    assert sum(step["seller"] == "weak" for step in steps) == 3


@pytest.mark.parametrize("policy", ["balanced", "cheapest"])
@pytest.mark.parametrize("seed", range(4))
def test_cars_that_ask_together_each_get_the_site_that_they_prefer(seed, policy):
    """Each may be first at the site that the other one wants."""
    town = line(home=0) | {
        "seed": seed,
        "charger": [site("slow", "home", "0.30"), site("fast", "home", "0.55", kw=150)],
        "vehicle": [
            car("resident", "home", charge(10, **OVERNIGHT), policy=policy),
            car("taxi", "home", charge(30), hour_value="30.00"),
        ],
    }

    sellers = {name: row["seller"] for name, row in rows(town).items()}

    assert sellers == {"resident": "slow", "taxi": "fast"}


def test_distant_car_keeps_no_outlet_empty():
    town = line(here=0, far=30_000) | {
        "charger": [site("here", "here", "0.40", kw=50)],
        "vehicle": [
            car("distant", "far", charge(10)),
            car("local", "here", charge(10), starts_s="2 min"),
        ],
    }

    steps = rows(town).values()

    assert [(step["wait_h"], step["kwh"]) for step in steps] == [(0, 10), (0, 10)]


def test_cars_that_leave_together_queue_no_longer_than_the_detour_takes():
    places = {"a": [0, 0], "b": [2_000, 0], "c": [1_000, 2_470]}
    town = {
        "place": [{"name": name, "position_m": at} for name, at in places.items()],
        "road": [{"ends": ["a", "b"]}, {"ends": ["a", "c"]}, {"ends": ["c", "b"]}],
        "toll_gate": [{"road": ["a", "b"], "at_m": 1_000, "price": "0.01", "service_s": 60}],
        "vehicle": [car("car", "a", drive("b"), count=20, policy="fastest")],
    }

    waits_min = [60 * step["wait_h"] for step in rows(town, "drive").values() if step["paid"]]

    assert len(waits_min) in {4, 5}
    assert max(waits_min) < 4.1


def test_commuter_without_a_bay_keeps_the_working_day_and_the_run_warns_once():
    park = {"step": "park", "duration_s": "8 h"}
    town = line("07:00", home=0, work=5_000) | {
        "car_park": [{"place": "work", "bays": 1, "price": "1.00"}],
        "charger": [site("slow", "home", "0.30")],
        "vehicle": [
            car("car", "home", drive("work"), park, drive("home"), count=3),
            car("van", "home", charge(30, leaves_s="08:00")),
        ],
    }

    with pytest.warns(UserWarning, match="of 4, 1 left a charger short .* 2 gave up") as caught:
        run = tw.simulate(town)

    assert run.warnings == (str(caught[0].message),)
    homeward = [step["start_h"] for step in run.steps if step["step"] == 2]
    assert homeward == pytest.approx([15.1] * 3, abs=0.02)


def test_car_that_lacks_the_energy_for_its_drive_is_counted_in_the_warning():
    town = line(home=0, work=40_000) | {
        "charger": [site("home", "home", "0.30", kw=50)],
        "vehicle": [car("car", "home", drive("work"), charge_percent=5)],
    }

    with pytest.warns(UserWarning, match=r"\(of 1, 1 gave up a step\)"):
        tw.simulate(town)


def test_car_waits_no_longer_than_its_patience_for_a_seller_whose_forecast_is_false(monkeypatch):
    true_forecast = Forecasts.for_answer

    def always_soon(*arguments):
        forecast = true_forecast(*arguments)
        return Forecast(wait_ms=1, terms=forecast.terms) if forecast.terms else forecast

    monkeypatch.setattr(Forecasts, "for_answer", always_soon)

    row = rows(two_cars(charge(10, **OVERNIGHT), patience_s="30 min"))["second"]

    assert (row["seller"], row["kwh"]) == ("far", 10)
    assert 0.4 < row["wait_h"] <= 0.5
