"""Finds the numbers in a scenario that were probably meant in another unit.

A list is judged by its largest number. A few small values among randomly drawn stays or energies
give no warning.
"""

import math
from collections.abc import Iterator, Mapping
from typing import Any

from msgspec.structs import replace

from ledger_core.units import S_PER_MINUTE
from scenarios.schema.defaults import in_written_keys
from scenarios.schema.document import Scenario
from tangleway.settings import UNITS
from tangleway.settings.bare_numbers import unit_warnings
from tangleway.settings.prices_in_cents import goods_in
from tangleway.settings.quantities import (
    CENT,
    THOUSAND,
    money_in,
    small_number_warning,
    small_number_warnings,
)

# The smallest plausible size of any map, and of one whose positions give its roads' lengths.
TOWN_M_MIN = 5.0
ROADS_M_MIN = 50.0

FAR_SMALLER = 200
"""A number that is so many times smaller than a related one is probably in thousands."""

KILOWATTS_MAX = 5_000
"""The largest number of watts that is ever taken for kilowatts."""


def scenario_unit_warnings(
    scenario: Scenario, written: Mapping[str, Any], *, table: dict[str, Any]
) -> Iterator[str]:
    """Yield a sentence for each such number among a table's `written` leaves, and on the map."""
    agents = replace(scenario, place=(), road=())
    sums = {in_written_keys(key, table): amount for key, amount in money_in(agents).items()}
    for key, amount in sums.items():
        if type(written.get(key)) is int and 0 < amount < CENT:
            goods = {in_written_keys(path, table): each for path, each in goods_in(agents)}
            yield f"{key}: {small_number_warning(amount, UNITS['token'], goods.get(key))}"
    others = {key: value for key, value in written.items() if key not in sums}
    yield from unit_warnings(others, dict(_least_plausible(scenario)))
    # A few values are implausible even with their unit, such as a connection of "22 W".
    small = small_number_warnings(agents)
    yield from (warning for key, warning in small.items() if isinstance(others.get(key), str))
    yield from _billing_step_warnings(written)
    yield from _map_warnings(scenario)


def _least_plausible(scenario: Scenario) -> Iterator[tuple[str, float]]:
    """Yield the keys whose plausible values grow with the size of a site or a battery."""
    sites: tuple[Any, ...] = scenario.charger
    for number, site in enumerate(sites):
        outlets_w = sum(outlet.power_w_max for outlet in site.outlets)
        yield f"charger[{number}].site_power_w", min(KILOWATTS_MAX, outlets_w / FAR_SMALLER)
        for key in ("meter.options.building_w", "sun.surplus_w"):
            yield f"charger[{number}].{key}", min(KILOWATTS_MAX, site.site_power_w / THOUSAND + 1)

    vehicles: tuple[Any, ...] = scenario.vehicle
    for number, vehicle in enumerate(vehicles):
        for key in ("vary", *(f"itinerary[{index}]" for index in range(len(vehicle.steps)))):
            yield f"vehicle[{number}].{key}.energy_wh", vehicle.battery.capacity_wh / THOUSAND + 1


def _billing_step_warnings(written: Mapping[str, Any]) -> Iterator[str]:
    for key, kind in written.items():
        if key.endswith("].kind") and kind in {"time", "parking_time", "reservation"}:
            step_key = key.removesuffix("kind") + "step"
            if 1 < (step := written.get(step_key, 1)) < S_PER_MINUTE:
                yield (
                    f"{step_key}: {step} counts as seconds: write {step * S_PER_MINUTE} for"
                    f" {step} minutes"
                )


def _map_warnings(scenario: Scenario) -> Iterator[str]:
    positions = {place.name: place.position_m for place in scenario.place}
    size_m = max(math.dist(scenario.place[0].position_m, each) for each in positions.values())
    has_real_lengths = all((road.length_m or 0) >= ROADS_M_MIN for road in scenario.road)
    least_m = TOWN_M_MIN if has_real_lengths else ROADS_M_MIN
    if 0 < size_m < least_m:
        yield (
            f"position_m: all places are within {least_m:g} m, as if they were in degrees or"
            " kilometres: write metres, or make the map with tangleway.streets()"
        )

    for number, road in enumerate(scenario.road):
        source, target = road.ends
        length_m = road.length_m
        straight_m = math.dist(positions[source], positions[target])
        if length_m and length_m * FAR_SMALLER < straight_m:
            yield (
                f"road[{number}].length_m: {length_m:g} counts as metres, but the road's ends are"
                f" {straight_m:.0f} m apart: write {round(length_m * THOUSAND):_} for"
                f" {length_m:g} km, and likewise for other roads"
            )
            return
