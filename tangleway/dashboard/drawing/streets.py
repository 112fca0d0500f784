"""Routes on a map, in metres, and the movement of cars along them between their messages."""

import heapq
import itertools
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from statistics import fmean
from typing import NamedTuple

Position = tuple[float, float]
"""A position on the map: the distances to the east and to the north. [m]"""

OFF_ROAD_M = 50.0
"""Largest distance from a road at which a car counts as on it: a driveway is shorter. [m]"""

ON_ROAD_M = 1.0
"""Distance below which a car is certainly on a road, so no other roads need to be checked. [m]"""

PLACES_MAX = 64
"""Maximum number of places on the route of a car's animated movement. A car passes only a few
between two messages; if it has moved farther, it jumps to its new position."""


class RoadSpot(NamedTuple):
    """A point on a road."""

    road: int
    """The road's index."""
    part: float
    """Position along the road, from 0 to 1."""


class Leg(NamedTuple):
    """A part of a road in the direction of travel."""

    road: int
    """The road's index."""
    begin: float
    """Start position on the road, 0 to 1."""
    end: float
    """End position on the road, 0 to 1; lower than `begin` if the car drives in the other
    direction."""
    length_m: float


class Streets:
    """Roads between places.

    Args:
        places: The position of each place.
        roads: The places that each road connects; those with an unknown place are left out.
        names: The street of each road, if the map has streets.
        shapes: The bends of each road, if the map has bends. Each straight part of such a road
            then counts as a road of its own.
    """

    def __init__(
        self,
        places: Mapping[str, Position],
        roads: Sequence[tuple[str, str]],
        *,
        names: Sequence[str] = (),
        shapes: Sequence[Sequence[Position]] = (),
    ) -> None:
        self.ends: list[tuple[str, str]] = []
        """The two places that each road connects."""
        self.lines: list[tuple[Position, Position]] = []
        """The positions of those places."""
        self.names: list[str] = []
        """The street of each road; empty if it has none."""
        self._parts: dict[frozenset[str], range] = {}
        for index, (begin, end) in enumerate(roads):
            if begin in places and end in places:
                bends = shapes[index] if index < len(shapes) else ()
                stops = (begin, *(f"\0{index} {number}" for number in range(len(bends))), end)
                parts = range(len(self.ends), len(self.ends) + len(bends) + 1)
                self._parts.setdefault(frozenset((begin, end)), parts)
                self.ends += itertools.pairwise(stops)
                self.lines += itertools.pairwise((places[begin], *bends, places[end]))
                self.names += [names[index] if index < len(names) else ""] * len(parts)

        self._lengths = [max(1.0, math.dist(*line)) for line in self.lines]
        self._roads_at: dict[str, list[int]] = {}
        for road, ends in enumerate(self.ends):
            for place in ends:
                self._roads_at.setdefault(place, []).append(road)

        # The map is divided into squares, so that a search for the nearest road tries only a few.
        self._square_m = max(2 * OFF_ROAD_M, fmean(self._lengths or [0]))
        self._roads_in: dict[tuple[int, int], set[int]] = {}
        for road, length_m in enumerate(self._lengths):
            steps = math.ceil(length_m / self._square_m)
            for step in range(steps + 1):
                square = self._square(self._position(road, step / steps))
                self._roads_in.setdefault(square, set()).add(road)

    def spot(self, position: Position, *, near: int | None = None) -> RoadSpot | None:
        """Return the nearest point on a road, or None if all are too far away.

        Args:
            position: The position of a car.
            near: The last road of the car, which is checked first.
        """
        if near is not None:
            distance_m, part = self._distance_and_part(near, position)
            if distance_m <= ON_ROAD_M:
                return RoadSpot(near, part)

        east, north = self._square(position)
        around = itertools.product(range(east - 1, east + 2), range(north - 1, north + 2))
        roads = {road for square in around for road in self._roads_in.get(square, ())}
        distances = ((*self._distance_and_part(road, position), road) for road in roads)
        distance_m, part, road = min(distances, default=(math.inf, 0.0, 0))
        return RoadSpot(road, part) if distance_m <= OFF_ROAD_M else None

    def way(self, begin: RoadSpot, end: RoadSpot) -> tuple[Leg, ...]:
        """Return the shortest route from one point to another; empty if there is none."""
        if begin.road == end.road:
            return (self._leg_between(begin.road, begin.part, end.part),)

        # Dijkstra's algorithm; the queue holds a route's length, its last place and its legs.
        routes: dict[str, tuple[Leg, ...]] = {}
        queue: list[tuple[float, str, tuple[Leg, ...]]] = []
        # The two ends of a road are at its positions 0 and 1.
        for part, place in enumerate(self.ends[begin.road]):
            leg = self._leg_between(begin.road, begin.part, float(part))
            heapq.heappush(queue, (leg.length_m, place, (leg,)))

        while queue and len(routes) < PLACES_MAX:
            length_m, place, legs = heapq.heappop(queue)
            if place == "":  # The end point, not a place.
                return legs
            if place in routes:
                continue
            routes[place] = legs

            for road in self._roads_at[place]:
                side = self.ends[road].index(place)  # The end at which the car enters: 0 or 1.
                if road == end.road:
                    last = self._leg_between(road, float(side), end.part)
                    heapq.heappush(queue, (length_m + last.length_m, "", (*legs, last)))
                leg = self._leg_between(road, float(side), 1.0 - side)
                heapq.heappush(
                    queue, (length_m + leg.length_m, self.ends[road][1 - side], (*legs, leg))
                )
        return ()

    def corners(self, here: Position, there: Position) -> tuple[Position, ...]:
        """Return the places on the route from one position to another.

        Args:
            here: The previous position.
            there: The current position; without a road near both, the result is empty.
        """
        begin = self.spot(here)
        end = self.spot(there, near=begin.road) if begin else None
        legs = self.way(begin, end) if begin and end else ()
        return tuple(self.lines[leg.road][round(leg.end)] for leg in legs[:-1])

    def roads_through(self, places: Sequence[str]) -> list[int]:
        """Return the roads of a route that passes these places."""
        pairs = map(frozenset, itertools.pairwise(places))
        return [road for pair in pairs for road in self._parts.get(pair, ())]

    def position(self, where: "Location") -> Position:
        """Return the position of a point on a road, or beside the roads."""
        return self._position(*where) if isinstance(where, RoadSpot) else where

    def _square(self, position: Position) -> tuple[int, int]:
        return int(position[0] // self._square_m), int(position[1] // self._square_m)

    def _position(self, road: int, part: float) -> Position:
        (x_m, y_m), (end_x_m, end_y_m) = self.lines[road]
        return x_m + part * (end_x_m - x_m), y_m + part * (end_y_m - y_m)

    def _leg_between(self, road: int, begin: float, end: float) -> Leg:
        return Leg(road, begin, end, abs(end - begin) * self._lengths[road])

    def _distance_and_part(self, road: int, position: Position) -> tuple[float, float]:
        """Return the distance to a road [m], and the nearest position on it."""
        (begin_x_m, begin_y_m), (end_x_m, end_y_m) = self.lines[road]
        across_m = end_x_m - begin_x_m
        up_m = end_y_m - begin_y_m
        along = (position[0] - begin_x_m) * across_m + (position[1] - begin_y_m) * up_m
        part = min(1.0, max(0.0, along / self._lengths[road] ** 2))
        nearest = (begin_x_m + part * across_m, begin_y_m + part * up_m)
        return math.dist(nearest, position), part


# --- Smooth movement: cars report their position once a second, and the map moves them there
# The map is one second behind: it moves cars along the roads between their last two messages.


Location = RoadSpot | Position
"""A point on a road, or a position away from all roads."""

# Shortest and longest duration of an animated movement. Within this range, it takes as long as the
# time between the car's two messages. [µs]
MOVEMENT_MIN_US = 250_000
MOVEMENT_MAX_US = 1_500_000


@dataclass(slots=True)
class _Track:
    """The animated movement of one car on the map, after its latest message."""

    reported: Position
    """The position in the car's latest message."""
    target: Location
    """The end of the movement: the point on the nearest road to `reported`."""
    begin: Location
    """Place where the movement starts: the car's position on the map when the message arrived."""
    legs: tuple[Leg, ...]
    """The route from `begin` to `target`."""
    at_us: int
    """When the message arrived. [µs]"""
    duration_us: int
    """Duration of the movement. [µs]"""

    def where(self, now_us: int) -> Location:
        """Return the car's current position on the map."""
        progress = (now_us - self.at_us) / self.duration_us
        if progress >= 1:
            return self.target
        if self.legs:
            return _point_along(self.legs, max(0.0, progress))
        if isinstance(self.begin, RoadSpot) or isinstance(self.target, RoadSpot):
            return self.target  # no road leads there, so the car jumps
        x_m, y_m = self.begin
        target_x_m, target_y_m = self.target
        return x_m + progress * (target_x_m - x_m), y_m + progress * (target_y_m - y_m)


class Motion:
    """Moves cars smoothly on the map, from one reported position to the next."""

    def __init__(self, streets: Streets) -> None:
        self._streets = streets
        self._tracks: dict[str, _Track] = {}

    def where(
        self, name: str, position: Position, now_us: int, *, is_paused: bool = False
    ) -> Location:
        """Return where the map shows a car at a given time.

        Args:
            name: The car's name.
            position: The position in its latest message.
            now_us: The viewer's time; if it goes back, cars jump. [µs]
            is_paused: Whether time stands still, so that the car must be where it has reported.
        """
        track = self._tracks.get(name)
        if track is None or now_us < track.at_us:
            track = self._stationary_track(position, now_us)
            self._tracks[name] = track
        elif track.reported != position:
            track = (
                self._stationary_track(position, now_us)
                if is_paused
                else self._next_track(track, position, now_us)
            )
            self._tracks[name] = track
        if is_paused:
            track.begin = track.target
            track.legs = ()
        return track.where(now_us)

    def _stationary_track(self, position: Position, now_us: int) -> _Track:
        """Return the position of a new car as a movement that stays in one place."""
        location = self._streets.spot(position) or position
        return _Track(position, location, location, (), now_us, MOVEMENT_MIN_US)

    def _next_track(self, track: _Track, position: Position, now_us: int) -> _Track:
        """Return the movement of a car on the map to the position that it has reported."""
        begin = track.where(now_us)
        near = begin.road if isinstance(begin, RoadSpot) else None
        spot = self._streets.spot(position, near=near)
        legs = self._streets.way(begin, spot) if isinstance(begin, RoadSpot) and spot else ()
        duration_us = min(MOVEMENT_MAX_US, max(MOVEMENT_MIN_US, now_us - track.at_us))
        return _Track(position, spot or position, begin, legs, now_us, duration_us)


def _point_along(legs: tuple[Leg, ...], share: float) -> RoadSpot:
    """Return the point that lies at a share of a route's length; 0 is the start, 1 the end."""
    remaining_m = share * sum(leg.length_m for leg in legs)
    for leg in legs:
        if remaining_m <= leg.length_m:
            part = remaining_m / leg.length_m if leg.length_m else 1.0
            return RoadSpot(leg.road, leg.begin + part * (leg.end - leg.begin))
        remaining_m -= leg.length_m
    return RoadSpot(legs[-1].road, legs[-1].end)
