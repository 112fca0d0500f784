"""Finds where the defaults, a compact car on a European supply with euros, do not fit."""

from collections.abc import Iterator, Mapping
from typing import Any

from charger_agent.drivers import VOLTAGE_V
from ledger_core import format_sum
from scenarios.schema.document import Scenario
from scenarios.schema.sites import SIMULATED, has_one_phase
from tangleway.basics.quantity_text import kw_text
from tangleway.negotiation.exposure import PHASES, THREE_PHASE_W
from vehicle_agent import BatteryModel, Charge, SpendingLimits

# From these sizes on, the default curve is too slow at high-power chargers, and at all DC ones.
LARGE_BATTERY_WH = 85_000
TRUCK_BATTERY_WH = 150_000

FOREIGN_TOLL_FACTOR = 2
"""A toll that is so many times the default limit is probably in a currency with larger numbers."""


def default_warnings(scenario: Scenario, written: Mapping[str, Any]) -> Iterator[str]:
    """Yield a sentence for each default that probably distorts the result."""
    yield from _phase_warnings(scenario)
    yield from _curve_warnings(scenario)
    yield from _toll_warnings(scenario, written)


def _phase_warnings(scenario: Scenario) -> Iterator[str]:
    sites: tuple[Any, ...] = scenario.charger
    vehicles: tuple[Any, ...] = scenario.vehicle
    has_one_phase_cars = any(each.phases == 1 for each in vehicles)
    for site in sites:
        for outlet in (each for each in site.outlets if each.driver == SIMULATED):
            phases = (site.drivers.get(SIMULATED, {}) | outlet.options).get("phases")
            is_guessed = phases is None and outlet.power_w_max in THREE_PHASE_W
            if has_one_phase(outlet.circuit, site.circuits, site.site_phases):
                if phases == PHASES:
                    yield (
                        f"{site.name}: outlet {outlet.name!r} has three phases on a single-phase"
                        " supply: delete its option phases"
                    )
                    break
            elif is_guessed and has_one_phase_cars and site.site_voltage_v != VOLTAGE_V:
                yield (
                    f"{site.name}: its outlets are assumed to have three phases, so a single-phase"
                    " car gets a third of their power: set site_phases = 1, or"
                    " drivers.simulated.phases to 1 or 3"
                )
                break


def _curve_warnings(scenario: Scenario) -> Iterator[str]:
    sites: tuple[Any, ...] = scenario.charger
    vehicles: tuple[Any, ...] = scenario.vehicle
    ratings_w = {site.name: max(each.power_w_max for each in site.outlets) for site in sites}
    usual = BatteryModel()
    for number, vehicle in enumerate(vehicles):
        capacity_wh = vehicle.battery.capacity_wh
        if capacity_wh < LARGE_BATTERY_WH or vehicle.battery.curve != usual.curve:
            continue
        sellers = {step.seller for step in vehicle.steps if isinstance(step, Charge)}
        uses_any = None in sellers or isinstance(vehicle.itinerary, str)
        outlet_w = max(
            (w for name, w in ratings_w.items() if uses_any or name in sellers), default=0
        )
        if outlet_w > (usual.power_w_max if capacity_wh < TRUCK_BATTERY_WH else THREE_PHASE_W.stop):
            yield (
                f"vehicle[{number}].battery has {capacity_wh / 1e3:g} kWh but the curve of a"
                f" compact car, which falls from {usual.power_w_max / 1e3:g} to"
                f" {kw_text(usual.curve[-1].power_w)} kW: give large batteries a battery.curve,"
                f' such as [{{percent = 0, power_w = "{outlet_w // 1000} kW"}},'
                f' {{percent = 100, power_w = "{outlet_w // 2000} kW"}}]'
            )
            return


def _toll_warnings(scenario: Scenario, written: Mapping[str, Any]) -> Iterator[str]:
    gates: tuple[Any, ...] = scenario.toll_gate
    vehicles: tuple[Any, ...] = scenario.vehicle
    usual = SpendingLimits().toll_max
    classes = {
        vehicle.vehicle_class
        for number, vehicle in enumerate(vehicles)
        if f"vehicle[{number}].purse.toll_max" not in written
    }
    for gate in gates:
        if any(gate.pricing.classes.get(each, 0) > FOREIGN_TOLL_FACTOR * usual for each in classes):
            yield (
                f"{gate.name}: cars avoid this gate, because its toll is far above their default"
                f" purse.toll_max of {format_sum(usual)}: set that limit in your currency"
            )
