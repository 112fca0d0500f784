"""A barrier stays shut, because another car has used its opening or the agent was down."""

import pytest

from tests.cars.road import AT_M, trip
from tests.ordinary.days.drivers import Car
from tests.ordinary.days.plan import CarPlan
from tests.visits.virtual_time import wait


@trip
async def test_an_exit_that_was_empty_at_first_is_asked_for_a_second_opening(road):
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
async def test_a_car_that_is_left_behind_with_a_wrong_heading_is_told(road, behind_m, lines):
    await road.toll_gate(has_camera=False)
    anna = await road.car()
    await anna.pass_barrier("bridge", behind_m=behind_m)
    await wait(100)
    assert ["no camera" in each for each in anna.lines[1:]] == [True] * lines


@trip
@pytest.mark.parametrize("source", ["program", "teslamate"])
@pytest.mark.parametrize(("down_s", "lines"), [(5, 0), (50, 1)])
async def test_a_restart_is_named_if_the_car_has_come_meanwhile(road, source, down_s, lines):
    await road.toll_gate()
    anna = await Car.on(road, CarPlan(source=source))
    await anna.drive_to(AT_M["bridge"] - 100)
    road.beside(anna.restart(after_s=down_s))
    await anna.through("bridge")
    await anna.drive_to(500)
    assert sum("was not running" in each for each in anna.lines) == lines
