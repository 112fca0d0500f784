"""Proofs: the published ones come out, and nothing else is accepted."""

import pytest

from ledger_core import InclusionError, inclusion_proof, root_at, verify_inclusion
from ledger_core.errors import ConsistencyError, TreeSizeError
from ledger_core.proofs.merkle_proofs import consistency_proof, verify_consistency
from tests.support.ledger.stored_tree import LEAVES, ROOTS, tree_of

TREE = tree_of(LEAVES)

NODES = {
    "b": "96a296d224f285c67bee93c30f8a309157f0daa35dc5b87e410b78630a09cfc7",
    "cd": "5f083f0a1a33ca076a95279832580db3e0ef4584bdff1f54c8a360f50de3031e",
    "ef": "0ebc5d3437fbe2db158b9f126a1d118e308181031d0a949f8dededebc558ef6a",
    "gh": "ca854ea128ed050b41b35ffc1b87b8eb2bde461e9e3b5596ece6b9d5975a0ae0",
    "e": "bc1a0643b12e4d2d7c77918f44e0f4f79a838b6cf9ec5b5c283e1f4d88599e6b",
    "f": "4271a26be0d8a84f0bd54c8c302e7cb3a3b5d1fa6780a40bcce2873477dab658",
    "g": "b08693ec2e721597130641e8211e7eedccb4c26413963eee6c1e2ed16ffb1a5f",
    "efgh": "6b47aaf29ee3c2af9af889bc1fb9254dabd31177f16232dd6aab035ca39bf6e4",
    "a": ROOTS[0].hex(),
    "ab": ROOTS[1].hex(),
    "abcd": ROOTS[3].hex(),
}
"""Published nodes of the tree over the leaves a to h."""

INCLUSION = {
    (0, 1): "",
    (0, 8): "b cd efgh",
    (5, 8): "e gh abcd",
    (2, 3): "ab",
    (1, 5): "a cd e",
}
"""Published proofs: index and size, then the nodes of the path."""

CONSISTENCY = {
    (1, 1): "",
    (1, 8): "b cd efgh",
    (6, 8): "ef gh abcd",
    (2, 5): "cd e",
    (6, 7): "ef g abcd",
    (5, 6): "e f abcd",
}
"""Proofs of published nodes: both sizes, then the nodes of the path."""


def nodes(names: str) -> list[bytes]:
    """Return published nodes."""
    return [bytes.fromhex(NODES[name]) for name in names.split()]


@pytest.mark.parametrize(("leaf", "names"), INCLUSION.items())
def test_inclusion_proofs_match_the_published_vectors_and_verify(
    leaf: tuple[int, int], names: str
) -> None:
    index, size = leaf
    path = inclusion_proof(index, size, TREE.read)
    assert path == nodes(names)
    verify_inclusion(LEAVES[index], index=index, size=size, path=path, root=ROOTS[size - 1])


@pytest.mark.parametrize(("sizes", "names"), CONSISTENCY.items())
def test_consistency_proofs_match_the_published_vectors_and_verify(
    sizes: tuple[int, int], names: str
) -> None:
    old, new = sizes
    path = consistency_proof(old, new, TREE.read)
    assert path == nodes(names)
    verify_consistency(
        path, old_size=old, new_size=new, old_root=ROOTS[old - 1], new_root=ROOTS[new - 1]
    )


def test_roots_of_earlier_sizes_are_computed_from_stored_subtrees() -> None:
    assert [root_at(size, TREE.read) for size in range(1, 9)] == ROOTS


@pytest.mark.parametrize(("index", "size"), [(0, 0), (8, 8), (-1, 8)])
def test_leaf_index_outside_the_tree_is_refused(index: int, size: int) -> None:
    with pytest.raises(TreeSizeError, match=f"A tree of {size} leaves has no leaf {index}"):
        inclusion_proof(index, size, TREE.read)
    with pytest.raises(InclusionError, match=f"so none at position {index}"):
        verify_inclusion(LEAVES[0], index=index, size=size, path=[], root=LEAVES[0])


@pytest.mark.parametrize(("old", "new"), [(5, 4), (-1, 4)])
def test_consistency_proof_for_a_shrinking_tree_is_refused(old: int, new: int) -> None:
    with pytest.raises(TreeSizeError, match=f"The old tree has {old} leaves, the new one only"):
        consistency_proof(old, new, TREE.read)
    with pytest.raises(ConsistencyError, match=f"shrank from {old} to {new}"):
        verify_consistency([], old_size=old, new_size=new, old_root=ROOTS[4], new_root=ROOTS[3])


def test_reading_the_root_of_size_zero_from_subtrees_raises() -> None:
    """Its root is a constant, not something to read."""
    with pytest.raises(TreeSizeError, match="A tree of 0 leaves has no subtrees"):
        root_at(0, TREE.read)


@pytest.mark.parametrize("path", ["b cd", "b cd efgh a", "", "cd b efgh", "b cd abcd"])
def test_wrong_inclusion_path_is_refused(path: str) -> None:
    """A path that is too short, too long, in disorder or of another node is refused."""
    with pytest.raises(InclusionError, match="position 0"):
        verify_inclusion(LEAVES[0], index=0, size=8, path=nodes(path), root=ROOTS[7])


def test_leaf_hash_of_the_wrong_length_is_refused() -> None:
    with pytest.raises(InclusionError, match="The proof for position 0 of 1 has 0 hashes"):
        verify_inclusion(b"", index=0, size=1, path=[], root=b"")


def test_every_tree_is_consistent_with_the_empty_tree_by_an_empty_proof() -> None:
    assert consistency_proof(0, 8, TREE.read) == []
    sizes = {"old_size": 0, "new_size": 8}
    verify_consistency([], **sizes, old_root=b"", new_root=ROOTS[7])
    with pytest.raises(ConsistencyError, match="two different trees of 8 leaves"):
        verify_consistency(nodes("a"), **sizes, old_root=b"", new_root=ROOTS[7])


def test_same_size_with_different_roots_is_inconsistent() -> None:
    with pytest.raises(ConsistencyError, match="two different trees of 8 leaves"):
        verify_consistency([], old_size=8, new_size=8, old_root=ROOTS[6], new_root=ROOTS[7])


@pytest.mark.parametrize(
    ("old", "path"),
    [(6, "ef gh"), (6, "ef gh abcd a"), (6, ""), (6, "gh ef abcd"), (4, ""), (4, "efgh a"),
     (7, "ef gh abcd")],
)  # fmt: skip
def test_wrong_consistency_path_is_refused(old: int, path: str) -> None:
    """A path that is too short, too long, in disorder or between other sizes is refused."""
    with pytest.raises(ConsistencyError, match=f"does not begin with the earlier tree of {old}"):
        verify_consistency(
            nodes(path), old_size=old, new_size=8, old_root=ROOTS[old - 1], new_root=ROOTS[7]
        )
