"""Cleans texts and numbers from the network for a terminal.

Names, states and reasons come from anybody who can use the broker or the ledger. A control
character could move the cursor, change colours or write to the clipboard. A direction mark could
make one name look like another. So the model accepts neither. JSON also allows numbers that are too
large for clocks, totals and maps; the model refuses them.
"""

import re
import unicodedata
from typing import Any

from tangleway.basics.visible_text import UNFIT, visible

NAME_LENGTH_MAX = 64
"""Maximum length of a name, as in the settings. [characters]"""

LINE_LENGTH_MAX = 240
"""Maximum length of a line. This is enough for a reason of 200 characters and the words around it.
[characters]"""

NUMBER_MAX = 10**17
"""Largest accepted distance [m], amount [base units] or time [µs]. This time is in the year 5138,
which Python's dates can still represent."""

_NUMBERS = (int, float)


def plain(value: object, length_max: int = LINE_LENGTH_MAX) -> str:
    """Return a text without control characters, shortened if it is too long.

    Args:
        value: The received value; anything but a text becomes empty.
        length_max: Maximum length of the result, including the `…` at the end of a shortened text.
            [characters]
    """
    if not isinstance(value, str):
        return ""
    text = visible(value[: length_max + 1])
    return text if len(value) <= length_max else text[: length_max - 1] + "…"


def possible(value: Any) -> Any:  # noqa: ANN401 (whatever JSON has)
    """Return a received JSON value, in which numbers out of range are replaced by 0."""
    if isinstance(value, _NUMBERS):
        return value if -NUMBER_MAX <= value <= NUMBER_MAX else 0
    if isinstance(value, dict):
        return {key: it if isinstance(it, str) else possible(it) for key, it in value.items()}
    if isinstance(value, list):
        return [possible(item) for item in value]
    return value


def plain_json(document: bytes) -> bytes:
    """Return a JSON document without control characters in its texts.

    Use it for documents from the network or a file, if the model does not clean each text.
    """
    if b"\\" in document:
        document = _ESCAPE.sub(_plain_escape, document)
    if document.isascii():
        return document
    text = document.decode("utf-8", errors="replace")
    unfit = {
        ord(character): " " for character in set(text) if unicodedata.category(character) in UNFIT
    }
    return text.translate(unfit).encode() if unfit else document


_ESCAPE = re.compile(rb"\\(?:u[0-9a-fA-F]{4}|.)", re.DOTALL)


def _plain_escape(found: re.Match[bytes]) -> bytes:
    """Return a JSON escape if it represents a visible character, else a space."""
    return found[0] if found[0] in {b'\\"', b"\\\\", b"\\/"} else b" "
