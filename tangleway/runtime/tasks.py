"""Keeps background tasks running, and ends tasks reliably.

A task that waits for a broker or a device may miss its cancellation.
"""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from tangleway.runtime.clock import Clock
from tangleway.runtime.errors import JournalDamagedError, JournalUnavailableError

if TYPE_CHECKING:  # Programs that only watch need no log.
    from structlog.typing import FilteringBoundLogger

CANCEL_AGAIN_S = 0.1
"""How long to wait before cancelling a task again. [s]"""

CANCELS_MAX = 10
"""Number of attempts to cancel a task that runs third-party code, such as a driver; after that, the
task is abandoned."""

TASK_RESTART_S = 5.0
"""Pause before a background task is started again. [real s]"""

JOURNAL_ERRORS = (JournalUnavailableError, JournalDamagedError)
"""The errors after which a seller must not go on."""


async def keep_running(
    job: Callable[[], Awaitable[None]],
    what: str,
    *,
    clock: Clock,
    log: "FilteringBoundLogger",
    fatal: tuple[type[Exception], ...] = (),
    event: str = "background task failed; restarting it",
    pause_s: float = TASK_RESTART_S,
) -> None:
    """Repeat a background task until cancelled, and log its errors.

    Args:
        job: The task, or one round of it.
        what: Its name in the log.
        fatal: The errors that are raised instead.
        event: The log's line for an error.
        pause_s: The pause after each error or round. [real s]
    """
    while True:
        if (error := await run_until_error(job, fatal=fatal)) is not None:
            with suppress(OSError):  # The log may be on the disk that is full.
                log.error(event, chore=what, exc_info=error)
        await clock.sleep(pause_s)


async def run_until_error(
    work: Callable[[], Awaitable[None]], *, fatal: tuple[type[Exception], ...] = JOURNAL_ERRORS
) -> BaseException | None:
    """Run a task; return the error that interrupted it, unless that is one of the `fatal` ones."""
    try:
        await work()
    except fatal:
        raise
    except asyncio.CancelledError as error:
        if not is_foreign_cancellation():
            raise
        return error
    except Exception as error:  # noqa: BLE001  (the caller logs it, with its traceback)
        return error
    return None


async def run_until_first_done(*works: Coroutine[Any, Any, None]) -> None:
    """Run several tasks until the first of them ends or fails; then end the others.

    Use this instead of a `TaskGroup` for tasks that wait for brokers. Such tasks may miss a
    cancellation, so this function repeats it, see `end_tasks`.
    """
    tasks = [asyncio.create_task(work) for work in works]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    finally:
        await end_tasks(*tasks)
    for task in done:
        task.result()


async def end_tasks(*tasks: asyncio.Task[Any]) -> None:
    """Cancel tasks until they have ended, however they end.

    Python 3.11's `asyncio.wait_for`, which aiomqtt uses, loses a cancellation that arrives together
    with its result, so one cancellation may not be enough. If the caller itself is cancelled in the
    meantime, it still waits until the tasks have ended.
    """
    interrupted: asyncio.CancelledError | None = None
    while pending := [task for task in tasks if not task.done()]:
        for task in pending:
            task.cancel()
        try:
            await asyncio.wait(pending, timeout=CANCEL_AGAIN_S)
        except asyncio.CancelledError as error:
            interrupted = error
    for task in tasks:
        if not task.cancelled():
            task.exception()  # the task itself contains the error
    if interrupted is not None:
        raise interrupted


async def cancel_or_abandon(task: asyncio.Task[Any]) -> None:
    """Cancel a task that runs third-party code.

    Such code may ignore a cancellation. After CANCELS_MAX attempts, the task is left alone.
    """
    task.add_done_callback(_mark_error_retrieved)
    for _ in range(CANCELS_MAX):
        task.cancel()
        await asyncio.wait({task}, timeout=CANCEL_AGAIN_S)
        if task.done():
            return


def is_foreign_cancellation() -> bool:
    """Return whether a `CancelledError` that was just caught was not meant for this task.

    A task also gets this error if it awaits another task that was cancelled. If it passed the error
    on, it would end silently, and its work would never be done.
    """
    task = asyncio.current_task()
    return task is not None and not task.cancelling()


def _mark_error_retrieved(task: asyncio.Task[Any]) -> None:
    """Read a task's error. Otherwise, asyncio would log that the error was never retrieved."""
    if not task.cancelled():
        task.exception()
