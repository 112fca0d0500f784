"""Finds a building's meter that does not include the outlets, although its settings say so.

Such a meter shows none of the cars' steps. But a home battery, a cloud or a load can hide a step as
well, or look like one. So a single step decides nothing, and the site makes further ones as tests.
"""

import math

from tangleway.capacity.meter_checks import COARSE_W, MATCH_S, VISIBLE_W, GridValue, is_balanced
from tangleway.capacity.meter_delay import OUTLET_DELAY_S, SAMPLED_S, SETTLES_S
from tangleway.capacity.step_watch import Response, distance_w

# The scores of a meter. A step that it shows adds 1, and the score then skips `UNTESTED`.
SHOWS_CARS = 4
UNTESTED = 0
DOUBTED = -1
LACKS_CARS = -2

CONFIRMING_STEPS = 2
"""How many steps in a row a meter must show until a load cannot have mimicked them."""

FAULTY_MISSES = 4
"""How many steps in a row a meter must miss until that is a fault, if it has ignored one. Each
that it has ignored counts twice."""

# The time between two tests, which doubles with each. [simulated s]
RETEST_S = 300.0
RETEST_MAX_S = 3_600.0

TEST_MAX_S = OUTLET_DELAY_S + SETTLES_S + 3 * MATCH_S
"""How long a test can take until outlets and meter have shown its step. [simulated s]"""


class BaseLoad:
    """The lowest steady value that a meter has shown while no car charged.

    A load that keeps switching, such as a lift, can mimic many steps. But in between, a meter that
    lacks the outlets returns to exactly this value. A higher one could be the base load and a car.
    """

    def __init__(self) -> None:
        self._lowest: GridValue | None = None
        self._steady: GridValue | None = None
        self._idle_from_s = math.inf
        self._charging_from_s = math.inf

    def add(self, value: GridValue) -> bool:
        """Process a value; return whether it is the base load although cars have long charged."""
        at_s = value.at_s
        if self._steady is None:  # A car may be charging that its outlet has not reported yet.
            self._idle_from_s = at_s + OUTLET_DELAY_S
        if self._steady is None or not _is_same(self._steady, value):
            self._steady = value
        if value.possible_w > 0:
            self._idle_from_s = at_s + SETTLES_S
        if value.cars_w <= 2 * VISIBLE_W:
            self._charging_from_s = at_s + SETTLES_S
        if at_s < self._steady.at_s + MATCH_S or is_balanced(value):
            return False

        lowest = self._lowest
        is_lower = lowest is None or sum(value.phases_w) < sum(lowest.phases_w)
        if at_s >= self._idle_from_s and is_lower:
            self._lowest = value
        return lowest is not None and _is_same(lowest, value) and at_s >= self._charging_from_s


def _is_same(one: GridValue, other: GridValue) -> bool:
    return len(one.phases_w) == len(other.phases_w) and distance_w(one, other) < COARSE_W


class PlacementCheck:
    """Counts the steps that a meter has shown and missed."""

    def __init__(self) -> None:
        self._shown_steps = 0
        self._ignored_steps = 0
        self.missed_steps = 0
        """How many steps in a row it has missed although no battery can have hidden them."""
        self.score = UNTESTED
        self.is_confirmed = False
        """Whether it has shown so many steps that it needs no test."""

    @property
    def is_faulty(self) -> bool:
        """Whether only a wrong place or path explains the meter's values."""
        is_repeated = self.missed_steps + self._ignored_steps >= FAULTY_MISSES
        return self.score < DOUBTED and self._ignored_steps > 0 and is_repeated

    def restore_fault(self) -> None:
        """Count the meter as faulty until it shows a step."""
        self.score = LACKS_CARS
        self.missed_steps = FAULTY_MISSES
        self._ignored_steps = FAULTY_MISSES

    def add_base_load(self) -> None:
        """Count a value that is only the base load, although cars charge."""
        if not self.is_confirmed:
            self.score = min(self.score, DOUBTED)
            self._shown_steps = 0

    def add(self, response: Response) -> None:
        """Count the meter's response to one step."""
        if response in {Response.SHOWN, Response.LIKELY}:
            self.score = min(SHOWS_CARS, self.score + 1) or 1
            self.missed_steps = 0
            self._ignored_steps = 0
            if response is Response.SHOWN:
                self._shown_steps += 1
                self.is_confirmed |= self._shown_steps >= CONFIRMING_STEPS
            return

        if response is Response.BALANCED:
            self.score = self.score or DOUBTED
            return

        self._shown_steps = 0
        self.missed_steps += 1
        if response is Response.IGNORED:
            self.score = max(LACKS_CARS, self.score - 2)
            self._ignored_steps += 1
        elif self.score < UNTESTED:
            self.score = LACKS_CARS
        is_contradicted = not self.is_confirmed and response is Response.IGNORED
        if self.score == UNTESTED or is_contradicted:
            self.score = min(self.score, DOUBTED)
        self.is_confirmed &= self.score > UNTESTED


class PlacementTest:
    """Makes a step of the cars, where they would otherwise keep their power for hours."""

    def __init__(self) -> None:
        self.cap_w = math.inf
        """The cars' limit during a test. [W]"""
        self.allows_start = False
        """Whether a car may start behind a meter that keeps cars off, but may work after all."""
        self._began_s = -math.inf
        self._due_s = -math.inf
        self._retest_s = RETEST_S

    def is_due(self, at_s: float) -> bool:
        return self.cap_w == math.inf and at_s >= self._due_s

    def lower(self, at_s: float, cap_w: float) -> None:
        """Limit the cars until the meter's response is known. [simulated s, W]"""
        self.cap_w = cap_w
        self._began_s = at_s

    def follow(self, value: GridValue, *, has_response: bool, keeps_cars_off: bool) -> None:
        """End a test that is over, and let a car start if the meter would get no other step."""
        at_s = value.at_s
        if self.cap_w < math.inf and (has_response or at_s >= self._began_s + TEST_MAX_S):
            self._end(at_s)
        if not keeps_cars_off:
            self.allows_start = False
        elif not self.allows_start:
            if value.cars_w > VISIBLE_W:  # Their stop is a step, too.
                self._due_s = max(self._due_s, at_s + RETEST_S)
            self.allows_start = self.is_due(at_s)
            self._began_s = at_s
        elif value.cars_w <= VISIBLE_W:
            self._began_s = at_s
        elif at_s >= self._began_s + SAMPLED_S:
            self._end(at_s)

    def _end(self, at_s: float) -> None:
        self.cap_w = math.inf
        self.allows_start = False
        self._due_s = at_s + self._retest_s
        self._retest_s = min(RETEST_MAX_S, 2 * self._retest_s)
