"""What the words of grid operators and portals say about a column, in Europe's languages."""

import re
from collections.abc import Iterable, Sequence
from functools import lru_cache
from itertools import pairwise

from tangleway.extras.community.settings import Direction
from tangleway.table_readers import is_number, words_of

MILLI_WH = {"Wh": 1e3, "kWh": 1e6, "MWh": 1e9, "W": 1e3 / 4, "kW": 1e6 / 4, "MW": 1e9 / 4}
"""The energy of a quarter hour for a value of 1, by its unit; powers are averages. [mWh]"""

# The qualities `L2` and `L3` of Austria's grid operators; `L1` is measured.
ESTIMATED = 2
PROVISIONAL = 3


def _any_of(*patterns: str) -> re.Pattern[str]:
    """Return a pattern in which `<` and `>` are the ends of a word, which `_` or a digit ends."""
    joined = "|".join(patterns).replace("<", r"(?<![^\W\d_])").replace(">", r"(?![^\W\d_])")
    return re.compile(joined, re.IGNORECASE)


_FEEDS = _any_of(
    r"einspeis|erzeug|r(ü|ue)cklie|(ü|ue)berschuss|<(export|feed|fed>|generat|produ[ck]|produz)",
    r"<(inje[ct]|inmat|såld|teruglever|invoed|returned|immess|immiss|vertid|excedent|to grid)",
    r"\b2\.(8|9|29)\.\d|<A-(?!\w)|(?:^|\s)-A>",
)
_DRAWS = _any_of(
    r"bezug|verbrauch|<(import|draw|consum|consomm|förbruk|forbru|uttag|köpt|verbruik|levering)",
    r"<(afname|offtake|pr[ée]l[èe]v|preliev|soutir|purchased|pobr|pobór|kulutus|from grid)",
    r"\b1\.(8|9|29)\.\d|<A\+|\+A>",
)

DELIVERY = _any_of("lieferung|<(abgabe|deliver)")
"""Has the opposite direction of the column beside it: some say it of the grid, some of a roof."""

AT_THE_GRID = _any_of(r"netz|bezug|einspeis|<(grid|import|export|feed|purchased)")
"""Inverters also list what the roof has produced, and what the house has consumed."""

TARIFF = _any_of(
    r"tarif|<(HT|NT|HP|HC|dag|nacht|tag|day|night|jour|nuit|dal|piek|peak|normaal|laag|hoog)>",
    r"<[TF] ?[1-4]\b|heures (pleines|creuses)|\b[12]\.(8|9|29)\.[1-9]\b",
)

TOTAL = _any_of(r"gesamt|einheitstarif|<(totaa?l|summ?[ea]?>)|\b[12]\.(8|9|29)\.0")

PART = _any_of(
    r"rest(netz|verbrauch|bezug|überschuss)|deckung|anteil|gemeinschaft(?!liche erzeugung$)",
    r"eigenverbrauch|self.?consum|\b(P\.01|G\.0[23])\b",
)
"""What a community has covered, or has left to the supplier."""

NOT_ENERGY = _any_of(
    r"[€$£%°]|m[³3]|blind|rea[ck]t|<(k?varh?|k?vah?|gas|max|min|eur|chf|sek|volt|spannung)>",
    r"preis|kosten|temperat|<(price|prijs|prix|cost|factor|faktor)",
)

REGISTER = _any_of(r"z(ä|ae|a)hlerstand|meterstand|mätarställning|<(stand|index|counter)>")

VALUE = _any_of(
    r"wert>|menge|energ|<(value|volume|usage|quantit|kvantitet|waarde|värde|valeur|valor)"
)

IDENTIFIER = _any_of(r"nummer|<(number|nr|id|ean|serial|contador|meter|z(ä|ae)hler|anlage|code)>")

POWER = _any_of(r"leistung|<(power|puissance|vermogen|effekt|potenza|potencia)>")

UNIT_HEADING = _any_of(r"einheit>|eenheid|enhe[td]|<(units?|unit[eéà]|unidade?|uom)>")

QUALITY_HEADING = _any_of(
    r"qualit|kvalit|kwalit|calidad|g(ü|ue)te|status|statut|validat|ersatzwert|<(estado|stato)>",
    r"<(gemessen.*ermittelt|geschat|estimated)>|^messwert$",
)

_UNUSED = _any_of(r"geen verbruik|no consumption|(pas de|aucune) consommation|kein verbrauch")

REMARK_HEADING = _any_of(
    r"<(stav|state|flags?|tila|laatu|jako[sś][cć]|kennzeichen|remarks?|bemerkung|hinweis|notes?)>",
    r"<(comments?|kommentar|opmerking|info|q|mm)>",
    r"^(valid|g(ü|ue)ltig|(read(ing)?|value) type)$",
)
"""Such a column may say that a zero is no reading, too."""

TYPE_HEADING = _any_of(r"<(type?|tipo|art|kind|soort|source)>")
"""Such a column has statuses only if its cells show it: it may also name tariffs or directions."""

