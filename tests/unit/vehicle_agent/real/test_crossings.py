"""Crossings under gantries: which ones a car notices, and how it pays each once."""

import pytest

from ledger_core import TOKEN
from tangleway.buying import Ending
from tangleway.negotiation import Cause
from tests.unit.vehicle_agent.real.scripted_sellers import (
    SILENT,
    ScriptedGate,
    east,
)


def gantry(car, name="ring", at_m=0, **details):
    place = {} if at_m is None else {"location": east(at_m), "heading": 90}
    return ScriptedGate(car, name, gantry=place, **details)


def see(car, seller):
    car.do(car.agent.crossings.add_seen(seller.advert, at_us=car.clock.now_us()))
    car.wait(0)


def call(car, seller):
    crossing = car.do(car.agent.crossings.add_called(seller.advert, at_most=None))
    car.do(car.agent.crossings.close_call(crossing, is_paid=crossing.saved.is_paid))


@pytest.mark.parametrize(
    ("first", "after_s", "second", "tolls"),
    [
        (see, 300, call, 1),
        (see, 301, call, 2),
        (call, 9, see, 1),
        (see, 9, see, 2),
        (call, 9, call, 2),
    ],
)
def test_crossing_reported_by_both_api_and_position_within_five_minutes_is_paid_once(
    car, first, after_s, second, tolls
):
    ring, other = gantry(car), gantry(car, "bridge")
    car.start()
    first(car, ring)
    car.start(after_s=after_s)
    second(car, other)
    second(car, ring)
    assert (len(ring.sales), len(other.sales), car.told("Paid")) == (tolls, 1, tolls + 1)
    assert (car.now_s, car.agent.crossings.has_met(ring.entry)) == (after_s, True)
    assert not car.agent.crossings.has_met("mill")

    car.wait(300)
    assert not car.agent.crossings.has_met("ring")
    car.start()
    assert not car.agent.crossings.has_met("ring")


@pytest.mark.parametrize("report", [see, call])
def test_an_owed_toll_is_tried_with_growing_pauses(car, report):
    ring = gantry(car)
    car.start()
    for ring.refusal in (SILENT, Cause.OUT_OF_ORDER, None):
        if not ring.requests:
            report(car, ring)
        car.wait(40)
    assert (ring.asked_s, car.now_s, car.trouble) == ([0, 2, 6, 14, 30, 60, 90], 120, None)
    assert [each.split()[0] for each in car.lines] == ["The", "Nothing", "Paid"]


@pytest.mark.parametrize(("report", "name"), [(see, "ring"), (call, "unlisted")])
def test_owed_toll_survives_a_restart_without_node_and_broker(car, report, name):
    car.start()
    ring, car.has_ledger = gantry(car, name), False
    report(car, ring)
    car.adverts.clear()
    car.start()
    car.wait(10)
    car.has_ledger = True
    car.wait(10)
    assert ring.asked_s == ring.sold_s == [14]


@pytest.mark.parametrize(("paid", "attempts"), [(0, 2), (2 * TOKEN, 1)])
def test_toll_is_retried_only_once_the_previous_payment_is_known_to_have_failed(
    car, paid, attempts
):
    ring = gantry(car)
    ring.delivers = SILENT
    car.start()
    see(car, ring)
    ring.refusal = SILENT
    car.start()
    ring.refusal, ring.delivers = None, True
    car.wait(20)
    ring.running.end(paid=paid)
    car.wait(20)
    assert (len(ring.sales), car.told("Paid 2.00")) == (attempts, 1)


@pytest.mark.parametrize(("plate", "reads_plates"), [("M-A 1", True), ("M-A 1", False), ("", True)])
def test_car_sends_a_hash_of_its_plate_only_to_gantries_that_read_plates(car, plate, reads_plates):
    car.start(plate=plate)
    see(car, ring := gantry(car, reads_plates=reads_plates))
    assert bool(ring.sales[0].car) is bool(plate and reads_plates)


@pytest.mark.parametrize(
    ("back_m", "every_s", "tolls"),
    [
        ((-100, -200, -100), 5, 1),
        ((200, -100, -200, -100), 5, 2),
        ((-100,), 59, 1),
        ((-100,), 60, 2),
    ],
)
def test_gps_jump_back_across_a_gantry_just_after_crossing_it_causes_no_second_toll(
    car, back_m, every_s, tolls
):
    ring = gantry(car)
    car.start()
    car.drive(-100, 100, *back_m, 100, every_s=every_s)
    assert len(ring.sales) == tolls


@pytest.mark.parametrize(
    ("name", "places_m", "every_s", "reported"),
    [
        ("ring", (-500, 500), 20, ["Paid"]),
        ("ring", (-500, 500), 21, ["no positions came for 21 s"]),
        ("ring", (-500, 399), 21, ["Paid"]),
        ("ring", (-6_000, 6_000), 20, []),
        ("ring", (100, 200, 300), 21, []),
        ("ring", (100, 200, 300, 400), 21, ["too slow"]),
        ("unlisted", (-500, 500, 600, 700), 21, []),
    ],
)
def test_positions_more_than_20_s_apart_give_a_warning_instead_of_a_toll(
    car, name, places_m, every_s, reported
):
    gantry(car, name)
    ScriptedGate(car, at_m=9_000)
    car.start()
    car.drive(*places_m, every_s=every_s)
    assert car.has_reported(*reported)


@pytest.mark.parametrize(
    ("source", "at_m", "reported"),
    [
        ({"has_positions": False}, 0, "no positions"),
        ({"is_slow": True}, 0, "slow"),
        ({}, None, "no location"),
    ],
)
def test_owner_is_warned_once_about_a_gantry_that_the_car_cannot_detect(
    car, source, at_m, reported
):
    gantry(car, at_m=at_m)
    car.start()
    assert not car.lines
    vars(car.signals).update(source)
    car.drive(100, 200, 300, 400)
    assert car.has_reported(reported)


def test_car_remembers_only_the_gantries_on_its_owners_list_of_sellers(car):
    ring, _ = gantry(car), gantry(car, "unlisted")
    car.start()
    car.adverts.clear()
    assert [each.public_key for each in car.agent.places.adverts()] == [ring.advert.public_key]


@pytest.mark.parametrize(
    ("refusal", "reported"), [(None, ["later: stopped", "Paid"]), (Ending.ENTRY_OPENS, [])]
)
def test_toll_that_the_gantry_failed_to_collect_is_retried_unless_the_crossing_is_free(
    car, refusal, reported
):
    ring = gantry(car)
    ring.refusal, ring.delivers = refusal, False
    car.start()
    see(car, ring)
    ring.refusal, ring.delivers = None, True
    car.wait(5)
    car.start()
    assert car.has_reported(*reported)
