"""Axes of charts: convert values to positions, with readable ticks."""

import datetime as dt
import math
from dataclasses import dataclass

from ledger_core.units import S_PER_DAY, S_PER_HOUR, S_PER_MINUTE

STEPS = (1.0, 2.0, 2.5, 5.0, 10.0)
"""Possible distances between two ticks, to be multiplied by a power of ten."""

TIME_STEPS_S = (
    *(1, 2, 5, 10, 20, 30),
    *(minutes * S_PER_MINUTE for minutes in (1, 2, 5, 10, 15, 30)),
    *(hours * S_PER_HOUR for hours in (1, 2, 3, 6, 12)),
)
"""Possible distances between two ticks of a time axis, besides whole days. [simulated s]"""

A_MONDAY = dt.date(2024, 1, 1)
"""Names the weekdays of a scenario without a date."""


@dataclass(frozen=True, slots=True)
class Axis:
    """One axis of a chart."""

    low: float
    """The first value on the axis."""
    high: float
    """The last value on the axis."""
    ticks: tuple[tuple[float, str], ...]
    """Marked values with their labels; a label may have two lines."""
    is_log: bool = False
    """Whether the scale is logarithmic."""

    def share(self, value: float) -> float:
        """Return a value's position, from 0 at the beginning to 1 at the end."""
        low = self.low
        high = self.high
        if self.is_log:
            low = math.log(low)
            high = math.log(high)
            value = math.log(max(value, self.low))
        if high <= low:
            return 0.0
        return min(max((value - low) / (high - low), 0.0), 1.0)


def linear_axis(high: float, *, low: float = 0.0, ticks: int = 4) -> Axis:
    """Return a linear axis that includes the values `low` and `high`.

    Args:
        high: The highest value that the axis must include.
        low: The lowest value that the axis must include.
        ticks: Approximate number of intervals.
    """
    span = max(high - low, 1e-9)
    power = 10.0 ** math.floor(math.log10(span / ticks))
    step = next(factor * power for factor in STEPS if factor * power * ticks >= span * 0.999)
    first = math.floor(low / step)
    last = math.ceil(high / step - 1e-9)
    marks = [number * step for number in range(first, max(last, first + 1) + 1)]
    return Axis(marks[0], marks[-1], tuple((mark, _short_number(mark)) for mark in marks))


def log_axis(low: float, high: float) -> Axis:
    """Return a logarithmic axis over whole decades that includes two positive values."""
    first = math.floor(math.log10(max(low, 1e-3)))
    last = max(math.ceil(math.log10(max(high, 1e-3))), first + 1)
    marks = [10.0**power for power in range(first, last + 1)]
    return Axis(
        marks[0], marks[-1], tuple((mark, _short_number(mark)) for mark in marks), is_log=True
    )


def clock_axis(
    long_s: float,
    *,
    midnight_s: float,
    speed: float,
    ticks: int = 5,
    first_day: dt.date | None = None,
) -> Axis:
    """Return a time axis in seconds, with the scenario's time and day below each tick.

    Args:
        long_s: The axis's length. [s]
        midnight_s: Position of the scenario's midnight, from the beginning of the axis. [s]
        speed: How much faster than real time the scenario runs.
        ticks: Largest number of intervals.
        first_day: The scenario's date, if it has one.
    """
    from_s = -midnight_s * speed
    span_s = long_s * speed
    days_s = math.ceil(span_s / ticks / S_PER_DAY) * S_PER_DAY
    step_s = next((each for each in TIME_STEPS_S if each * ticks >= span_s), days_s)
    marks_s = range(math.ceil(from_s / step_s) * step_s, math.floor(from_s + span_s) + 1, step_s)
    midnight = dt.datetime.combine(first_day or A_MONDAY, dt.time())

    def label(story_s: int) -> str:
        at = midnight + dt.timedelta(seconds=story_s)
        time = f"{at:%H:%M:%S}" if step_s < S_PER_MINUTE else f"{at:%H:%M}"
        return f"{time}\n{at:%a} {at.day} {at:%b}" if first_day else f"{time}\n{at:%a}"

    return Axis(0.0, long_s, tuple(((at - from_s) / speed, label(at)) for at in marks_s))


def _short_number(value: float) -> str:
    """Return a number as short text."""
    if abs(value) >= 1e15:
        return f"{value:.3g}"
    for size, letter in ((1e12, "T"), (1e9, "G"), (1e6, "M"), (1e3, "k")):
        if abs(value) >= 10 * size or (abs(value) >= size and value % (size / 10) == 0):
            return f"{value / size:.4g}{letter}"
    return f"{value:.4g}"
