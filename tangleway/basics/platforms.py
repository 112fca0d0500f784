"""What differs on Windows and macOS, where studies and the commands for buyers and owners run.

Programs that sell or keep a ledger need Linux. This module imports little, because each command
loads it.
"""

import io
import os
import signal
import stat
import sys
import warnings
from contextlib import suppress

GROUP_AND_OTHERS = stat.S_IRWXG | stat.S_IRWXO
"""File permissions of all users but the owner."""

HANGUP_SIGNALS: tuple[signal.Signals, ...] = tuple(
    getattr(signal, name) for name in ("SIGHUP", "SIGBREAK") if hasattr(signal, name)
)
"""The signals that say that the terminal was closed; Windows has the second one."""


def prepare_process() -> None:
    """Make `PYTHONPATH` absolute, because a command's processes run in other folders.

    On Windows, also choose the event loop and the encoding that other systems have anyway.
    """
    if path := os.environ.get("PYTHONPATH"):
        with suppress(OSError):  # The working folder may have been deleted.
            os.environ["PYTHONPATH"] = os.pathsep.join(map(os.path.abspath, path.split(os.pathsep)))

    if sys.platform == "win32":
        import asyncio

        # ZeroMQ and MQTT need `add_reader`, which the default loop of Windows lacks.
        with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
            asyncio.set_event_loop_policy(asyncio.WindowsSelectorEventLoopPolicy())

        # Pipes and files would get a local code page, and a second CR after each CR LF of a CSV.
        for stream in (sys.stdout, sys.stderr):
            if isinstance(stream, io.TextIOWrapper) and not stream.isatty():
                encoding = stream.encoding if "PYTHONIOENCODING" in os.environ else "utf-8"
                stream.reconfigure(encoding=encoding, errors=stream.errors, newline="\n")


def needs_linux(what: str) -> str:
    """Return the sentence for a command or function that cannot run on this system."""
    return f"{what} needs Linux: run it there, for example in a virtual machine or in WSL"


def is_open_to(users: int, status: os.stat_result) -> bool:
    """Return whether a regular file's mode gives some users any access.

    On Windows, modes say nothing about that: a file is as private as its folder.

    Args:
        users: The permissions in question, such as `GROUP_AND_OTHERS`.
    """
    has_modes = sys.platform != "win32"
    return has_modes and stat.S_ISREG(status.st_mode) and bool(status.st_mode & users)


def is_running(process_id: int) -> bool:
    """Return whether the process of a run or of a seller exists; on Windows, there are none."""
    if sys.platform == "win32":  # There, signal 0 would be Ctrl+C.
        return False
    try:
        os.kill(process_id, 0)
    except ProcessLookupError:
        return False
    except PermissionError:
        return True  # It belongs to another user.
    return True
