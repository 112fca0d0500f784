"""The values that a station's settings had before the agent first changed them."""

from collections.abc import Mapping

from charger_agent.drivers.agent_ports import DriverNotes
from tangleway.runtime import JournalNotes
from tangleway.runtime.journal.note_kinds import NoteKind

NOTE = NoteKind("ocpp_originals/", dict[str, str], of_driver=True)
"""Prefix of the journal key. The station's identity follows it."""


class OriginalSettings:
    """The saved settings of one station, by key; in OCPP 2.0.1, by `Component.Variable`."""

    def __init__(self, identity: str, notes: DriverNotes) -> None:
        self._note = JournalNotes(notes, NOTE.of(identity))

    async def load(self) -> dict[str, str]:
        return await self._note.get() or {}

    async def add(self, values: Mapping[str, str]) -> None:
        """Save values that are about to be changed. A key keeps the value that was saved first."""
        saved = await self.load()
        if values.keys() - saved.keys():
            await self.replace({**values, **saved})

    async def replace(self, values: Mapping[str, str]) -> None:
        await self._note.set("", dict(values) or None)
