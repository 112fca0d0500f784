"""The treasurer's sums, against balances that are added up by hand."""

import datetime as dt
from types import SimpleNamespace

import numpy as np
import pytest

from ledger_core import KeyPair, RefusedError, data, hold, id_of_record, settle, transfer
from ledger_core.proofs.snapshots import ACCOUNT_ROW
from tangleway.accounting.month_books import BookColumn, MonthBooks
from tangleway.accounting.sold_sessions import Days
from tangleway.cli.ledger.statement_tables import Statement
from tangleway.node.client import successor_channel
from tests.support.ledger.signing import signed

BANK, ANNA, MILL, NEW_MILL = (KeyPair.from_seed(bytes([each] * 32)) for each in range(1, 5))
MONTH = range(100, 200)


def paid(payer, payee, amount, digest=bytes(32)):
    return signed(transfer, payer, target=payee.public_key, amount=amount, digest=digest)


def successor(old, new):
    return signed(data, old, target=successor_channel(old.public_key), digest=new.public_key)


TOLL = paid(ANNA, MILL, 30, digest=b"t" * 32)
HOLD = signed(hold, ANNA, target=MILL.public_key, amount=500)
LEDGER = [
    (10, paid(BANK, ANNA, 1_000)),
    (20, TOLL),
    (99, HOLD),
    (100, signed(settle, ANNA, hold_id=id_of_record(HOLD.tobytes()), amount=200, number=1)),
    (110, paid(MILL, ANNA, 7, digest=id_of_record(TOLL.tobytes()))),
    (120, paid(BANK, ANNA, 50)),
    (130, paid(ANNA, MILL, 2)),
    (140, paid(MILL, NEW_MILL, 225)),
    (140, successor(MILL, NEW_MILL)),
    (150, successor(NEW_MILL, MILL)),
    (199, paid(NEW_MILL, BANK, 100)),
    (200, paid(NEW_MILL, BANK, 25)),
]


def snapshot(size, *balances):
    rows = np.array([(list(key.public_key), each, 0) for key, each in balances], ACCOUNT_ROW)
    return SimpleNamespace(size=size, accounts=rows, open_holds=tuple)


EARLY = snapshot(2, (BANK, 10**9), (ANNA, 970), (MILL, 30))
LATE = snapshot(12, (BANK, 10**9), (ANNA, 825), (NEW_MILL, 100))


def books_from(first, known=None):
    books = MonthBooks(MONTH, treasuries=[BANK.public_key], snapshot=known)
    for position, (at_us, record) in list(enumerate(LEDGER))[first:]:
        books.add(record.reshape(1), first=position, at_us=at_us)
    return books


@pytest.mark.parametrize(("first", "known"), [(0, None), (2, EARLY), (1, LATE), (2, LATE)])
def test_monthly_account_totals_are_the_same_after_older_transactions_were_pruned(first, known):
    books = books_from(first, known)
    assert {key: [sums[each] for each in BookColumn] for key, sums in books.accounts().items()} == {
        ANNA.public_key: [970, 50, 0, 193, -2, 0, 825],
        NEW_MILL.public_key: [30, 0, 193, 0, 2, 100, 125],
    }
    assert [(each.at_us, each.amount) for each in books.cash_outs] == [(199, 100)]
    assert [(each.at_us, each.amount) for each in books.top_ups] == [(120, 50)]


def test_monthly_totals_are_refused_if_transactions_that_they_need_were_pruned():
    with pytest.raises(RefusedError, match="has pruned transactions of this month"):
        books_from(3, LATE)


def test_emptied_accounts_of_private_trips_share_one_row_of_the_statement():
    till, *trips = (KeyPair.from_seed(bytes([each] * 32)) for each in range(10, 14))
    records = [paid(BANK, ANNA, 1_000), paid(ANNA, till, 900, digest=b"b" * 32)]
    for trip in trips:
        records += [
            paid(till, trip, 100, digest=b"p" * 32),
            paid(trip, MILL, 30, digest=b"t" * 32),
            paid(trip, till, 70, digest=b"r" * 32),
        ]
    records.append(paid(MILL, ANNA, 90))  # A seller that empties its account keeps its row.
    books = MonthBooks(MONTH, treasuries=[BANK.public_key])
    for position, record in enumerate(records):
        books.add(record.reshape(1), first=position, at_us=150)

    days = Days(dt.date(2027, 1, 1), dt.date(2027, 1, 31), dt.UTC)
    rows = Statement(books, {}, network="street", days=days).facts()["accounts"]
    assert [each["kind"] for each in rows] == ["seller", "seller", "holder", "other"]
    assert (rows[-1]["earnings"], rows[-1]["spending"]) == (300, 300)
