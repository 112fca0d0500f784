"""Notices the outlets that an edit of the settings has removed, or has given another socket.

A sale names only its outlet. So the journal keeps the socket that each outlet had at the latest
start. A sale that has lost its socket is *displaced*: it ends at its last reading. A socket that
only has a new address may still have the same car, so its device decides that.
"""

from collections.abc import Collection, Mapping
from hashlib import sha256
from typing import Self, TypeAlias

import msgspec

from charger_agent.devices import PrefixedNotes
from charger_agent.drivers.loading import DRIVERS
from charger_agent.drivers.modbus.register_map import ChargerMap
from charger_agent.settings import ChargerSettings, OutletSettings
from ledger_core.units import US_PER_DAY
from tangleway.alerts.kinds.edits import SALES_DISPLACED
from tangleway.alerts.problem import Problem
from tangleway.devices.modbus import load_map
from tangleway.negotiation import Role, State
from tangleway.runtime import Journal, JournalNotes, JournalReader
from tangleway.runtime.journal.note_kinds import NoteKind
from tangleway.runtime.places.access import OCCUPANCY_NOTE

ADDRESS_OPTIONS = ("station", "address", "broker", "base_topic", "topic", "evse_manager", "serial")
"""The options that say where a device is. All but `serial` can change while it keeps its car."""

STATION_DRIVERS = frozenset({"ocpp16", "ocpp201"})
"""The drivers whose address is a station's identity."""

SOCKET_OPTIONS = {"connector": 1, "loadpoint": 1, "unit": None, "serial": None}
"""The options that tell sockets apart, with their defaults."""

CLAIMS: dict[str, int] = {State.DELIVERING: 0, State.STOPPING: 2, State.CLOSING: 2}
"""The rank of a sale's claim to its device, by its state. One that has not begun has rank 1."""

SHOWN_US = US_PER_DAY
"""How long an alert names displaced sales: staff may restart the site and go home. [µs]"""


class OutletSocket(msgspec.Struct, frozen=True, kw_only=True):
    """Where an outlet's car is plugged in. It contains no password."""

    driver: str
    address: str
    number: str

    @classmethod
    def of(cls, settings: ChargerSettings, outlet: OutletSettings) -> Self:
        options = settings.options_of(outlet)
        if outlet.driver not in DRIVERS:  # Any option of a custom driver may name its device.
            own = repr(sorted(outlet.options.items()) or outlet.name)
            return cls(driver=outlet.driver, address=sha256(own.encode()).hexdigest(), number="")

        if outlet.driver == "modbus" and options.get("unit") is None:
            options["unit"] = _unit_of_map(str(options.get("map", "")))
        places = (str(options.get(key, "")).removeprefix("mqtt://") for key in ADDRESS_OPTIONS)
        return cls(
            driver=outlet.driver,
            address=" ".join(each.rpartition("@")[2] for each in places if each),
            number=" ".join(str(options.get(*each)) for each in SOCKET_OPTIONS.items()),
        )


def _unit_of_map(name: str) -> int | None:
    """Return the unit id of a Modbus outlet that names none; None if its map is invalid."""
    try:
        return load_map(name, ChargerMap, package="charger_agent.drivers.modbus").link.unit
    except ValueError:
        return None


Sockets: TypeAlias = Mapping[str, OutletSocket]


class _Saved(msgspec.Struct, frozen=True, kw_only=True):
    sockets: dict[str, OutletSocket] = {}
    displaced: dict[str, str] = {}
    """The outlet of each displaced sale, by its dialogue."""
    displaced_at_us: int = 0


NOTE = NoteKind("outlet sockets", _Saved)


def sockets_in(settings: ChargerSettings) -> dict[str, OutletSocket]:
    """Return the socket of each outlet that has a real device."""
    real = (each for each in settings.outlets if each.driver != "simulated")
    return {each.name: OutletSocket.of(settings, each) for each in real}


def saved_sockets(journal: JournalReader) -> Sockets:
    """Return the sockets of the site's latest start; releases before 0.12.0 saved none."""
    saved = journal.named_notes(NOTE).get(NOTE)
    return msgspec.json.decode(saved, type=NOTE.value_type).sockets if saved else {}


def has_other_socket(outlet: str, *, before: Sockets, now: Sockets) -> bool:
    """Return whether an outlet leads to another car than before."""
    old = before.get(outlet)
    new = now.get(outlet)
    if old is None or old == new:
        return False
    if new is None or (old.driver, old.number) != (new.driver, new.number):
        return True
    # The address is new. Either the device has moved, or the outlet has passed to another device.
    was_known = any(each.address == new.address for each in before.values())
    return was_known or bool(new_names(outlet, before=before, now=now))


