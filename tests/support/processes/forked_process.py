"""The product's programs as processes, forked from one that has loaded their modules.

A node needs a second of a processor to start, nearly all of it to load modules, and most tests that
start one ask what it does. So each test process has one template, made when it is first asked for:
the fork server of stories. Whoever tests the start itself starts Python.
"""

import json
import os
import runpy
import socket
import subprocess
import sys
import threading
from concurrent.futures import Future
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from queue import SimpleQueue
from typing import IO, TextIO

FORK_SERVER = Path(__file__).parents[3] / "tangleway/supervision/fork_server.py"
"""The server; its channel is explained there."""

LOADED = (
    "tangleway.node.server",
    "tangleway.node.validator.process",
    "tangleway.runtime.journal.sql_journal",
    "charger_agent.agent",
    "parking_agent.agent",
    "vehicle_agent.agent",
)
"""What nodes, validators and agents load only when they run."""

MESSAGE_SIZE_MAX = 65_536
"""More than the server ever says. [bytes]"""


@dataclass(frozen=True)
class ForkedProcess:
    """A process that runs a program, as `subprocess.Popen` would show it."""

    pid: int
    """Its number."""
    stdout: TextIO
    """What it writes, as text."""
    _end: "Future[int]"

    @property
    def returncode(self) -> int | None:
        """Its exit code, minus the signal's number if one ended it; None while it runs."""
        return self._end.result() if self._end.done() else None

    def poll(self) -> int | None:
        """Return its exit code, None while it runs."""
        return self.returncode

    def wait(self, timeout: float | None = None) -> int:
        """Wait for its end and return its exit code."""
        return self._end.result(timeout)

    def send_signal(self, number: int) -> None:
        """Send it a signal, unless it has ended."""
        if self.returncode is None:
            os.kill(self.pid, number)

    def communicate(self, timeout: float | None = None) -> tuple[str, None]:
        """Wait for its end and return what it has written and nobody has read: a few lines."""
        self.wait(timeout)
        with self.stdout:
            return self.stdout.read(), None


class Template:
    """A process that has loaded the programs, and forks whatever is asked for."""

    def __init__(self) -> None:
        self._channel, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with theirs:
            self._process = subprocess.Popen(
                [sys.executable, FORK_SERVER, str(theirs.fileno()), __name__, ",".join(LOADED)],
                cwd=Path(__file__).parents[3],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                pass_fds=[theirs.fileno()],
            )
        self.pid = self._process.pid
        self._asking = threading.Lock()
        self._forked: SimpleQueue[tuple[int, Future[int]]] = SimpleQueue()
        self._listener = threading.Thread(target=self._listen, name="template", daemon=True)
        self._listener.start()

    def fork(self, module: str, *arguments: str, errors: IO[str]) -> ForkedProcess:
        """Return a new process that runs a module as `python -m` would, here and now."""
        wanted = {
            "module": __name__,
            "arguments": [json.dumps(dict(os.environ)), module, *arguments],
            "folder": str(Path.cwd()),
        }
        reading, writing = os.pipe()
        with self._asking:
            message = json.dumps(wanted).encode()
            socket.send_fds(self._channel, [message], [writing, errors.fileno()])
            os.close(writing)
            pid, end = self._forked.get()
        assert pid, "the template is gone; it has said why"
        return ForkedProcess(pid, os.fdopen(reading, encoding="utf-8"), end)

    def close(self) -> None:
        """End it."""
        self._channel.shutdown(socket.SHUT_RDWR)
        self._process.wait()
        self._listener.join()
        self._channel.close()

    def _listen(self) -> None:
        """Hear of forked and ended processes until the template is gone."""
        running: dict[int, Future[int]] = {}
        while message := self._channel.recv(MESSAGE_SIZE_MAX):
            told = json.loads(message)
            if "forked" in told:
                running[told["forked"]] = end = Future()
                self._forked.put((told["forked"], end))
            else:
                running.pop(told["ended"]).set_result(told["code"])
        self._forked.put((0, Future()))  # for who may still wait


@cache
def template() -> Template:
    """Return this test process's template; `tests/conftest.py` ends it."""
    return Template()


if __name__ == "__main__":
    variables, *sys.argv = sys.argv[1:]
    os.environ.clear()
    os.environ.update(json.loads(variables))
    runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
