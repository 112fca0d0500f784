"""Keeps a machine's node running, serving or on standby, with the town's latest files."""

import asyncio
import shutil
import time
from collections.abc import Callable
from contextlib import AsyncExitStack, closing
from dataclasses import replace
from pathlib import Path

from ledger_core import Currency, InputError, TanglewayError
from tangleway.basics.whole_files import write_whole
from tangleway.node import NodeSettings
from tangleway.node.audit import open_log
from tangleway.node.exports import restore
from tangleway.node.operators import INVITATION, Invitation
from tangleway.node.store import SILENT_S, Etcd, claim_head, serving_name
from tangleway.operations.folders.network_currency import add_currency
from tangleway.operations.folders.site_folder import NODE_SETTINGS
from tangleway.operations.machines.machine import IMPORT, IMPORTED, RETIRED, TownMachine
from tangleway.operations.machines.presence import TownView
from tangleway.operations.processes.part_runner import PartRunner, emit, warn
from tangleway.operations.sites.local_ledger import node_part
from tangleway.runtime import run_until_first_done
from tangleway.settings import load, read_key
from tangleway.supervision.errors import ProcessFailedError
from tangleway.supervision.events import NodeTookOver, ProcessDied, ProcessEvent, ProcessReady
from tangleway.supervision.keeper import HOPELESS_EXIT_CODES

POLL_INTERVAL_S = 0.2

RETRY_S = 5.0
"""Pause after a failed start. [s]"""

FROZEN_MAX_S = 40.0
"""How long a node may be frozen before it is restarted: longer than it searches a primary. [s]"""

NODE = "node"


class MachineNode:
    """The node of a machine's folder."""

    def __init__(self, folder: Path, machine: TownMachine) -> None:
        self._folder = folder
        self._machine = machine
        self.runner = PartRunner(folder, logs=folder / "logs", observe=self._observe)
        self._process_id: int | None = None
        self._serves_since_s: float | None = None
        self.is_starting = False
        self.revision = ""
        """The revision of the shared files with which it was started; empty while it is stopped."""

    @property
    def is_running(self) -> bool:
        return self._process_id is not None and self.runner.frozen_s(NODE) < SILENT_S

    def has_lock(self, view: TownView) -> bool:
        return self._process_id is not None and view.holder == serving_name(self._process_id)

    def restart_if_replaced(self, view: TownView) -> None:
        """Restart a node that has lost the lock, or is frozen: clients would still wait for it."""
        since_s = self._serves_since_s
        is_replaced = since_s is not None and view.at_s > since_s and not self.has_lock(view)
        is_frozen = self._process_id is not None and self.runner.frozen_s(NODE) >= FROZEN_MAX_S
        if is_replaced or is_frozen:
            warn(f"the node {'has lost the ledger' if is_replaced else 'is frozen'}")
            self._process_id = None
            self._serves_since_s = None
            self.runner.restart(NODE)

    async def keep_running(self, running: AsyncExitStack, revision: Callable[[], str]) -> None:
        """Run the node until cancelled, and start it again when its files change.

        Args:
            running: Stops the last node.
            revision: Returns the revision of the shared files; empty while no node shall run.
        """
        node = await running.enter_async_context(AsyncExitStack())
        while True:
            while not revision() or not self.has_ledger():  # noqa: ASYNC110 (a thread writes them)
                await asyncio.sleep(POLL_INTERVAL_S)
            self.revision = revision()
            await run_until_first_done(self._run(node), self._until_changed(revision))
            await node.aclose()
            self.revision = ""
            self._process_id = None
            self._serves_since_s = None

    def has_ledger(self) -> bool:
        """Return whether the node may start: a converted town's ledger comes from machine 1."""
        is_waiting = self._machine.is_converted and self._machine.number > 1
        return not is_waiting or (self._folder / IMPORTED).exists()

    async def _until_changed(self, revision: Callable[[], str]) -> None:
        while revision() == self.revision:  # noqa: ASYNC110 (a thread writes it)
            await asyncio.sleep(POLL_INTERVAL_S)
        emit("the town's files have changed" if revision() else "this machine's clock is wrong")

    async def _run(self, node: AsyncExitStack) -> None:
        """Start the node; return after a pause if another attempt may help.

        A node that has found its ledger damaged or outdated stays off, as on a single machine.
        """
        if (self._folder / RETIRED).exists():
            warn("the town has moved to other folders: stop this ledger run")
        else:
            try:
                await self._start(node)
            except (TanglewayError, OSError) as error:
                warn(str(error))
                if not (
                    isinstance(error, ProcessFailedError) and error.code in HOPELESS_EXIT_CODES
                ):
                    await asyncio.sleep(RETRY_S)
                    return
        await asyncio.Event().wait()

    async def _start(self, node: AsyncExitStack) -> None:
        self.is_starting = True
        try:
            await self._prepare()
            await self.runner.start(node, [replace(node_part(self._folder), stands_by=True)])
        finally:
            self.is_starting = False

    async def _prepare(self) -> None:
        """Check the key, adopt the town's currency, and import a converted town's ledger."""
        folder = self._folder
        settings = load(folder / NODE_SETTINGS, NodeSettings, environment={})
        invitation = Invitation.read(folder / INVITATION)
        if read_key(settings.key_file).public_key != invitation.trusted.log.public_key:
            raise InputError(
                f"the node has a new key: copy {settings.key_file} from the machine that made it"
            )
        if invitation.currency and not settings.currency:
            add_currency(folder / NODE_SETTINGS, Currency(invitation.currency))
        if (folder / IMPORT).exists() and not (folder / IMPORTED).exists():
            emit("copying the town's ledger into the database")
            copying = restore(
                folder / IMPORT,
                Path(settings.data),
                store=settings.store_url,
                schema=settings.network,
                progress=lambda _done, _all: None,
            )
            await asyncio.to_thread(asyncio.run, copying)  # Its calls block.
            await asyncio.to_thread(_make_head, folder / IMPORT, settings)
            write_whole(folder / IMPORTED, b"")
            shutil.rmtree(folder / IMPORT)

    def _observe(self, event: ProcessEvent) -> None:
        match event:
            case ProcessReady():
                self._process_id = event.process_id
                self._serves_since_s = None if event.stands_by else time.monotonic()
            case NodeTookOver():
                self._serves_since_s = time.monotonic()
            case ProcessDied():
                self._process_id = None
                self._serves_since_s = None


def _make_head(ledger: Path, settings: NodeSettings) -> None:
    """Make an imported ledger's end the head, so that no database without it is promoted."""
    if settings.etcd is not None:
        with closing(Etcd(settings.etcd)) as etcd, closing(open_log(ledger)) as log:
            claim_head(etcd, log, place=ledger)
