"""A log as static files for any web server (C2SP tlog-tiles).

An existing publication is continued: only new tiles are written, and the checkpoint last. The old
checkpoint proves that the new tiles continue the old ones: its root must follow from the published
hashes and the records after them. `PublishedTiles` reads the files.

A *tile* is a file with up to 256 hashes: at level 0 the ids of records, at each higher level the
roots of full tiles of the level below. A *bundle* is a file with the records of a tile at level 0.
The last tile of a level may be *partial*; it lies in a folder `….p`, which is deleted when the tile
is full. The publisher keeps the hashes of these partial tiles as its *edges*. For example, 600
records have two full tiles and an edge of 88 ids at level 0, and an edge of 2 hashes at level 1.
"""

import shutil
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import numpy as np

from ledger_core import (
    CHECKPOINT_PATH,
    HASH_SIZE,
    RECORD_SIZE,
    TILE_HEIGHT,
    TILE_WIDTH,
    Bytes,
    Checkpoint,
    CheckpointFormatError,
    Frontier,
    MalformedRecordError,
    Note,
    NoteFormatError,
    Records,
    Tile,
    entry_bundle,
    parse_entry_bundle,
    parse_records,
    read_from_tiles,
    record_ids,
)
from tangleway.node.errors import CheckpointMismatchError, ExportDamagedError, ExportError
from tangleway.node.log import LogView
from tangleway.node.store import write_whole

ENTRY_SIZE = 2 + RECORD_SIZE
"""Length of a record in a bundle, with its length in front. [bytes]"""


class PublishedTiles:
    """Reads the files of a published log."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def note(self) -> Note | None:
        """Return the published checkpoint without verifying it, None if there is none.

        Raises:
            ExportDamagedError: The file is not a checkpoint.
            ExportError: The file cannot be read.
        """
        path = self._folder / CHECKPOINT_PATH
        try:
            content = path.read_bytes()
        except (FileNotFoundError, NotADirectoryError):
            return None
        except OSError as error:
            raise ExportError(f"{path} cannot be read: {error.strerror}.") from error
        try:
            note = Note.parse(content)
            Checkpoint.parse(note.text)
        except (NoteFormatError, CheckpointFormatError) as error:
            raise ExportDamagedError(f"{path} is not a checkpoint: {error}") from error
        return note

    def read_tile(self, tile: Tile) -> bytes:
        """Return the hashes of a tile.

        Raises:
            ExportDamagedError: The tile is missing, or has the wrong length.
        """
        return self._read(tile, tile.path, HASH_SIZE)

    def records(self, size: int) -> Iterator[bytes]:
        """Read the records of a tree in order, a bundle at a time.

        Args:
            size: The number of records in the tree.

        Raises:
            ExportDamagedError: A bundle is missing, incomplete or invalid.
        """
        for first in range(0, size, TILE_WIDTH):
            tile = Tile(0, first // TILE_WIDTH, min(TILE_WIDTH, size - first))
            content = self._read(tile, tile.entries_path, ENTRY_SIZE)
            try:
                yield parse_entry_bundle(content).tobytes()
            except MalformedRecordError as error:
                raise ExportDamagedError(f"{self._folder / tile.entries_path}: {error}") from error

    def _read(self, tile: Tile, path: str, item_size: int) -> bytes:
        """Read a tile's file, or the beginning of the full tile that has replaced it."""
        full = path.partition(".p/")[0]
        for name in (path, full):
            with suppress(OSError):
                content = (self._folder / name).read_bytes()[: tile.width * item_size]
                if len(content) == tile.width * item_size:
                    return content
        raise ExportDamagedError(
            f"{self._folder / path} is missing or incomplete: publish it again, or download it "
            "again."
        )


_TILE_BYTES = TILE_WIDTH * HASH_SIZE


