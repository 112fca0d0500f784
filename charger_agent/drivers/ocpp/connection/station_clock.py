"""Measures how far a station's clock is off, so that its limits are dated by its own time."""

from charger_agent.drivers.agent_ports import DriverClock
from charger_agent.drivers.ocpp.connection.payloads import CLOCK_UNTIL_US
from ledger_core.units import US_PER_S
from tangleway.devices.delays import VALUE_INTERVAL_MAX_S

AGREE_US = 2 * US_PER_S
"""Times in two messages count as equal if they differ by no more than this. Stations send whole
seconds, and networks are slow. [µs]"""

APART_US = US_PER_S
"""Two messages prove that the station's clock was changed only if at least this time is between
them, because queued messages arrive all at once. [µs]"""

USUAL_INTERVAL_S = VALUE_INTERVAL_MAX_S
"""Some stations send a meter value once a minute, whatever interval is set. [real s]"""


class StationClock:
    """How far a station's clock is off, judging by the times in its messages.

    Some clocks are a few seconds off, some show local time as UTC, and some were never set or are
    set while a car charges. Each message with a time shows how far the clock is off, unless the
    message has waited in a queue. Queued messages are recognized by two signs: their time is in the
    past, and they arrive all at once.
    """

    def __init__(self, clock: DriverClock) -> None:
        self._clock = clock
        # A new difference that another message must confirm, and when it was measured.
        self._unconfirmed_us = 0
        self._unconfirmed_at_us = 0
        # The latest time that the station has sent, and since when it has sent no other.
        self._last_time_us = 0
        self._last_time_since_us = 0
        self._before_us: int | None = None  # the difference by another message
        self._is_verified = False  # whether more than periodic meter values have shown it
        self.ahead_us: int | None = None
        """How far the station's clock is ahead of the agent's; None while that is unknown. [µs]"""

    @property
    def now_us(self) -> int:
        """The station's own time, or the agent's if that is unknown. [µs since 1970]"""
        return self._clock.now_us() + (self.ahead_us or 0)

    @property
    def is_off(self) -> bool:
        """Whether the station's clock differs from the agent's."""
        return abs(self.ahead_us or 0) > AGREE_US

    def forget(self) -> None:
        """Forget the difference between the clocks until the station's next message."""
        self.ahead_us = None
        self._is_verified = False
        self._unconfirmed_at_us = 0

    def compare(self, dated_us: int | None, *, is_now: bool = False) -> None:
        """Measure the error of the station's clock from the time in a message.

        Args:
            dated_us: The time; None if the message has none. [µs since 1970]
            is_now: Whether the message is certainly new, for example an answer to a request.
        """
        if (ahead_us := self._shown_ahead_us(dated_us)) is not None:
            self._is_verified = True
            self._adjust(ahead_us, is_now=is_now)

    def compare_periodic(self, dated_us: int | None, *, interval_s: float) -> None:
        """Measure it from the date of a periodic meter value, which never sets the clock back.

        Such a value may bear the date of its interval's start. A much older date can only confirm
        what another message has shown, or stand in while there has been none.

        Args:
            interval_s: The interval of these values; 0 if it is unknown. [real s]
        """
        late_max_us = max(interval_s, USUAL_INTERVAL_S) * US_PER_S + 2 * AGREE_US
        if (ahead_us := self._shown_ahead_us(dated_us, repeats_us=late_max_us)) is None:
            return
        behind_us = ((self.ahead_us or 0) if self._is_verified else 0) - ahead_us
        if AGREE_US < behind_us <= late_max_us:
            if not self._is_verified:  # Forget what older values from a queue have suggested.
                self.ahead_us = None
        elif behind_us <= AGREE_US or not self._is_verified or self._is_confirmed(ahead_us):
            self._adjust(ahead_us, is_now=False)

    def _shown_ahead_us(self, dated_us: int | None, *, repeats_us: float = AGREE_US) -> int | None:
        """Return how far a message's time is ahead; None if it is no running clock's. [µs]

        Args:
            repeats_us: How long after an earlier message it may have the same time. [µs]
        """
        if dated_us is None or not 0 <= dated_us < CLOCK_UNTIL_US:
            return None
        now_us = self._clock.now_us()
        is_stopped = self._check_if_stopped(dated_us, now_us, repeats_us=repeats_us)
        return None if is_stopped else dated_us - now_us

    def _adjust(self, ahead_us: int, *, is_now: bool) -> None:
        known_us = self.ahead_us
        if known_us is not None and abs(ahead_us - known_us) <= AGREE_US:
            self.ahead_us = max(known_us, ahead_us)
            self._unconfirmed_at_us = 0
        elif known_us is None or is_now or ahead_us > known_us or self._is_confirmed(ahead_us):
            self.ahead_us = ahead_us
            self._before_us = known_us
            self._unconfirmed_at_us = 0
        elif not self._unconfirmed_at_us or abs(ahead_us - self._unconfirmed_us) > AGREE_US:
            # The message may have waited in a queue, so another one must confirm it.
            self._unconfirmed_us = ahead_us
            self._unconfirmed_at_us = self._clock.now_us()

    def _check_if_stopped(self, dated_us: int, now_us: int, *, repeats_us: float) -> bool:
        """Return whether the station repeats the same old time, and so has no running clock.

        If the known difference comes from this time, restore the one before it.
        """
        if dated_us != self._last_time_us:
            self._last_time_us = dated_us
            self._last_time_since_us = now_us
            return False
        is_still = now_us - self._last_time_since_us > repeats_us
        if is_still and self.ahead_us == dated_us - self._last_time_since_us:
            self.ahead_us = self._before_us
        return is_still

    def _is_confirmed(self, ahead_us: int) -> bool:
        """Return whether an earlier message has shown the same difference between the clocks."""
        if not self._unconfirmed_at_us:
            return False
        is_apart = self._clock.now_us() - self._unconfirmed_at_us >= APART_US
        return is_apart and abs(ahead_us - self._unconfirmed_us) <= AGREE_US
