"""Time limits for users' code that runs in the event loop's own thread, and may block it.

A signal ends waits such as `time.sleep`. Python handles signals only in the main thread, so in any
other thread there is no limit.
"""

import signal
import sys
import threading
import time
import types
from collections.abc import Awaitable, Callable, Generator
from functools import partial
from typing import Any, TypeVar

LAST_CHANCE_S = 1.0
"""How long code may still block after Ctrl+C, or to clean up after its time limit. [real s]"""

CHECK_INTERVAL_S = 0.05

_Result = TypeVar("_Result")


class OverdueError(Exception):
    """Code was interrupted at its time limit."""


class _Interrupt(BaseException):
    """Passes the `except Exception` of users' code."""


def run_limited(work: Callable[[], _Result], limit_s: float) -> _Result:
    """Call a function in this thread; interrupt it at a time limit, or soon after Ctrl+C.

    Raises:
        OverdueError: It was interrupted.
    """
    if sys.platform == "win32" or threading.current_thread() is not threading.main_thread():
        return work()
    ends_s = time.monotonic() + limit_s
    ended = threading.Event()
    thread_id = threading.get_ident()
    is_running = True

    def watch() -> None:
        while not ended.wait(CHECK_INTERVAL_S):
            if time.monotonic() >= ends_s:
                signal.pthread_kill(thread_id, signal.SIGURG)

    def interrupt(*_: object) -> None:
        if is_running and time.monotonic() >= ends_s:
            raise _Interrupt

    def stop_soon(usual: Callable[..., object], *arguments: object) -> None:
        nonlocal ends_s
        ends_s = min(ends_s, time.monotonic() + LAST_CHANCE_S)
        usual(*arguments)

    handlers = {signal.SIGURG: signal.signal(signal.SIGURG, interrupt)}
    for number in (signal.SIGINT, signal.SIGTERM):
        if callable(usual := signal.getsignal(number)):
            handlers[number] = signal.signal(number, partial(stop_soon, usual))
    (watcher := threading.Thread(target=watch, name="time limit", daemon=True)).start()
    try:
        return work()
    except _Interrupt:
        raise OverdueError from None
    finally:
        is_running = False
        ended.set()
        watcher.join()
        for number, handler in handlers.items():
            signal.signal(number, handler or signal.SIG_DFL)


@types.coroutine
def await_limited(awaitable: Awaitable[_Result], limit_s: float) -> Generator[Any, Any, _Result]:
    """Await something, and interrupt it if it blocks the event loop at a time limit.

    Raises:
        OverdueError: It was interrupted.
    """

    async def whole() -> _Result:
        return await awaitable

    steps = whole()
    ends_s = time.monotonic() + limit_s
    resume = partial(steps.send, None)
    while True:
        try:
            awaited = run_limited(resume, max(LAST_CHANCE_S, ends_s - time.monotonic()))
        except StopIteration as end:
            result: _Result = end.value
            return result
        try:
            resume = partial(steps.send, (yield awaited))
        except BaseException as error:  # noqa: BLE001 (the coroutine gets it)
            resume = partial(steps.throw, error)
