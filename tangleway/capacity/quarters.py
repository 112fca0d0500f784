"""Quarter hours, the intervals of grid operators and energy exchanges."""

import datetime as dt
import math

from ledger_core.units import S_PER_HOUR, S_PER_MINUTE, US_PER_S
from tangleway.runtime import UTC, Clock, ClockSettings, clock_us, monotonic_s, place_time

QUARTER_S = 900
"""Length of a quarter hour. [s]"""

QUARTERS_A_DAY = 96

CLOCK_STEADY_S = 180.0
"""How long a clock must show a changed time before quarter hours follow it. The ledger's time
corrects a wrong clock within a minute. [real s]"""

DRIFT_MAX_S = 1.0
"""If the time of day differs by more from the time that has passed, the clock was set. [real s]"""


class QuarterClock:
    """Counts quarter hours since 1970, or since the beginning of a scenario.

    At a real site, it follows the time of day. If the clock is set, it first waits until the new
    time has lasted for CLOCK_STEADY_S, because its numbers then jump, and bookings end.

    Args:
        clock: Real time and simulated time.
        settings: The clock's settings, which show whether this is a scenario.
        zone: Time zone for the hours of the day.
    """

    def __init__(self, clock: Clock, settings: ClockSettings, *, zone: str = UTC) -> None:
        self._clock = clock
        self._settings = settings
        self._zone = zone
        self._clock_offset_s: float | None = None
        self._changed_at_s: float | None = None

    def now_s(self) -> float:
        """Return the current time, in the form used to count quarter hours. [simulated s]"""
        at_us = clock_us(self._settings, now_us=self._clock.now_us())
        return max(0.0, self._clock.story_s()) if at_us is None else self._steady_time_s(at_us)

    def _steady_time_s(self, at_us: int) -> float:
        """Return the time of day, without changes that have not lasted yet. [s since 1970]"""
        passed_s = monotonic_s(self._clock)  # Setting the machine's clock does not change it.
        clock_offset_s = at_us / US_PER_S - passed_s
        if (
            self._clock_offset_s is None
            or abs(clock_offset_s - self._clock_offset_s) <= DRIFT_MAX_S
        ):
            self._clock_offset_s = clock_offset_s
            self._changed_at_s = None
        elif self._changed_at_s is None:
            self._changed_at_s = passed_s
        elif passed_s - self._changed_at_s >= CLOCK_STEADY_S:
            self._clock_offset_s = clock_offset_s
            self._changed_at_s = None
        return self._clock_offset_s + passed_s

    def now(self) -> int:
        """Return the number of the current quarter hour."""
        return math.floor(self.now_s() / QUARTER_S)

    def begins(self, quarter: int) -> dt.datetime:
        """Return the local start time of a quarter hour."""
        at_us = clock_us(self._settings, now_us=0)
        at_s = quarter * QUARTER_S
        at_us = None if at_us is None else at_s * US_PER_S
        return place_time(self._zone, at_s=at_s, at_us=at_us, first_day=self._settings.first_day)

    def of_day(self, quarter: int) -> int:
        """Return the number of a quarter hour within its day, 0 to 95."""
        begins = self.begins(quarter)
        return (begins.hour * S_PER_HOUR + begins.minute * S_PER_MINUTE) // QUARTER_S

    def left_s(self) -> float:
        """Return the remaining time of the current quarter hour. [simulated s]"""
        return QUARTER_S - self.now_s() % QUARTER_S
