"""The status of an EVSE follows from those of its plugs."""

import pytest

from charger_agent.drivers.ocpp.states.plugs import EvsePlugs


def report(plugs, plug, status, *, is_in_use=False):
    message = {"connectorId": plug, "connectorStatus": status}
    return plugs.receive_status(message, is_in_use=is_in_use)


@pytest.mark.parametrize(
    ("reports", "status"),
    [
        ([(2, "Available"), (1, "Faulted")], "Available"),
        ([(2, "Occupied"), (1, "Available")], "Occupied"),
        ([(1, "Faulted"), (2, "Unavailable")], "Faulted"),
        ([(2, "Occupied"), (1, "Occupied"), (2, "Available")], "Available"),
    ],
)
def test_idle_evse_takes_the_status_of_its_most_usable_connector(reports, status):
    plugs = EvsePlugs()
    assert [report(plugs, *each) for each in reports][-1] == status


def test_faulted_connector_ends_its_own_charge_and_leaves_the_other_available():
    plugs = EvsePlugs()
    report(plugs, 1, "Available")
    report(plugs, 2, "Occupied")
    assert report(plugs, 2, "Faulted", is_in_use=True) == "Faulted"
    assert plugs.release() == "Available"


def test_other_connectors_status_is_ignored_once_a_transaction_names_its_connector():
    plugs = EvsePlugs()
    plugs.receive_event({"eventType": "Updated", "evse": {"id": 1, "connectorId": 2}})
    assert [report(plugs, 1, it, is_in_use=True) for it in ("Occupied", "Available")] == ["", ""]
