"""The product's programs as processes, forked from one that has loaded their modules.

A program needs a second of a processor to start, nearly all of it to load modules, and most tests
that start one ask what it does. So each test process has one template, made when it is first asked
for: the fork server of scenarios. `start` and `run` take the place of `subprocess.Popen` and
`subprocess.run`. Whoever tests the start itself, or reads a process's command line, uses those.
"""

import json
import os
import signal
import socket
import subprocess
import sys
import threading
from concurrent.futures import Future
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from queue import SimpleQueue
from subprocess import DEVNULL, PIPE, STDOUT
from typing import IO

from tangleway.cli.running.shared_modules import SCENARIO, SITE
from tangleway.supervision import fork_server
from tangleway.supervision.fork_server import MESSAGE_SIZE_MAX, ForkRequest

COMMAND = str(Path(sys.executable).with_name("tangleway"))
"""The command that is installed beside this Python."""

ENTRY = "tests.support.processes.forked_program"

MAY_CUSTOMIZE_LATE = "TESTS_MAY_CUSTOMIZE_LATE"
"""Set this variable if `PYTHONPATH` only adds modules, or a `sitecustomize` that may run late."""

LOADED = (
    ENTRY,
    *SCENARIO,
    *SITE,
    "tangleway.cli.buy.commands",
    "tangleway.cli.command",
    "tangleway.cli.fake",
    "tangleway.cli.kiosk.commands",
    "tangleway.cli.ledger.run",
    "tangleway.cli.processes",
    "tangleway.cli.run",
    "tangleway.kiosk.process",
    "tangleway.lab.fakes.ocpp_station",
    "tangleway.node.server",
    "tangleway.runtime.journal.restore_tables",
    "tangleway.runtime.links.broker",
    "charger_agent.agent",
    "charger_agent.drivers.ocpp.charger",
    "charger_agent.staff.desk",
    "charger_agent.staff.running_site",
    "parking_agent.agent",
    "scenarios.simulation.seeds",
    "vehicle_agent.simulated.agent",
    "tomlkit",
    "tests.support.processes.loaded_engines",
)
"""What the programs load only when they run."""


@dataclass
class ForkedProcess:
    """A process that runs a program, with the usual members of `subprocess.Popen`."""

    args: list[str]
    pid: int
    end: "Future[int]"
    stdout: IO | None
    stderr: IO | None
    stdin: IO | None

    @property
    def returncode(self):
        return self.end.result() if self.end.done() else None

    def poll(self):
        return self.returncode

    def wait(self, timeout=None):
        try:
            return self.end.result(timeout)
        except TimeoutError:
            raise subprocess.TimeoutExpired(self.args, timeout) from None

    def send_signal(self, number):
        if self.returncode is None:
            with suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def terminate(self):
        self.send_signal(signal.SIGTERM)

    def kill(self):
        self.send_signal(signal.SIGKILL)

    def communicate(self, typed=None, timeout=None):
        output, errors = _read_beside(self.stdout), _read_beside(self.stderr)
        if self.stdin and not self.stdin.closed:
            with suppress(BrokenPipeError), self.stdin:
                if typed:
                    self.stdin.write(typed)
        self.wait(timeout)
        return output.result(timeout), errors.result(timeout)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for pipe in filter(None, (self.stdout, self.stderr, self.stdin)):
            with suppress(BrokenPipeError):
                pipe.close()
        self.wait()


def _read_beside(pipe):
    """Read a pipe to its end in a thread, so that the process never waits for room in it."""
    rest = Future()

    def read():
        text = None
        if pipe and not pipe.closed:
            with pipe:
                text = pipe.read()
        rest.set_result(text)

    threading.Thread(target=read, daemon=True).start()
    return rest


