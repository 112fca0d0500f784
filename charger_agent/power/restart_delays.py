"""Keeps the site from switching a car off and on again and again.

Each restart wears a contactor, and some cars give up after a few. So a car that the site pauses
repeatedly stays off for a while, and the others share its power. The rule only delays a start: a
share can always fall to 0 at once.
"""

from typing import NamedTuple

DELAYS_S = (0.0, 120.0, 240.0)
"""How long a car stays off after its first, its second and each further pause. The longest leaves
it time for its fair share within ten minutes after a trouble. [simulated s]"""

FORGOTTEN_AFTER_S = 600.0
"""A pause counts as the first again if the one before is this long ago. [simulated s]"""

SAME_PAUSE_S = 1.0
"""Shares can change several times before a device has followed. [simulated s]"""


class _Pauses(NamedTuple):
    number: int
    latest_at_s: float

    @property
    def until_s(self) -> float:
        return self.latest_at_s + DELAYS_S[min(self.number, len(DELAYS_S)) - 1]


class RestartDelays:
    """The recent pauses of each outlet's car. Times are simulated seconds."""

    def __init__(self) -> None:
        self._pauses: dict[str, _Pauses] = {}

    def record_pause(self, name: str, now_s: float) -> None:
        """Record that the site takes the power from a car that wants some."""
        before = self._pauses.get(name)
        if before is None or now_s - before.latest_at_s > FORGOTTEN_AFTER_S:
            self._pauses[name] = _Pauses(1, now_s)
        elif now_s - before.latest_at_s > SAME_PAUSE_S:
            self._pauses[name] = _Pauses(before.number + 1, now_s)

    def forget(self, name: str) -> None:
        """Give an outlet's next sale a fresh start."""
        self._pauses.pop(name, None)

    def until_s(self, now_s: float) -> dict[str, float]:
        """Return the outlets that must stay off now, each with the end of its delay."""
        return {name: it.until_s for name, it in self._pauses.items() if now_s < it.until_s}
