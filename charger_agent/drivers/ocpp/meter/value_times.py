"""When a transaction's meter values were measured, and when the next one is due."""

from charger_agent.drivers.agent_ports import DriverClock
from charger_agent.drivers.ocpp.meter.samples import Sample
from ledger_core.units import US_PER_S
from tangleway.devices.delays import VALUE_INTERVAL_MAX_S

INTERVAL_MAX_S = VALUE_INTERVAL_MAX_S
"""The longest time that the driver waits for a value before it requests one. Some stations always
measure once a minute, whatever interval is set."""

LATE_S = 2.0
"""How late a value may be in any network, and by clocks that show whole seconds."""

MISSING_S = 15.0
"""How long a value may be overdue until its station counts as offline."""

SILENT_S = INTERVAL_MAX_S + MISSING_S
"""The longest time without a value from a charging car. It is less than buyers wait until they take
a car for full."""

QUEUED_S = 5.0
"""The shortest delay that shows that a value comes from a queue."""


class ValueTimes:
    """When a transaction's meter values were measured, and when the next one is due.

    After an outage, a station sends its queue all at once, often with a gap in it. Whether a
    register is plausible then depends on when it was read. The station's clock may be wrong, so
    only the time between two of its dates is used. All durations here are real seconds.
    """

    def __init__(self, clock: DriverClock) -> None:
        self._clock = clock
        self._dated_us: int | None = None  # the latest value's date, by the station's clock
        self._arrived_s = 0.0
        self._delay_s = 0.0
        self._longest_s = 0.0  # between two values that were not requested
        self._is_asked_for = False  # whether the latest value was requested
        self._has_overtaken = False  # whether an older, periodic one has arrived after that
        self._awaited_since_s: float | None = None
        self.measured_s = 0.0
        """When the latest value was measured. [simulated s]"""

    @property
    def _now_s(self) -> float:
        """A real time that does not jump when the machine's clock is set."""
        return self._clock.story_s() / self._clock.speed

    def begin(self, dated_us: int | None, *, ago_s: float, is_idle: bool) -> None:
        """Start with a transaction that began some time ago, at a date by the station's clock."""
        self._store(dated_us, delay_s=ago_s, is_idle=is_idle)

    def delay_s(self, dated_us: int | None) -> float:
        """Return how long ago a value was measured that arrives now; 0 unless it was queued."""
        if dated_us is None or self._dated_us is None:
            return 0.0
        dated_step_s = (dated_us - self._dated_us) / US_PER_S
        step_s = self._now_s - self._arrived_s
        delay_s = self._delay_s + step_s - dated_step_s

        # A queue arrives faster than it was written. A date that stands still is no clock's.
        is_live = step_s > LATE_S and (abs(step_s - dated_step_s) <= LATE_S or dated_step_s <= 0)
        is_live |= self._has_overtaken and LATE_S < step_s <= SILENT_S
        return 0.0 if is_live or delay_s < QUEUED_S else delay_s

    def lateness_s(self, dated_us: int | None) -> float:
        """Return how much older the previous value was than it seemed, by a date that arrives now.

        Some stations send each periodic value one interval late, but their final value at once.
        """
        if dated_us is None or self._dated_us is None:
            return 0.0
        passed_s = self._now_s - self._arrived_s + self._delay_s
        late_s = (dated_us - self._dated_us) / US_PER_S - passed_s
        return min(late_s, SILENT_S) if late_s > LATE_S else 0.0

    def add(self, sample: Sample, *, delay_s: float, is_idle: bool) -> None:
        """Record a value that is newer than all others."""
        step_s = self._now_s - self._arrived_s
        if not (sample.is_asked_for or delay_s) and LATE_S < step_s <= SILENT_S:
            self._longest_s = max(self._longest_s, step_s)
        self._is_asked_for = sample.is_asked_for
        self._has_overtaken = False
        self._store(sample.measured_at_us, delay_s=delay_s, is_idle=is_idle)

    def add_older(self, sample: Sample) -> None:
        """Record a value that was measured before the latest one.

        Some stations send each periodic value an interval late, but a requested one at once. The
        next periodic value then only seems to come from a queue.
        """
        self._has_overtaken |= self._is_asked_for and not sample.is_asked_for

    def _store(self, dated_us: int | None, *, delay_s: float, is_idle: bool) -> None:
        self._dated_us = dated_us
        self._delay_s = delay_s
        self._arrived_s = self._now_s
        self.measured_s = self._clock.story_s() - delay_s * self._clock.speed
        self._awaited_since_s = None if is_idle else self._arrived_s

    def set_idle(self, is_idle: bool) -> None:
        """Record whether the station reports that no power flows; some then send no values."""
        if is_idle:
            self._awaited_since_s = None
        elif self._awaited_since_s is None:
            self._awaited_since_s = self._now_s

    @property
    def is_resting(self) -> bool:
        return self._awaited_since_s is None

    @property
    def awaited_s(self) -> float:
        """How long the next value has been awaited; 0 while the car is idle."""
        return 0.0 if self._awaited_since_s is None else self._now_s - self._awaited_since_s

    @property
    def is_catching_up(self) -> bool:
        """Whether a queue is still arriving, or lacks its newest values and none has followed."""
        has_gap = self._delay_s > SILENT_S and not self.is_resting
        waited_s = self._now_s - self._arrived_s
        return self._delay_s > 0 and waited_s < (SILENT_S if has_gap else LATE_S)

    def is_overdue(self, sample_s: float, *, asked_ago_s: float) -> bool:
        """Return whether to request a value, given the station's interval; 0 if it has none."""
        due_s = min(max(sample_s, self._longest_s) or MISSING_S, INTERVAL_MAX_S) + LATE_S
        return min(self.awaited_s, asked_ago_s) > due_s

    def is_missing(self, sample_s: float) -> bool:
        """Return whether a value is so late that the station counts as offline."""
        interval_s = max(sample_s, self._longest_s) if self._longest_s else INTERVAL_MAX_S
        return self.awaited_s > min(interval_s + MISSING_S, SILENT_S)
