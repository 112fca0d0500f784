"""When a car asks a barrier, by its camera or by the position, and when it asks again."""

import pytest
from msgspec.structs import replace

from ledger_core import TOKEN
from tangleway.basics.plate_text import barrier_hash
from tangleway.negotiation import CarDetails, Cause
from tests.unit.vehicle_agent.real.scripted_sellers import (
    SILENT,
    ScriptedCarPark,
    ScriptedGate,
    barriers,
)

EMPTY = Cause.NO_CAR_AT_BARRIER

gates_and_entries = pytest.mark.parametrize("seller", [ScriptedGate, ScriptedCarPark])


# By the camera.


@pytest.mark.parametrize(
    ("at_m", "refusal", "asked_s"),
    [(-59, EMPTY, [*range(15)]), (-61, EMPTY, [10, 14]), (-59, SILENT, [0, 10]), (-59, None, [0])],
)
def test_moving_car_polls_barriers_with_a_plate_camera_within_its_range(
    car, at_m, refusal, asked_s
):
    gate = ScriptedGate(car, camera=True)
    gate.refusal = refusal
    car.start()
    car.drive(at_m, every_s=14)
    assert (gate.asked_s, car.trouble) == (asked_s, None)
    hashed = barrier_hash(car.agent.settings.plate, seller="bridge")
    assert {each.car for each in gate.requests} == {
        CarDetails(plate_checksum=car.agent.places.checksum, barrier_hash=hashed)
    }


@pytest.mark.parametrize(
    "obstacle", ["no plate", "unlisted", "slow", "cable", "other camera", "role"]
)
def test_car_does_not_poll_a_plate_camera_barrier_that_it_cannot_or_may_not_use(car, obstacle):
    details = {"camera_decides": ["entry"]} if obstacle == "other camera" else {}
    gate = ScriptedGate(car, camera=True, **details)
    if obstacle == "role":
        car.adverts["bridge"] = replace(gate.advert, role="car_park")
    car.start(**{"no plate": {"plate": ""}, "unlisted": {"sellers": ()}}.get(obstacle, {}))
    car.signals.is_slow = obstacle == "slow"
    car.say(plugged=obstacle == "cable")
    car.drive(-40)
    assert (gate.requests, car.lines) == ([], [])


@pytest.mark.parametrize("repeats", [True, False])
def test_stopped_car_polls_a_plate_camera_barrier_for_only_five_minutes(car, repeats):
    gate = ScriptedGate(car, camera=True)
    gate.refusal = SILENT
    car.start()
    car.stand(-40)
    car.stand(-40, 320) if repeats else car.wait(320)
    assert gate.asked_s[-1] == 290


@pytest.mark.parametrize("at_m", [-40, -2])
def test_recognised_car_without_money_retries_until_it_is_topped_up(car, at_m):
    gate, car.balance = ScriptedGate(car, camera=True), 0
    car.start()
    car.stand(at_m)
    car.wait(400)
    assert car.has_reported("the card is empty")
    car.balance = 9 * TOKEN
    car.wait(10)
    assert (gate.sold_s, car.trouble) == ([410], None)


@gates_and_entries
@pytest.mark.parametrize(("at_m", "requests"), [(-30, 3), (9, 3), (11, 1)])
def test_camera_barrier_is_polled_again_until_the_car_is_seen_past_it(car, seller, at_m, requests):
    barrier = seller(car, camera=True)
    car.start()
    car.drive(-40, *[at_m] * 3)
    assert (barrier.asked_s, len(barrier.sales)) == ([0, 20, 40][:requests], 1)


def test_no_second_toll_is_paid_if_the_gates_camera_has_forgotten_the_car(car):
    gate = ScriptedGate(car, camera=True)
    gate.knows_car = False
    car.start()
    car.drive(*[-40] * 4)
    assert (gate.asked_s, gate.sold_s) == ([0, 20, 40], [0])


def test_camera_gate_is_not_polled_for_a_minute_after_passing_it(car):
    gate = ScriptedGate(car, camera=True)
    gate.knows_car = False
    car.start()
    car.drive(-40, *[30] * 7)
    assert gate.sold_s == [0, 80]


