"""Turns a file of OpenStreetMap, or a graph of OSMnx, NetworkX or SUMO, into a scenario's map.

The packages of the graphs are not imported. `x` and `y` may be in degrees or any projection, and
the edges of a directed graph are one-way. In a net of SUMO, each edge that allows passenger cars is
a one-way road with the speed of its fastest lane. SUMO's lengths leave out the way across
junctions, so a road that is shorter than the straight line between its ends gets the length of that
line.
"""

import math
import os
import re
import warnings
from collections.abc import Callable, Hashable, Iterator, Mapping
from pathlib import Path
from statistics import fmean, median
from typing import Any, NamedTuple

from ledger_core import InputError
from ledger_core.units import KMH_PER_M_PER_S, M_PER_DEGREE
from tangleway.scripting.road_tags import direction, forbids_cars
from tangleway.scripting.street_edges import Omissions, Positions, Street, street_speed
from tangleway.scripting.street_files import file_streets
from vehicle_agent.simulated.roads.road_map import (
    SPEED_KMH_MAX,
    SPEED_KMH_MIN,
    MapSource,
    Position,
    line_length_m,
)

MERCATOR_RADIUS_M = 6_378_137

# If straight lines are so many times longer than their roads, the projection stretches them or is
# in feet. With a still larger factor, it is the lengths that have another unit.
STRETCH_MIN = 1.02
STRETCH_MAX = 20

OSM_CREDIT = "© OpenStreetMap contributors, ODbL"

_IN_MERCATOR = re.compile(r"^(epsg:)?(3857|3395|900913)$|pseudo.mercator|proj=webmerc")
_IN_DEGREES = re.compile(r"epsg:(4326|4258|4269)\b|longlat|latlong|crs84|^(4326|wgs ?84)$")
_QUOTED = re.compile("'([^']*)'|\"([^\"]*)\"")


class _Projection(NamedTuple):
    to_metres: Callable[[Position], Position] = lambda position: position
    """Returns positions whose distances are true, because cars search sellers within a radius."""
    meridian: float | None = None
    """The longitude at which the result is 0 m east, if it is known."""


def streets(graph: Any) -> dict[str, Any]:  # noqa: ANN401 (of other packages)
    """Return a scenario's `place`, `road` and `map`: `streets("town.osm.pbf") | scenario`.

    Each junction becomes a place with its id as the name, and positions become metres. Roads keep
    their direction, length, shape, name and speed limit. Ways that forbid cars are left out. From a
    file, so are the roads that cars cannot both reach and leave. One `UserWarning` counts what was
    left out or assumed.

    Args:
        graph: The path of an `.osm.pbf` or `.osm` file, which needs the extra `maps`, a graph of
            OSMnx or NetworkX, or a net of sumolib. A graph's nodes need `x` and `y`, `lon` and
            `lat`, or `pos`. Its edges may have `length` in metres, `speed_kph`, `geometry`, and
            OpenStreetMap's tags.

    Raises:
        InputError: It is no such map, it has no roads for cars, or a junction has no position.
    """
    omissions = Omissions()
    is_from_osm = False
    projection = _Projection()
    if isinstance(graph, str | os.PathLike):
        found, positions = file_streets(Path(graph), omissions)
        projection = _sinusoidal(positions) if found else projection
        is_from_osm = True
    elif hasattr(graph, "getEdges"):
        found = list(_sumo_streets(graph))
        ends = (end for each in found for end in (each.source, each.target))
        positions = {end: graph.getNode(end).getCoord()[:2] for end in ends}
    elif hasattr(graph, "is_directed"):
        positions = {node: _position(node, data) for node, data in graph.nodes(data=True)}
        found = list(_networkx_streets(graph, positions, omissions))
        projection = _projection_of(graph, positions, found) if found else projection
        is_from_osm = any("osmid" in it or "highway" in it for *_, it in graph.edges(data=True))
    else:
        raise InputError(
            f"streets() cannot read a {type(graph).__name__}: give it the path of an .osm.pbf file,"
            " a graph of OSMnx or NetworkX, or the result of sumolib.net.readNet()"
        )
    if not found:
        raise InputError("the map has no streets for cars: choose a larger area")
    if warning := omissions.warning(found):
        warnings.warn(warning, stacklevel=2)
    return _tables(found, positions, projection, credit=OSM_CREDIT if is_from_osm else "")


def _tables(
    found: list[Street], positions: Positions, projection: _Projection, *, credit: str
) -> dict[str, Any]:
    """Return a map whose origin is its south-western corner."""
    west_m, south_m = map(min, zip(*map(projection.to_metres, positions.values()), strict=True))

    def on_map(position: Position) -> Position:
        x_m, y_m = projection.to_metres(position)
        return x_m - west_m, y_m - south_m

    places = {node: on_map(position) for node, position in positions.items()}
    source: dict[str, Any] = {"credit": credit} if credit else {}
    if projection.meridian is not None:
        source |= {"lat": south_m / M_PER_DEGREE, "lon": projection.meridian, "at_m": [-west_m, 0]}
    return {
        "place": [{"name": str(node), "position_m": list(at_m)} for node, at_m in places.items()],
        "road": [_road(each, places, list(map(on_map, each.bends))) for each in found],
        **({"map": source} if source else {}),
    }


