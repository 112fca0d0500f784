"""The list of alerts: ids, order, evidence, and recordings of earlier releases."""

import msgspec
import pytest

from tangleway.alerts.alert import Alert, AlertCode, fault_alerts
from tangleway.alerts.faults import Faults
from tangleway.dashboard.model.alerts import Alerts


def test_an_alert_keeps_its_id_and_start_until_it_is_over():
    alerts = Alerts()
    alerts.update(fault_alerts(Faults.quoting({"disk": "9 MB"}), "mill"), 1)
    assert alerts.update(fault_alerts(Faults.quoting({"disk": "8 MB"}), "mill"), 2) == ([], [])
    (alert,) = alerts.open
    assert (alert.id, alert.at_us, alert.text) == ("A1", 1, "disk: 8 MB")

    assert alerts.update([], 3) == ([], [alert])
    assert not alerts.open


def test_alerts_are_sorted_by_severity_and_merged_by_cause():
    alerts = Alerts()
    faults = fault_alerts(
        Faults.quoting({"disk": "low", "1": "outlet '1': offline", "2": "offline"}), "mill"
    )
    alerts.update([*faults, Alert(subject="gate", code=AlertCode.SILENT, problem="silent")], 1)

    assert [each.text for each in alerts.open] == ["silent", "1, 2: offline", "disk: low"]


@pytest.mark.alerts("ledger-wrong")
def test_acknowledging_clears_a_ledger_mismatch_alert_but_not_an_ongoing_fault():
    alerts = Alerts()
    alerts.update(fault_alerts(Faults.quoting({"1": "hot"}), "mill"), 1)
    alerts.add_evidence("city", "its ledger differs", 2)

    assert [alerts.acknowledge("A1"), alerts.acknowledge()] == [0, 1]
    assert [each.subject for each in alerts.open] == ["mill"]


def test_ledger_alarm_recorded_by_an_earlier_release_loads_as_an_open_alert():
    alert = {"id": "A1", "level": "ERR", "at_us": 5, "subject": "city", "text": "lies", "count": 2}
    kept = {"A1": alert | {"key": "alarm city"}, "A2": alert | {"key": "gap", "subject": "ledger"}}

    alerts = msgspec.convert({"kept": kept, "active": {"gap": "A2"}, "raised": 2}, Alerts)

    assert [(each.subject, each.text, each.at_us) for each in alerts.open] == [("city", "lies", 5)]
