"""Replaces street names and coordinates in a scenario's table by the names of places.

Anything that stands for no place stays as it is, so that the checks of the format can name it.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any

import msgspec

from ledger_core import InputError
from scenarios.errors import ScenarioError
from scenarios.schema.document import Coordinate, Scenario
from scenarios.schema.timeline import Table, tables_at
from vehicle_agent.simulated.roads.locating import PlaceFinder
from vehicle_agent.simulated.roads.road_map import MapSource

_Reference = tuple[str, Any, str | int]
"""A key that refers to a place, with its table or list, and its index there."""

_PLACE_LISTS = (("vehicle.vary", "place"), ("toll_gate", "road"), ("road", "ends"))
_STEP_KEYS = (("vehicle.itinerary", "to"), ("vehicle.itinerary", "near"))


def locate_places(scenario: Table) -> None:
    """Change a scenario's table so that it only refers to places by their names.

    Raises:
        ScenarioError: Some coordinates are not on the map.
    """
    names = {each for _, it in tables_at(scenario, "place") if type(each := it.get("name")) is str}
    others = [
        (key, holder, index)
        for key, holder, index in _references(scenario)
        if type(holder[index]) is not str or holder[index] not in names
    ]
    if others and (finder := _finder(scenario)) is not None:
        _replace(others, finder)


def locate_added_places(car: Table, scenario: Scenario) -> None:
    """Do the same as `locate_places` for the table of a change that adds cars."""
    positions = {place.name: place.position_m for place in scenario.place}
    streets = ((road.name, road.ends) for road in scenario.road)
    references = (
        (key.replace("vehicle", "change.add", 1), holder, index)
        for key, holder, index in _references({"vehicle": car})
    )
    _replace(references, PlaceFinder(positions, streets, scenario.map))


def _replace(references: Iterable[_Reference], finder: PlaceFinder) -> None:
    for key, holder, index in references:
        try:
            holder[index] = finder.name_of(holder[index])
        except InputError as error:
            raise ScenarioError(f"{key}: {error}") from error


def _references(scenario: Table) -> Iterator[_Reference]:
    members = ((kind, "place") for kind in scenario if kind not in {"place", "road"})
    for keys, key in (*members, *_STEP_KEYS):
        for path, table in tables_at(scenario, str(keys)):
            if key in table:
                yield f"{path}{key}", table, key
    for keys, key in _PLACE_LISTS:
        for path, table in tables_at(scenario, keys):
            if isinstance(places := table.get(key), list):
                yield from ((f"{path}{key}", places, index) for index in range(len(places)))


def _finder(scenario: Table) -> PlaceFinder | None:
    """Return None if the map is missing or has a mistake."""
    with suppress(msgspec.ValidationError):
        places = {
            str(each.get("name")): each.get("position_m")
            for _, each in tables_at(scenario, "place")
        }
        positions = msgspec.convert(places, dict[str, tuple[Coordinate, Coordinate]])
        streets = (
            (str(each.get("name", "")), [end for end in ends if isinstance(end, str)])
            for _, each in tables_at(scenario, "road")
            if isinstance(ends := each.get("ends"), list)
        )
        source = msgspec.convert(scenario.get("map", {}), MapSource)
        return PlaceFinder(positions, streets, source) if positions else None
    return None
