"""The commands that cannot run on every system, and the sentence with which they say so."""

import sys

from ledger_core import InputError
from tangleway.basics.agent_programs import AGENT_PROGRAMS

NOT_ON_MACOS = frozenset({"bench"})
"""Verbs that measure processes as only Linux can."""

NOT_ON_WINDOWS = NOT_ON_MACOS | {
    *AGENT_PROGRAMS,
    *("demo", "run", "node", "validator", "kiosk", "fake", "gate", "doctor"),
}
"""Verbs that need Unix signals, sockets or resource limits."""

UNIX_MODULES = frozenset({"fcntl", "grp", "pty", "pwd", "resource", "termios", "tty"})
"""Modules of Python that Windows lacks."""


def check_system(verb: str) -> None:
    """Raise an `InputError` if a verb cannot run on this system."""
    missing = {"win32": NOT_ON_WINDOWS, "darwin": NOT_ON_MACOS}.get(sys.platform, ())
    if verb in missing:
        raise InputError(needs_linux(f"`tangleway {verb}`"))


def needs_linux(what: str) -> str:
    """Return the sentence for a command that cannot run on this system."""
    return f"{what} needs Linux: run it there, for example in a virtual machine or in WSL"
