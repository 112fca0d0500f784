"""Forks the processes of a scenario from one that has already loaded their modules.

Run it as a script: `python fork_server.py CHANNEL PROGRAMS LIBRARIES`, with the number of a socket
to the runner and two comma-separated lists. An agent needs a second of processor time to load its
modules, but only ten milliseconds to be forked from a process that has them. This process has a
single thread and no event loop; when it ends, so do all its children.
"""

import gc
import importlib
import importlib.util
import json
import os
import runpy
import select
import signal
import socket
import sys
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from parent_death import (  # type: ignore[import-not-found]  # it lies beside this script
    EXIT_CODE_ORPHAN,
    tie_to_parent,
)

MESSAGE_SIZE_MAX = 65_536
"""Maximum size of a message. This is enough for some hundred paths of settings files, more than any
process has. [bytes]"""

STREAMS = (1, 2, 0)
"""The files that come with a request: output, errors and, optionally, input."""

SINGLE_THREAD = {"OPENBLAS_NUM_THREADS": "1"}
"""Environment variable that keeps NumPy from starting threads, because they would not survive a
fork."""


def main(arguments: list[str]) -> None:
    """Load modules, and fork processes until the runner ends.

    In each child, this function runs the requested program, and then returns.

    Args:
        arguments: The socket's number, the programs, and the libraries.
    """
    number, programs, libraries = arguments
    channel = socket.socket(fileno=int(number))
    sys.path[0] = ""  # the working folder, as with `python -m`
    _load(programs.split(","), libraries.split(","))

    wake, waker = os.pipe()
    os.set_blocking(waker, False)
    signal.signal(signal.SIGCHLD, lambda *_: None)
    signal.set_wakeup_fd(waker, warn_on_full_buffer=False)

    wanted = _fork_on_request(channel, wake)

    signal.set_wakeup_fd(-1)
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    for end in (wake, waker):
        os.close(end)
    channel.close()

    sys.argv = [wanted["module"], *wanted["arguments"]]
    runpy.run_module(wanted["module"], run_name="__main__", alter_sys=True)


def _load(programs: Sequence[str], libraries: Sequence[str]) -> None:
    """Load the modules that the child processes need, so that all of them share this memory."""
    given = {name: os.environ.get(name) for name in SINGLE_THREAD}
    os.environ.update(SINGLE_THREAD)
    for name in programs:
        program = _module_of(name)
        importlib.import_module(program)
        del sys.modules[program]  # each child runs it again, under another name
    for name in filter(None, libraries):
        importlib.import_module(name)
    for name, value in given.items():
        del os.environ[name]
        if value is not None:
            os.environ[name] = value
    gc.collect()
    gc.freeze()


def _module_of(name: str) -> str:
    """Return the module that `python -m` runs for a name: in a package, this is `__main__`."""
    found = importlib.util.find_spec(name)
    return f"{name}.__main__" if found and found.submodule_search_locations else name


def _fork_on_request(channel: socket.socket, wake: int) -> dict[str, Any]:
    """Fork processes on request; in a child, return the variables of the program to run."""
    while True:
        ready, _, _ = select.select([channel.fileno(), wake], [], [])
        if wake in ready:
            os.read(wake, MESSAGE_SIZE_MAX)
            _report_ends(channel)
        if channel.fileno() not in ready:
            continue

        message, files, _, _ = socket.recv_fds(channel, MESSAGE_SIZE_MAX, len(STREAMS))
        if not message:
            sys.exit(0)
        wanted: dict[str, Any] = json.loads(message)
        server = os.getpid()
        child = os.fork()
        if not child:
            _set_up_child(wanted, files, server)
            return wanted

        with suppress(ProcessLookupError, PermissionError):
            os.setpgid(child, child)  # the child does the same; one of them comes first
        for number in files:
            os.close(number)
        channel.send(json.dumps({"forked": child}).encode())


def _set_up_child(wanted: dict[str, Any], files: Sequence[int], server: int) -> None:
    """Set up a child: its process group, standard streams, and working folder."""
    os.setpgid(0, 0)
    if not tie_to_parent(server):
        os._exit(EXIT_CODE_ORPHAN)
    for number, own in zip(files, STREAMS, strict=False):
        os.dup2(number, own)
        os.close(number)
    os.chdir(wanted["folder"])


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
