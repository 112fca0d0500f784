"""Proofs about the tree as in RFC 6962, so that other projects' programs accept them.

An *inclusion proof* shows that a tree contains a leaf at an index, a *consistency proof* that a
larger tree begins with all leaves of a smaller one. Creating a proof needs hashes of complete
subtrees, which are read from storage; verifying one needs only the roots.
"""

from collections.abc import Callable, Sequence

from ledger_core.errors import ConsistencyError, InclusionError, TreeSizeError
from ledger_core.proofs.merkle import HASH_SIZE, node_hash
from ledger_core.record_form import as_id, as_integer

ReadSubtree = Callable[[int, int], bytes]
"""A function `read(level, index)` that returns the hash of a complete subtree, 32 bytes. The
subtree covers the leaves from `index * 2**level` (inclusive) to `(index + 1) * 2**level`
(exclusive)."""


def root_at(size: int, read: ReadSubtree) -> bytes:
    """Return the root that the tree had at an earlier size.

    Args:
        size: The number of leaves at that time, at least one.
        read: Returns hashes of complete subtrees.

    Raises:
        TreeSizeError: When the size is less than one.

    >>> root_at(2, lambda level, index: bytes([level, index]) * 16).hex()[:8]
    '01000100'
    """
    if size < 1:
        raise TreeSizeError(f"A tree of {size} leaves has no subtrees: ask for one leaf or more.")
    return _range_hash(0, as_integer(size, "size"), read)


def inclusion_proof(index: int, size: int, read: ReadSubtree) -> list[bytes]:
    """Return the proof of a leaf at an index: PATH(index, D[size]) of RFC 6962, section 2.1.1.

    Args:
        index: The leaf's index, from 0.
        size: The number of leaves in the tree.
        read: Returns hashes of complete subtrees.

    Returns:
        Hashes of 32 bytes, from the leaf's neighbour up to the root's child.

    Raises:
        TreeSizeError: When the tree does not have this leaf.

    >>> def read(level, index): return bytes([level, index]) * 16
    >>> [hash[:2].hex() for hash in inclusion_proof(0, 3, read)]
    ['0001', '0002']
    """
    index = as_integer(index, "index")
    size = as_integer(size, "size")
    if not 0 <= index < size:
        raise TreeSizeError(f"A tree of {size} leaves has no leaf {index}: take a larger tree.")
    path: list[bytes] = []
    start = 0
    stop = size
    while stop - start > 1:
        middle = start + _left_width(stop - start)
        if index < middle:
            path.append(_range_hash(middle, stop, read))
            stop = middle
        else:
            path.append(_range_hash(start, middle, read))
            start = middle
    return path[::-1]


def consistency_proof(old_size: int, new_size: int, read: ReadSubtree) -> list[bytes]:
    """Return the proof that a tree only grew: PROOF(old, D[new]) of RFC 6962, section 2.1.2.

    Args:
        old_size: Leaves of the smaller tree.
        new_size: Leaves of the larger tree.
        read: Returns hashes of complete subtrees.

    Returns:
        Hashes of 32 bytes; none if the smaller tree is empty or the sizes are equal.

    Raises:
        TreeSizeError: When the old size is larger than the new one.

    >>> consistency_proof(3, 3, lambda level, index: bytes(32))
    []
    """
    old_size = as_integer(old_size, "old_size")
    new_size = as_integer(new_size, "new_size")
    if not 0 <= old_size <= new_size:
        raise TreeSizeError(
            f"The old tree has {old_size} leaves, the new one only {new_size}: swap the sizes."
        )
    path: list[bytes] = []
    start = 0
    stop = new_size
    while stop != old_size and old_size:
        middle = start + _left_width(stop - start)
        if old_size <= middle:
            path.append(_range_hash(middle, stop, read))
            stop = middle
        else:
            path.append(_range_hash(start, middle, read))
            start = middle
    if start:
        # The verifier only knows the smaller tree's root, not its last subtree.
        path.append(_range_hash(start, stop, read))
    return path[::-1]


