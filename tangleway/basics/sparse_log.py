"""Limits the log lines that strangers can cause, so that a flood does not fill the disk."""

from collections.abc import Callable

from ledger_core.units import US_PER_S
from tangleway.basics.limits import STRANGERS_LOG_LINES

PERIOD_US = 60 * US_PER_S
"""The time over which lines are counted. [µs]"""


class SparseLog:
    """Writes the first lines of each kind in a minute, and counts the others.

    Args:
        now_us: Returns the time. [µs]
    """

    def __init__(self, now_us: Callable[[], int]) -> None:
        self._now_us = now_us
        self._period = 0
        self._written: dict[str, int] = {}
        self._left_out: dict[str, int] = {}

    def write(self, log: Callable[..., object], event: str, **fields: object) -> None:
        """Log a line unless there were too many; the next one then says how many are missing.

        Args:
            log: The method of a logger, such as `log.warning`.
            event: The line's sentence, which must not depend on what a stranger sends.
        """
        if (period := self._now_us() // PERIOD_US) != self._period:
            self._period = period
            self._written = {}
        if self._written.get(event, 0) >= STRANGERS_LOG_LINES.most:
            self._left_out[event] = self._left_out.get(event, 0) + 1
            return

        self._written[event] = self._written.get(event, 0) + 1
        if left_out := self._left_out.pop(event, 0):
            fields["left_out"] = left_out
        log(event, **fields)
