"""Splits a column's name into words, whatever its language and style."""

import re
import unicodedata
from functools import lru_cache

NAME_LENGTH_MAX = 200
"""Maximum length of the part of a column's name that is used. [characters]"""

_LETTERS = str.maketrans(
    {"ß": "ss", "ø": "o", "Ø": "O", "ł": "l", "Ł": "L", "æ": "ae", "Æ": "Ae", "œ": "oe"}
)
"""Plain replacements for letters that Unicode does not split into a letter and an accent."""

_JOINT = re.compile(
    r"(?<=[a-z]{2})(?=[A-Z][A-Za-z])|(?<=[A-Z]{2})(?=[A-Z][a-z]{2})|(?<=Wh)(?=[A-Z])"
)
"""Matches the boundaries of words in `startDateTime`, `HourUTC` and `UTCTransactionStart`."""

_JOINED_KWH = re.compile(r"(?<=[A-Za-z])(?i:(?<!pea|bul|pac|wee|wor|bru|rui))(?=kWh)")
"""Matches the start of the unit in `ConsumedkWh`. In `PeakWh` or `VerbruikWh`, the k ends a
word."""

_UNIT = re.compile(r"\b(?:([km]) ?)?w ?[.·*-]? ?h(?=e?\b)")
"""Matches a unit of energy in any spelling, such as `kw·h`."""

_WRITTEN_KWH = re.compile(r"\bkilo ?watt ?-?(?:hours?|stunden?)\b")

_KILOWATT = re.compile(r"\bk w\b")

_PER_UNIT = re.compile(r"(?:/|\b(?:per|pro|je|par|por|al|pr|za|a|na)\b) ?1? ?([km]?wh)")
"""Matches "per kilowatt-hour" in many languages."""

_CO2 = re.compile(r"[a-z]*co ?2[a-z]*")


@lru_cache(maxsize=4096)
def words_of(name: str) -> tuple[str, ...]:
    """Return the words of a column's name, in lower case and without accents.

    >>> words_of("Énergie délivrée (kWh)"), words_of("startDateTime"), words_of("End_plugout")
    (('energie', 'delivree', 'kwh'), ('start', 'date', 'time'), ('end', 'plugout'))
    >>> words_of("UTCTransactionStart"), words_of("Prix/kWh"), words_of("CO₂ (g)")
    (('utc', 'transaction', 'start'), ('prix', 'perkwh'), ('co2', 'g'))
    """
    plain = "".join(
        each
        for each in unicodedata.normalize("NFKD", name[:NAME_LENGTH_MAX].translate(_LETTERS))
        if not unicodedata.combining(each)
    )
    parted = _JOINT.sub(" ", _JOINED_KWH.sub(" ", plain).replace("_", " ")).lower()
    parted = _WRITTEN_KWH.sub("kwh", parted)
    units = _PER_UNIT.sub(r" per\1 ", _KILOWATT.sub("kw", _UNIT.sub(r"\1wh", parted)))
    return tuple(re.findall(r"co2|[^\W\d_]+|\d+|[%€$£¥¢]", _CO2.sub(" co2 ", units)))
