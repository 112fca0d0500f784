"""Converts local times, and checks that they can be those of their time zone."""

from collections.abc import Collection, Iterable
from datetime import UTC, datetime, tzinfo
from functools import lru_cache
from zoneinfo import ZoneInfo

from ledger_core.units import S_PER_HOUR
from tangleway.table_readers.errors import PastFileError

CHANGE_HOURS = frozenset({23, 0, 1, 2, 3})
"""The hours of the day that some zone skips in spring."""


class PlaceClock:
    """Converts between UTC and the local time of a place.

    Args:
        zone: The place's time zone, such as `Europe/Amsterdam`; empty: UTC.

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

    def first_skipped_s(self, times_s: Iterable[int]) -> int | None:
        """Return the first of some local times that does not exist, because clocks skip it."""
        at_night = (each for each in times_s if each // S_PER_HOUR % 24 in CHANGE_HOURS)
        skipped = (at for at in at_night if self.moment_s(at) > self.moment_s(at, is_second=True))
        return min(skipped, default=None)

    def _find_ahead_s(self, hour: int) -> int:
        """Return how far local time is ahead of UTC in an hour, which is counted since 1970. [s]"""
        ahead = _moment(hour).astimezone(self._zone).utcoffset()
        return 0 if ahead is None else round(ahead.total_seconds())

    def _find_shown_ahead_s(self, hour: int, is_second: bool) -> int:
        """Return the same for an hour of local time, see `moment_s`. [s]"""
        shown = _moment(hour).replace(tzinfo=self._zone, fold=int(is_second))
        ahead = shown.utcoffset()
        return 0 if ahead is None else round(ahead.total_seconds())


def fitting_clock(
    times_s: Collection[int], *, stated: str, setting: str, usual: str | tzinfo, advice: str
) -> PlaceClock:
    """Return the clock of a file's local times. One that its zone skips proves another zone.

    Args:
        stated: The zone that the file states, if any. It counts unless the times disprove it.
        setting: The zone that the user has set for the file, if any.
        usual: The place's zone, for a file that has neither.
        advice: How the user sets the zone.

    Raises:
        PastFileError: The times fit neither zone.
    """
    zones: list[str | tzinfo] = [each for each in (stated, setting) if each]
    for zone in zones or [usual]:
        clock = PlaceClock(zone)
        if (skipped_s := clock.first_skipped_s(times_s)) is None:
            return clock
    raise PastFileError(
        f"{datetime.fromtimestamp(skipped_s or 0, UTC):%Y-%m-%d %H:%M} does not exist in {zone},"
        f" so the times have another zone, such as UTC or Etc/GMT-1 (CET all year): {advice}"
    )


def _moment(hour: int) -> datetime:
    """Return an hour since 1970, or a near one for placeholders in the years 1 and 9999."""
    return datetime.fromtimestamp(min(max(hour, -17_000_000), 70_000_000) * S_PER_HOUR, UTC)
