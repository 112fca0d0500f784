"""Which site a car asks for its cable, which cable it takes, and when."""

import pytest

from tangleway.negotiation import CarDetails, Cause
from tests.unit.vehicle_agent.real.scripted_sellers import (
    SILENT,
    ScriptedCarPark,
    ScriptedSite,
    entry_of,
)


@pytest.mark.parametrize(
    ("ago_s", "looks_rarely", "neighbours", "after_s", "warning"),
    [
        (0, False, "", 2, None),
        (13, False, "", 4, None),
        (14, False, "", 152, "the exact time"),
        (14, True, "", 2, None),
        (0, False, "3", 152, "several cables"),
    ],
)
def test_car_delays_buying_if_its_plug_in_time_does_not_single_out_one_outlet(
    car, mill, ago_s, looks_rarely, neighbours, after_s, warning
):
    car.park()
    car.signals.looks_rarely = looks_rarely
    car.plug(mill, "2", ago_s=ago_s)
    mill.plug(*neighbours)
    car.wait(160)
    assert (mill.sold, mill.sold_s) == (["2"], [1 + after_s])
    assert len(mill.requests) <= 3
    assert [warning in each for each in car.lines[:-1]] == [True] * bool(warning)
    assert car.lines[-1] == "Charging at mill, outlet 2."


@pytest.mark.parametrize(("outlet", "sold"), [("2", ["2"]), ("3", [])])
def test_configured_outlet_is_tried_first_and_no_other_outlet_of_that_site(car, mill, outlet, sold):
    dock = ScriptedSite(car, "dock", at_m=100)
    car.park(outlets={dock.entry: 2})
    dock.plug("1")
    car.plug(dock, outlet)
    car.wait(20)
    assert (dock.sold, car.told("outlet 2 has no cable")) == (sold, not sold)
    assert bool(mill.requests) is not bool(sold)


def test_configured_outlet_that_charged_another_car_is_avoided_until_the_next_plug_in(car, mill):
    car.park(outlets={"mill": 2})
    mill.plug("2")
    car.plug(mill, "1")
    for _ in range(80):
        car.wait(20)
        car.say(charging=0)
    assert 5_000 < mill.sales[0].memory.latest.energy_wh <= 5_100
    assert (mill.sold, mill.running, car.told("has charged another car")) == (["2"], None, 1)

    car.unplug(mill)
    car.park()
    car.plug(mill, "2")
    car.wait(5)
    assert mill.running


@pytest.mark.parametrize("refusal", [None, SILENT, Cause.OUT_OF_ORDER])
def test_car_finds_its_cable_at_the_second_nearby_site(car, mill, refusal):
    dock, mill.refusal = ScriptedSite(car, "dock", at_m=100), refusal
    car.park()
    car.plug(dock, "1", ago_s=10)
    car.wait(20)
    assert (mill.sold, dock.sold) == ([], ["1"])


@pytest.mark.parametrize(("refusal", "site"), [(None, "mill"), (Cause.OUT_OF_ORDER, "dock")])
def test_owner_sees_the_most_informative_of_several_sites_refusals(car, mill, refusal, site):
    ScriptedSite(car, "dock", at_m=100).refusal = refusal
    car.park()
    car.say(plugged=1)
    car.wait(9)
    assert len(car.lines) == bool(refusal), "a missing cable is first sought in all spans"
    car.wait(1)
    assert car.lines == [f"Nothing bought at {site}: {refusal or Cause.NO_CABLE}."]


@pytest.mark.parametrize(
    ("ready_by", "reports", "has_trial"),
    [("07:00", {"charging": 0}, True), ("07:00", {}, False), (None, {"charging": 0}, False)],
)
def test_car_charges_briefly_to_check_that_the_cable_is_its_own_before_awaiting_low_prices(
    car, mill, ready_by, reports, has_trial
):
    car.start(ready_by=ready_by)
    car.report(0)
    car.say(**reports)
    car.plug(mill, "2")
    car.wait(10)
    (sale,) = mill.sales
    assert (sale.car.proves_cable, sale.is_cable_proved and has_trial) == (has_trial, False)
    car.wait(150)
    assert (sale.is_running, sale.is_cable_proved) == (True, bool(ready_by))


@pytest.mark.parametrize(("sees_cables", "sales"), [(False, 1), (None, 0)])
def test_car_buys_at_an_outlet_that_cannot_detect_cables_only_if_it_is_simulated(
    car, sees_cables, sales
):
    site = ScriptedSite(car, sees_cables=sees_cables)
    car.park()
    car.say(plugged=1)
    car.wait(150)
    assert (len(site.sales), bool(site.running)) == (sales, sales)
    assert car.told("does not look for the car's cable") == 1 - sales


@pytest.mark.parametrize(
    ("reports", "ago_s", "sold"), [({}, 290, ["1"]), ({}, 310, []), ({"charging": 0}, 9_000, ["1"])]
)
def test_cable_plugged_in_long_ago_is_tried_only_if_the_car_reports_whether_it_charges(
    car, mill, reports, ago_s, sold
):
    car.start()
    car.report(0)
    car.say(**reports)
    car.plug(mill, "1", ago_s=ago_s)
    car.wait(160)
    assert mill.sold == sold


@pytest.mark.parametrize(
    ("site", "speed_kmh", "reported"),
    [
        ({"at_m": 199}, 0, ["Charging"]),
        ({"at_m": 201}, 0, []),
        ({"at_m": 229}, 50, ["Charging"]),
        ({"at_m": None}, 0, ["it has no location"]),
        ({"name": "shed"}, 0, ["it is not listed"]),
        ({"name": "shed", "at_m": None}, 0, []),
    ],
)
def test_car_buys_only_from_listed_sites_within_range_of_its_position(
    car, site, speed_kmh, reported
):
    site = ScriptedSite(car, **site)
    car.park()
    car.report(0, speed_kmh=speed_kmh)
    car.plug(site, "1")
    car.wait(5)
    assert car.has_reported(*reported)


def test_car_without_positions_asks_all_listed_sites_that_detect_cables(car):
    others = ScriptedSite(car, "shed"), ScriptedSite(car, "dock", sees_cables=False)
    mill = ScriptedSite(car, at_m=9_000)
    car.start()
    car.signals.has_positions = False
    car.plug(mill, "1")
    car.wait(5)
    assert [len(each.requests) for each in (*others, mill)] == [0, 0, 1]


@pytest.mark.parametrize(("inside", "sold"), [("square", ["1"]), ("hall", [])])
def test_car_without_a_position_asks_the_charging_sites_in_its_car_park(car, mill, inside, sold):
    ScriptedCarPark(car, "square", at_m=100)
    ScriptedCarPark(car, "hall", at_m=900)
    car.start()
    car.do(car.agent.places.car_park(entry_of(inside)).enter(CarDetails()))
    car.plug(mill, "1")
    car.wait(5)
    assert (mill.sold, car.told("reports no position")) == (sold, not sold)


def test_a_car_that_drives_past_asks_no_site(car, mill):
    car.start()
    car.drive(-450, -300, -150, 0)
    car.plug(mill, "1")
    car.wait(5)
    assert (mill.requests, car.lines) == ([], [])


@pytest.mark.parametrize(("sellers", "lines"), [(["mill"], 0), (["dock"], 1), ([], 0)])
def test_outlet_configured_for_an_unlisted_site_gets_a_warning(car, sellers, lines):
    car.start(outlets={"mill": 1}, sellers=tuple(map(entry_of, sellers)))
    assert car.told("outlets names mill") == lines
