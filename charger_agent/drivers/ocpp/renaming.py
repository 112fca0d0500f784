"""Passes the journal entries of a station on to its new identity, so that its charges go on."""

import charger_agent.drivers.ocpp.v16.charge_point  # They declare the kinds of entries.
import charger_agent.drivers.ocpp.v201.charging_station  # noqa: F401
from charger_agent.drivers.agent_ports import DriverNotes
from tangleway.runtime.journal.note_kinds import declared_kinds

PREFIXES = tuple(kind for kind in declared_kinds() if kind.follows_station)
"""The entries about transactions and limits. The new identity may be another device, which then
reports that it has no such transaction."""


async def rename_station(notes: DriverNotes, old: str, new: str) -> None:
    """Move a station's entries. After a crash, calling this again moves the rest."""
    for prefix in dict.fromkeys(PREFIXES):
        for name, value in (await notes.notes(prefix + old)).items():
            rest = name.removeprefix(prefix + old)
            if not rest or rest.startswith("/"):
                await notes.note(prefix + f"{new}{rest}", value)
                await notes.note(prefix + f"{old}{rest}", None)
