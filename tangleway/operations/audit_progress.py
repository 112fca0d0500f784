"""Reports the progress of a long copy or check of a ledger."""

import time

from tangleway.basics.terminal_lines import remark

PROGRESS_EVERY_S = 1.0
"""Interval between progress lines. [s]"""


class AuditProgress:
    """Prints how many records are done, once a second, on standard error.

    Args:
        what: What was done to the records, such as `judged`.
        of: The noun for the records in these lines.
    """

    def __init__(self, what: str, *, of: str = "transactions") -> None:
        self._what = f"{of} {what}"
        self._next_s = time.monotonic() + PROGRESS_EVERY_S

    def __call__(self, done: int, total: int | None) -> None:
        """Print the progress, unless a line was printed less than a second ago.

        Args:
            done: Number of records that were checked.
            total: Number of all records, or None if unknown.
        """
        now_s = time.monotonic()
        if now_s >= self._next_s:
            self._next_s = now_s + PROGRESS_EVERY_S
            of = "" if total is None else f" of {total}"
            remark(f"{done}{of} {self._what}")
