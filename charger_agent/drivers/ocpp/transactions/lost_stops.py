"""Ends a sale whose car has left without a stop message, and checks a message that comes later.

A state that rules out a transaction raises the suspicion, and so does a limit that is refused after
an outage. A later sign of that transaction cancels it.

The sale is billed by its last meter value. If a late message shows more energy, staff find the rest
among the energy without a sale. If it shows less, the site refunds the difference.
"""

import asyncio
import contextlib
from functools import partial
from typing import Protocol

import msgspec
from structlog.typing import FilteringBoundLogger

from charger_agent.drivers.contract import DriverSetup
from charger_agent.drivers.ocpp.connection.wire import StationConnection
from charger_agent.drivers.ocpp.connector import Connector
from charger_agent.drivers.ocpp.meter.samples import Sample
from charger_agent.drivers.ocpp.transactions.unsold_transactions import UnsoldTransactions
from charger_agent.station_outlet import OVERBILLED, OverbilledEnergy
from tangleway.runtime import DriverRefusedError, DriverSilentError, JournalNotes
from tangleway.runtime.journal.note_kinds import NoteKind

LOST_STOP_S = 45.0
"""How long a meter must stand still at an idle connector until its sale ends. [real s]"""

CHECK_INTERVAL_S = 5.0
"""The interval at which that meter is looked at. [real s]"""

LOST_STOPS_KEPT = 20
"""For how many of a station's transactions a late stop message is still compared."""


class _Billed(msgspec.Struct, frozen=True):
    """The values of the station's register between which a sale was billed. [Wh]"""

    token: str
    from_wh: float
    until_wh: float


NOTE = NoteKind("ocpp_lost_stops/", dict[str, _Billed], of_driver=True)
"""Prefix of the journal key. The station's identity follows it."""


class _Station(Protocol):
    """What this module needs of a station."""

    identity: str
    connection: StationConnection
    connectors: dict[int, Connector]
    unsold: UnsoldTransactions
    sample_s: float

    def log_at(self, number: int) -> FilteringBoundLogger: ...

    async def ask_meter(self, connector: Connector) -> bool: ...


class LostStops:
    """The transactions of one station whose stop messages are missing."""

    def __init__(self, station: _Station, setup: DriverSetup) -> None:
        self._station = station
        self._clock = setup.clock
        self._note = JournalNotes(setup.notes, NOTE.of(station.identity))
        self._overbilled = setup.shared.part(OVERBILLED, asyncio.Queue[OverbilledEnergy])
        self._lock = asyncio.Lock()  # for the journal entry
        self._watched: dict[int, str] = {}  # the transaction of each connector whose car has left
        self._tasks: dict[int, asyncio.Task[None]] = {}

    def watch(self, connector: Connector) -> None:
        """Wait for the stop message of a connector whose transaction seems to have ended."""
        if connector.transaction is not None:
            self._watched[connector.number] = connector.transaction.id
            self._start_task(connector)

    def forget(self, connector: Connector) -> None:
        """Stop waiting, because the station reports that the transaction goes on."""
        self._watched.pop(connector.number, None)

    def is_watched(self, connector: Connector) -> bool:
        """Return whether the connector's transaction seems to have ended."""
        running = connector.transaction
        return running is not None and running.id == self._watched.get(connector.number)

    async def ended_transactions(self) -> set[str]:
        """Return the transactions that count as ended, and whose stop messages have not come."""
        return set(await self._load())

    def process_samples(self, connector: Connector, samples: list[Sample]) -> None:
        """Take new values that name a transaction as a sign of it, if a cable is in."""
        waited_us = self._station.connection.waited_us
        if connector.has_cable and any(not waited_us(each.measured_at_us) for each in samples):
            self.forget(connector)

    def watch_again(self) -> None:
        """Begin the wait again after a reconnection, since the message may be in a queue."""
        for number in self._watched.keys() & self._station.connectors.keys():
            self._start_task(self._station.connectors[number])

    def _start_task(self, connector: Connector) -> None:
        if before := self._tasks.get(connector.number):
            before.cancel()
        work = partial(self._end_when_still, connector)
        self._tasks[connector.number] = self._station.connection.start_task(work)

    async def _end_when_still(self, connector: Connector) -> None:
        await self._clock.sleep(CHECK_INTERVAL_S)  # Usually the message has come by then.
        if connector.transaction is not None:
            with contextlib.suppress(DriverSilentError, DriverRefusedError):
                await self._station.ask_meter(connector)
            await self._clock.sleep(CHECK_INTERVAL_S)  # Its answer has the last energy.
        still_s = 2 * CHECK_INTERVAL_S
        while True:
            running = connector.transaction
            meter = connector.meter.counter
            if running is None or not self.is_watched(connector):
                return
            # With a cable, only the next meter value may show that the transaction goes on.
            value_s = self._station.sample_s / self._clock.speed if connector.has_cable else 0.0
            if still_s >= LOST_STOP_S + value_s:
                break
            before_wh = meter.register_wh
            await self._clock.sleep(CHECK_INTERVAL_S)
            still_s = still_s + CHECK_INTERVAL_S if meter.register_wh == before_wh else 0.0

        self._station.log_at(connector.number).warning(
            "a transaction ended, but the station sent no end message", id=running.id
        )
        token = connector.token
        latest_wh = meter.latest_value_wh
        connector.set_left_unreported(ago_s=still_s)
        if latest_wh is not None:
            from_wh = latest_wh - meter.register_wh
            async with self._lock:
                billed = await self._load()
                billed[running.id] = _Billed(token, from_wh, from_wh + meter.energy_wh)
                await self._save(dict([*billed.items()][-LOST_STOPS_KEPT:]))

    async def compare(
        self, connector: Connector, transaction: str, *, stop_wh: float | None, dated_us: int | None
    ) -> bool:
        """Compare a stop message with its ended sale; return False if that did not lack one."""
        async with self._lock:
            known = await self._load()
            if (billed := known.pop(transaction, None)) is None:
                return False
            await self._save(known)

        if stop_wh and billed.from_wh <= stop_wh <= billed.until_wh - 1:
            excess_wh = round(billed.until_wh - stop_wh)
            self._overbilled.put_nowait(OverbilledEnergy(billed.token, excess_wh))
        else:
            # The next transaction's start usually contains the energy that this one has added.
            is_latest = [*connector.sold_transactions][-1:] in ([], [transaction])
            follows_wh = None
            if connector.transaction is not None or not is_latest:
                follows_wh = max(billed.until_wh, connector.meter.transaction.start_wh or 0)
            self._station.unsold.report_end(
                connector,
                transaction,
                start_wh=None,
                stop_wh=stop_wh,
                dated_us=dated_us,
                follows_wh=follows_wh,
            )
        return True

    async def _load(self) -> dict[str, _Billed]:
        return await self._note.get() or {}

    async def _save(self, billed: dict[str, _Billed]) -> None:
        await self._note.set("", billed or None)
