"""The data of the map: the places and roads of a run; without a run, the area around the agents."""

from collections.abc import Iterable

import msgspec

from tangleway.dashboard.observed import MapPoint

MARGIN = 0.04
"""Width of the empty margin on each side of a map, as a share of the map's width; it keeps agents
away from the edge."""

EXTENT_MIN_M = 100.0
"""Least width of a map. [m]"""


class Bounds(msgspec.Struct, frozen=True):
    """The area that a map shows."""

    west_m: float
    """Left edge of the area. [m]"""
    south_m: float
    """Lower edge of the area. [m]"""
    width_m: float
    height_m: float


class City(msgspec.Struct, kw_only=True):
    """Places, roads and gates."""

    places: tuple[MapPoint, ...] = ()
    """Places where roads meet."""
    roads: tuple[tuple[str, str], ...] = ()
    """The two places that each road connects."""
    gates: tuple[MapPoint, ...] = ()
    """Toll gates."""
    river: tuple[tuple[float, float], ...] = ()
    """Points along a river. [m]"""
    origin: tuple[float, float] | None = None
    """In a real town, the location from which positions count: the first seller's. [degrees]"""

    def bounds(self, positions: Iterable[tuple[float, float]] = ()) -> Bounds:
        """Return the area to show, which contains all places, gates and agents.

        Args:
            positions: The agents' positions. [m]
        """
        points = [(place.x_m, place.y_m) for place in (*self.places, *self.gates)]
        points.extend(positions)
        xs = [x for x, _ in points] or [0.0]
        ys = [y for _, y in points] or [0.0]
        width_m = max(max(xs) - min(xs), EXTENT_MIN_M)
        height_m = max(max(ys) - min(ys), EXTENT_MIN_M)
        return Bounds(
            west_m=min(xs) - MARGIN * width_m,
            south_m=min(ys) - MARGIN * height_m,
            width_m=width_m * (1 + 2 * MARGIN),
            height_m=height_m * (1 + 2 * MARGIN),
        )
