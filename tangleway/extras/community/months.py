"""The quarter hours of a month. They are counted in UTC, so a day has 92, 96 or 100 of them."""

import calendar
import datetime as dt
import re
from typing import TypeVar
from zoneinfo import ZoneInfo

import numpy as np
from numpy.typing import NDArray

from tangleway.extras.community.errors import CommunityError

QUARTER_S = 900
QUARTERS_A_DAY = 96
"""On days without a change of the clock."""

Flags = NDArray[np.bool_]
"""One flag for each quarter hour of a month, or for each day."""

_ValueT = TypeVar("_ValueT", bound=np.generic)


class BillingMonth:
    """A month in a community's local time.

    Args:
        name: The month, such as `2026-06`.
        zone: The time zone, such as `Europe/Vienna`.

    Raises:
        CommunityError: The month or the time zone does not exist.

    >>> BillingMonth("2026-10", "Europe/Vienna").quarters, 31 * 96
    (2980, 2976)
    """

    def __init__(self, name: str, zone: str) -> None:
        if not re.fullmatch(r"20[0-9]{2}-(0[1-9]|1[0-2])", name):
            raise CommunityError(f"{name!r} is not a month: write it like 2026-06")
        self.name = name
        self.zone = time_zone(zone)

        first = dt.date.fromisoformat(f"{name}-01")
        length = calendar.monthrange(first.year, first.month)[1]
        days = [first + dt.timedelta(days=number) for number in range(length + 1)]
        midnights_s = [
            round(dt.datetime.combine(d, dt.time(), self.zone).timestamp()) for d in days
        ]
        self.days = days[:-1]
        self.begins_s = midnights_s[0]
        """The month's first moment. [s since 1970]"""
        self._day_bounds = (np.array(midnights_s) - self.begins_s) // QUARTER_S
        self.quarters = int(self._day_bounds[-1])
        """The number of quarter hours."""

    def local_time(self, quarter: int) -> dt.datetime:
        """Return the beginning of one of the month's quarter hours."""
        return dt.datetime.fromtimestamp(self.begins_s + quarter * QUARTER_S, self.zone)

    def during(self, first_day: dt.date, last_day: dt.date) -> Flags:
        """Return which quarter hours lie in a period of whole days."""
        return self.spread(np.array([first_day <= day <= last_day for day in self.days]))

    def spread(self, by_day: NDArray[_ValueT]) -> NDArray[_ValueT]:
        """Repeat the value of each day for all of its quarter hours."""
        return np.repeat(by_day, np.diff(self._day_bounds), axis=-1)

    def day_totals(self, by_quarter: NDArray[np.int64] | Flags) -> NDArray[np.int64]:
        """Add up the values of each day."""
        totals: NDArray[np.int64] = np.add.reduceat(
            by_quarter, self._day_bounds[:-1], axis=-1, dtype=np.int64
        )
        return totals

    def days_text(self, quarters: Flags) -> str:
        """Return the days on which some quarter hours lie, such as `3, 10-12 June`."""
        days = np.flatnonzero(self.day_totals(quarters)) + 1
        runs = np.split(days, np.flatnonzero(np.diff(days) > 1) + 1)
        listed = ", ".join(f"{run[0]}-{run[-1]}" if len(run) > 1 else f"{run[0]}" for run in runs)
        return f"{listed} {self.days[0]:%B}"


def time_zone(name: str) -> ZoneInfo:
    """Return a time zone.

    Raises:
        CommunityError: There is no such zone.
    """
    try:
        return ZoneInfo(name)
    except (ValueError, OSError, KeyError) as error:
        raise CommunityError(f"{name!r} is not a time zone: write it like Europe/Vienna") from error
