"""How sellers join a network with its invitation."""

import json
import socket
from pathlib import Path
from urllib.parse import urlsplit

import msgspec

from ledger_core import Currency, InputError, KeyPair
from tangleway.basics.locations import Location
from tangleway.cli.addresses import check_broker_address
from tangleway.cli.ledger.new import create_folder_atomically
from tangleway.cli.ledger.operators import check_name
from tangleway.cli.lines import remark
from tangleway.cli.network_folder import POLICY
from tangleway.node import write_policy
from tangleway.node.operators import INVITATION, Invitation
from tangleway.settings import read_table, write_key
from tangleway.settings.editing import change_settings


def read_invitation(path: Path) -> Invitation:
    """Read the value of `--join`: an invitation, or the folder with it."""
    file = path / INVITATION if path.is_dir() else path
    if "operators" not in read_table(file):
        raise InputError(f"{file} is no invitation: ask the network's operator for {INVITATION}")
    invitation = Invitation.read(file)
    check_broker_address(invitation.operators[0].broker, given=str(file))
    return invitation


def refuse_other_network(folder: Path, invitation: Invitation) -> None:
    earlier = Invitation.in_folder(folder)
    if earlier is not None and earlier.genesis != invitation.genesis:
        raise InputError(
            f"{folder} has joined another ledger: choose another name, or move it away"
        )


def own_host(invitation: Invitation) -> str:
    """Return the address of this machine on its route to the network's node. Nothing is sent."""
    node = urlsplit(invitation.operators[0].node.partition(",")[0])
    family = socket.AF_INET6 if "[" in node.netloc else socket.AF_INET
    try:
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            probe.connect((node.hostname, node.port))
            host: str = probe.getsockname()[0]
    except (OSError, ValueError, TypeError) as error:
        raise InputError(
            f"this machine has no route to the node at {node.netloc}: connect it, then join"
        ) from error
    return f"[{host}]" if ":" in host else host


def read_location(text: str) -> list[float]:
    """Read the value of `--location`."""
    try:
        location = msgspec.convert([float(each) for each in text.split(",")], Location)
    except (ValueError, msgspec.ValidationError) as error:
        raise InputError("--location needs latitude and longitude, like 48.1371,11.5754") from error
    return list(location)


def listen_line(invitation: Invitation) -> str:
    return f'listen = "tcp://{own_host(invitation)}:*"  # where cars reach this machine\n'


def network_tables(invitation: Invitation) -> str:
    """Return the tables of a seller's settings that name its network."""
    first = invitation.operators[0]
    currency = f'currency = "{invitation.currency}"\n' if invitation.currency else ""
    return (
        "# From the network's invitation. If another operator takes over, nothing changes here.\n"
        f"[ledger]\nendpoint = {json.dumps(first.node)}\n"
        f'node_key = "{invitation.trusted.log.public_key.hex()}"\n'
        f'policy_file = "{POLICY}"\n{currency}\n[broker]\nurl = {json.dumps(first.broker)}\n'
    )


def write_membership(folder: Path, invitation: Invitation) -> None:
    """Write the files that `network_tables` need beside a seller's settings."""
    write_policy(folder / POLICY, invitation.trusted)
    invitation.save(folder)


def join_as_toll_gate(name: str, file: Path, *, price: str | None, location: str | None) -> Path:
    """Return a toll gate's settings in the folder of its name, with this price and location."""
    check_name(name)
    invitation, config = read_invitation(file), Path(name, "toll.toml")
    refuse_other_network(config.parent, invitation)
    given: dict[str, object] = {"location": read_location(location)} if location else {}
    if price is not None:
        if not Currency(invitation.currency).parse(price):
            raise InputError("a toll must be more than 0: give a --price like 0.25")
        given["pricing.classes.car"] = price

    if config.exists():
        change_settings(config, given)
        return config
    if price is None:
        raise InputError("a new toll gate needs its price: add --price, like 0.25")
    head = [f'name = "{name}"', f'network = "{invitation.network}"', 'key_file = "toll.key"']
    lines = [f"{key} = {json.dumps(value)}" for key, value in given.items()]
    text = "\n".join([*head, *lines, listen_line(invitation), network_tables(invitation)])
    with create_folder_atomically(config.parent, option="--name") as draft:
        write_key(draft / "toll.key", KeyPair.generate())
        write_membership(draft, invitation)
        (draft / config.name).write_text(text, "utf-8")
    remark(f"{config} has all settings of the gate; its key and its sales are beside it")
    return config
