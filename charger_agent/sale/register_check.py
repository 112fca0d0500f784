"""Compares an outlet's energy register with its measured power, in both directions.

The register is what is billed, and the site cannot know which of the two is wrong. So a
disagreement ends no sale: it only raises an alert. A register that stands still is another matter,
see `OutletMeter`.

The alert ends with the first `AGREES_S` of charging in which both agree.
"""

import math

from ledger_core.units import S_PER_HOUR
from tangleway.alerts.kinds.outlets import METER_WRONG
from tangleway.alerts.problem import Problem

LAG_S = 95.0
"""How far a meter's power and its register may be apart in time: it may be read once a minute, and
its power may be 30 s older. A register that has stood still for longer is not compared. [s]"""

TOLERANCE = 0.15
"""The part of the energy by which a healthy register and its power may differ."""

AGREES_S = 270.0
"""The charging time in which register and power must agree, to end the alert. Two such times, of
which the first may include the fault, are less than ten minutes. [s]"""

COMPARED_S = 900.0
"""The charging time after which a comparison that has found nothing begins again. [s]"""


class RegisterCheck:
    """The comparison at one outlet. Times are simulated seconds."""

    def __init__(self) -> None:
        self.alert: Problem | None = None
        """The latest disagreement, for staff."""
        self._at_s = -math.inf
        self._power_w = 0
        self.begin_again()

    def begin_again(self) -> None:
        """Drop the energy that was compared so far, but keep the alert."""
        self._by_register_wh = 0.0
        self._by_power_wh = 0.0
        self._highest_w = 0
        self._unrisen_wh = 0.0  # by the power, since the register's last rise
        self._jump_wh = 0.0  # the most by which a single rise has exceeded that
        self._rose_at_s = -math.inf
        self._disagrees_since_s = math.inf

    def add(self, rise_wh: float, power_w: int, *, at_s: float) -> None:
        """Process the register's rise since the last call, and the power that is measured now."""
        if at_s - self._rose_at_s > LAG_S:
            self.begin_again()
        else:
            step_wh = (self._power_w + power_w) / 2 * (at_s - self._at_s) / S_PER_HOUR
            self._by_power_wh += step_wh
            self._unrisen_wh += step_wh
            self._jump_wh = max(self._jump_wh, rise_wh - self._unrisen_wh)
            self._by_register_wh += rise_wh
            self._highest_w = max(self._highest_w, power_w)
        self._at_s = at_s
        self._power_w = power_w
        if rise_wh:
            self._rose_at_s = at_s
            self._unrisen_wh = 0.0
            if self.alert:
                self._end_alert_if_equal()
            else:
                self._compare(at_s)

    def _has_compared(self, time_s: float) -> bool:
        return self._by_power_wh >= self._highest_w * time_s / S_PER_HOUR > 0

    def _end_alert_if_equal(self) -> None:
        if self._has_compared(AGREES_S):
            if abs(self._by_register_wh - self._by_power_wh) <= TOLERANCE * self._by_power_wh:
                self.alert = None
            self._begin_at_rise()

    def _begin_at_rise(self) -> None:
        self.begin_again()
        self._rose_at_s = self._at_s

    def _compare(self, at_s: float) -> None:
        counted_wh = self._by_register_wh
        expected_wh = self._by_power_wh
        allowed_wh = TOLERANCE * expected_wh + self._highest_w * LAG_S / S_PER_HOUR
        # A register that has stood still, even before a restart, catches up in a single rise.
        if not expected_wh or -allowed_wh <= counted_wh - expected_wh <= allowed_wh + self._jump_wh:
            self._disagrees_since_s = math.inf
            if self._has_compared(COMPARED_S):
                self.begin_again()
            return

        self._disagrees_since_s = min(self._disagrees_since_s, at_s)
        if at_s - self._disagrees_since_s > LAG_S:  # By now, a late power would have caught up.
            self.alert = METER_WRONG(counted_wh=counted_wh, expected_wh=expected_wh)
            self.begin_again()
