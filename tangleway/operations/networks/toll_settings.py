"""Writes the settings of a toll gate or gantry that joins a network."""

import json
import tomllib
from dataclasses import dataclass
from pathlib import Path

from ledger_core import Currency, InputError, format_amount
from ledger_core.units import US_PER_DAY, US_PER_S
from parking_agent import TollSettings
from tangleway.node.operators import Invitation
from tangleway.operations.networks.joining import (
    create_member,
    join_again,
    listen_line,
    network_tables,
    read_invitation,
    read_location,
    refuse_other_network,
)
from tangleway.operations.networks.operators import check_name
from tangleway.settings import from_table
from tangleway.settings.editing import changed_text, read_text, replace_text

ACCOUNTS_MIN = 5
"""With `--offline`, so many accounts can owe their most before the gate's own limit is reached."""


@dataclass(frozen=True, kw_only=True)
class TollOptions:
    """The options of `tangleway toll` that are written into the settings."""

    price: str | None = None
    location: str | None = None
    heading: float | None = None
    is_gantry: bool = False
    offline: str | None = None


def join_as_toll_gate(name: str, file: Path, options: TollOptions) -> Path:
    """Return a toll gate's settings in the folder of its name, changed by the options."""
    check_name(name)
    invitation = read_invitation(file)
    config = Path(name, "toll.toml")
    refuse_other_network(config.parent, invitation)
    currency = Currency(invitation.currency)
    if options.price is not None and not currency.parse(options.price):
        raise InputError("a toll must be more than 0: give a --price like 0.25")

    if config.exists():
        text = read_text(config)
        if (changed := _with_options(text, options, config=config, currency=currency)) != text:
            replace_text(config, changed)
        join_again(config, invitation)
        return config

    text = _new_text(name, invitation, options)
    text = _with_options(text, options, config=config, currency=currency)
    create_member(config, text, invitation)
    return config


def _new_text(name: str, invitation: Invitation, options: TollOptions) -> str:
    if options.price is None:
        raise InputError("a new toll gate needs its price: add --price, like 0.25")
    head = [f'name = "{name}"', f'network = "{invitation.network}"', 'key_file = "toll.key"']
    head.append(f"pricing.classes.car = {json.dumps(options.price)}")
    # Keys that are added later would stand below the comment on the network's tables.
    head += (
        [f"location = {json.dumps(read_location(options.location))}"] if options.location else []
    )
    head += ["gantry = false"] if options.is_gantry else []  # until its place is checked
    return "\n".join([*head, listen_line(invitation), network_tables(invitation)])


def _with_options(text: str, options: TollOptions, *, config: Path, currency: Currency) -> str:
    """Return a file's text with the options, after checking that the gate can start with it."""

    def settings_in(text: str) -> TollSettings:
        return from_table(tomllib.loads(text), TollSettings, path=config)

    given = {
        "pricing.classes.car": options.price,
        "location": read_location(options.location) if options.location else None,
        "gate.heading": options.heading,
    }
    text = changed_text(text, {k: v for k, v in given.items() if v is not None}, name=config)
    settings = settings_in(text)

    changes: dict[str, object] = {}
    if options.is_gantry:
        if settings.gate.heading is None or not (settings.gate.location or settings.location):
            raise InputError(
                "a gantry needs its place and the cars' direction: add --location and --heading,"
                " like --location 48.14,11.59 --heading 90"
            )
        changes["gantry"] = True
    if options.offline is not None:
        changes |= _offline_keys(currency.parse(options.offline), settings)
    text = changed_text(text, changes, name=config)
    settings_in(text)
    return text


def _offline_keys(total: int, settings: TollSettings) -> dict[str, object]:
    if not total:
        return {"offline": None}
    tolls = settings.pricing.classes.values()
    if total < min(tolls, default=0):
        raise InputError("--offline is less than one toll: name what all cars may owe, like 50")

    return {
        "offline.max_total": format_amount(total),
        "offline.max_account": format_amount(min(total, max([total // ACCOUNTS_MIN, *tolls]))),
        "offline.known_only": True,
        "offline.within_s": US_PER_DAY // US_PER_S,
    }
