"""Finds the time zone that a table states: in the heading of its times, a column, title or foot."""

import re
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import NamedTuple
from zoneinfo import available_timezones

from ledger_core.units import S_PER_HOUR
from tangleway.table_readers.questions import VALUE_LENGTH_MAX
from tangleway.table_readers.row_zones import local_zone, zone_in, zone_with_offsets
from tangleway.table_readers.tables import TextTable
from tangleway.table_readers.times import offset_s
from tangleway.table_readers.words import words_of

_NAMES = {
    "Etc/GMT-1": r"(CET|MEZ)\W+(?i:(no|without|ohne|keine) (dst|daylight|summer|sommerzeit))",
    "Europe/Brussels": r"CES?T|MES?Z|(?i:central europe\w* (\w+ )?time|mitteleuropäische)",
    "Europe/Helsinki": r"EES?T|OES?Z|(?i:eastern europe\w* (\w+ )?time)",
    "Europe/London": r"(?<=[(/])BST|BST(?=/)|UK [Tt]ime",
    "America/New_York": r"(?<=[(/])EDT|(?i:(?<!australian )eastern (\w+ )?time)",
    "America/Chicago": r"(?<=[(/])CDT",
    "America/Denver": r"(?<=[(/])MDT",
    "America/Los_Angeles": r"(?<=[(/])PDT|(?i:pacific (\w+ )?time)",
    "Australia/Sydney": "AEDT",
    "Australia/Brisbane": "AEST",
}
"""The names of zones. Many write `CET` all year, so summer and winter time are the same zone."""

_DOUBTFUL_NAMES = {
    "Europe/Lisbon": "WES?T",
    "Europe/London": "BST",
    "America/New_York": "E[DS]T",
    "America/Chicago": "CDT",
    "America/Denver": "MDT",
    "America/Los_Angeles": "P[DS]T",
}
"""These may also mean a region, a firm or a tax, so they count only in a text about time."""

_ANY_CASE = re.compile(r"ces?t|mes?z|ees?t|wes?t|bst|utc|gmt|zulu")
"""Matches the names that count in lower case too, as in `start_utc`."""

_UTC = (
    r"UTC|GMT|ZULU|(?<=\()(Z|utc|(UT|TU)(?=\)))|(?<=imes )utc|(?<= in )utc"
    r"|(?i:coordinated universal|universal time|weltzeit|temps universel|greenwich mean)"
)

_TIME_WORD = r"(?i:time|stamp|date|datum|zeit|hour|start|end)"
_UTC_BESIDE_TIME = re.compile(
    rf"(?<![^\W_])(?i:utc|gmt)(?={_TIME_WORD})"
    rf"|{_TIME_WORD}((?i:utc|gmt)|(_z|[ _-]?\[?Z)(?![+-]))(?![^\W_])"
)
"""Matches the zone in `utctime`, `timeutc` and `Time Z`."""

_BARE_OFFSET = re.compile(r"(?<=[(\[])(?=[+\u2212-]\d\d:\d\d[)\]])")
"""Matches where `Start (+01:00)` lacks the word `UTC`."""

_UNKNOWN_ZONE = re.compile(
    r"(?<=[(\[])(?:(?!(?:[DL]ST|LT)\b)[A-Z]{1,4}T|MSK|WIB|WITA|[+\u2212-]\d{1,4}"
    r"|(?i:(?!local|charg|start|end|date|unix|epoch|clock)\w+(?: \w+)? time|normalzeit|winterzeit"
    r"|sommerzeit))(?<!START)(?=[)\]])"
    r"|(?<![^\W_])(?:(?![DL]ST|(?:LA|PA|PO|CO|TE)ST)[A-Z]{1,2}[SD]T|MSK)$"
    r"|\b(?:Africa|America|Asia|Atlantic|Australia|Europe|Pacific|US)/\w+"
    r"|(?:UTC|GMT) ?[+\u2212-] ?\d[\d:.,]*"
)
"""Matches a zone in a heading that has no certain meaning, such as `IST` or `UTC+5.5`."""

