"""The ledger's limits, each with its reason. All nodes of a network must use the same limits."""

from ledger_core.errors import BatchError
from ledger_core.units import US_PER_S

BATCH_MAX = 4_096
"""The largest number of records that are applied together: the sum of their amounts cannot overflow
an int64, and a batch takes only milliseconds, so that other requests do not wait noticeably."""

CLOCK_SKEW_MAX_US = 60 * US_PER_S
"""How far ahead of the ledger's time an issuer's clock may run. [µs]"""

SIZE_MAX = (1 << 63) - 1
"""The largest number in the file formats: every programming language has a signed type for it."""

TIME_MAX_US = 1 << 61
"""Every time must be below this, which is reached in 73,000 years. So a time plus a record's
`valid_for` always fits into an int64. [µs]"""

WINDOW = 1_000_000
"""Number of the latest record ids that are kept in memory, where parents are looked up first. That
is about 50 MB, and a few minutes at full load; normal records name parents that are seconds old."""

CLOSED_HOLDS_REMEMBERED = 65_536
"""Number of closed holds that a ledger remembers. A record that closes a remembered hold again gets
the verdict `HOLD_CLOSED`; if the hold is forgotten, the verdict is `UNKNOWN_HOLD`.

The limit keeps memory (at most 240 bytes each) from growing forever. A forgotten hold does no harm:
both verdicts refuse the record, and no money moves."""


def check_time(at: int) -> None:
    """Raise an error if a ledger time is out of range.

    Raises:
        BatchError: When it is negative or not below `TIME_MAX_US`.

    >>> check_time(1_700_000_000_000_000)
    """
    if not 0 <= at < TIME_MAX_US:
        raise BatchError(
            f"The time {at} is outside 0 to {TIME_MAX_US - 1} µs: "
            "give microseconds since the Unix epoch."
        )
