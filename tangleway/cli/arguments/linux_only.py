"""The commands that cannot run on every system."""

import sys

from ledger_core import InputError
from tangleway.basics.agent_programs import AGENT_PROGRAMS
from tangleway.basics.platforms import needs_linux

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
