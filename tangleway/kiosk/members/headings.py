"""Finds out from its heading what each column of a members' file holds.

The patterns have the usual words of the kiosk's languages, in lower case.
"""

import re
from collections.abc import Sequence

USUAL_ORDER = ("name", "badge", "group", "limit")
"""The columns of a file whose heading is missing, or is not understood."""

WORDS = {
    "limit": "l[ií]mi[e]?t|budget|budżet|plafond|presupuesto",
    "group": "group|grup|groep",
    "first name": r"(first|given|fore).?name|vorname|pr[eé]nom|voornaam|f[oö]rna[mv]n|^imi[eę]$"
    r"|^first$",
    "last name": r"(last|family|sur).?name|(nach|familien|zu)name|nom de famille|achternaam"
    r"|efterna[mv]n|^nazwisko$|^apellido|^cognome$|^last$",
    "badge": r"badge|rfid|card(?!.?holder)|\b(id.?)?tag|uid|karte(?!ninhaber)|carte|kaart|ausweis"
    r"|chip|transponder",
    "name": r"name|naam|na[mv]n|nazwisko|\bnom(e|bre)?\b|member|mitglied|holder|inhaber",
}
"""The order matters: "Group name" and "Member card" are no names."""

NUMBER = re.compile(r"number|nummer|\b(no|id)\b|nr\b|#|since|seit")
"""Matches headings such as "Member no.", which are the last choice for a name."""

UNRELATED = re.compile(
    r"mail|phone|\bt[eé]l|mobil|handy|add?res|street|stra(ss|ß)e|city|town|\b(wohn)?ort\b|zip|plz"
    rf"|post|plate|kennzeichen|iban|date|datum|note|notiz|comment|remark|bemerkung|{NUMBER.pattern}"
)
"""Matches the headings of columns that hold neither a group nor a limit."""


def is_heading(row: Sequence[str]) -> bool:
    """Return whether a first row is a heading in any language: it has no cell like a badge."""
    unnamed = (each for each in map(str.lower, row) if not re.search(WORDS["limit"], each))
    return not any(re.search(r"^[0-9a-f]{8,}$|[0-9].*[0-9]", each) for each in unnamed)


def column_places(heading: Sequence[str]) -> dict[str, list[int]]:
    """Return the columns of each field in `USUAL_ORDER` that a file has. A name may have two."""
    named = _named_places([each.lower().replace("_", " ") for each in heading])
    first, last, name = (named.pop(each, None) for each in ("first name", "last name", "name"))
    # Beside only one of its two parts, "name" is the other one.
    parts = (name if first is None else first, name if last is None else last)
    places = {field: [place] for field, place in named.items()}
    if names := [each for each in dict.fromkeys(parts) if each is not None]:
        places["name"] = names
    if {"name", "badge"} <= places.keys():
        return places

    used = {place for each in places.values() for place in each}
    free = (each for each in range(len(USUAL_ORDER) + len(used)) if each not in used)
    return {field: places.get(field) or [next(free)] for field in USUAL_ORDER}


def _named_places(heading: Sequence[str]) -> dict[str, int]:
    places: dict[str, int] = {}
    for field, words in WORDS.items():
        found = [
            (not re.fullmatch(words, cell), bool(NUMBER.search(cell)), field not in cell, place)
            for place, cell in enumerate(heading)
            if place not in places.values() and re.search(words, cell)
        ]
        if found:
            places[field] = min(found)[-1]
    return places
