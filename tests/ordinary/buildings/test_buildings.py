"""Generated buildings, and the judge that reads their currents."""

from dataclasses import replace

import pytest

from tangleway.runtime import MemoryJournal
from tests.ordinary.buildings.judge import Verdict
from tests.ordinary.buildings.plan import generated_plan
from tests.ordinary.buildings.stage import play
from tests.support.shares import slow_after

pytestmark = pytest.mark.heavy


@pytest.mark.seeds(*slow_after(3, [5, 8, 16, 200087, 200148, 200000, 200051, 200168, 98, 26]))
def test_a_generated_building_meets_all_conditions(seed):
    plan = generated_plan(seed)
    verdict = Verdict(plan, play(plan))
    assert verdict.misses == [], verdict


@pytest.mark.parametrize("seed", slow_after(1, [2233, 2194]))
def test_a_single_phase_car_under_a_large_roof_loses_nothing_once_the_direction_is_known(seed):
    plan, journal = generated_plan(seed), MemoryJournal()
    play(plan, journal)
    verdict = Verdict(plan, play(plan, journal))
    assert verdict.misses == []
    assert verdict.got_as > 0.97 * verdict.best_as


def test_the_judge_notices_each_planted_error():
    plan = generated_plan(1)
    record = play(plan)

    def scaled(rows, factor):
        return [[each * factor(at_s) for each in row] for at_s, row in enumerate(rows)]

    def misses(**changes):
        return Verdict(plan, replace(record, **changes)).misses

    def more(rows):
        return [[each + plan.fuse_a for each in row] for row in rows]

    assert misses() == []
    assert misses(grid=more(record.grid), wires=more(record.wires)) == ["overload"]
    assert misses(cars=scaled(record.cars, lambda at_s: at_s % 60 > 0)) == ["pauses"]
    assert misses(cars=scaled(record.cars, lambda _: 0.5)) == ["energy"]
    assert misses(alerts=[(600, "building meter")]) == ["alert"]
