"""The frontier: it grows in any batches, knows its root, and survives being written down."""

from itertools import pairwise

import numpy as np
import pytest

from ledger_core import EMPTY_ROOT, DamagedFrontierError, Frontier, node_hash
from ledger_core.errors import BatchError
from tests.support.ledger.stored_tree import LEAVES, ROOTS, numbered, rows_of, tree_of

EMPTY_ROOT_PUBLISHED = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"


def test_empty_tree_has_the_rfc_6962_empty_root() -> None:
    tree = Frontier()
    assert tree.size == 0
    assert tree.root() == EMPTY_ROOT == bytes.fromhex(EMPTY_ROOT_PUBLISHED)


def test_roots_match_the_published_test_vectors() -> None:
    tree = Frontier()
    for leaf, root in zip(LEAVES, ROOTS, strict=True):
        tree.append(rows_of([leaf]))
        assert tree.root() == root


@pytest.mark.parametrize("batches", [[8], [1, 7], [3, 0, 5], [5, 2, 1], [4, 4]])
def test_root_does_not_depend_on_how_leaves_are_batched(batches: list[int]) -> None:
    tree = Frontier()
    ends = [0, *np.cumsum(batches).tolist()]
    for start, end in pairwise(ends):
        tree.append(rows_of(LEAVES[start:end]))
    assert tree.size == 8
    assert tree.root() == ROOTS[-1]


def test_append_returns_each_newly_completed_subtree_once() -> None:
    tree = Frontier()
    assert [len(rows) for rows in tree.append(rows_of(LEAVES[:3]))] == [3, 1]
    leaves, pairs, fours = tree.append(rows_of(LEAVES[3:5]))
    assert leaves.tobytes() == b"".join(LEAVES[3:5])
    assert pairs.tobytes() == node_hash(LEAVES[2], LEAVES[3])
    assert fours.tobytes() == ROOTS[3]
    assert tree.append(rows_of([])) == []
    assert tree.root() == ROOTS[4]


@pytest.mark.parametrize(
    "ids",
    [np.zeros((2, 31), np.uint8), np.zeros(32, np.uint8), np.zeros((1, 32), np.int64)],
    ids=["short", "flat", "wide"],
)
def test_array_of_wrong_shape_or_type_is_refused_and_the_tree_is_unchanged(
    ids: np.ndarray[tuple[int, ...], np.dtype[np.uint8]],
) -> None:
    tree = Frontier()
    tree.append(rows_of(LEAVES[:3]))
    with pytest.raises(BatchError, match=r"ids as uint8 of shape \(n, 32\)"):
        tree.append(ids)
    assert (tree.size, tree.root()) == (3, ROOTS[2])


def test_appending_to_a_copy_leaves_the_original_unchanged() -> None:
    tree = tree_of(LEAVES[:5]).frontier
    twin = tree.copy()
    twin.append(rows_of(LEAVES[5:]))
    assert (twin.size, twin.root()) == (8, ROOTS[7])
    assert (tree.size, tree.root()) == (5, ROOTS[4])


@pytest.mark.parametrize("size", range(9))
def test_decoded_frontier_grows_to_the_same_root(size: int) -> None:
    before = tree_of(LEAVES[:size]).frontier
    tree = Frontier.decode(before.encode())
    assert (tree.size, tree.root()) == (size, before.root())
    tree.append(rows_of(LEAVES[size:]))
    assert tree.root() == ROOTS[7]


def test_encoded_frontier_size_is_logarithmic_in_the_tree_size() -> None:
    """It has 8 bytes, and a hash for each set bit of the size."""
    tree = tree_of(numbered(1_023)).frontier
    assert len(tree.encode()) == 8 + 10 * 32
    tree.append(rows_of(numbered(1)))
    assert len(tree.encode()) == 8 + 32


@pytest.mark.parametrize(
    "data",
    [
        b"",
        bytes(7),
        bytes(9),
        bytes([3]) + bytes(7 + 32),
        bytes([3]) + bytes(7 + 96),
        bytes([255] * 8) + bytes(64 * 32),
    ],
    ids=["empty", "short", "long", "too few", "too many", "endless"],
)
def test_encoded_frontier_of_the_wrong_length_is_refused(data: bytes) -> None:
    with pytest.raises(
        DamagedFrontierError, match="frontier of the Merkle tree has a wrong length"
    ):
        Frontier.decode(data)
