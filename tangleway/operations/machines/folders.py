"""Turns the folder of a new node into one folder for each of a town's machines."""

import shutil
from collections.abc import Sequence
from pathlib import Path

import msgspec
from msgspec.structs import replace

from tangleway.basics.broker_addresses import OR
from tangleway.basics.terminal_lines import remark
from tangleway.basics.whole_files import write_whole
from tangleway.node.operators import broker_place
from tangleway.node.protocol import OperatorAddress
from tangleway.node.store import parse_store
from tangleway.operations.folders.network_folder import MACHINE
from tangleway.operations.folders.site_folder import NODE_SETTINGS
from tangleway.operations.machines.database_files import POSTGRESQL, DatabaseFiles
from tangleway.operations.machines.machine import DATABASE, IMPORT, Host, TownMachine, member_name
from tangleway.operations.networks.operators import listening_at, operator_at
from tangleway.settings import SettingsError, dump, read_table
from tangleway.settings.editing import change_settings

MACHINES_MIN = 3
"""The fewest machines with a database of their own: a majority must outlive the loss of one."""

PORT_LIMIT = 65_535


def read_hosts(texts: Sequence[str], *, port: int, store: str | None) -> list[Host]:
    """Read the options `--host`, and check that their ports are free of each other."""
    hosts = [Host.parse(each, port=port) for each in texts or ["127.0.0.1"]]
    if store is not None:
        parse_store(store, schema="tangleway")
    elif 1 < len(hosts) < MACHINES_MIN:
        remark(
            f"tangleway: WARNING: only the last --host counts: name {MACHINES_MIN} machines, or add"
            " --store"
        )
        return hosts[-1:]
    for place, host in enumerate(hosts if store or len(hosts) > 1 else ()):
        others = [each.port for each in hosts[:place] if each.name.lower() == host.name.lower()]
        if host.port + POSTGRESQL > PORT_LIMIT or any(
            abs(each - host.port) <= POSTGRESQL for each in others
        ):
            raise SettingsError(
                f"{host.at()} lacks {POSTGRESQL + 1} ports of its own: name each machine once, or"
                " give it another port with --host HOST:PORT"
            )
    return hosts


def operator_on(name: str, hosts: Sequence[Host]) -> OperatorAddress:
    """Return the addresses of an operator whose node and broker run on any of some machines."""
    machines = [operator_at(name, *host) for host in hosts]
    return replace(
        machines[0],
        node=",".join(each.node for each in machines),
        broker="mqtt://" + OR.join(broker_place(each.broker) for each in machines),
    )


def check_length(operator: OperatorAddress) -> None:
    try:
        msgspec.convert(msgspec.to_builtins(operator), OperatorAddress)
    except msgspec.ValidationError:
        raise SettingsError(
            "the addresses do not fit into an invitation: use fewer or shorter names"
        ) from None


def write_machines(node: Path, hosts: Sequence[Host], *, store: str | None) -> None:
    """Replace a node's folder by those of the machines. The first one gets its ledger, if any.

    Args:
        store: The database that somebody else operates; None: the machines run their own.
    """
    database = DatabaseFiles(hosts) if store is None else None
    ledger = node / "data"
    for number, host in enumerate(hosts, 1):
        folder = node.with_name(member_name(number))
        own = operator_at("any", *host)
        shutil.copytree(node, folder, ignore=shutil.ignore_patterns(ledger.name))
        changes: dict[str, object] = {
            "store": store,
            "standby": True,
            "bind": listening_at(own.node),
            "publish": listening_at(own.node, port_offset=1),
        }
        if own.changes and "changes" in read_table(folder / NODE_SETTINGS):
            changes["changes"] = listening_at(own.changes)
        if database is not None:
            changes |= database.node_settings(number)
        change_settings(folder / NODE_SETTINGS, changes)

        places = tuple(each.at() for each in hosts)
        machine = TownMachine(number=number, hosts=places, is_converted=ledger.exists())
        write_whole(folder / MACHINE, dump(machine).encode())
        if database is not None:
            database.write(folder / DATABASE, number)
        if number > 1 and (ledger / "snapshots").exists():  # They replace pruned transactions.
            shutil.copytree(ledger / "snapshots", folder / ledger.name / "snapshots")

    if ledger.exists():
        ledger.rename(node.with_name(member_name(1)) / IMPORT)
    shutil.rmtree(node)
