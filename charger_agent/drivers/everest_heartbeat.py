"""EVerest's uptime, from its heartbeat, which counts from its boot at a configurable interval."""

from collections import deque

USUAL_INTERVAL_S = 1.0
"""The default of `cfg_heartbeat_interval_ms`. [real s]"""

DELAY_S = 2.0
"""By how much a busy network can lengthen the time between two heartbeats. [real s]"""

INTERVALS_KEPT = 3


class Heartbeat:
    """The latest heartbeats of one charger.

    >>> heartbeat = Heartbeat()
    >>> for number, at_s in ((99, 0.0), (100, 10.0)):
    ...     heartbeat.add(number, at_s=at_s)
    >>> heartbeat.least_uptime_s
    800.0
    """

    def __init__(self) -> None:
        self.number = 0
        self._at_s: float | None = None
        self._intervals_s = deque[float](maxlen=INTERVALS_KEPT)

    def add(self, number: int, *, at_s: float) -> None:
        """Record a heartbeat. [real s]"""
        if self._at_s is not None:
            if number == self.number:
                return
            if number == self.number + 1:
                self._intervals_s.append(at_s - self._at_s)
        self.number = number
        self._at_s = at_s

    @property
    def is_interval_known(self) -> bool:
        return bool(self._intervals_s)

    @property
    def least_uptime_s(self) -> float:
        """The uptime at the latest heartbeat; in doubt, too short. [real s]"""
        return self.number * max(USUAL_INTERVAL_S, min(self._intervals_s, default=0.0) - DELAY_S)
