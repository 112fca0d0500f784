"""A relay and its barrier: contact, motor and sensor, independent of any protocol.

Nothing runs between two calls. Each call first simulates the time since the last one, in steps,
because the relay's own timer may have expired in between.
"""

import math

from tangleway.lab.fakes.outlet_physics import StoryTime

MOVE_S = 1.5
"""How long a barrier takes to open or close. [s]"""

NEVER_S = math.inf
"""A time that never comes. [simulated s]"""


class GatePhysics:
    """A relay, and a barrier that follows its contact.

    The barrier is open as long as the contact demands it, and then closes by itself. Its own sensor
    prevents it from closing on a vehicle. Without power, the relay switches off.

    Args:
        clock: Gives the simulated time.
        opens_when: State of the contact that opens the barrier: true if the barrier is open while
            the contact is closed; false if the barrier is open while the contact is open.
    """

    def __init__(self, clock: StoryTime, *, opens_when: bool) -> None:
        self._clock = clock
        self._opens_when = opens_when
        self._at_s = clock.story_s()
        self._is_on = not opens_when
        self._flips_at_s = NEVER_S
        self._openness = 0.0
        self._has_vehicle = False
        self._has_power = True
        self._is_rising = False
        self._reported = self._description
        self.moves = 0
        """How often the barrier has started to open."""
        self.ends_on: bool | None = None
        """The contact's state after the relay's timer has ended: true for closed, false for open,
        None for the opposite of the state before."""

    @property
    def is_on(self) -> bool:
        """Whether the contact is closed."""
        self._pass_time()
        return self._is_on

    @property
    def has_power(self) -> bool:
        """Whether the device has power."""
        return self._has_power

    @property
    def remaining_s(self) -> float:
        """Remaining time of the relay's timer, 0 if it does not run. [simulated s]"""
        self._pass_time()
        return 0.0 if self._flips_at_s == NEVER_S else self._flips_at_s - self._at_s

    @property
    def openness(self) -> float:
        """How far the barrier is open, 0 to 1."""
        self._pass_time()
        return self._openness

    def news(self) -> str:
        """Return the barrier's movement as text; empty if unchanged since the last call."""
        self._pass_time()
        earlier, self._reported = self._reported, self._description
        return self._reported if self._reported != earlier else ""

    @property
    def _description(self) -> str:
        if self._is_rising:
            return "is open" if self._openness >= 1 else "is opening"
        return "is shut" if self._openness <= 0 else "is closing"

    def switch(self, *, on: bool, flips_in_s: float = NEVER_S) -> None:
        """Switch the contact.

        Args:
            on: Whether the contact closes.
            flips_in_s: Time after which the device switches the contact back by itself.
                [simulated s]
        """
        self._pass_time()
        self._set_contact(on)
        self._flips_at_s = self._at_s + flips_in_s

    def flip_in(self, seconds: float) -> None:
        """Let the relay switch after this time, or never with `NEVER_S`. [simulated s]"""
        self._pass_time()
        self._flips_at_s = self._at_s + seconds

    def vehicle(self, *, present: bool) -> None:
        """Drive a vehicle onto the barrier's sensor, or away."""
        self._pass_time()
        self._has_vehicle = present

    def lose_power(self) -> None:
        """Interrupt the power supply: the relay switches off, and timers stop."""
        self._pass_time()
        self._has_power = False
        self._flips_at_s = NEVER_S
        self._set_contact(False)

    def get_power(self) -> None:
        """Restore the power supply. The firmware then sets the contact to its configured state."""
        self._has_power = True

    def _set_contact(self, on: bool) -> None:
        if on == self._opens_when and self._is_on != on:
            self.moves += 1
        self._is_on = on

    def _pass_time(self) -> None:
        """Simulate the time since the last call."""
        now_s = self._clock.story_s()
        if self._flips_at_s <= now_s:
            self._move_to(self._flips_at_s)
            self._flips_at_s = NEVER_S
            self._set_contact(not self._is_on if self.ends_on is None else self.ends_on)
        self._move_to(now_s)

    def _move_to(self, at_s: float) -> None:
        """Raise or lower the barrier until the given time."""
        part = max(0.0, at_s - self._at_s) / MOVE_S
        self._at_s = max(self._at_s, at_s)
        is_held = self._has_vehicle and self._openness > 0
        self._is_rising = self._is_on == self._opens_when or is_held
        change = part if self._is_rising else -part
        self._openness = min(1.0, max(0.0, self._openness + change))
