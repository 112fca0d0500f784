"""A fake station with OCPP 2.1, which uses none of that version's optional features."""

from typing import ClassVar

from tangleway.lab.fakes.ocpp201 import FakeOcpp201
from tangleway.lab.fakes.ocpp_station import FakeConnector


class FakeOcpp21(FakeOcpp201):
    """A fake station with OCPP 2.1.

    Raises:
        FakeOptionError: An option is wrong.
    """

    protocol = "ocpp2.1"
    identity: ClassVar = {
        "reason": "PowerUp",
        "chargingStation": {"vendorName": "Tangleway", "model": "Fake21", "firmwareVersion": "1.0"},
    }
    _last_event_id = 0

    def send_status(self, connector: FakeConnector) -> None:
        """Send a connector's status as an event, which replaces StatusNotification in 2.1."""
        self._last_event_id += 1
        now = self.time.now()
        event = {
            "eventId": self._last_event_id,
            "timestamp": now,
            "trigger": "Delta",
            "eventNotificationType": "HardWiredNotification",
            "component": {"name": "Connector", "evse": {"id": connector.number, "connectorId": 1}},
            "variable": {"name": "AvailabilityState"},
            "actualValue": self.status(connector),
        }
        self.link.send("NotifyEvent", {"generatedAt": now, "seqNo": 0, "eventData": [event]})
