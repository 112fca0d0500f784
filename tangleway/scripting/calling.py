"""What a library owes the program that calls it: no output, and no claim on its event loop."""

import asyncio
import inspect
import signal
import sys
import threading
import traceback
import warnings
from collections.abc import Callable, Coroutine, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from typing import Any, TypeVar

from ledger_core import InputError
from tangleway.basics.platforms import needs_linux

ResultT = TypeVar("ResultT")


def refuse_windows(name: str) -> None:
    """Raise an `InputError` on Windows, for the function `tangleway.name` that runs live agents."""
    if sys.platform == "win32":
        raise InputError(needs_linux(f"`tangleway.{name}`"))


def warn_caller(sentence: str) -> None:
    """Issue a Python warning at the line that has called into this package."""
    level = 1
    for frame, _ in traceback.walk_stack(inspect.currentframe()):
        module = frame.f_globals.get("__name__", "")
        if module != "contextlib" and module.rpartition(".")[0] != __package__:
            break
        level += 1
    warnings.warn(sentence, stacklevel=level)


def beside_any_loop(work: Callable[[], ResultT], *, stop: Callable[[], object]) -> ResultT:
    """Call a function that runs an event loop, even if this thread has one, as in Jupyter.

    Args:
        stop: Makes the function end after an interrupt. It is called from another thread.
    """
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        pass
    else:
        with interruptible(), ThreadPoolExecutor(1) as thread:
            future = thread.submit(work)
            try:
                return future.result()
            except KeyboardInterrupt:
                stop()
                raise
    return work()


@contextmanager
def interruptible() -> Iterator[None]:
    """Let Ctrl+C raise `KeyboardInterrupt` in a block that keeps this thread's event loop waiting.

    For a cell with `await`, Jupyter installs a handler that needs that loop.
    """
    is_main = threading.current_thread() is threading.main_thread()
    is_in_loop = is_main and asyncio._get_running_loop()  # noqa: SLF001
    if not (is_in_loop and callable(earlier := signal.getsignal(signal.SIGINT))):
        yield
        return

    signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, earlier)


@contextmanager
def outer_loop_paused() -> Iterator[None]:
    """Let this thread run another event loop, even if it is inside one, as in Jupyter.

    Only the main thread gets Ctrl+C, so a user's function that hangs in another cannot be stopped.
    The functions with an underscore are those that asyncio exports for authors of event loops.
    """
    try:
        outer = asyncio.get_running_loop()
    except RuntimeError:
        outer = None
    if outer is None:
        yield
        return

    task = asyncio.current_task()
    if task is not None:
        asyncio._leave_task(outer, task)  # noqa: SLF001
    asyncio._set_running_loop(None)  # noqa: SLF001
    try:
        yield
    finally:
        asyncio.set_event_loop(outer)
        asyncio._set_running_loop(outer)  # noqa: SLF001
        if task is not None:
            asyncio._enter_task(outer, task)  # noqa: SLF001


@contextmanager
def orderly_interrupt(stop: Callable[[], object]) -> Iterator[None]:
    """Make Ctrl+C call `stop`, and raise `KeyboardInterrupt` only after the `with` block.

    An interrupt in the middle of an event loop leaves tasks behind that print tracebacks of their
    own. A second Ctrl+C interrupts at once, in case a user's function hangs.
    """
    is_main = threading.current_thread() is threading.main_thread()
    if not is_main or signal.getsignal(signal.SIGINT) is not signal.default_int_handler:
        yield
        return

    def interrupt(*_: object) -> None:
        signal.signal(signal.SIGINT, signal.default_int_handler)
        stop()

    signal.signal(signal.SIGINT, interrupt)
    try:
        yield
    except KeyboardInterrupt as error:
        raise error from None  # The tasks that it has cancelled would hide the user's line.
    finally:
        is_interrupted = signal.signal(signal.SIGINT, signal.default_int_handler) is not interrupt
    if is_interrupted:
        raise KeyboardInterrupt


def run_blocking(work: Coroutine[Any, Any, ResultT]) -> ResultT:
    """Run a coroutine to its end; an interrupt cancels it, and waits for its clean-up."""
    running: list[asyncio.Task[ResultT]] = []

    async def run() -> ResultT:
        running.append(asyncio.create_task(work))
        return await running[0]

    def cancel() -> None:
        with suppress(IndexError, RuntimeError):  # It has not begun, or it has ended.
            running[0].get_loop().call_soon_threadsafe(running[0].cancel)

    def run_in_new_loop() -> ResultT:
        # ZeroMQ and MQTT need `add_reader`, which the default loop of Windows lacks.
        new_loop = asyncio.SelectorEventLoop if sys.platform == "win32" else None
        with asyncio.Runner(loop_factory=new_loop) as runner:
            return runner.run(run())

    return beside_any_loop(run_in_new_loop, stop=cancel)
