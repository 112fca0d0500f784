"""Gives packages the modules and names that they had in earlier releases.

Old names that a package's stub can list are there instead. Every command imports this module, so it
loads nothing in advance.
"""

import sys
from collections.abc import Callable, Mapping, Sequence
from importlib import import_module

from tangleway.basics.old_names.renamed_classes import keep_renamed_classes

FOLDERS = {
    "charger_agent": "old_names",
    "parking_agent": "old_names/modules",
    "scenarios": "old_names/modules",
    "tangleway": "old_names/tangleway_modules",
    "tangleway.extras": "old_names",
    "tangleway.extras.channels": "old_names/modules",
    "tangleway.records": "old_names",
    "tangleway.runtime.sessions": "old_names/modules",
    "vehicle_agent": "old_names",
}
"""The folder with a package's old modules. `import package.module` needs it on the package's path;
an attribute is not enough."""

OLD_MODULES = {
    "charger_agent": ("power_sharing", "trade"),
    "parking_agent": ("trade",),
    "tangleway.extras.channels": ("trade",),
    "tangleway.runtime.sessions": ("trade",),
    "vehicle_agent": ("agent",),
}
"""The old modules that a package exports as attributes."""

MOVED_NAMES = {
    "tangleway.extras.grid": {
        **dict.fromkeys(("QUARTER_S", "QUARTERS_A_DAY", "QuarterClock"), "tangleway.capacity"),
        **dict.fromkeys(("Quarter", "plan_charging"), "vehicle_agent"),
    },
    "tangleway.runtime": dict.fromkeys(
        ("DeviceLink", "DeviceMessage", "Message", "document_of", "value_at"), "tangleway.devices"
    ),
    "tangleway.runtime.links": {"Hear": "tangleway.runtime"},
    "tangleway.runtime.sessions": {"Deal": "tangleway.runtime"},
    "vehicle_agent": dict.fromkeys(("TripAccounts", "trip_purse"), "tangleway.buying"),
}
"""The names that have left a package, each with the package that has it now."""

STILL_EXPORTED = {
    "tangleway": (
        "agent_programs",
        "lazy_package",
        "plain_structlog",
        "process_options",
        "text_table",
        "whole_files",
    ),
    "tangleway.extras.grid": tuple(MOVED_NAMES["tangleway.extras.grid"]),
}
"""Further names that stay in a package's `__all__`."""

SORTED_INTO_FOLDERS = ("parking_agent", "vehicle_agent")
"""The packages that list the former places of their modules in `old_names.moved_modules`."""


def keep_old_names(package: str) -> None:
    """Add a package's old names to it. This is the last statement of its `__init__`."""
    members = vars(sys.modules[package])
    old = OLD_MODULES.get(package, ())
    moved = MOVED_NAMES.get(package, {})
    members["__all__"] += [*old, *STILL_EXPORTED.get(package, ())]
    if old or moved:
        members["__getattr__"] = with_moved_names(
            package, members["__getattr__"], moved=moved, old=old
        )
    if package in FOLDERS:
        path = members["__path__"]
        path.append(f"{path[0]}/{FOLDERS[package]}")
    if package in SORTED_INTO_FOLDERS:
        from tangleway.basics.old_names.moved_packages import redirect_modules

        redirect_modules(import_module(f"{package}.old_names.moved_modules").MOVED_MODULES)
    if package == "tangleway":  # The agents and scenarios import it before any of their modules.
        keep_renamed_classes()


def with_moved_names(
    package: str, find: Callable[[str], object], *, moved: Mapping[str, str], old: Sequence[str]
) -> Callable[[str], object]:
    """Return a package's `__getattr__` that also finds its moved names and its old modules."""

    def load(name: str) -> object:
        if name in old:
            return import_module(f"{package}.{name}")
        if name in moved:
            return getattr(import_module(moved[name]), name)
        return find(name)

    return load
