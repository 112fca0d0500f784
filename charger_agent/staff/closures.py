"""The outlets that staff have taken out of service, which stay so after a restart.

The site sells nothing at a closed outlet, whatever its device does. An OCPP station is notified
too, so that its display shows it; a station that is offline is notified when it is back.
"""

import asyncio
import contextlib

from sqlalchemy import Connection, Executable, inspect, select
from sqlalchemy.dialects.sqlite import insert
from sqlmodel import Field

from charger_agent.sale.charging_seller import ChargingSeller
from charger_agent.staff.events import StaffRow
from charger_agent.staff.station_controls import stations_of
from ledger_core import TanglewayError
from tangleway.runtime import (
    Clock,
    DriverRefusedError,
    DriverSilentError,
    JournalReader,
    SqlJournal,
)

RETRY_INTERVAL_S = 5.0
"""Interval between two attempts to tell a station that was offline. [real s]"""


class ClosureRow(StaffRow, table=True):
    """An outlet that is closed, or was and its station does not know yet that it is open."""

    __tablename__ = "closed_outlet"

    outlet: str = Field(primary_key=True)
    is_closed: bool
    note: str
    """Who has closed it, and why."""


CLOSURES = StaffRow.metadata.tables["closed_outlet"]


class Closures:
    """Closes and opens the outlets of one site."""

    def __init__(self, seller: ChargingSeller, journal: SqlJournal, clock: Clock) -> None:
        self._seller = seller
        self._journal = journal
        self._clock = clock
        self._stations = stations_of(seller.drivers)
        self._notes: dict[str, str] = {}
        self._untold: set[str] = set()
        self._locks = {name: asyncio.Lock() for name in seller.site.outlets}

    async def load(self) -> None:
        """Close the outlets that were closed when the site stopped; their sales go on."""
        await self._follow_sockets()
        rows = await self._rows()
        sales = await self._journal.open_dialogues() if rows else []
        for name, is_closed, note in rows:
            if (outlet := self._seller.site.outlets.get(name)) is not None:
                outlet.interrupted = {
                    bytes.fromhex(each.dialogue)
                    for each in sales
                    if each.agreed.get("place") == name
                }
                self._apply(name, is_closed=is_closed, note=note)

    async def _rows(self) -> list[tuple[str, bool, str]]:
        return await self._journal.transact(
            lambda file: [*map(tuple, file.execute(select(CLOSURES)))]
        )

    async def _follow_sockets(self) -> None:
        """Keep a closed socket closed under the new name that an edit has given it."""
        for name, is_closed, note in await self._rows():
            for other in self._seller.changes.new_names(name) if is_closed else ():
                await self._save(other, is_closed=True, note=note)

    async def run(self) -> None:
        """Tell stations about changes that they have missed, until cancelled."""
        while True:
            await self._clock.sleep(RETRY_INTERVAL_S)
            for name in sorted(self._untold):
                async with self._locks[name]:
                    is_closed = self._seller.site.outlets[name].is_closed
                    with contextlib.suppress(TanglewayError):
                        await self._notify_station(name, is_closed=is_closed)

    def note_of(self, name: str) -> str:
        """Return who has closed an outlet, and why."""
        return self._notes.get(name, "")

    async def close(self, name: str, note: str) -> str | None:
        """Close an outlet; return the result of `_notify_station`."""
        async with self._locks[name]:
            await self._save(name, is_closed=True, note=note)
            self._apply(name, is_closed=True, note=note)
            return await self._notify_station(name, is_closed=True)

    async def resume(self, name: str) -> str | None:
        """Open an outlet; return the result of `_notify_station`."""
        outlet = self._seller.site.outlets[name]
        async with self._locks[name]:
            was_closed = outlet.is_closed
            await self._save(name, is_closed=False, note="")
            self._untold.add(name)
            answer = await self._notify_station(name, is_closed=False)
            outlet.set_closed(False)
            self._seller.power.suspicions.forget(name)
        if was_closed and answer and answer.startswith("Accepted"):
            outlet.repair()  # Its fault was the station's report that it is out of service.
        return answer

    def _apply(self, name: str, *, is_closed: bool, note: str) -> None:
        self._seller.site.outlets[name].set_closed(is_closed)
        self._notes[name] = note
        self._untold.add(name)

    async def _notify_station(self, name: str, *, is_closed: bool) -> str | None:
        """Return the station's answer: None if it is silent, and empty if none was asked."""
        answer = ""
        if (station := self._stations.get(name)) is not None:
            if is_closed and self._seller.site.outlets[name].dialogue:
                return ""  # Some stations would end the running transaction.
            try:
                answer = await station.set_available(is_available=not is_closed)
            except DriverSilentError:
                return None
            except DriverRefusedError as error:
                answer = str(error)

        self._untold.discard(name)
        if not is_closed:
            await self._execute(CLOSURES.delete().where(CLOSURES.c.outlet == name))
        return answer

    async def _save(self, name: str, **values: object) -> None:
        statement = insert(CLOSURES).values(outlet=name, **values)
        await self._execute(statement.on_conflict_do_update(["outlet"], set_=values))

    async def _execute(self, statement: Executable) -> None:
        await self._journal.transact(lambda file: file.execute(statement).close())


def closed_outlets(journal: JournalReader) -> dict[str, str]:
    """Return who has closed each closed outlet of a stopped site, and why."""

    def read(file: Connection) -> dict[str, str]:
        if not inspect(file).has_table(CLOSURES.name):
            return {}
        return {name: note for name, is_closed, note in file.execute(select(CLOSURES)) if is_closed}

    return journal.read(read)
