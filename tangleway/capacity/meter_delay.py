"""How late a building's meter may be, and how late this one has been.

The bounds decide when power counts as free, and when a meter counts as faulty. The learned delay
only lets the site lower a limit sooner.
"""

from collections import deque
from statistics import median_high, median_low

from tangleway.devices.delays import TRANSPORT_S, USUAL_EFFECT_S, VALUE_AGE_S

METER_INTERVAL_MAX_S = 60.0
"""The longest time between two values of a building's meter. [simulated s]"""

METER_LAG_MAX_S = 60.0
"""The greatest age of a value when it arrives. [simulated s]"""

SAMPLED_S = METER_INTERVAL_MAX_S + TRANSPORT_S
"""A change that lasts this long cannot fall between two values of a meter. [simulated s]"""

SETTLES_S = SAMPLED_S + METER_LAG_MAX_S
"""How long a meter may need to show a change. [simulated s]"""

OUTLET_DELAY_S = VALUE_AGE_S
"""How long an outlet's own meter may need to show a change. [simulated s]"""

FOLLOWS_S = USUAL_EFFECT_S + TRANSPORT_S
"""How long a car and its station usually need to follow a lower limit. [simulated s]"""

STEPS_KEPT = 4
"""How many of the cars' latest steps decide. A load can mimic one of them, at any time."""


class MeterDelay:
    """The lag with which a meter has shown the cars' latest steps."""

    def __init__(self) -> None:
        self._least_s: deque[float] = deque(maxlen=STEPS_KEPT)
        self._most_s: deque[float] = deque(maxlen=STEPS_KEPT)

    def add(self, least_s: float, most_s: float) -> None:
        """Record the range in which the lag of one step lies. [simulated s]"""
        self._least_s.append(least_s)
        self._most_s.append(most_s)

    @property
    def longest_s(self) -> float:
        """How long after a new limit a fresh value may still show the old one. [simulated s]"""
        return median_high(self._most_s or [SETTLES_S]) + FOLLOWS_S

    @property
    def shortest_s(self) -> float:
        """How long after a new limit a fresh value surely shows the old one. [simulated s]"""
        return max(0.0, median_low(self._least_s or [0]))

    @property
    def is_later_than_outlets(self) -> bool:
        """Whether even an outlet with a value each minute shows a car's start before the meter."""
        return median_high(self._least_s or [0]) >= METER_LAG_MAX_S - 2 * TRANSPORT_S
