"""Runs the command `tangleway` in a Python from which all that Windows lacks is taken away.

The names are those that Python's documentation marks with "Availability: Unix". Python's own
modules and some libraries are loaded first, because each system has its own variant of them.
"""

import asyncio
import getpass  # noqa: F401
import os
import shutil  # noqa: F401
import signal
import socket
import sys
import time

import platformdirs  # noqa: F401
import zmq.asyncio  # noqa: F401

MODULES = "fcntl grp pty pwd resource termios tty"

NAMES = {
    os: "O_CLOEXEC O_DIRECTORY O_NOFOLLOW O_NONBLOCK chown fchmod fdatasync fork geteuid getloadavg"
    " getuid killpg mkfifo nice pread pwrite sched_getaffinity setsid statvfs sysconf",
    signal: "SIGALRM SIGCHLD SIGHUP SIGKILL SIGPIPE SIGQUIT SIGUSR1 alarm pthread_sigmask",
    socket: "AF_UNIX",
    time: "CLOCK_BOOTTIME CLOCK_MONOTONIC clock_gettime clock_gettime_ns tzset",
}


def refuse_proc(event: str, arguments: tuple[object, ...]) -> None:
    if event == "open" and str(arguments[0]).startswith("/proc/"):
        raise FileNotFoundError(arguments[0])


def take_unix_away() -> None:
    if not sys.stdout.isatty():  # On Windows, Textual has a driver that needs none of them.
        sys.modules.update(dict.fromkeys(MODULES.split()))
        for name in NAMES[signal].split():
            delattr(signal, name)

    connected_pair = socket.socketpair
    socket.socketpair = lambda family=socket.AF_UNIX: connected_pair(family)
    for module in (os, socket, time):
        for name in NAMES[module].split():
            delattr(module, name)
    del asyncio.SelectorEventLoop.add_signal_handler  # That of its base class only raises an error.
    sys.addaudithook(refuse_proc)


if __name__ == "__main__":
    take_unix_away()
    from tangleway.cli.command import main

    main()
