"""Checks a building's meter against the only load that the site knows: its own cars.

`RepeatCheck` finds a frozen meter, whose value stays the same although the cars' power changes.
`DirectionCheck` finds a reversed meter or clamp, whose value falls when a car starts.
"""

import math
from collections import deque
from typing import NamedTuple

from tangleway.capacity.free_power import HARMLESS_SHARE
from tangleway.capacity.meter_delay import SAMPLED_S, SETTLES_S

VISIBLE_W = 1_000
"""A change of the cars' power that every meter shows. [W]"""

# The step of a coarse meter, and the error of a sum of whole watts. [W]
COARSE_W = 100
ROUNDING_W = 2

# A meter shows the ripple of its load if three of its last eight changes were below 50 W.
RIPPLE_W = 50
RIPPLES = 3
CHANGES_KEPT = 8

REPEATS_MAX = 2
"""How often such a meter may repeat a value by chance while cars charge."""

STILL_S = 900.0
"""How long such a meter may keep one value while no car charges. [simulated s]"""

MATCH_SHARE = 0.1
"""How closely the meter's change must match that of the cars to count as theirs."""

MATCH_S = 10.0
"""How long it must match, so that a passing cloud does not count. [simulated s]"""

PHASE_SHARE = 0.2
"""A phase that has at least this part of the cars' change is one that they use."""

VALUES_MAX = 1_250
"""The most values that a check keeps: two minutes of ten each second."""

# The scores of a meter's direction. A matching change adds 1, and an opposite one subtracts 1,
# but leaves at most `UNKNOWN`.
FOLLOWS = 2
UNKNOWN = 0
REVERSED = -2
SURELY_REVERSED = -3


class GridValue(NamedTuple):
    """A value of the meter, and the cars' measured power when it arrived. [simulated s, W]"""

    at_s: float
    phases_w: tuple[float, ...]
    cars_w: float
    is_settled: bool = False
    """Whether the cars' power had been steady for so long that even a late meter showed it."""
    limit_w: float = math.inf
    """The cars' limit until then."""
    possible_w: float = 0.0
    """The most that the cars can be drawing, which rises before their meters show it."""


def _forget_old(values: deque[GridValue]) -> None:
    """Keep the values of the last two minutes, and the one before."""
    while len(values) > 1 and values[1].at_s <= values[-1].at_s - SETTLES_S:
        values.popleft()


