"""Exports a stored ledger to files for other programs, for publication, or for an import.

The rules are not checked here, but damaged data is never exported: every batch is checked against
the digest chain, and tiles against their checkpoint.
"""

from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path
from typing import BinaryIO

from ledger_core import RECORD_SIZE, Checkpoint, Note
from tangleway.node.audit import open_log, read_checkpoints
from tangleway.node.cosigning import CheckpointRole
from tangleway.node.errors import ExportError
from tangleway.node.exports.lines import lines_of
from tangleway.node.exports.records import write_records
from tangleway.node.exports.tiles import TilePublisher
from tangleway.node.log import LogEntry, LogReading
from tangleway.node.store import make_folder, whole_file

Progress = Callable[[int, int], None]
"""Called with the number of written records and the total."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Range:
    """A range of records to export."""

    first: int = 0
    """The first position."""
    stop: int | None = None
    """The position after the last one; None for the log's end."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Exported:
    """The result of an export."""

    first: int
    """Position of the first record."""
    count: int
    """The number of records."""
    files: int | None = None
    """The number of new files; None for an export that is always written completely."""


def export_records(data: Path, path: Path, wanted: Range, *, progress: Progress) -> Exported:
    """Write records as one binary file, see `tangleway.node.exports.records`.

    Args:
        data: The data directory; its node may be running.
        path: The file for the records.
        wanted: The records to export.
        progress: Called with the progress.

    Raises:
        ExportError: There are no such records, or files cannot be written.
        DamagedError: The stored data is damaged.
    """
    notes = read_checkpoints(data)
    with closing(open_log(data)) as log:
        first, stop = _bounds(log, wanted)
        # A checkpoint can only be compared with all records from position 0 on.
        covered_notes = (
            {role: note for role, note in notes.items() if _checkpoint_size(note) <= stop}
            if not first
            else {}
        )
        for count in write_records(
            path, entries_with_payloads(log, first, stop), notes=covered_notes
        ):
            progress(count, stop - first)
    return Exported(first=first, count=stop - first)


def export_lines(
    data: Path, target: Path | BinaryIO, wanted: Range, *, progress: Progress
) -> Exported:
    """Write records as JSON lines, see `tangleway.node.exports.lines`.

    Args:
        data: The data directory; its node may be running.
        target: The file, or a stream such as standard output.
        wanted: The records to export.
        progress: Called with the progress.

    Raises:
        ExportError: There are no such records, or the file cannot be written.
        DamagedError: The stored data is damaged.
    """
    if isinstance(target, Path):
        make_folder(target.absolute().parent)
        with whole_file(target) as file:
            return export_lines(data, file, wanted, progress=progress)
    with closing(open_log(data)) as log:
        first, stop = _bounds(log, wanted)
        for entry in entries_with_payloads(log, first, stop):
            target.write(lines_of(entry))
            progress(entry.first + entry.count - first, stop - first)
    return Exported(first=first, count=stop - first)


def export_tiles(data: Path, folder: Path, *, progress: Progress) -> Exported:
    """Publish the log as tiles, see `tangleway.node.exports.tiles`.

    Args:
        data: The data directory; its node may be running.
        folder: The folder for the tiles. If it already contains tiles of this log, only new ones
            are added.
        progress: Called with the progress.

    Raises:
        ExportError: There is no checkpoint yet, or the folder contains something else.
        DamagedError: Stored or published data is damaged.
    """
    notes = read_checkpoints(data)
    note = (
        notes.get(CheckpointRole.FINAL)
        or notes.get(CheckpointRole.SIGNED)
        or notes.get(CheckpointRole.COSIGNED)
    )
    if note is None or not _checkpoint_size(note):
        raise ExportError(
            f"{data} has no signed checkpoint yet, which tiles need: wait for the node."
        )
    publisher = TilePublisher(folder, note)
    with closing(open_log(data)) as log:
        for done in publisher.publish(log):
            progress(done, publisher.size)
    return Exported(first=0, count=publisher.size, files=publisher.written)


def _bounds(log: LogReading, wanted: Range) -> tuple[int, int]:
    """Return the position of a range's first record, and the position after its last one.

    Raises:
        ExportError: The log does not contain the whole range.
    """
    first = wanted.first or log.first  # 0 means the beginning, even if records were pruned
    stop = log.size if wanted.stop is None else wanted.stop
    if not log.first <= first < stop <= log.size:
        raise ExportError(
            f"The log has the transactions from {log.first} to {log.size} (exclusive), not those"
            f" from {first} to {stop}: name existing positions."
        )
    return first, stop


def entries_with_payloads(log: LogReading, first: int, stop: int) -> Iterator[LogEntry]:
    """Read the batches of a range of records, with their payloads."""
    payloads = log.payloads(first)
    position, body = next(payloads, (stop, b""))
    for entry in log.entries(first, stop=stop):
        start = max(first, entry.first)
        end = min(stop, entry.first + entry.count)
        entry_payloads = []
        while position < end:
            entry_payloads.append((position, body))
            position, body = next(payloads, (stop, b""))
        part = slice((start - entry.first) * RECORD_SIZE, (end - entry.first) * RECORD_SIZE)
        yield replace(
            entry, first=start, records=entry.records[part], payloads=tuple(entry_payloads)
        )


def _checkpoint_size(note: Note) -> int:
    return Checkpoint.parse(note.text).size
