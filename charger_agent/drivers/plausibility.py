"""Decides which meter values are plausible, for all drivers and for the site.

A *register* is a counter of energy. A device's own one, its *raw* value, may fall, jump or count in
coarse steps. `PlausibleRegister` makes a register for billing from it, in two steps: `MeterJudge`
refuses impossible values, and `_Backlog` passes the rest on no faster than power can flow.
"""

from charger_agent.errors import DriverImplausibleError
from ledger_core.units import S_PER_HOUR, ceil_div
from tangleway.devices.delays import TWO_VALUES_S
from tangleway.runtime import ServiceTime

COARSE_WH = 100
"""Largest step of an energy register that can still be used for billing. [Wh]"""

FROZEN_S = TWO_VALUES_S
"""A register that has stood still for longer, and then rises by more than a step, is catching up.
[simulated s]"""

HIGH_VOLTAGE_PERCENT = 110
"""The highest plausible power of a charger, as a share of its rated power. Chargers limit only the
current, so their power increases with the voltage: EN 50160 allows 230 V + 10 %, and much of Europe
has 240 V. [%]"""


def metered_w_max(power_w_max: int) -> int:
    """Return the highest power that an outlet's meter may show. [W]

    Args:
        power_w_max: The outlet's rated power. [W]

    >>> metered_w_max(22_000)
    24200
    """
    return ceil_div(power_w_max * HIGH_VOLTAGE_PERCENT, 100)


class MeterJudge:
    """Decides whether a meter's values are plausible.

    Args:
        metered_w: The highest power that the meter may show. [W]
        coarse_wh: The largest step of the meter's energy register that is allowed. [Wh]
        slack_s: The longest delay between measuring a value and receiving it. [simulated s]
        meter: The meter's name in error messages.
    """

    def __init__(
        self,
        metered_w: int,
        *,
        coarse_wh: int = COARSE_WH,
        slack_s: float = 0.0,
        meter: str = "the meter",
    ) -> None:
        self._metered_w = metered_w
        self._coarse_wh = coarse_wh
        self._slack_s = slack_s
        self._meter = meter
        # What rounding has left over, at most 1 Wh: meters count whole watt-hours.
        self._spare_wh = 1.0

    def possible_wh(self, elapsed_s: float) -> float:
        """Return the most energy that can flow within a given time. [Wh, simulated s]"""
        return self._metered_w * (max(0.0, elapsed_s) + self._slack_s) / S_PER_HOUR

    def objection(self, before_wh: float, now_wh: float, *, within_s: float) -> str:
        """Return why a meter cannot have moved from one value to the next; empty if it can.

        Args:
            before_wh: The earlier value. [Wh]
            now_wh: The later value. [Wh]
            within_s: The time between the two values. [simulated s]
        """
        if now_wh < before_wh:
            return f"{self._meter} fell from {before_wh:.0f} to {now_wh:.0f} Wh: have it checked"
        possible_wh = self.possible_wh(within_s) + self._coarse_wh
        if now_wh - before_wh <= possible_wh:
            return ""
        return (
            f"{self._meter} jumped by {now_wh - before_wh:.0f} Wh, but only {possible_wh:.0f} Wh"
            " are possible: have it checked"
        )

    def flowed_wh(self, counted_wh: float, *, within_s: float) -> int:
        """Return how much of the counted energy can have flowed by now.

        The caller must count the rest later. Since meters count whole watt-hours, the result may be
        up to 1 Wh too high. This does not add up over several calls.

        Args:
            counted_wh: What the meter has counted and nobody has been billed for. [Wh]
            within_s: The time since the last call. [simulated s]
        """
        room_wh = self._metered_w * within_s / S_PER_HOUR + self._spare_wh
        flowed_wh = int(min(counted_wh, room_wh))
        self._spare_wh = min(1.0, room_wh - flowed_wh)
        return flowed_wh


