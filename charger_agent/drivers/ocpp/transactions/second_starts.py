"""Lets a station that starts only once for each cable start again, without anybody unplugging.

The option `starts_once` names such a station, and EVerest is known by its settings. Otherwise it is
learned when a start fails at a used cable. That may have had another cause, so such a station
always gets an ordinary request first.

The first payer may be a stranger who stops at once. Usually the transaction is then only paused:
see `OcppCharger.keep_for_next_sale`. But it must end if the station cannot pause, or if its meter
signs each transaction. The next sale then *reopens* the connector: it takes it out of service and
back, which leads from `Finishing` to `Preparing` (OCPP 1.6, 4.9: transitions F8 and H2).

EVerest is never reopened. Its cable would stay used, and the outlet would look free.

The statuses in between are held back, because they would look like a fault and a new cable.

A station stays out of service even after a reboot. So a journal entry names the connector until the
station has confirmed its return.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Protocol

from charger_agent.drivers.agent_ports import DriverNotes
from charger_agent.drivers.contract import ConnectionState
from charger_agent.drivers.ocpp.connection.payloads import Payload
from charger_agent.drivers.ocpp.connection.wire import StationConnection
from charger_agent.drivers.ocpp.connector import Connector
from charger_agent.drivers.ocpp.provisioning import StationFeatures
from charger_agent.drivers.ocpp.staff_calls import availability_request
from tangleway.negotiation import CAR_CHANGE_S, StopReason
from tangleway.runtime import DriverRefusedError, DriverSilentError
from tangleway.runtime.journal.note_kinds import NoteKind, NoteName

NOTE = NoteKind("ocpp_reopened/", bytes, encoding="bytes", of_driver=True)
"""Prefix of the journal key for a connector that may be out of service. The station's identity and
the connector follow it."""

REOPEN_S = CAR_CHANGE_S - 3
"""How long statuses are held back at most: too short for another car to come. [real s]"""

REPORT_S = 4.0
"""How long a station may take to report that the connector is out of service. [real s]"""

RETRY_S = 15.0
"""The interval at which a station is asked to put the connector back into service. [real s]"""

WITHOUT_CABLE = frozenset({"Unavailable", "Available"})
"""The statuses that a connector passes before it notices its cable again, in both versions."""


class _Station(Protocol):
    """What this module needs of a station."""

    identity: str
    features: StationFeatures
    connection: StationConnection
    connectors: dict[int, Connector]

    def process_state(self, connector: Connector, status: Payload) -> None:
        """Process a message about a connector's state."""


class SecondStarts:
    """Reopens the connectors of one station."""

    def __init__(self, station: _Station, notes: DriverNotes) -> None:
        self._station = station
        self._notes = notes
        self._clock = station.connection.clock
        self._log = station.connection.log
        self._held: dict[int, Payload] = {}  # the latest status of each connector being reopened
        self._tasks: dict[int, asyncio.Task[None]] = {}  # one at a time for each connector

    def receive_state(self, connector: Connector, status: Payload) -> None:
        """Process a connector's status, or hold it back while the connector is being reopened."""
        if connector.number in self._held:
            self._held[connector.number] = status
        else:
            if _status_in(status) in {"Available", "Finishing"}:
                connector.state.is_start_used = _status_in(status) == "Finishing"
            self._station.process_state(connector, status)
        connector.notify_waiters()

    async def reopen(self, connector: Connector) -> None:
        """Reopen a connector for its session's start.

        The session ends unless the cable is still in afterwards: a later one may be a stranger's.
        """
        if self._station.features.is_everest:
            return
        if (task := self._start_task(connector, self._reopen)) is not None:
            self._held[connector.number] = {}
            task.add_done_callback(partial(self._release_after, connector))
        await connector.wait_until(
            lambda: connector.number not in self._held, within_s=CAR_CHANGE_S
        )

        is_cable_seen = connector.has_cable and self._station.connection.is_open
        if connector.transaction is None and not is_cable_seen:
            has_left = connector.state.connection is ConnectionState.AVAILABLE
            connector.give_up_start(StopReason.CABLE if has_left else StopReason.FAULT)

    def return_all_to_service(self) -> None:
        """Put connectors back into service that an outage or a crash has left out of it."""
        for connector in self._station.connectors.values():
            self._start_task(connector, self._return_to_service)

    def _start_task(
        self, connector: Connector, work: Callable[[Connector], Awaitable[None]]
    ) -> asyncio.Task[None] | None:
        """Start work that the end of a sale does not cancel; None if earlier work still runs."""
        if (before := self._tasks.get(connector.number)) is not None and not before.done():
            return None
        task = self._station.connection.start_task(partial(work, connector))
        self._tasks[connector.number] = task
        return task

    async def _reopen(self, connector: Connector) -> None:
        with contextlib.suppress(TimeoutError):
            async with self._clock.timeout(REOPEN_S):
                await self._notes.note(self._note_name(connector), b"{}")
                await self._switch_out_and_back(connector)
        self._release_status(connector)
        await self._return_to_service(connector)

    async def _switch_out_and_back(self, connector: Connector) -> None:
        """Send both requests, whatever the answers are: some stations obey and do not say so."""
        held = self._held
        number = connector.number
        is_accepted = await self._request_availability(connector, is_operative=False)
        is_reported = await connector.wait_until(
            lambda: _status_in(held[number]) == "Unavailable", within_s=REPORT_S
        )

        before = held[number]
        if await self._request_availability(connector, is_operative=True):
            await self._notes.note(self._note_name(connector), None)
        if is_accepted or is_reported:
            await connector.wait_until(
                lambda: (
                    held[number] is not before and _status_in(held[number]) not in WITHOUT_CABLE
                ),
                within_s=REOPEN_S,
            )

    async def _return_to_service(self, connector: Connector) -> None:
        """Ask the station to put a connector back into service until it accepts or reports that."""
        name = self._note_name(connector)
        if name not in await self._notes.notes(name):
            return
        while not await self._request_availability(connector, is_operative=True):
            await self._clock.sleep(RETRY_S)
            if connector.state.connection not in {None, ConnectionState.FAULTED}:
                break
        await self._notes.note(name, None)

    async def _request_availability(self, connector: Connector, *, is_operative: bool) -> bool:
        """Put a connector into service or out of it; return whether the station has accepted."""
        connection = self._station.connection
        number = connector.number
        payload = availability_request(connection.dialect, number, is_operative=is_operative)
        try:
            await connection.require_accepted("ChangeAvailability", payload)
        except (DriverSilentError, DriverRefusedError) as error:
            self._log.warning(
                "cannot reopen a connector, so its car may have to be plugged in again",
                connector=connector.number,
                reason=str(error),
            )
            return False
        return True

    def _release_status(self, connector: Connector) -> None:
        """Process the latest status that was held back, if there is one."""
        if status := self._held.pop(connector.number, None):
            self.receive_state(connector, status)
        connector.notify_waiters()

    def _release_after(self, connector: Connector, task: asyncio.Task[None]) -> None:
        """Hold back no more statuses after a disconnection or an error has ended the work early."""
        if self._tasks[connector.number] is task:
            self._release_status(connector)

    def _note_name(self, connector: Connector) -> NoteName:
        return NOTE + f"{self._station.identity}/{connector.number}"


def _status_in(status: Payload) -> str:
    """Return the status in a `StatusNotification` of either version; empty if it has none."""
    return str(status.get("status") or status.get("connectorStatus") or "")
