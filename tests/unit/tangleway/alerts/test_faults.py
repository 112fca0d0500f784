"""Tables of faults, and the alerts that come from them."""

import msgspec
import pytest

from tangleway.alerts.alert import Alert, fault_alerts, faults_of
from tangleway.alerts.faults import Faults, gathered, plain_faults
from tangleway.alerts.kind import AlertKind, Sales, Severity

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
    [first], [second] = (fault_alerts({"exit": JAM(count=count)}) for count in (2, 3))

    assert first.key == second.key
    assert (second.cause, second.remedy) == ("3 cars wait", "call: 112")


def test_part_has_two_alerts_that_end_apart():
    faults = Faults()
    for problem in ("it is hot", JAM(count=2), JAM(count=3)):
        faults.add("exit", problem)
    assert kinds(faults) == [("exit", "jam"), ("exit", "general")]
    assert plain_faults(faults) == {"exit": "3 cars wait: call: 112"}

    faults.end("exit", JAM)

    assert kinds(faults) == [("exit", "general")]
    assert faults == {"exit": "it is hot"}


def test_warning_hides_no_alert_and_is_no_fault():
    faults = gathered({"1": JAM(count=2)}, {"1": OLD(), "2": OLD()})

    assert plain_faults(faults) == {"1": "2 cars wait: call: 112"}
    assert [each.is_warning for each in fault_alerts(faults)] == [False, True, True]


def test_kinds_survive_an_error_and_a_message():
    faults = gathered({"1": str(OSError(JAM(count=2)))}, {"1": OLD(), "2": "it is hot"})
    sent = msgspec.json.encode(fault_alerts(faults))

    received = faults_of(msgspec.json.decode(sent, type=list[Alert]))

    assert kinds(received) == [("1", "jam"), ("1", "old"), ("2", "general")]
    assert fault_alerts(received) == fault_alerts(faults)
