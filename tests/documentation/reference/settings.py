"""The pages on settings files and on the options of drivers."""

import inspect
import pkgutil
import re

from msgspec.structs import fields

from charger_agent.drivers.loading import DRIVERS as CHARGERS
from charger_agent.drivers.modbus.register_map import (
    ChargerMap,
    FallbackRegister,
    FixedWrite,
    LimitRegister,
    StateRegister,
    SwitchRegister,
    WrittenRegister,
)
from charger_agent.drivers.ocpp.options import OcppOptions
from parking_agent.drivers.loading import CAMERAS, DRIVERS as BARRIERS, SENSORS
from tangleway.capacity.drivers import METERS, OPERATORS
from tangleway.cli.processes import settings_class
from tangleway.devices.modbus import MeasuredRegister, ModbusRegister
from tangleway.extras.community.settings import CommunitySettings
from tangleway.kiosk import KioskSettings
from tangleway.operations.sites.site_file import SiteKeys
from tangleway.records import RecordSettings
from tangleway.runtime import AgentSettings
from tests.documentation.reference.keys import Keys, Shape
from tests.documentation.reference.texts import about, page
from vehicle_agent.real import CarSettings

REGISTER_MAPS = """# Modbus register maps

All keys of a register map. To write one, start with
[the example](../charging/modbus.md#another-wallbox).
"""

MAP_FILE = "The map of a meter has only the keys from `title` to `phase_power`."

REGISTER = """Addresses count from 0, as they are sent. A type names unsigned (`u`), signed (`i`)
or floating-point (`f`) numbers, and their bits."""

ALSO = "It also takes the keys of [a register](#a-register)."

WRITTEN_VALUES = {
    "The limit": LimitRegister,
    "The switch": SwitchRegister,
    "The fallback": FallbackRegister,
    "A fixed value": FixedWrite,
}

SETTINGS = """# Settings

All keys of the TOML files: [`site.toml`](#site), and the files of programs that run alone.
`tangleway config show charger --config FILE --origin` prints the values that apply, and where each
comes from. An environment variable overrides the file: `clock.speed` is `TANGLEWAY_CLOCK_SPEED`.
A path is relative to the file that names it. Files are UTF-8, or UTF-16 with a byte-order mark.

A value *by name* is a table whose keys you choose, such as `classes = { car = "2", truck = "5" }`.
A table that several keys have is described once, under the first of them.

## Quantities

| value | as a text with a unit | as an integer |
|---|---|---|
| money | `"0.42"`, `"0.42 tokens"`, `"0.42 EUR"` | base units: 1,000,000 are one token |
| power | `"22 kW"`, `"1 MW"` | W |
| energy | `"5 kWh"` | Wh |
| time | `"90 min"`, `"1 h 30 min"` | s |

An ambiguous value, such as `"1.234"`, or `"22"` for a power, is an error. Times follow the agent's
clock, which a scenario may speed up; *real time* does not.
"""

AGENTS = {
    "Charger": "charger",
    "Car park": "parking",
    "Toll gate": "toll",
    "Vehicle": "vehicle",
    "Till": "till",
    "Feeder": "feeder",
}
"""The command of each agent, by its heading."""

DRIVERS = """# Drivers

The options of the included drivers. They stand in the table `options` beside the key `driver`.
Options for all outlets with the same driver may stand in `[drivers.NAME]`. Values are written as in
other [settings](settings.md#quantities).
"""

DEVICES = {
    "charger": ("Chargers", CHARGERS),
    "meter": ("Meters of a building", METERS),
    "grid operator": ("Grid operators", OPERATORS),
    "barrier": ("Barriers", BARRIERS),
    "sensor": ("Vehicle sensors", SENSORS),
    "camera": ("Number plate cameras", CAMERAS),
}
"""The heading and the drivers of each kind of device."""


def settings() -> str:
    """Return the page on settings files."""
    keys = Keys(
        links={RecordSettings: "#records"},
        places={
            "records": "#records",
            "kiosk": "#kiosk",
            "car_park": "#car-park",
            "options": "drivers.md",
        },
    )

    def program(title: str, shape: Shape, read_by: str, skip: tuple[str, ...] = ()) -> str:
        more = " The keys of [every agent](#every-agent) apply too." if skip else ""
        text = f"{about(shape)}\n\n`tangleway {read_by}` reads them.{more}"
        return keys.section(f"## {title}", shape, of=f" ({title.lower()})", text=text, skip=skip)

    common = AgentSettings.__struct_fields__
    return page(
        SETTINGS,
        keys.section("## Site", SiteKeys),
        "All other keys are those of [every agent](#every-agent) and of a [charger](#charger).",
        keys.section("## Every agent", AgentSettings),
        *(program(title, settings_class(verb), verb, common) for title, verb in AGENTS.items()),
        program("Real car", CarSettings, "vehicle"),
        program("Kiosk", KioskSettings, "kiosk"),
        keys.section("## Records", RecordSettings, of=" (records)"),
        program("Community", CommunitySettings, "community"),
        program("Node", settings_class("node"), "node"),
        program("Validator", settings_class("validator"), "validator"),
    )


def drivers() -> str:
    """Return the page on the options of drivers."""
    keys = Keys()
    parts = [DRIVERS]
    for device, (title, included) in DEVICES.items():
        parts.append(f"## {title}")
        names: dict[Shape, list[str]] = {}
        for name, place in included.items():
            names.setdefault(options_of(place), []).append(f"`{name}`")
        for shape, each in names.items():
            heading = f"### {device.capitalize()} {' and '.join(each)}"
            parts.append(keys.section(heading, shape, of=f" ({device} {each[0]})", text=""))
    return page(*parts)


def register_maps() -> str:
    """Return the page on the keys of a Modbus register map."""
    keys = Keys()
    common = keys.section("## A register", ModbusRegister, text=REGISTER)
    shared = [each.name for each in fields(ModbusRegister)]
    parts = [
        keys.section("## A measured value", MeasuredRegister, text=ALSO, skip=shared),
        keys.section("## A written value", WrittenRegister, text=ALSO, skip=shared),
    ]
    written = [each.name for each in fields(WrittenRegister)]
    for title, shape in WRITTEN_VALUES.items():
        text = "It also takes the keys of [a written value](#a-written-value)."
        parts.append(keys.section(f"### {title}", shape, text=text, skip=written))
    parts.append(keys.section("## A state", StateRegister, text=ALSO, skip=shared))
    return page(
        REGISTER_MAPS, keys.section("## The file", ChargerMap, text=MAP_FILE), common, *parts
    )


def options_of(place: str) -> Shape:
    """Return the class of a driver's options, which the driver's docstring names."""
    if ".ocpp." in place:
        return OcppOptions
    driver = pkgutil.resolve_name(place)
    named = re.search(r"options\s+are\s+`(\w+)`", driver.__doc__)
    assert named, f"the docstring of {place} must say: its options are `NAME`"
    return getattr(inspect.getmodule(driver), named[1])
