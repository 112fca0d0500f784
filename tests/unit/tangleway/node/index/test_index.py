"""The index: what was added is found, in memory or in runs, merged or not, also after a restart."""

import resource
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import numpy as np
import pytest

from ledger_core import RECORD, ZERO, Bytes, Kind, Records, record_ids
from tangleway.node.errors import IndexDamagedError, LogWriteError
from tangleway.node.index.index import EntrySource, Index, IndexTail
from tangleway.node.index.pages import FAN_OUT, RUN_RECORDS, IndexKind, key_of
from tangleway.node.index.runs import RunDraft
from tests.support.node.street import ANN, BEN, closed, data_record, held, joined, pay


def accounts(source: EntrySource, records: list[Records], *, first: int) -> set[tuple[int, int]]:
    """Return the account entries of records as pairs of key and position."""
    batch = joined(records)
    positions = np.arange(first, first + len(records), dtype=np.int64)
    found = source.entries(batch, record_ids(batch), positions)
    keys, places = found[IndexKind.ACCOUNT]
    return set(zip(keys.tolist(), places.tolist(), strict=True))


def test_transfer_is_indexed_for_payer_and_payee() -> None:
    ann, ben = key_of(ANN.public_key), key_of(BEN.public_key)
    assert accounts(EntrySource(), [pay(ANN, BEN)], first=4) == {(ann, 4), (ben, 4)}


def test_data_record_with_a_zero_target_is_indexed_only_for_its_issuer() -> None:
    found = accounts(EntrySource(), [data_record(b"")], first=0)
    assert found == {(key_of(ANN.public_key), 0)}
    assert key_of(ZERO) not in {key for key, _ in found}


def test_transaction_that_closes_a_hold_is_indexed_for_payer_and_payee() -> None:
    """SETTLE, RELEASE and RECLAIM name the hold only; payer and payee both find them."""
    holds = [held(number) for number in range(3)]
    ids = [row.tobytes() for row in record_ids(joined(holds))]
    ends = [
        closed(one, how) for one, how in zip(ids, ("settle", "release", "reclaim"), strict=True)
    ]
    source = EntrySource()
    accounts(source, holds[:2], first=0)
    found = accounts(source, [holds[2], *ends], first=2)
    ann, ben = key_of(ANN.public_key), key_of(BEN.public_key)
    expected = {(ann, position) for position in range(2, 6)}
    expected |= {(ben, position) for position in range(2, 6)}
    expected |= {(key_of(one), 3 + number) for number, one in enumerate(ids)}
    assert found == expected


def test_closed_hold_is_dropped_from_the_indexers_memory() -> None:
    source = EntrySource()
    one = held(0)
    hold_id = record_ids(one).tobytes()
    accounts(source, [one], first=0)
    accounts(source, [closed(hold_id, "settle")], first=1)
    assert source.holds == 0


KIND = IndexKind.ID


