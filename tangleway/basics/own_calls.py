"""The one way in which agents call their owners' functions, which may fail or hang.

A live agent runs each call in a daemon thread, and waits for it for a limited time. If the call
fails or is late, the agent uses its default and raises an alert. A late call's answer is dropped,
and the next call gets a new thread, so a function can recover even if one call never returns.

A function for which the event loop waits may block it for three seconds within ten, and is then
skipped. A late call is interrupted with `SystemExit`, but may still be running when the next one
begins. A function's first late call gets `GRACE_S` more, and `deliver` is never interrupted.

Some objects work only in the thread that has created them, such as an SQLite connection. So calls
share one thread while it is free. A function that fails because it needs the event loop's thread
runs there from then on, except for `deliver` and `control`. There, only a signal can interrupt it:
at its limit, or a second after Ctrl+C. Signals do not work in a notebook, or inside a C library
that ignores them.

A simulation calls functions directly: its results must not depend on real time.
"""

import asyncio
import contextvars
import ctypes
import inspect
import math
import re
import threading
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from contextlib import AbstractAsyncContextManager
from functools import partial
from typing import Generic, TypeVar, cast

from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds.prices import OWN_CODE_FAILS
from tangleway.basics.daemon_executor import DaemonExecutor, SerialDaemonExecutor
from tangleway.basics.interrupting import OverdueError, await_limited, run_limited
from tangleway.basics.own_code import OwnFunctionError, is_simulation, report_alert, report_failure

ANSWER_TIMEOUT_S = 1.0
"""The time limit of a function for which the agent's event loop waits. [real s]"""

DECISION_TIMEOUT_S = 10.0
"""The time limit of a function that runs while the agent continues its work. [real s]"""

SHORT_WAIT_S = 0.25
"""How long the event loop waits for a function whose previous call still runs. [real s]"""

# Strangers can cause calls, so in each window the event loop waits only so long for one function,
# and then skips it. [real s]
WINDOW_S = 10.0
WAITING_MAX_S = 3.0

# Each further call that has never returned lengthens the pause between calls, so that a day of
# hanging costs only about 450 threads. [real s]
LATE_CALLS_FREE = 32
PAUSE_PER_CALL_S = 1.0

GRACE_S = 30.0
"""How long one late call may continue, for example to load a model at its first use. [real s]"""

WRONG_THREAD = re.compile("same thread|main thread|no (running|current) event loop")
"""Matches the errors of `sqlite3`, `signal`, `tkinter` and `asyncio` in another thread."""

Result = TypeVar("Result")
Checked = TypeVar("Checked")

Timeout = Callable[[float], AbstractAsyncContextManager[object]]
"""A clock's `timeout`."""


class UnusableAnswerError(OwnFunctionError):
    """An answer that is ignored with an alert; unlike a failure, it does not end a simulation."""


class OwnCall(Generic[Result]):
    """One call of a function."""

    def __init__(self, work: Callable[[], Result], began_s: float) -> None:
        self.began_s = began_s
        self.done = threading.Event()
        self.result: Result
        self.error: Exception | None = None
        self.ran_in_loop = False
        self._work = work
        self._context = contextvars.copy_context()
        self._thread_id = 0

    def run(self) -> None:
        """Call the function in this thread, and keep its result or error."""
        self._thread_id = threading.get_ident()
        try:
            self.result = self._context.run(self._work)
        except BaseException as error:
            if isinstance(error, KeyboardInterrupt) and is_simulation():
                raise
            self._fail(error)
        finally:
            self.done.set()

    def run_again_here(self, limit_s: float) -> None:
        """Call the function in the event loop's thread, and forget an earlier outcome."""
        self.error = None
        self._work = partial(run_limited, self._work, limit_s)
        self.ran_in_loop = True
        self.run()

    @property
    def had_wrong_thread(self) -> bool:
        """Whether the call has failed because its objects belong to another thread."""
        errors = (self.error, self.error and self.error.__cause__)
        return self.done.is_set() and any(WRONG_THREAD.search(repr(each)) for each in errors)

    def skip(self, why: str) -> None:
        """End the call without running it."""
        self.error = OwnFunctionError(why)
        self.done.set()

    async def await_result(self, limit_s: float) -> None:
        """Replace the result of an `async` function by its answer."""
        answer = cast("Awaitable[Result]", self.result)
        try:
            self.result = await (answer if is_simulation() else await_limited(answer, limit_s))
        except (Exception, SystemExit, asyncio.CancelledError) as error:  # noqa: BLE001
            self._fail(error)

    def interrupt_after(self, wait_s: float) -> None:
        """End a call that still runs after some time: an endless loop slows all other threads."""
        if not self.done.wait(wait_s):
            thread_id = ctypes.c_ulong(self._thread_id)
            error = ctypes.py_object(SystemExit)
            ctypes.pythonapi.PyThreadState_SetAsyncExc(thread_id, error)

    def _fail(self, error: BaseException) -> None:
        if not isinstance(error, Exception):
            error = RuntimeError(f"it raised {error!r}").with_traceback(error.__traceback__)
        self.error = error


