"""Compiled code that finds the accounts used by a batch, and copies their state."""

import numpy as np

from ledger_core.engines.kernels.checks import DATA, HOLD, ISSUER, TARGET, TRANSFER, kind_of
from ledger_core.engines.kernels.compiling import kernel, part
from ledger_core.engines.kernels.sheet import (
    ACCOUNT_COUNT,
    HAS_ACCOUNT,
    UNKNOWN,
    Sheet,
    SheetAccounts,
)
from ledger_core.engines.kernels.tables import Key, find, find_or_add, read_key
from ledger_core.engines.key_index import Int64s


@part
def number_of(key: Key, sheet: Sheet) -> np.int64:
    """Return the account number of a key in the working copy. A new key gets the next number."""
    accounts = sheet.accounts
    count = sheet.counts[ACCOUNT_COUNT]
    number = find_or_add(key, count, accounts.table)
    if number == count:
        sheet.counts[ACCOUNT_COUNT] += 1
    return number


@kernel
def number_accounts(sheet: Sheet) -> int:
    """Assign numbers to all accounts that the batch can change.

    These are issuers, payees, and the payers and payees of holds (reserved money).

    Returns:
        The number of keys that got a number, including keys without an account.
    """
    records = sheet.records
    accounts = sheet.accounts
    for index in range(len(records)):
        accounts.issuers[index] = number_of(read_key(records, index, ISSUER), sheet)
        kind = kind_of(records, index)
        if kind in (TRANSFER, HOLD):
            accounts.targets[index] = number_of(read_key(records, index, TARGET), sheet)
        elif kind != DATA:
            _assign_party_numbers(read_key(records, index, TARGET), sheet)
    return int(sheet.counts[ACCOUNT_COUNT])


@part
def _assign_party_numbers(hold_id: Key, sheet: Sheet) -> None:
    """Assign account numbers to the payer and the payee of an existing hold."""
    book = sheet.closings.book
    row = find(hold_id, sheet.closings.in_book)
    if row >= 0:
        number_of(read_key(sheet.book_keys, book.payers[row], 0), sheet)
        number_of(read_key(sheet.book_keys, book.payees[row], 0), sheet)


@kernel
def copy_accounts(accounts: SheetAccounts, count: int, tables: tuple[Int64s, Int64s]) -> None:
    """Copy the balances and sequence numbers of accounts into the working copy.

    Args:
        accounts: The accounts in the working copy, with their rows in the ledger's tables.
        count: The number of accounts.
        tables: The ledger's balances and next sequence numbers, by row.
    """
    balances, sequences = tables
    for number in range(count):
        row = accounts.rows[number]
        has_account = row >= 0
        accounts.balances[number] = balances[row] if has_account else 0
        accounts.sequences[number] = sequences[row] if has_account else 0
        accounts.standing[number] = HAS_ACCOUNT if has_account else UNKNOWN
