"""A charger's damaged journal entry is either learned again, or reported as a damaged journal."""

import pytest
import structlog

from charger_agent.drivers.agent_ports import MemoryNotes
from charger_agent.drivers.ocpp import learned_quirks, original_settings
from tangleway.runtime import JournalDamagedError


async def test_damaged_quirks_of_a_station_are_learned_again():
    notes = MemoryNotes()
    await notes.note(learned_quirks.NOTE + "CP1", b"\xc1")
    quirks = learned_quirks.LearnedQuirksStore("CP1", notes=notes, log=structlog.get_logger())

    with structlog.testing.capture_logs() as log:
        await quirks.load("Acme 1.0")

    assert quirks.known == learned_quirks.LearnedQuirks(device="Acme 1.0")
    assert [each["event"] for each in log] == ["ignoring a damaged journal entry"]


async def test_damaged_settings_of_a_stations_owner_are_not_taken_for_none():
    notes = MemoryNotes()
    await notes.note(original_settings.NOTE + "CP1", b'{"Meter')

    with pytest.raises(JournalDamagedError, match=r"CP1.*restore the journal"):
        await original_settings.OriginalSettings("CP1", notes).load()
