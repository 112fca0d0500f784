"""Sites behind a building's meter: cases from the field, and generated sites with all limits."""

from itertools import groupby, pairwise
from unittest.mock import patch

import pytest

from tests.ordinary.buildings.meter_setup import ALERTS, KILOWATTS, MeterSetup
from tests.ordinary.pins import plan_of
from tests.ordinary.sites.judge import Failure, failures, outcome
from tests.ordinary.sites.plan import AMPERE_W, Device, Plan, Stay
from tests.ordinary.sites.record import Record, Trace
from tests.ordinary.sites.supply_judge import _behind_wrong_meter, _overloads_of_limits, judged
from tests.ordinary.sites.supply_plan import (
    ONE_PHASE,
    ONE_PHASE_CARS,
    Building,
    Operator,
    Period,
    Supply,
    supplied,
)
from tests.ordinary.sites.supply_stage import SuppliedStage, grid_a, play
from tests.support.shares import slow_after

pytestmark = pytest.mark.heavy

FUSE_A = 25


@pytest.mark.seeds(*slow_after(1, [0, 4, 5, 9, 18, 40, 122322968]))
def test_generated_site_with_all_kinds_of_power_limits_recovers_from_its_faults(seed):
    plan = plan_of("sites_with_limits", seed)
    assert judged(plan, play(plan), failures) == []


@pytest.mark.parametrize(("second", "overloaded"), [("STR", []), ("RST", ["L1"])])
def test_overload_check_flags_two_single_phase_cars_only_if_they_share_a_phase(second, overloaded):
    kinds, rotations = dict.fromkeys((1, 2), ONE_PHASE), {1: "RST", 2: second}
    supply = Supply(FUSE_A, building=Building(5), kinds=kinds, rotations=rotations)
    plan = supplied(Plan("ocpp16", 16, 20, {1: Device(), 2: Device()}), supply)
    record = Record(traces={outlet: Trace((0, 16 * AMPERE_W / 3)) for outlet in (1, 2)})
    assert [each.detail[:2] for each in _overloads_of_limits(plan, record)] == overloaded


def test_checker_accepts_no_overload_from_a_misconfigured_meter_and_requires_its_alert():
    supply = Supply(FUSE_A, building=Building(5, setup=MeterSetup(mistake=KILOWATTS)))
    plan = supplied(Plan("ocpp16", 16, 20, {1: Device()}), supply)
    record = Record(traces={1: Trace((0, 16 * AMPERE_W))})
    alert, overload = Failure("alert", 0, ALERTS[KILOWATTS]), Failure("overload", 0, "L1: 33 A")
    cases = ([alert], [alert, overload], [], [alert, overload._replace(detail="the operator: 9 A")])
    outcomes = [outcome(_behind_wrong_meter(plan, record, found)) for found in cases]
    assert outcomes == ["right", "wrong", "wrong", "wrong"]


class Seen:
    """What a site's cables, fuse and staff have seen. A car comes each minute, and stays."""

    def __init__(self, driver, cars, *, for_s=420, outlet_a=16, fuse_a=FUSE_A, **keys):
        stays = [Stay(number + 1, number * 60) for number in range(cars)]
        devices, story_s = {each.outlet: Device() for each in stays}, stays[-1].comes_s
        times = {"story_s": story_s, "heals_s": for_s - story_s}
        supply = Supply(fuse_a, **{"poll_s": 1} | keys)
        plan = supplied(Plan(driver, outlet_a, fuse_a, devices, stays, **times), supply)
        with patch.object(SuppliedStage, "_try_outlets", autospec=True):  # No further cars.
            record = play(plan)

        traces = record.traces
        self.alerts = record.other_alerts
        self.pauses = sum(
            before > 0 == after
            for trace in traces.values()
            for before, after in pairwise(trace.powers_w(0, for_s - 1))
        )
        self.last_a = sum(
            supply.current_a(outlet, trace.between_wh(for_s - 120, for_s) * 30)
            for outlet, trace in traces.items()
        )
        if supply.building:
            is_over = [max(grid_a(supply, traces, it + 0.5)) > 1.1 * fuse_a for it in range(for_s)]
            self.overloads_s = [len(list(run)) for over, run in groupby(is_over) if over]


HOB = [Period(at_s, 20, 17) for at_s in range(60, 420, 60)]

HEALTHY = {
    "KEBA": (8, 1, "keba", 1, {"building": Building(15, every_s=1), "poll_s": 0.25}),
    "OCPP": (8, 1, "ocpp16", 1, {"building": Building(15, every_s=1), "poll_s": 0.25}),
    "a lag of 60 s": (14, 2, "ocpp201", 2, {"building": Building(8, lag_s=60), "for_s": 600}),
    "a value each minute": (14, 2, "ocpp16", 2, {"building": Building(8, every_s=60)}),
    "a cycling load": (0, 3, "alfen", 1, {"building": Building(4, HOB)}),
    "enough power": (15, 0, "ocpp16", 1, {"building": Building(5), "fuse_a": 40, "for_s": 180}),
    "a single-phase car": (
        *(19, 1, "ocpp16", 1),
        {"building": Building(3, by_phase=True), "kinds": {1: ONE_PHASE_CARS}, "outlet_a": 32},
    ),
}
"""The least current in the end, the most pauses, the driver, the cars, and the site."""


@pytest.mark.parametrize("name", slow_after(3, HEALTHY))
def test_cars_use_the_buildings_spare_power_with_few_pauses_and_no_alerts(name):
    least_a, most_pauses, driver, cars, keys = HEALTHY[name]
    seen = Seen(driver, cars, **keys)
    assert seen.last_a >= least_a
    assert seen.pauses <= most_pauses
    assert sum(seen.overloads_s) <= 90
    assert not seen.alerts


@pytest.mark.parametrize(
    ("driver", "cars", "building", "words"),
    [
        ("ocpp16", 2, Building(12, frozen_s=0), "repeats an old value, so the outlets get no"),
        pytest.param(
            "ocpp16",
            2,
            Building(12, sign=-1),
            "falls when cars start",
            marks=pytest.mark.alerts("building-meter-wrong"),
        ),
        pytest.param(
            "alfen",
            1,
            Building(5, silence=Period(60, 9_999)),
            "sends nothing",
            marks=pytest.mark.alerts("building-meter-silent"),
        ),
    ],
    ids=["frozen", "reversed", "silent"],
)
def test_faulty_building_meter_raises_an_alert_and_causes_no_overload(
    driver, cars, building, words
):
    seen = Seen(driver, cars, building=building)
    assert seen.overloads_s == []
    [alert] = seen.alerts
    assert alert.startswith("building meter: ")
    assert words in alert


@pytest.mark.alerts("grid-operator-fault")
def test_alert_is_raised_if_the_grid_operator_has_never_answered():
    operator = Operator(Period(0, 1), silence=Period(-1e6, 1e9))
    [alert] = Seen("ocpp16", 1, operator=operator, for_s=180, poll_s=5).alerts
    assert alert.startswith("grid operator: it does not answer, so the outlets get at most 4.1 kW")
