"""Finds out from its heading what each column of a members' file holds.

The patterns have the usual words of the kiosk's languages, in lower case.
"""

import re
from collections.abc import Sequence

USUAL_ORDER = ("name", "badge", "group", "limit")
"""The columns of a file whose heading is missing, or is not understood."""

REQUEST_FIELDS = ("ready by", "kwh", "minimum kwh", "own outlet")
"""Further columns, which are only found by their headings."""

ENERGY_WORDS = r"kwh|[eé]nerg(y|ie|[ií]a|i)"

READY_WORDS = r"^(ready|fertig|bereit|prête?|klaar|klar|list[oa]|pront[oa]|gotow[ey])(by)?\b"
"""These come before a "Departure", which may also be the day on which a member moves out."""

WORDS = {
    "ready by": rf"{READY_WORDS}|^(?!.*dat[eu])"
    r"(usual |time of |heure de |hora de |ora di |godzina )?"
    r"(departure|d[eé]parts?\b|leav(es?|ing)\b|abfahrt|vertrek|avre[i]?s[ae]|salida|partenza"
    r"|(od|wy)jazd)",
    "minimum kwh": rf"^(({ENERGY_WORDS}|charge|carga|carica)\W*)?(m[ií]n(im\w+|dest)?)\W*"
    rf"({ENERGY_WORDS}|charge|ladung|lading)?\W*(in )?(kwh)?\W*$",
    "kwh": r"^((usual|requested|required|needed|expected) |(need|bedarf|lademenge)\W+)?"
    rf"\W?({ENERGY_WORDS})( ?(need(ed)?|required|demand|bedarf|menge|behov))?\W*(in )?(kwh)?\W*$",
    "own outlet": r"\bown.?outlet|eigener ladepunkt|eigen laadpunt",
    "limit": "l[ií]mi[e]?t|budget|budżet|plafond|presupuesto",
    "group": "group|grup|groep",
    "first name": r"(first|given|fore).?name|vorname|pr[eé]nom|voornaam|f[oö]rna[mv]n|^imi[eę]$"
    r"|^first$",
    "last name": r"(last|family|sur).?name|(nach|familien|zu)name|nom de famille|achternaam"
    r"|efterna[mv]n|^nazwisko$|apellido|^cognome$|^last$",
    "badge": r"badge|rfid|card(?!.?holder)|\b(id.?)?tag|uid|karte(?!ninhaber)|carte|kaart|ausweis"
    r"|chip|transponder|fob|laadpas|tarjeta|tessera",
    "name": r"name|naam|na[mv]n|nazwisko|\bnom(e|bre)?\b|member|mitglied|holder|inhaber",
}
"""The order matters: "Group name" and "Member card" are no names."""

OTHER_LIMIT = re.compile(
    r"k?wh\b|\bkw\b|%|da(y|ily)|week|year|annual|quarter|tages|täglich|woche|jahr|jähr|quartal"
    r"|\b(h|hours?|min|minutes?|std|stunden|sessions?|charges?|tag|jour|an|dag|jaar)\b"
)
"""Matches the heading of a limit that is not money for a month."""

BADGE_LIKE = re.compile(r"(VID:|0x)?([0-9A-F][: ]?){7,}", re.IGNORECASE)

VALIDITY = re.compile(r"stat(us|e\b)|a[ck]tive?\b|block|sperr|expir|valid|gültig|until|\bbis\b")
"""Matches the usual headings of states and end dates, which hold no other field."""

NUMBER = re.compile(r"number|nummer|\b(no|id)\b|nr\b|#|since|seit")
"""Matches headings such as "Member no.", which are the last choice for a name."""

UNRELATED = re.compile(
    r"mail|phone|\bt[eé]l|mobil|handy|add?res|street|stra(ss|ß)e|city|town|\b(wohn)?ort\b|zip|plz"
    rf"|post|plate|kennzeichen|iban|date|datum|note|notiz|comment|remark|bemerkung|{NUMBER.pattern}"
)
"""Matches the headings of columns that hold neither a group nor a limit."""


