"""The table that connects the core with its *add-ons*: the extras and the kiosk.

Add-ons import the core, but the core imports none of them. Where a command, a setting or a story
asks for an add-on, the core loads the module that this table names.
"""

from collections.abc import Mapping
from importlib import import_module
from types import ModuleType

ADD_ONS: Mapping[str, Mapping[str, str]] = {
    "till": {
        "commands": "tangleway.extras.till.commands",
        "vehicle": "tangleway.extras.till.purse",
        "program": "tangleway.extras.till.__main__",
    },
    "channels": {
        "commands": "tangleway.extras.channels.commands",
        "charger": "tangleway.extras.channels.operator_record",
        "vehicle": "tangleway.extras.channels.bay_data",
    },
    "grid": {
        "charger": "tangleway.extras.grid.booking",
        "program": "tangleway.extras.grid.__main__",
    },
    "community": {
        "commands": "tangleway.extras.community.commands",
        "charger": "tangleway.extras.community.sun",
    },
    "replay": {
        "commands": "tangleway.extras.replay.commands",
    },
    "kiosk": {
        "members": "tangleway.kiosk.members.charge_table",
    },
}
"""For each add-on, the modules of its parts:

- `commands` has the `verbs` that it adds to the command `tangleway`;
- `program` runs its own agent, and has the agent's `KIND`;
- `charger` has `join_site`, which returns a task that runs beside a site's sales;
- `vehicle` has what a car uses on its trips;
- `story` has its actors and checks for stories;
- `members` finds the member behind a sale, for exports.
"""


def load_add_on(name: str, part: str) -> ModuleType:
    """Import one part of an add-on."""
    return import_module(ADD_ONS[name][part])
