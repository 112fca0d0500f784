"""Compiled checks of single records. The rules are the same as in `numpy_judging`.

Here, a record is a row of 32 words. `FIELD` contains the index of each field's first word.
"""

from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from ledger_core.amounts import SUPPLY_MAX
from ledger_core.engines.kernels.compiling import kernel, part
from ledger_core.engines.key_index import Words
from ledger_core.limits import CLOCK_SKEW_MAX_US, TIME_MAX_US
from ledger_core.records import RECORD, VERSION, Kind
from ledger_core.units import US_PER_S
from ledger_core.verdicts import Verdict

_WORD = 8


def _column(name: str) -> int:
    """Return the index of a field's first word in a record."""
    assert RECORD.fields is not None, "records have fields"
    return int(RECORD.fields[name][1]) // _WORD


PARENT_A, PARENT_B, ISSUER, TARGET = (
    _column(name) for name in ("parent_a", "parent_b", "issuer", "target")
)
AMOUNT, SEQUENCE, _ISSUED_AT, DIGEST = (
    _column(name) for name in ("amount", "sequence", "issued_at", "digest")
)

_VERSION = np.uint64(VERSION)
_BYTE = np.uint64(0xFF)
_SHORT = np.uint64(0xFFFF)
_KIND_SHIFT = np.uint64(8)
_NETWORK_SHIFT = np.uint64(16)
_VALID_FOR_SHIFT = np.uint64(32)
_SUPPLY_MAX = np.uint64(SUPPLY_MAX)
_NOTHING = np.uint64(0)
_ISSUED_AT_CUT = np.uint64(2 * TIME_MAX_US)
_SKEW = np.int64(CLOCK_SKEW_MAX_US)
_SECOND = np.int64(US_PER_S)

TRANSFER = int(Kind.TRANSFER)
DATA = int(Kind.DATA)
HOLD = int(Kind.HOLD)
_SETTLE = int(Kind.SETTLE)
RELEASE = int(Kind.RELEASE)
RECLAIM = int(Kind.RECLAIM)
_ACCEPTED = int(Verdict.ACCEPTED)
_MALFORMED = int(Verdict.MALFORMED)
_WRONG_NETWORK = int(Verdict.WRONG_NETWORK)
_NOT_YET_VALID = int(Verdict.NOT_YET_VALID)
_EXPIRED = int(Verdict.EXPIRED)


class CheckTerms(NamedTuple):
    """The network and the time that records are checked against."""

    network: np.uint64
    """The number of the network."""
    genesis_id: Words
    """Id of the network's genesis record, shape (1, 4)."""
    at: np.int64
    """The ledger's time. [µs]"""


@part
def kind_of(records: Words, index: int) -> int:
    """Return the kind of the record at an index."""
    return int(np.int64((records[index, 0] >> _KIND_SHIFT) & _BYTE))


@kernel
def expires_at(records: Words, index: int) -> np.int64:
    """Return when the record at an index expires; see `numpy_judging.expiries`. [µs]"""
    issued_at = np.int64(min(records[index, _ISSUED_AT], _ISSUED_AT_CUT))
    return issued_at + np.int64(records[index, 0] >> _VALID_FOR_SHIFT) * _SECOND


@kernel
def check_records(records: Words, codes: npt.NDArray[np.uint8], terms: CheckTerms) -> None:
    """Check each record by itself, except for its signature.

    Args:
        records: Records, shape (n, 32).
        codes: Receives the first rule that each record breaks, or `ACCEPTED`, shape (n,).
        terms: The network and the time that records are checked against.
    """
    for index in range(len(codes)):
        if _is_malformed(records, index, terms):
            codes[index] = _MALFORMED
        elif (records[index, 0] >> _NETWORK_SHIFT) & _SHORT != terms.network:
            codes[index] = _WRONG_NETWORK
        elif records[index, _ISSUED_AT] > np.uint64(terms.at + _SKEW):
            codes[index] = _NOT_YET_VALID
        elif expires_at(records, index) <= terms.at:
            codes[index] = _EXPIRED
        else:
            codes[index] = _ACCEPTED


@part
def _is_malformed(records: Words, index: int, terms: CheckTerms) -> bool:
    first = records[index, 0]
    kind = kind_of(records, index)
    amount = records[index, AMOUNT]
    if first & _BYTE != _VERSION or kind < TRANSFER or kind > RECLAIM or amount > _SUPPLY_MAX:
        return True
    is_spending = kind in (TRANSFER, HOLD)
    is_settling = kind == _SETTLE
    if not is_settling and is_spending == (amount == _NOTHING):
        return True
    is_unnumbered = kind in (RELEASE, RECLAIM)
    if is_unnumbered and records[index, SEQUENCE] != _NOTHING:
        return True
    return bool(first >> _VALID_FOR_SHIFT == _NOTHING or _has_same_parents(records, index, terms))


@part
def _has_same_parents(records: Words, index: int, terms: CheckTerms) -> bool:
    """Return whether both parents of a record are the same record.

    If both are the genesis record, the result is false, because this is allowed.
    """
    is_genesis = True
    for word in range(4):
        parent = records[index, PARENT_A + word]
        if parent != records[index, PARENT_B + word]:
            return False
        is_genesis = is_genesis and parent == terms.genesis_id[0, word]
    return not is_genesis
