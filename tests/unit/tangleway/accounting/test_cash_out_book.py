"""Due cash-outs outlast a pruned or moved ledger, but not one that has lost them."""

import datetime as dt

import pytest

from tangleway.accounting.month_books import TreasuryPayment
from tangleway.operations.networks.cash_out_book import CashOutBook

FOUND = [TreasuryPayment(100, b"a", 5, "due"), TreasuryPayment(200, b"a", 7, "paid")]


@pytest.mark.parametrize(
    ("genesis_id", "complete_us", "kept"),
    [(b"1", 300, ["due", "paid"]), (b"2", 0, ["due", "paid"]), (b"1", 0, ["paid"])],
    ids=["pruned", "moved", "restored"],
)
def test_cash_out_that_the_ledger_no_longer_shows(tmp_path, genesis_id, complete_us, kept):
    book = CashOutBook(tmp_path)
    book.save(before := book.merged(FOUND, genesis_id=b"1", complete_us=0), is_whole=True)
    before[1].paid_on = dt.date(2027, 1, 5)
    book.save(before[1:])

    book.save(book.merged([], genesis_id=genesis_id, complete_us=complete_us), is_whole=True)
    assert [each.reference for each in book.merged([], genesis_id=b"3", complete_us=0)] == kept
