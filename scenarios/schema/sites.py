"""What a scenario adds to a seller's own settings: its date, its cars, and its site's physics."""

import math
from collections.abc import Iterable
from pathlib import Path
from typing import Any, NamedTuple, Self

from msgspec.structs import replace

from charger_agent.settings import ChargerSettings, CircuitSettings, OutletSettings, SunSettings
from ledger_core import InputError
from ledger_core.units import S_PER_DAY
from scenarios.schema.demo_keys import demo_key
from scenarios.schema.document import Scenario
from scenarios.schema.member_tables import Member, own_settings
from tangleway.basics.add_ons import load_add_on
from tangleway.basics.user_files import SETTINGS_BYTES_MAX, read_file
from tangleway.capacity import MeterSettings, OperatorSettings
from tangleway.capacity.simulated_meter import SimulatedMeterOptions
from tangleway.capacity.simulated_operator import SimulatedOperator
from tangleway.negotiation.exposure import PHASES, THREE_PHASE_W
from tangleway.pricing import CustomerPricing
from tangleway.runtime import driver_options
from tangleway.wallet import encode_address

SIMULATED = "simulated"

RARE_READING_S = 1_000.0

Settings = dict[str, Any]


class SiteProfile(NamedTuple):
    """A site's building and solar power over time, as its scenario states them."""

    building: SimulatedMeterOptions | None
    surplus_w: tuple[int, ...]

    @classmethod
    def of(cls, meter: MeterSettings | None, sun: SunSettings | None) -> Self:
        building = None
        if meter is not None and meter.driver == SIMULATED:
            building = driver_options(meter.options, SimulatedMeterOptions, driver=SIMULATED)
        try:
            return cls(building, sun_w(sun) or (0,))
        except (OSError, InputError):  # One of the scenario's warnings says so.
            return cls(building, (0,))

    def building_w(self, at_s: float) -> int:
        return self.building.load_w(at_s) if self.building else 0

    def sun_w(self, at_s: float) -> int:
        return self.surplus_w[int(at_s % S_PER_DAY * len(self.surplus_w) // S_PER_DAY)]

    def net_w(self, at_s: float) -> int:
        """Return the building's load less the solar power; negative for a surplus. [W]"""
        load_w = self.building_w(at_s)
        # A building that exports power shows the same sun, which must not count twice.
        return min(load_w, max(0, load_w) - self.sun_w(at_s))


def pricing_in(scenario: Scenario, pricing: CustomerPricing) -> CustomerPricing:
    """Return prices that follow the scenario's clock, with addresses instead of cars' names."""
    groups = (
        replace(each, accounts=_addresses(scenario, each.accounts)) for each in pricing.groups
    )
    return replace(
        pricing,
        groups=tuple(groups),
        first_day=scenario.first_day or pricing.first_day,
        first_hour=0 if scenario.begins_s else pricing.first_hour,
    )


def charger_in(scenario: Scenario, name: str, site: Settings) -> Settings:
    """Return a charging site's settings with its phases, its solar power and its grid's orders."""
    site = site | {"outlets": _outlets_in(scenario, site)}
    if (operator := site["operator"]) is not None and operator.driver == SIMULATED:
        site["operator"] = _delayed(operator, scenario.begins_s)

    profile = SiteProfile.of(None, _own_roof(scenario, name, site["sun"]))
    return site | _solar_supply(site, profile.surplus_w)


def _own_roof(scenario: Scenario, name: str, sun: SunSettings | None) -> SunSettings | None:
    """Return a site's `sun`, unless it is a community's, which comes through the connection."""
    return None if scenario.community is not None and scenario.community.garage == name else sun


def site_profiles(scenario: Scenario) -> dict[str, SiteProfile]:
    """Return the building and the own roof of each charging site, by its name."""
    sites: tuple[Any, ...] = scenario.charger
    return {it.name: SiteProfile.of(it.meter, _own_roof(scenario, it.name, it.sun)) for it in sites}


def needed_power_w(scenario: Scenario, table: Member) -> int:
    """Return the smallest connection that carries a site's outlets and its building. [W]"""
    site = own_settings(table, ChargerSettings)
    outlets = _outlets_in(scenario, site)
    building = SiteProfile.of(site["meter"], None).building
    building_w = max(0, *building.building_w) if building else 0
    return building_w + sum(_wire_load_w(site, each) for each in outlets)


def sun_w(sun: SunSettings | None) -> tuple[int, ...]:
    """Return the surplus in equal parts of a day. [W]

    Raises:
        OSError: Its file cannot be read.
        InputError: Its file has other content.
    """
    if sun is None or not sun.file:
        return sun.surplus_w if sun else ()
    content = read_file(Path(sun.file), SETTINGS_BYTES_MAX)
    return tuple(load_add_on("community", "surplus").UsualSurplus.parse(content).powers_w)


def read_rarely(meter: MeterSettings) -> MeterSettings:
    """Return a meter that reports little but changes, if it is simulated and never silent."""
    if meter.driver != SIMULATED or meter.options.keys() & {"every_s", "silent_at_s"}:
        return meter
    options = meter.options | {"every_s": RARE_READING_S}
    return replace(meter, options=options, valid_for_s=3 * RARE_READING_S)


def _addresses(scenario: Scenario, accounts: Iterable[str]) -> tuple[str, ...]:
    """Return accounts in which the name of a car, or of a table of cars, is replaced."""
    found: list[str] = []
    for account in accounts:
        cars = (
            name
            for table in scenario.vehicle
            for name in table.names
            if account in {name, table.name}
        )
        keys = (demo_key(scenario, name).public_key for name in cars)
        found += [encode_address(key, network=scenario.network.name) for key in keys] or [account]
    return tuple(found)


def has_one_phase(circuit: str, circuits: Iterable[CircuitSettings], site_phases: int) -> bool:
    """Return whether a circuit, or anything that supplies it, has a single phase."""
    unseen = {each.name: each for each in circuits}
    while (found := unseen.pop(circuit, None)) is not None:
        if found.phases == 1:
            return True
        circuit = found.parent
    return site_phases == 1


def _outlets_in(scenario: Scenario, site: Settings) -> tuple[OutletSettings, ...]:
    vehicles: tuple[Any, ...] = scenario.vehicle
    has_few = any(0 < each.phases < PHASES for each in vehicles)
    return tuple(_outlet_in(scenario, each, site, has_few=has_few) for each in site["outlets"])


def _outlet_in(
    scenario: Scenario, outlet: OutletSettings, site: Settings, *, has_few: bool
) -> OutletSettings:
    """Return an outlet with the phases that its supply or its rating implies, if they matter.

    Args:
        has_few: Whether a car of the scenario has fewer than three phases.
    """
    outlet = replace(outlet, accounts=_addresses(scenario, outlet.accounts))
    options = site["drivers"].get(SIMULATED, {}) | outlet.options
    if outlet.driver != SIMULATED or "phases" in options:
        return outlet
    if has_one_phase(outlet.circuit, site["circuits"], site["site_phases"]):
        return replace(outlet, options=outlet.options | {"phases": 1})
    if outlet.power_w_max >= THREE_PHASE_W.stop:  # It has direct current.
        return outlet
    has_few |= "car_phases" in options
    if outlet.power_w_max in THREE_PHASE_W:
        return replace(outlet, options=outlet.options | {"phases": PHASES}) if has_few else outlet
    if has_few or any(each.phase_rotation for each in site["outlets"]):
        return replace(outlet, options=outlet.options | {"phases": 1})
    return outlet


def _delayed(operator: OperatorSettings, by_s: float) -> OperatorSettings:
    SimulatedOperator.of(operator.options)  # Raises an error if they have another form.
    options = {
        key: [event | {"at_s": event["at_s"] + by_s} for event in events]
        for key, events in operator.options.items()
    }
    return replace(operator, options=options)


def _solar_supply(site: Settings, surplus_w: tuple[int, ...]) -> Settings:
    """Return the connection and the meter with which cars can also draw a site's solar power.

    A site never grants more than `site_power_w`. So that grows by the sun's peak, and the meter
    shows whatever the sun lacks of its peak as a further load of the building.
    """
    connection_w = site["site_power_w"]
    meter = site["meter"]
    if meter is None:
        if sum(_wire_load_w(site, each) for each in site["outlets"]) <= connection_w:
            return {}
        meter = MeterSettings(driver=SIMULATED, options={"building_w": [0]}, silent_w=connection_w)
        meter = read_rarely(meter)
    if meter.driver != SIMULATED:
        return {}

    building = driver_options(meter.options, SimulatedMeterOptions, driver=SIMULATED)
    sun_step_s = S_PER_DAY // len(surplus_w)
    step_s = math.gcd(building.step_s, sun_step_s)
    repeats_s = math.lcm(building.step_s * len(building.building_w), S_PER_DAY)
    times_s = range(0, min(repeats_s, 366 * S_PER_DAY), step_s)
    loads_w = list(map(SiteProfile(building, surplus_w).net_w, times_s))

    peak_w = max(0, -min(loads_w))
    if not peak_w and not any(surplus_w):
        return {}
    options = {
        "building_w": [each + peak_w for each in loads_w],
        "step_s": step_s,
        "raised_by_w": building.raised_by_w + peak_w,
    }
    return {
        "site_power_w": connection_w + peak_w,
        "meter": replace(meter, options=meter.options | options),
    }


def _wire_load_w(site: Settings, outlet: OutletSettings) -> int:
    """Return the three-phase power that loads a wire as much as an outlet can. [W]"""
    options = site["drivers"].get(SIMULATED, {}) | outlet.options
    is_uneven = options.get("phases") == 1 and site["site_phases"] != 1
    return outlet.power_w_max * (PHASES if is_uneven else 1)
