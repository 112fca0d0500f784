"""Keeps the site from switching a car off and on again and again.

Each restart wears a contactor, and some cars give up after a few. So a car that the site pauses
repeatedly stays off for a while, and the others share its power. The rule only delays a start: a
share can always fall to 0 at once.
"""

import math

REPEATED_WITHIN_S = 600.0
"""A pause is a repeated one if the same car's last pause began within this time. [simulated s]"""

DELAY_S = 240.0
"""How long a car stays off after a repeated pause. That leaves it time for its fair share within
ten minutes after a trouble. [simulated s]"""

SAME_PAUSE_S = 1.0
"""Shares can change several times before a device has followed. [simulated s]"""


class RestartDelays:
    """The recent pauses of each outlet's car. Times are simulated seconds."""

    def __init__(self) -> None:
        self._paused_at_s: dict[str, float] = {}
        self._until_s: dict[str, float] = {}

    def record_pause(self, name: str, now_s: float) -> None:
        """Record that the site takes the power from a car that wants some."""
        if SAME_PAUSE_S < now_s - self._paused_at_s.get(name, -math.inf) < REPEATED_WITHIN_S:
            self._until_s[name] = now_s + DELAY_S
        self._paused_at_s[name] = now_s

    def forget(self, name: str) -> None:
        """Give an outlet's next sale a fresh start."""
        self._paused_at_s.pop(name, None)
        self._until_s.pop(name, None)

    def delayed(self, now_s: float) -> frozenset[str]:
        """Return the outlets that must stay off now."""
        return frozenset(name for name, until_s in self._until_s.items() if now_s < until_s)
