"""Which plug of an EVSE has the cable. OCPP 2 calls the plugs connectors; one works at a time."""

from charger_agent.drivers.ocpp.payloads import Payload

PLUGS_MAX = 8
"""More plugs than any EVSE has."""


class EvsePlugs:
    """What a station has reported about the plugs of one EVSE."""

    def __init__(self) -> None:
        self._occupied: list[int] = []  # Some stations report the others as occupied, too.
        self.with_cable = 1
        """The number of the plug that has a cable, or has had one last."""

    def receive_status(self, message: Payload) -> None:
        """Process a StatusNotification."""
        plug, status = message.get("connectorId") or 1, message.get("connectorStatus")
        if status == "Occupied" and plug not in self._occupied:
            self._occupied = [*self._occupied, plug][:PLUGS_MAX]
        elif status == "Available" and plug in self._occupied:
            self._occupied.remove(plug)
        self.with_cable = next(iter(self._occupied), self.with_cable)

    def receive_event(self, event: Payload) -> None:
        """Process a TransactionEvent, which may name its plug."""
        plug = event.get("evse", {}).get("connectorId")
        if plug and event.get("eventType") != "Ended" and not event.get("offline"):
            self._occupied, self.with_cable = [plug], plug