def _road(street: Street, places: Positions, bends: list[Position]) -> dict[str, Any]:
    line = (places[street.source], *bends, places[street.target])
    return {
        "ends": [str(street.source), str(street.target)],
        "length_m": street.length_m or line_length_m(line),
        "speed_limit_kmh": min(max(round(street.speed_kmh), SPEED_KMH_MIN), SPEED_KMH_MAX),
        "one_way": street.one_way,
        "name": street.name,
        **({"shape_m": [[round(x, 1), round(y, 1)] for x, y in bends]} if bends else {}),
    }


def _sumo_streets(net: Any) -> Iterator[Street]:  # noqa: ANN401
    for edge in net.getEdges(withInternal=False):
        if lanes := [lane for lane in edge.getLanes() if lane.allows("passenger")]:
            source = edge.getFromNode().getID()
            target = edge.getToNode().getID()
            limit_kmh = max(lane.getSpeed() for lane in lanes) * KMH_PER_M_PER_S
            # SUMO's lanes end at the edge of a junction, but a car also drives across that.
            straight_m = math.dist(*(net.getNode(end).getCoord()[:2] for end in (source, target)))
            yield Street(
                source,
                target,
                max(edge.getLength(), straight_m),
                speed_kmh=limit_kmh,
                one_way=True,
                name=edge.getName() or "",
                bends=tuple(edge.getRawShape()[1:-1]),
            )


def _networkx_streets(graph: Any, positions: Positions, omissions: Omissions) -> Iterator[Street]:  # noqa: ANN401
    for source, target, edge in graph.edges(data=True):
        if forbids_cars(edge):
            omissions.counts["edges whose tags forbid cars"] += 1
            continue
        one_way = graph.is_directed()
        if not one_way and direction(edge):
            # When OSMnx makes a graph undirected, it keeps each edge's direction in these keys.
            ends = [str(edge.get("from")), str(edge.get("to"))]
            if ends == [str(target), str(source)]:
                source, target = target, source
            one_way = ends == [str(source), str(target)]
            omissions.without_direction += 0 if one_way else 1
        length_m = _number(edge.get("length")) or _number(edge.get("mm_len")) or 0.0
        limit_kmh, unread = street_speed(edge, "speed_kph", "maxspeed")
        yield Street(
            source,
            target,
            max(0.0, length_m),
            speed_kmh=limit_kmh,
            one_way=one_way,
            name=_name(edge.get("name")),
            bends=_bends(edge.get("geometry"), positions[source]),
            unread_limit=unread,
        )


def _name(tag: object) -> str:
    """Return an edge's name; the first in the alphabet if it joins several streets."""
    if isinstance(tag, str) and tag.startswith(("['", '["')):  # A list in a GraphML file.
        tag = [single or double for single, double in _QUOTED.findall(tag)]
    names = tag if isinstance(tag, list | tuple | set) else [tag]
    return min((each for each in names if isinstance(each, str)), default="")


def _bends(geometry: Any, source: Position) -> tuple[Position, ...]:  # noqa: ANN401
    """Return the inner points of Shapely's line, or of its text in a GraphML file."""
    text = str(getattr(geometry, "wkt", geometry))
    if not text.startswith("LINESTRING"):
        return ()
    points: list[Position] = []
    for point in text.partition("(")[2].rstrip(")").split(","):
        match [_number(each) for each in point.split()]:
            case [float(x), float(y), *_]:
                points.append((x, y))
    if points and math.dist(points[-1], source) < math.dist(points[0], source):
        points.reverse()
    return tuple(points[1:-1])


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


def _projection_of(graph: Any, positions: Positions, found: list[Street]) -> _Projection:  # noqa: ANN401
    if _is_in_degrees(graph, positions, found):
        return _sinusoidal(positions)
    if not (crs := graph.graph.get("crs")):
        return _Projection()
    if _IN_MERCATOR.search(str(crs).lower()):
        inner = _sinusoidal({node: _from_mercator(*each) for node, each in positions.items()})
        return _Projection(lambda at: inner.to_metres(_from_mercator(*at)), inner.meridian)

    stretches = [
        math.dist(positions[each.source], positions[each.target]) / each.length_m
        for each in found
        if each.length_m
    ]
    if not STRETCH_MIN < (stretch := median(stretches or [1])) < STRETCH_MAX:
        axes = getattr(crs, "axis_info", None)  # A CRS of pyproj knows its unit.
        stretch = 1 / axes[0].unit_conversion_factor if axes else 1
    return _Projection(lambda at: (at[0] / stretch, at[1] / stretch))


def _from_mercator(x_m: float, y_m: float) -> Position:
    latitude = math.asin(math.tanh(y_m / MERCATOR_RADIUS_M))
    return math.degrees(x_m / MERCATOR_RADIUS_M), math.degrees(latitude)


def _is_in_degrees(graph: Any, positions: Positions, found: list[Street]) -> bool:  # noqa: ANN401
    if any(abs(x) > 180 or abs(y) > 90 for x, y in positions.values()):
        return False
    if crs := graph.graph.get("crs"):
        return bool(getattr(crs, "is_geographic", False) or _IN_DEGREES.search(str(crs).lower()))
    if any("lon" in data and "x" not in data for _, data in graph.nodes(data=True)):
        return True
    # Without a word on their unit, streets that average less than half a metre must be in degrees.
    spans = [math.dist(positions[each.source], positions[each.target]) for each in found]
    return sum(spans) < len(spans) / 2


def _sinusoidal(degrees: Positions) -> _Projection:
    """Return the projection of a `MapSource`, around the mean longitude."""
    source = MapSource(lat=0, lon=fmean(longitude for longitude, _ in degrees.values()))
    return _Projection(lambda at: source.position_m(at[1], at[0]), source.lon)
