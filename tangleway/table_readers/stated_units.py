"""Finds a unit in a heading that its reader does not understand, so that it is never ignored."""

import re
from collections.abc import Collection

from tangleway.table_readers.errors import PastFileError
from tangleway.table_readers.questions import VALUE_LENGTH_MAX
from tangleway.table_readers.words import words_of

_OTHER_UNITS = re.compile(
    r"[gt]wh?|[kmg]j|(kilo|mega|giga)?joules?|m?ah|amps?|amperes?|(mm|k)?btu|therms?|kcal"
    r"|k?varh?|(mega|giga)watt\w*"
)
"""Matches the words that are surely units, although no reader converts them."""

_LONE_UNITS = frozenset({"J", "A", "%", "m³", "m3"})
"""These are units only if they stand alone in brackets."""

_SCALE = re.compile(
    r"(?i:\b(0[.,]0*1|1[ .,]?0+) ?[x*\u00d7]? ?[km]?wh?\b|wh? ?[x*\u00d7/] ?(0[.,]0*1|1[ .,]?0+)\b"
    r"|[(\[] ?[x*\u00d7] ?(0[.,]0*1|1[ .,]?0+) ?[)\]])"
)
"""Matches a power of ten beside a unit, as in `0.1 kWh`, `Wh x 10` and `(x100)`."""

_BRACKETS = re.compile(r"[(\[]\s*(?:in )?([^()\[\]]+?)\s*[)\]]")

_REMARK = re.compile(
    r"[A-Za-z][a-z]{3,}\b.*|[AD]C|L[123]|\d+|(?i:net|sum|avg|max|all|(in|ex)\w*\W.*)"
)
"""Matches what stands in brackets, but is no unit, such as `total` or `incl. VAT`."""


def unknown_unit(heading: str) -> str:
    """Return what looks like a unit in the brackets of a heading that names no known one.

    >>> unknown_unit("Energy (kVAh)"), unknown_unit("Energy (total)"), unknown_unit("Energy")
    ('kVAh', '', '')
    """
    parts = (each for each in _BRACKETS.findall(heading) if not _REMARK.fullmatch(each))
    return next(parts, "")[:VALUE_LENGTH_MAX]


def other_unit(heading: str, *, known: Collection[str]) -> str:
    """Return a scale or unit that a heading surely states, and that is not known; or empty.

    Args:
        known: The units that the reader converts, in lower case.
    """
    if scale := _SCALE.search(heading):
        return scale[0].strip("()[] ")
    words = words_of(heading)
    if any(word in known for word in words):
        return ""
    lone = (each for each in _BRACKETS.findall(heading) if each in _LONE_UNITS)
    return next(filter(_OTHER_UNITS.fullmatch, words), "") or next(lone, "")


def check_unit(heading: str, *, known: Collection[str], usual: str) -> None:
    """Refuse a column that surely has a unit which is not known.

    Args:
        known: The units that the reader converts, in lower case.
        usual: The unit that the error recommends.

    Raises:
        PastFileError: The heading states another unit, or a scale.
    """
    if unit := other_unit(heading, known=known):
        raise PastFileError(
            f"the unit {unit!r} of column {heading!r} is not understood: convert its values to"
            f" {usual}, and write that into its heading"
        )


def unit_note(heading: str, *, known: Collection[str], assumed: str) -> str:
    """Return a sentence if a heading may state a unit that is not known; otherwise empty.

    Args:
        known: The units that the reader converts, in lower case.
        assumed: The unit in which the column is read.
    """
    is_known = any(word in known for word in words_of(heading))
    unit = other_unit(heading, known=known) or ("" if is_known else unknown_unit(heading))
    return not_understood(heading, unit, assumed=assumed) if unit else ""


def not_understood(heading: str, unit: str, *, assumed: str) -> str:
    """Return the sentence about a column that is read in another unit than its heading states."""
    return (
        f"{unit!r} in column {heading!r} is not understood as a unit, so its values count as"
        f" {assumed}: write the unit into its heading"
    )
