"""The start that a waiting car's buyer was told, and when the site may bring it forward."""

import math
from dataclasses import dataclass

CONFIRM_S = 600.0
"""How long a car must seem to be late before it loses its start. A charge that has begun is never
paused again, but many causes pass: a purchase of a few seconds, a building's peak, or a full
neighbour that a restarted site still takes for an empty one. [simulated s]"""

SAME_START_S = 60.0
"""A start that moves by less counts as unchanged: pages show whole minutes. [simulated s]"""


@dataclass(slots=True)
class PlannedStart:
    """The start of one car that waits for the low prices of its own tariff."""

    at_s: float | None = None
    """None until the car waits. [simulated s]"""
    is_early: bool = False
    """Whether the car starts, or has started, earlier than planned, so that it is not late."""
    confirmed_at_s: float = math.inf
    """When the car loses its start if it still seems to be late. [simulated s]"""

    def update(self, start_s: float, *, is_hurried: bool, now_s: float) -> float:
        """Return the start that applies, given that of a new plan. [simulated s]

        Args:
            is_hurried: Whether the new plan's start is the latest with which the car is ready.
        """
        if self.at_s is None:
            return start_s

        if is_hurried and start_s <= self.at_s - SAME_START_S:
            self.confirmed_at_s = min(self.confirmed_at_s, now_s + CONFIRM_S)
            if now_s < self.confirmed_at_s:
                return self.at_s
            self.is_early = True
        elif is_hurried:
            start_s = max(start_s, self.at_s)
        elif start_s >= max(now_s, self.at_s) + SAME_START_S:
            self.is_early = False
        self.confirmed_at_s = math.inf
        self.at_s = start_s
        return start_s