class _Backlog:
    """Energy that a meter has counted, and that waits until it can have flowed.

    Each second in which power may flow lets some of it pass. Seconds in a pause do not, because the
    buyer's bill does not count them either.
    """

    def __init__(self, judge: MeterJudge) -> None:
        self._judge = judge
        self._used_until_s = 0.0  # by `clock`
        self._grew_at_s = 0.0  # by `clock`
        self.clock = ServiceTime()
        """Simulated time without the pauses."""
        self.energy_wh = 0.0

    def add(self, step_wh: float, at_s: float) -> None:
        """Add a step; that of a meter that was frozen has flowed since the last one. [Wh]"""
        now_s = self.clock.at_s(at_s)
        if step_wh > COARSE_WH and now_s - self._grew_at_s > FROZEN_S and self.energy_wh < 1:
            self._used_until_s = self._grew_at_s
        self.energy_wh += step_wh
        self._grew_at_s = now_s

    def clear(self, at_s: float) -> None:
        self.energy_wh = 0.0
        self._used_until_s = self.clock.at_s(at_s)
        self._grew_at_s = self._used_until_s

    def release_wh(self, at_s: float) -> int:
        """Use the time up to `at_s`, and return the energy that passes in it. [simulated s, Wh]"""
        time_s = max(0.0, self.clock.at_s(at_s) - self._used_until_s)
        self.skip(at_s)
        passed_wh = self._judge.flowed_wh(self.energy_wh, within_s=time_s)
        self.energy_wh -= passed_wh
        return passed_wh

    def skip(self, at_s: float) -> None:
        """Let no energy pass for the time up to `at_s`. [simulated s]"""
        self._used_until_s = self.clock.at_s(at_s)


