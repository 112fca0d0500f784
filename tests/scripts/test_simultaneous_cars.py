"""An offer that one car declines does not keep another car from the place."""

import pytest

import tangleway as tw

PLACES = {
    "place": [{"name": "centre", "position_m": [0, 0]}, {"name": "market", "position_m": [500, 0]}],
    "road": [{"ends": ["centre", "market"], "length_m": 500, "speed_limit_kmh": 30}],
}


def car_park(name, place, bays, price):
    tariff = {"elements": [{"kind": "time", "price": price, "whole_stay": True}]}
    pricing = {"published": True, "tariff": tariff}
    return {"name": name, "place": place, "bays": bays, "pricing": pricing}


def charger(name, place, outlets, price):
    pricing = {"published": True, "tariff": {"elements": [{"kind": "energy", "price": price}]}}
    site = {"name": name, "place": place, "site_power_w": "88 kW"}
    return site | {"outlets": outlets, "pricing": pricing}


SERVICES = {
    "bay": (
        {"car_park": [car_park("near", "centre", 8, "3"), car_park("cheap", "market", 1, "1")]},
        {"step": "park", "duration_s": 3600, "budget": "20"},
    ),
    "outlet": (
        {"charger": [charger("near", "centre", 3, "0.90"), charger("cheap", "market", 1, "0.20")]},
        {"step": "charge", "energy_wh": "5 kWh", "budget": "20"},
    ),
}


def steps(service, policies):
    sellers, step = SERVICES[service]
    car = {"place": "centre", "funds": "50", "itinerary": [step]}
    cars = [
        car | {"name": name, "policy": each}
        for name, each in zip("abcdefgh", policies, strict=False)
    ]
    return sorted(
        tw.simulate(PLACES | sellers | {"vehicle": cars}).steps, key=lambda r: r["vehicle"]
    )


@pytest.mark.parametrize(
    ("service", "policies"),
    [
        ("bay", ["fastest", "cheapest"]),
        ("bay", ["cheapest", "fastest"]),
        ("bay", ["fastest", "fastest", "cheapest"]),
        ("bay", ["cheapest", *["fastest"] * 7]),
        ("outlet", ["fastest", "cheapest"]),
    ],
)
def test_cars_asking_at_the_same_time_each_get_the_seller_that_their_policy_prefers(
    service, policies
):
    wanted = [{"fastest": "near", "cheapest": "cheap"}[each] for each in policies]
    assert [step["seller"] for step in steps(service, policies)] == wanted


def test_car_takes_another_offer_at_once_if_another_car_got_the_last_place():
    first, second = steps("bay", ["cheapest", "cheapest"])
    assert {first["seller"], second["seller"]} == {"cheap", "near"}
    assert max(first["wait_h"], second["wait_h"]) < 1 / 60
