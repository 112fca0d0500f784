"""The requests that staff send to a station by hand. Each returns the station's own answer."""

from collections.abc import Awaitable, Callable

from charger_agent.drivers.ocpp.connection.dialects import OCPP16, Dialect
from charger_agent.drivers.ocpp.connection.frame_trace import masked_frames
from charger_agent.drivers.ocpp.connection.payloads import Payload
from charger_agent.drivers.ocpp.connection.wire import StationConnection
from charger_agent.drivers.ocpp.connector import Connector
from charger_agent.drivers.ocpp.states.connector_state import UNAVAILABLE
from tangleway.runtime.traces.recorder import DeviceTrace


class StaffCalls:
    """The staff's requests about one connector of a station, in either version of OCPP.

    Each request raises a `DriverSilentError` if the station is offline or does not answer, and a
    `DriverRefusedError` if it answers with an error.
    """

    def __init__(
        self,
        connection: StationConnection,
        connector: Connector,
        *,
        request_stop: Callable[[str], Awaitable[None]],
        clear_state: Callable[[Connector], Awaitable[None]],
    ) -> None:
        self._clear_state = clear_state
        self._state = connector
        self._request_stop = request_stop
        self._connection = connection
        self._is_v16 = connection.dialect is OCPP16
        self.identity = connection.identity
        self.connector = connector.number
        """The connector's number, which is that of its EVSE in OCPP 2.0.1."""

    @property
    def is_online(self) -> bool:
        """Whether the station is connected."""
        return self._connection.is_open

    def record_frames(self, trace: DeviceTrace) -> None:
        """Record the station's frames and connections from now on."""
        trace.mask_frames = masked_frames
        self._connection.trace = trace

    async def unlock(self) -> str:
        """Ask the station to release the connector's cable."""
        if self._is_v16:
            return await self._ask("UnlockConnector", {"connectorId": self.connector})
        place = {"evseId": self.connector, "connectorId": self._state.plugs.with_cable}
        return await self._ask("UnlockConnector", place)

    async def stop_unpaid(self) -> bool:
        """Ask the station to end a transaction that has no sale; return whether there is one."""
        if not self._state.unpaid_transaction or self._state.state.is_idle:
            return False
        await self._request_stop(self._state.unpaid_transaction)
        return True

    async def reset(self, *, is_hard: bool) -> str:
        """Ask the station to restart; OCPP 2.0.1 has only one kind of immediate restart."""
        kind = ("Hard" if is_hard else "Soft") if self._is_v16 else "Immediate"
        return await self._ask("Reset", {"type": kind})

    async def set_available(self, *, is_available: bool) -> str:
        """Ask the station to put the connector into service or out of it.

        A return to service also clears the last reported state, unless the station repeats it.
        """
        dialect = self._connection.dialect
        payload = availability_request(dialect, self.connector, is_operative=is_available)
        answer = ""
        try:
            answer = await self._ask("ChangeAvailability", payload)
        finally:
            is_refused = self._state.state.fault == UNAVAILABLE and not answer.startswith(
                "Accepted"
            )
            if is_available and self.is_online and not is_refused:
                await self._clear_state(self._state)
        return answer

    async def _ask(self, action: str, payload: Payload) -> str:
        answer = await self._connection.call(action, payload)
        details = answer.get("statusInfo", {})
        parts = (answer["status"], details.get("reasonCode"), details.get("additionalInfo"))
        return " ".join(filter(None, parts))


def availability_request(dialect: Dialect, connector: int, *, is_operative: bool) -> Payload:
    """Return the request ChangeAvailability, which puts a connector into service or out of it."""
    kind = "Operative" if is_operative else "Inoperative"
    if dialect is OCPP16:
        return {"connectorId": connector, "type": kind}
    return {"evse": {"id": connector}, "operationalStatus": kind}
