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

    named = book.note_lost(found, genesis_id=genesis_id, times_us=times_us, now_us=900)
    assert [each.reference for each in named] == lost


@pytest.mark.parametrize("was_paid", [True, False])
def test_only_the_account_of_a_lost_cash_out_needs_confirmations(tmp_path, was_paid):
    def unconfirmed():
        book.note_lost(found, genesis_id=b"1", times_us=range(900), now_us=900)
        book.save(merged := book.merged(found, genesis_id=b"1", complete_us=0), is_whole=True)
        return sorted(book.unconfirmed(merged, current_key=bytes))

    book = CashOutBook(tmp_path)
    [lost] = book.merged(FOUND[:1], genesis_id=b"1", complete_us=0)
    lost.paid_on = dt.date(2027, 1, 5) if was_paid else None
    book.save([lost])
    accounts = {"a1": b"a", "a2": b"a", "a3": b"a", "b1": b"b"}
    found = [TreasuryPayment(300 + int(name[1]), key, 5, name) for name, key in accounts.items()]
    assert unconfirmed() == unconfirmed() == ["a1", "a2", "a3"]

    [second] = [it for it in book.merged(found, genesis_id=b"1", complete_us=0) if it.at_us == 302]
    second.confirmed_us = 901
    book.save([second])
    assert unconfirmed() == ["a1"]
    book.give_all_clear(now_us=902)
    assert unconfirmed() == []
