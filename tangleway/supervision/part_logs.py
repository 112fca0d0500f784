"""Passes on the warnings in the logs of running parts, as lines for people."""

import json
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from tangleway.settings.log_lines import FAILED, for_people

READ_SIZE_MAX = 1 << 20
"""The most that is read of a log at once. [bytes]"""

CONNECTED = "the station is here"
"""The only event that is passed on although it is no warning."""


class PartLog:
    """The log file of one part, from its present end on."""

    def __init__(self, name: str, file: Path) -> None:
        self._name = name
        self._file = file
        self._position = file.stat().st_size if file.exists() else 0

    def new_warnings(self) -> Iterator[str]:
        """Yield the warnings and errors since the last call; the keeper reports a fatal one."""
        lines = b""
        with suppress(OSError), self._file.open("rb") as log:
            is_shortened = self._file.stat().st_size < self._position
            log.seek(0 if is_shortened else self._position)
            content = log.read(READ_SIZE_MAX)
            lines = content[: content.rfind(b"\n") + 1 or len(content) // READ_SIZE_MAX]
            self._position = log.tell() - len(content) + len(lines)

        for line in lines.splitlines():
            with suppress(ValueError):
                event = json.loads(line)
                if isinstance(event, dict) and _is_news(event):
                    event["event"] = event.pop("text", event.get("event"))
                    event |= {"agent": self._name, "timestamp": "", "exception": ""}
                    event |= {"outlet": ""} if "station" in event else {}
                    yield for_people(None, "", event)


def _is_news(event: dict[str, object]) -> bool:
    # At each start, each outlet gets a warning while its station is awaited.
    if event.get("event") == FAILED or event.get("is_awaited"):
        return False
    return event.get("level") in {"warning", "error", "critical"} or event.get("event") == CONNECTED
