"""Times for records without times: the earliest that the rules allow.

Published tiles contain the records and their order, but not when the ledger applied them. So the
import assumes for every record the earliest time that the rules allow. This time is not before the
time of the previous record. It may be a little before the record's own time of issue, because
clocks may differ by a limited time. A RECLAIM is not before its hold's end. If a record has expired
by then, this ledger could never have accepted it, and it is refused. Otherwise the result is a
possible ledger with exactly the same balances, because these do not depend on the times.
"""

from collections.abc import Iterable, Iterator

import numpy as np
import numpy.typing as npt

from ledger_core import (
    CLOCK_SKEW_MAX_US,
    Kind,
    Records,
    parse_records,
    record_ids,
)
from ledger_core.units import US_PER_S
from tangleway.node.log import LogEntry

Times = npt.NDArray[np.int64]


def with_assumed_times(buffers: Iterable[bytes]) -> Iterator[LogEntry]:
    """Return batches with assumed times for records without times.

    Args:
        buffers: Records in order, the genesis first; each buffer contains complete records.

    Yields:
        Batches in order; the first one contains only the genesis.
    """
    first = 0
    at_us = 0
    hold_ends: dict[bytes, int] = {}
    for buffer in buffers:
        records = parse_records(buffer)
        earliest_us = _earliest_us(records, hold_ends)
        for start, stop in _batch_bounds(records, first=first):
            at_us = max(at_us, int(earliest_us[start:stop].max()))
            yield LogEntry(first=first + start, at_us=at_us, records=records[start:stop].tobytes())
        first += len(records)


def _batch_bounds(records: Records, *, first: int) -> Iterator[tuple[int, int]]:
    """Split records into batches, so that all records of a batch can have the same time.

    This is impossible if a record expires before a later record of its batch is issued. Then every
    record of this batch gets a batch of its own.
    """
    starts = {0, *([1] if not first else [])}
    # A record that closes a hold stays alone: a RECLAIM may need a much later time than others.
    closing = np.flatnonzero(records["kind"] >= Kind.SETTLE).tolist()
    starts.update(index for closer in closing for index in (closer, closer + 1))
    bounds = sorted(index for index in starts if index < len(records))
    for start, stop in zip(bounds, [*bounds[1:], len(records)], strict=True):
        yield from _separate_expiring(records, start, stop)


def _separate_expiring(records: Records, start: int, stop: int) -> Iterator[tuple[int, int]]:
    """Divide records into batches: all records together, or each record alone.

    Records are separated if one of them would expire before the latest one is issued.

    Yields:
        The first and the last position (exclusive) of each batch.
    """
    part = records[start:stop]
    latest_us = int(_issue_times_us(part).max())
    if (latest_us - CLOCK_SKEW_MAX_US < _issue_times_us(part) + _validities_us(part)).all():
        yield start, stop
    else:
        yield from ((index, index + 1) for index in range(start, stop))


def _earliest_us(records: Records, hold_ends: dict[bytes, int]) -> Times:
    """Return the earliest possible time of each record, shape (n,). [µs]

    Args:
        records: The records that follow the ones of the last call, shape (n,).
        hold_ends: The ends of open holds, by id; updated. [µs]
    """
    issued_us = _issue_times_us(records)
    earliest_us: Times = np.maximum(0, issued_us - CLOCK_SKEW_MAX_US)
    ends_us = issued_us + _validities_us(records)
    for index in np.flatnonzero(records["kind"] >= Kind.HOLD).tolist():
        record = records[index]
        if record["kind"] == Kind.HOLD:
            hold_ends[record_ids(record).tobytes()] = int(ends_us[index])
            continue
        end_us = hold_ends.pop(record["target"].tobytes(), 0)
        if record["kind"] == Kind.RECLAIM:
            earliest_us[index] = max(int(earliest_us[index]), end_us)
    return earliest_us


def _issue_times_us(records: Records) -> Times:
    """Return the records' times of issue, limited to the highest valid time. [µs]"""
    issued_us: Times = np.minimum(records["issued_at"], np.uint64(1 << 61)).astype(np.int64)
    return issued_us


def _validities_us(records: Records) -> Times:
    validities_us: Times = records["valid_for"].astype(np.int64) * US_PER_S
    return validities_us
