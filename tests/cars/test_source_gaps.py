"""Charges while a source runs, but has lost its car."""

import pytest

from tests.cars.road import trip
from tests.cars.sources import EVCC, TESLA, TRACKER, assistant, open_site, parked, reported
from tests.visits.virtual_time import HOUR, MINUTE, wait
from vehicle_agent.real import OwnerReport

pytestmark = pytest.mark.heavy

OWN_OUTLET = {"outlets": {"mill": "2"}}
ASSISTANT = assistant(5)
PROGRAM = {"source": "program"}


def slow(*values):
    return pytest.param(*values, marks=pytest.mark.slow)


async def arrive(road, habits, settings=None):
    await open_site(road, start_fee=0.5)
    car = await parked(road, settings, battery_wh=60_000, first_percent=20.5, **habits)
    car.report = OwnerReport(car.agent._car, title="anna")
    await wait(2 * MINUTE)
    return car


async def confirmed_charge(road, car):
    car.plug()
    await car.until(car.is_charging, 20 * MINUTE)
    await wait(car.plan.parked_s + MINUTE)


@trip
@pytest.mark.parametrize(
    ("habits", "gap", "settings", "restarts"),
    [
        (ASSISTANT, "unavailable", {}, False),
        (EVCC, "stopped", OWN_OUTLET, True),
        slow(ASSISTANT, "unavailable", OWN_OUTLET, True),
        slow(EVCC, "stopped", OWN_OUTLET, False),
        slow(EVCC, "crashed", {}, False),
        slow(TESLA, "signed out", {}, True),
        slow(TESLA, "offline", {}, False),
        slow(TRACKER, "silent", {}, False),
        slow(PROGRAM, "silent", {}, True),
    ],
)
async def test_running_charge_continues_while_the_cars_telemetry_is_unavailable(
    road, habits, gap, settings, restarts
):
    anna = await arrive(road, habits, settings)
    road.station.plug_in(1, 11_000)
    await wait(20)
    await confirmed_charge(road, anna)

    anna.source.lose_car(gap)
    if restarts:
        await wait(6 * MINUTE)
        await anna.restart()
    await wait(38 * MINUTE)
    anna.source.find_car()
    await wait(6 * MINUTE)

    assert anna.is_charging(), anna.lines
    assert (reported(anna, "Paid"), road.outlet(1).energy_wh) == (0, 0)


@trip
@pytest.mark.parametrize(
    ("habits", "gap", "minutes"),
    [
        (TESLA, "offline", 4),
        (assistant(15), "unavailable", 37),
        (EVCC, "stopped", 10),
        (TRACKER, "silent", 10),
        slow(TESLA, "offline", 90),
        slow(TESLA, "signed out", 40),
        slow(EVCC, "crashed", 10),
        slow(PROGRAM, "silent", 10),
    ],
)
async def test_car_plugged_in_during_a_data_gap_charges_once_data_returns(
    road, habits, gap, minutes
):
    anna = await arrive(road, habits)
    anna.source.lose_car(gap)
    await wait(40)
    anna.plug()
    await wait(minutes * MINUTE)
    anna.source.find_car()
    await anna.until(anna.is_charging, anna.plan.parked_s + 4 * MINUTE)


@trip
async def test_neighbour_plugged_in_during_a_telemetry_gap_gets_at_most_a_short_trial_charge(road):
    anna = await arrive(road, ASSISTANT)
    anna.source.lose_car("unavailable")
    anna.plug()
    await wait(22 * MINUTE)
    road.station.plug_in(1, 11_000)
    anna.source.find_car()
    await anna.until(anna.is_charging, 20 * MINUTE)
    assert road.outlet(1).energy_wh <= 11_000 * (5 * MINUTE + 150) / HOUR


@trip
@pytest.mark.parametrize("was_here", [True, False])
async def test_car_that_changed_outlets_during_a_data_gap_charges_at_the_new_one(road, was_here):
    anna = await arrive(road, ASSISTANT)
    if was_here:
        await confirmed_charge(road, anna)
    else:
        anna.is_plugged = True
        await wait(10 * MINUTE)

    anna.source.lose_car("unavailable")
    await wait(6 * MINUTE)
    anna.unplug()
    await wait(6 * MINUTE)
    anna.plug(3)
    await wait(12 * MINUTE)
    anna.source.find_car()
    await anna.until(anna.is_charging, 10 * MINUTE)


