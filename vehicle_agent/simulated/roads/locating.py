"""Finds the place that a street's name, or a latitude and longitude, stands for."""

import math
from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import cached_property
from statistics import fmean
from typing import Annotated

import msgspec

from ledger_core import InputError
from ledger_core.units import M_PER_KM
from vehicle_agent.simulated.roads.road_map import MapSource, Position

OFF_MAP_M = 2_000
"""Coordinates that are farther from every place are a mistake, such as swapped numbers. [m]"""

NAMED_PLACES_MAX = 40
"""On a map with more places, their names are ids of junctions, which tell a resident nothing."""

_Degree = Annotated[float, msgspec.Meta(ge=-180, le=180)]
_Degrees = tuple[_Degree, _Degree]


class PlaceFinder:
    """The places of a map, by their other descriptions.

    Args:
        streets: The name and the two ends of each road.
    """

    def __init__(
        self,
        positions: Mapping[str, Position],
        streets: Iterable[tuple[str, Iterable[str]]],
        source: MapSource,
    ) -> None:
        self._positions = positions
        self._source = source
        self._streets: dict[str, set[str]] = {}
        self._labels: dict[str, str] = {}
        for name, ends in streets:
            if name:
                self._streets.setdefault(name, set()).update(positions.keys() & set(ends))

    def name_of(self, place: object) -> object:
        """Return the name of the place that a value stands for; any other value is unchanged.

        A street stands for its junction nearest to its middle, and coordinates for the nearest
        place. If a place and a street have the same name, the place is meant.

        Raises:
            InputError: The coordinates are not on the map, or the map has none.
        """
        match place:
            case str() if place not in self._positions and self._streets.get(place):
                junctions = sorted(self._streets[place])
                easts, norths = zip(*map(self._positions.__getitem__, junctions), strict=True)
                return self._nearest((fmean(easts), fmean(norths)), junctions)
            case {"lat": lat, "lon": lon} | [lat, lon]:
                with suppress(msgspec.ValidationError):  # A whole number has become a text.
                    return self._at(*msgspec.convert((lat, lon), _Degrees, strict=False))
        return place

    def label(self, place: str) -> str:
        """Return what people call a place: its streets, unless it has a telling name of its own."""
        if place not in self._labels:
            is_id = len(self._positions) > NAMED_PLACES_MAX or place.isdigit()
            has_streets = is_id and place in self._positions and self._streets_at
            self._labels[place] = self._street_words(place) if has_streets else place
        return self._labels[place]

    @cached_property
    def _streets_at(self) -> dict[str, list[str]]:
        streets: dict[str, list[str]] = {}
        for name in sorted(self._streets):
            for place in self._streets[name]:
                streets.setdefault(place, []).append(name)
        return streets

    def _street_words(self, place: str) -> str:
        if place in self._streets_at:
            return " / ".join(self._streets_at[place][:2])
        nearest = self._nearest(self._positions[place], self._streets_at)
        return f"a place near {self._streets_at[nearest][0]}"

    def _at(self, lat: float, lon: float) -> str:
        if not self._source.is_located:
            raise InputError(
                "the map has no latitudes and longitudes: name a place, or give the scenario the"
                " key `map`, as streets() returns it"
            )
        position_m = self._source.position_m(lat, lon)
        name = self._nearest(position_m, self._positions)
        if (away_m := math.dist(position_m, self._positions[name])) > OFF_MAP_M:
            there_lat, there_lon = self._source.degrees(self._positions[name])
            raise InputError(
                f"[{lat}, {lon}] is {away_m / M_PER_KM:,.0f} km from the map, whose nearest place"
                f" is at [{there_lat:.4f}, {there_lon:.4f}]: write the latitude first, or use a"
                " larger map"
            )
        return name

    def _nearest(self, position_m: Position, names: Iterable[str]) -> str:
        return min(names, key=lambda name: (math.dist(self._positions[name], position_m), name))
