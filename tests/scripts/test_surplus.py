"""`control = "surplus"` in studies. `tests/ordinary/solar` has it at sites."""

import runpy

import pytest

import tangleway as tw
from ledger_core import InputError
from tangleway.capacity import MeterSettings
from tangleway.settings import settings_warnings
from tests.support.manual_pages import ROOT
from tests.support.town.shops import charger

CAR = {"arrival": 8, "departure": 16, "kwh": 14}
NOON_KW = [-7 if 11 <= hour < 15 else 3 for hour in range(24)]


def replay(*sessions, building_kw=NOON_KW, **more):
    return tw.replay(list(sessions), building_kw=building_kw, control="surplus", **more)


def first_hour(run):
    return next(row["hour"] for row in run.power if row["kw"])


def office(building_w, **more):
    pricing = {"published": True, "tariff": {"elements": [{"kind": "energy", "price": "0.40"}]}}
    site = {"name": "site", "place": "yard", "site_power_w": "22 kW", "outlets": 1}
    site["meter"] = {"driver": "simulated", "options": {"building_w": building_w}}
    charge = {"step": "charge", "budget": "30", "energy_wh": "14 kWh", "leaves_s": "16:00"}
    return {
        "begins_at": "08:00",
        "place": [{"name": "yard", "position_m": [0, 0]}],
        "charger": [site | {"pricing": pricing, "control": "surplus"} | more],
        "vehicle": [{"name": "car", "place": "yard", "funds": "50", "itinerary": [charge]}],
    }


def test_car_waits_for_solar_surplus_even_with_a_long_control_interval():
    run = replay(CAR, control_every_s=86_400)
    assert (first_hour(run), run.solar_percent) == (11, 100)
    assert "100 % solar" in repr(run)
    assert tw.replay([CAR], building_kw=NOON_KW).solar_percent == 0


def test_the_most_urgent_car_gets_the_surplus_first():
    relaxed, urgent = replay(CAR | {"departure": 20, "kwh": 7}, CAR | {"kwh": 7}).sessions
    assert urgent["charged_h"] == pytest.approx(12, abs=0.1)
    assert relaxed["charged_h"] == pytest.approx(13, abs=0.2)


def test_cars_do_not_wait_for_solar_surplus_if_the_connection_is_congested():
    run = replay(*[CAR | {"kwh": 7}] * 3, CAR | {"kwh": 30}, limit_kw=14)
    assert run.power[0]["kw"] == pytest.approx(11, abs=0.01)


def test_solar_charging_without_any_surplus_warns_and_finishes_an_hour_before_departure():
    with pytest.warns(UserWarning, match="no surplus to wait for"):
        run = replay(CAR, building_kw=3)
    assert (first_hour(run), run.sessions[0]["charged_h"]) == pytest.approx((13, 15), abs=0.3)

    with pytest.warns(UserWarning, match="no surplus to wait for"):
        (step,) = tw.simulate(office([3_000])).steps
    assert (step["kwh"], step["charged_h"]) == pytest.approx((14, 15), abs=0.3)


def test_simulated_car_stops_waiting_for_surplus_when_the_building_meter_fails():
    town = office([1_000 * kw for kw in NOON_KW])
    meter = town["charger"][0]["meter"]
    meter["options"]["silent_at_s"], meter["silent_w"] = 9 * 3_600, 11_000
    with pytest.warns(UserWarning, match="it sends nothing"):
        assert first_hour(tw.simulate(town)) == 9


def test_solar_charging_needs_a_meter_and_warns_if_a_meter_failure_would_stop_all_cars():
    with pytest.raises(InputError, match="needs the building's meter: add the table meter"):
        tw.simulate(office([0], meter=None))

    def warnings(**meter):
        return " ".join(settings_warnings(charger(control="surplus", meter=MeterSettings(**meter))))

    assert "meter.silent_w is 0" in warnings()
    assert "silent_w" not in warnings(silent_w=4_200)


def test_the_example_prints_what_the_manual_shows(capsys):
    runpy.run_path(str(ROOT / "examples/scenarios/solar_office.py"))
    assert capsys.readouterr().out in (ROOT / "docs/charging/solar.md").read_text()


def test_site_with_solar_surplus_charging_buys_no_energy_from_a_car_and_warns_about_it():
    town = office([1_000 * kw for kw in NOON_KW], funds="50")
    town["vehicle"][0]["itinerary"][0]["sells"] = {"price": "0.52", "energy_wh": "10 kWh"}
    with pytest.warns(UserWarning, match="so it only charges"):
        run = tw.simulate(town)
    assert (run.steps[0]["kwh"], run.solar_percent) == (14, 100)