class RepeatCheck:
    """Decides whether a meter's value is stale: it repeats although it must have changed."""

    def __init__(self) -> None:
        self._changes: deque[GridValue] = deque(maxlen=VALUES_MAX)  # each new value
        self._sizes_w: deque[float] = deque(maxlen=CHANGES_KEPT)
        self._repeats = 0
        self._cars_w = 0.0  # the cars' power that belongs to the latest value
        self._recent_swing_w = 0.0
        self._stale_since_s = math.inf

    def is_stale(self, value: GridValue, *, is_sent: bool = True) -> bool:
        """Check the meter's latest value.

        Args:
            is_sent: Whether the meter has just sent it; otherwise it has sent nothing newer.
        """
        if not self._changes or value.phases_w != self._changes[-1].phases_w:
            self._add_change(value)
            return False

        if is_sent:
            self._repeats += 1
        if self._may_be_balanced(value):
            return False
        if self._have_cars_changed(value) or self._lacks_ripple(value):
            self._stale_since_s = min(self._stale_since_s, value.at_s)
        elif value.at_s < self._stale_since_s + SAMPLED_S:
            # The cars' change was so brief that it may have fallen between two meter values.
            self._stale_since_s = math.inf
        return self._stale_since_s < math.inf

    @property
    def changed_at_s(self) -> float:
        """When the meter first sent its latest value. [simulated s]"""
        return self._changes[-1].at_s

    def may_be_frozen(self, now_s: float) -> bool:
        """Return whether the ripple has been missing for long. Only a car's start can prove it."""
        if not self._shows_ripple or self._may_be_balanced(self._changes[-1]):
            return False
        return now_s > self._changes[-1].at_s + STILL_S

    def _add_change(self, value: GridValue) -> None:
        if self._changes:
            self._sizes_w.append(abs(sum(value.phases_w) - sum(self._changes[-1].phases_w)))
        self._changes.append(value)
        _forget_old(self._changes)
        sums_w = [sum(each.phases_w) for each in self._changes]
        self._recent_swing_w = max(sums_w) - min(sums_w)
        self._repeats = 0
        self._cars_w = value.cars_w
        self._stale_since_s = math.inf

    def _may_be_balanced(self, value: GridValue) -> bool:
        """Return whether a home battery or solar power may keep the value constant."""
        if not any(value.phases_w):  # Some meters show every export as 0.
            return True
        total_w = abs(sum(value.phases_w))
        is_near_zero = total_w <= ROUNDING_W or total_w == COARSE_W
        return is_near_zero and not self._shows_ripple

    @property
    def _shows_ripple(self) -> bool:
        ripples_w = [size_w for size_w in self._sizes_w if size_w < RIPPLE_W]
        return len(ripples_w) >= RIPPLES

    def _have_cars_changed(self, value: GridValue) -> bool:
        """Return whether the cars' power has changed in a way that the meter has not shown."""
        first = self._changes[-1]
        # The outlets' meters may be the slower ones, and only now show what the meter already has.
        is_catching_up = value.at_s < first.at_s + SETTLES_S
        was_shown = abs(value.cars_w - first.cars_w) <= self._recent_swing_w + VISIBLE_W
        if is_catching_up and was_shown and not self._have_cars_used_raise(value):
            self._cars_w = value.cars_w
        return abs(value.cars_w - self._cars_w) > VISIBLE_W

    def _have_cars_used_raise(self, value: GridValue) -> bool:
        """Return whether the cars draw power that they got only after the meter's last change."""
        before_w = max(max(each.cars_w, each.limit_w) for each in self._changes)
        return min(value.cars_w, value.limit_w) > before_w + VISIBLE_W

    def _lacks_ripple(self, value: GridValue) -> bool:
        """Return whether a meter that used to show small changes shows none while cars charge."""
        return self._shows_ripple and value.cars_w > VISIBLE_W and self._repeats > REPEATS_MAX


