"""The Merkle tree over a log, which grows with every batch and can prove its history.

Little is kept in memory: the frontier, the ids of the tile at the right edge, and the hashes of
complete subtrees from `TILE_LEVEL` up, a quarter of a byte for each record. Everything below is
computed from the log when a proof needs it, a *tile* of 256 records at a time. So no part of the
tree has to be stored, and it can never contradict the log. Pruned records can still be proved while
their ids are stored.

If the first records of a log were pruned, a tree can begin later: the frontier at that position is
its *base*. The base contains all hashes to the left that a proof for a later record can need. So
such a tree proves every record from there on, and knows every root.

A complete subtree is named by its *level* and *index*: it covers the positions from
`index << level` up to `(index + 1) << level`. A frontier consists of *peaks*, one such subtree for
each bit that is set in its size: 11 records have peaks of 8, 2 and 1 records, at levels 3, 1 and 0.
"""

from collections import OrderedDict

import numpy as np

from ledger_core import (
    HASH_SIZE,
    Bytes,
    Checkpoint,
    Frontier,
    inclusion_proof,
    node_hash,
    parse_records,
    record_ids,
    root_at,
)
from tangleway.node.errors import (
    CheckpointMismatchError,
    LogDamagedError,
    PrunedError,
    SnapshotDamagedError,
)
from tangleway.node.log import LogView, PrunedIds

TILE_LEVEL = 8
"""Height of a tile of the tree. A tile covers 256 records, which are read and hashed in a fraction
of a millisecond."""

TILE_RECORDS = 1 << TILE_LEVEL

TILES_MAX = 64
"""Maximum number of computed tiles kept in memory, 16 KiB each. Proofs for neighbouring records use
the same tiles."""

_SIZE_BYTES = 8
"""Number of bytes at the start of an encoded frontier that contain its size; the hashes follow."""

_Tile = list[Bytes]
"""The hashes of a complete tile, level by level: uint8, shapes (256, 32), (128, 32), …, (1, 32)."""


