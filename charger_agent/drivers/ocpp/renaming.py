"""Passes the journal entries of a station on to its new identity, so that its charges go on."""

from charger_agent.drivers.agent_ports import DriverNotes
from charger_agent.drivers.ocpp import learned_quirks
from charger_agent.drivers.ocpp.limits.possible_limits import LIMITS_NOTE
from charger_agent.drivers.ocpp.transactions.takeover import SESSION_NOTE
from charger_agent.drivers.ocpp.v16 import transaction_book
from charger_agent.drivers.ocpp.v201 import transaction_events

PREFIXES = (
    SESSION_NOTE,
    LIMITS_NOTE,
    transaction_book.NOTE,
    transaction_events.NOTE,
    transaction_events.EVSE_NOTE,
    learned_quirks.NOTE,
)
"""The entries about transactions and limits. The new identity may be another device, which then
reports that it has no such transaction."""


async def rename_station(notes: DriverNotes, old: str, new: str) -> None:
    """Move a station's entries. After a crash, calling this again moves the rest."""
    for prefix in PREFIXES:
        for name, value in (await notes.notes(prefix + old)).items():
            rest = name.removeprefix(prefix + old)
            if not rest or rest.startswith("/"):
                await notes.note(prefix + new + rest, value)
                await notes.note(name, None)
