"""Tables of faults, and the alerts that come from them."""

import pytest

from tangleway.alerts.alert import fault_alerts
from tangleway.alerts.faults import Faults
from tangleway.alerts.kind import AlertKind, Sales
from tangleway.alerts.problem import Severity, quoted

JAM = AlertKind(
    code="jam", sales=Sales.STOP, cause="{count} cars wait", remedy="call: 112", meaning="A jam."
)
OLD = AlertKind(
    code="old",
    severity=Severity.WARNING,
    sales=Sales.GO_ON,
    cause="it is old",
    remedy="update it",
    meaning="Old firmware.",
)


def kinds(faults):
    return [(each.about, each.kind) for each in fault_alerts(faults)]


@pytest.mark.alerts("jam")
def test_alert_keeps_its_identity_when_its_values_change():
    [first], [second] = (fault_alerts(Faults({"exit": JAM(count=count)})) for count in (2, 3))

    assert first.key == second.key
    assert (second.cause, second.remedy) == ("3 cars wait", "call: 112")


def test_part_has_two_alerts_that_end_apart():
    faults = Faults()
    for problem in (quoted("it is hot"), JAM(count=2), JAM(count=3)):
        faults.add("exit", problem)
    assert kinds(faults) == [("exit", "jam"), ("exit", "general")]
    assert faults.published == {"exit": "3 cars wait: call: 112"}

    faults.end("exit", JAM)

    assert kinds(faults) == [("exit", "general")]
    assert faults == {"exit": "it is hot"}


def test_warning_hides_no_alert_and_is_no_fault():
    faults = Faults({"1": JAM(count=2)}, {"1": OLD(), "2": OLD()})

    assert faults.published == {"1": "2 cars wait: call: 112"}
    assert [each.is_warning for each in fault_alerts(faults)] == [False, True, True]


def test_merging_keeps_every_kind_and_shows_the_later_table_first():
    faults = Faults(Faults({"1": JAM(count=2)}, {"1": OLD()}), {"1": quoted("hot"), "2": None})

    assert kinds(faults) == [("1", "general"), ("1", "jam"), ("1", "old")]
    assert faults == {"1": "hot"}


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("outlet '2' is faulted (hot): let it cool", ("faulted (hot)", "let it cool")),
        ("outlet '2': it is hot", ("it is hot", "")),
        ("it is hot", ("it is hot", "")),
    ],
)
def test_drivers_sentence_gives_cause_and_remedy_without_the_parts_name(text, shown):
    [alert] = fault_alerts(Faults.quoting({"2": text}))

    assert (alert.cause, alert.remedy) == shown