class _SharedThread:
    """Runs calls in the same thread, or in a new one while that is busy."""

    def __init__(self) -> None:
        self._executor = SerialDaemonExecutor()
        self._lock = threading.Lock()
        self._is_free: Callable[[], bool] = lambda: True

    def submit(self, call: OwnCall[Result]) -> Future[None]:
        with self._lock:
            if not self._is_free():
                return DaemonExecutor().submit(call.run)
            future = self._executor.submit(call.run)
            done = call.done
            self._is_free = lambda: done.is_set() or future.done()
            return future


_SHARED_THREAD = _SharedThread()


class OwnCaller:
    """Calls one of an owner's functions. A call returns its failure, which is also an alert.

    Args:
        subject: The function's name in messages.
        agent: The agent's name.
        key: The alert's key.
        log: Logs the first of several failures in a row; it gets the event's fields.
        default: What the agent does without an answer, such as "no discount is given".
        timeout_s: The time limit, if it is not the usual one for the kind of call. [real s]
        moves_devices: Whether a late call must never be interrupted.
        may_be_slow: Whether each call needs a thread of its own, like one that moves devices.
    """

    def __init__(
        self,
        subject: str,
        *,
        agent: str = "",
        key: str,
        log: Callable[..., object],
        default: str = "",
        timeout_s: float | None = None,
        moves_devices: bool = False,
        may_be_slow: bool = False,
        now_s: Callable[[], float] = time.monotonic,
    ) -> None:
        self._subject = subject
        self._agent = agent
        self._key = key
        self._log = log
        self._default = default
        self._timeout_s = timeout_s
        self._moves_devices = moves_devices
        self._now_s = now_s
        self._has_own_threads = moves_devices or may_be_slow
        self._needs_loop = False
        self._latest: OwnCall[object] | None = None
        self._late: list[OwnCall[object]] = []
        self._window_ends_s = -math.inf
        self._waited_s = 0.0
        self.alert = ""
        """What was wrong with the latest call; empty if it has succeeded."""

    @property
    def alerts(self) -> Faults:
        """The alert by its key, if there is one."""
        return Faults({self._key: OWN_CODE_FAILS.quoting_any(self.alert)})

    def call(self, work: Callable[[], Result]) -> Result | OwnFunctionError:
        """Return what `work` returns, which calls the function and checks its answer.

        The event loop waits meanwhile.
        """
        timeout_s = self._timeout_s or ANSWER_TIMEOUT_S
        is_hanging = self._latest is not None and not self._latest.done.is_set()
        call = self.start(work, wait_s=min(timeout_s, SHORT_WAIT_S) if is_hanging else timeout_s)
        return self.finish(call, timeout_s)

    def start(self, work: Callable[[], Result], *, wait_s: float) -> OwnCall[Result]:
        """Start a call, and wait briefly for it. Pass it to `finish` when it is done or late."""
        call = self._new_call(work)
        if is_simulation():
            call.run()
            return call

        if call.began_s >= self._window_ends_s:
            self._window_ends_s = call.began_s + WINDOW_S
            self._waited_s = 0.0
        if self._waited_s >= WAITING_MAX_S:
            call.skip(
                f"{self._subject} took {WAITING_MAX_S:g} s of the last {WINDOW_S:g} s: make it"
                " faster"
            )
        if not call.done.is_set():
            self._latest = cast("OwnCall[object]", call)
            if not self._needs_loop:
                self._submit(call)
                call.done.wait(wait_s)
            self._run_in_loop_if_needed(call, self._timeout_s or ANSWER_TIMEOUT_S)
            self._waited_s += self._now_s() - call.began_s
        return call

    async def call_async(
        self,
        work: Callable[[], Result],
        *,
        time_limit: Timeout,
        check: Callable[[Result], Checked],
    ) -> Checked | OwnFunctionError:
        """Call a function, which may be `async`, while the event loop continues.

        Args:
            check: Converts an answer that came in time, or raises an error.
        """
        call = self._new_call(work)
        timeout_s = self._timeout_s or DECISION_TIMEOUT_S
        try:
            if is_simulation():
                call.run()
                await self._await_answer(call, timeout_s)
            elif not call.done.is_set():
                self._latest = cast("OwnCall[object]", call)
                async with time_limit(timeout_s):
                    if not self._needs_loop:
                        await asyncio.wrap_future(self._submit(call))
                    self._run_in_loop_if_needed(call, timeout_s)
                    await self._await_answer(call, timeout_s)
        except TimeoutError:
            return self._failure_of(call, timeout_s)
        except asyncio.CancelledError:
            self._abandon(call, timeout_s)
            raise

        if call.error is not None:
            return self._failure_of(call, timeout_s)
        checking = OwnCall(lambda: check(call.result), call.began_s)
        checking.run()
        return self.finish(checking, timeout_s)

    def is_done_or_late(self, call: OwnCall[Result], timeout_s: float) -> bool:
        """Return whether it is time to pass a started call to `finish`."""
        return call.done.is_set() or self._now_s() >= call.began_s + timeout_s

    def finish(self, call: OwnCall[Result], timeout_s: float) -> Result | OwnFunctionError:
        """Return a call's result. If it is not done yet, it is late, and its result is dropped."""
        if not call.done.is_set() or call.error is not None:
            return self._failure_of(call, timeout_s)
        self.alert = ""
        return call.result

    def raise_alert(self, text: str, *, cause: BaseException | None = None) -> None:
        """Show an alert until the next call succeeds."""
        is_new, self.alert = not self.alert, text
        if is_new:  # Anybody can repeat a request.
            self._log(
                alerts={self._key: text}, reason=text, **({"exc_info": cause} if cause else {})
            )
            report_alert(self._agent, self._key, text)

    def _new_call(self, work: Callable[[], Result]) -> OwnCall[Result]:
        call = OwnCall(work, self._now_s())
        self._late = [each for each in self._late if not each.done.is_set()]
        pause_s = (len(self._late) - LATE_CALLS_FREE) * PAUSE_PER_CALL_S
        if self._latest and call.began_s < self._latest.began_s + pause_s and not is_simulation():
            call.skip(
                f"{len(self._late)} calls of {self._subject} have never returned: correct the"
                " function, and restart"
            )
        return call

    def _submit(self, call: OwnCall[Result]) -> Future[None]:
        if self._has_own_threads:
            return DaemonExecutor().submit(call.run)
        return _SHARED_THREAD.submit(call)

    def _run_in_loop_if_needed(self, call: OwnCall[Result], timeout_s: float) -> None:
        if self._needs_loop or (call.had_wrong_thread and not self._has_own_threads):
            call.run_again_here(timeout_s)
            self._needs_loop = not call.had_wrong_thread

    async def _await_answer(self, call: OwnCall[Result], timeout_s: float) -> None:
        """Await an `async` function in its own task, since it may ignore a cancellation."""
        if call.error is None and inspect.isawaitable(call.result):
            call.done.clear()
            left_s = call.began_s + timeout_s - self._now_s()
            task = asyncio.create_task(call.await_result(left_s))
            task.add_done_callback(lambda _task: call.done.set())
            try:
                await asyncio.wait([task])
            finally:
                task.cancel()

    def _abandon(self, call: OwnCall[Result], timeout_s: float) -> None:
        if call.done.is_set():
            return
        left_s = max(0.0, call.began_s + timeout_s - self._now_s())
        if not self._moves_devices and not hasattr(call, "result"):  # Else its thread has ended.
            DaemonExecutor().submit(call.interrupt_after, left_s if self._late else GRACE_S)
        self._late.append(cast("OwnCall[object]", call))

    def _failure_of(self, call: OwnCall[Result], timeout_s: float) -> OwnFunctionError:
        if call.had_wrong_thread and not self._has_own_threads and not call.ran_in_loop:
            self._needs_loop = True  # It has failed after `start` had returned.
        if (error := call.error) is None or isinstance(error, OverdueError):
            self._abandon(call, timeout_s)
            late = f"{self._subject} did not return within {timeout_s:g} s: make it faster"
            failure = OwnFunctionError(late)
        elif isinstance(error, OwnFunctionError):
            failure = error
        else:
            failure = report_failure(self._subject, error)
        text = f"{self._default}, because {failure}" if self._default else str(failure)
        self.raise_alert(text, cause=failure.__cause__)
        return failure
