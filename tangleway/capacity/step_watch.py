"""Looks for each step of the cars' power among the values of a building's meter.

The meter may show a step two minutes after the outlets, or over a minute before them. Loads and
clouds change meanwhile, so any two steady values that differ by the step count as showing it.
"""

import math
from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from itertools import accumulate
from typing import NamedTuple

from tangleway.capacity.meter_checks import (
    COARSE_W,
    MATCH_S,
    MATCH_SHARE,
    VISIBLE_W,
    GridValue,
    is_balanced,
    opposed_phases,
)
from tangleway.capacity.meter_delay import OUTLET_DELAY_S, SAMPLED_S, SETTLES_S, MeterDelay

SAMPLE_S = MATCH_S / 2
"""The least time between two values that are compared. [simulated s]"""

STEADY_W = 3 * COARSE_W
"""How much the power of steady cars varies. [W]"""

MERGED_MAX = 3
"""How many steps a slow meter may show as one, and the other way round."""

STILL_SHARE = 0.25
"""A meter that moves by less than this part of a step has ignored it."""

PART_SHARE = 0.6
"""So has one whose values all lie within this part of the step, as those of one phase or leg do."""


class Response(Enum):
    """What a meter has done at a step of the cars."""

    SHOWN = auto()
    """It has moved by the step, in either direction."""
    LIKELY = auto()
    """It has moved by the sum of several steps, before the step, or beside another change."""
    IGNORED = auto()
    """It has hardly moved."""
    BALANCED = auto()
    """It was near 0, where a home battery or the sun can hide the step."""
    UNCLEAR = auto()
    """It has moved by other amounts."""


@dataclass(slots=True)
class CarStep:
    """A change from one steady power of the cars to the next. [W, simulated s]"""

    size_w: float
    began_s: float
    """The earliest time at which the site can have caused it."""
    reported_s: float
    """When the outlets' meters had shown all of it."""
    is_soon: bool = False
    """Whether it has come so soon after another step that a slow meter may have missed both."""
    is_followed: bool = False
    opposed_phases: tuple[int, ...] = ()
    """The phases that have afterwards moved against it, if there was an export."""

    @property
    def is_shown(self) -> bool:
        return self.is_followed or bool(self.opposed_phases)


class _Level(NamedTuple):
    """A steady value of the meter. [simulated s]"""

    first: GridValue
    last: GridValue


