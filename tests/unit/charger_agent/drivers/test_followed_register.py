"""A register's rises are counted once, whatever wrong values lie between them."""

import random

import pytest

from charger_agent.drivers.followed_register import FollowedRegister

WH_PER_VALUE = 20


def counted_wh(values_wh, *, late_s=0.0):
    register = FollowedRegister(power_w_max=11_000, late_s=late_s)
    return sum(register.rise_wh(each, at_s=10 * index) for index, each in enumerate(values_wh))


@pytest.mark.parametrize("late_s", [0, 65])
def test_temporarily_wrong_register_values_neither_add_nor_lose_energy(late_s):
    chance = random.Random(1)
    for _ in range(300):
        values_wh = [500_000 + WH_PER_VALUE * index for index in range(60)]
        for first in (chance.randint(1, 15), chance.randint(25, 40)):
            error_wh = chance.choice((-1, 1)) * chance.choice((30, 90, 2_000, 80_000))
            for index in range(first, first + chance.randint(1, 5)):
                values_wh[index] += error_wh
        assert counted_wh(values_wh, late_s=late_s) == 59 * WH_PER_VALUE, values_wh


def test_a_register_that_restarts_for_each_car_is_added_up():
    assert counted_wh([0, 30, 60, 0, 30, 55, 0, 0, 25]) == 140


def test_jump_after_a_meter_replacement_is_not_counted_as_energy():
    assert counted_wh([900, 920, 70_000, 70_030]) == 50


def test_values_queued_during_an_outage_are_counted_although_they_arrive_at_once():
    register = FollowedRegister(power_w_max=11_000, late_s=65)
    register.rise_wh(0, at_s=0)
    assert sum(register.rise_wh(wh, at_s=3_600 + wh / 1_000) for wh in (3_000, 9_000)) == 9_000
