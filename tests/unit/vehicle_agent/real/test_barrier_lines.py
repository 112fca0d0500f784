"""What an owner reads if a barrier stays shut or opens late, and when nothing is said."""

import pytest

from tangleway.negotiation import CarDetails, Cause
from tests.unit.vehicle_agent.real.scripted_sellers import (
    SILENT,
    ScriptedCarPark,
    ScriptedGate,
    east,
)


@pytest.mark.parametrize(
    ("refusal", "camera", "after_s", "reported", "trouble"),
    [
        (Cause.IN_USE, True, 40, "has not read the car's plate", "queue"),
        (Cause.IN_USE, False, 40, Cause.IN_USE, "queue"),
        (Cause.NO_CAR_AT_BARRIER, True, 20, Cause.NO_CAR_AT_BARRIER, "queue"),
        (Cause.OUT_OF_ORDER, False, 0, Cause.OUT_OF_ORDER, "barrier"),
        (SILENT, False, 0, "does not answer", "offline"),
    ],
)
def test_owner_is_told_of_a_barrier_fault_at_once_but_of_a_queue_only_after_a_delay(
    car, refusal, camera, after_s, reported, trouble
):
    ScriptedGate(car, camera=camera).refusal = refusal
    car.start()
    car.stand(-2, after_s - 5)
    assert car.has_reported()
    car.stand(-2, 5 if after_s else 80)
    assert (car.has_reported(reported), car.trouble) == (True, trouble)
    car.drive(-100)
    assert car.trouble is None


@pytest.mark.parametrize(
    ("camera", "refusal", "reported"),
    [
        (False, SILENT, "does not answer"),
        (False, Cause.FULL, "another car"),
        (True, Cause.FULL, "full"),
    ],
)
def test_owner_sees_a_problem_while_a_paid_barrier_refuses_to_open_again(
    car, camera, refusal, reported
):
    square = ScriptedCarPark(car, camera=camera)
    car.start()
    car.stand(-2)
    square.refusal = refusal
    car.stand(-2, 80)
    assert car.has_reported("Parking", reported)
    square.refusal = None
    car.stand(-2, 10)
    assert car.trouble is None


@pytest.mark.parametrize(
    ("camera", "refusal", "settings", "reported"),
    [
        (False, None, {"plate": ""}, "it has no camera to ask, and the car's position is too old"),
        (True, None, {"plate": ""}, "file has no plate"),
        (True, Cause.IN_USE, {}, "has not read the car's plate"),
        (True, SILENT, {}, "does not answer"),
        (True, None, {"sellers": ()}, "it is not listed"),
    ],
)
def test_owner_gets_the_reason_if_positions_stop_before_an_unpaid_barrier(
    car, camera, refusal, settings, reported
):
    ScriptedGate(car, camera=camera).refusal = refusal
    car.start(**settings)
    car.drive(-70, every_s=70)
    assert car.has_reported()
    car.wait(10)
    assert car.has_reported(reported)


@pytest.mark.parametrize(
    ("at_m", "heading", "state", "lines"),
    [
        (-5, 209, "", 1),
        (-5, None, "", 1),
        (-5, 210, "", 0),
        (11, 180, "", 0),
        (-26, 90, "", 0),
        (-5, 180, "plugged", 0),
        (-5, 180, "parked", 0),
    ],
)
def test_owner_is_warned_if_the_car_stands_at_a_barrier_with_the_wrong_heading(
    car, at_m, heading, state, lines
):
    ScriptedGate(car)
    square = ScriptedCarPark(car, at_m=200)
    car.start()
    car.say(plugged=state == "plugged")
    if state == "parked":
        car.agent.places.car_park("hall")
        car.do(car.agent.places.car_park(square.entry).enter(CarDetails()))
    car.stand(at_m, 70, heading=heading)
    assert car.told("does not show it standing there") == lines


def test_moving_queue_produces_no_message(car):
    ScriptedGate(car)
    car.start()
    for at_m in (-24, -20, -16, -12):
        car.drive(at_m, every_s=1)
        car.stand(at_m, 20)
    assert car.has_reported()