def test_car_that_entered_a_car_park_polls_a_nearby_toll_gate_only_after_a_new_position(car):
    ScriptedCarPark(car, camera=True)
    gate = ScriptedGate(car, camera=True, at_m=200)
    car.start()
    car.drive(-70, every_s=50)
    car.drive(150)
    assert gate.asked_s == [50]


def test_parked_car_does_not_poll_its_car_parks_cameras_after_a_restart(car):
    square = ScriptedCarPark(car, camera=True, exit_m=50)
    car.start()
    car.drive(-20)
    car.start()
    car.drive(-20, 40)
    assert square.openings == ["entry"]


# By the position.


@pytest.mark.parametrize(
    ("at_m", "motion", "sold_s"),
    [
        (-9, {"heading": 150}, [0]),
        (-9, {"heading": 151}, []),
        (-9, {"heading": None}, []),
        (-9, {"speed_kmh": 4}, []),
        (-11, {}, [24]),
        (-26, {}, []),
    ],
)
def test_car_pays_only_when_stopped_facing_the_barrier_and_waits_first_if_further_back(
    car, at_m, motion, sold_s
):
    gate = ScriptedGate(car)
    car.start()
    car.report(at_m, **motion)
    car.wait(28)
    assert gate.sold_s == sold_s


@pytest.mark.parametrize(("plate", "sold_s"), [("M-A 1", [0]), ("", [24])])
def test_car_with_a_plate_pays_at_once_at_a_plate_reading_gate_that_runs_older_software(
    car, plate, sold_s
):
    gate = ScriptedGate(car, reads_plates=True)
    gate.knows_car = True
    car.start(plate=plate)
    car.stand(-20, 25)
    assert gate.sold_s == sold_s


def test_long_waiting_car_pays_as_soon_as_the_gate_comes_online(car):
    car.start()
    car.stand(-2)
    car.wait(400)
    car.stand(-2)
    gate = ScriptedGate(car)
    car.wait(5)
    assert gate.sold_s == [415]


@pytest.mark.parametrize("at_m", [0, 1_000])
def test_car_pays_at_either_lane_of_a_two_lane_gate(car, at_m):
    lanes = [barriers(False, 90, gate=each)["barriers"][0] for each in (0, 1_000)]
    gate = ScriptedGate(car, barriers=lanes)
    car.start()
    car.stand(at_m - 2, 35)
    car.drive(at_m + 30)
    car.stand(at_m - 2)
    assert gate.sold_s == [0, 30, 45]


@pytest.mark.parametrize(
    ("at_m", "speed_kmh", "sold_s"), [(24, 9, [0]), (26, 9, [0, 10]), (26, 0, [0]), (-26, 9, [0])]
)
def test_crossing_ends_once_the_car_drives_25_m_past_the_gate(car, at_m, speed_kmh, sold_s):
    gate = ScriptedGate(car)
    car.start()
    car.stand(-2)
    car.report(at_m, speed_kmh=speed_kmh)
    car.wait(5)
    car.stand(-2)
    assert gate.sold_s == sold_s


@pytest.mark.parametrize(("after_s", "tolls"), [(300, 1), (301, 2)])
def test_toll_paid_through_the_api_prevents_an_automatic_one_for_five_minutes(car, after_s, tolls):
    gate = ScriptedGate(car)
    car.start()
    car.do(car.agent.places.gate(gate.entry).pay(CarDetails()))
    car.wait(after_s)
    car.stand(-2)
    assert len(gate.sales) == tolls


@pytest.mark.parametrize(
    ("seller", "camera", "asked_s", "sales"),
    [
        (ScriptedGate, False, [0, 30, 60], 2),
        (ScriptedGate, True, [0, 20, 40, 60], 1),
        (ScriptedCarPark, False, [0, 24, 45], 1),
    ],
)
def test_car_still_standing_at_the_barrier_requests_another_opening(
    car, seller, camera, asked_s, sales
):
    barrier = seller(car, camera=camera)
    car.start()
    car.stand(-2, 65)
    assert (barrier.asked_s, len(barrier.sales)) == (asked_s, sales)
    assert (car.told("to open again"), car.told("opening: call the staff")) == (
        not camera,
        sales - 1,
    )


