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


@pytest.mark.parametrize(
    ("found", "genesis_id", "times_us", "lost"),
    [
        ([], b"1", range(900), ["paid"]),
        (FOUND, b"1", range(900), []),
        ([], b"1", range(300, 900), []),
        ([], b"1", range(200), []),
        ([], b"2", range(900), []),
    ],
    ids=["restored", "whole", "pruned", "not signed yet", "moved"],
)
def test_paid_cash_out_is_lost_only_if_the_ledger_should_show_it(
    tmp_path, found, genesis_id, times_us, lost
):
    book = CashOutBook(tmp_path)
    cash_outs = book.merged(FOUND, genesis_id=b"1", complete_us=0)
    cash_outs[1].paid_on = dt.date(2027, 1, 5)
    book.save(cash_outs)

    named = book.paid_but_lost(found, genesis_id=genesis_id, times_us=times_us)
    assert [each.reference for each in named] == lost
