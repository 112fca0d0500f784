"""A viewer that plays a town in virtual time: it really pauses, steps, and runs at any speed.

The town computes in the dashboard's own thread, in short slices between two pictures. How it is
sliced never changes its result.
"""

import asyncio
import math
from collections.abc import Callable
from typing import Protocol

from ledger_core import InputError
from tangleway.dashboard.model import Model, advance
from tangleway.dashboard.steering import LIVE_DATA, Ability, Unsteered
from tangleway.runtime import Clock, physics_s

SPEEDS = (1.0, 5.0, 15.0, 30.0, 60.0, 120.0, 300.0, 600.0, 1800.0, math.inf)
"""The speeds that keys choose: simulated seconds in a real second."""

USUAL_SPEED = 60.0
"""The speed at the start: an hour takes a minute."""

STEP_S = 60.0
"""The length of a step. [simulated s]"""

SLICE_S = 0.04
"""How long the town computes before the screen gets its turn. [real s]"""

STRIDE_S = (1.0, 60.0)
"""The least and the most that the town runs between two looks at the real clock. [simulated s]"""


def checked_speed(speed: object, *, name: str) -> float:
    """Return a speed that a user has given as the option or argument `name`.

    Raises:
        InputError: It is no number above 0.
    """
    if not (isinstance(speed, int | float) and speed > 0):
        raise InputError(
            f"{name} must be a number above 0: 60 shows an hour in a minute, and inf is full speed"
        )
    return float(speed)


class SteppedTown(Protocol):
    """A simulation that stands still between calls."""

    @property
    def time_s(self) -> float:
        """The time since the beginning. [simulated s]"""

    @property
    def has_ended(self) -> bool:
        """Whether nothing more can happen in it."""

    def run_until(self, time: float, /) -> None:
        """Run up to a time since the beginning, or to the end. [simulated s]"""

    def dashboard_model(self) -> Model:
        """Return the dashboard's model of the present moment."""


class TownViewer:
    """Plays a town.

    Args:
        finish: Checks the town once it has ended, which adds the result to its model.
        speed: Simulated seconds in a real second; infinite for as fast as possible.
    """

    steering = Unsteered(
        {each: LIVE_DATA.refusal(each) for each in (Ability.SEEK, Ability.CHANGE, Ability.SAVE)}
    )

    is_paused = False
    """The display is never frozen: a pause stops the town itself."""

    def __init__(
        self,
        town: SteppedTown,
        *,
        clock: Clock,
        finish: Callable[[], object],
        speed: float = USUAL_SPEED,
        is_playing: bool = False,
    ) -> None:
        self._town = town
        self._clock = clock
        self._finish = finish
        self._speeds = sorted({*SPEEDS, speed})
        self._speed = speed
        self._is_playing = is_playing
        self._goal_s = town.time_s
        self._stride_s = STRIDE_S[0]
        self._is_behind = False
        self._is_finished = False
        self._shown_s = town.time_s
        self.shown = town.dashboard_model()
        """The model to show."""
        self.on_arrival: Callable[[], None] = lambda: None
        """Called when a step is complete, and at the town's end."""

    @property
    def playback_state(self) -> str:
        """What the town does, for the status bar."""
        if self._town.has_ended:
            return "END"
        if not self._is_playing:
            return "COMPUTING" if self._has_work else "PAUSED"
        if math.isinf(self._speed):
            return "FULL SPEED"
        return f"x{self._speed:g}{' BEHIND' if self._is_behind else ''}"

    def tick(self) -> None:
        """Show the town's present moment."""
        if self._shown_s != self._town.time_s:
            self._refresh()
        advance(self.shown, self.shown.now_us)

    def toggle_pause(self) -> None:
        """Stop the town, also on its way to a later time; or let it run."""
        self._is_playing = not (self._is_playing or self._has_work)
        self._goal_s = self._town.time_s
        self.tick()

    def acknowledge(self, name: str | None) -> int:
        """Clear evidence of a wrong ledger; return how many alerts that has ended."""
        return self.shown.alerts.acknowledge(name)

    def seek(self, seconds: float) -> bool:
        """Go forwards by a step for each of a recording's seconds; return False for the past."""
        if seconds < 0:
            return False
        from_s = self._town.time_s if self._is_playing else self._goal_s
        self.go_to(from_s + seconds * STEP_S)
        return True

    def go_to(self, time_s: float) -> None:
        """Run to a later time as fast as possible, and pause there. [simulated s]"""
        self._is_playing = False
        self._goal_s = time_s

    def hurry(self, steps: int) -> bool:
        """Choose another of the speeds; a negative number makes the town slower."""
        index = self._speeds.index(self._speed) + steps
        self._speed = self._speeds[max(0, min(len(self._speeds) - 1, index))]
        return True

    async def ask_account(self, key: str) -> None:
        """Do nothing, because the model has all balances."""

    async def run(self) -> None:
        """Play the town until cancelled."""
        before_s = physics_s(self._clock)
        while not self._is_finished:
            now_s = physics_s(self._clock)
            if self._is_playing and now_s > before_s:  # Lost time is not made up for later.
                self._goal_s = self._town.time_s + (now_s - before_s) * self._speed
            before_s = now_s
            had_work = self._has_work
            self._compute(until_s=now_s + SLICE_S)
            self._is_behind = self._has_work
            if self._town.has_ended:
                self._is_finished = True
                self._finish()
            if self._is_finished or (had_work and not (self._is_playing or self._has_work)):
                self._refresh()
                self.on_arrival()
            await self._clock.sleep(SLICE_S / 4 if self._is_behind else SLICE_S)
        await asyncio.Event().wait()

    @property
    def _has_work(self) -> bool:
        return self._town.time_s < self._goal_s - 1e-3 and not self._town.has_ended

    def _compute(self, *, until_s: float) -> None:
        """Run towards the goal until a real time, in longer strides while little happens. [s]"""
        shortest_s, longest_s = STRIDE_S
        while self._has_work and (began_s := physics_s(self._clock)) < until_s:
            try:
                self._town.run_until(min(self._goal_s, self._town.time_s + self._stride_s))
            except Exception:  # An error that ends the town is part of its result.
                if not self._town.has_ended:
                    raise
            factor = 2 if physics_s(self._clock) - began_s < SLICE_S / 4 else 1 / 4
            self._stride_s = max(shortest_s, min(longest_s, self._stride_s * factor))

    def _refresh(self) -> None:
        self._shown_s = self._town.time_s
        self.shown = self._town.dashboard_model()
