"""The judge notices errors that are planted in an evening."""

import pytest

from tests.cars.road import TOLL
from tests.ordinary.days.judge import Evening, Outcome, visits
from tests.ordinary.days.plan import CarPlan, Day, MotorwayPlan

RIGHT = {"gantry_paid": TOLL, "is_listed": False, "gate_paid": TOLL, "gate_wait_s": 2}


def judged(aside_m=0, lines=(), **planted):
    plan = CarPlan(motorway=MotorwayPlan(aside_m=aside_m))
    nothing = dict.fromkeys(("plugged_s", "got_wh", "is_asleep", "spent"), 0)
    car = Outcome(plan=plan, waits_s={}, passed_s={}, percent=80, bills=[], lines=[], **nothing)
    car.stops_s = [870]
    car.evening = Evening(was_agent_down=False, gate_passed_s=1_000, lines=lines, **RIGHT | planted)
    return visits(Day(cars=[plan]), [car])[-2:]


@pytest.mark.parametrize(
    ("aside_m", "planted", "faults"),
    [
        (0, {}, ["", ""]),
        (0, {"gantry_paid": 2 * TOLL}, ["overpaid", ""]),
        (0, {"gantry_paid": 0, "is_listed": True}, ["unpaid", ""]),
        (0, {"is_listed": True}, ["wrong list", ""]),
        (100, {}, ["overpaid", ""]),
        (0, {"gate_wait_s": 120}, ["", "shut"]),
        (0, {"gate_paid": 0}, ["", "unpaid"]),
        (0, {"gate_paid": 2 * TOLL}, ["", "overpaid"]),
    ],
)
def test_checker_detects_injected_errors_at_toll_gantry_and_toll_gate(aside_m, planted, faults):
    assert [each.fault for each in judged(aside_m, **planted)] == faults


@pytest.mark.parametrize(
    ("at_s", "seller", "is_reported"),
    [(950, "bridge", True), (700, "bridge", False), (950, "ring", False)],
)
def test_checker_counts_a_gate_failure_as_reported_only_if_logged_for_that_gate_and_time(
    at_s, seller, is_reported
):
    _, toll = judged(gate_wait_s=120, lines=[(at_s, f"{seller}: the agent was not running")])
    assert toll.is_reported is is_reported