@pytest.mark.parametrize(
    "why_not", [None, "camera", "cable", "behind", "far", "moves", "old", "next"]
)
def test_owner_is_warned_if_the_car_still_waits_75_s_after_an_opening(car, why_not):
    ScriptedGate(car, reads_plates=why_not == "camera")
    car.start()
    car.stand(-2)
    if why_not == "next":
        ScriptedGate(car, "ring", camera=True, at_m=40)
    at_m = {"behind": 11, "far": -26}.get(why_not, -2)
    car.report(at_m, speed_kmh=5, heading=180)
    car.say(plugged=why_not == "cable")
    car.stand(at_m, heading=180)
    car.wait(65)
    for lines in (0, why_not is None):
        if why_not != "old":
            car.report(at_m, speed_kmh=5 * (why_not == "moves"), heading=180)
        car.wait(1)
        assert car.told("still waits at bridge") == lines


@pytest.mark.parametrize(
    ("starts", "gap_s", "reads_plates", "reported"),
    [
        (1, None, False, []),
        (2, None, True, ["was not running"]),
        (2, 30, False, []),
        (1, 31, False, ["its position rarely"]),
        (1, 31, True, []),
    ],
)
def test_owner_is_told_if_a_restart_or_infrequent_positions_delayed_the_barriers_opening(
    car, starts, gap_s, reads_plates, reported
):
    ScriptedGate(car, reads_plates=reads_plates)
    for _ in range(starts):
        car.start()
    if gap_s:
        car.drive(-400, every_s=gap_s)
    car.stand(-2)
    assert car.has_reported("Paid", *reported)


def test_car_with_infrequent_positions_pays_once_and_is_assumed_to_have_passed(car):
    gate = ScriptedGate(car)
    car.start()
    car.signals.repeats_position, car.signals.fresh_s = False, 90
    for gate.refusal in (SILENT, None):
        car.report(-2)
        car.wait(45)
    assert car.has_reported("does not answer", "Paid", "rarely")
    assert car.signals.unseen_m > 0


@pytest.mark.parametrize(
    ("camera", "plate", "starts", "reported"),
    [
        (False, "", 1, "another car's opening."),
        (True, "", 1, "has no plate."),
        (True, "M-A 1", 2, "the car's plate, or the agent was not running."),
    ],
)
def test_car_at_an_exit_without_a_parking_session_warns_its_owner_and_requests_no_opening(
    car, camera, plate, starts, reported
):
    square = ScriptedCarPark(car, camera=camera)
    for _ in range(starts):
        car.start(plate=plate)
    car.stand(290)
    car.drive(298, every_s=5)
    car.stand(298, 15)
    assert car.has_reported()
    car.stand(298)
    assert (car.has_reported(reported), square.requests) == (True, [])


@pytest.mark.parametrize("why_not", ["cable", "unlisted", "stay", "entry", "moves", "turned"])
def test_no_warning_of_a_missing_parking_session_unless_the_car_waits_at_an_approved_exit(
    car, why_not
):
    square = ScriptedCarPark(car, exit_m=5 if why_not == "entry" else 300)
    car.start(**({"sellers": ()} if why_not == "unlisted" else {}))
    if why_not == "stay":
        car.stand(-2)
    square.refusal, at_m = Cause.FULL, 0 if why_not == "entry" else 298
    car.say(plugged=why_not == "cable")
    car.stand(at_m)
    car.report(at_m, speed_kmh=5 * (why_not == "moves"), heading=0 if why_not == "turned" else 90)
    car.wait(30)
    assert not car.told("has no parking session")


@pytest.mark.parametrize("stops_s", [0, 5])
def test_owner_is_notified_if_the_parking_session_did_not_end_at_the_exit(car, stops_s):
    ScriptedCarPark(car)
    car.start()
    car.stand(-2)
    car.stand(298, stops_s)
    car.drive(400, 600, 800, 1_000)
    assert car.told("has not ended at its exit") == (not stops_s)


@pytest.mark.parametrize(
    ("at_m", "state", "lines"),
    [
        (-2, "", 1),
        (298, "", 0),
        (-2, "parked", 0),
        (298, "parked", 1),
        *[(-2, each, 0) for each in ("first run", "unlisted", "slow", "cable", "heading")],
        (-2, "seen", 1),
    ],
)
def test_owner_is_warned_if_a_restart_finds_only_a_stale_position_at_a_barrier(
    car, at_m, state, lines
):
    ScriptedCarPark(car)
    if state != "first run":
        car.start()
    if state == "parked":
        car.stand(-2)
    car.start(**({"sellers": ()} if state == "unlisted" else {}))
    if state == "seen":
        car.report(at_m, heading=None)
    car.signals.location, car.signals.is_slow = east(at_m), state == "slow"
    car.signals.heading = 90 if state == "heading" else None
    car.say(plugged=state == "cable")
    car.wait(20)
    assert car.told("has not seen the car move") == lines