class PlausibleRegister:
    """The plausible value of a device's meter, counted from 0 since the driver's start.

    Pass each raw value to `take`. Call `pause` and `go_on` when the power is switched off and on.

    Args:
        power_w_max: The outlet's rated power. [W]
        meter: The meter's name in error messages.
    """

    def __init__(self, power_w_max: int, *, meter: str = "the meter") -> None:
        self._power_w_max = metered_w_max(power_w_max)
        self._judge = MeterJudge(self._power_w_max, meter=meter)
        self._backlog = _Backlog(self._judge)
        self._raw_wh: float | None = None
        self._raw_since_s = 0.0  # when the raw value last changed
        # The raw value before the meter's latest restart. If it returns, that was a wrong value.
        self._fell_from_wh: float | None = None
        # The latest step that was refused twice, and its time. It may be taken back, too.
        self._skipped_wh = 0.0
        self._skipped_s = 0.0

        self.energy_wh = 0
        """The register's value, which never decreases. [Wh]"""
        self.counted_wh = 0.0
        """All that the meter has counted, even while the power should have been off. [Wh]"""
        self.at_s = 0.0
        """When the device last sent a value. [simulated s]"""
        self.power_w = 0
        """The power when the device last sent a value. [W]"""

    @property
    def is_known(self) -> bool:
        """Whether the device has ever sent a value."""
        return self._raw_wh is not None

    def begin(self, raw_wh: float, *, at_s: float) -> None:
        """Continue counting from a device value; energy before that is not counted.

        Args:
            raw_wh: The device's value, which for some devices restarts at zero in each session.
                [Wh]
            at_s: The current time. [simulated s]
        """
        self._raw_wh = raw_wh
        self.power_w = 0
        self._raw_since_s = at_s
        self.at_s = at_s
        self._backlog.clear(at_s)

    def take_unbilled_wh(self) -> int:
        """Return the energy that has not moved to `energy_wh` yet; it then never does. [Wh]"""
        unbilled_wh, self._backlog.energy_wh = int(self._backlog.energy_wh), 0.0
        return unbilled_wh

    def pause(self, *, at_s: float) -> None:
        """Start a pause in which no energy should flow."""
        self._backlog.clock.pause(at_s)

    def go_on(self, *, at_s: float) -> None:
        """End a pause; without a call of `pause`, it began with the device's last value."""
        self._backlog.clock.pause(self.at_s)
        self._backlog.clock.go_on(at_s)

    def take(
        self,
        raw_wh: float,
        *,
        at_s: float,
        elapsed_s: float = 0.0,
        counts: bool = True,
        has_restarted: bool = False,
    ) -> int:
        """Process a device value, and return the register's value. [Wh]

        Args:
            raw_wh: The device's value. [Wh]
            at_s: When the value arrived. [simulated s]
            elapsed_s: The time since the last value by the device's own clock, for queued values
                that arrive together. [simulated s]
            counts: False to only check the value. Its energy then waits for a later call.
            has_restarted: Whether the meter had a reason to restart since the last value: the
                device has rebooted, or another car is connected.

        Raises:
            DriverImplausibleError: The register decreased without such a reason, or jumped; the
                earlier value remains.
        """
        if self._raw_wh is None:
            self.begin(raw_wh, at_s=at_s)
            return self.energy_wh

        within_s = max(at_s - self._raw_since_s, elapsed_s)
        is_restart = has_restarted and raw_wh < self._raw_wh
        step_wh = self._checked_step_wh(raw_wh, within_s=within_s, is_restart=is_restart)
        if step_wh or is_restart:
            self.power_w = self._mean_w(step_wh, at_s - self._raw_since_s)
            self._raw_wh = raw_wh
            self._raw_since_s = at_s
        self.at_s = max(self.at_s, at_s)

        if step_wh:
            self._backlog.add(step_wh, self.at_s)
        self.counted_wh += step_wh
        if counts:
            self.energy_wh += self._backlog.release_wh(self.at_s)
        elif not self._backlog.clock.is_paused:  # Time before a pause is kept for late values.
            self._backlog.skip(self.at_s)
        return self.energy_wh

    def _checked_step_wh(self, raw_wh: float, *, within_s: float, is_restart: bool) -> float:
        """Return the energy between the last raw value and a new one. [Wh]

        Raises:
            DriverImplausibleError: The step is impossible.
        """
        assert self._raw_wh is not None, "`begin` has set it"
        from_wh = self._raw_wh
        if is_restart:
            from_wh, self._fell_from_wh = 0.0, from_wh
        elif self._has_old_value_again(raw_wh, raw_wh - from_wh, within_s=within_s):
            from_wh, self._fell_from_wh = self._fell_from_wh or 0.0, None
        elif self._takes_back_skipped_step(raw_wh, from_wh, within_s=within_s):
            from_wh -= self._skipped_wh
            within_s += self._skipped_s
            self._skipped_wh = 0.0

        if objection := self._judge.objection(from_wh, raw_wh, within_s=within_s):
            raise DriverImplausibleError(objection)
        return raw_wh - from_wh

    def take_again(self, raw_wh: float, *, at_s: float, has_restarted: bool = False) -> int:
        """Process a value that was read again because the last one was implausible. [Wh]

        One implausible value may be a repeated or late message, or a transmission error. Two in a
        row mean that the meter is broken, or has restarted at zero, as some meters do when their
        controller restarts.

        Args:
            raw_wh: The device's value. [Wh]
            at_s: When the value arrived. [simulated s]
            has_restarted: The same as for `take`.

        Raises:
            DriverImplausibleError: This value is implausible, too. Energy is counted from this
                value on.
        """
        has_restarted = has_restarted or self.may_have_begun_anew(raw_wh, at_s=at_s)
        try:
            return self.take(raw_wh, at_s=at_s, has_restarted=has_restarted)
        except DriverImplausibleError:
            self._skipped_wh = raw_wh - (self._raw_wh or 0.0)
            self._skipped_s = at_s - self._raw_since_s
            pending_wh = self._backlog.energy_wh
            self.begin(raw_wh, at_s=at_s)
            self._backlog.energy_wh = pending_wh
            raise

    def may_have_begun_anew(self, raw_wh: float, *, at_s: float) -> bool:
        """Return whether a register that decreased may have restarted at zero since the last value.

        Args:
            raw_wh: The device's value, read for the second time. [Wh]
            at_s: The current time. [simulated s]
        """
        fell = self._raw_wh is not None and raw_wh < self._raw_wh
        return fell and raw_wh <= self._judge.possible_wh(at_s - self.at_s) + 1

    def _has_old_value_again(self, raw_wh: float, step_wh: float, *, within_s: float) -> bool:
        """Return whether a register that seemed to restart has its old value again."""
        possible_wh = self._judge.possible_wh(within_s)
        if self._fell_from_wh is None or step_wh <= possible_wh + 1:
            return False
        return 0 <= raw_wh - self._fell_from_wh <= possible_wh + COARSE_WH

    def _takes_back_skipped_step(self, raw_wh: float, from_wh: float, *, within_s: float) -> bool:
        """Return whether an impossible step only ends a series of wrong values."""
        if not self._skipped_wh or not self._judge.objection(from_wh, raw_wh, within_s=within_s):
            return False
        right_wh = from_wh - self._skipped_wh
        within_s += self._skipped_s
        return not self._judge.objection(right_wh, raw_wh, within_s=within_s)

    def _mean_w(self, step_wh: float, elapsed_s: float) -> int:
        if elapsed_s <= 0:
            return self.power_w
        return min(self._power_w_max, int(step_wh * S_PER_HOUR / elapsed_s))
