"""The controller behind a building's meter: it decides how much power the outlets may have.

The building's load is the meter's value less the outlets' power. But the two are measured at
different times, so a car that has just started may be in one and not yet in the other. The load
is therefore only known as a range, and there are three rules:

1. Raise the limit to what has *surely* been free during the last two minutes.
2. Lower it at once to what *may* be free. Between the two, leave it alone.
3. If the meter shows an overload, take the excess from what the cars are drawing.

The controller trusts every value that it gets; `meter_checks` detects frozen and reversed meters.
"""

import math
from bisect import bisect_right
from collections import deque
from collections.abc import Sequence
from dataclasses import replace
from itertools import accumulate, takewhile
from operator import attrgetter
from typing import NamedTuple

from tangleway.capacity.building_load import OutletReading, SiteDraw, building_load_w
from tangleway.capacity.meter_delay import OUTLET_DELAY_S, SETTLES_S

MERGED_S = 1.0
"""Values that follow each other more quickly are remembered as one. [simulated s]"""

HARMLESS_SHARE = 1.1
"""A load that a fuse carries for an hour, as a multiple of its rating. A breaker holds 1.13
(IEC 60898-1)."""

SAME_RISE_SHARE = 0.1
"""By how much the building's own load may change a rise that still counts as the cars'."""


class _Sample(NamedTuple):
    """A value of the meter, with what was known about the outlets when it arrived."""

    at_s: float
    outlets: OutletReading
    building_w: float
    """The building's load, if the outlets' meters were up to date. [W]"""
    shown_w: float
    """The meter's busiest phase, counted for all phases. [W]"""
    total_w: float
    """The load of building and cars on the busiest phase, counted for all phases. [W]"""


