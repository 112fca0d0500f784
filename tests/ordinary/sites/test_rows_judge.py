"""The judge of the staff's rows notices planted errors, and the generators draw both stacks."""

from collections import Counter

import pytest

from tests.ordinary.nights.plan import generated_night
from tests.ordinary.sites.plan import Device, Plan, Stay, Trouble, generated_plan
from tests.ordinary.sites.record import Record, Row, Trace, Visit
from tests.ordinary.sites.rows_judge import row_faults
from tests.ordinary.stacks import STACKS

WAITS, LEAVES = Stay(1, 0), Stay(2, 0, leaves_s=100)
RESTART, OUTAGE = Trouble("site restart", 1, 150, 20), Trouble("link down", 2, 80, 60)
FAULT, FROZEN = Trouble("fault", 1, 10, 20), Trouble("frozen meter", 1, 10, 20)
BILLS = "its meter has counted too much, so bills may be wrong"
REPLUG = "it may start only once for each cable, so plug the car in again"


def causes(outlet, row, troubles, *, at_s=400, site_alerts=(), driver="ocpp16"):
    """Return what the judge finds if staff once see a row. The first car never gets power."""
    devices = {1: Device(habits=("everest", "other make")), 2: Device()}
    plan = Plan(driver, 16, 20, devices, [WAITS, LEAVES], troubles)
    record = Record(
        traces={1: Trace(), 2: Trace((0, 11_040), (100, 0))},
        visits={each: Visit(0, has_paid=True) for each in plan.stays},
        shown={at_s: {1: Row(0, "waiting, for its turn"), 2: Row(0, "free, ")} | {outlet: row}},
        earlier_alerts={at_s: site_alerts},
        ends_s={1: [each.at_s for each in troubles]},
    )
    return [cause for cause, *_ in row_faults(plan, record)]


@pytest.mark.parametrize(
    ("outlet", "row", "troubles", "found"),
    [
        (2, Row(0, "free, "), [RESTART], []),
        (2, Row(12_000, "free, "), [], ["power without a car"]),
        (2, Row(0, "plugged, waiting for a badge"), [OUTAGE], ["not free"]),
        (2, Row(0, "resting, the sale is ending"), [], ["not free"]),
        (2, Row(0, "waiting, the cable must be plugged in again"), [], ["not free"]),
        (2, Row(0, "offline, "), [Trouble("link down", 2, 80, 600)], []),
        (2, Row(0, "free, ", "it does not answer"), [], ["false alert"]),
        (2, Row(0, "free, ", BILLS), [OUTAGE], ["false alert"]),
        (1, Row(0, "waiting, ", BILLS), [FROZEN], []),
        (1, Row(0, "plugged, waiting for a badge"), [RESTART], ["waiting car dropped"]),
        (1, Row(0, "waiting, ", REPLUG), [RESTART], ["waiting car dropped"]),
    ],
)
def test_checker_detects_injected_errors_in_outlet_rows_of_the_staff_view(
    outlet, row, troubles, found
):
    assert causes(outlet, row, troubles) == found


@pytest.mark.parametrize(
    ("trouble", "found"),
    [(FAULT, []), (Trouble("frozen meter", 1, 10, 200), ["false alert"])],
)
def test_checker_accepts_a_lasting_replug_alert_after_a_station_fault_not_a_frozen_meter(
    trouble, found
):
    assert causes(1, Row(0, "waiting, ", REPLUG), [trouble], at_s=900) == found


@pytest.mark.parametrize(("for_s", "found"), [(400, []), (200, ["not free"])])
def test_checker_accepts_a_wallbox_shown_as_faulted_only_while_it_refuses_commands(for_s, found):
    refusal = Trouble("limits refused", 2, 80, for_s)
    assert causes(2, Row(0, "faulted, "), [refusal], driver="keba") == found


def test_checker_reports_a_temporary_station_alert_that_has_no_cause():
    assert causes(2, Row(0, "free, "), [], site_alerts=["CP1: it is broken"]) == ["false alert"]


def test_most_generated_stations_behave_like_everest_or_microocpp():
    plans = [each for each in map(generated_plan, range(200)) if each.is_ocpp]
    of_sites = [it.habits for plan in plans for it in plan.devices.values() if not it.is_second]
    nights = map(generated_night, range(100))
    of_nights = [night.habits.get(outlet, ()) for night in nights for outlet in range(1, 9)]
    for stations in (of_sites, of_nights):
        counts = Counter(name for habits in stations for name in habits if name in STACKS)
        assert counts.total() > len(stations) / 2
        assert min(counts[name] for name in STACKS) > len(stations) / 8
