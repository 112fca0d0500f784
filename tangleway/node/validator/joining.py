"""A new validator can start from a snapshot that a quorum has signed, instead of the whole log.

Such a validator has not judged the earlier records. It trusts the quorum of its policy for these,
once, and judges everything later itself.

It also cannot look up a parent that is older than its own records. The node must prove that such a
parent is in the tree of the earlier records, whose root a quorum has signed.

A node that has pruned the parent as well cannot prove it. Then the parent is assumed to be one of
the pruned records, with a warning: parents move no money, and otherwise nobody could judge the
record.
"""

from collections.abc import Sequence

import numpy as np
import structlog

from ledger_core import ID_SIZE, Records, SnapshotHead, parse_records, record_ids
from tangleway.node.client import LedgerClient
from tangleway.node.errors import GenesisFileError, PrunedError
from tangleway.node.log import Log, LogEntry, Stored
from tangleway.node.protocol import PROVED_MAX
from tangleway.node.snapshots import PrunedPrefix, SnapshotManager
from tangleway.node.store import OpenedLedger

PRUNED_POSITION = 0
"""The position given to a parent that the node and all validators have pruned. Nothing reads it."""


async def join_from_snapshot(
    client: LedgerClient, log: Log, snapshots: SnapshotManager, *, genesis: Records
) -> int | None:
    """Let an empty log begin after the latest snapshot that a quorum has signed.

    All received data is saved before the log begins. So after a crash, the log is either empty or
    can be opened.

    Args:
        client: An open client of the node.
        log: The log, which must be empty.
        snapshots: Stores the snapshot; its policy says whom to trust.
        genesis: The network's genesis record, shape ().

    Returns:
        The position at which the log begins, or None if there is no such snapshot yet.

    Raises:
        GenesisFileError: The node's ledger has another genesis record.
        NodeSilentError: The node is offline.
        CheckFailedError: The log or a quorum has not signed the snapshot, or its content does not
            match.
        LogWriteError: The snapshot cannot be written.
    """
    assert not log.size, "only an empty log can start from a snapshot"
    found = await client.snapshot(snapshots.policy)
    if found is None:
        return None
    snapshot, note = found
    if snapshot.genesis_id != record_ids(genesis).tobytes():
        raise GenesisFileError(
            "The node's ledger and the genesis file begin with different genesis transactions: name"
            " the right genesis file, or another node."
        )
    first = Stored(0, int(genesis["issued_at"]), genesis.tobytes())
    digest = SnapshotHead.parse(note.text).digest
    beginning = PrunedPrefix(
        tree=snapshot.tree, kept=(first,), payloads_from=snapshot.size, digest=digest
    )
    snapshots.adopt(snapshot, note)
    snapshots.folder.save_beginning(beginning)
    await log.begin(snapshot.size, digest)
    return snapshot.size


async def prove_old_parents(
    client: LedgerClient, state: OpenedLedger, entries: Sequence[LogEntry]
) -> None:
    """Request proofs for parents that are not stored here, and add them to the look-ups.

    If the node does not know a parent, it stays unknown here, too, and the ledger's rules refuse
    the record.

    Args:
        client: An open client of the node.
        state: This validator's ledger.
        entries: The entries that are judged next.

    Raises:
        NodeSilentError: The node is offline.
        ForgedRecordError: A proof is wrong.
    """
    if not state.tree.base:  # all ids are known here
        return

    ids = _unknown_parents(state, entries)
    unproved = 0
    for start in range(0, len(ids), PROVED_MAX):
        chunk = ids[start : start + PROVED_MAX]
        tree = state.tree
        try:
            found = await client.positions(chunk, size=tree.base, root=tree.base_root)
        except PrunedError:
            found = dict.fromkeys(chunk, PRUNED_POSITION)
            unproved += len(chunk)

        for record_id, position in found.items():
            state.lookups.add_position(record_id, position)

    if unproved:
        structlog.get_logger().warning(
            "parents pruned",
            message=f"{unproved} parents of new records are accepted without a proof, because the"
            " node has pruned some of them.",
        )


def _unknown_parents(state: OpenedLedger, entries: Sequence[LogEntry]) -> list[bytes]:
    """Return the ids of parents that are neither in the ledger nor in the entries themselves."""
    records = parse_records(b"".join(entry.records for entry in entries))
    rows = np.concatenate([records["parent_a"], records["parent_b"]])
    new_ids = {row.tobytes() for row in record_ids(records)}
    older_ids = sorted({row.tobytes() for row in rows} - new_ids)
    if not older_ids:
        return []
    found = state.ledger.positions(
        np.frombuffer(b"".join(older_ids), np.uint8).reshape(-1, ID_SIZE)
    )
    positions = dict(zip(older_ids, found.tolist(), strict=True))

    # An id that only memory has could be pushed out of it before its child is judged.
    for record_id, position in positions.items():
        if 0 <= position < state.tree.base:
            state.lookups.add_position(record_id, position)
    return [record_id for record_id, position in positions.items() if position < 0]
