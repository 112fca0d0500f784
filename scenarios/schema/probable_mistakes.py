"""Finds what a valid scenario probably does not mean, and the keys that have no effect in it."""

import datetime as dt
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import msgspec

from charger_agent import ChargerSettings
from charger_agent.settings import SURPLUS
from ledger_core import Currency, InputError, using_currency
from scenarios.departures.model_warnings import departure_warnings
from scenarios.schema.change_table import ChangeTable
from scenarios.schema.default_warnings import default_warnings
from scenarios.schema.document import Scenario
from scenarios.schema.ignored_keys import (
    ignored_site_keys,
    ignored_vehicle_keys,
    ignored_written_keys,
)
from scenarios.schema.member_tables import Member
from scenarios.schema.roster import seller_settings
from scenarios.schema.series_warnings import series_warnings
from scenarios.schema.sites import SIMULATED, SiteProfile, sun_w
from scenarios.schema.tables_file import read_scenario_table
from scenarios.schema.timeline import clock_zone, spell_times
from scenarios.schema.unit_warnings import scenario_unit_warnings
from tangleway.runtime import place_time
from tangleway.settings import UNITS
from tangleway.settings.bare_numbers import leaves, unit_warnings
from tangleway.settings.computed import plain_values
from tangleway.settings.quantities import CENT, money_in, small_number_warning
from tangleway.settings.times import dated

MAP_KEYS = ("place", "road")

WARNINGS_SUFFIX = ".script-warnings"


def scenario_warnings(scenario: Scenario, table: Mapping[str, Any]) -> tuple[str, ...]:
    """Return a sentence for each probable mistake in a scenario, which was read from `table`."""
    agents = {key: each for key, each in table.items() if key not in MAP_KEYS}
    plain = plain_values(agents, rounds=False)
    written = dict(leaves(plain))
    with using_currency(Currency(scenario.network.currency)):
        return (
            *scenario_unit_warnings(scenario, written, table=plain),
            *series_warnings(scenario, table, clock_zone(plain)),
            *default_warnings(scenario, written),
            *departure_warnings(scenario),
            *_zone_warnings(scenario, written),
            *_passed_warnings(spell_times(plain_values(agents))),
            *_device_warnings(scenario, written),
            *_grid_warnings(scenario, written),
            *_floor_warnings(written),
            *_owner_warnings(scenario),
            *_class_warnings(scenario),
            *_seller_warnings(scenario),
            *ignored_written_keys(plain, scenario),
            *(text for change in scenario.change for text in _added_car_warnings(change, scenario)),
            *(
                f"{vehicle.name}: {warning}"
                for vehicle in scenario.vehicle
                for warning in ignored_vehicle_keys(vehicle, scenario)
            ),
        )


def change_warnings(scenario: Scenario, row: Mapping[str, Any]) -> tuple[str, ...]:
    """Return a sentence for each probable mistake in a scenario's last change, read from `row`."""
    change = scenario.change[-1]
    table = {"begins_at": scenario.begins_at, "change": plain_values(row, rounds=False)}
    written = {key: value for key, value in leaves(table) if key != "change.at_s"}
    sums = {f"change.{key}": amount for key, amount in money_in(change).items()}
    with using_currency(Currency(scenario.network.currency)):
        return (
            *(
                f"{key}: {small_number_warning(amount, UNITS['token'])}"
                for key, amount in sums.items()
                if type(written.get(key)) is int and 0 < amount < CENT
            ),
            *unit_warnings({key: it for key, it in written.items() if key not in sums}, {}),
            *(_passed_warnings(spell_times(table)) if change.add is not None else ()),
            *_added_car_warnings(change, scenario),
        )


def _added_car_warnings(change: ChangeTable, scenario: Scenario) -> Iterator[str]:
    car: Any = change.add
    gates: tuple[Any, ...] = scenario.toll_gate
    if car is None:
        return
    yield from (f"{car.name}: {warning}" for warning in ignored_vehicle_keys(car, scenario))
    for gate in (each for each in gates if car.vehicle_class not in each.pricing.classes):
        yield (
            f"{car.name} cannot pass {gate.name}: add a price for {car.vehicle_class!r} to its"
            " pricing.classes"
        )


def save_warnings(file: Path, warnings: Sequence[str]) -> None:
    """Save the warnings about a script's table beside the file that was generated from it.

    That file also has values that nobody wrote, so warnings about it would be false.
    """
    file.with_suffix(WARNINGS_SUFFIX).write_bytes(msgspec.json.encode(warnings))


def warnings_of_file(scenario: Scenario, file: Path) -> tuple[str, ...]:
    """Return the probable mistakes in a scenario's file, or in the script that generated it."""
    try:
        saved = file.with_suffix(WARNINGS_SUFFIX).read_bytes()
        return msgspec.json.decode(saved, type=tuple[str, ...])
    except (OSError, msgspec.DecodeError):
        return scenario_warnings(scenario, read_scenario_table(file))