class StepWatch:
    """Follows each step of the cars until the meter has had the time to show it."""

    def __init__(self) -> None:
        self._values: deque[GridValue] = deque()
        self._steps: deque[CarStep] = deque()
        self._steady_w = 0.0
        self._next: GridValue | None = None  # the first value with the cars' present power
        self._first: GridValue | None = None
        self._skipped_until_s = -math.inf
        self._tested_at_s = -math.inf
        self.has_moved = False
        """Whether the meter has shown any load that comes or goes, as a voltage would not."""
        self.delay = MeterDelay()
        self.opposed: CarStep | None = None
        """A step against which the meter has only moved, if the latest value has decided that."""

    @property
    def is_waiting(self) -> bool:
        """Whether the cars have just changed their power."""
        return bool(self._steps)

    def add(self, value: GridValue) -> list[Response]:
        """Process a value; return what it has decided about the open steps."""
        values = self._values
        self.opposed = None
        if values and len(values[-1].phases_w) != len(value.phases_w):
            values.clear()
        if values and value.at_s < values[-1].at_s + SAMPLE_S:
            return []
        values.append(value)
        while values[0].at_s < value.at_s - SETTLES_S - OUTLET_DELAY_S:
            values.popleft()

        self._first = self._first or value
        self.has_moved |= abs(sum(value.phases_w) - sum(self._first.phases_w)) > VISIBLE_W
        self._follow_cars(value)
        responses = [it for steps in self._merged_steps() if (it := self._match(steps))]
        while self._steps and value.at_s >= self._steps[0].reported_s + SETTLES_S + MATCH_S:
            step = self._steps.popleft()
            if not step.is_shown:
                responses.append(self._response_to_missing(step))
            elif not step.is_followed:
                self.opposed = step
        return responses

    def skip_steps(self, at_s: float) -> None:
        """Ignore the steps around a time at which the outlets' meters miss a car."""
        self._steps.clear()
        self._skipped_until_s = at_s + OUTLET_DELAY_S

    def expect_test(self, at_s: float) -> None:
        """Note when the site lowers steady cars: no earlier value can have hidden that step."""
        self._tested_at_s = at_s

    def _follow_cars(self, value: GridValue) -> None:
        if self._next is None or abs(value.cars_w - self._next.cars_w) > STEADY_W:
            self._next = value
        if value.at_s < self._next.at_s + MATCH_S:
            return
        size_w = value.cars_w - self._steady_w
        if abs(size_w) > VISIBLE_W and value.at_s >= self._skipped_until_s:
            reported_s = self._next.at_s
            is_soon = bool(self._steps) and reported_s < self._steps[-1].reported_s + SAMPLED_S
            self._steps.append(
                CarStep(size_w, self._began_s(rises=size_w > 0), reported_s, is_soon)
            )
        self._steady_w = value.cars_w

    def _began_s(self, *, rises: bool) -> float:
        """Return the last time at which the cars surely had their earlier power."""
        for each in reversed(self._values):
            change_w = each.possible_w - self._steady_w if rises else self._steady_w - each.cars_w
            if change_w <= STEADY_W:
                return each.at_s
        return self._values[0].at_s

    def _merged_steps(self) -> Iterator[list[CarStep]]:
        """Yield each run of open steps that the meter has not followed yet."""
        steps = list(self._steps)
        for count in range(1, MERGED_MAX + 1):
            for first in range(len(steps) - count + 1):
                run = steps[first : first + count]
                if not any(each.is_followed for each in run):
                    yield run

    def _match(self, steps: Sequence[CarStep]) -> Response | None:
        """Look for the sum of some steps; return a response if the meter has first shown it."""
        response = Response.LIKELY
        size_w = sum(each.size_w for each in steps)
        was_shown = any(each.is_shown for each in steps)
        for before, after in self._changes(size_w, steps[0].reported_s - OUTLET_DELAY_S):
            old = before.last._replace(cars_w=0)
            new = after.first._replace(cars_w=size_w)
            opposed = opposed_phases(old, new)
            is_later = new.at_s > steps[0].began_s
            is_reversed = opposed and is_later and _may_be_reversed(old, new)
            is_clear = opposed == () or is_reversed or _shows_part(old, new)
            if not (is_clear or _shows_on_one_phase(old, new)):
                continue

            if opposed is not None and is_later and not was_shown:
                self.delay.add(old.at_s - steps[-1].reported_s, new.at_s - steps[0].began_s)
            if is_clear and is_later and len(steps) == 1:
                response = Response.SHOWN
            for step in steps:
                step.is_followed |= not is_reversed
                step.opposed_phases = opposed or step.opposed_phases
            if not is_reversed:
                break
        return response if not was_shown and steps[0].is_shown else None

    def _changes(self, size_w: float, since_s: float) -> Iterator[tuple[_Level, _Level]]:
        """Yield the pairs of values between which a step may lie, if both were steady enough."""
        runs: list[_Level] = []
        for value in (each for each in self._values if each.at_s >= since_s):
            if runs and distance_w(runs[-1].first, value) <= MATCH_SHARE * abs(size_w) / 2:
                runs[-1] = runs[-1]._replace(last=value)
            else:
                runs.append(_Level(value, value))

        # The first value stands for the time before it, so that a car may start at once.
        levels = runs[:1] + [it for it in runs[1:] if it.last.at_s >= it.first.at_s + MATCH_S]
        for number, after in enumerate(levels):
            for before in reversed(levels[max(0, number - MERGED_MAX) : number]):
                yield before, after

    def _response_to_missing(self, step: CarStep) -> Response:
        if any(is_balanced(each) for each in self._values if each.at_s >= self._tested_at_s):
            return Response.BALANCED
        if self._steps or step.is_soon:  # A slow meter may have missed it between two values.
            return Response.UNCLEAR
        if self._first and step.reported_s < self._first.at_s + OUTLET_DELAY_S:
            return Response.UNCLEAR  # The car may have been charging before the site started.

        sign = math.copysign(1, step.size_w)
        sums_w = [sign * sum(each.phases_w) for each in self._values]
        sizes_w = [sign * sum(map(abs, each.phases_w)) for each in self._values]  # if reversed
        # A load on another phase can hide the step in both sums.
        phases_w = list(zip(*(each.phases_w for each in self._values), strict=True))
        rises_w = [_largest_rise([sign * each for each in phase_w]) for phase_w in phases_w]
        moved_w = max(_largest_rise(sums_w), _largest_rise(sizes_w), *rises_w)
        is_still = moved_w < STILL_SHARE * abs(step.size_w)
        is_narrow = sum(max(each) - min(each) for each in phases_w) < PART_SHARE * abs(step.size_w)
        return Response.IGNORED if is_still or is_narrow else Response.UNCLEAR


def _may_be_reversed(before: GridValue, after: GridValue) -> bool:
    """Return whether two values have an export, and no battery can have turned their change."""
    has_export = min(*before.phases_w, *after.phases_w) < 0
    return has_export and not (is_balanced(before) or is_balanced(after))


def _shows_part(before: GridValue, after: GridValue) -> bool:
    """Return whether a meter has shown the part of a step that exceeds such a balance."""
    step_w = after.cars_w - before.cars_w
    if abs(step_w) <= VISIBLE_W or not (is_balanced(before) or is_balanced(after)):
        return False
    share = (sum(after.phases_w) - sum(before.phases_w)) / step_w
    return VISIBLE_W / abs(step_w) < share <= 1


def _shows_on_one_phase(before: GridValue, after: GridValue) -> bool:
    """Return whether one phase has moved by the step, whatever loads have done on the others."""
    step_w = after.cars_w - before.cars_w
    changes_w = (new - old for old, new in zip(before.phases_w, after.phases_w, strict=True))
    is_step = any(abs(each - step_w) <= MATCH_SHARE * abs(step_w) for each in changes_w)
    return is_step and abs(step_w) > VISIBLE_W


def distance_w(one: GridValue, other: GridValue) -> float:
    return sum(abs(a - b) for a, b in zip(one.phases_w, other.phases_w, strict=True))


def _largest_rise(values: Sequence[float]) -> float:
    """Return the most by which a value lies above an earlier one."""
    return max(each - low for low, each in zip(accumulate(values, min), values, strict=True))
