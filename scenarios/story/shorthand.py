"""Spells out the short forms in a story's table: dates, times of day, outlets and parking prices.

Anything that is not such a form stays as it is, so that the checks of the format can name it.
"""

import datetime as dt
import re
from collections.abc import Iterator
from contextlib import suppress
from copy import deepcopy
from typing import Any

from ledger_core.units import S_PER_HOUR, S_PER_MINUTE
from scenarios.story.document import BEGINS_AT, S_PER_DAY
from tangleway.settings import UNITS, quantity
from tangleway.settings.computed import day_s

Table = dict[str, Any]

OUTLETS_MAX = 256
"""The largest number that `outlets` may be: as many as a charging site can have."""

_DATED = re.compile(r"(\d{4}-\d\d-\d\d)(?:[ T]+(\d?\d:\d\d)(?::00)?)?")


def spelled_out(story: Table) -> Table:
    """Return a copy of a story's table without short forms."""
    story = deepcopy(story)
    for site in _tables(story, "charger"):
        if type(count := site.get("outlets")) is int and 0 < count <= OUTLETS_MAX:
            site["outlets"] = [{"name": str(number)} for number in range(1, count + 1)]
    for vehicle in _tables(story, "vehicle"):
        _spell_variety(vehicle)
    for car_park in _tables(story, "car_park"):
        _price_whole_stay(_table(car_park, "pricing"))

    # A vehicle's own table comes first, for its `starts_s`.
    itineraries = [[each, *_tables(each, "itinerary")] for each in _tables(story, "vehicle")]
    date, time = _date_and_time(story.get("begins_at"))
    begins_s = _first_start_s(itineraries) if time is None else day_s(time)
    if begins_s is None:
        return story
    hours, minutes = divmod(begins_s // S_PER_MINUTE, S_PER_HOUR // S_PER_MINUTE)
    story["begins_at"] = f"{date} {hours:02}:{minutes:02}".strip()

    orders = [[*_tables(room, "orders")] for room in _tables(story, "control_room")]
    for site in _tables(story, "charger"):
        operator = _table(site, "operator", "options")
        orders += [[*_tables(operator, "orders")], [*_tables(operator, "outages")]]
        _spell_device_times(site, begins_s)
    for steps in (*itineraries, *orders, *([fault] for fault in _tables(story, "fault"))):
        _count_from_beginning(steps, begins_s)
    return story


def _date_and_time(begins_at: object) -> tuple[str, object]:
    """Split a beginning into its date, which may be empty, and its time, which may be None."""
    if isinstance(begins_at, dt.datetime):
        return begins_at.date().isoformat(), begins_at.time()
    found = _DATED.fullmatch(str(begins_at).strip())
    return (found[1], found[2]) if found else ("", begins_at)


def _price_whole_stay(pricing: Table) -> None:
    """Let a price for time also apply to overstay, if that has no price of its own."""
    tariffs = (_table(pricing, "tariff"), *_tables(pricing, "rates"))
    elements = [each for tariff in tariffs for each in _tables(tariff, "elements")]
    if all(each.get("kind") != "parking_time" for each in elements):
        for each in elements:
            if each.get("kind") == "time":
                each.setdefault("whole_stay", True)


def _spell_device_times(site: Table, begins_s: int) -> None:
    """Replace the times of day in the options of devices, which count from the first midnight."""
    devices = (_table(site, "meter"), *_tables(site, "outlets"))
    for options in (_table(site, "drivers", "simulated"), *(_table(d, "options") for d in devices)):
        for key, value in options.items():
            if str(key).endswith("_at_s") and (at_s := day_s(value)) is not None:
                options[key] = begins_s + (at_s - begins_s) % S_PER_DAY


def _table(table: Table, *keys: str) -> Table:
    for key in keys:
        table = found if isinstance(found := table.get(key), dict) else {}
    return table


def _tables(table: Table, key: str) -> Iterator[Table]:
    found = table.get(key)
    return (each for each in (found if isinstance(found, list) else ()) if isinstance(each, dict))


def _first_start_s(itineraries: list[list[Table]]) -> int | None:
    """Return when a story without `begins_at` begins: as usual, or with an earlier departure."""
    starts_s = [day_s(BEGINS_AT)]
    for steps in itineraries:
        departures_s = (day_s(step.get("depart_s", step.get("starts_s"))) for step in steps)
        starts_s.append(next((each for each in departures_s if each is not None), None))
    return min(each for each in starts_s if each is not None)


def _count_from_beginning(steps: list[Table], begins_s: int) -> None:
    """Replace each time of day by its first occurrence after the latest departure or order."""
    earliest_s = 0
    for step in steps:
        for key in ("starts_s", "depart_s", "at_s", "by_s", "leaves_s"):
            if (at_s := day_s(step.get(key))) is not None:
                step[key] = earliest_s + (at_s - begins_s - earliest_s) % S_PER_DAY
                earliest_s = earliest_s if key == "by_s" else step[key]


def _spell_variety(vehicle: Table) -> None:
    """Read the units in a vehicle's ranges, and let a charge leave its energy to its range."""
    vary = vehicle.get("vary")
    if not isinstance(vary, dict):
        return
    for key, unit in (("delay_s", "s"), ("energy_wh", "wh")):
        if isinstance(vary.get(key), list):
            vary[key] = [_number(end, unit) for end in vary[key]]
    if "energy_wh" in vary:
        for step in _tables(vehicle, "itinerary"):
            if step.get("step") == "charge" and "to_percent" not in step:
                step.setdefault("energy_wh", "1 kWh")  # Each vehicle replaces it.


def _number(value: object, unit: str) -> object:
    if isinstance(value, str):
        with suppress(ValueError):
            return quantity(value, UNITS[unit], is_whole=False)
    return value
