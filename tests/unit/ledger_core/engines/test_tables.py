"""The books: accounts keep their rows, holds close once, exactly the latest ids are known."""

from collections.abc import Iterable

import numpy as np
import pytest

from ledger_core import Bytes
from ledger_core.engines.key_index import Int64s, KeyIndex, Words
from ledger_core.engines.tables import (
    OPEN,
    Accounts,
    ClosedHoldRow,
    HoldBook,
    Holds,
    OpenHoldRow,
    RecentIds,
)


def key(number: int) -> bytes:
    """Make a key."""
    return number.to_bytes(32, "little")


def keys(numbers: Iterable[int]) -> Bytes:
    """Make keys, shape (n, 32)."""
    return np.frombuffer(b"".join(map(key, numbers)), np.uint8).reshape(-1, 32)


def test_accounts_keep_row_balance_and_sequence_as_the_table_grows() -> None:
    accounts = Accounts()
    for start in range(0, 10_000, 777):
        stop = min(start + 777, 10_000)
        accounts.open(keys(range(start, stop)))
        accounts.balances[start:stop] = np.arange(start, stop)
        accounts.next_sequences[start:stop] = 3
    assert accounts.count == 10_000
    assert accounts.balances_total == sum(range(10_000))
    for number in (0, 1_023, 1_024, 5_000, 9_999):
        row = accounts.find_one(key(number))
        assert row == number
        assert accounts.key(row) == key(number)
        assert accounts.balances[row] == number
        assert accounts.next_sequences[row] == 3
    assert accounts.find_one(key(10_000)) == -1


