"""Cars keep going: a charge knows where the car is heading, and a shop may have no place."""

import pytest

import tangleway as tw
from tests.support.depot import pricing

CHARGE = {"step": "charge", "to_percent": 80, "budget": "60", "within_m": 200_000}
BUY = {"step": "buy", "item": "slipstream", "budget": "1"}


def drive(km, **keys):
    return {"step": "drive", "to": f"km{km}"} | keys


def road(length_km, every_km, *vehicles, **tables):
    marks = range(0, length_km + 1, every_km)
    cars = [{"name": "car", "place": "km0", "funds": "200"} | each for each in vehicles]
    return tables | {
        "begins_at": "08:00",
        "place": [{"name": f"km{km}", "position_m": [km * 1_000, 0]} for km in marks],
        "road": [
            {"ends": [f"km{km - every_km}", f"km{km}"], "speed_limit_kmh": 130} for km in marks[1:]
        ],
        "vehicle": cars,
    }


def driven_km(run, name="car"):
    return sum(step["km"] for step in run.steps if step["vehicle"] == name)


@pytest.mark.heavy
def test_a_car_on_a_motorway_never_turns_back_to_charge():
    def trip(car):
        if (km := int(car.place[2:])) == 600:
            return None
        onward = drive(km + 50)
        if car.charge_percent < 30 and km <= 500:  # No charger lies further ahead.
            return [CHARGE, onward]
        return onward

    outlets = [{"name": "1", "power_w_max": "150 kW"}]
    site = {"site_power_w": "150 kW", "outlets": outlets, "pricing": pricing(kwh="0.50")}
    sites = [site | {"name": f"fast{km}", "place": f"km{km}"} for km in range(100, 600, 100)]
    run = tw.simulate(road(600, 50, {"charge_percent": 80, "itinerary": trip}, charger=sites))

    assert driven_km(run) == 600
    assert run.steps[-1]["place"] == "km600"
    assert [sale["seller"] for sale in run.sales] == ["fast200", "fast400"]


@pytest.mark.parametrize("fault", [[], [{"kill": "car", "at_s": 5_000, "away_s": 60}]])
def test_step_list_returned_by_a_function_runs_like_a_static_itinerary_despite_a_crash(fault):
    steps = [drive(5, depart_s="09:00"), drive(10, depart_s="10:00"), drive(5, depart_s="05:00")]
    asked = []

    def itinerary(car):
        asked.append(car.step)
        return [] if car.step else steps

    written, returned = (
        tw.simulate(road(10, 5, {"itinerary": each}, fault=fault)) for each in (steps, itinerary)
    )

    assert returned.steps == written.steps
    assert [int(step["end_h"]) for step in returned.steps] == [9, 10, 29]
    assert asked == [0, 3]


def test_itinerary_function_receives_the_reason_for_a_skipped_step_of_its_list():
    reasons = []

    def itinerary(car):
        reasons.append(car.skipped)
        return {0: [BUY, drive(5)], 2: drive(10)}.get(car.step)

    run = tw.simulate(road(10, 5, {"itinerary": itinerary, "patience_s": "1 min"}))

    assert reasons == ["", run.skipped[0]["reason"], ""]
    assert driven_km(run) == 10


@pytest.mark.parametrize(
    ("answer", "error", "words"),
    [
        ([drive(5), None], TypeError, "returned None: return a step such as"),
        ([drive(5), {"step": "fly"}], tw.TanglewayError, "step 2 of car"),
        ([drive(5)] * 1_001, tw.TanglewayError, "at most 1,000 at a time"),
    ],
)
def test_invalid_step_list_from_an_itinerary_function_ends_the_simulation(answer, error, words):
    with pytest.raises(error, match=words):
        tw.simulate(road(10, 5, {"itinerary": lambda _: answer}))


class Slipstream(tw.Seller):
    item, price = "slipstream", 0.1


@pytest.mark.parametrize(
    ("goods", "follower_km"),
    [
        ({"item": "slipstream", "price": "0.10"}, 10),
        ({"seller": Slipstream}, 10),
        ({"item": "slipstream", "price": "0.10", "place": "km0"}, 30),
    ],
)
def test_car_buys_from_a_shop_without_a_location_without_making_a_detour(
    goods, follower_km, tmp_path
):
    buy = BUY if "place" in goods else BUY | {"within_m": 100}
    leader = {"name": "leader", "itinerary": [drive(10)]}
    follower = {"itinerary": [drive(5), buy, drive(10), buy]}
    shop = {"name": "lead", "owner": "leader"} | goods

    run = tw.simulate(road(10, 5, leader, follower, shop=[shop]))
    run.save_page(tmp_path / "page.html")

    assert driven_km(run) == follower_km
    assert [(sale["owner"], sale["paid"]) for sale in run.sales] == [("leader", 0.1)] * 2
    assert not run.warnings


TOP_UP = {"step": "charge", "energy_wh": "1 kWh", "budget": "2"}
STAY = {"step": "park", "duration_s": 600, "budget": "2", "within_m": 5_000}


@pytest.mark.parametrize(
    ("steps", "detour_m", "km"),
    [
        ([TOP_UP], 1_000, 1),
        ([BUY], 1_000, 1),
        ([STAY | {"near": "km2"}], 2_000, 2),
        ([TOP_UP, drive(0)], 2_000, 2),
        ([TOP_UP, drive(2)], 0, 2),
        ([TOP_UP, STAY | {"near": "km2"}], 0, 2),
    ],
)
def test_offers_detour_counts_only_the_extra_distance_that_the_car_drives(steps, detour_m, km):
    offers = []

    def policy(offer, _conditions):
        offers.append(offer)
        return offer.price

    hub = {"name": "hub", "place": "km1", "outlets": 1, "site_power_w": "22 kW"}
    hourly = {"tariff": {"elements": [{"kind": "time", "price": "1"}]}}
    tables = {
        "charger": [hub | {"pricing": pricing()}],
        "shop": [{"name": "lead", "place": "km1", "item": "slipstream", "price": "0.10"}],
        "car_park": [{"name": "yard", "place": "km2", "bays": 1, "pricing": hourly}],
    }

    run = tw.simulate(road(2, 1, {"itinerary": steps, "policy": policy}, **tables))

    assert (offers[0].detour_m, driven_km(run)) == (detour_m, km)
