"""Scenarios in which a kWh costs 0.40 by day and 0.20 from 22:00, and each car wants 22 kWh."""

from random import Random

import pytest

import tangleway as tw

HOURS = {"hours": [{"from_hour": 22, "until_hour": 6, "percent": 50}]}
NIGHT = HOURS | {"follows_clock": True}
CURVE = [{"percent": percent, "power_w": 11_000} for percent in (0, 100)]


def site(name, pricing, *, price="0.40", outlets=1, fees=()):
    tariff = {"elements": [{"kind": "energy", "price": price}, *fees]}
    return {
        "name": name,
        "place": "home",
        "site_power_w": 11_000,
        "pricing": {"published": True, "tariff": tariff, **pricing},
        "outlets": [{"name": str(each), "power_w_max": 11_000} for each in range(outlets)],
    }


def play(*sites, begins="18:00", cars=1, phases=0, faults=(), **charge):
    car = {
        "name": "car",
        "count": cars,
        "place": "home",
        "funds": "80",
        "charge_percent": 10,
        "phases": phases,
        "battery": {"capacity_wh": "80 kWh", "curve": CURVE},
        "itinerary": [{"step": "charge", "energy_wh": "22 kWh", "budget": "30", **charge}],
    }
    scenario = {
        "begins_at": begins,
        "speed": 60,
        "place": [{"name": "home", "position_m": [0, 0]}, {"name": "work", "position_m": [0, 500]}],
        "road": [{"ends": ["home", "work"]}],
        "vehicle": [car],
        "charger": list(sites),
        "fault": list(faults),
    }
    return tw.simulate(scenario, seed=1)


@pytest.mark.parametrize(("pricing", "paid"), [(HOURS, 8.80), (NIGHT, 6.60)])
def test_running_charge_changes_price_by_the_hour_only_if_follows_clock_is_set(pricing, paid):
    (sale,) = play(site("mill", pricing), begins="21:00").sales
    assert sale["paid"] == pytest.approx(paid, abs=0.04)
    assert sale["price"] == pytest.approx(sale["paid"] / 22, abs=0.001)


@pytest.mark.parametrize("budget", ["6", "9"])
def test_car_compares_offers_by_the_cost_of_its_deferred_overnight_charge(budget):
    run = play(site("mill", NIGHT), site("flat", {}, price="0.35"), by_s="07:00", budget=budget)
    assert [(each["seller"], round(each["paid"], 2)) for each in run.sales] == [("mill", 4.40)]


def test_deferred_charge_pays_no_time_fee_while_waiting_and_survives_a_site_restart():
    mill = site("mill", NIGHT, fees=[{"kind": "time", "price": "1"}])
    (sale,) = play(
        mill, by_s="07:00", faults=[{"kill": "mill", "at_s": "2 h", "away_s": 600}]
    ).sales
    assert sale["paid"] == pytest.approx(4.40 + 2, abs=0.02)


def test_five_cars_that_share_11_kw_are_ready_an_hour_early():
    sales = play(site("mill", NIGHT, outlets=5), cars=5, by_s="08:00").sales
    assert [round(each["kwh"]) for each in sales] == [22] * 5
    assert max(each["end_h"] for each in sales) < 24 + 7
    assert sum(each["paid"] for each in sales) < 29  # Charging at once costs 30.80.


def test_car_charges_in_the_cheapest_contiguous_window_of_a_price_file(tmp_path):
    market = Random(1).choices(range(-200, 200), k=192)
    rows = (
        f"2024-01-0{1 + at // 96} {at % 96 // 4:02}:{at % 4 * 15:02},{price}\n"
        for at, price in enumerate(market)
    )
    (file := tmp_path / "prices.csv").write_text("Time,EUR/MWh\n" + "".join(rows))
    pricing = {"prices_file": str(file), "prices_percent": 119, "prices_plus": "0.18"}
    (sale,) = play(site("mill", pricing), by_s="07:00").sales

    prices = [max(0, each * 1.19 / 1000 + 0.18) for each in market]
    cheapest = min(sum(prices[at : at + 8]) for at in range(18 * 4, 29 * 4 + 1)) * 11 / 4
    assert sale["paid"] == pytest.approx(cheapest, abs=0.01)


@pytest.mark.parametrize(("phases", "start_h", "paid"), [(3, 10, 4.40), (1, 8, 8.80)])
def test_slow_one_phase_car_starts_at_once_at_full_price_instead_of_waiting_for_the_sun(
    phases, start_h, paid
):
    """On one phase, the charge takes six of its seven hours."""
    sunny = site("mill", {"waits_percent": 50}) | {
        "drivers": {"simulated": {"phases": 3}},
        "sun": {"surplus_w": [11_000 * (10 <= hour < 15) for hour in range(24)]},
    }
    (sale,) = play(sunny, begins="08:00", phases=phases, leaves_s="15:00").sales
    assert (sale["start_h"], sale["kwh"], sale["paid"]) == pytest.approx(
        (start_h, 22, paid), abs=0.05
    )
