"""Receipts from a data directory: proofs without a node."""

from collections.abc import Sequence
from contextlib import closing
from pathlib import Path

from ledger_core import Checkpoint, Receipt, id_of_record, parse_records, record_ids
from tangleway.node.audit.stored_ledger import open_log, read_checkpoints
from tangleway.node.cosigning import CLOSING, CheckpointRole, Tree
from tangleway.node.errors import NoLedgerError, NotFinalError, PrunedError, SnapshotDamagedError
from tangleway.node.log import LogView, Stored
from tangleway.node.snapshots import PrunedPrefix, SnapshotFolder
from tangleway.node.store import has_ledger

PLACES = (".", "data", "ledger", "ledger/data", "node/data")
"""Paths at which a ledger may be within a given directory: the directory itself, or the folder of a
node, of a site with its own ledger, of a complete run, or of a new network."""


def find_ledger(directory: Path) -> Path:
    """Return the data directory of the ledger in a directory.

    Args:
        directory: The data directory itself, a node's folder, or the folder of a complete run.

    Raises:
        NoLedgerError: There is no ledger in it.
    """
    for folder in PLACES:
        if has_ledger(directory / folder):
            return directory / folder
    raise NoLedgerError(f"{directory} has no ledger: name the data directory of a node.")


def stored_receipt(data: Path, transaction_id: bytes) -> Receipt:
    """Return a transaction's receipt, which proves that the latest final checkpoint includes it.

    Args:
        data: The data directory.
        transaction_id: The transaction's id, 32 bytes.

    Raises:
        NoLedgerError: The ledger has no such transaction.
        PrunedError: The transaction was pruned, or it is unknown whether it ever existed.
        NotFinalError: No quorum has signed it yet.
        DamagedError: The stored data cannot be read.
    """
    note = read_checkpoints(data).get(CheckpointRole.FINAL)
    with closing(open_log(data)) as log:
        beginning = _pruned_prefix(data, log)
        tree = Tree(log, base=None if beginning is None else beginning.frontier)
        position = _fill_tree_and_find_position(log, transaction_id, tree)
        size = 0 if note is None else Checkpoint.parse(note.text).size
        if note is None or position >= size:
            raise NotFinalError(
                f"Position {position} is not final yet, only the first {size} transactions are:"
                " wait for the validators."
            )
        record = _read_record(log, position)
        return Receipt(
            record=record,
            position=position,
            path=tuple(tree.inclusion(position, size=size)),
            note=note,
            hold=_closed_hold(log, record, () if beginning is None else beginning.kept),
        )


def stored_root(data: Path, size: int) -> bytes | None:
    """Return the root of the tree over a ledger's first records, None if it has fewer.

    Args:
        data: The data directory; its node or validator may be running.
        size: The number of records.

    Raises:
        PrunedError: The records were pruned.
        DamagedError: The stored data cannot be read.
    """
    with closing(open_log(data)) as log:
        beginning = _pruned_prefix(data, log)
        tree = Tree(log, base=None if beginning is None else beginning.frontier)
        for entry in log.entries(log.first):
            tree.append(record_ids(parse_records(entry.records)))
        if size < log.first:
            raise PrunedError(first=log.first)
        return tree.root_at(size) if size <= tree.size else None


def _pruned_prefix(data: Path, log: LogView) -> PrunedPrefix | None:
    """Return the hashes that replace pruned records, None if nothing was pruned."""
    if not log.first:
        return None
    beginning = SnapshotFolder(data / "snapshots").beginning()
    if beginning is None or beginning.frontier.size != log.first:
        raise SnapshotDamagedError(
            f"The hashes of the pruned transactions before position {log.first} are missing: start"
            " the node once, or restore the data directory from a copy."
        )
    return beginning


def _fill_tree_and_find_position(log: LogView, transaction_id: bytes, tree: Tree) -> int:
    """Add all records of the log to the tree, and return a transaction's position."""
    position = -1
    for entry in log.entries():
        ids = record_ids(parse_records(entry.records))
        tree.append(ids)
        offset = ids.tobytes().find(transaction_id)  # it only counts if an id begins there
        if position < 0 <= offset and offset % len(transaction_id) == 0:
            position = entry.first + offset // len(transaction_id)
    if position < 0 and log.first:
        raise PrunedError(first=log.first)
    if position < 0:
        raise NoLedgerError(
            f"The ledger has no transaction {transaction_id.hex()}: check the id and the directory."
        )
    return position


def _read_record(log: LogView, position: int) -> bytes:
    stored = log.stored(position)
    assert stored is not None, "the log has every record that was found in it"
    return stored.record


def _closed_hold(log: LogView, record: bytes, kept: Sequence[Stored]) -> bytes:
    """Return the HOLD record that a record closes, empty if it closes none.

    Args:
        kept: The records that were kept when the records around them were pruned.
    """
    [row] = parse_records(record)
    if row["kind"] not in CLOSING:
        return b""
    hold_id = row["target"].tobytes()
    for stored in kept:
        if id_of_record(stored.record) == hold_id:
            return stored.record
    return _read_record(log, _fill_tree_and_find_position(log, hold_id, Tree(log)))
