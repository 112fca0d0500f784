"""Forks the processes of a scenario or site from one that has already loaded their modules.

An agent needs two seconds of processor time to load its modules, but only ten milliseconds to be
forked from a process that has them. This process has a single thread and no event loop; when it
ends, so do all its children.

A command becomes such a server with `early_fork`. Other callers run `python -m` with this module,
the number of a socket to the runner, and a comma-separated list of the modules to load.
"""

import gc
import importlib
import importlib.util
import io
import json
import os
import runpy
import select
import signal
import socket
import sys
import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from tangleway.supervision.launch import search_own_folders
from tangleway.supervision.parent_death import EXIT_CODE_ORPHAN, tie_to_parent
from tangleway.supervision.process_title import set_title

MESSAGE_SIZE_MAX = 65_536
"""Maximum size of a message. This is enough for an environment and some hundred paths of settings
files. [bytes]"""

STREAMS = (1, 2, 0)
"""The files that come with a request: output, errors and, optionally, input."""

THREADS_VARIABLE = "OPENBLAS_NUM_THREADS"
"""Environment variable that keeps NumPy from starting threads, because they would not survive a
fork."""

STOP_SIGNALS = ("SIGINT", "SIGTERM", "SIGHUP")
"""The signals that the server blocks. If all processes get one, as at a shutdown, its end would
kill children that are stopping in order."""


class ForkRequest(NamedTuple):
    """A program that a forked process is to run, as `launch` would."""

    name: str
    """The process's name in `ps`."""
    module: str
    arguments: Sequence[str]
    folder: str
    """The working folder."""
    environment: dict[str, str]

    def encode(self) -> bytes:
        """Return the message for the server, which has another working folder."""
        return json.dumps(self._replace(folder=str(Path(self.folder).absolute()))).encode()


def main(arguments: list[str]) -> None:
    """Load modules, and fork processes until the runner ends.

    Args:
        arguments: The socket's number, and the modules.
    """
    number, modules = arguments
    block_stop_signals()
    search_own_folders()
    load(filter(None, modules.split(",")))
    run(serve(socket.socket(fileno=int(number))))


def block_stop_signals() -> set[int | signal.Signals]:
    """Block `STOP_SIGNALS`, and return the signals that were blocked before."""
    return signal.pthread_sigmask(signal.SIG_BLOCK, [signal.Signals[x] for x in STOP_SIGNALS])


def load(modules: Iterable[str]) -> None:
    """Load modules before a fork, so that all processes share this memory."""
    given = os.environ.get(THREADS_VARIABLE)
    os.environ[THREADS_VARIABLE] = "1"
    gc.disable()  # Nearly all that modules create stays.
    try:
        for name in modules:
            importlib.import_module(name)
        gc.freeze()  # A search for garbage would write to all shared pages, and so copy them.
    finally:
        gc.enable()
        del os.environ[THREADS_VARIABLE]
        if given is not None:
            os.environ[THREADS_VARIABLE] = given


def main_module(program: str) -> str:
    """Return the module that `python -m` runs for a name: in a package, this is `__main__`."""
    found = importlib.util.find_spec(program)
    return f"{program}.__main__" if found and found.submodule_search_locations else program


def serve(channel: socket.socket) -> ForkRequest:
    """Fork processes until the runner ends. Only a child returns, with the program to `run`."""
    set_title("fork-server", "tangleway fork server")
    os.chdir("/")
    wake, waker = os.pipe()
    os.set_blocking(waker, False)
    signal.signal(signal.SIGCHLD, lambda *_: None)
    signal.set_wakeup_fd(waker, warn_on_full_buffer=False)

    request = _fork_on_request(channel, wake)

    signal.set_wakeup_fd(-1)
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    for end in (wake, waker):
        os.close(end)
    channel.close()
    return request


def run(request: ForkRequest) -> None:
    """Make this child what a new Python would be, and run its program."""
    sys.argv = [request.module, *request.arguments]
    sys.orig_argv = [sys.executable, "-m", *sys.argv]
    os.environ.clear()
    os.environ.update(request.environment)
    time.tzset()
    set_title(request.name, " ".join(sys.orig_argv))

    os.chdir(request.folder)
    _reopen_streams()
    _set_module_path()
    if generator := sys.modules.get("numpy.random"):  # Python's own `random` does this by itself.
        generator.seed()
    signal.pthread_sigmask(signal.SIG_SETMASK, ())

    search_own_folders()
    sys.modules.pop(main_module(request.module), None)  # It runs again, under another name.
    runpy.run_module(request.module, run_name="__main__", alter_sys=True)


def _fork_on_request(channel: socket.socket, wake: int) -> ForkRequest:
    """Fork processes on request; in a child, return its request."""
    while True:
        ready, _, _ = select.select([channel.fileno(), wake], [], [])
        if wake in ready:
            os.read(wake, MESSAGE_SIZE_MAX)
            _report_ends(channel)
        if channel.fileno() not in ready:
            continue

        message, files, _, _ = socket.recv_fds(channel, MESSAGE_SIZE_MAX, len(STREAMS))
        if not message:
            os._exit(0)
        server = os.getpid()
        try:
            child = os.fork()
        except OSError:  # The machine is short of memory or processes; the others must go on.
            child = None
        if child == 0:
            _set_up_child(files, server)
            return ForkRequest(*json.loads(message))

        if child is not None:
            with suppress(ProcessLookupError, PermissionError):
                os.setpgid(child, child)  # the child does the same; one of them comes first
        for number in files:
            os.close(number)
        channel.send(json.dumps({"forked": child}).encode())


def _set_up_child(files: Sequence[int], server: int) -> None:
    """Set up a child's process group and standard files."""
    os.setpgid(0, 0)
    if not tie_to_parent(server):
        os._exit(EXIT_CODE_ORPHAN)
    for number, own in zip(files, STREAMS, strict=False):
        os.dup2(number, own)
        os.close(number)


def _reopen_streams() -> None:
    """Replace the standard streams, which remember what kind of file the server had."""
    is_unbuffered = bool(os.environ.get("PYTHONUNBUFFERED"))
    for number, name in enumerate(("stdin", "stdout", "stderr")):
        mode, buffering = ("wb", 0 if is_unbuffered else -1) if number else ("rb", -1)
        stream = io.TextIOWrapper(
            os.fdopen(number, mode, buffering, closefd=False),
            encoding=sys.stdout.encoding,
            errors="backslashreplace" if name == "stderr" else sys.stdout.errors,
            line_buffering=name == "stderr" or os.isatty(number),
            write_through=is_unbuffered,
        )
        setattr(sys, name, stream)
        setattr(sys, f"__{name}__", stream)


def _set_module_path() -> None:
    """Look for modules in the child's own `PYTHONPATH`."""
    if not sys.flags.safe_path:
        del sys.path[0]  # the folder of the server's program
    named = filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep))
    folders = [str(Path(each).absolute()) for each in named]
    sys.path[:0] = [folder for folder in folders if folder not in sys.path]
    importlib.invalidate_caches()


def _report_ends(channel: socket.socket) -> None:
    """Report all children that have ended."""
    with suppress(ChildProcessError):
        while True:
            child, status = os.waitpid(-1, os.WNOHANG)
            if not child:
                return
            code = os.waitstatus_to_exitcode(status)
            channel.send(json.dumps({"ended": child, "code": code}).encode())


if __name__ == "__main__":
    main(sys.argv[1:])
