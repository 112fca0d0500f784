"""Carries an existing town over to new folders, for `ledger new --from`."""

import asyncio
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from msgspec.structs import replace

from ledger_core import InputError, UnavailableError
from tangleway.cli.files.in_use import is_ledger_in_use
from tangleway.cli.files.network_folder import KNOWN_SELLERS, NAMES, TREASURY
from tangleway.cli.files.site_folder import NODE_SETTINGS, is_site_folder
from tangleway.cli.ledger.machines.changing import changing_town
from tangleway.cli.ledger.machines.machine import RETIRED, is_machine, no_node_advice
from tangleway.cli.ledger.machines.shared_files import OPEN_ALERTS
from tangleway.cli.ledger.operators import node_folder
from tangleway.cli.terminal.check_output import AuditProgress
from tangleway.node import NodeSettings, PruneSettings
from tangleway.node.audit import find_ledger
from tangleway.node.cosigning import read_changes, save_change
from tangleway.node.exports import back_up
from tangleway.node.store import noted_store
from tangleway.settings import dump, load


@contextmanager
def retiring(folder: Path) -> Iterator[NodeSettings]:
    """Yield the settings of a town's node, which stands still; afterwards it never serves again.

    Raises:
        InputError: The folder has no town.
        UnavailableError: Its only node is running, or its machines are not.
    """
    inner = node_folder(folder)
    if not (inner / NODE_SETTINGS).exists() or (inner / RETIRED).exists():
        raise InputError(f"{folder} has no node: {no_node_advice(folder)}")
    if is_site_folder(inner):
        raise InputError(f"{folder} is a site's own ledger: make a new network, and let it join")
    settings = load(inner / NODE_SETTINGS, NodeSettings)
    data = find_ledger(Path(settings.data))
    is_shared = is_machine(inner) and noted_store(data) is not None
    with ExitStack() as stack:
        if is_shared:
            stack.enter_context(changing_town(inner, pauses_ledger=True))
        elif is_ledger_in_use(data):
            raise UnavailableError(f"{settings.network} is running: stop it first")
        yield settings
        # Two nodes with one key and separate ledgers would split the validators.
        (inner / RETIRED).touch()
        if not is_shared:
            (inner / NODE_SETTINGS).rename(inner / f"{NODE_SETTINGS}.{RETIRED}")


def copy_town(old: Path, settings: NodeSettings, node: Path) -> None:
    """Add a town's ledger, memory and limits to the folder of its new node."""
    inner = node_folder(old)
    asyncio.run(back_up(Path(settings.data), node / "data", progress=AuditProgress("copied")))
    for note in read_changes(inner):
        save_change(node, note)
        save_change(node.parent, note)
    for source in (inner, old):
        for name, target in (
            *((each, node) for each in (KNOWN_SELLERS, OPEN_ALERTS)),
            *((each, node.parent) for each in (TREASURY, NAMES)),
        ):
            if (source / name).exists():
                shutil.copy(source / name, target)

    new = load(node / NODE_SETTINGS, NodeSettings, environment={})
    kept = replace(
        settings,
        key_file=Path(new.key_file).name,
        genesis_file=Path(new.genesis_file).name,
        policy_file=new.policy_file and Path(new.policy_file).name,
        data=Path(new.data).name,
        bind=new.bind,
        publish=new.publish,
        changes=new.changes,
        store=None,
        standby=False,
        prune=PruneSettings(),
    )
    (node / NODE_SETTINGS).write_text(dump(kept), "utf-8")
