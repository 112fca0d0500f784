"""A journal's notes as a conversion sees them: the stored ones, and its own changes on top."""

import sqlite3
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import msgspec

Fields = dict[str, Any]
"""A note's value, decoded without a class."""

_LAST_LETTER = "\U0010ffff"


class StoredNotes:
    """Reads the notes of a journal, and collects changes without saving them.

    Args:
        now_us: The time of the conversion. [µs since 1970]
    """

    def __init__(self, file: sqlite3.Connection, *, now_us: int) -> None:
        self.file = file
        self.now_us = now_us
        self.changes: dict[str, bytes | None] = {}
        """The new values by name; None deletes a note."""

    def get(self, name: str) -> bytes | None:
        if name in self.changes:
            return self.changes[name]
        found = self.file.execute("SELECT value FROM note WHERE name = ?", (name,)).fetchone()
        return None if found is None else bytes(found[0])

    def under(self, prefix: str) -> dict[str, bytes]:
        """Return the notes with a prefix, by the rest of their names and in that order."""
        chosen = "SELECT name, value FROM note WHERE name >= ? AND name < ?"
        stored = dict(self.file.execute(chosen, (prefix, prefix + _LAST_LETTER)))
        stored |= {name: value for name, value in self.changes.items() if name.startswith(prefix)}
        kept = sorted(name for name, value in stored.items() if value is not None)
        return {name.removeprefix(prefix): stored[name] for name in kept}

    def take(self, prefix: str) -> dict[str, bytes]:
        """Delete the notes with a prefix, and return them like `under`."""
        taken = self.under(prefix)
        self.changes |= dict.fromkeys(prefix + key for key in taken)
        return taken

    def set_json(self, name: str, value: object) -> None:
        self.changes[name] = msgspec.json.encode(value)

    def editing(
        self, prefix: str, *, containing: bytes = b"", is_binary: bool = False
    ) -> Iterator[tuple[str, Fields]]:
        """Yield the key and the fields of each note with a prefix, and keep what the loop changes.

        A damaged note stays as it is, so that its own reader decides what follows from that.

        Args:
            containing: Only notes with these bytes are decoded.
            is_binary: Whether the notes are MessagePack instead of JSON.
        """
        form = msgspec.msgpack if is_binary else msgspec.json
        for key, value in self.under(prefix).items():
            fields = None
            with suppress(msgspec.DecodeError, UnicodeDecodeError):
                fields = form.decode(value, type=Fields) if containing in value else None
            if fields is not None:
                before = form.encode(fields)
                yield key, fields
                if (after := form.encode(fields)) != before:
                    self.changes[prefix + key] = after
