"""How sellers join a network with its invitation."""

import json
import socket
from pathlib import Path
from urllib.parse import urlsplit

import msgspec

from ledger_core import InputError
from tangleway.basics.locations import Location
from tangleway.cli.addresses import check_broker_address
from tangleway.cli.network_folder import POLICY
from tangleway.node import write_policy
from tangleway.node.operators import INVITATION, Invitation
from tangleway.settings import read_table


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
