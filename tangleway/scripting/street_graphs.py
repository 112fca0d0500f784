"""Turns a street graph of OSMnx, NetworkX or SUMO into a scenario's map, without importing them.

`x` and `y` may be in degrees or any projection. The edges of a directed graph are one-way, and the
default speed is 50 km/h. In a net of SUMO, each edge that allows passenger cars is a one-way road
with the speed of its fastest lane. SUMO's lengths leave out the way across junctions, so a road
that is shorter than the straight line between its ends gets the length of that line.
"""

import math
import re
import warnings
from collections import Counter
from collections.abc import Hashable, Iterator, Mapping
from statistics import fmean, median
from typing import Any, NamedTuple

from ledger_core import InputError
from ledger_core.units import KMH_PER_M_PER_S, M_PER_DEGREE
from tangleway.scripting.speed_limits import speed_kmh, speed_values
from vehicle_agent.simulated.roads.road_map import (
    SPEED_KMH_MAX,
    SPEED_KMH_MIN,
    USUAL_SPEED_KMH,
    Position,
)

MERCATOR_RADIUS_M = 6_378_137

# If straight lines are so many times longer than their roads, the projection stretches them or is
# in feet. With a still larger factor, it is the lengths that have another unit.
STRETCH_MIN = 1.02
STRETCH_MAX = 20

WORDS_SHOWN = 5
"""Maximum number of unknown speed limits that a warning quotes."""

_IN_MERCATOR = re.compile(r"^(epsg:)?(3857|3395|900913)$|pseudo.mercator|proj=webmerc")
_IN_DEGREES = re.compile(r"epsg:(4326|4258|4269)\b|longlat|latlong|crs84|^(4326|wgs ?84)$")

Positions = dict[Hashable, Position]


class _Street(NamedTuple):
    source: Hashable
    target: Hashable
    length_m: float
    """0 if it is unknown."""
    speed_kmh: float
    one_way: bool


def streets(graph: Any) -> dict[str, list[dict[str, Any]]]:  # noqa: ANN401 (of other packages)
    """Return a scenario's `place` and `road` for a street graph: `streets(graph) | scenario`.

    Each junction becomes a place with its id as the name. Lengths, speeds and one-way streets are
    kept, and positions become metres. Speed limits that cannot be read give one `UserWarning`.

    Args:
        graph: A graph of OSMnx or NetworkX, or a net of sumolib. Nodes need `x` and `y`, `lon` and
            `lat`, or `pos`. Edges may have `length` in metres, and `speed_kph` or `maxspeed`.

    Raises:
        InputError: It is no such graph, it is empty, or a junction has no position.
    """
    if hasattr(graph, "getEdges"):
        found = list(_sumo_streets(graph))
        ends = (end for each in found for end in (each.source, each.target))
        positions = {end: graph.getNode(end).getCoord()[:2] for end in ends}
    elif hasattr(graph, "is_directed"):
        unknown = Counter[str]()
        found = list(_networkx_streets(graph, unknown))
        positions = {node: _position(node, data) for node, data in graph.nodes(data=True)}
        positions = _in_metres(graph, positions, found) if found else {}
        if unknown:
            words = ", ".join(repr(word) for word, _ in unknown.most_common(WORDS_SHOWN))
            warnings.warn(
                f"maxspeed cannot be read on {unknown.total()} of {len(found)} roads ({words}), so"
                f" cars drive {USUAL_SPEED_KMH} km/h there: give these edges a speed_kph",
                stacklevel=2,
            )
    else:
        raise InputError(
            f"streets() cannot read a {type(graph).__name__}: give it a graph of OSMnx or NetworkX,"
            " or the result of sumolib.net.readNet()"
        )
    if not found:
        raise InputError("the graph has no streets for cars: choose a larger area")

    west_m, south_m = map(min, zip(*positions.values(), strict=True))
    return {
        "place": [
            {"name": str(node), "position_m": [x_m - west_m, y_m - south_m]}
            for node, (x_m, y_m) in positions.items()
        ],
        "road": [_road(street, positions) for street in found],
    }


def _road(street: _Street, positions: Positions) -> dict[str, Any]:
    straight_m = math.dist(positions[street.source], positions[street.target])
    return {
        "ends": [str(street.source), str(street.target)],
        "length_m": street.length_m or straight_m,
        "speed_limit_kmh": min(max(round(street.speed_kmh), SPEED_KMH_MIN), SPEED_KMH_MAX),
        "one_way": street.one_way,
    }