@pytest.mark.parametrize(("at_m", "sold_s"), [(9, [0, 39]), (11, [0])])
def test_car_that_only_moves_up_in_the_queue_waits_before_paying_the_toll_again(car, at_m, sold_s):
    gate = ScriptedGate(car)
    car.start()
    car.stand(-9, 15)
    car.drive(-2, every_s=5)
    car.stand(at_m, 25)
    assert gate.sold_s == sold_s


@pytest.mark.parametrize(
    ("at_m", "repeats", "reads_plates", "tolls"),
    [(-5, 0, 0, 1), (-7, 0, 0, 2), (-12, 0, 0, 2), (-14, 0, 0, 1), (-7, 1, 0, 1), (-7, 0, 1, 1)],
)
def test_car_with_no_new_position_pays_the_toll_again_only_if_it_was_second_in_the_queue(
    car, at_m, repeats, reads_plates, tolls
):
    gate = ScriptedGate(car, reads_plates=reads_plates)
    car.start()
    car.signals.repeats_position, car.signals.fresh_s = repeats, 90
    car.report(at_m)
    car.wait(60)
    assert len(gate.sales) == tolls


@pytest.mark.parametrize(
    ("reads_plates", "empty_s", "then_m", "tolls"),
    [(0, 55, -20, 1), (0, 60, -11, 0), (0, 60, -9, 1), (1, 60, -20, 1)],
)
def test_car_parked_near_a_gate_pays_only_once_it_moves_closer_or_the_gate_reads_plates(
    car, reads_plates, empty_s, then_m, tolls
):
    gate = ScriptedGate(car, reads_plates=reads_plates)
    gate.refusal = EMPTY
    car.start()
    car.stand(-20, empty_s)
    gate.refusal = None
    car.stand(then_m, 15)
    assert (len(gate.sales), car.told("If the car")) == (tolls, 0)


@pytest.mark.parametrize(
    ("at_m", "moves", "insists"), [(-2, 0, False), (298, 0, True), (298, 1, False)]
)
def test_car_asks_for_an_opening_without_its_plate_only_if_it_is_stuck_at_an_exit(
    car, at_m, moves, insists
):
    square = ScriptedCarPark(car, camera=True)
    car.start()
    car.stand(-2)
    car.stand(at_m)
    car.drive(*[at_m] * moves)
    square.refusal = Cause.IN_USE
    car.stand(at_m, 80)
    assert (square.requests[-1].car.plate_checksum is None, car.trouble) == (insists, None)


@pytest.mark.parametrize("obstacle", [None, "cable", "empty lane"])
@pytest.mark.parametrize("camera", [True, False])
def test_car_opens_the_exit_even_of_a_no_longer_approved_car_park_unless_parked_beside_it(
    car, obstacle, camera
):
    square = ScriptedCarPark(car, camera=camera)
    car.start()
    car.say(plugged=obstacle == "cable")
    car.stand(-2)
    car.start(sellers=())
    car.say(plugged=obstacle == "cable")
    square.refusal = EMPTY
    car.stand(280, 10 if obstacle else 5)
    square.refusal = None
    car.stand(280, 10)
    assert square.openings == (["entry"] if obstacle else ["entry", "exit"])


@pytest.mark.parametrize(("to_m", "is_seen_out"), [(330, True), (200, False)])
def test_car_counts_as_having_left_once_it_drives_past_the_exit(car, to_m, is_seen_out):
    square = ScriptedCarPark(car)
    car.start()
    car.stand(-2)
    car.stand(298)
    car.drive(to_m, 30)
    assert car.agent.places.car_park(square.entry).is_seen_out is is_seen_out


def test_car_facing_both_entry_and_exit_opens_only_the_right_one(car):
    square = ScriptedCarPark(car, heading=None, exit_m=5)
    car.start()
    car.stand(-2, 15)
    assert square.openings == ["entry"]
    car.drive(200)
    car.stand(3, 15)
    assert square.openings == ["entry", "exit"]
