"""What every store of checkpoints and indexes must do: inherit a suite and offer `bench`."""

from abc import ABC, abstractmethod
from dataclasses import replace

import numpy as np
import pytest

from ledger_core import Note, NoteSignature
from tangleway.node.cosigning import CheckpointRole, CheckpointStore
from tangleway.node.errors import CheckpointDamagedError, IndexDamagedError, LogWriteError
from tangleway.node.index import RUN_RECORDS, RunDraft
from tangleway.node.index.pages import FAN_OUT, LOOKED_UP, IndexKind
from tangleway.node.index.runs import IndexStore


class StoreBench(ABC):
    """A place for checkpoints and indexes on a bench."""

    @abstractmethod
    def checkpoints(self) -> CheckpointStore:
        """Open the checkpoints; those opened before are gone."""

    @abstractmethod
    def index(self) -> IndexStore:
        """Open the indexes; those opened before are gone."""

    @abstractmethod
    def execute(self, statement: str) -> None:
        """Do something behind the store's back, to its tables."""

    @abstractmethod
    def fill_up(self) -> None:
        """Leave no room for another checkpoint."""


def note(text: str) -> Note:
    """Return a note that somebody has signed."""
    return Note(f"{text}\n", (NoteSignature("city", bytes(4), bytes(64)),))


class CheckpointSuite:
    """The contract of `CheckpointStore`, as tests."""

    def test_new_store_has_no_checkpoints(self, bench: StoreBench) -> None:
        store = bench.checkpoints()
        assert store.read_all() == {}
        assert store.read(CheckpointRole.SIGNED) is None

    def test_saved_checkpoints_are_read_back_after_reopening(self, bench: StoreBench) -> None:
        notes = {role: note(role.value) for role in CheckpointRole}
        bench.checkpoints().save(notes)
        assert bench.checkpoints().read_all() == notes

    def test_saving_a_checkpoint_replaces_only_the_one_with_the_same_role(
        self, bench: StoreBench
    ) -> None:
        store = bench.checkpoints()
        store.save({CheckpointRole.SIGNED: note("one"), CheckpointRole.FINAL: note("old")})
        store.save({CheckpointRole.SIGNED: note("two")})
        assert bench.checkpoints().read_all() == {
            CheckpointRole.SIGNED: note("two"),
            CheckpointRole.FINAL: note("old"),
        }

    def test_failed_write_leaves_the_stored_checkpoints_unchanged(self, bench: StoreBench) -> None:
        """Several checkpoints are saved atomically."""
        store = bench.checkpoints()
        store.save({CheckpointRole.SIGNED: note("one")})
        bench.fill_up()
        with pytest.raises(LogWriteError, match="cannot be written"):
            store.save({CheckpointRole.SIGNED: note("two"), CheckpointRole.FINAL: note("two")})
        assert bench.checkpoints().read_all() == {CheckpointRole.SIGNED: note("one")}

    @pytest.mark.parametrize("change", ["note = digest", "digest = note", "role = 'king'"])
    def test_altered_checkpoint_row_is_reported_as_damaged(
        self, bench: StoreBench, change: str
    ) -> None:
        bench.checkpoints().save({CheckpointRole.SIGNED: note("one")})
        bench.execute(f"UPDATE checkpoint SET {change}")
        with pytest.raises(CheckpointDamagedError, match="is damaged"):
            bench.checkpoints().read_all()


def draft(run: int) -> RunDraft:
    """Return a run with two entries of each kind: one key of its own, and one that all have."""
    first = run * RUN_RECORDS
    keys = np.array([1_000 + run, COMMON], np.uint64)
    positions = np.array([first, first + 9], np.int64)
    return RunDraft(first, dict.fromkeys(LOOKED_UP, (keys, positions)), bytes([run]) * 32)


COMMON = 5 << 60
"""A key that every run has."""


def found(store: IndexStore, key: int, *, after: int = -1) -> list[int]:
    """Return the positions of a key."""
    pages = store.find(IndexKind.ACCOUNT, key, after=after)
    return [position for page in pages for position in page.tolist() if position > after]


class IndexSuite:
    """The contract of `IndexStore`, as tests."""

    def test_new_index_is_empty(self, bench: StoreBench) -> None:
        store = bench.index()
        assert store.extent() == (0, 0, b"")
        assert found(store, COMMON) == []

    @pytest.mark.parametrize("runs", [1, 3, FAN_OUT, FAN_OUT + 2])
    def test_indexed_positions_are_found_after_reopening(
        self, bench: StoreBench, runs: int
    ) -> None:
        """Whether they were merged or not, each key has its positions in rising order."""
        store = bench.index()
        for run in range(runs):
            store.write(draft(run))
        store = bench.index()
        assert store.extent() == (0, runs * RUN_RECORDS, bytes([runs - 1]) * 32)
        assert found(store, COMMON) == [run * RUN_RECORDS + 9 for run in range(runs)]
        for run in range(runs):
            assert found(store, 1_000 + run) == [run * RUN_RECORDS]
        last = (runs - 1) * RUN_RECORDS
        assert found(store, COMMON, after=last) == [last + 9]

    def test_pruning_drops_index_runs_before_the_given_position(self, bench: StoreBench) -> None:
        store = bench.index()
        for run in range(3):
            store.write(draft(run))
        store.prune(2 * RUN_RECORDS - 1)
        store = bench.index()
        assert store.extent()[:2] == (RUN_RECORDS, 3 * RUN_RECORDS)
        assert found(store, 1_000) == []
        assert found(store, 1_001) == [RUN_RECORDS]

    def test_missing_index_run_is_reported_as_damage(self, bench: StoreBench) -> None:
        """Runs follow each other without a gap."""
        store = bench.index()
        for run in range(3):
            store.write(draft(run))
        bench.execute(f"DELETE FROM index_page WHERE first = {RUN_RECORDS}")
        with pytest.raises(IndexDamagedError, match=f"begins at {RUN_RECORDS} is missing"):
            bench.index().extent()

    def test_index_page_with_a_wrong_checksum_is_reported_as_damaged(
        self, bench: StoreBench
    ) -> None:
        bench.index().write(draft(0))
        bench.execute("UPDATE index_page SET checksum = 1")
        with pytest.raises(IndexDamagedError, match="is damaged"):
            found(bench.index(), COMMON)

    def test_rewriting_the_same_index_run_is_a_no_op_and_a_conflicting_one_fails(
        self, bench: StoreBench
    ) -> None:
        store, other = bench.index(), replace(draft(0), last_id=bytes([9] * 32))
        store.write(draft(0))
        store.write(draft(0))
        with pytest.raises(IndexDamagedError):
            store.write(other)
        assert found(bench.index(), COMMON) == [9]