def tail_of(count: int) -> IndexTail:
    """Return a tail in which position n has the key n // 2."""
    tail = IndexTail()
    for start in range(0, count, 1_000):
        positions = np.arange(start, min(start + 1_000, count), dtype=np.int64)
        tail.add(KIND, (positions // 2).astype(np.uint64), positions)
    return tail


def test_in_memory_index_grows_beyond_its_initial_capacity() -> None:
    tail = tail_of(10_000)
    assert tail.find(KIND, 0).tolist() == [0, 1]
    assert tail.find(KIND, 4_999).tolist() == [9_998, 9_999]
    assert tail.find(KIND, 5_000).tolist() == []
    assert tail.find(IndexKind.PARENT, 0).tolist() == []


def test_in_memory_entries_below_a_position_can_be_copied_and_dropped() -> None:
    tail = tail_of(10_000)
    keys, positions = tail.below(3, [KIND])[KIND]
    assert (keys.tolist(), positions.tolist()) == ([0, 0, 1], [0, 1, 2])
    tail.drop(3)
    assert [tail.find(KIND, key).tolist() for key in (0, 1)] == [[], [3]]
    assert tail.find(KIND, 4_999).tolist() == [9_998, 9_999]


def test_in_memory_index_entries_are_returned_sorted_by_log_position() -> None:
    """A batch adds issuers before targets, and a run wants positions in order."""
    tail = IndexTail()
    tail.add(KIND, np.array([1, 2, 3], np.uint64), np.array([5, 4, 5], np.int64))
    keys, positions = tail.below(9, [KIND])[KIND]
    assert (keys.tolist(), positions.tolist()) == ([2, 1, 3], [4, 5, 5])


RANDOM = np.random.default_rng(7)


def made_up(count: int) -> tuple[Records, Bytes]:
    """Return transfers between made-up keys, and made-up ids: an index compares nothing."""
    records = np.zeros(count, RECORD)
    records["kind"] = Kind.TRANSFER
    for field in ("issuer", "target", "parent_a", "parent_b"):
        records[field] = RANDOM.integers(0, 256, (count, 32), np.uint8)
    return records, RANDOM.integers(0, 256, (count, 32), np.uint8)


@contextmanager
def opened(folder: Path) -> Iterator[Index]:
    with closing(Index(folder / "index.sqlite")) as index:
        yield index


def check(index: Index, records: Records, ids: Bytes, *, positions: list[int]) -> None:
    """Find records by everything that they can be found by."""
    for position in positions:
        record = records[position]
        for kind, row in (
            (IndexKind.ID, ids[position]),
            (IndexKind.ACCOUNT, record["issuer"]),
            (IndexKind.ACCOUNT, record["target"]),
            (IndexKind.PARENT, record["parent_a"]),
            (IndexKind.PARENT, record["parent_b"]),
        ):
            assert list(index.candidates(kind, row.tobytes())) == [position], kind


def test_new_records_are_found_before_they_are_written_to_disk(tmp_path: Path) -> None:
    records, ids = made_up(10)
    with opened(tmp_path) as index:
        index.add(records[:4], ids[:4], first=0)
        index.add(records[4:], ids[4:], first=4)
        check(index, records, ids, positions=list(range(10)))
        assert (index.behind, index.covered) == (0, 0)
        assert list(index.candidates(IndexKind.ID, bytes(32))) == []


def test_records_are_found_before_during_and_after_a_flush_and_a_restart(tmp_path: Path) -> None:
    count = RUN_RECORDS + 100
    records, ids = made_up(count)
    sample = [0, 1, RUN_RECORDS - 1, RUN_RECORDS, count - 1]
    with opened(tmp_path) as index:
        index.add(records, ids, first=0)
        assert index.behind == 1
        draft = index.draft()
        check(index, records, ids, positions=sample)
        index.write(draft)
        check(index, records, ids, positions=sample)
        index.finish(draft)
        check(index, records, ids, positions=sample)
        assert (index.behind, index.covered) == (0, RUN_RECORDS)
    with opened(tmp_path) as index:
        assert index.covered == RUN_RECORDS
        assert index.last_id == ids[RUN_RECORDS - 1].tobytes()
        index.add(records[RUN_RECORDS - 50 :], ids[RUN_RECORDS - 50 :], first=RUN_RECORDS - 50)
        check(index, records, ids, positions=[*sample, RUN_RECORDS - 50])


def test_identical_segment_written_by_another_node_is_not_treated_as_corruption(
    tmp_path: Path,
) -> None:
    """That node had the ledger until now, and built the run from the same records."""
    records, ids = made_up(RUN_RECORDS)
    with opened(tmp_path) as index, opened(tmp_path) as successor:
        for one in (index, successor):
            one.add(records, ids, first=0)
            one.fill()
        check(successor, records, ids, positions=[0, RUN_RECORDS - 1])
    with opened(tmp_path) as index, pytest.raises(IndexDamagedError, match="delete it"):
        index.write(RunDraft(0, {}, last_id=bytes(32)))


@pytest.mark.heavy
def test_account_history_across_index_segments_is_ordered_from_any_position(tmp_path: Path) -> None:
    """Positions rise over runs, merged runs and memory, and begin where they are asked to."""
    total = (FAN_OUT + 2) * RUN_RECORDS + 50
    records, ids = made_up(total)
    places = [5, 6, RUN_RECORDS, 3 * RUN_RECORDS + 1, 16 * RUN_RECORDS + 9, total - 1]
    records["target"][places] = 7
    with opened(tmp_path) as index:
        index.add(records, ids, first=0)
        index.fill()
        assert index.covered == (FAN_OUT + 2) * RUN_RECORDS
        check(index, records, ids, positions=[0, 16 * RUN_RECORDS - 1, total - 2])
        for after in (-1, 4, 5, RUN_RECORDS - 1, RUN_RECORDS, 16 * RUN_RECORDS, total - 2):
            found = list(index.candidates(IndexKind.ACCOUNT, bytes([7]) * 32, after=after))
            assert found == [place for place in places if place > after]
    with closing(sqlite3.connect(tmp_path / "index.sqlite")) as file:
        query = "SELECT level, first FROM index_page WHERE kind = 0 ORDER BY first"
        assert file.execute(query).fetchall() == [(1, 0), (0, 262_144), (0, 278_528)]


def test_payment_to_oneself_appears_once_in_the_history(tmp_path: Path) -> None:
    records, ids = made_up(1)
    records["target"] = records["issuer"]
    records["parent_b"] = records["parent_a"]
    with opened(tmp_path) as index:
        index.add(records, ids, first=0)
        assert list(index.candidates(IndexKind.ACCOUNT, records["issuer"][0].tobytes())) == [0]


@pytest.mark.parametrize(
    "change", ["entries = x'00' || entries", "checksum = 1", "entries = 'text'"]
)
def test_corrupt_index_page_raises_a_damage_error(tmp_path: Path, change: str) -> None:
    records, ids = made_up(RUN_RECORDS)
    with opened(tmp_path) as index:
        index.add(records, ids, first=0)
        index.fill()
    with closing(sqlite3.connect(tmp_path / "index.sqlite")) as file, file:
        file.execute(f"UPDATE index_page SET {change} WHERE kind = {IndexKind.ID:d}")
    with opened(tmp_path) as index, pytest.raises(IndexDamagedError, match="delete it"):
        list(index.candidates(IndexKind.ID, ids[0].tobytes()))


@pytest.mark.heavy
def test_missing_index_segment_is_detected_on_opening(tmp_path: Path) -> None:
    records, ids = made_up(3 * RUN_RECORDS)
    with opened(tmp_path) as index:
        index.add(records, ids, first=0)
        index.fill()
    with closing(sqlite3.connect(tmp_path / "index.sqlite")) as file, file:
        file.execute("DELETE FROM index_page WHERE first = ?", [RUN_RECORDS])
    with pytest.raises(IndexDamagedError, match="begins at 16384 is missing"):
        Index(tmp_path / "index.sqlite")


def test_file_that_is_not_a_database_raises_a_damage_error(tmp_path: Path) -> None:
    (tmp_path / "index.sqlite").write_bytes(b"my holiday" * 1_000)
    with pytest.raises(IndexDamagedError, match="not a database"):
        Index(tmp_path / "index.sqlite")


def test_full_disk_raises_a_write_error_and_not_a_damage_error(tmp_path: Path) -> None:
    """The node may then be started again."""
    usual = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (0, usual[1]))
    try:
        with pytest.raises(LogWriteError, match="free some space"):
            Index(tmp_path / "index.sqlite")
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, usual)
    Index(tmp_path / "index.sqlite").close()


