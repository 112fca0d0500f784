"""Local time: finds the time zone in a column's name, and converts times."""

from collections.abc import Sequence
from datetime import UTC, datetime, tzinfo
from functools import lru_cache
from zoneinfo import ZoneInfo

from ledger_core.units import S_PER_HOUR
from tangleway.table_readers.errors import PastFileError

_NAMED = {
    "utc": "UTC", "gmt": "UTC", "zulu": "UTC",
    "cet": "Europe/Brussels", "cest": "Europe/Brussels", "mez": "Europe/Brussels",
    "mesz": "Europe/Brussels", "eet": "Europe/Helsinki", "eest": "Europe/Helsinki",
    "wet": "Europe/Lisbon", "west": "Europe/Lisbon", "bst": "Europe/London",
}  # fmt: skip
"""Time zones by abbreviation; those for summer and winter time are the same zone."""


def named_zone(words: Sequence[str]) -> str:
    """Return the time zone in a column's name, such as `MTU (CET/CEST)`; empty if there is none."""
    return next((_NAMED[word] for word in words if word in _NAMED), "")


class PlaceClock:
    """Converts between UTC and the local time of a place.

    Args:
        zone: The place's time zone, such as `Europe/Amsterdam`, or a known abbreviation; empty:
            UTC.

    Raises:
        PastFileError: There is no such time zone.
    """

    def __init__(self, zone: str | tzinfo) -> None:
        if isinstance(zone, str):
            try:
                zone = ZoneInfo(zone or "UTC")
            except (ValueError, OSError, KeyError) as error:
                raise PastFileError(
                    f"{zone} is not a time zone: write it like Europe/Amsterdam"
                ) from error
        self._zone = zone
        self._ahead_s = lru_cache(maxsize=100_000)(self._find_ahead_s)
        self._shown_ahead_s = lru_cache(maxsize=100_000)(self._find_shown_ahead_s)

    def __reduce__(self) -> tuple[type["PlaceClock"], tuple[tzinfo]]:
        """Leave out the caches, which cannot be pickled."""
        return PlaceClock, (self._zone,)

    def shown_s(self, at_s: float) -> float:
        """Convert a Unix time to the place's local time. [s since 1970]"""
        return at_s + self._ahead_s(int(at_s // S_PER_HOUR))

    def moment_s(self, shown_s: int, *, is_second: bool = False) -> int:
        """Convert a local time to UTC. [s since 1970]

        Args:
            shown_s: The local time, counted as if it were UTC. [s since 1970]
            is_second: When clocks change in autumn, one hour is repeated. Set this if the time is
                in the repetition.
        """
        return shown_s - self._shown_ahead_s(shown_s // S_PER_HOUR, is_second)

    def shows_twice(self, shown_s: int) -> bool:
        """Return whether a local time occurs twice, because clocks are set back. [s since 1970]"""
        return self.moment_s(shown_s) < self.moment_s(shown_s, is_second=True)

    def _find_ahead_s(self, hour: int) -> int:
        """Return how far local time is ahead of UTC in an hour, which is counted since 1970. [s]"""
        ahead = _moment(hour).astimezone(self._zone).utcoffset()
        return 0 if ahead is None else round(ahead.total_seconds())

    def _find_shown_ahead_s(self, hour: int, is_second: bool) -> int:
        """Return the same for an hour of local time, see `moment_s`. [s]"""
        shown = _moment(hour).replace(tzinfo=self._zone, fold=int(is_second))
        ahead = shown.utcoffset()
        return 0 if ahead is None else round(ahead.total_seconds())


def _moment(hour: int) -> datetime:
    """Return an hour since 1970, or a near one for placeholders in the years 1 and 9999."""
    return datetime.fromtimestamp(min(max(hour, -17_000_000), 70_000_000) * S_PER_HOUR, UTC)
