"""The span that a car names for its cable, and the cable that a site finds in it."""

import pytest

from charger_agent.sale.cable_search import NO_CABLE, find_cable
from charger_agent.site import Outlet
from tangleway.negotiation import CarDetails
from tangleway.runtime.clock import ManualClock
from tangleway.runtime.places.access import PlaceAccess, RefusalTexts
from tests.support.town.home_car import CarData
from vehicle_agent.real.cable_search import CableSearch


@pytest.mark.parametrize(
    ("looks_s", "silent_s", "failures", "span_s"),
    [
        (60, 5, 0, (97, 108)),
        (60, 500, 0, (97, 163)),
        (60, 5, 1, (70, 195)),
        (60, 5, 9, (70, 195)),
        (1_800, 5_000, 0, (97, 1_990)),
        (60, None, 0, (97, 108)),
        (60, None, 2, (70, 220)),
        (60, None, 4, (70, 400)),
    ],
)
async def test_estimated_plug_in_time_reaches_back_to_the_cars_last_report_of_being_unplugged(
    looks_s, silent_s, failures, span_s
):
    car = CarData(clock := ManualClock())
    car.look_interval_s, car.looks_rarely = looks_s, looks_s > 60
    if silent_s:
        car.say(plugged=0)
        await clock.advance(silent_s)
    car.say(charge=50, plugged=1)
    search = CableSearch.of(car)
    search.failures = failures
    await clock.advance(100)
    assert search.details(car, now_us=clock.now_us(), may_guess=True) == CarDetails(
        plugged_s=span_s
    )


@pytest.mark.parametrize(("reported", "attempts"), [({}, 1), ({"charging": 0}, 2)])
def test_car_may_try_a_second_outlet_only_if_it_reports_whether_it_is_charging(reported, attempts):
    car = CarData(ManualClock(), **reported)
    assert [CableSearch(found=each).is_used_up(car) for each in (attempts - 1, attempts)] == [
        False,
        True,
    ]


async def test_return_of_car_data_after_a_gap_triggers_only_one_retry_of_the_abandoned_outlet():
    car = CarData(clock := ManualClock(), charging=0)
    search = CableSearch(left_in_silence_us=clock.now_us())
    await clock.advance(600)
    assert not search.ends_silence(car)
    car.say(charge=51)
    assert [search.ends_silence(car), search.ends_silence(car)] == [True, False]


@pytest.mark.parametrize(
    ("gap_s", "fits"), [((180, 0), True), ((99, 0), False), ((180, 11), False), ((0, 0), False)]
)
async def test_cable_seen_late_matches_the_cars_plug_in_time_only_if_the_site_had_an_outage_then(
    gap_s, fits
):
    clock, outlet = ManualClock(), Outlet("1", power_w_max=11_000)
    places = PlaceAccess(RefusalTexts("", ""), clock=clock)
    outlet.unseen_us = tuple(clock.now_us() - each * 10**6 for each in gap_s)
    await places.see(outlet, has_car=True)
    found = find_cable(CarDetails(plugged_s=(100, 110)), b"", outlets=[outlet], places=places)
    assert found is (outlet if fits else NO_CABLE)
