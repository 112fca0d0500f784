"""Ids of pruned records: found, read in order, proved and forgotten, across restarts and damage."""

import random
from pathlib import Path

import numpy as np
import pytest
from structlog.testing import capture_logs

from ledger_core import ID_SIZE, Bytes, Frontier
from tangleway.node.log import PrunedIds
from tangleway.node.log.pruned_ids import PART_MAX


def some_ids(count: int, *, seed: int = 1) -> Bytes:
    """Return ids, some of which begin with the same eight bytes."""
    ids = np.random.default_rng(seed).integers(0, 256, (count, ID_SIZE), np.uint8)
    ids[1::3, :8] = ids[0, :8]
    return ids


def filled(folder: Path, ids: Bytes, *, sizes: list[int]) -> PrunedIds:
    """Take in ids in steps of some sizes, a second apart."""
    known, start = PrunedIds(folder, tree=Frontier()), 0
    for number, size in enumerate(sizes):
        known.add(ids[start : start + size], from_us=100 * number, pruned_us=number)
        start += size
    known.sweep()
    return known


@pytest.mark.heavy
def test_pruned_ids_are_found_after_a_restart_and_stored_in_few_files(tmp_path: Path) -> None:
    chance = random.Random(1)
    sizes = [chance.randint(1, 40) for _ in range(60)]
    ids = some_ids(sum(sizes))
    before = filled(tmp_path, ids, sizes=sizes)
    known = PrunedIds(tmp_path, tree=before.tree, parts=before.parts)
    assert (known.base.size, known.from_us) == (0, 0)
    assert known.tree.size == known.count == len(ids)
    assert [known.position(row.tobytes()) for row in ids] == list(range(len(ids)))
    assert known.position(ids[0, :8].tobytes() + bytes(24)) is None
    assert known.read(7, 900) == ids[7:900].tobytes()
    assert len(list(tmp_path.iterdir())) < 8


def test_oldest_pruned_ids_are_dropped_first_by_age_or_count(tmp_path: Path) -> None:
    """The tree's base moves with them, and their files are removed."""
    ids = some_ids(70)
    known = filled(tmp_path, ids, sizes=[40, 20, 10])
    known.forget(before_us=1, count_max=100)
    assert (known.base.size, known.count, known.from_us) == (40, 30, 100)
    known.forget(before_us=0, count_max=12)
    assert (known.base.size, known.count) == (60, 10)
    assert known.position(ids[3].tobytes()) is None
    known.sweep()
    assert [path.name for path in tmp_path.iterdir()] == ["60-70.ids"]
    whole = Frontier()
    whole.append(ids[:60])
    assert known.base.root() == whole.root()
    known.forget(before_us=9, count_max=12)
    assert known.base.root() == known.tree.root()


@pytest.mark.parametrize("damage", ["altered", "missing", "cut"])
def test_corrupt_id_file_is_logged_and_dropped_with_all_older_ones(
    tmp_path: Path, damage: str
) -> None:
    """The known ids must have no gaps."""
    ids = some_ids(70)
    known = filled(tmp_path, ids, sizes=[40, 20, 10])
    path = tmp_path / "40-60.ids"
    content = path.read_bytes()
    path.unlink()
    if damage != "missing":
        path.write_bytes(content[:-1] + (b"" if damage == "cut" else bytes([content[-1] ^ 1])))
    with capture_logs() as logs:
        known = PrunedIds(tmp_path, tree=known.tree, parts=known.parts)
    assert [line["event"] for line in logs] == ["ids lost"]
    assert (known.base.size, known.count) == (60, 10)


@pytest.mark.heavy
def test_large_batch_of_ids_is_split_into_several_files(tmp_path: Path) -> None:
    """Each is written in milliseconds, and never joined to one that is larger."""
    ids = some_ids(PART_MAX + 5)
    known = filled(tmp_path, ids, sizes=[len(ids)])
    assert [part.count for part in known.parts] == [PART_MAX, 5]
    assert known.position(ids[-1].tobytes()) == len(ids) - 1
