"""The status of an EVSE with several plugs, such as CCS and CHAdeMO, of which one works at a time.

OCPP 2 calls the plugs connectors, and reports each separately. During a transaction, the plug in
use decides; otherwise the best one does.
"""

from charger_agent.drivers.ocpp.connection.payloads import Payload

PLUGS_MAX = 8
"""More plugs than any EVSE has."""

BEST_FIRST = ("Occupied", "Reserved", "Available", "Faulted", "Unavailable")


class EvsePlugs:
    """What a station has reported about the plugs of one EVSE."""

    def __init__(self) -> None:
        self._statuses: dict[int, str] = {}
        self._evse_status = ""
        self._is_named = False  # Whether the running transaction has named its plug.
        self.with_cable = 1
        """The number of the plug that has a cable, or has had one last."""

    def receive_status(self, message: Payload, *, is_in_use: bool) -> str:
        """Process a StatusNotification; return the EVSE's status, or nothing if it is unaffected.

        Args:
            is_in_use: Whether a transaction is running at the EVSE.
        """
        plug = message.get("connectorId") or 1
        status = message.get("connectorStatus", "")
        if status not in BEST_FIRST or len({*self._statuses, plug}) > PLUGS_MAX:
            return ""

        # Some stations report the unused plugs as occupied, too.
        had_cable = self._statuses.get(self.with_cable) == "Occupied"
        if status == "Occupied" and not (had_cable or (is_in_use and self._is_named)):
            self.with_cable = plug
        elif status == "Available" and had_cable and plug == self.with_cable:
            self._statuses = {key: it for key, it in self._statuses.items() if it != "Occupied"}
        self._statuses[plug] = status

        if is_in_use and plug != self.with_cable:
            return ""
        self._evse_status = status if is_in_use else self._best_status
        return self._evse_status

    def release(self) -> str:
        """Return the EVSE's status after the end of a transaction, or nothing if it is the same."""
        self._is_named = False
        before, self._evse_status = self._evse_status, self._best_status
        return "" if before == self._evse_status else self._evse_status

    @property
    def _best_status(self) -> str:
        return min(self._statuses.values(), key=BEST_FIRST.index, default="")

    def receive_event(self, event: Payload) -> None:
        """Process a TransactionEvent, which may name its plug."""
        plug = event.get("evse", {}).get("connectorId")
        if plug and event.get("eventType") != "Ended" and not event.get("offline"):
            self.with_cable = plug
            self._is_named = True
