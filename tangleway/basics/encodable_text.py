"""Replaces characters that a terminal's encoding lacks with similar ones of the same width."""

import codecs
import unicodedata
from functools import lru_cache

SIMILAR = "tangleway.similar"
"""The name of the error handler, for the argument `errors` of a stream."""

_LOOKALIKES = {
    "E": "€",
    "L": "£Ł",
    "Y": "¥",
    "O": "Ø",
    "l": "ł",
    "s": "ß",
    "u": "µμ",
    "o": "ø°○◌◇",
    "x": "✗\u00d7",
    "v": "✓↓▼",
    "^": "↑▲",
    ">": "→▶►≥",
    "<": "←◀≤",
    "-": "─━═╴╶╌┄▔—↔\u2013\u2212",
    "|": "│┃║╵╷╎┆▏▎▕‖",
    "_": "▁▂",
    "*": "●•◆◐",
    "#": "■▪",
    ".": "·░",
    "~": "≈",
    "'": "\u2018\u2019",
    '"': "“”„",
}
_REPLACEMENTS = {each: plain for plain, signs in _LOOKALIKES.items() for each in signs}


def encodable(text: str, encoding: str) -> str:
    """Return a text that an encoding can represent.

    >>> encodable("● Zoë Dvořák 会 2.50 €", "latin-1")
    '* Zoë Dvorák ?? 2.50 E'
    """
    return text if text.isascii() else text.encode(encoding, SIMILAR).decode(encoding)


def is_unicode(encoding: str | None) -> bool:
    """Return whether a stream's encoding has every character. Streams in memory have none."""
    return encoding is None or codecs.lookup(encoding).name.startswith("utf")


@lru_cache(maxsize=1024)
def _replacement(character: str) -> str:
    if character in _REPLACEMENTS:
        return _REPLACEMENTS[character]
    if "─" <= character <= "▟":  # Lines of boxes, then blocks.
        return "+" if character < "▀" else "#"
    category = unicodedata.category(character)
    if category == "Cs":  # A byte of a file name in another encoding.
        return ascii(character).strip("'")
    if category in {"Mn", "Me", "Cf"}:
        return ""
    if unicodedata.east_asian_width(character) in {"W", "F"}:
        return "??"
    base = unicodedata.normalize("NFKD", character)[0]
    return base if base.isascii() and (base.isalnum() or base in " .") else "?"


def _replace(error: UnicodeError) -> tuple[str, int]:
    if not isinstance(error, UnicodeEncodeError):
        raise error
    return "".join(map(_replacement, error.object[error.start : error.end])), error.end


codecs.register_error(SIMILAR, _replace)
