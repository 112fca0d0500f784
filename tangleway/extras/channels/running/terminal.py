"""The output of the verbs of `data`, and the signals that end them."""

import asyncio
import base64
import select
import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.extras.channels.checked_slices import ChannelMessage

EXIT_INTERRUPTED = 130
"""Exit code after Ctrl+C, as in shells."""

PIPE_CHECK_S = 0.5
"""Interval for checking whether the program behind standard output has ended. [s]"""


def print_notice(sentence: str) -> None:
    """Print a sentence on standard error, unless that is a closed pipe."""
    with suppress(OSError):
        remark(f"tangleway: {sentence}")


def message_facts(message: ChannelMessage) -> dict[str, Any]:
    """Return a message as JSON values."""
    facts: dict[str, Any] = {"slice": message.slice, "place": message.place}
    if message.topic:
        facts["topic"] = message.topic
    try:
        facts["text"] = message.content.decode()
    except UnicodeDecodeError:
        facts["base64"] = base64.b64encode(message.content).decode()
    return facts


class CommandStop:
    """Ends a running command: after a signal, or because its output has failed."""

    def __init__(self) -> None:
        self.event = asyncio.Event()
        self.signal: int | None = None
        self.output_error: OSError | None = None

    @contextmanager
    def on_signals(self) -> Iterator[None]:
        """Catch the first SIGTERM and the first Ctrl+C during a block; a second one is fatal."""
        loop = asyncio.get_running_loop()

        def handle(number: int, _frame: object) -> None:
            signal.signal(number, signal.SIG_DFL)
            self.signal = self.signal or number
            loop.call_soon_threadsafe(self.event.set)

        before = {}
        with suppress(ValueError):  # Only the main thread gets signals.
            before = {each: signal.signal(each, handle) for each in (signal.SIGTERM, signal.SIGINT)}
        try:
            yield
        finally:
            for number, handler in before.items():
                signal.signal(number, handler)

    async def wait(self) -> None:
        await self.event.wait()

    async def watch_output(self) -> None:
        """Wait for the stop, which also comes when a pipe on standard output is closed."""
        while not self.event.is_set():
            if _is_output_closed():
                self.output_error = BrokenPipeError()
                self.event.set()
            with suppress(TimeoutError):
                async with asyncio.timeout(PIPE_CHECK_S):
                    await self.event.wait()

    def print_message(self, message: ChannelMessage, *, json: bool) -> None:
        """Print a message: exact as JSON or in a pipe, and without control codes on a terminal."""
        try:
            if json:
                say_json(message_facts(message))
            elif sys.stdout.isatty():
                say(message.content.decode(errors="replace"))
            else:
                sys.stdout.buffer.write(message.content + b"\n")
                sys.stdout.buffer.flush()
        except OSError as error:  # A link would take it for a lost connection.
            self.output_error = error
            self.event.set()

    def exit_code(self, usual: int) -> int:
        """Return the command's exit code: like an agent's if a signal has ended it.

        Raises:
            OSError: The output has failed. The program ends quietly for a closed pipe.
        """
        if self.output_error is not None:
            raise self.output_error
        if self.signal is None:
            return usual
        return EXIT_INTERRUPTED if self.signal == signal.SIGINT else 0


def _is_output_closed() -> bool:
    with suppress(AttributeError, OSError, ValueError):  # Windows has no `poll`.
        poll = select.poll()
        poll.register(sys.stdout.fileno(), select.POLLERR)
        return any(events & select.POLLERR for _, events in poll.poll(0))
    return False
