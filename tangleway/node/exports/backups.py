"""Backups: copies of a ledger in files, made while its node runs, and extended by later backups.

The signed checkpoints are read before the log, so that the log is at least as long. Each batch of
the log is chained to the previous one by a digest. So if a backup belongs to another ledger, or is
longer than the log, this is detected, and nothing is written.
"""

from collections.abc import Iterator
from contextlib import ExitStack, closing
from dataclasses import dataclass
from itertools import islice
from pathlib import Path

from tangleway.node.audit import open_log, read_checkpoints
from tangleway.node.errors import ExportError, NoLedgerError
from tangleway.node.exports.exporting import Progress, entries_with_payloads
from tangleway.node.log import DatabaseLog, LogEntry, LogReading
from tangleway.node.snapshots import SnapshotFolder
from tangleway.node.store import DataDirectory, Doubt, DoubtReason, Stores, has_ledger, open_stores

ENTRIES_AT_ONCE = 64
"""Maximum number of batches written in one transaction: at most 64 MiB, and usually much less."""

SNAPSHOTS_KEPT = 2
"""The number of snapshots to keep, the same as for a node."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Backup:
    """The result of a backup or a restore."""

    size: int
    """The number of records, including pruned ones."""
    added: int
    """The number of new records."""
    at_us: int
    """The time of the last record, 0 if all were pruned. [µs]"""


async def back_up(data: Path, place: Path, *, progress: Progress) -> Backup:
    """Copy a ledger into a folder. If the folder already contains a backup, copy only what is new.

    Args:
        data: The data directory; its node may be running, and the ledger may be on a server.
        place: The folder, which is also a data directory.
        progress: Called with the progress.

    Raises:
        ExportError: The folder contains another ledger, or a longer one.
        UnavailableError: The backup cannot be written, or the ledger cannot be reached.
        DamagedError: The stored data is damaged.
    """
    with ExitStack() as stack:
        directory = stack.enter_context(DataDirectory(place))
        stores = stack.enter_context(open_stores(directory, None))
        done = await _copy(data, stores, directory.snapshots, progress=progress)
        directory.mark_as_copy()
        return done


async def restore(
    backup: Path, data: Path, *, store: str | None = None, schema: str, progress: Progress
) -> Backup:
    """Create a data directory from a backup. If this is interrupted, call it again.

    Args:
        backup: The folder with the backup.
        data: The data directory, new or empty.
        store: The database server for the ledger; None for files.
        schema: The schema on the server, unless the URL names one.
        progress: Called with the progress.

    Raises:
        NoLedgerError: There is no backup.
        ExportError: There is already a ledger.
        UnavailableError: The directory cannot be written.
        DamagedError: The backup is damaged.
    """
    if not has_ledger(backup):
        raise NoLedgerError(f"{backup} has no backup: name the folder that contains log.sqlite.")
    with ExitStack() as stack:
        directory = stack.enter_context(DataDirectory(data))
        stores = stack.enter_context(open_stores(directory, store, schema=schema))
        # First, so that no replica and no interrupted restore has the ledger without the mark.
        stores.copy_mark(directory).add(Doubt(DoubtReason.COPIED))
        done = await _copy(backup, stores, directory.snapshots, progress=progress)
        directory.mark_as_copy()
        return done


async def _copy(data: Path, target: Stores, snapshots: Path, *, progress: Progress) -> Backup:
    """Copy the missing part of a ledger to another place."""
    notes = read_checkpoints(data)
    with closing(open_log(data)) as log:
        _check_continues(log, target.log, data)
        pruned = _copy_snapshots(
            SnapshotFolder(data / "snapshots"),
            SnapshotFolder(snapshots),
            size=log.size,
            is_new=not target.log.size,
        )
        if pruned and not target.log.size:
            await target.log.begin(pruned, log.digest_before(pruned) or b"")
        start = target.log.size
        await _copy_entries(target.log, log, progress)
    last = target.log.stored(target.log.size - 1)
    if notes:
        target.checkpoints.save(notes)
    return Backup(
        size=target.log.size, added=target.log.size - start, at_us=0 if last is None else last.at_us
    )


def _check_continues(log: LogReading, known: DatabaseLog, data: Path) -> None:
    """Check that a ledger's log continues the log in its backup.

    Raises:
        ExportError: The two logs belong to different ledgers, the backup is longer, or the records
            between them were pruned.
    """
    if known.size > log.size:
        raise ExportError(
            f"{data} ends at {log.size} transactions, but the backup already has {known.size}:"
            " start the node on the backup, or name a new folder."
        )
    if 0 < known.size < log.first:
        raise ExportError(
            f"{data} has pruned its transactions before {log.first}, but this backup ends at"
            f" {known.size}, so it cannot be extended: keep it, and name a new folder."
        )
    if known.size and log.digest_before(known.size) != known.digest:
        raise ExportError(
            f"{data} is another ledger than the one in this backup: name a new folder."
        )


async def _copy_entries(target: DatabaseLog, log: LogReading, progress: Progress) -> None:
    """Copy all entries that are missing."""
    stop = log.size
    for entries in _grouped(entries_with_payloads(log, target.size, stop)):
        await target.extend(entries)
        progress(target.size, stop)


def _grouped(entries: Iterator[LogEntry]) -> Iterator[list[LogEntry]]:
    while group := list(islice(entries, ENTRIES_AT_ONCE)):
        yield group


def _copy_snapshots(
    source: SnapshotFolder, target: SnapshotFolder, *, size: int, is_new: bool
) -> int:
    """Copy the latest snapshots into a backup.

    A new backup also gets the hashes of pruned records, which replace these records.

    Args:
        source: The snapshots to copy.
        target: The place to copy them to.
        size: The number of records in the log; snapshots of a longer log are not copied.
        is_new: Whether the backup is new.

    Returns:
        For a new backup, the number of pruned records; its log begins at this position. Otherwise
        0.
    """
    beginning = source.beginning() if is_new else None
    wanted = [covered for covered in source.sizes if covered <= size][:SNAPSHOTS_KEPT]
    for covered in set(wanted) - set(target.sizes):
        content = source.content(covered)
        tiles = source.tiles(covered)
        note = source.note(covered)
        chain = source.chain(covered)
        target.save(covered, [content], tiles=tiles, note=note, chain=chain)
    target.retain(set(wanted))
    if beginning is None:
        return 0
    target.copy_ids(source, beginning.ids)
    target.save_beginning(beginning)
    return beginning.frontier.size
