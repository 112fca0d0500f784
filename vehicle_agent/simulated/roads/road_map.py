"""The road map as in a scenario or a settings file: places, roads, gates.

Every map is checked when it is created, so that it can be used without errors; `road.py` computes
routes and nearest places from it.
"""

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Annotated

import msgspec

from ledger_core.units import M_PER_DEGREE

Position = tuple[float, float]
"""Distances to the east and north of the map's origin. [m]"""

Metres = Annotated[float, msgspec.Meta(ge=0, le=1_000_000)]
"""A length of road; more than 1,000 km is probably a typing error. [m]"""

ServiceSeconds = Annotated[float, msgspec.Meta(ge=0, le=86_400)]
"""The time in which one car passes a gate, at most a day. [simulated s]"""

SPEED_KMH_MIN = 5
USUAL_SPEED_KMH = 50
SPEED_KMH_MAX = 200

SpeedLimit = Annotated[int, msgspec.Meta(ge=SPEED_KMH_MIN, le=SPEED_KMH_MAX)]
"""A speed limit. [km/h]"""

PLACES_MAX = 200_000
"""Maximum number of places on one map: routes are searched on the complete map, and an agent must
start quickly."""

SHORTEST_M = 0.01
"""The length of a road whose ends have the same position. [m]"""


