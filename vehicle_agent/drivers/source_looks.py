"""When a car's source has looked at the car, and when it could not.

A source that sends only changes may have looked without a message. In a *gap*, it has not: it has
reported that the cable's state is unknown, or it repeats its values at each look, and is silent.
"""

from ledger_core.units import S_PER_HOUR, US_PER_S

ONE_LOOK_US = US_PER_S // 2
"""How long the messages about one look may take to arrive. [µs]"""

OVERDUE_INTERVALS = 1.5
"""After so many of its intervals, a source has missed a look."""

REPEATS_MIN = 2
"""After so many punctual reports of an unchanged cable, a source is known to report each look."""

CATCH_UP_US = 90 * US_PER_S
"""How long after a gap a source may need to report what has happened in it. [µs]"""

GAP_US_MAX = 12 * S_PER_HOUR * US_PER_S
"""How much of a gap is searched for a cable: a car that sleeps for days may seem offline. [µs]"""


class SourceLooks:
    """The looks of one source. Its times are in µs since the Unix epoch, and 0 for never."""

    def __init__(self) -> None:
        self.interval_s = 30.0
        """The longest time between two looks. [s]"""
        self.heard_us = 0
        """When the source has last sent news of cable or battery."""
        self.first_heard_us = 0
        self.gap_began_us = 0
        """The last look before the latest gap that is over."""
        self.gap_ended_us = 0
        self._known_before_us = 0
        self._known_at_loss_us: int | None = None
        self._repeats = 0
        self._repeated_us = 0

    def is_overdue(self, now_us: int) -> bool:
        """Return whether a source that reports each look has missed one."""
        return self._repeats >= REPEATS_MIN and self._is_late(now_us)

    def is_in_gap(self, now_us: int) -> bool:
        """Return whether the source has lost the car."""
        return self._known_at_loss_us is not None or self.is_overdue(now_us)

    def due_us(self, now_us: int) -> int:
        """Return the time since which a working source would have looked."""
        return max(self.heard_us, now_us - int(self.interval_s * US_PER_S))

    def known_us(self, now_us: int) -> int:
        """Return until when the cable's state is known."""
        if self._known_at_loss_us is not None:
            return self._known_at_loss_us
        return self.heard_us if self._repeats >= REPEATS_MIN else self.due_us(now_us)

    def unseen_since_us(self, now_us: int, *, unplugged_us: int) -> int:
        """Return since when a cable that is reported now may have been in.

        Args:
            unplugged_us: When the car was last reported without a cable.
        """
        is_catching_up = self.gap_ended_us > max(unplugged_us, now_us - CATCH_UP_US)
        return self.gap_began_us if is_catching_up else self._known_before_us

    def record_loss(self, now_us: int) -> None:
        """Begin a gap. One that was there from the start may be of any length."""
        self._known_at_loss_us = self.known_us(now_us) if self.heard_us else 0

    def record_look(self, now_us: int) -> bool:
        """Record news of cable or battery; return whether it comes from a new look."""
        if now_us <= self.heard_us + ONE_LOOK_US:
            return False
        if self.is_overdue(now_us):
            self.record_loss(now_us)  # That gap lasts until the cable is reported.
        if self._is_late(now_us):
            self._repeats = 0
        self._known_before_us = self.known_us(now_us)
        self.heard_us = now_us
        self.first_heard_us = self.first_heard_us or now_us
        return True

    def record_cable(self, now_us: int, *, is_repeated: bool) -> None:
        """Record that the latest look has seen the cable's state, which ends a gap."""
        if self._known_at_loss_us is not None:
            self.gap_began_us = max(self._known_at_loss_us, now_us - GAP_US_MAX)
            self.gap_ended_us = now_us
            self._known_at_loss_us = None
        if is_repeated and self._repeated_us < self.heard_us:
            self._repeats += 1
            self._repeated_us = self.heard_us

    def forget_repeats(self) -> None:
        """Record that the source may send only changes, although the cable's state was the same."""
        self._repeats = 0

    def _is_late(self, now_us: int) -> bool:
        return now_us > self.heard_us + OVERDUE_INTERVALS * self.interval_s * US_PER_S
