"""The mark by which restored data knows that it is old; `restore_tables` stores it."""

import msgspec


class RestoreMark(msgspec.Struct, frozen=True, kw_only=True):
    """The latest restore of a file. Whatever has happened between its two times is missing.

    No start removes the mark, so a crash cannot lose it. It is therefore found at every later start
    too: ask `has_open` whether it concerns a session.
    """

    backup_at_us: int
    """When the backup was made. [µs since 1970]"""
    restored_at_us: int
    """When it was restored. [µs since 1970]"""
    dialogues: frozenset[str] = frozenset()
    """The ids of the dialogues that were open in the backup, hexadecimal."""

    def has_open(self, dialogue: bytes) -> bool:
        """Return whether a dialogue was open in the backup, and so may have ended since."""
        return dialogue.hex() in self.dialogues