class Tree:
    """The Merkle tree over a log's records, with access to all of its subtrees.

    Args:
        log: The log. Creating the tree does not add the log's records yet.
        base: The tree of the earlier records; None if there are none.
        pruned: Ids of records that the log no longer has.
    """

    def __init__(
        self, log: LogView, *, base: Frontier | None = None, pruned: PrunedIds | None = None
    ) -> None:
        self._log = log
        self._pruned = pruned
        self._frontier = Frontier() if base is None else base.copy()
        self._base = self._frontier.copy()
        self._peaks = _peaks_by_level(self._base)
        self._edge = bytearray()
        """The ids in the last, incomplete tile, without those before the base."""
        self._edge_hashes: dict[tuple[int, int], bytes] = {}
        self._upper: list[bytearray] = []
        """For each level from TILE_LEVEL up, the hashes of subtrees that end after the base."""
        self._tiles: OrderedDict[int, _Tile] = OrderedDict()

    @classmethod
    def restore(
        cls,
        log: LogView,
        *,
        base: Frontier,
        frontier: Frontier,
        tiles: bytes,
        pruned: PrunedIds | None = None,
    ) -> "Tree":
        """Create a tree from saved data, without hashing the records before its frontier.

        Args:
            log: The log, at least from the base on.
            base: The tree of the earliest records, for which the tree has no proofs.
            frontier: The tree of all added records.
            tiles: What `Tree.tiles` returned when the frontier was saved; it may begin at an
                earlier base.
            pruned: Ids of records that the log no longer has.

        Raises:
            SnapshotDamagedError: The hashes do not belong to this tree.
            DamagedError: The log cannot be read.
        """
        tree = cls(log, base=base, pruned=pruned)
        tree._frontier = frontier.copy()
        wanted = (frontier.size >> TILE_LEVEL) - (base.size >> TILE_LEVEL)
        rows = _hash_array(tiles[len(tiles) - wanted * HASH_SIZE :])
        # With the tiles' hashes as leaves, the base must grow into the saved frontier.
        above = _frontier_above_tiles(base)
        grown = above.append(rows) if len(rows) == wanted else []
        if above.encode() != _frontier_above_tiles(frontier).encode():
            raise SnapshotDamagedError("The stored hashes do not agree with their snapshot.")
        tree._upper = [bytearray(hashes.tobytes()) for hashes in grown]
        first = max(base.size, frontier.size - frontier.size % TILE_RECORDS)
        if first < frontier.size:
            tree._edge += tree._read_ids(first, frontier.size)
        return tree

    @property
    def base(self) -> int:
        """The first position that the tree can prove."""
        return self._base.size

    @property
    def base_root(self) -> bytes:
        """The root of the tree before the base, 32 bytes."""
        return self._base.root()

    def frontier(self) -> Frontier:
        """Return a copy of the frontier."""
        return self._frontier.copy()

    @property
    def log_digest(self) -> bytes:
        """The log's digest after the tree's last record, which identifies its history; 32 bytes.

        Raises:
            DamagedError: The log cannot be read.
        """
        return self._log.digest_before(self.size) or b""

    def tiles(self) -> bytes:
        """Return the hashes of all complete tiles that end after the base, for `restore`."""
        return bytes(self._upper[0]) if self._upper else b""

    def rebase(self, base: Frontier) -> None:
        """Delete the data that is only needed to prove records before a given position.

        Args:
            base: The tree of the records before that position.
        """
        assert self.base <= base.size <= self.size, (
            "the new base lies between the old base and the tree's size"
        )
        for number, hashes in enumerate(self._upper):
            level = number + TILE_LEVEL
            del hashes[: ((base.size >> level) - (self.base >> level)) * HASH_SIZE]
        self._base = base.copy()
        self._peaks = _peaks_by_level(base)
        self._tiles.clear()
        self._trim_edge()

    @property
    def size(self) -> int:
        """The number of records in the tree."""
        return self._frontier.size

    def root(self) -> bytes:
        """Return the tree's current root, 32 bytes."""
        return self._frontier.root()

    def append(self, ids: Bytes) -> None:
        """Add the next records."""
        grown = self._frontier.append(ids)
        for number, hashes in enumerate(grown[TILE_LEVEL:]):
            if number == len(self._upper):
                self._upper.append(bytearray())
            self._upper[number] += hashes.tobytes()
        self._edge += ids.tobytes()
        self._trim_edge()

    def root_at(self, size: int) -> bytes:
        """Return the tree's root at an earlier size, 32 bytes.

        Args:
            size: From 1 to the tree's current size.

        Raises:
            PrunedError: The tree begins after that size.
            DamagedError: The log cannot be read.
        """
        assert size <= self.size, "the tree is smaller than that"
        return self.root() if size == self.size else root_at(size, self._subtree_hash)

    def check(self, checkpoint: Checkpoint) -> None:
        """Check that an earlier signed checkpoint belongs to this tree.

        Raises:
            CheckpointMismatchError: The checkpoint belongs to a longer or another log.
            DamagedError: The log cannot be read.
        """
        if checkpoint.size > self.size:
            raise CheckpointMismatchError(
                f"A checkpoint of {checkpoint.size} transactions was signed, but the log ends at "
                f"{self.size}; restore the data directory from a copy.",
                position=self.size,
            )
        # Pruned records need no comparison: a quorum signed a later tree before they were pruned.
        size = checkpoint.size
        if size and self.base <= size and self.root_at(size) != checkpoint.root:
            raise CheckpointMismatchError(
                f"The log's first {size} transactions differ from the signed ones: restore the data"
                " directory from a copy."
            )

    def inclusion(self, position: int, *, size: int) -> list[bytes]:
        """Return the proof that the tree of this size contains a record: hashes from the bottom up.

        Args:
            position: The record's position.
            size: The size of the tree, at most its current size.

        Raises:
            TreeSizeError: That tree does not contain the record.
            PrunedError: The tree begins after the record.
            DamagedError: The log cannot be read.
        """
        assert size <= self.size, "the tree is smaller than that"
        if position < self.base:
            raise PrunedError(first=self.base)
        return inclusion_proof(position, size, self._subtree_hash)

    def _subtree_hash(self, level: int, index: int) -> bytes:
        """Return the hash of a complete subtree, from the place that has it."""
        base = self.base
        before_base = base >> level  # the number of this level's subtrees that end by the base
        if index < before_base:
            # Of these, only the last can be a peak of the base, and only if it has no sibling yet.
            if index == before_base - 1 and before_base % 2:
                return self._peaks[level]
            raise PrunedError(first=max(base, self._log.first))
        if level >= TILE_LEVEL:
            start = (index - before_base) * HASH_SIZE
            return bytes(self._upper[level - TILE_LEVEL][start : start + HASH_SIZE])
        tile, place = divmod(index, TILE_RECORDS >> level)
        if tile * TILE_RECORDS < base:
            return self._cut_tile_hash(level, index)
        if tile == self.size >> TILE_LEVEL:
            return self._edge_hash(level, place)
        return bytes(self._complete_tile(tile)[level][place].tobytes())

    def _cut_tile_hash(self, level: int, index: int) -> bytes:
        """Return the hash of a subtree in the first tile, which pruning may have cut."""
        if level:
            return node_hash(
                self._subtree_hash(level - 1, 2 * index),
                self._subtree_hash(level - 1, 2 * index + 1),
            )
        edge_first = self.size - len(self._edge) // HASH_SIZE
        if index >= edge_first:
            start = (index - edge_first) * HASH_SIZE
            return bytes(self._edge[start : start + HASH_SIZE])
        return self._read_ids(index, index + 1)

    def _trim_edge(self) -> None:
        """Drop the ids of tiles that are complete now.

        Only those of the last, incomplete tile are kept.
        """
        first = max(self.base, self.size - self.size % TILE_RECORDS)
        if gone := len(self._edge) - (self.size - first) * HASH_SIZE:
            del self._edge[:gone]
            self._edge_hashes.clear()

    def _edge_hash(self, level: int, place: int) -> bytes:
        """Return the hash of a complete subtree in the last tile, which is incomplete.

        This hash never changes.
        """
        if (level, place) not in self._edge_hashes:
            width = HASH_SIZE << level
            leaves = _hash_array(bytes(self._edge[place * width : (place + 1) * width]))
            self._edge_hashes[level, place] = Frontier().append(leaves)[level].tobytes()
        return self._edge_hashes[level, place]

    def _complete_tile(self, tile: int) -> _Tile:
        """Return a complete tile, from memory or computed from the log."""
        if tile not in self._tiles:
            ids = self._read_ids(tile * TILE_RECORDS, (tile + 1) * TILE_RECORDS)
            self._tiles[tile] = Frontier().append(_hash_array(ids))
            while len(self._tiles) > TILES_MAX:
                self._tiles.popitem(last=False)
        self._tiles.move_to_end(tile)
        return self._tiles[tile]

    def _read_ids(self, start: int, stop: int) -> bytes:
        """Read ids from the log, from one position up to another (exclusive)."""
        first_logged = min(max(start, self._log.first), stop)
        ids = b"" if self._pruned is None else self._pruned.read(start, first_logged)
        ids += self._read_logged_ids(first_logged, stop) if first_logged < stop else b""
        if len(ids) != (stop - start) * HASH_SIZE:
            raise LogDamagedError(
                f"The log no longer has all transactions from position {start} to {stop - 1}:"
                " restore the data directory from a copy."
            )
        return ids

    def _read_logged_ids(self, start: int, stop: int) -> bytes:
        parts = []
        for entry in self._log.entries(start, stop=stop):
            ids = record_ids(parse_records(entry.records))
            # The first and the last entry may reach beyond the range.
            parts.append(ids[max(0, start - entry.first) : stop - entry.first].tobytes())
        return b"".join(parts)


def _peaks_by_level(frontier: Frontier) -> dict[int, bytes]:
    """Return the roots of a frontier's complete subtrees by level."""
    size = frontier.size
    hashes = frontier.encode()[_SIZE_BYTES:]
    levels = [level for level in reversed(range(size.bit_length())) if size >> level & 1]
    return {
        level: hashes[place * HASH_SIZE : (place + 1) * HASH_SIZE]
        for place, level in enumerate(levels)
    }


def _frontier_above_tiles(frontier: Frontier) -> Frontier:
    """Return the part of a frontier above the tiles' roots, as a tree over these roots."""
    size = frontier.size >> TILE_LEVEL
    hashes = frontier.encode()[_SIZE_BYTES:][: size.bit_count() * HASH_SIZE]
    return Frontier.decode(size.to_bytes(_SIZE_BYTES, "little") + hashes)


def _hash_array(hashes: bytes) -> Bytes:
    """Return hashes as an array, shape (n, 32), without copying."""
    return np.frombuffer(hashes, np.uint8).reshape(-1, HASH_SIZE)