@trip
@pytest.mark.parametrize("is_own", [True, False])
async def test_car_unsure_of_its_outlet_tries_one_briefly_and_then_waits_for_its_telemetry(
    road, is_own
):
    anna = await arrive(road, TRACKER)
    await wait(3)  # Otherwise the tracker's next report can fall between the two cables.
    first, second = (1, 2) if is_own else (2, 1)
    for outlet in (first, second):
        anna.plug() if outlet == 2 else road.station.plug_in(1, 11_000)
        await wait(5)
    await wait(70)
    anna.source.lose_car("silent")
    await wait(15 * MINUTE)
    assert 0 < road.outlet(second).energy_wh <= 11_000 * (60 + 150) / HOUR
    assert (road.outlet(first).energy_wh, reported(anna, "not confirmed the cable")) == (0, 1)

    anna.source.find_car()
    await anna.until(anna.is_charging, 2 * MINUTE)
    assert bool(road.outlet(1).energy_wh) is not is_own


@trip
@pytest.mark.parametrize("habits", [ASSISTANT, slow(TESLA), slow(EVCC)])
async def test_car_plugged_in_while_its_data_broker_was_down_charges_afterwards(road, habits):
    anna = await arrive(road, habits)
    anna.source.broker.is_up = False
    await wait(MINUTE)
    anna.plug()
    await wait(30 * MINUTE)
    anna.source.broker.connect()
    await anna.until(anna.is_charging, 4 * MINUTE)


@trip
async def test_car_above_its_target_does_not_start_charging_during_a_data_gap(road):
    await open_site(road)
    anna = await parked(road, OWN_OUTLET, first_percent=85, **ASSISTANT)
    anna.plug()
    await wait(6 * MINUTE)
    anna.source.lose_car("unavailable")
    await wait(25 * MINUTE)
    assert anna.got_wh == 0


@trip
@pytest.mark.parametrize(
    ("habits", "gap", "words", "is_alert"),
    [
        (TESLA, "signed out", "signed in to Tesla", True),
        (TESLA, "offline", "If the car is plugged in at mill, pay by phone", False),
        slow(ASSISTANT, "signed out", '"unavailable"', True),
        slow(EVCC, "stopped", "check that evcc runs", True),
    ],
)
async def test_owner_is_notified_once_why_the_car_does_not_charge(
    road, habits, gap, words, is_alert
):
    anna = await arrive(road, habits)
    anna.source.lose_car(gap)
    anna.is_quiet = True
    anna.plug()
    await wait(70 * MINUTE)
    assert (len(anna.lines), reported(anna, words)) == (1, 1)
    assert (words in anna.report.faults().get("signals", "")) is is_alert


@trip
@pytest.mark.parametrize("vehicle", ["ID3", "db:3", "golf"])
async def test_evcc_vehicle_matches_by_title_or_name_and_a_mismatch_lists_the_choices(
    road, vehicle
):
    data = {"source": "evcc", "root": "anna", "vehicle": vehicle}
    anna = await arrive(road, EVCC | {"evcc_name": "db:3"}, {"data": data})
    anna.plug()
    await wait(4 * MINUTE)
    is_own = vehicle != "golf"
    assert anna.is_charging() is is_own
    assert reported(anna, '"id3" ("db:3"), not "golf"') == (0 if is_own else 1)
    assert ("db:3" in anna.report.present().latest) is not is_own


@trip
@pytest.mark.parametrize(
    ("habits", "gap", "after_min", "stored", "restarts"),
    [
        (TRACKER, "silent", 25, 0.95, True),
        (ASSISTANT, "unavailable", 0, 0.9, False),
        slow(TESLA, "offline", 25, 0.86, False),
        slow(TESLA, "offline", 0, 0.9, True),
        slow(EVCC, "stopped", 25, 0.9, False),
    ],
)
async def test_charge_ends_near_to_percent_although_the_source_has_lost_the_car(
    road, habits, gap, after_min, stored, restarts
):
    await open_site(road)
    anna = await parked(road, {}, battery_wh=20_000, first_percent=30.5, stored=stored, **habits)
    await wait(2 * MINUTE)
    await confirmed_charge(road, anna)
    await wait(after_min * MINUTE)

    anna.source.lose_car(gap)
    for _ in range(3):
        await wait(25 * MINUTE)
        if restarts:
            await anna.restart()
    anna.source.find_car()
    await wait(10 * MINUTE)

    assert 79 <= anna.percent <= 82.5
    assert reported(anna, "Charging at") == 1


@trip
@pytest.mark.parametrize(("habits", "gap"), [(TESLA, "signed out"), (ASSISTANT, "unavailable")])
async def test_car_whose_source_loses_an_unchanged_battery_stops_near_its_target(road, habits, gap):
    await open_site(road)
    anna = await parked(road, None, battery_wh=200_000, first_percent=74.0, **habits)
    await wait(30 * MINUTE)
    anna.plug()
    await anna.until(anna.is_charging, 20 * MINUTE)
    await wait(anna.plan.parked_s + MINUTE)
    anna.source.lose_car(gap)
    assert anna.percent < 75
    await wait(2 * HOUR)
    assert (anna.is_charging(), 79 <= anna.percent <= 83) == (False, True)
