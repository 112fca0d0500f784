"""Where a car is in relation to a barrier, and what it makes of that barrier's refusals."""

import pytest

from ledger_core import RefusedError
from tangleway.basics.locations import BarrierLocation
from tangleway.negotiation import Cause, Explanation
from tangleway.runtime.clock import ManualClock
from vehicle_agent.drivers import CarSignals
from vehicle_agent.real.barrier_geometry import BarrierGeometry
from vehicle_agent.real.queueing import BarrierTurn

TO_THE_EAST = BarrierLocation(kind="gate", location=(0, 0), heading=90)


def report(signals, east_m, *, speed_kmh=0, heading=90):
    signals.report_motion((0, east_m / 111_195), speed_kmh=speed_kmh, heading=heading)


@pytest.mark.parametrize(
    ("east_m", "motion", "age_s", "holds"),
    [
        (-24, {"heading": 150}, 0, "faces is_in_reach may_wait_at"),
        (-24, {"heading": 29}, 0, "is_in_reach may_wait_at"),
        (9, {}, 0, "faces is_in_reach may_wait_at"),
        (11, {}, 0, "faces is_beyond is_in_reach"),
        (-5, {"heading": 270}, 0, "is_in_reach"),
        (-26, {}, 100, "is_in_reach"),
        (-61, {}, 100, ""),
        (-209, {"speed_kmh": 50}, 10, "is_in_reach"),
        (-211, {"speed_kmh": 50}, 10, ""),
        (-1_059, {"speed_kmh": 50}, 100, "is_in_reach may_wait_at"),
        (1_061, {"speed_kmh": 50}, 100, "is_beyond"),
    ],
)
async def test_barrier_proximity_accounts_for_heading_speed_and_age_of_the_position(
    east_m, motion, age_s, holds
):
    car = BarrierGeometry(signals := CarSignals(clock := ManualClock()))
    report(signals, east_m, **motion)
    await clock.advance(age_s)
    questions = (car.faces, car.is_beyond, car.is_in_reach, car.may_wait_at)
    assert [each.__name__ for each in questions if each(TO_THE_EAST)] == holds.split()


@pytest.mark.parametrize(
    ("cause", "has_stay", "after_s", "then"),
    [
        (Cause.IN_USE, False, 39, (7, False, False, 0.25)),
        (Cause.IN_USE, False, 59, (7, False, True, 0.25)),
        (Cause.IN_USE, False, 60, (None, False, True, 0.25)),
        (Cause.NO_CAR_AT_BARRIER, False, 59, (7, False, True, 0.25)),
        (Cause.NO_CAR_AT_BARRIER, False, 60, (7, True, True, 5)),
        (Cause.NO_CAR_AT_BARRIER, True, 10, (7, True, False, 5)),
        (Cause.FULL, False, 60, (7, False, True, None)),
    ],
)
async def test_long_refused_car_retries_more_slowly_or_without_its_plate_until_it_moves(
    cause, has_stay, after_s, then
):
    signals, error = CarSignals(clock := ManualClock()), RefusedError(Explanation("no", cause))
    report(signals, -9)
    turn = BarrierTurn(7, signals, clock, has_stay=has_stay)
    turn.pause_after(error)
    await clock.advance(after_s)
    pause_s = turn.pause_after(error)
    assert (turn.details().plate_checksum, turn.is_elsewhere, turn.is_long, pause_s) == then
    report(signals, -2, speed_kmh=7)
    assert (turn.details().plate_checksum, turn.is_elsewhere) == (7, False)


@pytest.mark.parametrize(("gap_s", "reach_m"), [(15, 0), (60, 150)])
async def test_car_that_rarely_reports_its_position_is_assumed_to_drive_on_when_a_barrier_opens(
    gap_s, reach_m
):
    report(signals := CarSignals(clock := ManualClock()), -2)
    await clock.advance(gap_s)
    report(signals, -2)
    signals.expect_move()
    await clock.advance(10)
    assert signals.unseen_m == reach_m


@pytest.mark.parametrize(("back_m", "faces"), [(3, True), (11, False)])
async def test_small_backward_gps_error_does_not_reverse_the_cars_heading(back_m, faces):
    report(signals := CarSignals(clock := ManualClock()), -9)
    await clock.advance(5)
    report(signals, -9 - back_m, speed_kmh=7, heading=None)
    assert BarrierGeometry(signals).faces(TO_THE_EAST) is faces
