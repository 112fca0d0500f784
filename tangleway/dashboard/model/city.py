"""The data of the map: the places and roads of a run, or the origin of a real town."""

import msgspec

from tangleway.dashboard.observed import MapPoint


class City(msgspec.Struct, kw_only=True):
    """Places, roads and gates."""

    places: tuple[MapPoint, ...] = ()
    """Places where roads meet."""
    roads: tuple[tuple[str, str], ...] = ()
    """The two places that each road connects."""
    road_names: tuple[str, ...] = ()
    """The street of each road; empty if no road has a name."""
    road_shapes: tuple[tuple[tuple[float, float], ...], ...] = ()
    """The bends of each road; empty if all roads are straight. [m]"""
    gates: tuple[MapPoint, ...] = ()
    """Toll gates."""
    river: tuple[tuple[float, float], ...] = ()
    """Points along a river. [m]"""
    origin: tuple[float, float] | None = None
    """In a real town, the location from which positions count: the first seller's. [degrees]"""
