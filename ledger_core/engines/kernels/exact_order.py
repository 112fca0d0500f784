"""Compiled code that checks all records of a batch in order, as `ledger_core.rules` does.

For some records, the loop needs an answer from outside: whether the archive contains a parent, or
whether libsodium accepts a new account's key. Then the loop stops before it applies the record. The
caller supplies the answer, and continues the loop from there.
"""

import numpy as np

from ledger_core.engines.kernels.checks import (
    AMOUNT,
    DATA,
    HOLD,
    PARENT_A,
    PARENT_B,
    SEQUENCE,
    TRANSFER,
    kind_of,
)
from ledger_core.engines.kernels.closings import close
from ledger_core.engines.kernels.compiling import kernel, part
from ledger_core.engines.kernels.sheet import (
    ACCEPTED_COUNT,
    HAS_ACCOUNT,
    IS_REFUSED,
    IS_VALID,
    UNKNOWN,
    WAITS_FOR_KEY,
    WAITS_FOR_PARENT,
    Sheet,
)
from ledger_core.engines.kernels.tables import find, find_or_add, read_key
from ledger_core.verdicts import Verdict

WAITING = 255
"""Returned instead of a verdict if the caller must first ask the archive or libsodium."""

_ACCEPTED = int(Verdict.ACCEPTED)
_UNKNOWN_PARENT = int(Verdict.UNKNOWN_PARENT)
_UNKNOWN_ISSUER = int(Verdict.UNKNOWN_ISSUER)
_INVALID_TARGET = int(Verdict.INVALID_TARGET)
_SEQUENCE_USED = int(Verdict.SEQUENCE_USED)
_SEQUENCE_GAP = int(Verdict.SEQUENCE_GAP)
_INSUFFICIENT_FUNDS = int(Verdict.INSUFFICIENT_FUNDS)

_NO, _ASK, _YES = range(3)
"""Whether a parent is accepted: no, unknown, or yes. A record has two parents; the lower of their
two values decides."""

_SEQUENCE_CUT = np.uint64(1 << 62)
"""Larger sequence numbers are replaced by this one, so that they fit into an int64. No account ever
uses that many."""


@kernel
def judge_from(first: int, sheet: Sheet) -> int:
    """Check the records from index `first` on, and apply the accepted ones to the working copy.

    Args:
        first: The index of the first record to check.
        sheet: The working copy, with all accounts and parents looked up.

    Returns:
        The index of the first record for which the archive or libsodium must be asked. If there is
        none, the number of records.
    """
    for index in range(first, len(sheet.records)):
        code = _judge_record(index, sheet)
        if code == WAITING:
            return index
        sheet.codes[index] = code
    return len(sheet.records)


@part
def _judge_record(index: int, sheet: Sheet) -> int:
    """Check the record at an index with all rules that depend on the ledger's state."""
    parents = min(_parent_state(index, 0, sheet), _parent_state(index, 1, sheet))
    if parents != _YES:
        return WAITING if parents == _ASK else _UNKNOWN_PARENT
    if sheet.accounts.standing[sheet.accounts.issuers[index]] != HAS_ACCOUNT:
        return _UNKNOWN_ISSUER
    kind = kind_of(sheet.records, index)
    # The kinds up to HOLD use a sequence number; all later kinds close a hold.
    code = _apply_sequenced(index, kind, sheet) if kind <= HOLD else close(index, sheet)
    if code == _ACCEPTED:
        rank = sheet.counts[ACCEPTED_COUNT]
        ancestry = sheet.ancestry
        find_or_add(read_key(sheet.own_ids, index, 0), rank, ancestry.table)
        ancestry.places[rank] = index
        sheet.counts[ACCEPTED_COUNT] += 1
    return code


@part
def _parent_state(index: int, which: int, sheet: Sheet) -> int:
    """Return whether a parent of a record has been accepted by now: `_YES`, `_NO` or `_ASK`."""
    ancestry = sheet.ancestry
    accepted = sheet.counts[ACCEPTED_COUNT]

    # Accepted before the batch; each record accepted since has moved the window by one.
    position = ancestry.positions[index, which]
    if position >= 0 and position >= ancestry.size + accepted - ancestry.window:
        return _YES

    # Accepted earlier in this batch.
    key = read_key(sheet.records, index, PARENT_A + which * (PARENT_B - PARENT_A))
    rank = find(key, ancestry.table)
    if rank >= 0 and accepted - rank <= ancestry.window:
        return _YES

    # Outside the window, only the archive can know it.
    known = ancestry.archived[index, which]
    if known == UNKNOWN:
        sheet.counts[WAITS_FOR_PARENT] = 2 * index + which
        return _ASK
    return _YES if known == IS_VALID else _NO


@part
def _apply_sequenced(index: int, kind: int, sheet: Sheet) -> int:
    """Check a record that uses up a sequence number, and apply it if it breaks no rule."""
    accounts = sheet.accounts
    issuer = sheet.accounts.issuers[index]
    sequence = np.int64(min(sheet.records[index, SEQUENCE], _SEQUENCE_CUT))
    expected = accounts.sequences[issuer]
    if sequence != expected:
        return _SEQUENCE_USED if sequence < expected else _SEQUENCE_GAP
    code = _ACCEPTED if kind == DATA else _apply_payment(index, kind, sheet)
    if code == _ACCEPTED:
        accounts.sequences[issuer] += 1
    return code


@part
def _apply_payment(index: int, kind: int, sheet: Sheet) -> int:
    """Check a TRANSFER or HOLD whose sequence number is correct."""
    accounts = sheet.accounts
    amount = np.int64(sheet.records[index, AMOUNT])
    issuer = accounts.issuers[index]
    target = accounts.targets[index]
    if amount > accounts.balances[issuer]:
        return _INSUFFICIENT_FUNDS
    standing = accounts.standing[target]
    if standing == UNKNOWN:
        sheet.counts[WAITS_FOR_KEY] = target
        return WAITING
    if standing == IS_REFUSED:
        return _INVALID_TARGET
    accounts.standing[target] = HAS_ACCOUNT
    accounts.balances[issuer] -= amount
    if kind == TRANSFER:
        accounts.balances[target] += amount
    return _ACCEPTED
