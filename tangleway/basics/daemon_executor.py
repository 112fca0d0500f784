"""Runs code that may never return, such as a user's function."""

import threading
import weakref
from collections.abc import Callable
from concurrent.futures import Executor, Future
from functools import partial
from queue import SimpleQueue
from typing import ParamSpec, TypeVar

_Arguments = ParamSpec("_Arguments")
_Result = TypeVar("_Result")


class DaemonExecutor(Executor):
    """Runs each call in a daemon thread. A thread pool would keep the process from ending."""

    def submit(
        self,
        fn: Callable[_Arguments, _Result],
        /,
        *args: _Arguments.args,
        **kwargs: _Arguments.kwargs,
    ) -> Future[_Result]:
        future: Future[_Result] = Future()
        call = partial(fn, *args, **kwargs)
        threading.Thread(target=_run, args=(future, call), name="own function", daemon=True).start()
        return future


class SerialDaemonExecutor(Executor):
    """Runs calls in their order in one daemon thread; it skips those that were cancelled."""

    def __init__(self) -> None:
        self._calls = SimpleQueue[Callable[[], None] | None]()
        self._thread: threading.Thread | None = None

    def submit(
        self,
        fn: Callable[_Arguments, _Result],
        /,
        *args: _Arguments.args,
        **kwargs: _Arguments.kwargs,
    ) -> Future[_Result]:
        future: Future[_Result] = Future()
        self._calls.put(partial(_run, future, partial(fn, *args, **kwargs)))
        if self._thread is None:
            self._thread = threading.Thread(
                target=_run_in_order, args=(self._calls,), name="own driver", daemon=True
            )
            self._thread.start()
            weakref.finalize(self, self._calls.put, None)
        return future


def _run_in_order(calls: SimpleQueue[Callable[[], None] | None]) -> None:
    while call := calls.get():
        call()
        del call  # It would keep its driver alive, and so this thread.


def _run(future: Future[_Result], call: Callable[[], _Result]) -> None:
    if future.set_running_or_notify_cancel():
        try:
            future.set_result(call())
        except BaseException as error:  # noqa: BLE001 (the caller gets it)
            future.set_exception(error)
