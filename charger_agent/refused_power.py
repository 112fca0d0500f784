"""Proves by probes how long a car has refused power, while other cars had its share.

A car that refuses two probes in a row was idle in between. Its idle fee then runs on for that long,
so the fee is always behind the proof, and a car's own pause never costs more than its length.
"""

import math
from dataclasses import dataclass


@dataclass(slots=True)
class RefusedPower:
    """The present standstill of one car. All times are simulated seconds."""

    is_probed: bool = False
    """Whether the car is offered power again, and may still be waking up."""
    is_owed: bool = False
    """Whether the fee has run since the previous reading, for time that was proved earlier."""
    _read_at_s: float = -math.inf
    _refused_at_s: float = -math.inf
    """When the present offer counts as refused; infinite without an offer."""
    _unproved_s: float | None = None
    """The time since the latest refusal; None before the first."""
    _owed_s: float = 0.0
    """The proved time for which the fee has not run yet."""

    def reset(self, now_s: float, *, is_offered: bool) -> None:
        """Record a reading of a car that does not count as idle."""
        self.interrupt(now_s)
        self.waive()
        self._refused_at_s = -math.inf if is_offered else math.inf

    def interrupt(self, now_s: float) -> None:
        """Record a reading after a time in which the car could not show that it wants power."""
        self.is_probed = False
        self.is_owed = False
        self._read_at_s = now_s
        self._refused_at_s = math.inf
        self._unproved_s = None

    def waive(self) -> None:
        """Let the standstill so far cost nothing more."""
        self._owed_s = 0.0
        if self._unproved_s is not None:
            self._unproved_s = 0.0

    def update(
        self, now_s: float, *, is_offered: bool, offered_until_s: float, refused_at_s: float
    ) -> None:
        """Record a reading of an idle car.

        Args:
            is_offered: Whether the car has a limit with which any car starts.
            offered_until_s: When it last had such a limit, if it has none now.
            refused_at_s: When a car would have woken up that has had this limit since it last rose.
        """
        step_s = max(0.0, now_s - self._read_at_s)
        self._read_at_s = now_s
        if is_offered:
            offered_until_s = now_s
            self._refused_at_s = min(self._refused_at_s, refused_at_s)
        has_refused = offered_until_s >= self._refused_at_s
        self.is_probed = is_offered and not has_refused
        if not is_offered:
            self._refused_at_s = math.inf

        if has_refused:
            since_s = min(step_s, now_s - offered_until_s)
            if self._unproved_s is not None:  # During an offer, the fee runs for this step anyway.
                self._owed_s += self._unproved_s + (0.0 if is_offered else step_s - since_s)
            self._unproved_s = since_s
        elif self._unproved_s is not None:
            self._unproved_s += step_s

        self.is_owed = not (is_offered and has_refused) and 0 < self._owed_s >= step_s
        if self.is_owed:
            self._owed_s -= step_s
