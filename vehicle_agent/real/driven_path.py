"""The path of a car as a chain of *legs*, and whether a leg passes under a gantry."""

import math
from typing import NamedTuple

from ledger_core.units import US_PER_S
from tangleway.basics.locations import (
    GantryLocation,
    Location,
    angle_between,
    distance_m,
    heading_to,
)

LEG_MIN_M = 50.0
"""The shortest leg. The position of a car in a jam wanders less, so it crosses nothing. [m]"""

SURE_LEG_M = 1_000.0
"""The longest leg that counts however long it has taken: 15 s at 240 km/h. [m]"""

# The longest gap that is bridged, as in a tunnel. After more, the car may have taken any road.
GAP_MAX_S = 300.0
GAP_MAX_M = 10_000.0

SLOW_LEG_S = 20.0
"""A leg that takes longer is a gap, in which the road may bend unseen. [s]"""

NEAR_M = 400.0
"""With reports every 15 s, one of them is so near to a gantry, even at 190 km/h. [m]"""

ASIDE_M = 40.0
"""How far beside a gantry's location a car may seem to pass: four lanes, and a bad receiver. [m]"""

ALONG_DEGREES = 60.0
"""How much a heading may differ from a leg's direction, and still be that of the same road."""

AGAINST_DEGREES = 120.0
"""A leg that differs so much from the car's own heading is a jump of its receiver."""

DETOUR_MAX = 1.1
"""How much longer than the straight line a main road usually is."""

SLOWEST_M_S = 5.0
"""A car that seems slower on a leg has stood at its start without reporting. [m/s]"""


class Fix(NamedTuple):
    """A reported position."""

    location: Location
    at_us: int
    heading: float | None = None


class PathLeg(NamedTuple):
    """The way between two positions."""

    start: Fix
    end: Fix

    @property
    def length_m(self) -> float:
        return distance_m(self.start.location, self.end.location)

    @property
    def time_s(self) -> float:
        return (self.end.at_us - self.start.at_us) / US_PER_S

    def crossed_us(self, gantry: GantryLocation) -> int | None:
        """Return when the car has passed under a gantry in its direction; None if it has not."""
        before_m, first_aside_m = _along_and_right_m(gantry, self.start.location)
        beyond_m, last_aside_m = _along_and_right_m(gantry, self.end.location)
        if not before_m < 0 <= beyond_m:
            return None
        direction = heading_to(self.start.location, self.end.location)
        if angle_between(direction, gantry.heading) > ALONG_DEGREES or not self._is_sure(direction):
            return None

        share = before_m / (before_m - beyond_m)
        aside_m = first_aside_m + (last_aside_m - first_aside_m) * share
        if abs(aside_m + self._bend_m(share, direction)) > ASIDE_M:
            return None
        is_unseen = self.time_s > SLOW_LEG_S and not self.has_end_near(gantry)
        if is_unseen and self._doubt_m(share, direction) > ASIDE_M:
            return None
        driven_s = min(self.time_s, self.length_m / SLOWEST_M_S)
        return self.end.at_us - int((1 - share) * driven_s * US_PER_S)

    def has_end_near(self, gantry: GantryLocation) -> bool:
        """Return whether a position is near enough to tell the gantry's road from another."""
        return any(distance_m(fix.location, gantry.location) <= NEAR_M for fix in self)

    def may_have_crossed(self, gantry: GantryLocation) -> bool:
        """Return whether a way under the gantry is hardly longer than the straight line."""
        before_m, beyond_m = (_along_and_right_m(gantry, fix.location)[0] for fix in self)
        way_m = sum(distance_m(fix.location, gantry.location) for fix in self)
        return before_m < 0 <= beyond_m and way_m <= DETOUR_MAX * self.length_m

    def _is_sure(self, direction: float) -> bool:
        heading = self.end.heading
        if heading is not None and angle_between(heading, direction) > AGAINST_DEGREES:
            return False
        return self.length_m <= (GAP_MAX_M if self.time_s <= GAP_MAX_S else SURE_LEG_M)

    def _bend_m(self, share: float, direction: float) -> float:
        """Return how far the road runs to the right of the straight line, by the car's headings.

        This is a cubic Hermite curve. In 15 s, a motorway bends away by up to 50 m.
        """
        first, last = (_turn_radians(direction, fix.heading) for fix in self)
        return self.length_m * share * (1 - share) * ((1 - share) * first - share * last)

    def _doubt_m(self, share: float, direction: float) -> float:
        """Return how wrong `_bend_m` may be: only on an even bend do both turns cancel out."""
        uneven = sum(_turn_radians(direction, fix.heading) for fix in self)
        return self.length_m * share * (1 - share) * abs(uneven)


class DrivenPath:
    """Turns positions into legs. It keeps only the start of the next one."""

    def __init__(self) -> None:
        self._start: Fix | None = None

    def extend(self, fix: Fix) -> PathLeg | None:
        """Add a position; return the leg that it completes, if any."""
        leg = PathLeg(self._start or fix, fix)
        if leg.length_m < LEG_MIN_M:
            self._start = leg.start._replace(at_us=fix.at_us)
            return None
        self._start = fix
        return leg


def _along_and_right_m(gantry: GantryLocation, place: Location) -> tuple[float, float]:
    angle = math.radians(heading_to(gantry.location, place) - gantry.heading)
    far_m = distance_m(gantry.location, place)
    return far_m * math.cos(angle), far_m * math.sin(angle)


def _turn_radians(direction: float, heading: float | None) -> float:
    """Return how far a heading points to the right of a direction; 0 if it says nothing."""
    if heading is None or angle_between(heading, direction) > ALONG_DEGREES:
        return 0.0
    return math.radians((heading - direction + 180) % 360 - 180)