class FreePower:
    """The power that a building leaves for the outlets.

    Args:
        connection_w: The power of the grid connection. [W]
    """

    def __init__(self, connection_w: int) -> None:
        self._connection_w = connection_w
        self._samples: deque[_Sample] = deque()
        self.limit_w = 0.0
        """The limit for all outlets together; never more than the connection. [W]"""

    def add(
        self,
        at_s: float,
        grid_w: Sequence[float],
        outlets: OutletReading,
        *,
        shown_since_s: float = -math.inf,
        shown_until_s: float = math.inf,
        is_reported: bool = False,
    ) -> None:
        """Update the limit with the meter's value for each phase. [simulated s, W]

        Args:
            shown_since_s: The earliest time whose draw of the cars the value can contain.
            shown_until_s: The latest such time.
            is_reported: Whether the outlets have surely reported each draw that it contains.
        """
        building_w = building_load_w(grid_w, outlets.measured)
        total_w = len(grid_w) * max(grid_w)
        shown_w = total_w
        if len(grid_w) == 1:  # A sum hides that a single-phase car loads its phase threefold.
            total_w = building_w + outlets.measured.uneven_load_w
        self._remember(_Sample(at_s, outlets, building_w, shown_w, total_w))

        surely_free_w = self._connection_w - max(each.building_w for each in self._samples)
        maybe_free_w = self._connection_w - max(
            self._lowest_building_w(grid_w, shown_since_s, is_reported=is_reported),
            self._without_later_rises_w(grid_w, shown_until_s),
        )
        limit_w = min(max(self.limit_w, surely_free_w), maybe_free_w)
        self.limit_w = max(0.0, min(limit_w, self._connection_w))

    def hold_below(self, limit_w: float) -> None:
        """Keep the limit at most this high for the next two minutes. [W]"""
        self.limit_w = min(self.limit_w, limit_w)
        self._samples[-1] = self._samples[-1]._replace(building_w=self._connection_w - self.limit_w)

    def _remember(self, sample: _Sample) -> None:
        samples = self._samples
        is_soon = len(samples) > 1 and sample.at_s < samples[-2].at_s + MERGED_S
        if is_soon and sample.outlets == samples[-1].outlets:  # Keep every change of the cars.
            replaced = samples.pop()
            sample = sample._replace(building_w=max(sample.building_w, replaced.building_w))
        samples.append(sample)
        # A value holds until the next one, so the last one before the two minutes counts, too.
        while len(samples) > 1 and samples[1].at_s <= sample.at_s - SETTLES_S:
            samples.popleft()

    def _lowest_building_w(
        self, grid_w: Sequence[float], shown_since_s: float, *, is_reported: bool
    ) -> float:
        """Return the lowest load that the building can have at a value of the meter. [W]

        A late meter still shows an overload after the cars have reduced their power. Their highest
        draw since the overload began counts, so that the same excess is not taken from them again,
        until the meter has had time to show the reduction.
        """
        samples = list(self._samples)
        latest = samples[-1]
        overload = list(takewhile(lambda it: it.total_w > self._connection_w, reversed(samples)))
        calm = samples[: len(samples) - len(overload)]
        # A draw holds until the next sample, so the last one before that time counts, too.
        first = max(0, bisect_right(samples, shown_since_s, key=attrgetter("at_s")) - 1)
        recent = samples[first:]

        # A slight overload can wait until it is clear whether cars have started or been reduced.
        is_slight = latest.total_w <= HARMLESS_SHARE * self._connection_w
        if not overload or (is_slight and latest.at_s < overload[-1].at_s + OUTLET_DELAY_S):
            draws = [it.outlets.measured if is_reported else it.outlets.possible for it in recent]
            return self._without_highest_w(grid_w, draws)

        overload = overload[: len(recent)]
        lowest_w = self._without_highest_w(grid_w, [it.outlets.measured for it in overload])
        is_unreported = len(latest.outlets.possible.cars) > len(latest.outlets.measured.cars)
        is_unreported &= not is_reported
        if is_unreported and first < len(calm) and (started_w := _unreported_start_w(calm)):
            before = calm[-1].outlets
            reported_w = self._without_highest_w(grid_w, [before.measured])
            possible_w = self._without_highest_w(grid_w, [before.possible])
            lowest_w = min(lowest_w, max(possible_w, reported_w - started_w))
        # If the meter's value has fallen meanwhile, it already shows that part of the reduction.
        shown_w = _largest_fall([each.shown_w for each in reversed(overload)])
        return min(lowest_w + shown_w, latest.building_w)

    def _without_later_rises_w(self, grid_w: Sequence[float], shown_until_s: float) -> float:
        """Return the building's lowest load at a value from before the cars' last rise. [W]"""
        samples = list(self._samples)
        # The cars may have got more power at any time before the next sample.
        last = bisect_right(samples, shown_until_s, key=attrgetter("at_s"))
        if last >= len(samples) - 1 or _shows_rise_of_cars(samples[last], samples[-1]):
            return -math.inf
        return self._without_highest_w(grid_w, [it.outlets.possible for it in samples[: last + 1]])

    def _without_highest_w(self, grid_w: Sequence[float], draws: Sequence[SiteDraw]) -> float:
        """Return the meter's value less the highest of some draws of the cars. [W]"""
        is_alone = self._samples[-1].outlets.measured.is_alone
        # A single-phase car has the higher current, and a three-phase one the higher power.
        highest = (max(draws, key=attrgetter(size)) for size in ("load_w", "power_w"))
        return min(building_load_w(grid_w, replace(each, is_alone=is_alone)) for each in highest)


def _shows_rise_of_cars(before: _Sample, after: _Sample) -> bool:
    """Return whether a meter has risen by just what the cars were given meanwhile.

    Its learned lag includes a wait for its next value, so a value can come sooner. A rise that is
    taken back for that reason would be repeated at the same moment of its cycle, forever.
    """
    given_w = after.outlets.possible.load_w - before.outlets.possible.load_w
    shown_w = after.shown_w - before.shown_w
    return given_w > 0 and math.isclose(shown_w, given_w, rel_tol=SAME_RISE_SHARE)


def _unreported_start_w(samples: Sequence[_Sample]) -> float:
    """Return the rise that the meter has shown since a car got power, if no outlet has yet. [W]"""
    latest = samples[-1]
    allowed = len(latest.outlets.possible.cars)
    if allowed <= len(latest.outlets.measured.cars):
        return 0.0
    before = next((it for it in reversed(samples) if len(it.outlets.possible.cars) < allowed), None)
    if before is None or latest.at_s > before.at_s + OUTLET_DELAY_S:
        return 0.0
    return max(0.0, latest.building_w - before.building_w)


def _largest_fall(values: Sequence[float]) -> float:
    """Return the most by which a value lies below an earlier one."""
    return max(peak - each for peak, each in zip(accumulate(values, max), values, strict=True))
