"""Writes the settings of a car park that joins a network."""

import json
import tomllib
from pathlib import Path

import tomlkit

from ledger_core import Currency, InputError
from parking_agent import ParkingSettings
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

NEW_FILE = """\
name = "{name}"
network = "{network}"
key_file = "parking.key"
bays = {bays}
pricing.published = true
pricing.tariff.elements = [{{ kind = "time", price = {price}, whole_stay = true }}]  # of an hour
"""


def join_as_car_park(
    name: str, file: Path, *, price: str | None, bays: int | None, location: str | None
) -> Path:
    """Return a car park's settings in the folder of its name, changed by the options."""
    check_name(name)
    invitation = read_invitation(file)
    config = Path(name, "parking.toml")
    refuse_other_network(config.parent, invitation)
    if price is not None and not Currency(invitation.currency).parse(price):
        raise InputError("an hour must cost more than 0: give a --price like 2")

    is_new = not config.exists()
    before = _new_text(name, invitation, price=price, bays=bays) if is_new else read_text(config)
    given = {"bays": bays, "location": read_location(location) if location else None}
    text = changed_text(before, {key: each for key, each in given.items() if each}, name=config)
    text = text if price is None else _with_price(text, price, config=config)
    from_table(tomllib.loads(text), ParkingSettings, path=config)  # It must be able to start.

    if is_new:
        create_member(config, text, invitation)
    else:
        if text != before:
            replace_text(config, text)
        join_again(config, invitation)
    return config


def _new_text(name: str, invitation: Invitation, *, price: str | None, bays: int | None) -> str:
    if price is None or bays is None:
        raise InputError(
            "a new car park needs an hour's price and its size: add --price 2 --bays 40"
        )
    head = NEW_FILE.format(
        name=name, network=invitation.network, bays=bays, price=json.dumps(price)
    )
    return f"{head}{listen_line(invitation)}\n{network_tables(invitation)}"


def _with_price(text: str, price: str, *, config: Path) -> str:
    """Return a file's text with the price of an hour, if its tariff has no other price."""
    document = tomlkit.parse(text)
    match document:
        case {"pricing": {"tariff": {"elements": [dict() as only]}}} if only.get("kind") == "time":
            only["price"] = price
            return document.as_string()
    raise InputError(f"{config} has a tariff of its own: change it there, and leave out --price")
