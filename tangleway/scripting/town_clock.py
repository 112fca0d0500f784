"""Reads the times and durations that a script gives to a town, and writes times for messages."""

import datetime as dt
import math
from functools import lru_cache
from typing import Any

from ledger_core import InputError
from ledger_core.units import S_PER_DAY, S_PER_HOUR, S_PER_MINUTE
from scenarios import Scenario
from tangleway.settings import UNITS, quantity
from tangleway.settings.computed import plain_values
from tangleway.settings.times import day_s, has_just_passed, local_time

Duration = str | float | dt.timedelta
"""A duration such as `"15 min"`, or seconds."""

Time = Duration | dt.time | dt.datetime
"""A time of day, a date and time, or a duration since the scenario's beginning."""


def duration_s(duration: object, *, example: str = '"15 min"') -> float:
    """Return a duration in seconds.

    Raises:
        InputError: It is no duration, or is negative.
    """
    if isinstance(duration, dt.timedelta):
        return duration_s(duration.total_seconds())
    value: Any = duration if isinstance(duration, str) else plain_values(duration, rounds=False)
    if isinstance(value, str):
        value = _seconds_in(value)
    if value is None or type(value) not in (int, float) or not 0 <= value <= math.inf:
        raise InputError(
            f"{duration!r} is no time: write one such as {example}, or seconds from 0 on"
        )
    return float(value)


@lru_cache(maxsize=16)  # A loop repeats one text.
def _seconds_in(text: str) -> float | None:
    try:
        return quantity(text, UNITS["s"], is_whole=False)
    except ValueError:
        return None


class TownClock:
    """The clock of one scenario. Times count from its beginning. [simulated s]

    Args:
        zone: The zone to which times with another zone are converted.
    """

    def __init__(self, scenario: Scenario, zone: dt.tzinfo | None) -> None:
        self._begins_s = scenario.begins_s
        self._first_day = scenario.first_day
        self._zone = zone

    def next_s(self, time: Time, *, now_s: float) -> float:
        """Return a time; a time of day means its next occurrence, which may be now.

        Raises:
            InputError: It is no time, or a time of day that has only just passed.
        """
        if (of_day_s := day_s(time)) is None:
            return self._fixed_s(time)
        wait_s = (of_day_s - self._begins_s - now_s) % S_PER_DAY
        at_s = round(now_s + wait_s)
        if has_just_passed(wait_s, now_s=self._begins_s + now_s):
            raise InputError(
                f"{time!r} has just passed, because it is {self.text(now_s)}: call rewind, or name"
                f' the next day as "{at_s / S_PER_HOUR:g} h" from the beginning'
            )
        return at_s

    def latest_s(self, time: Time, *, now_s: float) -> float:
        """Return a time up to now; a time of day means its latest occurrence.

        Raises:
            InputError: It is no time, or is not between the beginning and now.
        """
        if (of_day_s := day_s(time)) is None:
            at_s = self._fixed_s(time)
        else:
            at_s = round(now_s - (self._begins_s + now_s - of_day_s) % S_PER_DAY)
        if not 0 <= at_s <= now_s:
            raise InputError(
                f"{time!r} is not in the town's past: name a time from {self.text(0)} to"
                f" {self.text(now_s)}"
            )
        return at_s

    def text(self, at_s: float) -> str:
        """Return a time as `17:00`, and after the first day as `06:30 on day 2`."""
        days, rest_s = divmod(int(self._begins_s + at_s), S_PER_DAY)
        time = f"{rest_s // S_PER_HOUR:02}:{rest_s % S_PER_HOUR // S_PER_MINUTE:02}"
        return f"{time} on day {days + 1}" if days else time

    def _fixed_s(self, time: Time) -> float:
        if (local := local_time(plain_values(time), self._zone)) is None:
            return duration_s(time, example='"17:00" or "26 h"')
        if self._first_day is None:
            raise InputError(f"{local} has a date, but the scenario has none: add it to begins_at")
        midnight = dt.datetime.combine(self._first_day, dt.time())
        return (local - midnight).total_seconds() - self._begins_s