_PLACE = re.compile(r"\b[A-Z][A-Za-z]+/[A-Z][\w+/-]+")
_OFFSET = re.compile(
    r"(?i:UTC|GMT|(?<=\d)/) ?([+\u2212-]) ?(1[0-4]|0?\d)(?::?([034][05])(?::00)?)?(?![:.,]?\d)"
)
_ANY_OFFSET = re.compile(r"(?i:UTC|GMT) ?[+\u2212-] ?\d{1,2}(?:[:.,]\d\d?)?(?![\d:.,/-]*\d)")
_OFFSET_AND_CITY = re.compile(r"\((?:UTC|GMT)[^)]{0,7}\) (\w+)")
"""Matches Windows' `(UTC+01:00) Amsterdam`, which has summer time in spite of its offset."""

_LABEL = re.compile(
    r"time.?zone|zeitzone|tijdzone|tidss?[sz]on|fuseau|fuso |(zona|huso) horari|strefa czas"
    r"|aikavyöhyke|časové pásmo|utc.?offset|\btz\b|\btime(s|stamps) (are )?in\b",
    re.IGNORECASE,
)
_LOCAL = re.compile(r"lo[ck]al|ortszeit", re.IGNORECASE)
_TIMESTAMP = re.compile(
    r"(?<![+\u2212\d-])\d\d?:\d\d(:\d\d)?( ?[AP]M)? ?\(?[A-Z]{3,4}\b([+-][\d:]+)?"
)
"""Matches a time with a zone of its own, such as that of the export."""

TITLE_LENGTH_MAX = 10_000
"""How much of a title is searched. [characters]"""

ZONE_LENGTH_MAX = 60
"""How far behind its label a zone may end. [characters]"""

FIRST_CELLS = 20
"""A column of zones shows one within so many rows."""

Column = tuple[str, Iterable[str]]
"""A column's heading, and its cells. Only those of a column of zones are read to the end."""


class StatedZone(NamedTuple):
    """What a table says about the zone of its times."""

    name: str = ""
    """A name for `PlaceClock`; empty if no zone is stated, or if it is not understood."""
    note: str = ""
    """A sentence for the user if it is not understood."""


def stated_zone(heading: str, *, columns: Iterable[Column], title: str) -> StatedZone:
    """Return the zone in the heading of the times, or else in a column, or else in the title."""
    if zone := named_zone(heading):
        return StatedZone(zone)
    stated = next(_zones_of_columns(columns), None) or _zone_of_title(title[:TITLE_LENGTH_MAX])
    if stated.name == "UTC" and _LOCAL.search(heading):
        stated = StatedZone()
    if stated.note or not (unknown := _UNKNOWN_ZONE.search(heading.strip())):
        return stated
    # A zone with summer time explains an abbreviation, but a title's `UTC` may mean other times.
    is_explained = stated.name and not stated.name.startswith(("UTC", "Etc/"))
    return stated if is_explained else StatedZone(stated.name, _not_understood(unknown[0]).note)


def other_zone_note(heading: str, *, zone: str) -> str:
    """Return a sentence if the heading of further times states another zone than `zone`."""
    stated = stated_zone(heading, columns=(), title="")
    if stated.name in {"", zone}:
        return stated.note
    return (
        f"the time zone of column {heading!r} is not that of the starts, so it has no effect: write"
        " all times in one zone"
    )


def zone_of_table(sheet: TextTable, heading: str) -> StatedZone:
    """Return the zone that a table states for the times with a heading."""
    columns = ((name, sheet.cells(at)) for at, name in enumerate(sheet.header))
    # If a table has its times on two clocks, the title may mean the other one.
    has_other = any(named_zone(name) == "UTC" for name in sheet.header if not _LABEL.search(name))
    around = "" if has_other else f"{sheet.about} {sheet.foot}"
    return stated_zone(heading, columns=columns, title=around)


