"""Reads the lines that a person types, while the event loop goes on."""

import asyncio
import os
import sys
import threading
from concurrent.futures import Future
from contextlib import suppress

LINE_SIZE_MAX = 1_024
"""The most that is read of one answer. [bytes]"""


class TypedLines:
    """Reads standard input in a thread, because an event loop on Windows cannot watch it."""

    def __init__(self) -> None:
        self._line: Future[str] | None = None

    def expect(self) -> None:
        """Discard what was typed so far, and begin to wait for a line."""
        if sys.stdin.isatty():
            _discard_typed_ahead()
        if self._line is None or self._line.done():  # Otherwise, an earlier thread still waits.
            self._line = Future()
            threading.Thread(target=_read, args=(self._line,), name="keyboard", daemon=True).start()

    async def line(self) -> str:
        """Return the expected line; it is empty if the input has ended."""
        assert self._line is not None, "call `expect` first"
        return await asyncio.shield(asyncio.wrap_future(self._line))


def _read(line: Future[str]) -> None:
    try:
        # Not through `sys.stdin`: Python could not end while a thread holds its lock.
        typed = os.read(sys.stdin.fileno(), LINE_SIZE_MAX)
    except OSError:
        typed = b""
    line.set_result(typed.decode(errors="replace"))


def _discard_typed_ahead() -> None:
    with suppress(ImportError):
        if sys.platform == "win32":
            import msvcrt

            while msvcrt.kbhit():
                msvcrt.getwch()
        else:
            import termios

            termios.tcflush(sys.stdin, termios.TCIFLUSH)
