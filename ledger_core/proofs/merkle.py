"""The Merkle tree of RFC 6962 over the accepted records, which grows with each batch.

The id of a record is its leaf hash, so the leaves need not be computed. Only the frontier is kept
in memory: the roots of the complete subtrees from left to right, at most one for each power of two.
This is enough to compute the root and to add leaves. Everything else can be stored, or computed
again when it is needed, see `ledger_core.proofs.merkle_proofs`.
"""

from hashlib import sha256
from typing import Self

import numpy as np

from ledger_core.errors import BatchError, DamagedFrontierError
from ledger_core.limits import SIZE_MAX
from ledger_core.record_form import EMPTY_ROOT, HASH_SIZE
from ledger_core.records import HASHING, NODE_PREFIX, Bytes, id_rows

__all__ = ["EMPTY_ROOT", "HASH_SIZE", "NODE_PREFIX", "Frontier", "node_hash"]

_SIZE_BYTES = 8


def node_hash(left: bytes, right: bytes) -> bytes:
    """Return the hash of the node above two neighbours.

    Args:
        left: Hash of the left subtree, 32 bytes.
        right: Hash of the right subtree, 32 bytes.

    >>> node_hash(bytes(32), bytes(32)).hex()[:16]
    'ae0798d0ecaed2b7'
    """
    return sha256(b"\x01" + left + right).digest()


class Frontier:
    """A growing tree; its size and root are always known, and it needs only one kilobyte.

    >>> tree = Frontier()
    >>> tree.size, tree.root() == EMPTY_ROOT
    (0, True)
    """

    __slots__ = ("_peaks", "_size")

    def __init__(self) -> None:
        """Create an empty tree."""
        self._size = 0
        # The root of each complete subtree by its level (2**level leaves); the levels are the bits
        # of the size that are set.
        self._peaks: dict[int, bytes] = {}

    @property
    def size(self) -> int:
        """The number of leaves."""
        return self._size

    def append(self, ids: Bytes) -> list[Bytes]:
        """Add leaves at the right end.

        Args:
            ids: Leaf hashes in order, uint8, shape (n, 32).

        Returns:
            The hashes of all subtrees that these leaves complete, to be stored: one array for each
            level, from 0 up, in order, uint8, shape (m, 32). In its level, the first hash of an
            array has the index `size >> level`, where `size` is the number of leaves before the
            call. Level 0 is `ids` itself.

        Raises:
            BatchError: When the array has another shape or type.

        >>> tree = Frontier()
        >>> [len(level) for level in tree.append(np.zeros((7, 32), np.uint8))]
        [7, 3, 1]
        """
        ids = id_rows(ids)
        if ids.dtype != np.uint8 or ids.ndim != 2 or ids.shape[1] != HASH_SIZE:
            raise BatchError(
                f"Expected ids as uint8 of shape (n, {HASH_SIZE}), not {ids.dtype} of "
                f"{ids.shape}: give one row for each record."
            )
        assert self._size + len(ids) <= SIZE_MAX
        grown: list[Bytes] = []
        level = 0
        rows = ids
        while len(rows):
            grown.append(rows)
            rows = self._add_to_level(level, rows)
            level += 1
        self._size += len(ids)
        assert len(self._peaks) == self._size.bit_count()
        return grown

    def root(self) -> bytes:
        """Return the tree's current root, 32 bytes.

        >>> tree = Frontier()
        >>> _ = tree.append(np.zeros((2, 32), np.uint8))
        >>> tree.root() == node_hash(bytes(32), bytes(32))
        True
        """
        root = b""
        for level in sorted(self._peaks):
            root = node_hash(self._peaks[level], root) if root else self._peaks[level]
        return root or EMPTY_ROOT

    def copy(self) -> Self:
        """Return an independent copy, for example to test the effect of new leaves.

        >>> tree = Frontier()
        >>> _ = tree.copy().append(np.zeros((2, 32), np.uint8))
        >>> tree.size
        0
        """
        return type(self).decode(self.encode())

    def encode(self) -> bytes:
        """Return the frontier for a snapshot: the size (8 bytes, little-endian), then its hashes.

        The hashes are ordered from left to right, so the largest subtree comes first.

        >>> len(Frontier().encode())
        8
        """
        peaks = (self._peaks[level] for level in sorted(self._peaks, reverse=True))
        return self._size.to_bytes(_SIZE_BYTES, "little") + b"".join(peaks)

    @classmethod
    def decode(cls, data: bytes) -> Self:
        """Create the tree from the result of `encode`.

        This checks only the format: compare the root with the root in a signed checkpoint.

        Raises:
            DamagedFrontierError: When the length does not match the size.

        >>> Frontier.decode(Frontier().encode()).size
        0
        """
        size = int.from_bytes(data[:_SIZE_BYTES], "little")
        if size > SIZE_MAX or len(data) != _SIZE_BYTES + HASH_SIZE * size.bit_count():
            raise DamagedFrontierError(
                f"The stored frontier of the Merkle tree has a wrong length, {len(data)} bytes:"
                " restore the snapshot, or rebuild the tree from the log."
            )
        tree = cls()
        tree._size = size
        levels = [level for level in reversed(range(size.bit_length())) if size >> level & 1]
        for number, level in enumerate(levels):
            start = _SIZE_BYTES + number * HASH_SIZE
            tree._peaks[level] = bytes(data[start : start + HASH_SIZE])
        return tree

    def _add_to_level(self, level: int, rows: Bytes) -> Bytes:
        """Add nodes to a level, and return the hashes above each complete pair.

        A last node without a neighbour is kept for the next call.
        """
        peak = self._peaks.pop(level, None)
        if peak is not None:
            rows = np.vstack([np.frombuffer(peak, np.uint8), rows])
        if len(rows) % 2:
            self._peaks[level] = rows[-1].tobytes()
            rows = rows[:-1]
        return _hash_pairs(rows)


def _hash_pairs(rows: Bytes) -> Bytes:
    """Hash neighbours two by two: shape (2 * n, 32) to shape (n, 32)."""
    pairs = np.ascontiguousarray(rows).reshape(-1, 2 * HASH_SIZE)
    return HASHING.pairs(pairs)