def named_zone(text: str) -> str:
    """Return the zone in a text about time; empty if there is none.

    >>> named_zone("MTU (CET/CEST)"), named_zone("HourUTC"), named_zone("Start (UTC+1)")
    ('Europe/Brussels', 'UTC', 'Etc/GMT-1')
    """
    text = _UTC_BESIDE_TIME.sub(" UTC ", _BARE_OFFSET.sub("UTC", text))
    words = (word.upper() for word in words_of(text) if _ANY_CASE.fullmatch(word))
    return _zone_in_text(" ".join((text, *words)), _NAMES.items(), _DOUBTFUL_NAMES.items())


def _zone_in_text(text: str, *names: Iterable[tuple[str, str]]) -> str:
    if place := next(filter(zone_in, _PLACE.findall(text)), ""):
        return local_zone(place) or "UTC"
    for zone, pattern in (pair for each in names for pair in each):
        if re.search(rf"\b({pattern})\b", text):
            return zone
    if city := _OFFSET_AND_CITY.search(text):
        places = (each for each in available_timezones() if each.endswith(f"/{city[1]}"))
        if place := min(filter(local_zone, places), default=""):
            return place
    if not re.search(rf"\b({_UTC})\b", text):
        return ""
    if not (offsets_s := _offsets_s(text)) and _ANY_OFFSET.search(text):
        return ""  # An offset that is not understood is not 0.
    return zone_with_offsets(offsets_s or {0})


def _offsets_s(text: str) -> set[int]:
    return {
        (int(hours) * S_PER_HOUR + int(minutes or 0) * 60) * (1 if sign == "+" else -1)
        for sign, hours, minutes in _OFFSET.findall(text)
    }


def _zones_of_columns(columns: Iterable[Column]) -> Iterator[StatedZone]:
    for heading, cells in columns:
        rest = map(str.strip, cells)
        first = next(filter(None, islice(rest, FIRST_CELLS)), "")
        is_only_zone = " " not in first and _zone_in_text(first, _NAMES.items())
        is_offset = "offset" in heading.lower() and re.fullmatch(r"[+-]\d\d:\d\d", first)
        if first and (is_only_zone or is_offset or _LABEL.search(heading)):
            yield _zone_of_cells(sorted({first, *rest} - {"", heading}))


def _zone_of_cells(cells: list[str]) -> StatedZone:
    """Return the one zone that explains all cells, such as `+01:00` and `+02:00`."""
    texts = [re.sub(r"^(?=[+-]\d)|^Z$", "UTC", re.sub(r"^(?=\d)", "+", each)) for each in cells]
    if any(re.fullmatch(r"UTC[+-]0*[1-9]\d+", each) and not _offsets_s(each) for each in texts):
        return _not_understood(", ".join(cells))  # Minutes or seconds, whose sign may be reversed.
    zones = set(map(named_zone, texts)) - {""}
    if len(zones) > 1:
        known_s = _offsets_s(" ".join(texts))
        known_s |= {ahead_s for each in texts if (ahead_s := offset_s(each)) is not None}
        zones = {zone_with_offsets(known_s)} - {""}
    return StatedZone(zones.pop()) if zones else _not_understood(", ".join(cells))


def _zone_of_title(title: str) -> StatedZone:
    if label := _LABEL.search(title):
        stated = title[label.end() :][:ZONE_LENGTH_MAX].strip(" :=")
        if zone := named_zone(re.sub(r"^(?=[+-]\d)", "UTC", _TIMESTAMP.sub("", stated))):
            return StatedZone(zone)
    zone = _zone_in_text(_TIMESTAMP.sub("", title), _NAMES.items())
    if not zone and label:
        return _not_understood(stated)
    # `Local time (UTC+2)` names only the offset on the day of the export.
    is_fixed = zone.startswith(("UTC", "Etc/"))
    return StatedZone("" if is_fixed and _LOCAL.search(title) else zone)


def _not_understood(text: str) -> StatedZone:
    if not text or _LOCAL.search(text):
        return StatedZone()
    return StatedZone(
        note=f"the time zone {text[:VALUE_LENGTH_MAX]!r} is not understood, so it has no effect:"
        " write it like Europe/Vienna or UTC+1"
    )
