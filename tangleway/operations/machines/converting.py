"""Carries an existing town over to new folders, for `ledger new --from`."""

import asyncio
import shutil
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

from msgspec.structs import replace

from ledger_core import DamagedError, InputError, UnavailableError
from tangleway.basics.private_files import write_private
from tangleway.basics.terminal_lines import remark, say
from tangleway.basics.whole_files import write_whole
from tangleway.node import NodeSettings, PruneSettings
from tangleway.node.audit import find_ledger, open_log
from tangleway.node.cosigning import read_changes, save_change
from tangleway.node.exports import back_up
from tangleway.node.store import Etcd, LedgerHead, claim_head, noted_store
from tangleway.operations.audit_progress import AuditProgress
from tangleway.operations.folders.in_use import is_ledger_in_use
from tangleway.operations.folders.network_folder import KNOWN_SELLERS, NAMES, TREASURY
from tangleway.operations.folders.site_folder import NODE_SETTINGS, is_site_folder
from tangleway.operations.machines.changing import changing_town
from tangleway.operations.machines.machine import RETIRED, is_machine, no_node_advice
from tangleway.operations.machines.restoring import is_restored
from tangleway.operations.machines.shared_files import OPEN_ALERTS
from tangleway.operations.networks.ledger_copies import extend_ledger, valid_copies
from tangleway.operations.networks.operators import node_folder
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
        write_whole(inner / RETIRED, b"")
        if not is_shared:
            (inner / NODE_SETTINGS).rename(inner / f"{NODE_SETTINGS}.{RETIRED}")


def copy_town(old: Path, settings: NodeSettings, node: Path, *, newer: Sequence[Path] = ()) -> None:
    """Add a town's ledger, memory and limits to the folder of its new node.

    Args:
        newer: Data directories with other copies of the ledger, which may be longer.
    """
    inner = node_folder(old)
    data = Path(settings.data)
    ledger = node / "data"
    if newer or is_restored(data):
        _copy_longest([data, *newer], ledger, trusted=inner)
    else:
        asyncio.run(back_up(data, ledger, progress=AuditProgress("copied")))
    if settings.etcd is not None and not is_restored(data):  # A loss would become permanent.
        with closing(Etcd(settings.etcd)) as etcd, closing(open_log(ledger)) as log:
            if newer:  # The old database would lack that head, and raise alerts.
                LedgerHead.read(etcd).check(log, place="The longest copy")
            else:
                claim_head(etcd, log, place="The town's database")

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
        etcd=None,
        prune=PruneSettings(),
    )
    write_private(node / NODE_SETTINGS, dump(kept).encode())


def _copy_longest(copies: Sequence[Path], ledger: Path, *, trusted: Path) -> None:
    """Verify some copies of a ledger, and write the longest one that is valid."""
    sizes = valid_copies(copies, trusted=trusted)
    if not sizes:
        raise DamagedError("no copy of the ledger is valid: use another backup or validator")
    extend_ledger(ledger, list(sizes))
    longest = list(sizes)[-1]
    say(f"the ledger has {sizes[longest]} transactions, from {longest}")
    remark(
        "tangleway: WARNING: later payments may be missing, unless a validator that you named had"
        " all of them"
    )