def _sumo_streets(net: Any) -> Iterator[_Street]:  # noqa: ANN401
    for edge in net.getEdges(withInternal=False):
        if lanes := [lane for lane in edge.getLanes() if lane.allows("passenger")]:
            source = edge.getFromNode().getID()
            target = edge.getToNode().getID()
            limit_kmh = max(lane.getSpeed() for lane in lanes) * KMH_PER_M_PER_S
            # SUMO's lanes end at the edge of a junction, but a car also drives across that.
            straight_m = math.dist(*(net.getNode(end).getCoord()[:2] for end in (source, target)))
            length_m = max(edge.getLength(), straight_m)
            yield _Street(source, target, length_m, limit_kmh, one_way=True)


def _networkx_streets(graph: Any, unknown: Counter[str]) -> Iterator[_Street]:  # noqa: ANN401
    for source, target, edge in graph.edges(data=True):
        length_m = max(0.0, _number(edge.get("length")) or 0.0)
        yield _Street(source, target, length_m, _speed_kmh(edge, unknown), graph.is_directed())


def _speed_kmh(edge: Mapping[str, object], unknown: Counter[str]) -> float:
    """Return the mean of an edge's speed limits. If none can be read, count it as `unknown`."""
    for key in ("speed_kph", "maxspeed"):
        values = speed_values(edge[key]) if key in edge else []
        if known := [each for each in map(speed_kmh, values) if each is not None]:
            return fmean(known)
    if values:
        unknown[values[0]] += 1
    return USUAL_SPEED_KMH


def _number(value: Any) -> float | None:  # noqa: ANN401 (GraphML files have numbers as text)
    try:
        return float(value) if math.isfinite(float(value)) else None
    except (TypeError, ValueError):
        return None


def _position(node: Hashable, data: Mapping[str, Any]) -> Position:
    pairs = (data.get("x"), data.get("y")), (data.get("lon"), data.get("lat")), data.get("pos", ())
    for pair in pairs:
        match [_number(each) for each in pair]:
            case [float(x), float(y), *_]:
                return (x, y)
    raise InputError(f"junction {node!r} has no position: give each node the numbers x and y")


def _in_metres(graph: Any, positions: Positions, found: list[_Street]) -> Positions:  # noqa: ANN401
    """Return positions whose distances are true, because cars search sellers within a radius."""
    if _is_in_degrees(graph, positions, found):
        return _projected(positions)
    if not (crs := graph.graph.get("crs")):
        return positions
    if _IN_MERCATOR.search(str(crs).lower()):
        return _projected({node: _from_mercator(*each) for node, each in positions.items()})

    stretches = [
        math.dist(positions[each.source], positions[each.target]) / each.length_m
        for each in found
        if each.length_m
    ]
    if not STRETCH_MIN < (stretch := median(stretches or [1])) < STRETCH_MAX:
        axes = getattr(crs, "axis_info", None)  # A CRS of pyproj knows its unit.
        stretch = 1 / axes[0].unit_conversion_factor if axes else 1
    return {node: (x / stretch, y / stretch) for node, (x, y) in positions.items()}


def _from_mercator(x_m: float, y_m: float) -> Position:
    latitude = math.asin(math.tanh(y_m / MERCATOR_RADIUS_M))
    return math.degrees(x_m / MERCATOR_RADIUS_M), math.degrees(latitude)


def _is_in_degrees(graph: Any, positions: Positions, found: list[_Street]) -> bool:  # noqa: ANN401
    if any(abs(x) > 180 or abs(y) > 90 for x, y in positions.values()):
        return False
    if crs := graph.graph.get("crs"):
        return bool(getattr(crs, "is_geographic", False) or _IN_DEGREES.search(str(crs).lower()))
    if any("lon" in data and "x" not in data for _, data in graph.nodes(data=True)):
        return True
    # Without a word on their unit, streets that average less than half a metre must be in degrees.
    spans = [math.dist(positions[each.source], positions[each.target]) for each in found]
    return sum(spans) < len(spans) / 2


def _projected(degrees: Positions) -> Positions:
    """Return positions in the sinusoidal projection, around the mean longitude. [m]"""
    middle = fmean(longitude for longitude, _ in degrees.values())
    return {
        node: (
            (longitude - middle) * math.cos(math.radians(latitude)) * M_PER_DEGREE,
            latitude * M_PER_DEGREE,
        )
        for node, (longitude, latitude) in degrees.items()
    }
