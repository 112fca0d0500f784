"""Describes in words which texts a regular expression allows, for error messages."""

import re
import unicodedata

_SHAPE = re.compile(r"\^(?:\[([^\]^]+)\])?\[([^\]^]+)\](\+|\{(\d+)(?:,(\d+))?\})(?:\$|\\Z)")
r"""Matches regular expressions that only list the allowed characters of a text, perhaps with a
separate list for the first character. They end with `\Z`, because `$` would allow a line break at
the end."""

_RANGES = (
    ("0-9a-fA-F", "hexadecimal digits (0-9, a-f)"),
    ("0-9a-f", "hexadecimal digits (0-9, a-f)"),
    ("A-Za-z", "letters a-z"),
    ("a-z", "small letters a-z"),
    ("A-Z", "capital letters A-Z"),
    ("0-9", "digits"),
)
"""Sets of characters with their names."""

_SPELLED = str.maketrans(
    {"ä": "ae", "ö": "oe", "ü": "ue", "Ä": "Ae", "Ö": "Oe", "Ü": "Ue", "ß": "ss"}
)
"""Replacements for letters with umlauts."""


def allowed_by(pattern: str) -> str | None:
    r"""Return what a pattern allows, in words, or None if it is too complex.

    >>> allowed_by(r"^[A-Za-z0-9][A-Za-z0-9._-]{0,63}\Z")
    '1 to 64 letters a-z, digits or . _ - without blanks, starting with a letter or digit'
    """
    shape = _SHAPE.fullmatch(pattern)
    if shape is None:
        return None
    first, rest, times, least, most = shape.groups()

    # The sets of characters with a name, then the other characters one by one.
    names = []
    signs = rest
    for characters, name in _RANGES:
        if characters in signs:
            signs = signs.replace(characters, "")
            names.append(name)
    if signs:
        names.append(" ".join(signs))
    allowed = f"{', '.join(names[:-1])} or {names[-1]}" if len(names) > 1 else names[0]

    first_length = 0 if first is None else 1
    if times != "+":
        low = int(least) + first_length
        high = int(most or least) + first_length
        allowed = f"{low if low == high else f'{low} to {high}'} {allowed}"
    # If only letters and digits are allowed, the start needs no rule of its own.
    start = ", starting with a letter or digit" if first_length and signs else ""
    return f"{allowed} without blanks{start}"


def similar_text(text: str, pattern: str) -> str | None:
    r"""Return the most similar text that a pattern allows, or None.

    Args:
        text: The given text, such as `Köln Süd`.

    >>> similar_text("Köln Süd", r"^[A-Za-z0-9][A-Za-z0-9._-]{0,63}\Z")
    'Koeln-Sued'
    """
    plain = unicodedata.normalize("NFKD", unicodedata.normalize("NFC", text).translate(_SPELLED))
    letters = "".join(sign for sign in plain if not unicodedata.combining(sign))
    similar = re.sub(r"[^A-Za-z0-9._]+", "-", letters).strip("-._")
    return similar if similar and re.search(pattern, similar) else None
