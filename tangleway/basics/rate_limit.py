"""Limits how often something happens."""

from collections import deque


class RateLimit:
    """A limit on the number of events in a sliding time window."""

    def __init__(self, most: int, *, per_us: int) -> None:
        self._most = most
        self._per_us = per_us
        self._events_us = deque[int]()

    def admit(self, now_us: int) -> bool:
        """Return whether the limit allows an event, and count it if so."""
        while self._events_us and abs(now_us - self._events_us[0]) >= self._per_us:
            self._events_us.popleft()

        is_allowed = len(self._events_us) < self._most
        if is_allowed:
            self._events_us.append(now_us)
        return is_allowed
