"""The tree over a log: RFC 6962's roots, and proofs about any of its past that is still there."""

import random

import pytest

from ledger_core import RECORD_SIZE, Bytes, Frontier, parse_records, record_ids, verify_inclusion
from tangleway.node.cosigning.tree import TILE_RECORDS, TILES_MAX, Tree
from tangleway.node.errors import LogDamagedError, PrunedError, SnapshotDamagedError
from tangleway.node.log import LogEntry
from tests.support.node.memory_log import MemoryLog
from tests.support.shares import one_in, slow_after

SIZE = 3 * TILE_RECORDS + 77


def record(number: int) -> bytes:
    """Return 256 bytes that tell records apart; a tree does not read them."""
    return number.to_bytes(8, "little") * (RECORD_SIZE // 8)


def ids(first: int, stop: int) -> Bytes:
    """Return the ids of records."""
    return record_ids(parse_records(b"".join(record(number) for number in range(first, stop))))


async def grown(size: int = SIZE, *, batch: int = 100) -> Tree:
    """Grow a tree over a log, a batch at a time."""
    log = MemoryLog()
    tree = Tree(log)
    for first in range(0, size, batch):
        stop = min(first + batch, size)
        records = b"".join(record(number) for number in range(first, stop))
        await log.append(LogEntry(first=first, at_us=first, records=records))
        tree.append(ids(first, stop))
    return tree


def root(size: int) -> bytes:
    """Return the root over the first records."""
    frontier = Frontier()
    frontier.append(ids(0, size))
    return frontier.root()


@pytest.mark.parametrize("size", [1, 2, 255, 256, 257, 511, 512, 700, SIZE])
async def test_merkle_root_of_any_earlier_size_is_correct(size: int) -> None:
    assert (await grown()).root_at(size) == root(size)


@pytest.mark.parametrize("batch", [1, 256, 1_000])
async def test_merkle_roots_do_not_depend_on_the_batch_size(batch: int) -> None:
    tree = await grown(batch=batch)
    assert (tree.size, tree.root(), tree.root_at(600)) == (SIZE, root(SIZE), root(600))


@pytest.mark.parametrize(("position", "size"), [(0, 1), (0, SIZE), (255, 300), (800, SIZE)])
async def test_inclusion_proof_verifies_against_the_root_of_the_given_size(
    position: int, size: int
) -> None:
    path = (await grown()).inclusion(position, size=size)
    leaf = ids(position, position + 1).tobytes()
    verify_inclusion(leaf, index=position, size=size, path=path, root=root(size))


async def test_inclusion_proofs_stay_valid_when_requested_between_appends() -> None:
    """Hashes cached for a proof must not be used for the next tile."""
    log = MemoryLog()
    tree = Tree(log)
    for first in range(0, 2 * TILE_RECORDS, 50):
        records = b"".join(record(number) for number in range(first, first + 50))
        await log.append(LogEntry(first=first, at_us=first, records=records))
        tree.append(ids(first, first + 50))
        path = tree.inclusion(first, size=tree.size)
        leaf = ids(first, first + 1).tobytes()
        verify_inclusion(leaf, index=first, size=tree.size, path=path, root=root(tree.size))


@pytest.mark.heavy
async def test_tiles_in_memory_are_bounded() -> None:
    """It stays within a mebibyte, even if proofs cover the whole log."""
    tree = await grown((TILES_MAX + 3) * TILE_RECORDS, batch=4_096)
    for tile in range(TILES_MAX + 2):
        tree.inclusion(tile * TILE_RECORDS, size=tree.size)
    assert len(tree._tiles) == TILES_MAX


async def test_inclusion_proof_raises_if_the_records_are_missing_from_the_log() -> None:
    tree = await grown()
    log = tree._log
    assert isinstance(log, MemoryLog)
    log.shelf.entries.clear()
    log.shelf.digests.clear()
    with pytest.raises(LogDamagedError, match="position 0 to 255"):
        tree.inclusion(3, size=SIZE)


BASES = [0, 1, 255, 256, 257, 511, 512, 700, SIZE]


def frontier(size: int) -> Frontier:
    """Return the frontier of the first records."""
    tree = Frontier()
    tree.append(ids(0, size))
    return tree


async def log_from(first: int, *, size: int = SIZE, batch: int = 30) -> MemoryLog:
    """Return a log that has the records from a position on."""
    log = MemoryLog()
    await log.begin(first, bytes(32))
    for start in range(first, size, batch):
        stop = min(start + batch, size)
        records = b"".join(record(number) for number in range(start, stop))
        await log.append(LogEntry(first=start, at_us=start, records=records))
    return log


def check(tree: Tree, *, size: int = SIZE) -> None:
    """Check roots and proofs of everything from the base on."""
    chosen = random.Random(7)
    assert tree.root() == root(size)
    for position in {tree.base, size - 1, *(chosen.randrange(tree.base, size) for _ in range(9))}:
        for end in {position + 1, size, chosen.randrange(position + 1, size + 1)}:
            leaf = ids(position, position + 1).tobytes()
            path = tree.inclusion(position, size=end)
            verify_inclusion(leaf, index=position, size=end, path=path, root=root(end))
            assert tree.root_at(end) == root(end)


@pytest.mark.heavy
@pytest.mark.parametrize("base", BASES[:-1])
async def test_tree_over_a_pruned_log_gives_the_same_roots_and_proofs(base: int) -> None:
    tree = Tree(await log_from(base), base=frontier(base))
    for first in range(base, SIZE, 90):
        tree.append(ids(first, min(first + 90, SIZE)))
    check(tree)
    assert tree.base_root == root(base) if base else tree.base == 0


@pytest.mark.heavy
@pytest.mark.parametrize("base", one_in(3, BASES))
@pytest.mark.parametrize("size", slow_after(1, [257, 700]))
async def test_tree_restored_from_stored_hashes_gives_the_same_roots_and_proofs(
    base: int, size: int
) -> None:
    if base > size:
        base, size = size, base
    whole = Tree(await log_from(0, size=size))
    whole.append(ids(0, size))
    tree = Tree.restore(
        await log_from(base), base=frontier(base), frontier=frontier(size), tiles=whole.tiles()
    )
    tree.append(ids(size, SIZE))
    if base < SIZE:
        check(tree)


@pytest.mark.heavy
@pytest.mark.parametrize("base", BASES[:-1])
async def test_merkle_tree_pruned_in_steps_equals_one_built_from_the_pruned_log(base: int) -> None:
    log = await log_from(0)
    tree = Tree(log)
    tree.append(ids(0, SIZE - 5))
    tree.inclusion(3, size=SIZE - 5)
    for step in sorted({base // 2, base}):
        tree.rebase(frontier(step))
    tree.append(ids(SIZE - 5, SIZE))
    await log.prune(base)
    check(tree)
    fresh = Tree(await log_from(base), base=frontier(base))
    fresh.append(ids(base, SIZE))
    assert fresh.tiles() == tree.tiles()


@pytest.mark.parametrize("base", BASES[1:-1])
async def test_proof_for_a_pruned_position_raises_pruned_error(base: int) -> None:
    tree = Tree(await log_from(base), base=frontier(base))
    tree.append(ids(base, SIZE))
    with pytest.raises(PrunedError, match=f"before position {base}") as caught:
        tree.inclusion(base - 1, size=SIZE)
    assert caught.value.first == base
    if base == 700:
        with pytest.raises(PrunedError):
            tree.root_at(base - 1)


async def test_restoring_from_hashes_that_do_not_match_the_snapshot_fails() -> None:
    tiles = bytes(32) * (SIZE // TILE_RECORDS)
    with pytest.raises(SnapshotDamagedError):
        Tree.restore(await log_from(0), base=Frontier(), frontier=frontier(SIZE), tiles=tiles)
    with pytest.raises(SnapshotDamagedError):
        Tree.restore(await log_from(0), base=Frontier(), frontier=frontier(SIZE), tiles=b"")