class TilePublisher:
    """Writes a log's tree and records as tiles, up to a checkpoint.

    Args:
        folder: The folder; an earlier publication in it is continued.
        note: The checkpoint, with all signatures to publish.

    Raises:
        ExportError: The folder contains another log, or a later state of this one.
        ExportDamagedError: The published files contradict each other.
    """

    def __init__(self, folder: Path, note: Note) -> None:
        self._folder = folder
        self._note = note
        self._published = PublishedTiles(folder)
        self._checkpoint = Checkpoint.parse(note.text)
        self._old_size = self._published_size()
        self._tree = self._old_tree()
        self._edges = self._old_edges()
        self.written = 0
        """The number of files written so far."""

    @property
    def size(self) -> int:
        """The number of records in the checkpoint; `publish` publishes all of them."""
        return self._checkpoint.size

    def publish(self, log: LogView) -> Iterator[int]:
        """Write new files, the checkpoint last; yield the number of records covered so far.

        Args:
            log: The log; it must contain the records after the published ones.

        Raises:
            ExportError: Files cannot be written, or the log begins too late.
            CheckpointMismatchError: The log does not match its checkpoint, or differs from the
                published log; the checkpoint is not written then.
            DamagedError: The log cannot be read.
        """
        start = self._old_size - self._old_size % TILE_WIDTH
        if log.first > start and self.size > self._old_size:
            raise ExportError(
                f"Tiles need the log from position {start} on, but transactions before {log.first}"
                " were pruned: publish from a node that still has them."
            )
        for first, records in _read_bundles(log, start, self.size):
            self._write_records(first, records)
            yield self._tree.size
        for level, edge in enumerate(self._edges):
            if level and edge:
                self._write_tile(level, bytes(edge))
        if self._tree.size != self.size or self._tree.root() != self._checkpoint.root:
            raise CheckpointMismatchError(
                f"The log's first {self.size} transactions do not match the checkpoint: verify the "
                "ledger, and publish into an empty folder."
            )
        self._write_if_changed(CHECKPOINT_PATH, self._note.encode())
        self._delete_partial_tiles()

    def _published_size(self) -> int:
        """Return how many records the folder contains; check that this log starts with them."""
        old = self._published.note()
        if old is None:
            return 0
        found = Checkpoint.parse(old.text)
        new = self._checkpoint
        if found.origin != new.origin or found.size > new.size:
            raise ExportError(
                f"{self._folder} already has {found.size} transactions of {found.origin}, so"
                f" {new.size} transactions of {new.origin} cannot replace them: name another"
                " folder."
            )
        if found.size == new.size and found.root != new.root:
            raise CheckpointMismatchError(
                f"{self._folder} contains a different tree of {new.size} transactions that is also "
                "signed: keep both checkpoints, because they prove that the log has two "
                "histories."
            )
        return found.size

    def _old_tree(self) -> Frontier:
        """Return the published tree, after comparing it with its checkpoint."""
        size = self._old_size
        if not size:
            return Frontier()
        read = read_from_tiles(size, self._published.read_tile)
        peaks = []  # One complete subtree for each bit that is set in the size, the largest first.
        done = 0
        for level in reversed(range(size.bit_length())):
            if size >> level & 1:
                peaks.append(read(level, done >> level))
                done += 1 << level
        tree = Frontier.decode(size.to_bytes(8, "little") + b"".join(peaks))
        old = self._published.note()
        if old is None or tree.root() != Checkpoint.parse(old.text).root:
            raise ExportDamagedError(
                f"The tiles in {self._folder} do not match their checkpoint: publish into an "
                "empty folder."
            )
        return tree

    def _old_edges(self) -> list[bytearray]:
        """Return the hashes of the last, incomplete published tile, for each level of the tree."""
        edges: list[bytearray] = []
        size = self._old_size
        while size:
            level = len(edges)
            width = size % TILE_WIDTH
            tile = Tile(level, size // TILE_WIDTH, width)
            edges.append(bytearray(self._published.read_tile(tile) if width else b""))
            size //= TILE_WIDTH
        return edges or [bytearray()]

    def _write_records(self, first: int, records: Records) -> None:
        """Write records, and the tile with their ids."""
        ids = record_ids(records)
        known = bytes(self._edges[0])
        if ids.tobytes()[: len(known)] != known:
            raise CheckpointMismatchError(
                f"From position {first}, the log's transactions differ from the published ones:"
                " verify the ledger, then publish into an empty folder.",
                position=first,
            )
        self._edges[0].clear()
        self._tree.append(ids[len(known) // HASH_SIZE :])
        tile = Tile(0, first // TILE_WIDTH, len(ids))
        self._write_if_changed(tile.entries_path, entry_bundle(records))
        self._write_if_changed(tile.path, ids.tobytes())
        if len(ids) == TILE_WIDTH:
            self._add_tile_hash(1, ids)

    def _add_tile_hash(self, level: int, below: Bytes) -> None:
        """Add the hash of a full tile to the level above, which may complete a tile there."""
        subtree = Frontier()
        subtree.append(below)
        if level == len(self._edges):
            self._edges.append(bytearray())
        edge = self._edges[level]
        edge += subtree.root()
        if len(edge) == _TILE_BYTES:
            content = bytes(edge)
            edge.clear()
            self._write_tile(level, content)
            self._add_tile_hash(level + 1, np.frombuffer(content, np.uint8).reshape(-1, HASH_SIZE))

    def _write_tile(self, level: int, content: bytes) -> None:
        """Write the last tile of a higher level, up to the current end of the tree."""
        node_count = self._tree.size >> level * TILE_HEIGHT
        width = len(content) // HASH_SIZE
        self._write_if_changed(Tile(level, (node_count - width) // TILE_WIDTH, width).path, content)

    def _write_if_changed(self, path: str, content: bytes) -> None:
        """Write a file, unless it already has this content."""
        file = self._folder / path
        with suppress(OSError):
            if file.read_bytes() == content:
                return
        write_whole(file, content)
        self.written += 1

    def _delete_partial_tiles(self) -> None:
        """Delete partial tiles that are full now."""
        level = 0
        old = self._old_size
        new = self.size
        while old:
            tile = Tile(level, old // TILE_WIDTH)
            if old % TILE_WIDTH and new // TILE_WIDTH > tile.index:
                for path in (tile.path, *([] if level else [tile.entries_path])):
                    shutil.rmtree(self._folder / f"{path}.p", ignore_errors=True)
            level += 1
            old = old // TILE_WIDTH
            new = new // TILE_WIDTH


def _read_bundles(log: LogView, start: int, stop: int) -> Iterator[tuple[int, Records]]:
    """Read the records from a position on, one tile at a time."""
    waiting = bytearray()
    for entry in log.entries(start, stop=stop):
        first = max(start, entry.first) - entry.first
        last = stop - entry.first
        waiting += entry.records[first * RECORD_SIZE : last * RECORD_SIZE]
        while len(waiting) >= TILE_WIDTH * RECORD_SIZE:
            yield start, parse_records(bytes(waiting[: TILE_WIDTH * RECORD_SIZE]))
            del waiting[: TILE_WIDTH * RECORD_SIZE]
            start += TILE_WIDTH
    if waiting:
        yield start, parse_records(bytes(waiting))
