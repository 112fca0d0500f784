"""A machine's place in its town, as the file `machine.toml` in its folder has it."""

from pathlib import Path
from typing import Annotated, NamedTuple

import msgspec

from tangleway.node import NodeSettings
from tangleway.node.store import StoreAddress, parse_store
from tangleway.operations.folders.network_folder import MACHINE
from tangleway.operations.folders.site_folder import NODE_SETTINGS
from tangleway.settings import SettingsError, load

DATABASE = "database"
"""The folder with the settings and data of etcd and Patroni; missing with `--store`."""

IMPORT = "import"
"""The first machine's folder with the ledger of a converted town, until the database has it."""

# Files that show that the database has that ledger, and that the town has moved elsewhere.
IMPORTED = "imported"
RETIRED = "retired"


class Host(NamedTuple):
    """A machine's name or address, and the port of its node."""

    name: str
    port: int

    @classmethod
    def parse(cls, text: str, *, port: int) -> "Host":
        """Read `HOST` or `HOST:PORT`."""
        name, colon, own_port = text.rpartition(":")
        has_port = colon and own_port.isdecimal() and (":" not in name or name.endswith("]"))
        return cls(name, int(own_port)) if has_port else cls(text, port)

    def at(self, port_offset: int = 0) -> str:
        """Return the address of one of its ports."""
        return f"{self.name}:{self.port + port_offset}"


class TownMachine(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One of a town's machines."""

    number: Annotated[int, msgspec.Meta(ge=1)]
    """Its position in `hosts`, counted from 1."""
    hosts: tuple[str, ...]
    """The nodes of all machines, as `HOST:PORT`."""
    is_converted: bool = False
    """Whether the town's ledger comes from other machines, so that no node may start a new one."""

    def __post_init__(self) -> None:
        if self.number > len(self.hosts):
            raise ValueError("number must be a position in hosts")

    @classmethod
    def in_folder(cls, folder: Path) -> "TownMachine | None":
        """Return the machine of a folder; None for any other folder."""
        return load(folder / MACHINE, cls, environment={}) if is_machine(folder) else None

    @property
    def numbers(self) -> range:
        return range(1, len(self.hosts) + 1)

    @property
    def places(self) -> list[Host]:
        return [Host.parse(each, port=0) for each in self.hosts]

    def name_of(self, number: int) -> str:
        """Return a machine's name for people."""
        return f"machine {number} ({self.hosts[number - 1].rpartition(':')[0]})"


def member_name(number: int) -> str:
    """Return the name of a machine's folder, and of its members of etcd and Patroni."""
    return f"machine-{number}"


def is_machine(folder: Path) -> bool:
    return (folder / MACHINE).exists()


def no_node_advice(folder: Path) -> str:
    """Return what to do about a folder without a node."""
    if is_machine(folder / member_name(1)):
        return "run this on one of its machines, with that machine's folder"
    return "name the folder that tangleway ledger new made"


def store_of(folder: Path) -> StoreAddress:
    """Return the database of a machine's folder."""
    settings = load(folder / NODE_SETTINGS, NodeSettings, environment={})
    if settings.store_url is None or not settings.standby:
        raise SettingsError(
            f"{folder / NODE_SETTINGS} lacks store or standby: put back what ledger new wrote"
        )
    return parse_store(settings.store_url, schema=settings.network)