_MEASURED = _any_of(
    r"^(L1|W|A|R|M|OK|A04)$|<(ok|measured|actual|real|r[eé]el|valid|gemessen|gemeten|g(ü|ue)ltig)",
    r"<(wahr|echt|mesur|misurat|uppmätt|mitattu|naměřen|good|final)",
)

_NEGATION = _any_of(r"<(not|no|nicht|kein\w*|niet|geen|non|pas|ej|inte|ei)>")

_NO_VALUE = _any_of(
    r"^(A02|n/?a)$|<(not|no|nicht|kein\w*|niet|geen|non|pas) (de )?(avail|verf|vorh|besch|disp)",
    r"<(not|nicht|niet|non|no|kein\w*|geen) (ok|measur|gemessen|gemeten|mesur|dat|val|wert|mess)",
    r"unknown|unbekannt|unavail|<(not?|kein\w*|nicht)[ _-]?(read|ables|abgeles)|<unread",
)

_GRADES = {
    PROVISIONAL: _any_of(
        r"\bL3\b|^[TVF]$|vorl(ä|ae)ufig|provis|provvis|voorlopig|pr[eé]limin|tempor|fraglich",
        r"fehl|missing|gestört|ung(ü|ue)ltig|invalid|unvalid|(not|niet|nicht|non) (ge)?valid",
    ),
    ESTIMATED: _any_of(
        r"\bL2\b|^(E|EST)$|ersatz|gesch(ä|ae|a)t|estim|stimat|beräknad|uppskatt|interpol|substit",
        r"rechnerisch",
    ),
}

_UNITS = {unit.lower(): unit for unit in MILLI_WH}


@lru_cache(maxsize=4096)
def direction_in(text: str) -> Direction | None:
    """Return what a heading counts, by its words or its OBIS code."""
    if _FEEDS.search(text):
        return Direction.FEEDS
    return Direction.DRAWS if _DRAWS.search(text) else None


def direction_in_title(texts: Iterable[str]) -> Direction | None:
    """Return the only direction in a file's title or name, where `export` means the file itself."""
    found = {direction_in(re.sub("(?i)export|import|produ[ck]t(?!ion)", "", t)) for t in texts}
    return found.pop() if len(found := found - {None}) == 1 else None


@lru_cache(maxsize=4096)
def unit_in(text: str) -> str:
    """Return the unit in a text, or an empty one. A lone `W` may be anything, so it counts last."""
    units = [_UNITS[word] for word in words_of(text) if word in _UNITS]
    return min(units, key=lambda unit: unit == "W", default="")


def is_unit(text: str) -> bool:
    return text.strip("[]() ").lower() in _UNITS


def unit_in_title(rows: Sequence[Sequence[str]]) -> str:
    """Return the unit that a title gives for the values, and not that of a rating such as 11 kW."""
    named = (" ".join(row) for row in rows if any(map(UNIT_HEADING.search, row)))
    below = (
        cell
        for head, row in pairwise(rows)
        for heading, cell in zip(head, row, strict=False)
        if UNIT_HEADING.search(heading) and is_unit(cell)
    )
    plain = (
        cell
        for row in rows
        for cell in row
        if not re.search(r"\d ?[kKM]?W\b", cell) and (is_unit(cell) or unit_in(cell) != "W")
        if unit_in(cell).endswith("Wh") or not any(map(is_number, row))
    )
    return next(filter(None, map(unit_in, (*named, *below, *plain))), "")


def grade_of(status: str) -> int:
    """Return `PROVISIONAL`, `ESTIMATED`, or 0 for a measured value."""
    return next((grade for grade, words in _GRADES.items() if words.search(status)), 0)


def is_known_status(status: str) -> bool:
    """Return whether a status says that its value is measured, estimated or provisional."""
    is_measured = _MEASURED.search(status) and not _NEGATION.search(status)
    return bool(is_measured or grade_of(status) or means_zero(status))


def means_no_value(status: str) -> bool:
    """Return whether a status says that there is no reading."""
    return bool(_NO_VALUE.search(status)) and not grade_of(status)


def is_about_reading(cell: str) -> bool:
    """Return whether a cell is certainly a status, unlike a letter or a bare `unknown`."""
    is_word = len(cell) > len("n/a") and cell.casefold() not in {"unknown", "unbekannt"}
    return is_word and (is_known_status(cell) or means_no_value(cell))


def means_zero(status: str) -> bool:
    """Return whether a status says that an empty cell is no gap."""
    return bool(_UNUSED.search(status))


def describes_values(cell: str) -> bool:
    """Return whether a cell beside a value says which of a meter's values it is."""
    return bool(direction_in(cell) or is_unit(cell) or TARIFF.search(cell) or PART.search(cell))


@lru_cache(maxsize=4096)
def names_energy(heading: str) -> bool:
    words = (VALUE, TARIFF, POWER, REGISTER, DELIVERY)
    is_described = any(each.search(heading) for each in words) and not IDENTIFIER.search(heading)
    return bool(direction_in(heading) or unit_in(heading) or is_described)
