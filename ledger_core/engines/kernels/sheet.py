"""The working copy of the state that a batch reads and writes.

It contains copies of the accounts and holds (reserved money) that the batch uses. So the ledger's
tables do not change until all verdicts of the batch are known. Accounts are numbered in the order
in which the batch first uses them; `SheetAccounts.rows` contains their rows in the ledger's tables.
"""

from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from ledger_core.engines.kernels.tables import SlotTable, index_table, small_table
from ledger_core.engines.key_index import Int64s, Words
from ledger_core.engines.tables import Holds, LedgerTables

Marks = npt.NDArray[np.uint8]
"""One small number for each item, shape (n,)."""

UNKNOWN, IS_VALID, IS_REFUSED, HAS_ACCOUNT = range(4)
"""States of a key or a parent: not checked yet, valid, or invalid. `HAS_ACCOUNT` is only for
keys."""

ACCOUNT_COUNT, ACCEPTED_COUNT, CLOSED_COUNT, WAITS_FOR_KEY, WAITS_FOR_PARENT = range(5)
"""Indexes in `Sheet.counts`. The first three are counters: of numbered accounts, accepted records
and closed holds. The last two contain the key and the parent that the caller must look up, or
-1."""

_ACCOUNTS_PER_RECORD = 3
"""Maximum number of accounts that a record can affect. A record that closes a hold affects three:
its issuer, and the payer and the payee of the hold."""


class SheetAccounts(NamedTuple):
    """The accounts and keys that occur in a batch. Most columns are indexed by account number."""

    table: SlotTable
    """Finds account numbers by key, and contains the keys."""
    rows: Int64s
    """The row of each account in the ledger's tables, or -1 for a key without an account."""
    balances: Int64s
    """Balances at this point of the batch. [base units]"""
    sequences: Int64s
    """Next sequence numbers at this point of the batch."""
    standing: Marks
    """The state of each key: `HAS_ACCOUNT` if it has an account at this point of the batch. The
    other states say whether an account can be created for it."""
    issuers: Int64s
    """The account number of each record's issuer, shape (n,)."""
    targets: Int64s
    """The account number of each record's payee, shape (n,); -1 if the record spends nothing."""


class Ancestry(NamedTuple):
    """The records that are accepted at this point of the batch, and so can be parents."""

    positions: Int64s
    """The positions of each record's two parents in the ledger, shape (n, 2). A parent that is not
    among the latest records has -1."""
    archived: Marks
    """The archive's answer for each parent, shape (n, 2): unknown if the archive was not asked."""
    size: int
    """The number of records accepted before the batch."""
    window: int
    """Number of latest ids that are kept in memory."""
    table: SlotTable
    """Finds the accepted records of this batch by id. A record's row is its rank among them."""
    places: Int64s
    """For each record in `table`, its index in the batch, shape (n,)."""


class Closings(NamedTuple):
    """The holds (reserved money), and which of them are closed at this point of the batch."""

    in_book: SlotTable
    """Finds a hold's row in `book` by its id."""
    book: Holds
    """The ledger's holds."""
    before: int
    """Number of holds that were closed before the batch, since the ledger began."""
    remembered: int
    """Number of closed holds that the ledger remembers."""
    table: SlotTable
    """Finds the holds that this batch has closed, by id. Rows are in the order of closing."""
    payers: Int64s
    """The payer's account number for each hold in `table`, in the same order."""
    payees: Int64s
    """The payee's account number for each hold in `table`, in the same order."""


class Sheet(NamedTuple):
    """The working copy of a batch."""

    records: Words
    """The records, shape (n, 32)."""
    own_ids: Words
    """The records' ids, shape (n, 4)."""
    at: np.int64
    """The ledger's time. [µs]"""
    codes: Marks
    """Receives the verdict of each record, shape (n,)."""
    accounts: SheetAccounts
    """The accounts that the batch uses."""
    book_keys: Words
    """The keys of all accounts in the ledger by row, shape (rows, 4)."""
    ancestry: Ancestry
    """The records that can be parents of new records."""
    closings: Closings
    """The state of the holds."""
    counts: Int64s
    """Counters, and the requests to the caller. `ACCOUNT_COUNT` and the constants defined with it
    are the indexes."""


def new_sheet(tables: LedgerTables, records: Words, ids: Words, *, at: int) -> Sheet:
    """Create the working copy for a batch; nothing is looked up yet.

    Args:
        tables: The ledger's state before the batch.
        records: The records, shape (n, 32).
        ids: Their ids, shape (n, 4).
        at: The ledger's time. [µs]
    """
    count = len(records)
    counts = np.zeros(WAITS_FOR_PARENT + 1, np.int64)
    counts[WAITS_FOR_KEY] = -1
    counts[WAITS_FOR_PARENT] = -1
    return Sheet(
        records=records,
        own_ids=ids,
        at=np.int64(at),
        codes=np.empty(count, np.uint8),
        accounts=_new_accounts(tables, count),
        book_keys=tables.accounts.key_words,
        ancestry=Ancestry(
            positions=np.empty((count, 2), np.int64),
            archived=np.zeros((count, 2), np.uint8),
            size=tables.recent.size,
            window=tables.recent.window,
            table=small_table(count, tables.accounts.index.factors),
            places=np.empty(count, np.int64),
        ),
        closings=_new_closings(tables, count),
        counts=counts,
    )


def _new_accounts(tables: LedgerTables, count: int) -> SheetAccounts:
    numbers = _ACCOUNTS_PER_RECORD * count
    rows, balances, sequences = np.empty((3, numbers), np.int64)
    issuers, targets = np.full((2, count), -1, np.int64)
    return SheetAccounts(
        table=small_table(numbers, tables.accounts.index.factors),
        rows=rows,
        balances=balances,
        sequences=sequences,
        standing=np.zeros(numbers, np.uint8),
        issuers=issuers,
        targets=targets,
    )


def _new_closings(tables: LedgerTables, count: int) -> Closings:
    payers, payees = np.empty((2, count), np.int64)
    return Closings(
        in_book=index_table(tables.holds.index, tables.holds.columns.ids),
        book=tables.holds.columns,
        before=tables.holds.closings,
        remembered=tables.holds.remembered,
        table=small_table(count, tables.accounts.index.factors),
        payers=payers,
        payees=payees,
    )
