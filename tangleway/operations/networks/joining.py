"""How sellers join a network with its invitation."""

import json
from pathlib import Path
from urllib.parse import urlsplit

import msgspec

from ledger_core import InputError, KeyPair
from tangleway.basics.locations import Location
from tangleway.basics.terminal_lines import remark
from tangleway.node import write_policy
from tangleway.node.operators import INVITATION, Invitation, SavedNetwork, joined_operators
from tangleway.operations.folders.network_folder import POLICY
from tangleway.operations.networks.addresses import check_broker_address
from tangleway.operations.networks.new import create_folder_atomically
from tangleway.runtime import is_loopback
from tangleway.runtime.links import host_towards
from tangleway.settings import read_table, write_key
from tangleway.settings.editing import changed_text, read_text, replace_text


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
    """Give a seller the addresses and the broker's password of a later invitation.

    Its node's key and its policy stay, because it follows takeovers from there.
    """
    changes: dict[str, object] = {"broker.url": invitation.operators[0].broker}
    changes |= moved_node(config, invitation, table="ledger", data=config.parent)
    before = read_text(config)
    text = before
    if earlier := Invitation.in_folder(config.parent):  # Unless the owner has changed that line.
        text = text.replace(listen_line(earlier), listen_line(invitation))
    text = changed_text(text, changes, name=config)
    if text != before:
        replace_text(config, text)
    save_invitation(config.parent, invitation)


def moved_node(
    config: Path, invitation: Invitation, *, table: str, data: Path
) -> dict[str, object]:
    """Return the changes of a member's settings if an invitation has a new address for its node.

    Services repeat `--join` at each start, so an address that the owner has set stays until the
    network's changes.

    Args:
        table: The table of the settings that names the node.
        data: The folder in which the member saves what it learns about its network.
    """
    own = read_table(config).get(table)
    endpoint = invitation.operators[0].node
    if not isinstance(own, dict) or own.get("endpoint") == endpoint:
        return {}
    if str(own.get("node_key")).lower() != invitation.trusted.log.public_key.hex():
        return {}
    # The invitation in the folder may be newer than the settings.
    reached = {each.node for each in SavedNetwork.read(data).operators}
    is_left_behind = own.get("endpoint") in reached and endpoint not in reached
    if not (is_left_behind or _has_new_address(config.parent, invitation)):
        remark(f"{config} keeps its own {table}.endpoint; the invitation has {endpoint}")
        return {}
    remark(f"{config} now names the node at {endpoint}")
    return {f"{table}.endpoint": endpoint, f"{table}.publish": None}


def _has_new_address(folder: Path, invitation: Invitation) -> bool:
    earlier = Invitation.in_folder(folder)
    return earlier is None or earlier.operators[0].node != invitation.operators[0].node


def save_invitation(folder: Path, invitation: Invitation) -> None:
    try:
        # After a takeover, a device has its node's addresses from here, not from its settings.
        saved = SavedNetwork.read(folder)
        is_present_node = saved.node_key == invitation.trusted.log.public_key.hex()
        if is_present_node and _has_new_address(folder, invitation):
            operators = joined_operators(invitation.public_operators, saved.operators)
            msgspec.structs.replace(saved, ordering=operators[0], operators=operators).save(folder)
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
