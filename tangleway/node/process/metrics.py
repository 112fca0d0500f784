"""Metrics: counters of the node and the validator, and the node's rates, computed once a second.

Counters are updated for each batch, even if Prometheus is not used. This takes about ten
microseconds. `tangleway.node.process.exposition` converts them for Prometheus; it is loaded only if
needed.
"""

from bisect import bisect_left
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from ledger_core import Verdict
from tangleway.node.protocol import RequestRefusal

BATCH_BOUNDS = tuple(1 << power for power in range(13))
"""Upper bounds of the size classes in which batches are counted. Each bound is twice the previous
one, up to the largest batch. [records]"""

TIME_BOUNDS_US = (
    *(100, 200, 500),
    *(1_000, 2_000, 3_000, 5_000, 10_000, 20_000, 50_000, 100_000, 200_000, 500_000),
    *(1_000_000, 5_000_000),
)
"""Bounds of the classes in which durations are counted. They include the node's target times, 1, 3,
5, 10, 200 and 500 ms, and shorter ones for writing the log. [µs]"""


COSIGNATURE_REFUSALS = (RequestRefusal.COSIGNATURE_REFUSED, RequestRefusal.OTHER_TREE)
"""Reasons for refusing a request that the metrics count as refused cosignatures."""


class Histogram:
    """Counts values by size.

    Args:
        bounds: The largest value of each class, in ascending order. The last class contains all
            larger values.

    >>> times = Histogram((10, 20))
    >>> times.add(20)
    >>> times.add_all([5, 21])
    >>> times.counts, times.total
    ([1, 1, 1], 46)
    """

    __slots__ = ("_bounds", "_counts", "bounds", "total")

    def __init__(self, bounds: Sequence[int]) -> None:
        self.bounds = tuple(bounds)
        """The largest value of each class, except the last."""
        self.total = 0
        """The sum of all values."""
        self._bounds = np.array(bounds, np.int64)
        self._counts = [0] * (len(bounds) + 1)

    @property
    def counts(self) -> list[int]:
        """The number of values in each class, not cumulative."""
        return list(self._counts)

    def add(self, value: int) -> None:
        """Count one value."""
        self._counts[bisect_left(self.bounds, value)] += 1
        self.total += value

    def add_all(self, values: Sequence[int]) -> None:
        """Count several values at once."""
        if len(values) < _FEW:
            for value in values:
                self.add(value)
            return
        array = np.asarray(values, np.int64)
        classes = np.searchsorted(self._bounds, array)
        found = np.bincount(classes, minlength=len(self._counts)).tolist()
        self._counts = [count + more for count, more in zip(self._counts, found, strict=True)]
        self.total += int(array.sum())


_FEW = 16
"""Largest number of values for which counting them one by one is faster than with arrays."""


