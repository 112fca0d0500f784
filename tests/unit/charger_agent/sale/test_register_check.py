"""A register that disagrees with its power raises an alert, and a slow meter does not."""

import random

import pytest

from charger_agent.sale.register_check import RegisterCheck


def alerts(check, powers_w, *, factor=1.0, reads_s=10, lag_s=0, from_s=0):
    """Return the alert after each value of a meter; `powers_w` has one power for each 10 s."""
    found, shown_wh = [], 0.0
    for index in range(len(powers_w)):
        read = index - index % (reads_s // 10)
        register_wh = factor * sum(powers_w[:read]) / 360
        power_w = powers_w[max(0, read - lag_s // 10)]
        check.add(register_wh - shown_wh, power_w, at_s=from_s + 10 * index)
        shown_wh = register_wh
        found.append(check.alert)
    return found


@pytest.mark.parametrize("factor", [0.5, 0.7, 1.4, 2])
def test_miscalibrated_meter_raises_an_alert_that_a_correct_charge_clears(factor):
    check = RegisterCheck()
    assert "bills may be wrong" in alerts(check, [5_500] * 120, factor=factor)[-1].cause
    assert alerts(check, [5_500] * 120, from_s=2_000)[-1] is None


@pytest.mark.parametrize("reads_s", [10, 60])
def test_alert_lasts_as_long_as_its_cause_and_ends_within_ten_minutes_of_charging(reads_s):
    check = RegisterCheck()
    assert all(alerts(check, [5_500] * 360, factor=0.7, reads_s=reads_s)[120:])
    assert alerts(check, [5_500] * 60, reads_s=reads_s, from_s=3_600)[-1] is None


def test_register_that_catches_up_once_raises_no_alert():
    check = RegisterCheck()
    for index in range(120):
        check.add(500 if index == 1 else 5_500 / 360, 5_500, at_s=10 * index)
        assert check.alert is None


def test_a_slow_and_late_meter_raises_no_alert_while_the_power_changes():
    chance = random.Random(1)
    for _ in range(30):
        steps_w = chance.choices((0, 4_140, 6_900, 22_000), k=12)
        powers_w = [each for each in steps_w for _ in range(chance.randint(6, 20))]
        flaws = {"reads_s": chance.choice((10, 30, 60)), "lag_s": chance.choice((0, 30))}
        assert not any(alerts(RegisterCheck(), powers_w, factor=1.05, **flaws)), (powers_w, flaws)