@pytest.mark.heavy
@pytest.mark.parametrize("together", [1, 7, 300])
def test_account_index_is_rehashed_incrementally(
    together: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """However many accounts there are, opening a few never moves more than a few hundred."""
    moved = [0]
    add = KeyIndex.add

    def counted(index: KeyIndex, added: Words, rows: Int64s) -> None:
        moved[-1] += len(rows)
        add(index, added, rows)

    monkeypatch.setattr(KeyIndex, "add", counted)
    accounts = Accounts()
    accounts.open(keys(range(9_000)))
    for start in range(9_000, 40_000, together):
        moved.append(0)
        if together == 1:
            accounts.open_one(key(start))
        else:
            accounts.open(keys(range(start, start + together)))
        accounts.balances[start] = start  # after some of them were moved, too
        accounts.balances[start - 8_000] += 1
    assert max(moved[1:]) <= 5 * together + 256
    changed = range(9_000, accounts.count - 8_000, together)
    assert all(accounts.balances[row] >= row for row in changed)
    assert (accounts.find(keys(range(accounts.count))) == np.arange(accounts.count)).all()


def test_opening_zero_accounts_does_nothing() -> None:
    accounts = Accounts()
    accounts.open(keys([]))
    assert accounts.count == 0
    assert accounts.balances_total == 0


def test_new_account_has_zero_balance_and_sequence_number() -> None:
    accounts = Accounts()
    accounts.open(keys([1]))
    assert (accounts.balances[0], accounts.next_sequences[0]) == (0, 0)


def test_key_of_an_unused_row_raises_an_assertion_error() -> None:
    with pytest.raises(AssertionError, match="only accounts"):
        Accounts().key(0)


@pytest.mark.parametrize("count", [1 << 14, (1 << 14) + 1])
def test_account_takes_at_most_200_bytes(count: int) -> None:
    """Whether the columns are full or have just doubled."""
    accounts = Accounts()
    accounts.open(keys(range(count)))
    columns = (accounts.balances, accounts.next_sequences, accounts.key_words, accounts.index.slots)
    assert sum(column.nbytes for column in columns) <= 200 * count


HOLD = OpenHoldRow(payer=1, payee=2, amount=10, ends_at=5, digest=bytes([7]) * 32)


def names(*numbers: int) -> Bytes:
    """Make ids, shape (n, 32)."""
    return np.stack([np.frombuffer(number.to_bytes(32, "big"), np.uint8) for number in numbers])


def holds(*numbers: int) -> Holds:
    """Make open holds."""
    made = Holds.empty(len(numbers))
    made.ids[:] = names(*numbers).view(np.uint64)
    made.payers[:], made.payees[:], made.amounts[:], made.ends_at[:] = HOLD[:4]
    made.digests.view(np.uint8)[:] = 7
    made.closings[:] = OPEN
    return made


def is_open(book: HoldBook, number: int) -> bool:
    """Tell whether a hold is open."""
    row = int(book.find(names(number))[0])
    return row >= 0 and book.columns.closings[row] == OPEN and book.open_hold(row) == HOLD


def test_only_the_latest_closed_holds_are_remembered() -> None:
    book = HoldBook(remembered=2)
    book.add(holds(0, 1, 2, 3))
    assert book.total == 40
    book.close(names(2))
    book.close(names(0, 3))
    assert book.total == 10
    assert [is_open(book, number) for number in range(5)] == [False, True, False, False, False]
    rows = book.find(names(0, 1, 2, 3, 4))
    assert (rows >= 0).tolist() == [True, True, False, True, False]
    assert book.closed_hold(int(rows[0])) == ClosedHoldRow(1, 1, 2)
    assert book.closed_hold(int(rows[3])) == ClosedHoldRow(2, 1, 2)
    assert book.closings == 3


@pytest.mark.heavy
def test_hold_table_does_not_grow_with_the_number_of_closed_holds() -> None:
    book = HoldBook(remembered=100)
    book.add(holds(0))
    sizes = set()
    for first in range(1, 50_000, 500):
        book.add(holds(*range(first, first + 500)))
        book.close(names(*range(first, first + 500)))
        sizes.add(book.columns.size)
        assert is_open(book, 0)
    assert max(sizes) <= 2 * (1 + 100 + 500) + 500
    assert (book.find(names(*range(49_901, 50_001))) >= 0).all()
    assert (book.find(names(*range(1, 49_901, 99))) < 0).all()
    assert book.total == HOLD.amount


def test_closing_a_closed_or_unknown_hold_raises_and_changes_nothing() -> None:
    book = HoldBook(remembered=2)
    book.add(holds(1, 2))
    book.close(names(1))
    with pytest.raises(AssertionError, match="closed once"):
        book.close(names(1))
    with pytest.raises(AssertionError, match="only open holds"):
        book.close(names(3))
    assert (book.closings, book.total) == (1, HOLD.amount)


def ids(start: int, stop: int) -> Bytes:
    """Make the ids of some positions."""
    made = np.zeros((stop - start, 32), dtype=np.uint8)
    made[:, :8] = np.arange(start, stop, dtype=np.uint64).view(np.uint8).reshape(-1, 8)
    return made


@pytest.mark.heavy
@pytest.mark.parametrize("window", [1, 2, 3, 7, 64])
@pytest.mark.parametrize("step", [1, 2, 5, 100])
def test_window_contains_exactly_the_most_recent_ids(window: int, step: int) -> None:
    recent = RecentIds(window)
    for size in range(step, 300, step):
        recent.append(ids(size - step, size))
        assert recent.size == size
        known = recent.positions(ids(0, size + 3))
        oldest = max(0, size - window)
        assert known.tolist() == [-1] * oldest + list(range(oldest, size)) + [-1] * 3
        for place in {0, max(0, oldest - 1), oldest, size - 1, size}:
            assert recent.position(ids(place, place + 1).tobytes()) == known[place]


def test_appending_zero_ids_changes_nothing() -> None:
    recent = RecentIds(3)
    recent.append(ids(0, 0))
    assert recent.size == 0
    assert recent.positions(ids(0, 2)).tolist() == [-1, -1]


def test_recent_ids_use_no_more_memory_than_their_window() -> None:
    recent = RecentIds(100)
    for start in range(0, 10_000, 50):
        recent.append(ids(start, start + 50))
    assert recent._ring.shape == (100, 4)
    assert recent._young.capacity == recent._old.capacity == 100


def test_latest_ids_are_returned_in_order_up_to_the_window_size() -> None:
    recent = RecentIds(10)
    assert recent.latest(1) is None
    recent.append(ids(0, 7))
    assert recent.latest(8) is None
    recent.append(ids(7, 25))
    latest = recent.latest(10)
    assert latest is not None
    assert (latest == ids(15, 25)).all()
    assert recent.latest(11) is None
    assert recent.latest(0) is None


def test_recent_id_list_returns_none_if_asked_for_ids_from_before_it_was_restored() -> None:
    recent = RecentIds(10, size=5)
    assert recent.latest(1) is None
    recent.append(ids(5, 6))
    latest = recent.latest(1)
    assert latest is not None
    assert (latest == ids(5, 6)).all()
    assert recent.latest(2) is None
