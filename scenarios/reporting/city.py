"""The map of a scenario: places, roads, sellers, and the routes of vehicles."""

import math
from collections.abc import Iterable, Iterator
from itertools import pairwise
from operator import attrgetter

import msgspec

from ledger_core.units import US_PER_S
from scenarios.schema.document import Scenario
from scenarios.schema.programs import VEHICLE
from scenarios.schema.roster import road_map, roster
from tangleway.dashboard import Streets
from tangleway.extra_settings.till import TILL_ROLE
from vehicle_agent.simulated.roads.journey import Journey
from vehicle_agent.simulated.roads.road_map import MapSource, Road

STILL_M = 2.0
"""Movements below this distance are ignored. [m]"""

Position = tuple[float, float]
"""Distance to the east and to the north of the map's origin. [m]"""


class Seen(msgspec.Struct, frozen=True, array_like=True):
    """A position at a certain time."""

    at_us: int
    """The time. [µs since the Unix epoch]"""
    x_m: float
    """Distance to the east of the map's origin. [m]"""
    y_m: float
    """Distance to the north of the map's origin. [m]"""


class DrivenLeg(msgspec.Struct, frozen=True, kw_only=True):
    """A part of a drive whose positions follow from its journey, one for each real second."""

    journey: Journey
    from_us: int
    """The time of the last known position before it. [µs since the Unix epoch]"""
    from_s: float
    """The same time. [simulated s]"""
    step_s: float
    """The interval between two positions. [simulated s]"""
    count: int

    def points(self) -> Iterator[Seen]:
        for number in range(1, self.count + 1):
            x_m, y_m = self.journey.whereabouts(self.from_s + number * self.step_s).position_m
            yield Seen(self.from_us + number * US_PER_S, round(x_m, 1), round(y_m, 1))


class PlayedWay(msgspec.Struct, frozen=True, kw_only=True):
    """The positions of a vehicle in chronological order, connected by straight lines."""

    name: str
    """The vehicle's name."""
    points: tuple[Seen, ...]
    """Points where the vehicle started, turned or stopped."""
    legs: tuple[DrivenLeg, ...] = ()
    """The drives between those points. Only a page needs their positions."""

    def all_points(self) -> list[Seen]:
        """Return the points, with those of the legs between them."""
        driven = (point for leg in self.legs for point in leg.points())
        return sorted((*self.points, *driven), key=attrgetter("at_us"))


class ShopSign(msgspec.Struct, frozen=True, kw_only=True):
    """A seller on the map."""

    name: str
    kind: str
    """`charger`, `car_park` or `toll`."""
    at_m: Position


class PlayedCity(msgspec.Struct, frozen=True, kw_only=True):
    """A map without vehicles."""

    places: dict[str, Position] = {}
    """Positions of the places by name. [m]"""
    roads: tuple[tuple[str, str], ...] = ()
    """The two places that each road connects."""
    streets: tuple[Road, ...] = ()
    """The same roads, with their names and shapes."""
    source: MapSource = MapSource()
    shops: tuple[ShopSign, ...] = ()
    """The sellers."""
    river: tuple[Position, ...] = ()


def city_of(scenario: Scenario) -> PlayedCity:
    """Return the map of a scenario.

    Args:
        scenario: The scenario with its places, roads and agents.
    """
    roads = road_map(scenario)
    signs = (
        ShopSign(name=agent.name, kind=agent.kind.name, at_m=tuple(agent.own["position_m"]))
        for agent in roster(scenario)
        if agent.kind != VEHICLE
        and agent.kind.name != TILL_ROLE
        and agent.own.get("position_m") is not None
    )
    return PlayedCity(
        places={place.name: place.position_m for place in roads.places},
        roads=tuple(road.ends for road in roads.roads),
        streets=roads.roads,
        source=roads.source,
        shops=tuple(signs),
        river=scenario.river,
    )


def way_along(streets: Streets, name: str, seen: Iterable[Seen]) -> PlayedWay:
    """Return a vehicle's route. Between its known positions, the route follows the roads.

    Args:
        name: The vehicle's name.
        seen: The vehicle's known positions, in chronological order.
    """
    points: list[Seen] = []
    for point in seen:
        if not points:
            points.append(point)
            continue

        last = points[-1]
        if math.dist((last.x_m, last.y_m), (point.x_m, point.y_m)) < STILL_M:
            if len(points) > 1 and _is_same(points[-2], last):
                points.pop()  # It still stands there: the first and the last time are enough.
            points.append(Seen(point.at_us, last.x_m, last.y_m))
        else:
            points += _route_between(streets, last, point)
    return PlayedWay(name=name, points=tuple(points))


def _is_same(point: Seen, other: Seen) -> bool:
    return (point.x_m, point.y_m) == (other.x_m, other.y_m)


def _route_between(streets: Streets, begin: Seen, end: Seen) -> list[Seen]:
    """Return the corners on the shortest route between two points, and the second point."""
    first = (begin.x_m, begin.y_m)
    last = (end.x_m, end.y_m)
    corners = [corner for corner in streets.corners(first, last) if corner not in {first, last}]
    line = [first, *corners, last]

    lengths = [math.dist(*pair) for pair in pairwise(line)]
    total = sum(lengths) or 1.0
    passed = 0.0
    points = []
    for corner, length in zip(line[1:], lengths, strict=True):
        passed += length
        at_us = begin.at_us + round((end.at_us - begin.at_us) * passed / total)
        points.append(Seen(at_us, *corner))
    return points
