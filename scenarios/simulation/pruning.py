"""Snapshots and pruning in a simulation: the product's own code, with real files."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from typing import NoReturn

from ledger_core import Policy
from scenarios.simulation.ledger_disk import Storage
from tangleway.node import PruneSettings
from tangleway.node.snapshots import Pruner, SnapshotFolder, SnapshotManager, SnapshotSigner
from tangleway.node.store import OpenedLedger

WANTED = PruneSettings(age_s=60.0)
"""How long records are kept before they are pruned: shorter than some sessions last, so that
vouchers for pruned records are tested too."""

FIRST_LOOK_S = 10.0
"""How long a node waits after an outage before it prunes, so that buyers can first look up what
happened to their payments. [s]"""

LOOK_EVERY_S = 1.0
"""Interval at which node and validators check whether to store or prune something. [s]"""


SIGNED_WITHIN_S = 10.0
"""How long validators may take to sign a snapshot. [s]"""


def is_signed(manager: SnapshotManager) -> bool:
    """Return whether a quorum has signed the latest snapshot, if there is one."""
    latest = manager.latest
    final = manager.final
    return latest is None or (final is not None and final[1].text == latest.text)


@dataclass(frozen=True, slots=True)
class Pruning:
    """Everything a node or validator needs to prune its ledger."""

    manager: SnapshotManager
    """Takes and signs snapshots."""
    storage: Storage
    """The disk content of the node or validator."""
    clock: Callable[[], int]
    """Returns the time. [µs]"""

    @classmethod
    def of(
        cls, storage: Storage, policy: Policy, signer: SnapshotSigner, *, clock: Callable[[], int]
    ) -> "Pruning":
        """Create the pruning of a node or validator, which uses the snapshots on its disk."""
        folder = SnapshotFolder(storage.folder.path / "snapshots")
        return cls(SnapshotManager(folder, policy=policy, signer=signer), storage, clock)

    def pruner(self, state: OpenedLedger) -> Pruner:
        """Return the pruner of an open ledger."""
        return Pruner(state, self.storage.folder.path, clock=self.clock)

    async def go_on(self, state: OpenedLedger) -> NoReturn:
        """Take snapshots and prune until cancelled."""
        pruner = self.pruner(state)
        loop = asyncio.get_running_loop()
        first_s = loop.time() + FIRST_LOOK_S
        while True:
            await asyncio.sleep(LOOK_EVERY_S)
            if self.manager.has_unsaved:
                self.manager.store()
            if loop.time() >= first_s and pruner.is_due(WANTED):
                await pruner.prune(WANTED)
