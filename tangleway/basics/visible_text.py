"""Makes text from others harmless: it cannot move the cursor, end a line or reverse the writing.

Names, reasons, vendors and serial numbers come from anybody who can connect. Control characters in
them could change the colours of an engineer's terminal, write to the clipboard or fake a line of
our output. Marks of writing direction could make one name look like another.
"""

import re
import unicodedata

UNFIT = frozenset({"Cc", "Cf", "Cs", "Co", "Cn", "Zl", "Zp"})
"""Unicode categories of invisible characters: control characters, writing directions, surrogates,
line ends."""


def visible(text: str) -> str:
    r"""Return a text as one line, with a blank for each invisible character.

    >>> visible("CP1\x1b[31m\n  ok")
    'CP1 [31m   ok'

    Args:
        text: Text that was received, or a name.
    """
    if text.isascii() and text.isprintable():
        return text
    return "".join(" " if unicodedata.category(one) in UNFIT else one for one in text)


def visible_json(document: str, *, only_ascii: bool = False) -> str:
    r"""Return a JSON document with its invisible characters escaped; its meaning is the same.

    >>> visible_json('["\u202eüber"]')
    '["\\u202eüber"]'

    Args:
        document: The document; line ends between its values are kept.
        only_ascii: Whether to escape all other characters too.
    """
    return _DOUBTFUL.sub(_escape if only_ascii else _escape_if_invisible, document)


def _escape_if_invisible(found: re.Match[str]) -> str:
    """Return the JSON escape of an invisible character, or any other character unchanged."""
    return _escape(found) if unicodedata.category(found[0]) in UNFIT else found[0]


def _escape(found: re.Match[str]) -> str:
    # JSON writes a character as one or two units of 16 bits.
    halves = found[0].encode("utf-16-be", "surrogatepass").hex()
    return "".join(f"\\u{halves[at : at + 4]}" for at in range(0, len(halves), 4))


_DOUBTFUL = re.compile(r"[^\n -~]")
"""Matches every character that may be invisible: all but line feeds and printable ASCII."""
