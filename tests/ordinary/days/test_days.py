"""A few fixed days work, and their judge notices planted errors."""

from dataclasses import replace

import pytest

from tests.ordinary.days.judge import Bill, Outcome, visits
from tests.ordinary.days.plan import CarPlan, Day, generated_day
from tests.ordinary.days.stage import play

BILLS = [Bill("bridge", 2.5), Bill("square", 2), Bill("mill", 0.8, 2, 2_000)]
WAITS_S = {"bridge": 1, "entry": 1, "exit": 1}
GOOD = Outcome(
    plan=CarPlan(),
    waits_s=WAITS_S,
    passed_s={"bridge": 50, "entry": 100, "exit": 3_700},
    plugged_s=200,
    percent=80,
    got_wh=2_000,
    is_asleep=False,
    spent=100,
    bills=BILLS,
    lines=[],
)


def failed(**planted):
    return [it for it in visits(Day(cars=[GOOD.plan]), [replace(GOOD, **planted)]) if it.fault]


@pytest.mark.parametrize(
    ("planted", "faults"),
    [
        ({}, []),
        ({"percent": 78}, ["short"]),
        ({"waits_s": WAITS_S | {"exit": 31, "bridge": 120}}, ["shut", "late"]),
        ({"bills": BILLS[1:]}, ["unpaid"]),
        ({"bills": [*BILLS, Bill("bridge", 2.5), Bill("square", 0.2)]}, ["overpaid"] * 2),
        ({"bills": [*BILLS, Bill("mill", 0.5, 2)]}, ["overpaid"]),
        ({"bills": [*BILLS, Bill("mill", 0.16, 1, 400)]}, []),
        ({"bills": [*BILLS, Bill("mill", 0.2, 1, 500)]}, ["paid for a stranger"]),
    ],
)
def test_a_planted_error_is_found(planted, faults):
    assert [each.fault for each in failed(**planted)] == faults


@pytest.mark.parametrize(
    ("line", "is_true"),
    [((600, "asleep"), True), ((100, "asleep"), False), ((600, "limit"), False)],
)
def test_a_true_line_names_the_cause_during_the_visit(line, is_true):
    (visit,) = failed(percent=50, is_asleep=True, lines=[line])
    assert visit.is_told is is_true


@pytest.mark.heavy
@pytest.mark.parametrize("seed", [1, 2, 4, 5, 16])
def test_all_visits_of_a_day_work(seed):
    day = generated_day(seed)
    assert [each for each in visits(day, play(day)) if each.fault] == []
