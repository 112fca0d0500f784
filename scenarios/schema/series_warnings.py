"""Finds lists of powers whose length or start does not fit their step and the scenario's dates."""

import datetime as dt
import math
from collections.abc import Iterator, Mapping
from itertools import pairwise
from typing import Any

from ledger_core.units import S_PER_DAY, S_PER_MINUTE
from scenarios.schema.document import Scenario
from scenarios.schema.sites import SiteProfile
from tangleway.basics.quantity_text import exact_duration
from tangleway.capacity import QUARTERS_A_DAY
from tangleway.negotiation.terms import duration_text
from tangleway.runtime import UTC, place_time

# The lengths of calendar periods. [days]
WEEK = (7,)
MONTH = (28, 29, 30, 31)
YEAR = (365, 366)

USUAL_STEPS_MIN = (15, 30, 10, 5, 1, 60)
"""The steps of load profiles, in the order in which one is suggested."""


def series_warnings(
    scenario: Scenario, table: Mapping[str, Any], zone: dt.tzinfo | None
) -> Iterator[str]:
    """Yield a sentence for each list that does not fit.

    Args:
        table: The scenario as its author wrote it, with any series of pandas.
        zone: The zone of the scenario's clock.
    """
    sites: tuple[Any, ...] = scenario.charger
    for number, (site, written) in enumerate(zip(sites, table.get("charger") or (), strict=True)):
        if (building := SiteProfile.of(site.meter, None).building) is not None:
            options = written["meter"]["options"]
            count = len(building.building_w)
            times = _index_of(options["building_w"], zone)
            step_s = building.step_s
            has_step = bool(times) or options.get("step_s") is not None
            warning = _index_warning(scenario, times, step_s)
            if not warning and len({*building.building_w}) > 1:
                warning = _length_warning(scenario, count, step_s, has_step=has_step)
                warning = warning or ("" if times else _start_warning(scenario, count, step_s))
            if warning:
                yield f"charger[{number}].meter.options.building_w {warning}"

        if site.sun is not None and (powers_w := site.sun.surplus_w):
            times = _index_of(written["sun"]["surplus_w"], zone)
            count = len(powers_w)
            shines_at_night = max(powers_w[: count // 6]) > 0 >= powers_w[count // 2]
            if shines_at_night or _index_warning(scenario, times, S_PER_DAY // count):
                yield (
                    f"charger[{number}].sun.surplus_w does not look like one day from midnight:"
                    " give it the 24 hours or 96 quarter hours of a single day, in local time"
                )

    stations: tuple[Any, ...] = scenario.station
    for number, station in enumerate(stations):
        if QUARTERS_A_DAY % len(station.others_w):
            yield (
                f"station[{number}].others_w spreads {len(station.others_w)} values over one day:"
                " give it 24 hours or 96 quarter hours"
            )


def _index_of(series: object, zone: dt.tzinfo | None) -> list[dt.datetime]:
    """Return the times of a pandas series; none if it is another kind of list."""
    index = getattr(series, "index", None)
    times = index.to_pydatetime() if index is not None and hasattr(index, "to_pydatetime") else ()
    return [each.astimezone(zone) if each.tzinfo and zone else each for each in times]


def _index_warning(scenario: Scenario, times: list[dt.datetime], step_s: int) -> str:
    if len(times) < 2:
        return ""
    first = times[0]
    is_one_day = len(times) * step_s == S_PER_DAY
    used = times[: math.ceil(_end_s(scenario) / step_s) + 2]
    steps_s = {(later - earlier).total_seconds() for earlier, later in pairwise(used)}
    if len(steps_s) > 1:
        return "has gaps or repeated times in its index: resample it to step_s"
    if steps_s != {step_s}:
        found_s = steps_s.pop()
        return (
            f"has a value every {exact_duration(found_s)}, but step_s is {exact_duration(step_s)}:"
            f' set step_s = "{duration_text(round(found_s))}"'
        )
    if first.time() != dt.time() or not (is_one_day or scenario.first_day in {None, first.date()}):
        return (
            f"begins at {first:%Y-%m-%d %H:%M}, but is read from the midnight before begins_at"
            f" ({scenario.begins_at}): let it begin there"
        )
    return ""


def _length_warning(scenario: Scenario, count: int, step_s: int, *, has_step: bool) -> str:
    span_s = count * step_s
    end_s = _end_s(scenario)
    days = span_s / S_PER_DAY
    if days in {1, *WEEK, *YEAR}:
        return ""
    if span_s < end_s or (days < 1 and scenario.begins_s):
        remedy = "give it whole days from midnight, up to the scenario's end"
    elif not has_step and math.ceil(days) > max(1, math.ceil(end_s / S_PER_DAY)):
        remedy = 'set step_s, also if it is "1 h"'
    else:
        return ""

    for name, lengths in (("day", (1,)), ("week", WEEK), ("year", YEAR)):
        for minutes in USUAL_STEPS_MIN:
            if count * minutes * S_PER_MINUTE / S_PER_DAY in lengths:
                remedy = (
                    f'for one {name}, set step_s = "{duration_text(round(minutes * S_PER_MINUTE))}"'
                )
    return (
        f"has {count} values at a step_s of {exact_duration(step_s)}, so it covers"
        f" {exact_duration(span_s)}"
        f" from midnight and then repeats: {remedy}"
    )


def _start_warning(scenario: Scenario, count: int, step_s: int) -> str:
    """Return a warning if a whole week, month or year is read from another day than its first."""
    day = place_time(UTC, first_day=scenario.first_day)
    days = round(count * step_s / S_PER_DAY)
    if days == math.ceil(_end_s(scenario) / S_PER_DAY) and all(it.steps for it in scenario.vehicle):
        return ""  # It was cut to the scenario's own days.
    for lengths, start, days_before in (
        (WEEK, "a Monday", day.weekday()),
        (MONTH, "the first of the month", day.day - 1),
        (range(YEAR[0] - 1, days + 1), "1 January", day.timetuple().tm_yday - 1),
    ):
        if days in lengths and days_before:
            return (
                f"covers {days} days, and by begins_at its first value is for {day:%Y-%m-%d}: if it"
                f" begins on {start}, drop its first {days_before * S_PER_DAY // step_s} values,"
                " and keep only the scenario's days"
            )
    return ""


def _end_s(scenario: Scenario) -> float:
    """Return the latest time that an itinerary names, from the first midnight."""
    return scenario.begins_s + max(
        (it.planned_s for it in scenario.vehicle if it.steps), default=0.0
    )