def _zone_warnings(scenario: Scenario, written: Mapping[str, Any]) -> Iterator[str]:
    begins = dated(written.get("begins_at"))
    if not isinstance(begins, dt.datetime) or begins.tzinfo is None:
        return
    for key, zone in written.items():
        if key.endswith(".pricing.time_zone"):
            local = place_time(zone, first_day=scenario.first_day, at_s=scenario.begins_s)
            if local.utcoffset() != begins.utcoffset():
                yield (
                    f"begins_at is in another zone than {key}, but a scenario has only one clock:"
                    f' write "{begins.astimezone(local.tzinfo).isoformat()}"'
                )


def _passed_warnings(passed: Mapping[str, object]) -> Iterator[str]:
    if passed:
        key, time = next(iter(passed.items()))
        more = f" (and {len(passed) - 1} more)" if len(passed) > 1 else ""
        yield (
            f"{key}{more}: {time} is shortly before begins_at or the previous order, so it"
            " means the next day: correct it, or write it with its date"
        )


def _device_warnings(scenario: Scenario, written: Mapping[str, Any]) -> Iterator[str]:
    for key, value in written.items():
        if key.endswith((".move_s", ".pulse_s")) and value:
            yield f"{key} delays no car, because queues at barriers are not modelled: delete it"
        elif key.endswith(".pricing.first_hour") and value and scenario.begins_s:
            yield f"{key} has no effect, because begins_at sets the scenario's clock: delete it"


def _grid_warnings(scenario: Scenario, written: Mapping[str, Any]) -> Iterator[str]:
    times = [
        (at_s, key)
        for key, at_s in written.items()
        if ".operator.options." in key and key.endswith(".at_s")
        if isinstance(at_s, int | float) and at_s > 0
    ]
    first_s, first_key = min(times, default=(0, ""))
    if 0 < scenario.begins_s <= first_s:
        yield (
            f"{first_key} counts from begins_at, but up to version 0.3.0 from midnight: write the"
            ' operator\'s times as times of day such as "17:00", or with a unit such as "9 h"'
        )


def _floor_warnings(written: Mapping[str, Any]) -> Iterator[str]:
    for key in written:
        floor = key.removesuffix("negotiate") + "floor_percent"
        if key.endswith(".pricing.negotiate") and floor not in written:
            yield f"{key} can give at most 10 % off: set {floor} to its lowest price"


def _owner_warnings(scenario: Scenario) -> Iterator[str]:
    for shop in getattr(scenario, "shop", ()):
        if shop.owner and shop.funds != Member(name=shop.name).funds:
            yield f"{shop.name}: funds has no effect, because it uses its owner's account"


def _class_warnings(scenario: Scenario) -> Iterator[str]:
    vehicles: tuple[Any, ...] = scenario.vehicle
    gates: tuple[Any, ...] = scenario.toll_gate
    classes = {each.vehicle_class for each in vehicles}
    for gate in gates:
        if classes and classes.isdisjoint(gate.pricing.classes):
            yield (
                f"{gate.name}: no vehicle of the scenario can pass: add a price for"
                f" {min(classes)!r} to pricing.classes"
            )


def _seller_warnings(scenario: Scenario) -> Iterator[str]:
    for seller in seller_settings(scenario):
        found = [*getattr(seller, "own_doubts", tuple)()]
        pricing = seller.pricing
        if not (pricing.customers_file or pricing.kiosks):
            found += [
                f"pricing.groups: {group.name} has no members: name its cars in accounts"
                for group in pricing.groups
                if not group.accounts
            ]
        if isinstance(seller, ChargerSettings):
            found += [*_sun_warnings(seller), *_outlet_warnings(seller, scenario)]
            found += ignored_site_keys(seller, scenario)
        yield from (f"{seller.name}: {warning}" for warning in dict.fromkeys(found))


def _sun_warnings(site: ChargerSettings) -> Iterator[str]:
    building = SiteProfile.of(site.meter, None).building if site.control == SURPLUS else None
    if building and min(building.building_w) >= building.raised_by_w:
        yield "there is no surplus to wait for: write the roof's export as a negative building_w"
    if site.sun is None:
        if site.pricing.waits_percent != 100:
            yield "pricing.waits_percent has no effect: add sun"
        return
    try:
        if site.sun.file and 0 < max(sun_w(site.sun)) < 1_000:
            yield "sun.file stays below 1 kW: write its powers in watts"
    except (OSError, InputError) as error:
        yield f"sun.file cannot be used, so there is no sun: {error}"
    if site.meter is not None and site.meter.driver != SIMULATED:
        yield 'sun adds no power beside this meter: set meter.driver = "simulated"'


def _outlet_warnings(site: ChargerSettings, scenario: Scenario) -> Iterator[str]:
    for options in (site.options_of(each) for each in site.outlets if each.driver == SIMULATED):
        for key, at_s in options.items():
            if (
                key.endswith("_at_s")
                and isinstance(at_s, int | float)
                and 0 < at_s < scenario.begins_s
            ):
                yield (
                    f"{key} counts from midnight, so it is before the scenario begins: write a time"
                    ' of day such as "08:10"'
                )