@pytest.mark.heavy
def test_index_that_starts_mid_log_can_be_merged_and_pruned(tmp_path: Path) -> None:
    runs, first = FAN_OUT + 2, 3 * RUN_RECORDS + 77
    records, ids = made_up(runs * RUN_RECORDS)
    with opened(tmp_path) as index:
        index.begin(first)
        assert (index.first, index.covered) == (3 * RUN_RECORDS, 3 * RUN_RECORDS)
        index.add(records[first:], ids[first:], first=first)
        index.fill()
        assert index.covered == runs * RUN_RECORDS
        check(index, records, ids, positions=[first, 7 * RUN_RECORDS, runs * RUN_RECORDS - 1])
        assert list(index.candidates(IndexKind.ID, ids[first - 1].tobytes())) == []
    with opened(tmp_path) as index:
        assert (index.first, index.covered) == (0, runs * RUN_RECORDS), "the first runs are merged"
        before = (tmp_path / "index.sqlite").stat().st_size
        index.prune(3 * RUN_RECORDS + 100)
        assert list(index.candidates(IndexKind.ID, ids[first].tobytes())) == []
        check(index, records, ids, positions=[3 * RUN_RECORDS + 100, 9 * RUN_RECORDS])
        index.prune((FAN_OUT + 1) * RUN_RECORDS)
        assert list(index.candidates(IndexKind.ID, ids[first].tobytes())) == []
        check(index, records, ids, positions=[(FAN_OUT + 1) * RUN_RECORDS])
        assert (tmp_path / "index.sqlite").stat().st_size < before / 2
    with opened(tmp_path) as index:
        assert index.first == (FAN_OUT + 1) * RUN_RECORDS
        check(index, records, ids, positions=[(FAN_OUT + 1) * RUN_RECORDS])


@pytest.mark.heavy
def test_pruning_inside_a_merged_segment_drops_only_the_older_entries(tmp_path: Path) -> None:
    records, ids = made_up(FAN_OUT * RUN_RECORDS)
    first = 9 * RUN_RECORDS + 5
    with opened(tmp_path) as index:
        index.add(records, ids, first=0)
        index.fill()
        before = (tmp_path / "index.sqlite").stat().st_size
        index.prune(first)
        assert (tmp_path / "index.sqlite").stat().st_size < before / 2
        for position in (0, first - 1):
            assert list(index.candidates(IndexKind.ID, ids[position].tobytes())) == []
        check(index, records, ids, positions=[first, FAN_OUT * RUN_RECORDS - 1])
    with opened(tmp_path) as index:
        assert (index.first, index.covered) == (0, FAN_OUT * RUN_RECORDS)