class Place(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A named point where roads meet and cars can stop."""

    name: str
    """The name, unique on the map."""
    position_m: Position
    """East and north of the map's origin. [m]"""


class Road(
    msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True
):
    """A road between two places, for both directions unless it is one-way."""

    ends: tuple[str, str]
    """The two places; a one-way road leads from the first to the second."""
    speed_limit_kmh: SpeedLimit = USUAL_SPEED_KMH
    """The speed limit, and the speed of all cars. [km/h]"""
    length_m: Metres | None = None
    """The length; if omitted, that of its shape, or of the straight line between the ends. [m]"""
    one_way: bool = False
    """Whether the road may only be used from its first to its second end."""
    name: str = ""
    """The street's name, which many roads may share."""
    shape_m: tuple[Position, ...] = ()
    """The road's bends from its first to its second end, each like a place's `position_m`. [m]"""


class MapSource(
    msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True
):
    """Who has made a map, and where on Earth it is. Its projection is the sinusoidal one.

    Raises:
        ValueError: Only one of `lat` and `lon` is given.
    """

    credit: str = ""
    """The map's makers and licence, which pages and GeoJSON files show."""
    lat: Annotated[float, msgspec.Meta(ge=-90, le=90)] | None = None
    """The latitude of the position `at_m`, in degrees."""
    lon: Annotated[float, msgspec.Meta(ge=-180, le=180)] | None = None
    """Its longitude, in degrees."""
    at_m: Position = (0.0, 0.0)
    """The position on the map that has this latitude and longitude. [m]"""

    def __post_init__(self) -> None:
        if (self.lat is None) != (self.lon is None):
            raise ValueError("only one of lat and lon is given: set both")

    @property
    def is_located(self) -> bool:
        return self.lat is not None

    def position_m(self, lat: float, lon: float) -> Position:
        """Return the position on the map that has this latitude and longitude. [m]"""
        east_m = (lon - (self.lon or 0)) * math.cos(math.radians(lat)) * M_PER_DEGREE
        return self.at_m[0] + east_m, self.at_m[1] + (lat - (self.lat or 0)) * M_PER_DEGREE

    def degrees(self, position_m: Position) -> tuple[float, float]:
        """Return a position's latitude and longitude. A map without any lies at 0° N, 0° E."""
        lat = (self.lat or 0) + (position_m[1] - self.at_m[1]) / M_PER_DEGREE
        east = (position_m[0] - self.at_m[0]) / M_PER_DEGREE / math.cos(math.radians(lat))
        return lat, (self.lon or 0) + east


class Gate(
    msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True
):
    """A toll gate on a road. Cars pay in both directions."""

    name: str
    """Name of the toll gate's agent."""
    ends: tuple[str, str]
    """The ends of its road, in the same order as in the road."""
    at_m: Annotated[float, msgspec.Meta(ge=0)]
    """Distance from the road's first end. [m]"""
    key: Annotated[str, msgspec.Meta(pattern=r"^([0-9a-f]{64})?\Z")] = ""
    """Public key of the gate's agent, hexadecimal; without a key, any agent with this name is
    accepted."""
    gantry: bool = False
    """Whether it has no barrier: cars drive on, and pay afterwards."""
    service_s: ServiceSeconds = 0.0
    """The time in which one car passes, if it is a scenario's gate with a queue. [simulated s]"""
    service_varies: bool = False
    """Whether it is a scenario's gate with a queue that names that time to each car."""


class RoadMap(
    msgspec.Struct, cache_hash=True, frozen=True, kw_only=True, forbid_unknown_fields=True
):
    """A road map: places, roads and gates.

    Raises:
        ValueError: A name is used twice, a road or gate refers to something that does not exist,
            or a gate is beyond its road's end.
    """

    places: tuple[Place, ...]
    roads: tuple[Road, ...] = ()
    """All roads. Of several between the same places, cars take the best."""
    gates: tuple[Gate, ...] = ()
    """All toll gates."""
    source: MapSource = MapSource()
    """Who has made the map, and where on Earth it is."""

    def __post_init__(self) -> None:
        if not 0 < len(self.places) <= PLACES_MAX:
            raise ValueError(f"a road map needs 1 to {PLACES_MAX} places, not {len(self.places)}")
        _check_unique("place", [place.name for place in self.places])
        _check_unique("gate", [gate.name for gate in self.gates])
        positions = {place.name: place.position_m for place in self.places}
        lengths: dict[tuple[str, str], float] = {}
        for road in self.roads:  # A gate stands on each road between its ends.
            length_m = _checked_length_m(road, positions)
            lengths[road.ends] = min(length_m, lengths.get(road.ends, length_m))
        for gate in self.gates:
            _check_gate(gate, lengths)


def road_length_m(road: Road, positions: Mapping[str, Position]) -> float:
    """Return `length_m` if it is set, else the length of the road's line. [m]"""
    if road.length_m is not None:
        return max(SHORTEST_M, road.length_m)
    return max(SHORTEST_M, line_length_m(road_line(road, positions)))


def road_line(road: Road, positions: Mapping[str, Position]) -> tuple[Position, ...]:
    """Return a road's first end, its bends, and its second end. [m]"""
    return positions[road.ends[0]], *road.shape_m, positions[road.ends[1]]


def line_length_m(line: Sequence[Position]) -> float:
    return sum(math.dist(*pair) for pair in pairwise(line))


def point_on(line: Sequence[Position], share: float) -> Position:
    """Return the position after a share of a line's length. [m]"""
    begin, end, *others = line
    if others:
        left_m = share * line_length_m(line)
        for begin, end in pairwise(line):
            if left_m <= (length_m := math.dist(begin, end)):
                break
            left_m -= length_m
        else:
            return end
        share = left_m / length_m if length_m else 0
    return begin[0] + share * (end[0] - begin[0]), begin[1] + share * (end[1] - begin[1])


def _check_unique(what: str, names: list[str]) -> None:
    name, count = max(Counter(names).items(), key=lambda item: item[1], default=("", 0))
    if count > 1:
        raise ValueError(f"the road map has {what} {name!r} {count} times: give each its own name")


def _checked_length_m(road: Road, positions: dict[str, Position]) -> float:
    for name in road.ends:
        if name not in positions:
            raise ValueError(f"road {road.ends} ends at {name!r}, which is not on the map")
    return road_length_m(road, positions)


def _check_gate(gate: Gate, lengths: dict[tuple[str, str], float]) -> None:
    length_m = lengths.get(gate.ends)
    if length_m is None:
        raise ValueError(f"gate {gate.name!r} is on {gate.ends}, which is not a road of the map")
    if gate.at_m > length_m:
        raise ValueError(
            f"gate {gate.name!r} is {gate.at_m:g} m along a road of {length_m:g} m: lower at_m"
        )
