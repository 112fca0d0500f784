"""A car's journal entries about tokens, cached in memory."""

from typing import Any

from tangleway.runtime import Journal
from tangleway.runtime.journal.note_kinds import NoteChanges, NoteKind, NoteName

NOTES = "tokens/"
"""Prefix of all journal keys for tokens."""


class TokenNotes:
    """The journal entries about one car's tokens. No other code writes these entries.

    Args:
        journal: The car's journal.
    """

    def __init__(self, journal: Journal) -> None:
        self._journal = journal
        self._known: dict[str, bytes] | None = None

    async def get(self, name: str) -> bytes | None:
        return (await self._all_entries()).get(name)

    async def starting_with(self, prefix: NoteKind[Any]) -> dict[NoteName, bytes]:
        """Return the entries whose keys start with a prefix, in order."""
        known = await self._all_entries()
        names = (name for name in sorted(known) if name.startswith(prefix))
        return {prefix + name.removeprefix(prefix): known[name] for name in names}

    async def save(self, notes: NoteChanges) -> None:
        """Save or delete several entries at once; the changes are durable when this returns.

        Args:
            notes: Values by key, None to delete one.
        """
        # After an interruption, the entries are read again.
        known = await self._all_entries()
        self._known = None
        await self._journal.note_all(notes)
        known.update({name: value for name, value in notes.items() if value is not None})
        for name, value in notes.items():
            if value is None:
                known.pop(name, None)
        self._known = known

    async def _all_entries(self) -> dict[str, bytes]:
        if self._known is None:
            self._known = await self._journal.notes(NOTES)
        return self._known
