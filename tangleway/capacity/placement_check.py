"""Finds a building's meter that does not include the outlets, although its settings say so.

Such a meter shows none of the cars' steps. But a home battery, a cloud or a load can hide a step as
well, so a missing one is only a doubt, which the next step that the meter shows removes.
"""

from tangleway.capacity.step_watch import Response

# The scores of a meter. A step that it shows adds 1, and the score then skips `UNTESTED`.
SHOWS_CARS = 4
UNTESTED = 0
DOUBTED = -1
LACKS_CARS = -2

FAULTY_STEPS = 2
"""How many steps in a row a meter must miss until that is a fault, if it has ignored one."""


class PlacementCheck:
    """Counts the steps that a meter has shown and missed."""

    def __init__(self) -> None:
        self._has_ignored_step = False
        self.missed_steps = 0
        """How many steps in a row it has missed although no battery can have hidden them."""
        self.score = UNTESTED

    @property
    def is_faulty(self) -> bool:
        """Whether only a wrong place or path explains the meter's values."""
        is_repeated = self.missed_steps >= FAULTY_STEPS
        return self.score < DOUBTED and self._has_ignored_step and is_repeated

    def add(self, response: Response) -> None:
        """Count the meter's response to one step."""
        if response is Response.SHOWN:
            self.score = min(SHOWS_CARS, self.score + 1) or 1
            self.missed_steps = 0
            self._has_ignored_step = False
            return

        if response is not Response.BALANCED:
            self.missed_steps += 1
        if response is Response.IGNORED:
            self.score = max(LACKS_CARS, self.score - 2)
            self._has_ignored_step = True
        elif self.score == UNTESTED or (self.score == DOUBTED and response is Response.UNCLEAR):
            self.score -= 1
