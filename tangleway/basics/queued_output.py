"""Keeps a stopped terminal or an unread pipe from blocking a long-running program.

A thread writes the output. While the output is healthy, `print` waits for that thread, so a line is
delivered before the program goes on, and even SIGKILL loses none. While it is stalled, the lines
wait in a bounded queue. If that overflows, the oldest lines are replaced by one that counts them.
"""

import atexit
import io
import json
import os
import select
import stat
import sys
import threading
from contextlib import suppress
from datetime import UTC, datetime
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer

QUEUED_BYTES_MAX = 1_000_000
"""Size of the queue: about five thousand lines of a log."""

WRITE_WAIT_S = 0.25
"""How long a program waits for a line if its output seemed ready, but has just stalled. [s]"""

EXIT_WAIT_S = 3.0
"""How long a program waits for its queue before it exits, so that it can be restarted. [s]"""

DROPPED = "lines were dropped"
"""The log event that replaces dropped lines."""


def queue_output(*, is_data: bool = False) -> None:
    """Queue the standard streams until the process exits, and ignore their errors.

    A stream that the program has replaced is left alone, so a second call changes nothing.

    Args:
        is_data: Whether standard output carries data. It then stays as it is, and drops nothing.
    """
    queues: dict[tuple[int, int], OutputQueue] = {}
    for name in ("stderr",) if is_data else ("stderr", "stdout"):
        stream = getattr(sys, name)
        if stream is None or stream is not getattr(sys, f"__{name}__") or sys.platform == "win32":
            continue
        with suppress(OSError, ValueError):  # The stream is closed.
            stream.flush()
            file = os.fstat(stream.fileno())
            # Two streams to one terminal or pipe share a queue, so that their lines stay in order.
            if (identity := (file.st_dev, file.st_ino)) not in queues:
                queues[identity] = OutputQueue(stream.fileno())
                atexit.register(queues[identity].finish)
                os.register_at_fork(after_in_child=queues[identity].reset)
            raw = _QueuedStream(queues[identity], stream.fileno(), stream.name)
            text = io.TextIOWrapper(raw, stream.encoding, stream.errors, line_buffering=True)
            setattr(sys, name, text)


class OutputQueue:
    """The lines that wait for one terminal, pipe or socket. A regular file needs no thread."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor
        self._is_file = stat.S_ISREG(os.fstat(descriptor).st_mode)
        self._has_finished = False
        self.reset()

    def reset(self) -> None:
        """Begin with an empty queue, as after a fork: the parent writes what has been waiting."""
        self._changed = threading.Condition()
        self._writer: threading.Thread | None = None
        self._waiting = bytearray()
        self._dropped_lines = 0
        self._is_idle = True

    def put(self, data: bytes) -> None:
        """Write data, or queue it if the output is stalled."""
        if self._is_file or self._has_finished:
            if self._is_file or (self._is_idle and self._is_writable()):
                self._write(data)
            return

        with self._changed:
            is_healthy = self._is_idle and self._is_writable()
            self._drop_surplus()
            self._waiting += data
            self._is_idle = False
            if self._writer is None:
                self._writer = threading.Thread(target=self._run, name="output", daemon=True)
                self._writer.start()
            self._changed.notify_all()
            if is_healthy:
                self._changed.wait_for(lambda: self._is_idle, WRITE_WAIT_S)

    def finish(self) -> None:
        """Wait briefly for the queue. Later lines bypass it, because Python stops its thread."""
        with suppress(KeyboardInterrupt), self._changed:
            self._changed.wait_for(lambda: self._is_idle, EXIT_WAIT_S)
        self._has_finished = True

    def _drop_surplus(self) -> None:
        if (surplus := len(self._waiting) - QUEUED_BYTES_MAX) > 0:
            end = self._waiting.find(b"\n", surplus - 1) + 1 or len(self._waiting)
            self._dropped_lines += self._waiting.count(b"\n", 0, end) or 1
            del self._waiting[:end]

    def _run(self) -> None:
        while True:
            with self._changed:
                if not self._waiting:
                    self._is_idle = True
                    self._changed.notify_all()
                    self._changed.wait_for(lambda: not self._is_idle)
                    continue
                # One line at a time, because other writers cannot interrupt short writes to a pipe.
                end = self._waiting.find(b"\n") + 1 or len(self._waiting)
                line = bytes(self._waiting[:end])
                del self._waiting[:end]
                dropped, self._dropped_lines = self._dropped_lines, 0
            if dropped:
                self._write(_gap_line(dropped, is_json=line.startswith(b"{")))
            self._write(line)

    def _write(self, data: bytes) -> None:
        with suppress(OSError):  # Neither a closed terminal nor a full disk may interrupt a sale.
            while data:
                try:
                    data = data[os.write(self._descriptor, data) :]
                except BlockingIOError:  # Another user of the terminal has made it non-blocking.
                    select.select([], [self._descriptor], [])

    def _is_writable(self) -> bool:
        with suppress(OSError):
            return bool(select.select([], [self._descriptor], [], 0)[1])
        return False


def _gap_line(count: int, *, is_json: bool) -> bytes:
    """Return the line that replaces dropped ones, in the format of the line after it."""
    if not is_json:
        return f"warning: {count} {DROPPED}, because this output was stopped or not read\n".encode()
    timestamp = f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%S.%fZ}"
    event = {"count": count, "event": DROPPED, "level": "warning", "timestamp": timestamp}
    return f"{json.dumps(event)}\n".encode()


class _QueuedStream(io.RawIOBase):
    """A standard stream whose bytes go through a queue."""

    def __init__(self, queue: OutputQueue, descriptor: int, name: str) -> None:
        self.name = name
        self._queue = queue
        self._descriptor = descriptor

    def write(self, data: "ReadableBuffer", /) -> int:
        self._queue.put(content := bytes(data))
        return len(content)

    def writable(self) -> bool:
        return True

    def fileno(self) -> int:
        return self._descriptor

    def isatty(self) -> bool:
        return os.isatty(self._descriptor)
