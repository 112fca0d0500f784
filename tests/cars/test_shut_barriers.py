"""A barrier stays shut, because another car has used its opening or the agent was down."""

import pytest

from tests.cars.road import AT_M, TOLL, trip
from tests.ordinary.days.drivers import Car
from tests.ordinary.days.plan import CarPlan
from tests.visits.virtual_time import wait


@pytest.mark.heavy
@trip
async def test_car_can_exit_after_another_car_used_the_opening_it_paid_for(road):
    await road.car_park(has_camera=False)
    anna, lane = await road.car(), road.lanes["exit"]
    await anna.pass_barrier("entry")
    await anna.drive_to(AT_M["exit"] - 9)
    await wait(3)
    lane.show("F-RE 1234")
    await anna.until(lambda: lane.openings)
    lane.show(None)
    lane.open_until_s = 0
    await anna.pass_barrier("exit", within_s=25)


@trip
@pytest.mark.parametrize(("behind_m", "lines"), [(-2, 1), (15, 0)])
async def test_driver_is_notified_if_the_car_is_still_before_the_barrier_after_paying(
    road, behind_m, lines
):
    await road.toll_gate(has_camera=False)
    anna = await road.car()
    await anna.pass_barrier("bridge", behind_m=behind_m)
    await wait(100)
    assert ["no camera" in each for each in anna.lines[1:]] == [True] * lines


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("source", ["program", "teslamate"])
@pytest.mark.parametrize(("down_s", "lines"), [(5, 0), (50, 1)])
async def test_car_that_reached_the_gate_while_its_agent_was_down_reports_the_downtime(
    road, source, down_s, lines
):
    await road.toll_gate()
    anna = await Car.on(road, CarPlan(source=source))
    await anna.drive_to(AT_M["bridge"] - 100)
    road.beside(anna.restart(after_s=down_s))
    await anna.through("bridge")
    await anna.drive_to(500)
    assert sum("was not running" in each for each in anna.lines) == lines


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("down_s", [25, 45, 70])
async def test_owner_is_told_at_the_first_position_if_the_agent_was_down_at_a_blind_entry(
    road, down_s
):
    await road.car_park(has_camera=False)
    plan = CarPlan(source="tracker", moving_s=10, parked_s=60, has_heading=False)
    anna = await Car.on(road, plan)
    await anna.drive_to(AT_M["entry"] - 100)
    restart = road.beside(anna.restart(after_s=down_s))
    await anna.drive_to(AT_M["entry"] - 4)
    await restart

    await wait(72)

    assert sum("pay by phone" in each and "was not running" in each for each in anna.lines) == 1


@pytest.mark.heavy
@trip
@pytest.mark.parametrize("ahead_s", [[9, 28], [12, 15, 18]])
async def test_car_far_back_in_a_queue_passes_within_30_s_for_at_most_two_tolls(road, ahead_s):
    await road.toll_gate(has_camera=False)
    anna = await Car.on(road, CarPlan(ahead={"bridge": ahead_s}))
    await anna.through("bridge")
    assert anna.waits_s["bridge"] <= 30
    assert anna.spent <= 2 * TOLL


@pytest.mark.heavy
@trip
async def test_car_queueing_behind_two_others_at_the_exit_waits_at_most_30_s(road):
    await road.car_park(has_camera=False)
    anna = await Car.on(road, CarPlan(source="teslamate", delay_s=1, ahead={"exit": [13, 23]}))
    await anna.through("entry")
    await anna.through("exit")
    assert anna.waits_s["exit"] <= 30


@pytest.mark.heavy
@trip
async def test_car_stopping_just_past_a_gate_is_not_advised_to_call_staff(road):
    await road.toll_gate(has_camera=False)
    anna = await road.car()
    await anna.pass_barrier("bridge", behind_m=8)
    await wait(100)
    assert anna.lines == ["Paid 2.50 tokens for the toll at bridge."]


@pytest.mark.heavy
@trip
@pytest.mark.parametrize(
    ("has_paid", "stops_m", "words"),
    [
        (False, AT_M["exit"] - 2, "has no parking session there"),
        (True, 1_400, "has not ended at its exit"),
    ],
)
async def test_passing_a_barrier_opened_for_another_car_is_explained_to_the_driver(
    road, has_paid, stops_m, words
):
    await road.car_park(has_camera=False)
    anna = await road.car()
    if has_paid:
        await anna.pass_barrier("entry")
    await anna.drive_to(stops_m)
    await wait(40)
    assert ["no camera" in each for each in anna.lines if words in each] == [True]