def is_displaced(outlet: str, settings: ChargerSettings, *, before: Sockets) -> bool:
    """Return whether a sale at an outlet cannot go on with some settings."""
    is_gone = all(each.name != outlet for each in settings.outlets)
    return is_gone or has_other_socket(outlet, before=before, now=sockets_in(settings))


class OutletChanges:
    """What has changed about a site's outlets since its start before this one."""

    def __init__(self, settings: ChargerSettings) -> None:
        self._settings = settings
        self._now = sockets_in(settings)
        self._before: Sockets | None = None
        self._saved = _Saved()
        self._outlets_of_sales: dict[str, str] = {}
        self._replaced_at_us: dict[str, int] = {}

    async def load(self, journal: Journal, *, now_us: int) -> None:
        """Find the displaced sales, and forget the cars of outlets that have another socket."""
        if self._before is not None:
            return
        notes = JournalNotes(journal, NOTE)
        saved = await notes.get() or _Saved()
        self._before = saved.sockets

        entries = await journal.open_dialogues()
        places = {
            each.dialogue: str(each.agreed["place"])
            for each in sorted(entries, key=lambda it: CLAIMS.get(it.state, 1))
            if each.role == Role.SELLER and each.agreed.get("place")
        }
        self._outlets_of_sales = places
        displaced = {
            dialogue: place
            for dialogue, place in places.items()
            if dialogue in saved.displaced
            or is_displaced(place, self._settings, before=saved.sockets)
        }
        self._saved = msgspec.structs.replace(saved, sockets=self._now)
        if displaced.keys() - saved.displaced.keys():
            self._saved = _Saved(sockets=self._now, displaced=displaced, displaced_at_us=now_us)

        await self._follow_renamed_stations(journal)
        if self._saved != saved:
            others = (
                name
                for name in saved.sockets
                if has_other_socket(name, before=saved.sockets, now=self._now)
            )
            cars = dict.fromkeys(OCCUPANCY_NOTE + name for name in others)
            await journal.note_all(notes.change("", self._saved) | cars)

    async def _follow_renamed_stations(self, journal: Journal) -> None:
        before = self._before or {}
        in_use = {each.address for each in self._now.values()}
        for name, socket in self._now.items():
            is_moved = socket.driver in STATION_DRIVERS and self.has_new_address(name)
            is_same = not has_other_socket(name, before=before, now=self._now)
            if is_moved and is_same and before[name].address not in in_use:
                from charger_agent.drivers.ocpp.renaming import rename_station  # A slow import.

                await rename_station(PrefixedNotes(journal), before[name].address, socket.address)

    @property
    def sold(self) -> list[str]:
        """The outlets whose sales go on after this start, by `CLAIMS` and then by age."""
        sales = self._outlets_of_sales.items()
        return [outlet for dialogue, outlet in sales if dialogue not in self._saved.displaced]

    def displace_sales_at(self, outlets: Collection[str]) -> None:
        """End the sales of outlets that leave their device to another one."""
        sales = {key: each for key, each in self._outlets_of_sales.items() if each in outlets}
        self._saved = msgspec.structs.replace(self._saved, displaced=self._saved.displaced | sales)

    def is_displaced(self, dialogue: bytes) -> bool:
        return dialogue.hex() in self._saved.displaced

    def record_replacement(self, outlet: str, *, now_us: int) -> None:
        """Record that a sale has ended because its outlet's new address has another device."""
        self._replaced_at_us[outlet] = now_us

    def faults(self, now_us: int) -> dict[str, Problem]:
        """Return an alert about the sales that an edit has ended within `SHOWN_US`."""
        ended_us = dict.fromkeys(self._saved.displaced.values(), self._saved.displaced_at_us)
        ended_us |= self._replaced_at_us
        outlets = sorted(name for name, at_us in ended_us.items() if now_us < at_us + SHOWN_US)
        return {"settings": SALES_DISPLACED(outlets=", ".join(outlets))} if outlets else {}

    def has_new_address(self, outlet: str) -> bool:
        old = (self._before or {}).get(outlet)
        return old is not None and old != self._now.get(outlet)

    def new_names(self, outlet: str) -> list[str]:
        """Return the other names that the socket of an outlet has now."""
        return new_names(outlet, before=self._before or {}, now=self._now)


def new_names(outlet: str, *, before: Sockets, now: Sockets) -> list[str]:
    """Return the outlets that have taken over the socket of an outlet."""
    old = before.get(outlet)
    return [name for name, each in now.items() if each == old and before.get(name) != old]
