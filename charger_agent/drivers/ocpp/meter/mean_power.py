"""Estimates the power of a station that reports only its register."""

import math
from collections import deque

from ledger_core.units import S_PER_HOUR

MEAN_S = 30.0
"""The shortest time over which rises are averaged: in a second, 1 Wh is 3.6 kW. [simulated s]"""

STEADY_S = 300.0
"""The longest time over which equal rises are averaged. [simulated s]"""

RISES_KEPT = 30
"""Enough for `MEAN_S` with a value each second."""


class MeanPower:
    """The latest rises of a register.

    A slow meter rises by equal amounts at a steady power, but its station reports them at uneven
    intervals. So the mean covers all the latest rises that are equal.

    >>> mean = MeanPower()
    >>> for time_s in (60, 30, 60, 30):  # 8 kW, read every 45 s and sent every 30 s
    ...     mean.add(100, time_s)
    >>> mean.power_w
    8000.0
    >>> mean.add(50, 45)
    >>> mean.power_w
    4000.0
    """

    def __init__(self) -> None:
        self._rises = deque[tuple[float, float]](maxlen=RISES_KEPT)  # the newest first

    def add(self, rise_wh: float, time_s: float) -> None:
        """Record a rise, and the time since the one before."""
        self._rises.appendleft((rise_wh, time_s))

    @property
    def power_w(self) -> float:
        sum_wh = 0.0
        sum_s = 0.0
        for rise_wh, time_s in self._rises:
            is_equal = math.isclose(rise_wh, self._rises[0][0], rel_tol=0.02, abs_tol=1)
            if (sum_s >= MEAN_S and not is_equal) or (sum_s and sum_s + time_s > STEADY_S):
                break
            sum_wh += rise_wh
            sum_s += time_s
        return sum_wh * S_PER_HOUR / sum_s if sum_s else 0.0
