"""How a town gets new folders after `restore`, or when a validator has a longer ledger."""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import count
from pathlib import Path

from tangleway.basics.commands import command_line
from tangleway.node.operators import INVITATION, Invitation
from tangleway.node.store import has_ledger, noted_store
from tangleway.operations.folders.site_folder import NODE_SETTINGS
from tangleway.operations.machines.database_files import DATA
from tangleway.operations.machines.machine import DATABASE, TownMachine, is_machine
from tangleway.operations.networks.operators import node_folder
from tangleway.settings import SettingsError, read_table


def has_database(folder: Path) -> bool:
    """Return whether a folder is a machine's, and has its copy of the town's database."""
    return is_machine(folder) and (folder / DATABASE / DATA / "PG_VERSION").exists()


def is_restored(data: Path) -> bool:
    """Return whether a data directory is a machine's, and has a ledger in files."""
    return is_machine(data.parent) and has_ledger(data) and noted_store(data) is None


def validators_beside(folder: Path) -> dict[str, Path]:
    """Return the folders of a town's validators in and beside its own, by the validators' names."""
    network = read_table(node_folder(folder) / NODE_SETTINGS)["network"]
    found = dict[str, Path]()
    for place in (folder.resolve().parent, folder.resolve()):
        for file in sorted(place.glob("*/validator.toml")):
            with suppress(SettingsError, OSError):  # It may be another user's.
                table = read_table(file)
                if has_ledger(file.with_name("data")) and table.get("network") == network:
                    found[str(table.get("name"))] = file.parent
    return found


def rebuilding_command(folder: Path, *, newer: Iterable[Path] = ()) -> str:
    """Return the command that makes new folders from a town's, and from the validators beside it.

    Args:
        newer: The folders of further validators.
    """
    inner = node_folder(folder)
    invitation = Invitation.read(inner / INVITATION)
    place = folder.resolve().parent
    names = (f"{invitation.network}-restored{f'-{n}' if n > 1 else ''}" for n in count(1))
    words: list[object] = ["ledger", "new", invitation.network, "--from", folder]
    words += ["--folder", next(place / name for name in names if not (place / name).exists())]

    machine = TownMachine.in_folder(inner)
    for host in machine.hosts if machine else [invitation.operators[0].node.partition("://")[2]]:
        words += ["--host", host]
    for each in dict.fromkeys([*validators_beside(folder).values(), *newer]):
        words += ["--newer", each]
    has_store = machine is not None and not (inner / DATABASE).exists()
    return command_line(*words, *(("--store", "URL") if has_store else ()))


def rebuilding_steps(folder: Path) -> Iterator[str]:
    """Yield what the operator does after a machine's ledger was restored."""
    if not (folder / DATABASE).exists():
        yield (
            f"if the town's database has survived, delete {folder / 'data'}, and run:"
            f" {command_line('ledger', 'run', folder)}"
        )
        yield "otherwise, name a new and empty database as URL below"
    yield "the town needs new folders: first stop ledger run on all its machines"
    yield "copy the folder of each surviving validator here, and add it as --newer FOLDER"
    yield "if the town moves to other machines, name those with --host"
    yield f"make the new folders: {rebuilding_command(folder)}"
