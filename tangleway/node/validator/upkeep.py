"""A validator's background maintenance: it submits and collects snapshot signatures, and prunes."""

import asyncio

import structlog

from tangleway.node.client import LedgerClient
from tangleway.node.cosigning import HEARTBEAT_EVERY_S
from tangleway.node.errors import DivergedError, RequestRefusedError
from tangleway.node.protocol import RequestRefusal
from tangleway.node.settings import PruneSettings
from tangleway.node.snapshots import Pruner, SnapshotManager


class ValidatorUpkeep:
    """Submits signatures of snapshots and prunes at intervals, within one event loop.

    Args:
        snapshots: Manages the snapshots.
        pruner: Deletes old data.
        wanted: The limits for size and age.
    """

    def __init__(self, snapshots: SnapshotManager, pruner: Pruner, wanted: PruneSettings) -> None:
        self._snapshots = snapshots
        self._pruner = pruner
        self._wanted = wanted
        self._next_s = 0.0
        self._final_text = ""
        """Text of the latest snapshot that a quorum has signed, so that it need not be submitted
        again."""

    def submit_again(self) -> None:
        """Submit the signed snapshot again, because a restarted node may have lost it."""
        self._final_text = ""

    async def step(self, client: LedgerClient) -> None:
        """Submit signatures and prune old data, if either is due. Call this often.

        Raises:
            DivergedError: The node has a different state than this validator.
            NodeSilentError: The node is offline.
            LogWriteError: Data cannot be written.
            DamagedError: The index or the log cannot be read.
        """
        now_s = asyncio.get_running_loop().time()
        if now_s < self._next_s:
            return
        self._next_s = now_s + HEARTBEAT_EVERY_S
        if self._snapshots.has_unsaved:
            self._snapshots.store()
        await self._submit_signature(client)
        if self._pruner.is_due(self._wanted):
            done = await self._pruner.prune(self._wanted)
            structlog.get_logger().info(
                "pruned",
                first=done.first,
                bytes_before=done.bytes_before,
                bytes_after=done.bytes_after,
            )

    async def _submit_signature(self, client: LedgerClient) -> None:
        """Submit the latest snapshot's signature, unless a quorum has already signed."""
        note = self._snapshots.latest
        if note is None or note.text == self._final_text:
            return
        try:
            self._snapshots.receive(await client.cosign_snapshot(note))
        except RequestRefusedError as error:
            if error.name == RequestRefusal.OTHER_TREE:
                latest_size = self._snapshots.sizes[0]
                raise DivergedError(
                    f"The node's snapshot of {latest_size} transactions differs from this"
                    " validator's: this validator does not sign it.",
                    position=latest_size,
                ) from error
            structlog.get_logger().info("snapshot_not_taken", message=str(error))
            return  # A node that has just started may not have saved this snapshot yet.
        final = self._snapshots.final
        if final is not None and final[1].text == note.text:
            self._final_text = note.text
