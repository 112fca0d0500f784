"""One alert names the machine that has a problem, and a failover raises none."""

import msgspec
import pytest

from tangleway.node.store import serving_name
from tangleway.operations.machines import machine_alerts as texts
from tangleway.operations.machines.machine import TownMachine
from tangleway.operations.machines.presence import MachineReport, TownView

HOSTS = ("a:5600", "b:5600", "c:5600")


def view(at_s, *, absent=(), no_copy=(), clocks_s=(0, 0, 0), **changes):
    """Return a view in which machine 1 serves; `m2={...}` changes the report of machine 2."""
    reports = {
        number: MachineReport(
            **{"number": number, "has_node": True, "is_serving": number == 1}
            | changes.get(f"m{number}", {})
        )
        for number in (1, 2, 3)
        if number not in absent
    }
    copies = frozenset(f"machine-{number}" for number in (1, 2, 3) if number not in no_copy)
    clocks_s = {number: clocks_s[number - 1] for number in reports}
    return TownView(
        at_s=at_s, holder=serving_name(7), reports=reports, copies=copies, clocks_s=clocks_s
    )


def after(seconds, *, on=1, **state):
    alerts = texts.MachineAlerts(TownMachine(number=on, hosts=HOSTS), now_s=0)
    for second in range(seconds):
        alerts.observe(view(second, **state))
    return alerts


@pytest.mark.parametrize(
    ("state", "problem"),
    [
        ({"absent": [2], "no_copy": [2]}, texts.MISSING),
        ({"absent": [2]}, texts.NO_ANSWER),
        ({"no_copy": [2]}, texts.NO_REPLICA),
        ({"m2": {"has_node": False}}, texts.NO_NODE),
        ({"m2": {"has_node": False, "has_disk": False}}, texts.NO_DISK),
        ({"clocks_s": (0, 300, 2), "m2": {"has_node": False}}, texts.WRONG_CLOCK),
        ({"clocks_s": (300, 0, 299)}, texts.WRONG_CLOCK),  # It has the primary, and is slow.
    ],
)
@pytest.mark.alerts("machine-fault")
def test_lasting_machine_problem_raises_exactly_one_alert_that_names_machine_and_cause(
    state, problem
):
    assert after(15, **state).of_town == {}
    alerts = after(25, **state)
    assert alerts.of_town == {"machine 2 (b)": problem}
    assert alerts.of_standby(25) == {}
    alerts.observe(view(26))
    assert alerts.of_town == {}


def test_machine_clock_counts_as_wrong_only_if_both_other_machines_outvote_it():
    assert not after(1, on=1, clocks_s=(0, 300, 0)).has_wrong_clock
    assert not after(1, on=2, clocks_s=(0, 300, 0), absent=[3]).has_wrong_clock
    assert not after(1, on=2, clocks_s=(0, 300, 600)).has_wrong_clock
    alerts = after(1, on=2, clocks_s=(0, 300, 0))
    assert alerts.has_wrong_clock
    alerts.observe(view(2, clocks_s=(0, 300, 0), absent=[3]))
    assert alerts.has_wrong_clock
    alerts.observe(view(3, absent=[3]))
    assert not alerts.has_wrong_clock


def test_exactly_one_standby_reports_a_primary_that_cannot_reach_the_devices():
    reaching = {"reaches_silent": True}
    cut_off = {"machine 1 (a)": texts.CUT_OFF}
    assert after(25, m2=reaching, m3=reaching).of_town == cut_off
    assert after(25, on=2, m2=reaching, m3=reaching).of_standby(25) == cut_off
    assert after(25, on=3, m2=reaching, m3=reaching).of_standby(25) == {}


def test_silent_seller_is_not_blamed_on_a_machine_if_all_machines_can_reach_it():
    reaching = {"reaches_silent": True}
    assert after(25, m1=reaching, m2=reaching, m3=reaching).of_town == {}


def test_standby_reports_an_unreachable_database_after_a_minute():
    alerts = after(5, on=3)
    assert alerts.of_standby(50) == {}
    assert alerts.of_standby(70) == {"machine 3 (c)": texts.NO_DATABASE}


def test_longest_machine_status_fits_the_63_bytes_of_a_postgres_application_name():
    report = MachineReport(number=99, has_disk=False, revision="f" * 8)
    assert len(b"tangleway 123456 " + msgspec.json.encode(report)) <= 63


def test_slowly_starting_node_neither_raises_nor_clears_an_alert():
    starting = {"has_node": False, "is_starting": True}
    assert after(60, m2=starting).of_town == {}
    alerts = after(25, absent=[2])
    alerts.observe(view(26, m2=starting))
    assert alerts.of_town == {"machine 2 (b)": texts.NO_NODE}
