"""Recognises which program a settings file belongs to, and finds such files in a folder."""

from collections.abc import Collection, Mapping
from contextlib import suppress
from pathlib import Path

from ledger_core import InputError
from tangleway.settings import read_table

CAR_KEYS = frozenset({"plate", "outlets", "to_percent", "ready_by", "capacity_wh", "purse"})
KIOSK_KEYS = frozenset(
    {"address", "listen", "data", "up_to", "records", "members", "name", "stripe_key_file"}
    | {"network_ledger", "logo", "colour", "language"}
)
"""Keys that tell a car from a kiosk: both have a card and a list of sellers."""

AGENT_KEYS = {
    "vehicle": {"itinerary", "battery", "wish", "place"},
    "charger": {"outlets"},
    "parking": {"bays"},
    "feeder": {"sites"},
    "toll": {"pricing", "gate", "gantry"},
    "till": {"value", "pack"},
}
"""Typical keys of each agent. The first row that fits counts."""


def kind_of(file: Path) -> str:
    """Return the command that runs a file, `agent` or `card` for others, or an empty text.

    Raises:
        SettingsError: The file cannot be read.
    """
    table = read_table(file)
    keys = table.keys()
    if "card" in keys:
        return "kiosk" if _is_kiosk(table, file.parent) else "vehicle"
    if {"key", "node"} <= keys:
        return "card"
    if {"genesis_file", "data"} <= keys:
        return "validator" if "node" in keys else "node"
    if {"name", "network", "ledger"} <= keys:
        return next((kind for kind, typical in AGENT_KEYS.items() if typical & keys), "agent")
    return "charger" if "outlets" in keys else ""


def _is_kiosk(table: Mapping[str, object], folder: Path) -> bool:
    """A kiosk's file may lack its address, which can come from the environment."""
    if isinstance(table.get("data"), dict) or not CAR_KEYS.isdisjoint(table):
        return False
    return not KIOSK_KEYS.isdisjoint(table) or (
        table.keys() == {"card", "sellers"} and (folder / "kiosk-data").is_dir()
    )


def settings_in(folder: Path, kinds: Collection[str]) -> list[Path]:
    """Return a folder's settings files of some kinds."""
    found = []
    for file in sorted(folder.glob("[!.]*.toml")):
        kind = file.stem  # If `toll.toml` is damaged, its command should say why.
        with suppress(InputError):
            kind = kind_of(file)
        found += [file] if kind in kinds else []
    return found


def single_settings_in(folder: Path, kinds: Collection[str]) -> Path | None:
    """Return a folder's only settings file of some kinds; None if it has none.

    Raises:
        InputError: It has several.
    """
    if len(files := settings_in(folder, kinds)) > 1:
        raise InputError(
            f"{folder} has several settings files: name {' or '.join(map(str, files))}"
        )
    return files[0] if files else None
