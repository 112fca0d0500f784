"""Compiled code that closes holds (reserved money).

It checks whether a hold is open at this point of the batch, and who may close it. It searches first
among the holds that this batch has closed, then among those that it has opened, then in the
ledger's state.
"""

from typing import NamedTuple

import numpy as np

from ledger_core.engines.kernels.accounts import number_of
from ledger_core.engines.kernels.checks import (
    AMOUNT,
    HOLD,
    RECLAIM,
    RELEASE,
    TARGET,
    expires_at,
    kind_of,
)
from ledger_core.engines.kernels.compiling import part
from ledger_core.engines.kernels.sheet import CLOSED_COUNT, Sheet
from ledger_core.engines.kernels.tables import Key, find, find_or_add, read_key
from ledger_core.engines.tables import OPEN
from ledger_core.verdicts import Verdict

_ACCEPTED = int(Verdict.ACCEPTED)
_UNKNOWN_HOLD = int(Verdict.UNKNOWN_HOLD)
_WRONG_PARTY = int(Verdict.WRONG_PARTY)
_HOLD_CLOSED = int(Verdict.HOLD_CLOSED)
_HOLD_EXPIRED = int(Verdict.HOLD_EXPIRED)
_HOLD_NOT_EXPIRED = int(Verdict.HOLD_NOT_EXPIRED)
_EXCEEDS_HOLD = int(Verdict.EXCEEDS_HOLD)

_NONE, _IS_OPEN, _IS_CLOSED = range(3)


class _FoundHold(NamedTuple):
    """The hold that a record wants to close. Payer and payee are account numbers."""

    state: int
    """State of the hold: unknown, open or closed."""
    payer: np.int64
    """The account whose money is reserved."""
    payee: np.int64
    """The account that will be paid from the hold."""
    amount: np.int64
    """The amount of the hold; it may be 0 if the hold is not open. [base units]"""
    ends_at: np.int64
    """When the hold ends; only valid for an open hold. [µs]"""


@part
def close(index: int, sheet: Sheet) -> int:
    """Check a record that closes a hold; if it is accepted, apply it to the batch's balances."""
    key = read_key(sheet.records, index, TARGET)
    hold = _find_hold(key, sheet)
    amount = np.int64(sheet.records[index, AMOUNT])
    code = _verdict(hold, index, sheet)
    if code != _ACCEPTED:
        return code
    closings = sheet.closings
    rank = sheet.counts[CLOSED_COUNT]
    find_or_add(key, rank, closings.table)
    closings.payers[rank] = hold.payer
    closings.payees[rank] = hold.payee
    sheet.counts[CLOSED_COUNT] += 1
    sheet.accounts.balances[hold.payee] += amount
    sheet.accounts.balances[hold.payer] += hold.amount - amount
    return _ACCEPTED


@part
def _verdict(hold: _FoundHold, index: int, sheet: Sheet) -> int:
    """Return the verdict on a record that closes a hold: the first rule that it breaks, if any."""
    if hold.state == _NONE:
        return _UNKNOWN_HOLD
    kind = kind_of(sheet.records, index)
    entitled = hold.payee if kind == RELEASE else hold.payer
    if sheet.accounts.issuers[index] != entitled:
        return _WRONG_PARTY
    if hold.state == _IS_CLOSED:
        return _HOLD_CLOSED
    if kind == RECLAIM:
        return _ACCEPTED if sheet.at >= hold.ends_at else _HOLD_NOT_EXPIRED
    if sheet.at >= hold.ends_at:
        return _HOLD_EXPIRED
    exceeds = np.int64(sheet.records[index, AMOUNT]) > hold.amount
    return _EXCEEDS_HOLD if exceeds else _ACCEPTED


@part
def _find_hold(key: Key, sheet: Sheet) -> _FoundHold:
    """Return the hold that a record wants to close, in its state at this point of the batch."""
    closings = sheet.closings
    nothing = np.int64(0)
    closed_so_far = closings.before + sheet.counts[CLOSED_COUNT]

    # Closed earlier in this batch.
    rank = find(key, closings.table)
    if rank >= 0:
        if closed_so_far - (closings.before + rank) > closings.remembered:
            return _FoundHold(_NONE, nothing, nothing, nothing, nothing)
        payer = closings.payers[rank]
        payee = closings.payees[rank]
        return _FoundHold(_IS_CLOSED, payer, payee, nothing, nothing)

    # Opened earlier in this batch.
    rank = find(key, sheet.ancestry.table)
    if rank >= 0:
        return _hold_opened_by(int(sheet.ancestry.places[rank]), sheet)

    # Known since before the batch.
    row = find(key, closings.in_book)
    if row < 0:
        return _FoundHold(_NONE, nothing, nothing, nothing, nothing)
    number = closings.book.closings[row]
    if number != OPEN and closed_so_far - number > closings.remembered:
        return _FoundHold(_NONE, nothing, nothing, nothing, nothing)
    payer = number_of(read_key(sheet.book_keys, closings.book.payers[row], 0), sheet)
    payee = number_of(read_key(sheet.book_keys, closings.book.payees[row], 0), sheet)
    amount = closings.book.amounts[row]
    ends_at = closings.book.ends_at[row]
    return _FoundHold(_IS_OPEN if number == OPEN else _IS_CLOSED, payer, payee, amount, ends_at)


@part
def _hold_opened_by(index: int, sheet: Sheet) -> _FoundHold:
    """Return the hold that a record has opened; if it opened none, return an unknown hold."""
    issuer = sheet.accounts.issuers[index]
    target = sheet.accounts.targets[index]
    amount = np.int64(sheet.records[index, AMOUNT])
    state = _IS_OPEN if kind_of(sheet.records, index) == HOLD else _NONE
    return _FoundHold(state, issuer, target, amount, expires_at(sheet.records, index))