def is_heading(row: Sequence[str]) -> bool:
    """Return whether a first row is a heading in any language: it has no cell like a badge."""
    words = re.compile(r"[g-z].*\s|\s.*[g-z]")  # A number among words, as in "Fee 2027".
    if len(row) == 1 and any(map(BADGE_LIKE.fullmatch, row[0].split())):
        return False  # A row without its separator.
    others = (each for each in map(str.lower, row) if not words.search(each))
    return not any(re.search(r"^[0-9a-f]{8,}$|[0-9].*[0-9]", each) for each in others)


def column_places(heading: Sequence[str], rows: Sequence[Sequence[str]]) -> dict[str, list[int]]:
    """Return the columns of each field that a file has.

    A name may be in two columns, and a member's badges in several.
    """
    titles = [each.lower().replace("_", " ") for each in heading]
    with_ids = {at for row in rows for at, cell in enumerate(row) if BADGE_LIKE.fullmatch(cell)}
    for at, title in enumerate(titles):  # The unit may be in the cells instead.
        cells = [row[at].lower() for row in rows if at < len(row) and row[at]]
        if cells and all(each.endswith("kwh") for each in cells) and "kwh" not in title:
            titles[at] += " kwh"
    named = _named_places(titles, with_ids)
    first, last, name = (named.pop(each, None) for each in ("first name", "last name", "name"))
    # Beside only one of its two parts, "name" is the other one.
    parts = (name if first is None else first, name if last is None else last)
    places = {field: [place] for field, place in named.items()}
    if names := [each for each in dict.fromkeys(parts) if each is not None]:
        places["name"] = names
    if "badge" in places:  # Such as "Badge 2" beside "Badge".
        stems = [re.sub(r"[\W\d]", "", each) for each in titles]
        places["badge"] = [at for at, each in enumerate(stems) if each == stems[named["badge"]]]
    if {"name", "badge"} <= places.keys():
        return places

    used = {place for each in places.values() for place in each}
    used |= {at for at, title in enumerate(titles) if at not in with_ids and NUMBER.search(title)}
    used |= {at for at, title in enumerate(titles) if "kwh" in title}
    used |= {at for at, title in enumerate(titles) if _is_about_validity(title, at in with_ids)}
    used |= {at for at, title in enumerate(titles) if re.search(WORDS["limit"], title)}
    free = [each for each in range(len(USUAL_ORDER) + len(used)) if each not in used]
    ids = [at for at, title in enumerate(titles) if at in with_ids and not UNRELATED.search(title)]
    if names and ids and ids[0] != free[0]:  # The columns are not in the usual order.
        return places | {"badge": ids[:1]}
    return places | {field: places.get(field) or [free.pop(0)] for field in USUAL_ORDER}


def _is_about_validity(title: str, has_ids: bool) -> bool:
    """Return whether a title such as `Card status` or `Member until` only mentions a field."""
    return not has_ids and bool(VALIDITY.search(title))


def _named_places(titles: Sequence[str], with_ids: set[int]) -> dict[str, int]:
    """Return the best column for each key of `WORDS` that a title matches."""
    places: dict[str, int] = {}
    for field, words in WORDS.items():
        ranks = {
            place: (
                field == "badge" and place in with_ids,
                field == "ready by" and bool(re.search(READY_WORDS, title)),
                bool(re.fullmatch(words, title)),
                not NUMBER.search(title),
                field in title,
            )
            for place, title in enumerate(titles)
            if place not in places.values()
            and re.search(words, title)
            and not (field == "limit" and OTHER_LIMIT.search(title))
            and not (
                field in {"name", "badge", "group"} and _is_about_validity(title, place in with_ids)
            )
        }
        if ranks:
            places[field] = max(ranks, key=ranks.__getitem__)
    return places
