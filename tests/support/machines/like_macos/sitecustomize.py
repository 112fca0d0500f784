"""Takes from a Python on Linux what macOS lacks. Put this folder on `PYTHONPATH`.

This tests the product's guards, and nothing of macOS itself.
"""

import asyncio  # noqa: F401 (these four would look for modules of macOS)
import builtins
import ctypes
import errno
import io
import mmap
import os
import resource
import socket
import subprocess  # noqa: F401
import sys
import sysconfig
import tempfile
import time
import urllib.request  # noqa: F401
import uuid  # noqa: F401

LINUX_ONLY = {
    os: "fdatasync sched_getaffinity sched_setaffinity posix_fallocate posix_fadvise pipe2"
    " pidfd_open memfd_create eventfd setresuid setresgid getresuid getresgid O_TMPFILE O_PATH"
    " getxattr",
    time: "CLOCK_BOOTTIME",
    socket: "SO_PEERCRED TCP_KEEPIDLE TCP_USER_TIMEOUT",
    mmap: "MADV_HUGEPAGE",
}
LINUX_ONLY_SYMBOLS = {"prctl", "adjtimex", "malloc_trim", "capget", "capset"}

SOCKET_PATH_SIZE_MAX = 103
OPEN_FILES = 256

real_open = io.open
real_symbol = ctypes.CDLL.__getitem__
real_killpg = os.killpg


def refuse_proc(path):
    is_path = isinstance(path, (str, bytes, os.PathLike))
    if is_path and f"{os.fsdecode(path)}/".startswith("/proc/"):
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), os.fsdecode(path))


class WithoutProc:
    """A function of a path. Like the built-in one, it does not become a method in a class."""

    def __init__(self, function):
        self._function = function

    def __call__(self, *arguments, **options):
        refuse_proc(next(iter(arguments), None))
        return self._function(*arguments, **options)


def with_short_paths(method):
    def call(self, address):
        if self.family == socket.AF_UNIX:
            refuse_proc(address)
            if len(os.fsencode(address)) > SOCKET_PATH_SIZE_MAX:
                raise OSError("AF_UNIX path too long")
        return method(self, address)

    return call


def symbol(library, name):
    if name in LINUX_ONLY_SYMBOLS:
        raise AttributeError(name)
    return real_symbol(library, name)


def killpg(group, number):
    """Refuse a group whose leader has ended, but was not waited for."""
    try:
        with real_open(f"/proc/{group}/stat", "rb") as file:
            is_zombie = file.read().rpartition(b")")[2].split()[0] == b"Z"
    except OSError:
        is_zombie = False
    if is_zombie:
        raise PermissionError(errno.EPERM, os.strerror(errno.EPERM))
    real_killpg(group, number)


def remove_linux_names():
    sysconfig.get_config_vars()  # It finds its data by the platform's name.
    sys.platform = "darwin"
    tempfile._O_TMPFILE_WORKS = False
    for module, names in LINUX_ONLY.items():
        for name in set(names.split()) & vars(module).keys():
            delattr(module, name)


def replace_system_calls():
    builtins.open = io.open = WithoutProc(io.open)
    for name in ("open", "listdir", "scandir", "stat", "readlink"):
        real = getattr(os, name)
        setattr(os, name, WithoutProc(real))
        for supported in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
            if real in supported:
                supported.add(getattr(os, name))
    for name in ("bind", "connect", "connect_ex"):
        setattr(socket.socket, name, with_short_paths(getattr(socket.socket, name)))
    ctypes.CDLL.__getitem__ = symbol
    os.killpg = killpg


def limit_open_files():
    if (
        "LIKE_MACOS" not in os.environ
    ):  # A child process inherits a limit that its parent has raised.
        os.environ["LIKE_MACOS"] = "1"
        hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (OPEN_FILES, hard))


remove_linux_names()
replace_system_calls()
limit_open_files()
