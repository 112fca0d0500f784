"""The street on a small disk: its node takes snapshots, and operators sign them."""

import random
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

from ledger_core import (
    KeyPair,
    Note,
    Policy,
    Records,
    SnapshotHead,
    log_key,
    sign_snapshot,
    validator_key,
)
from tangleway.node.cosigning import Notary
from tangleway.node.server import AdmissionQueue, Node
from tangleway.node.snapshots import Pruner, SnapshotFolder, SnapshotManager, SnapshotSigner
from tangleway.node.store import DataDirectory, OpenedLedger, close_state, open_state, open_stores
from tests.support.node.street import (
    BEN,
    CLEO,
    GENESIS,
    NODE_PAIR,
    HandClock,
    SubmissionReply,
    submit,
)

EVERY = 10
"""Records between two snapshots."""

OPERATORS = {"city": BEN, "auditor": CLEO}

POLICY = Policy(
    log_key("street", NODE_PAIR.public_key),
    tuple(validator_key(name, pair.public_key) for name, pair in OPERATORS.items()),
    2,
    EVERY,
)
"""Both operators have to agree."""

ALONE = Policy(POLICY.log, snapshot_every=EVERY)
"""The log is trusted alone."""


EXPIRED_US = 601_000_000
"""When the street's payments can not be handed in again. [µs]"""


@dataclass
class Street:
    """A node's core with all that it stands on."""

    node: Node
    state: OpenedLedger
    snapshots: SnapshotManager
    pruner: Pruner
    clock: HandClock
    notary: Notary

    async def take(self, records: Sequence[Records]) -> SubmissionReply:
        """Hand records in, one batch, and write down the snapshot if one was taken."""
        reply = await submit(self.node, records)
        assert self.node.evidence is not None, "who is asked knows of all batches"
        if self.snapshots.has_unsaved:
            self.snapshots.store()
        return reply

    async def prune_all(self) -> None:
        """Prune all that may go, when nobody can hand in any of it again."""
        self.clock.now_us += EXPIRED_US
        try:
            await self.pruner.prune(None)
        finally:
            self.clock.now_us -= EXPIRED_US


def snapshots_of(
    path: Path,
    policy: Policy = ALONE,
    *,
    key_pair: KeyPair | None = NODE_PAIR,
    name: str = POLICY.log.name,
) -> SnapshotManager:
    """Make a desk in a data directory."""
    signer = None if key_pair is None else SnapshotSigner(key_pair, name)
    return SnapshotManager(SnapshotFolder(path / "snapshots"), policy=policy, signer=signer)


def signed_by(note: Note, *names: str) -> Note:
    """Return the text of a note with signatures of operators alone."""
    head = SnapshotHead.parse(note.text)
    return Note(note.text, tuple(sign_snapshot(OPERATORS[name], name, head) for name in names))


@asynccontextmanager
async def small_street(
    path: Path,
    policy: Policy = ALONE,
    *,
    clock: HandClock | None = None,
    window: int = 1_000,
    genesis: Records = GENESIS,
    is_public: bool = True,
) -> AsyncIterator[Street]:
    """Open the street's node in a directory."""
    clock = clock or HandClock()
    snapshots = snapshots_of(path, policy)
    with DataDirectory(path) as directory, open_stores(directory, None) as stores:
        state = await open_state(stores, genesis, window=window, clock=clock, snapshots=snapshots)
        notary = Notary(
            state.tree,
            stores.checkpoints,
            key_pair=NODE_PAIR,
            network="street",
            policy=policy,
            clock=clock,
        )
        node = Node(
            state,
            admission=AdmissionQueue(),
            notary=notary,
            clock=clock,
            random=random.Random(1),
            is_public=is_public,
        )
        node.answers.network, node.answers.publish = "street", "tcp://127.0.0.1:9"
        try:
            yield Street(node, state, snapshots, Pruner(state, path, clock=clock), clock, notary)
        finally:
            notary.close()
            close_state(state)
