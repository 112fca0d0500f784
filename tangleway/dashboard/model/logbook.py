"""The log: events as lines for people."""

import msgspec

from tangleway.alerts.alert import Level as Level

LINES_KEPT = 5_000
"""Maximum number of log lines kept. A busy city fills them within minutes; they need half a
megabyte."""


class LogLine(msgspec.Struct, frozen=True, array_like=True):
    at_us: int
    """When the line reached the viewer. [µs]"""
    level: Level
    """The line's severity."""
    who: str
    """The agent or source that the line is about."""
    text: str
    """The event."""
    number: int = 0
    """The line's serial number."""
    is_normal_end: bool = False
    """Whether the line only says that a process has ended as planned."""


class Logbook(msgspec.Struct):
    """The latest lines."""

    lines: list[LogLine] = []
    """The log lines, oldest first."""
    written: int = 0
    """Number of lines ever written, deleted ones included."""

    def write(
        self,
        at_us: int,
        who: str,
        text: str,
        *,
        level: Level = Level.INFO,
        is_normal_end: bool = False,
    ) -> None:
        """Add a line.

        Args:
            at_us: When the event happened. [µs]
            who: The agent or source that it concerns.
            text: The event.
            level: The line's severity.
        """
        self.lines.append(LogLine(at_us, level, who, text, self.written, is_normal_end))
        self.written += 1
        # Shortened rarely, because each time moves all remaining lines.
        if len(self.lines) > 1.1 * LINES_KEPT:
            del self.lines[:-LINES_KEPT]

    @property
    def evicted(self) -> int:
        """Number of deleted lines."""
        return self.written - len(self.lines)