class Template:
    """A process that has loaded the programs, and forks whatever is asked for."""

    def __init__(self, pid, channel):
        self.pid, self._channel = pid, channel
        self._asking = threading.Lock()
        self._forked = SimpleQueue()
        self._listener = threading.Thread(target=self._listen, name="template", daemon=True)
        self._listener.start()

    def fork(self, module, *arguments, errors):
        """Return a new process that runs a module as `python -m` would; its output is text."""
        words = [sys.executable, "-m", module, *arguments]
        return self.start(words, stdout=PIPE, stderr=errors, text=True)

    def start(self, words, *, stdin=DEVNULL, stdout=1, stderr=2, cwd=".", env=None, text=False):
        """Start `COMMAND`, or Python with `-m`, `-c` or a script, as `subprocess.Popen` would."""
        program, *arguments = words = [os.fspath(word) for word in words]
        first = {COMMAND: [COMMAND], sys.executable: []}[program]
        variables = dict(os.environ if env is None else env)
        request = ForkRequest(Path(program).name, ENTRY, [*first, *arguments], str(cwd), variables)
        with ExitStack() as sent, self._asking:
            kind = "t" if text else "b"
            output = _ends_of(stdout, f"r{kind}", sent)
            errors = (None, output[1]) if stderr == STDOUT else _ends_of(stderr, f"r{kind}", sent)
            ours, theirs = zip(output, errors, _ends_of(stdin, f"w{kind}", sent), strict=True)
            socket.send_fds(self._channel, [request.encode()], theirs)
            pid, end = self._forked.get()
        assert pid, "the template is gone; it has said why"
        return ForkedProcess(words, pid, end, *ours)

    def close(self):
        """End it, and with it all that it has forked."""
        os.kill(self.pid, signal.SIGKILL)
        os.waitpid(self.pid, 0)
        self._listener.join()
        self._channel.close()

    def _listen(self):
        """Hear of forked and ended processes until the template is gone."""
        running = {}
        while message := self._channel.recv(MESSAGE_SIZE_MAX):
            reported = json.loads(message)
            if "forked" in reported:
                running[reported["forked"]] = end = Future()
                end.set_running_or_notify_cancel()  # A waiter that gives up must not cancel it.
                self._forked.put((reported["forked"], end))
            else:
                running.pop(reported["ended"]).set_result(reported["code"])
        self._forked.put((0, Future()))  # for who may still wait


def _ends_of(stream, mode, sent):
    """Return our file for a process's standard stream, if it is a pipe, and the other end."""
    if stream == PIPE:
        reading, writing = os.pipe()
        ours, theirs = (reading, writing) if "r" in mode else (writing, reading)
        file = os.fdopen(ours, mode, encoding="utf-8" if "t" in mode else None)
    elif stream == DEVNULL:
        file, theirs = None, os.open(os.devnull, os.O_RDWR)
    else:
        return None, stream if isinstance(stream, int) else stream.fileno()
    sent.callback(os.close, theirs)
    return file, theirs


@cache
def template():
    """Return this test process's template; `tests/conftest.py` ends it."""
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with theirs:
        theirs.set_inheritable(True)
        words = [sys.executable, "-m", fork_server.__name__, str(theirs.fileno()), ",".join(LOADED)]
        variables = os.environ | {"PYTHONPATH": str(Path(__file__).parents[3])}
        quiet = [(os.POSIX_SPAWN_OPEN, number, os.devnull, os.O_RDWR, 0) for number in (0, 1)]
        return Template(os.posix_spawn(sys.executable, words, variables, file_actions=quiet), ours)


def start(words, **options):
    """Fork one of the product's programs; see `Template.start`."""
    if needs_new_python(options):
        return subprocess.Popen(words, **options)
    return template().start(words, **options)


def needs_new_python(options):
    """Return whether a process has another user, or other modules, such as a `sitecustomize`."""
    variables = options.get("env") or os.environ
    return "user" in options or ("PYTHONPATH" in variables and MAY_CUSTOMIZE_LATE not in variables)


def run(words, *, timeout=None, **options):
    """Run one of the product's programs to its end, and return its exit code and its texts."""
    process = start(words, stdout=PIPE, stderr=PIPE, text=True, **options)
    try:
        output, errors = process.communicate(timeout=timeout)
    finally:
        process.kill()
    return subprocess.CompletedProcess(words, process.returncode, output, errors)
