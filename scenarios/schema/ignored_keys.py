"""Finds the keys of cars, outlets and sites that a scenario accepts, but that have no effect."""

from collections.abc import Iterator, Mapping
from typing import Any

from charger_agent import ChargerSettings
from charger_agent.drivers.contract import DIRECT_CURRENT_W
from scenarios.schema.document import Scenario
from scenarios.schema.sites import SIMULATED
from tangleway.negotiation.exposure import PHASES, THREE_PHASE_W
from vehicle_agent import Charge
from vehicle_agent.simulated.needs import ignored_step_keys

NEEDED_OPTIONS = {"fault": "fault_at_s", "fault_for_s": "fault_at_s", "silent_for_s": "silent_at_s"}
"""The options of simulated devices that only act together with another one."""


def ignored_site_keys(site: ChargerSettings, scenario: Scenario) -> Iterator[str]:
    """Yield a sentence for each key of a charging site or its outlets that has no effect."""
    if site.slice_wh and site.slice_amount:
        yield "slice_wh has no effect beside slice_amount: delete one of them"
    devices = [site.options_of(each) for each in site.outlets if each.driver == SIMULATED]
    for options in devices:
        if options.get("car_phases", PHASES) != PHASES and not options.get("phases"):
            yield "car_phases has no effect at an outlet with direct current: set its phases"
    if site.meter is not None and site.meter.driver == SIMULATED:
        devices.append(site.meter.options)
    for key, needed in NEEDED_OPTIONS.items():
        if any(key in options and options.get(needed) is None for options in devices):
            yield f"the option {key} has no effect: add {needed}"
    yield from _phase_keys(site, scenario)


def _phase_keys(site: ChargerSettings, scenario: Scenario) -> Iterator[str]:
    vehicles: tuple[Any, ...] = scenario.vehicle
    has_few = any(0 < each.phases < PHASES for each in vehicles)
    names_three = PHASES in {site.site_phases, *(each.phases for each in site.circuits)}
    for outlet in (each for each in site.outlets if each.driver == SIMULATED):
        is_guessed = "phases" not in site.options_of(outlet)
        if outlet.phase_rotation and site.site_phases == 1:
            yield "phase_rotation has no effect beside site_phases = 1: delete one of them"
        elif is_guessed and outlet.power_w_max >= THREE_PHASE_W.stop:
            if has_few and (outlet.phase_rotation or outlet.power_w_max <= DIRECT_CURRENT_W):
                yield (
                    "phase_rotation and the cars' phases have no effect at an outlet with direct"
                    " current: set its option phases to 3, or to 0 for direct current"
                )
        elif is_guessed and outlet.power_w_max < THREE_PHASE_W.start and names_three:
            yield (
                "its outlets below 10 kW load all three phases equally, although such outlets have"
                " one phase: give each a phase_rotation, or set drivers.simulated.phases"
            )


def ignored_vehicle_keys(vehicle: Any, scenario: Scenario) -> Iterator[str]:  # noqa: ANN401 (its class is made at run time)
    """Yield a sentence for each key of a table of vehicles that has no effect."""
    charges = [step for step in vehicle.steps if isinstance(step, Charge)]
    if vehicle.again:
        yield "again has no effect, because a scenario starts each car once: repeat the steps"
    if vehicle.vary.energy_wh and not any(step.energy_wh for step in charges):
        yield "vary.energy_wh has no effect: list a charge without to_percent"
    if vehicle.notify and vehicle.wish is None:
        yield "notify has no effect, because only a real car sends notifications: delete it"
    if vehicle.bay_data is not None and not scenario.sensor:
        yield "bay_data has no effect: add a sensor that sells data about free bays"
    found = (each for step in charges for each in ignored_step_keys(step, vehicle.battery))
    yield from dict.fromkeys(found)


def ignored_written_keys(table: Mapping[str, Any], scenario: Scenario) -> Iterator[str]:
    """Yield a sentence for each key that was written without the one that it belongs to."""
    for site, written in zip(scenario.charger, table.get("charger", ()), strict=True):
        if "control_every_s" in written and "control" not in written:
            yield f"{site.name}: control_every_s has no effect: add control"
