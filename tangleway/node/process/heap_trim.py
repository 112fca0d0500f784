"""Returns the memory that a flood has used to the system, once the flood is over.

The C library keeps freed memory as long as anything behind it is in use. After a flood of payloads,
that is tens of megabytes. The node answers nothing while it returns them, and a busy node would
need them again at once, so this waits for calm.
"""

import ctypes
import time
from collections.abc import Callable

BUSY_S = 0.75
"""Processor time within a second from which a node is busy. [s]"""

CALM_SHARE = 1 / 3
"""The part of its busiest second up to which a node is calm. A fixed time would not do: on a slow
machine, the usual payments exceed it. And a steady load never counts as both busy and calm."""


def trim_heap() -> None:
    """Return all free pages to the system, if the C library can: only glibc does."""
    if (trim := getattr(ctypes.CDLL(None), "malloc_trim", None)) is not None:
        trim(ctypes.c_size_t(0))


class HeapTrimTimer:
    """A timer that calls `trim_heap` in the first calm second after a busy one.

    Args:
        worked_s: Returns the processor time of this process. [s]
        trim: Returns the memory.
    """

    def __init__(
        self,
        *,
        worked_s: Callable[[], float] = time.process_time,
        trim: Callable[[], None] = trim_heap,
    ) -> None:
        self._worked_s = worked_s
        self._trim = trim
        self._last_worked_s = worked_s()
        self._busiest_s = 0.0

    def return_if_calm(self) -> None:
        """Return the memory if that is due; call this once a second."""
        worked_s = self._worked_s()
        load_s, self._last_worked_s = worked_s - self._last_worked_s, worked_s

        self._busiest_s = max(self._busiest_s, load_s)
        if self._busiest_s >= BUSY_S and load_s <= min(CALM_SHARE * self._busiest_s, BUSY_S):
            self._busiest_s = 0.0
            self._trim()
