"""The power of a wallbox that reports 0 W although its energy register rises."""

import math

from ledger_core.units import S_PER_HOUR
from tangleway.devices.delays import NEXT_VALUE_S

LATE_S = NEXT_VALUE_S
"""The longest time between two steps of a register, and by which a power value may lag. [s]"""

MEAN_S = 10.0
"""The shortest time over which a register's pace is measured. [s]"""


class RegisterPace:
    """Replaces a power of 0 that the register has contradicted for longer than `LATE_S`."""

    def __init__(self) -> None:
        # the latest step that was used
        self._energy_wh = 0.0
        self._at_s = -math.inf
        self._rising_since_s = math.inf
        self._pace_w = 0
        self._latest_wh = 0.0

    def power_w(self, reported_w: int, energy_wh: float, *, at_s: float) -> int:
        """Process a reading, and return the power that flows. [W, Wh, simulated s]"""
        has_risen, self._latest_wh = energy_wh > self._latest_wh, energy_wh
        elapsed_s = at_s - self._at_s
        if reported_w or elapsed_s > LATE_S:
            self._rising_since_s = math.inf
        if has_risen and elapsed_s >= MEAN_S:
            self._pace_w = round((energy_wh - self._energy_wh) * S_PER_HOUR / elapsed_s)
            self._energy_wh = energy_wh
            self._at_s = at_s
            self._rising_since_s = min(self._rising_since_s, at_s)
        return self._pace_w if self._at_s - self._rising_since_s > LATE_S else reported_w
