"""Follows an energy register through wrong values, restarts and replacements."""

from dataclasses import dataclass

from charger_agent.drivers.plausibility import COARSE_WH, metered_w_max
from ledger_core.units import S_PER_HOUR


@dataclass(slots=True, kw_only=True)
class FollowedRegister:
    """Counts the rises of a register that are physically possible, and skips all other steps.

    A skipped step is remembered. If the register takes it back, that is no new energy.

    >>> register = FollowedRegister(power_w_max=11_000)
    >>> values_wh = (5_000, 5_020, 85_040, 85_060, 5_080, 0, 5_120)
    >>> [register.rise_wh(each, at_s=10 * index) for index, each in enumerate(values_wh)]
    [0, 20, 0, 20, 40, 0, 40]
    """

    power_w_max: int
    """The outlet's rated power. [W]"""
    late_s: float = 0.0
    """For how long after a gap its values may still arrive from a queue. [s]"""
    value_wh: float | None = None
    """The latest value; None before the first. [Wh]"""
    skipped_wh: float = 0.0
    """The latest step that was skipped, unless the register has taken it back. [Wh]"""
    moved_at_s: float = 0.0
    """When the register has moved; it is updated at most once in `late_s`. [s]"""
    _moved_before_s: float = 0.0

    def rise_wh(self, value_wh: float, *, at_s: float, step_wh: float = COARSE_WH) -> float:
        """Process a value, and return the energy that it adds. [Wh]

        Args:
            step_wh: The register's resolution. [Wh]
        """
        if self.value_wh is None:
            self.value_wh = value_wh
            self.moved_at_s = at_s
            self._moved_before_s = at_s
        if not (change_wh := value_wh - self.value_wh):
            return 0

        since_s = self.counted_until_s(at_s)
        flowed_wh = metered_w_max(self.power_w_max) * abs(at_s - since_s) / S_PER_HOUR
        possible_wh = flowed_wh + max(step_wh, COARSE_WH)
        returned_wh = change_wh + self.skipped_wh
        is_rise = 0 < change_wh <= possible_wh
        # A slow meter's skipped step had as much real energy in it as the step back.
        is_return = 0 <= returned_wh <= possible_wh + flowed_wh and self.skipped_wh != 0

        if is_return and not (is_rise and change_wh < returned_wh):
            rise_wh = returned_wh
            self.skipped_wh = 0.0
        elif is_rise:
            rise_wh = change_wh
        elif 0 < -change_wh <= min(possible_wh, value_wh):
            return 0  # A late or slightly wrong value: the register has to pass the earlier one.
        else:
            rise_wh = 0
            self.skipped_wh = change_wh

        self.value_wh = value_wh
        if not self._is_recent(at_s):
            self._moved_before_s, self.moved_at_s = self.moved_at_s, at_s
        return rise_wh

    def counted_until_s(self, at_s: float) -> float:
        """Return the time up to which no further energy can be reported at `at_s`. [s]"""
        return self._moved_before_s if self._is_recent(at_s) else self.moved_at_s

    def _is_recent(self, at_s: float) -> bool:
        return 0 <= at_s - self.moved_at_s < self.late_s

    def without_jump(self, value_wh: float, *, at_s: float, step_wh: float = COARSE_WH) -> float:
        """Process a value, and return it less an impossible rise that it contains. [Wh]"""
        self.rise_wh(value_wh, at_s=at_s, step_wh=step_wh)
        return value_wh - max(0.0, self.skipped_wh)
