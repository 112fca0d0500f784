"""Cars weigh tolls against the ways round them."""

import pytest

import tangleway as tw
from tangleway.pricing.toll_table import TollTable
from vehicle_agent.simulated.car import Car

BRIDGE_MIN, RING_MIN = 7.2, 7.6
DRIVE = {"step": "drive", "to": "east"}


def crossing(toll, *steps, policy="cheapest", has_ring=True, **pricing):
    places = {"west": [0, 0], "ring": [3000, 1000], "east": [6000, 0]}
    roads = [["west", "east"], ["west", "ring"], *([["ring", "east"]] * has_ring)]
    gate = {"name": "bridge", "road": ["west", "east"], "at_m": 3000}
    car = {"name": "car", "place": "west", "funds": "50", "policy": policy}
    return {
        "place": [{"name": name, "position_m": at} for name, at in places.items()],
        "road": [{"ends": ends} for ends in roads],
        "toll_gate": [gate | {"pricing": {"classes": {"car": toll}, **pricing}}],
        "vehicle": [car | {"itinerary": steps or [DRIVE]}],
    }


@pytest.mark.parametrize(
    ("toll", "policy", "paid", "minutes"),
    [
        ("4.90", "cheapest", 0, RING_MIN),
        ("0", "cheapest", 0, BRIDGE_MIN),
        ("4.90", "fastest", 4.9, BRIDGE_MIN),
        ("6", "fastest", 0, RING_MIN),
        ("0.08", "balanced", 0.08, BRIDGE_MIN),
        ("0.10", "balanced", 0, RING_MIN),
        ("2", lambda offer, _: offer.price + 100_000 * offer.duration_s, 2, BRIDGE_MIN),
    ],
)
def test_policy_chooses_between_toll_road_and_detour_before_the_car_leaves(
    toll, policy, paid, minutes
):
    [drive] = tw.simulate(crossing(toll, policy=policy)).steps

    assert drive["paid"] == paid
    assert 60 * (drive["end_h"] - drive["start_h"]) == pytest.approx(minutes, abs=0.15)


@pytest.mark.parametrize(
    ("departs", "pricing", "paid"),
    [
        ("08:58", {"hours": [{"from_hour": 9, "until_hour": 10, "percent": 200}]}, 2),
        ("08:58", {"hours": [{"from_hour": 9, "until_hour": 10, "percent": 0}]}, 0),
        ("08:58", {"hours": [{"from_hour": 8, "until_hour": 9, "percent": 0}]}, 1),
        ("08:58", {"hook": lambda request: tw.priced(flat=request.hour / 10)}, 0.9),
    ],
)
def test_toll_is_priced_at_the_time_of_crossing_not_of_departure(departs, pricing, paid):
    scenario = crossing("1", DRIVE | {"depart_s": departs}, has_ring=False, **pricing)

    [drive] = tw.simulate(scenario).steps

    assert (drive["place"], drive["paid"]) == ("east", paid)


@pytest.mark.parametrize(("departs", "paid"), [("08:55", 0.05), ("08:58", 0)])
def test_car_compares_routes_by_the_published_toll_at_its_crossing(departs, paid):
    peak = {"classes": {"car": "2"}, "from_time": "09:00", "until_time": "10:00"}
    drive = DRIVE | {"depart_s": departs}
    town = crossing("0.05", drive, policy="balanced", rates=[peak], time_zone="Asia/Tokyo")

    run = tw.simulate(town | {"begins_at": "2024-07-01 08:00"})

    assert [step["paid"] for step in run.steps] == [paid]
    assert "rejected" not in {row["outcome"] for row in run.negotiations}


@pytest.mark.parametrize(
    "tolls", [None, 7, {"classes": {"car": -1}}, {"classes": {}, "time_zone": "Mars/Base"}], ids=str
)
def test_malformed_tolls_in_an_advert_count_as_unpublished(tolls):
    assert TollTable.advertised_in({"tolls": tolls}) is None


@pytest.mark.parametrize(
    ("toll", "onward", "seller"),
    [
        ("4", [], "west"),
        ("0.60", [], "east"),
        ("0.60", ["west"], "west"),
        ("4", ["east"], "east"),
        ("6", [], "west"),
    ],
)
def test_car_includes_tolls_when_comparing_charger_prices(toll, onward, seller):
    charge = {"step": "charge", "energy_wh": "10 kWh", "budget": "6"}
    scenario = crossing(toll, charge, *(DRIVE | {"to": to} for to in onward), has_ring=False)
    scenario["charger"] = [
        {"name": place, "place": place, "outlets": 1, "site_power_w": "22 kW"}
        | {
            "pricing": {
                "published": True,
                "tariff": {"elements": [{"kind": "energy", "price": price}]},
            }
        }
        for place, price in (("west", "0.50"), ("east", "0.40"))
    ]

    step = tw.simulate(scenario).steps[0]

    assert (step["seller"], step["kwh"]) == (seller, 10)


def test_gate_without_a_price_for_any_vehicle_class_in_the_scenario_warns():
    with pytest.warns(UserWarning, match="bridge: .* add a price for 'car'"):
        tw.simulate(crossing("1", classes={"cars": "1"}))


@pytest.mark.parametrize(
    ("policy", "suffix", "activity"),
    [("cheapest", ", round a toll", "avoiding_toll"), ("fastest", "", "driving")],
)
def test_car_status_shows_that_it_is_avoiding_a_toll(monkeypatch, policy, suffix, activity):
    reported, arrive = [], Car.arrive
    monkeypatch.setattr(
        Car, "arrive", lambda car, at_s: reported.append(car.status(at_s)) or arrive(car, at_s)
    )

    tw.simulate(crossing("4.90", policy=policy))

    [status] = reported
    assert (status["doing"], status["activity"]) == (f"driving to east{suffix}", activity)
