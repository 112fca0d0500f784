"""A simulation changes logging and the currency of its whole process, so threads take turns."""

import asyncio
import threading
from collections.abc import Iterator
from contextlib import contextmanager

from tangleway.scripting.calling import warn_caller

PAUSED_S = 5.0
"""A simulation whose time stands still for so long is paused, or hangs. [s]"""

WAITING = (
    "this simulation waits for another one, which is paused in one of your functions: a process"
    " runs one at a time, so end that one or use another process"
)

_TURN = threading.RLock()
_LOOPS: list[asyncio.AbstractEventLoop] = []
"""The event loops of the simulations whose turn it is; a function may start another one."""


@contextmanager
def own_turn() -> Iterator[None]:
    """Wait until no other thread simulates, and warn once if that one is paused."""
    times_s = _times_s()
    has_warned = False
    while not _TURN.acquire(timeout=PAUSED_S):
        earlier_s, times_s = times_s, _times_s()
        if times_s and times_s == earlier_s and not has_warned:
            warn_caller(WAITING)
            has_warned = True
    try:
        yield
    finally:
        _TURN.release()


@contextmanager
def shown_to_waiters(loop: asyncio.AbstractEventLoop) -> Iterator[None]:
    """Let waiting threads see whether a simulation's time passes."""
    _LOOPS.append(loop)
    try:
        yield
    finally:
        _LOOPS.remove(loop)


def _times_s() -> list[tuple[int, float]]:
    return [(id(loop), loop.time()) for loop in list(_LOOPS)]
