"""Decides where a simulation stands still: for a change, for a reader, or to return to its script.

A *mark* is a time at which the loop calls a function, after everything up to that time has run. It
is no timer or task, so it changes the order of nothing.
"""

import math
from collections.abc import Callable
from functools import partial
from typing import Protocol

from scenarios.simulation.changes import Changes
from scenarios.simulation.empty_world import LEAD_S
from scenarios.simulation.world import World

ROUNDING_S = 1e-6
"""How far a mark is behind its time, so that it also follows timers that were rounded up. [s]"""

STOPS_PER_S = 100
"""At how many times in a simulated second a run can stop before its goal. A site reads all its
meters within one second, which is too much work between two keys of a dashboard."""


class RegularReader(Protocol):
    """Something that reads a simulation regularly, and changes nothing in it."""

    next_s: float
    """The time of its next reading. [simulated s]"""

    def read(self) -> None:
        """Read the simulation, and move `next_s`."""


class Marks:
    """Sets the marks of one world's loop."""

    def __init__(self, world: World, changes: Changes) -> None:
        self._world = world
        self._changes = changes
        self.goal_s = math.inf
        """Where the loop stops. [simulated s]"""
        self._mark_s = math.inf
        self.readers: list[RegularReader] = []
        self.has_arrived = False
        """Whether the loop has stopped at its goal."""
        world.loop.on_mark = self._reach
        changes.on_plan_changed = self._move

    def aim_at(self, goal_s: float, *, is_enough: Callable[[], bool] | None = None) -> None:
        """Let the loop stop after everything up to a time. [simulated s]

        Args:
            is_enough: Is asked whenever time passes. Once it returns True, the goal is the next
                possible stop at the latest.
        """
        self.goal_s = goal_s
        self.has_arrived = False
        shorten = None if is_enough is None else partial(self._shorten, is_enough)
        self._world.loop.before_time_passes = shorten
        self._move()

    def remove(self) -> None:
        """Let the loop run without marks from now on."""
        self._changes.on_plan_changed = lambda: None
        self._world.loop.before_time_passes = None
        self._world.loop.mark_s = math.inf

    def _shorten(self, is_enough: Callable[[], bool]) -> None:
        if is_enough():
            now_s = (self._world.loop.time() - LEAD_S) * self._world.scenario.speed
            self.aim_at(min(self.goal_s, (math.floor(now_s * STOPS_PER_S) + 1) / STOPS_PER_S))

    def _move(self) -> None:
        loop = self._world.loop
        self._mark_s = min(self.goal_s, self._changes.next_s)
        for reader in self.readers:
            self._mark_s = min(self._mark_s, reader.next_s)
        loop.mark_s = LEAD_S + self._mark_s / self._world.scenario.speed + ROUNDING_S
        if self._changes.is_idle:
            loop.mark_s = loop.time()

    def _reach(self) -> None:
        """Do one thing at a time, so that written and called changes take the same course."""
        changes = self._changes
        if changes.is_idle:
            # All cars are done, and no change is planned, so time does not advance. The simulation
            # ends, unless the goal is before `lasts_s`: then the script may still add cars.
            if self.goal_s >= (self._world.scenario.lasts_s or 0):
                changes.end_waiting(have_cars_joined=False)
            else:
                self._arrive()
        elif changes.next_s <= self._mark_s:
            changes.begin_next()
        elif due := [reader for reader in self.readers if reader.next_s <= self._mark_s]:
            due[0].read()
        else:
            self._arrive()
        self._move()

    def _arrive(self) -> None:
        self.has_arrived = True
        self._world.loop.stop()