def verify_inclusion(
    leaf: bytes, *, index: int, size: int, path: Sequence[bytes], root: bytes
) -> None:
    """Check that a tree with a given root contains a leaf at an index.

    Args:
        leaf: The leaf hash, 32 bytes; for a record this is its id.
        index: The leaf's expected index, from 0.
        size: The number of leaves in the tree.
        path: The inclusion proof.
        root: The trusted root, 32 bytes.

    Raises:
        InclusionError: When the proof does not lead from the leaf to the root.

    >>> verify_inclusion(bytes(32), index=0, size=1, path=[], root=bytes(32))
    """
    leaf = as_id(leaf, "leaf")
    root = as_id(root, "root")
    index = as_integer(index, "index")
    size = as_integer(size, "size")
    if not 0 <= index < size:
        raise InclusionError(f"The tree has {size} leaves, so none at position {index}.")
    if len(leaf) != HASH_SIZE or len(path) != _path_length(index, size):
        raise InclusionError(
            f"The proof for position {index} of {size} has {len(path)} hashes, but needs"
            f" {_path_length(index, size)}."
        )
    # The indexes of the current node and of the last node on its level; odd means a right child.
    node = index
    last = size - 1
    computed = leaf
    for neighbour in (as_id(each, "hash") for each in path):
        while node == last and not node & 1:
            # The last node of a level has no neighbour and is moved up unchanged.
            node = node >> 1
            last = last >> 1
        pair = (neighbour, computed) if node & 1 else (computed, neighbour)
        computed = node_hash(*pair)
        node = node >> 1
        last = last >> 1
    if computed != root:
        raise InclusionError(
            f"The transaction at position {index} is not in the signed checkpoint."
        )


def verify_consistency(
    path: Sequence[bytes], *, old_size: int, new_size: int, old_root: bytes, new_root: bytes
) -> None:
    """Check that the larger tree begins with all leaves of the smaller one.

    Args:
        path: The consistency proof.
        old_size: Leaves of the smaller tree.
        new_size: Leaves of the larger tree.
        old_root: Root of the smaller tree, 32 bytes; ignored if that tree is empty.
        new_root: Root of the larger tree, 32 bytes.

    Raises:
        ConsistencyError: When the proof does not lead to both roots.

    >>> verify_consistency([], old_size=1, new_size=1, old_root=bytes(32), new_root=bytes(32))
    """
    old_root = as_id(old_root, "old_root") if old_size else b""
    new_root = as_id(new_root, "new_root")
    if not 0 <= old_size <= new_size:
        raise ConsistencyError(f"The tree shrank from {old_size} to {new_size} leaves.")
    if old_size in (0, new_size):
        if path or (old_size and old_root != new_root):
            raise ConsistencyError(f"There are two different trees of {new_size} leaves.")
        return
    hashes = [as_id(each, "hash") for each in path]
    if old_size & (old_size - 1) == 0:
        # If the smaller tree is one complete subtree, the proof begins with its root, which is
        # omitted.
        hashes.insert(0, old_root)
    if not hashes or (old_root, new_root) != _both_roots(hashes, old_size, new_size):
        raise ConsistencyError(
            f"The tree of {new_size} leaves does not begin with the earlier tree of {old_size}:"
            " history was changed, or the proof is wrong."
        )


def _left_width(count: int) -> int:
    """Return the largest power of two below a count: the number of leaves below the left child."""
    return 1 << (count - 1).bit_length() - 1


def _range_hash(start: int, stop: int, read: ReadSubtree) -> bytes:
    """Return the hash of the Merkle node above the leaves from `start` to `stop`."""
    peaks: list[bytes] = []
    while start < stop:
        level = (stop - start).bit_length() - 1
        assert start % (1 << level) == 0
        peaks.append(as_id(read(level, start >> level), "hash"))
        start += 1 << level
    root = peaks.pop()
    while peaks:
        root = node_hash(peaks.pop(), root)
    return root


def _path_length(index: int, size: int) -> int:
    """Return the number of hashes in a leaf's inclusion proof."""
    last = size - 1
    # Up to the level where the paths of the leaf and the last leaf meet, each level has a
    # neighbour; above it, only levels where the path is a right child.
    meeting = (index ^ last).bit_length()
    return meeting + (index >> meeting).bit_count()


def _both_roots(
    hashes: Sequence[bytes], old_size: int, new_size: int
) -> tuple[bytes, bytes] | None:
    """Compute the roots of both trees from a proof; None if its length is wrong.

    The walk goes up from the old tree's last leaf. `node` is the index on the current level, and
    `last` that of the new tree's last node there. A left neighbour belongs to both trees, a right
    one only to the new tree.
    """
    node = old_size - 1
    last = new_size - 1
    while node & 1:  # Go up to the old tree's last complete subtree, whose hash comes first.
        node = node >> 1
        last = last >> 1
    old = hashes[0]
    new = old
    for neighbour in hashes[1:]:
        if not last:
            return None
        if node & 1 or node == last:
            old = node_hash(neighbour, old)
            new = node_hash(neighbour, new)
            while node and not node & 1:  # Skip the levels on which it had no neighbour.
                node = node >> 1
                last = last >> 1
        else:
            new = node_hash(new, neighbour)
        node = node >> 1
        last = last >> 1
    return None if last else (old, new)