@dataclass(slots=True)
class Counts:
    """The node's counters since its start."""

    verdicts: npt.NDArray[np.int64] = field(
        default_factory=lambda: np.zeros(len(Verdict), np.int64)
    )
    """How often each verdict was given, by its number."""
    batches: int = 0
    """The number of applied batches."""
    judged: int = 0
    """The number of records in the applied batches."""
    written: int = 0
    """The number of batches written to the log."""
    write_us: int = 0
    """The total time for writing batches to the log. [µs]"""
    refused_requests: int = 0
    """The number of invalid or refused requests."""
    refused_cosignatures: int = 0
    """Number of refused cosignatures among the refused requests: their signer is not in the policy,
    or has signed another tree."""
    questions: int = 0
    """The number of requests that only read the ledger."""
    events_dropped: int = 0
    """The number of events that were dropped because a subscriber was too slow."""
    batch_records: Histogram = field(default_factory=lambda: Histogram(BATCH_BOUNDS))
    submission_us: Histogram = field(default_factory=lambda: Histogram(TIME_BOUNDS_US))
    """Time between receiving a submission and answering it. Only submissions that were checked
    count. [µs]"""
    validation_us: Histogram = field(default_factory=lambda: Histogram(TIME_BOUNDS_US))
    """Time for checking the signatures and rules of a batch. [µs]"""
    log_write_us: Histogram = field(default_factory=lambda: Histogram(TIME_BOUNDS_US))
    """Time for writing a batch to the log. [µs]"""

    def refuse(self, name: str) -> None:
        """Count a refused request, by the name of the refusal."""
        self.refused_requests += 1
        self.refused_cosignatures += name in COSIGNATURE_REFUSALS

    def count(self, codes: bytes) -> None:
        """Count verdicts, one byte for each record."""
        if len(codes) < _FEW:
            for code in codes:
                self.verdicts[code] += 1
            return
        numbers = np.frombuffer(codes, np.uint8)
        self.verdicts += np.bincount(numbers, minlength=len(Verdict))

    def by_name(self) -> dict[str, int]:
        """Return the number of times each verdict was given, keyed by the verdict's name."""
        return {verdict.name: int(self.verdicts[verdict]) for verdict in Verdict}

    @property
    def accepted(self) -> int:
        """The number of accepted records."""
        return int(self.verdicts[Verdict.ACCEPTED])

    @property
    def refused(self) -> int:
        """The number of refused records, not counting repeated ones."""
        repeated = self.verdicts[Verdict.ALREADY_ACCEPTED]
        return int(self.verdicts.sum() - repeated) - self.accepted


@dataclass(slots=True)
class ValidatorCounts:
    """A validator's counters since its start; an alarm does not reset them."""

    judged: int = 0
    """Number of records that the validator has checked since its start and found correct."""
    judging_us: int = 0
    """The time for checking and saving records. [µs]"""
    size: int = 0
    """The number of records in the validator's own log, all of them checked."""
    seen_size: int = 0
    """The number of records in the node's latest checkpoint."""
    cosigned_size: int = 0
    """The number of records in the latest cosigned checkpoint."""
    alarms: int = 0
    """The number of alarms about the log."""
    alarm_position: int = -1
    """The position in the log to which the latest alarm refers; -1 if there was no alarm, or if a
    checkpoint was cosigned after it."""

    def reopened(self, *, size: int, cosigned_size: int) -> None:
        """Set the sizes after the validator has read its own log."""
        self.size = size
        self.cosigned_size = cosigned_size

    def took(self, records: int, *, took_us: int) -> None:
        """Count records that were checked and found correct."""
        self.judged += records
        self.judging_us += took_us
        self.size += records

    def cosigned(self, size: int) -> None:
        """Record a cosigned checkpoint, which resolves all earlier alarms."""
        self.cosigned_size = size
        self.alarm_position = -1

    def alarm(self, position: int) -> None:
        self.alarms += 1
        self.alarm_position = position


class Rates(NamedTuple):
    """The rates between two readings of the counters."""

    accepted_per_s: float
    """Accepted records. [1/s]"""
    refused_per_s: float
    """Refused records. [1/s]"""
    batches_per_s: float
    """Applied batches. [1/s]"""
    batch_records: float
    """Mean number of records in a batch."""
    write_ms: float
    """Mean time for writing a batch to the log. [ms]"""


class RateMeter:
    """Computes rates from counters.

    Args:
        at_us: When counting began. [µs]
    """

    def __init__(self, at_us: int) -> None:
        self._at_us = at_us
        self._seen = (0, 0, 0, 0, 0, 0)

    def measure(self, counts: Counts, *, at_us: int) -> Rates:
        """Return the rates since the last call."""
        now = (
            counts.accepted,
            counts.refused,
            counts.batches,
            counts.judged,
            counts.written,
            counts.write_us,
        )
        accepted, refused, batches, judged, written, write_us = (
            new - old for new, old in zip(now, self._seen, strict=True)
        )

        seconds = max(at_us - self._at_us, 1) / 1e6
        self._seen = now
        self._at_us = at_us

        return Rates(
            accepted_per_s=accepted / seconds,
            refused_per_s=refused / seconds,
            batches_per_s=batches / seconds,
            batch_records=judged / max(batches, 1),
            write_ms=write_us / max(written, 1) / 1e3,
        )
