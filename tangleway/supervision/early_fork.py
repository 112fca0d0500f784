"""Forks a fork server from a command that has only loaded modules, so that they are loaded once.

This happens before the command reads any file. So the server and its children have none of its
keys, sockets or locks, and none of its user's own modules.

`demo`, `run` and `site run` do this, because most of a start is spent on imports. Each child has
its own random numbers, but all have the same seed for Python's hashes of strings.

When a site restarts a process, it starts a new Python program instead of forking, so that a
corrected driver is loaded. A scenario uses the fork server for restarts, too.

Forking is not safe if an import has started a thread or kept a file open. In that case, a site
starts each process as a new program. A scenario starts its fork server as a new program, and that
server forks the processes.
"""

import asyncio
import os
import signal
import socket
import sys
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from tangleway.supervision import fork_server
from tangleway.supervision.parent_death import EXIT_CODE_ORPHAN, tie_to_parent


@dataclass(slots=True)
class EarlyServer:
    """The server's process, with the interface of `asyncio.subprocess`."""

    pid: int
    channel: socket.socket
    """The socket that is connected to the server."""
    returncode: int | None = None

    def kill(self) -> None:
        os.kill(self.pid, signal.SIGKILL)

    async def wait(self) -> None:
        with suppress(ChildProcessError):  # Another task has waited for it.
            _, status = await asyncio.to_thread(os.waitpid, self.pid, 0)
            self.returncode = os.waitstatus_to_exitcode(status)


_UNUSED: list[EarlyServer] = []
"""This process's server, until a runner takes it."""


def fork_early(modules: Iterable[str]) -> fork_server.ForkRequest | None:
    """Load modules, and fork a server for `take_early_server`, unless that is unsafe.

    Returns:
        None in the calling process. The function also returns in each child of the server, with the
        program that the child must run instead of the command.
    """
    fork_server.load(modules)
    try:
        inherited = _inherited_files()
        if inherited is None or len(list(Path("/proc/self/task").iterdir())) > 1:
            return None
        sys.stdout.flush()
        sys.stderr.flush()
        channel = _fork()
    except OSError:  # There is no /proc, or no room for another process.
        return None
    if channel is None:
        return None

    for number in inherited:
        os.close(number)
    with Path(os.devnull).open("r+b", buffering=0) as nothing:
        for number in fork_server.STREAMS:
            os.dup2(nothing.fileno(), number)
    return fork_server.serve(channel)


def take_early_server() -> EarlyServer | None:
    """Return the server of `fork_early`, once; None if there is none."""
    return _UNUSED.pop() if _UNUSED else None


def _inherited_files() -> list[int] | None:
    """Return the further files that the shell has passed on; None if a module has opened one.

    A child could neither keep a module's file, nor close it without the module's knowledge.
    """
    files = []
    for number in [int(each.name) for each in Path("/proc/self/fd").iterdir()]:
        with suppress(OSError):  # That was the folder itself.
            if number not in fork_server.STREAMS:
                if not os.get_inheritable(number):
                    return None
                files.append(number)
    return files


def _fork() -> socket.socket | None:
    """Fork the server. In the server, return its socket; in the command, None."""
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    command = os.getpid()
    blocked = fork_server.block_stop_signals()
    try:
        server = os.fork()
    finally:
        if os.getpid() == command:
            theirs.close()
            signal.pthread_sigmask(signal.SIG_SETMASK, blocked)
    if server:
        _UNUSED.append(EarlyServer(server, ours))
        return None

    ours.close()
    os.setpgid(0, 0)
    if not tie_to_parent(command):
        os._exit(EXIT_CODE_ORPHAN)
    return theirs
