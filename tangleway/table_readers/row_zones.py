"""Reads columns of time zones, and finds a site's zone from the offsets of its times."""

from collections import Counter
from collections.abc import Collection, Iterable
from functools import cache

from ledger_core.units import S_PER_HOUR
from tangleway.table_readers.errors import PastFileError
from tangleway.table_readers.times import SECONDS, offset_s
from tangleway.table_readers.zones import PlaceClock

CANDIDATES = """
    Europe/Brussels Europe/London Europe/Helsinki America/New_York America/Chicago America/Denver
    America/Los_Angeles America/Halifax America/Anchorage America/Santiago Australia/Sydney
    Australia/Adelaide Australia/Darwin Pacific/Auckland Asia/Jerusalem Asia/Kolkata
"""
"""A zone for each common rule of summer time, and for common offsets that are no whole hours."""

FITTING_MIN = 0.95
"""The share of times whose offset must fit a zone. Exports are often wrong when clocks change."""

SEASONS_S = (1_768_435_200, 1_784_073_600)
"""A day in January and one in July, which show both offsets of a zone. [s since 1970]"""

_UTC_NAMES = frozenset({"UTC", "GMT", "UCT", "Zulu", "Universal", "GMT0", "GMT+0", "GMT-0"})


@cache
def zone_in(cell: str) -> int | PlaceClock | None:
    """Return the zone in a cell: a clock for a name, seconds ahead of UTC for `PDT` or `+02:00`."""
    if (ahead_s := offset_s(cell.strip())) is not None:
        return ahead_s
    try:
        return PlaceClock(cell.strip()) if "/" in cell else None
    except PastFileError:
        return None


def local_zone(name: str) -> str:
    """Return the name of a zone; nothing for UTC, which programs write wherever a site is."""
    return "" if name.removeprefix("Etc/") in _UTC_NAMES else name


def zone_of_offsets(offsets: Iterable[tuple[int, int]]) -> str:
    """Return a time zone that explains offsets; empty if there is none, or if they show UTC.

    Args:
        offsets: Times, each with how far its local time was ahead of UTC. [s since 1970, s]
    """
    offsets = [each for each in offsets if SECONDS[0] < each[0] < SECONDS[1]]  # No placeholders.
    counts = Counter(ahead_s for _, ahead_s in offsets)
    if not any(counts):
        return ""
    if fixed := _fixed_zone(counts):
        return fixed
    for name in CANDIDATES.split():
        clock = PlaceClock(name)
        fitting = sum(clock.shown_s(at_s) == at_s + ahead_s for at_s, ahead_s in offsets)
        if fitting >= FITTING_MIN * len(offsets):
            return name
    return ""


def zone_with_offsets(offsets_s: set[int]) -> str:
    """Return a time zone that has just these offsets in a year; empty if none is known."""
    if offsets_s == {0}:
        return "UTC"
    fitting = (
        name
        for name in CANDIDATES.split()
        if {PlaceClock(name).shown_s(at_s) - at_s for at_s in SEASONS_S} == offsets_s
    )
    return _fixed_zone(offsets_s) or next(fitting, "")


def _fixed_zone(offsets_s: Collection[int]) -> str:
    hours, rest_s = divmod(min(offsets_s, default=0), S_PER_HOUR)
    is_fixed = len(offsets_s) == 1 and not rest_s and -12 <= hours <= 14
    return f"Etc/GMT{-hours:+}" if is_fixed else ""