class DirectionCheck:
    """Learns whether a negative value is an export, or an import at a reversed meter.

    Each start, stop or larger change of the cars is a test. The sun or a load can change just as a
    car starts, so it takes two passed tests in a row to trust a meter, until the next test fails.
    Likewise, it takes two failed tests to call a meter reversed, and three if it has ever shown an
    import.

    Args:
        connection_w: The power of the grid connection. [W]
    """

    def __init__(self, connection_w: int) -> None:
        self._connection_w = connection_w
        self._values: deque[GridValue] = deque(maxlen=VALUES_MAX)
        self._match: tuple[bool, float] | None = None  # whether the meter follows, and since when
        self._impossible_at_s = -math.inf
        self._cars_on_at_s = -math.inf
        self._size_without_cars_w = math.inf
        self._steady_w = 0.0
        self._steady_since_s = -math.inf
        self._tested_at_s = -math.inf
        self.has_shown_import = False
        self.score = UNKNOWN
        self.has_large_roof = False
        """Whether the building has exported more than the connection's power, without any car."""
        self.opposed_phases: tuple[int, ...] = ()
        """The phases that have moved against the cars in the latest failed test, from 1."""

    @property
    def is_reversed(self) -> bool:
        return self.score <= (SURELY_REVERSED if self.has_shown_import else REVERSED)

    def is_settled(self, at_s: float) -> bool:
        """Return whether the meter has had time to show the cars' latest change."""
        return at_s >= self._steady_since_s + SETTLES_S

    def may_be_export(self, at_s: float) -> bool:
        """Return whether a negative value can be trusted to be an export."""
        return not self.is_reversed and at_s >= self._impossible_at_s + SETTLES_S

    def add(self, value: GridValue) -> bool:
        """Process a value; return whether the meter has just failed a test."""
        if value.possible_w > 0:
            self._cars_on_at_s = value.at_s
        else:
            self._size_without_cars_w = sum(map(abs, value.phases_w))
        if abs(value.cars_w - self._steady_w) > VISIBLE_W:
            self._steady_w = value.cars_w
            self._steady_since_s = value.at_s
        value = value._replace(is_settled=self.is_settled(value.at_s))
        if min(value.phases_w) > COARSE_W:
            self.has_shown_import = True

        # An impossible export counts as a failed test.
        is_right = False if self._begins_impossible_export(value) else self._test_change(value)
        if is_right is None:
            return False
        self._count_test(value, is_right=is_right)
        return not is_right

    def add_opposed_step(self, value: GridValue, began_s: float, phases: tuple[int, ...]) -> None:
        """Count a step against which the meter has moved, unless it has been a test already."""
        if self._tested_at_s < began_s:
            self.opposed_phases = phases
            self._count_test(value, is_right=False)

    def _count_test(self, value: GridValue, *, is_right: bool) -> None:
        self._tested_at_s = value.at_s
        if is_right:
            self.score = min(FOLLOWS, self.score + 1)
        else:
            self.score = max(SURELY_REVERSED, min(UNKNOWN, self.score - 1))
        self._values = deque([value], VALUES_MAX)
        self._match = None

    def _begins_impossible_export(self, value: GridValue) -> bool:
        """Return whether the meter begins to show more export than the fuse would carry."""
        export_w = -len(value.phases_w) * min(value.phases_w)
        # An overloaded building looks like a large roof, but a car makes only an export smaller.
        has_grown = sum(map(abs, value.phases_w)) > self._size_without_cars_w + VISIBLE_W
        is_roof = self.has_large_roof and (self.score > UNKNOWN or not has_grown)
        if export_w <= HARMLESS_SHARE * self._connection_w or is_roof:
            return False
        if value.at_s >= self._cars_on_at_s + SETTLES_S:
            self.has_large_roof = True
            self._impossible_at_s = -math.inf
            return False

        is_new = value.at_s >= self._impossible_at_s + SETTLES_S
        self._impossible_at_s = value.at_s
        self.opposed_phases = ()
        return is_new

    def _test_change(self, value: GridValue) -> bool | None:
        """Return whether the meter has followed a change of the cars; None if that is unclear."""
        if self._values and len(self._values[-1].phases_w) != len(value.phases_w):
            self._values.clear()
        self._values.append(value)
        _forget_old(self._values)

        before = next((each for each in self._values if each.is_settled), self._values[0])
        opposed = opposed_phases(before, value)
        # A late meter may still be showing the previous change, and a positive value does no harm.
        can_fail = before.is_settled and min(*before.phases_w, *value.phases_w) < 0
        # A battery turns a load on one phase into exports on the others.
        can_fail &= not (is_balanced(before) and is_balanced(value))
        if opposed is None or (opposed and not can_fail):
            self._match = None
            return None

        is_right = not opposed
        if self._match is None or self._match[0] != is_right:
            self._match = is_right, value.at_s
        _, matches_since_s = self._match
        if value.at_s < matches_since_s + MATCH_S:
            return None
        if opposed:
            self.opposed_phases = opposed
        return is_right


def is_balanced(value: GridValue) -> bool:
    """Return whether a battery or cars that follow the sun may be holding a value near 0.

    Some meters also show 0 for each phase that exports.
    """
    return -VISIBLE_W <= sum(value.phases_w) <= COARSE_W or not all(value.phases_w)


def opposed_phases(
    before: GridValue, after: GridValue, *, match_share: float = MATCH_SHARE
) -> tuple[int, ...] | None:
    """Return the phases that have moved against the cars, from 1.

    Returns:
        None if the cars have hardly changed, or the meter has changed by another amount.
    """
    step_w = after.cars_w - before.cars_w
    if abs(step_w) <= VISIBLE_W or len(before.phases_w) != len(after.phases_w):
        return None
    pairs = zip(before.phases_w, after.phases_w, strict=True)
    shares = [(after_w - before_w) / step_w for before_w, after_w in pairs]
    if abs(sum(map(abs, shares)) - 1) > match_share:
        return None
    return tuple(phase for phase, share in enumerate(shares, 1) if share < -PHASE_SHARE)
