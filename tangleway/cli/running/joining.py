"""How sellers join a network with its invitation."""

import json
from pathlib import Path
from urllib.parse import urlsplit

import msgspec

from ledger_core import InputError, KeyPair
from tangleway.basics.locations import Location
from tangleway.cli.arguments.addresses import check_broker_address
from tangleway.cli.files.network_folder import POLICY
from tangleway.cli.ledger.new import create_folder_atomically
from tangleway.cli.terminal.lines import remark
from tangleway.node import write_policy
from tangleway.node.operators import INVITATION, Invitation
from tangleway.runtime import is_loopback
from tangleway.runtime.links import host_towards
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
    node = invitation.operators[0].node
    if (host := host_towards(node)) is None:
        raise InputError(f"this machine has no route to the node at {node}: connect it, then join")
    return host


def read_location(text: str) -> list[float]:
    """Read the value of `--location`."""
    try:
        location = msgspec.convert([float(each) for each in text.split(",")], Location)
    except (ValueError, msgspec.ValidationError) as error:
        raise InputError("--location needs latitude and longitude, like 48.1371,11.5754") from error
    return list(location)


def listen_line(invitation: Invitation) -> str:
    """Return the setting with which a seller finds its own address, at each start and later."""
    node = invitation.operators[0].node.partition(",")[0]
    if is_loopback(urlsplit(node).hostname):
        return 'listen = "tcp://127.0.0.1:*"  # the network is only on this machine\n'
    everywhere = "[::]" if "[" in node else "0.0.0.0"  # noqa: S104 (cars must reach it)
    return f'listen = "tcp://{everywhere}:*"  # cars get the address that this machine has now\n'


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


def join_again(config: Path, invitation: Invitation) -> None:
    """Give a member the broker and the operators of a later invitation.

    Its node and policy stay, because it follows takeovers from there.
    """
    change_settings(config, {"broker.url": invitation.operators[0].broker})
    save_invitation(config.parent, invitation)


def save_invitation(folder: Path, invitation: Invitation) -> None:
    try:
        if Invitation.in_folder(folder) != invitation:
            invitation.save(folder)
    except OSError as error:
        raise InputError(f"cannot write {folder}: {error.strerror}") from error


def create_member(config: Path, text: str, invitation: Invitation) -> None:
    """Create a seller's folder with its settings, and the key file of the same name."""
    with create_folder_atomically(config.parent, option="--name") as draft:
        write_key(draft / f"{config.stem}.key", KeyPair.generate())
        write_membership(draft, invitation)
        (draft / config.name).write_text(text, "utf-8")
    remark(f"{config} has all its settings; its key and its sales are beside it")
