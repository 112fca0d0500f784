"""The table that connects the core with its *add-ons*: the extras, the kiosk and the lab.

Add-ons import the core, but the core imports none of them. Where a command, a setting or a story
asks for an add-on, the core loads the module that this table names.
"""

from collections.abc import Mapping
from importlib import import_module
from types import ModuleType

ADD_ONS: Mapping[str, Mapping[str, str]] = {
    "till": {
        "program": "tangleway.extras.till.__main__",
    },
    "channels": {},
    "grid": {
        "program": "tangleway.extras.grid.__main__",
    },
    "community": {},
    "replay": {},
    "kiosk": {},
    "lab": {},
}
"""For each add-on, the modules of its parts."""


def load_add_on(name: str, part: str) -> ModuleType:
    """Import one part of an add-on."""
    return import_module(ADD_ONS[name][part])
