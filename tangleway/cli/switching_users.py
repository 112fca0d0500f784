"""Turns a process of root into one of another user, for good.

New files then belong to that user. The process keeps only those of Linux's capabilities that its
command needs: see capabilities(7).
"""

import ctypes
import grp
import os
import pwd
from collections.abc import Callable
from contextlib import suppress

from ledger_core import InputError
from tangleway.basics.capabilities import Privilege, capability_header, permitted_capabilities

SERIAL_GROUPS = ("dialout", "uucp")
"""The groups that may open serial lines, which the systemd units add, too."""

# From linux/prctl.h, linux/securebits.h and linux/capability.h.
PR_SET_DUMPABLE = 4
PR_SET_KEEPCAPS = 8
PR_SET_SECUREBITS = 28
PR_CAP_AMBIENT = 47
PR_CAP_AMBIENT_RAISE = 2
SECBIT_NO_SETUID_FIXUP = 4
CAP_SETPCAP = 8


def switch_user(user: int, *, group: int, needs: Callable[[], Privilege]) -> None:
    """Become a user, with that user's groups and home folder.

    Args:
        group: The group, if the user has no account.
        needs: Returns the privileges to keep. It is called with only the user's own rights.

    Raises:
        InputError: This process may not change its user, as in some containers.
    """
    groups = []
    home = "/nonexistent"
    with suppress(KeyError):
        account = pwd.getpwuid(user)
        group = account.pw_gid
        home = account.pw_dir
        groups = os.getgrouplist(account.pw_name, group)
    for name in SERIAL_GROUPS:
        with suppress(KeyError):
            groups.append(grp.getgrnam(name).gr_gid)

    _prctl(PR_SET_KEEPCAPS, 1)
    try:
        os.setgroups(groups)
        os.setresgid(group, group, group)
        os.setresuid(user, user, user)
    except OSError as error:
        raise InputError(
            f"cannot switch to the folder's owner ({error.strerror}): run this as user {user}"
        ) from error
    os.environ["HOME"] = home

    available = permitted_capabilities()
    wanted = needs()
    if Privilege.READ_ANYWHERE in wanted and not available & Privilege.READ_ANYWHERE:
        wanted |= Privilege.WRITE_ANYWHERE  # In Docker, root reads with this one.
    if wanted & (Privilege.READ_ANYWHERE | Privilege.WRITE_ANYWHERE):
        _limit_to(available & (1 << CAP_SETPCAP | int(wanted)))
        _prctl(PR_SET_SECUREBITS, SECBIT_NO_SETUID_FIXUP)  # Otherwise `os.access` ignores them.
    _limit_to(available & int(wanted))
    for privilege in wanted:  # Processes that the command starts inherit these.
        _prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, privilege.bit_length() - 1)
    _prctl(PR_SET_DUMPABLE, 1)  # Otherwise its own files in /proc stay root's.


def _prctl(option: int, *values: int) -> None:
    arguments = [*values, 0, 0, 0, 0][:4]
    ctypes.CDLL(None).prctl(option, *map(ctypes.c_ulong, arguments))


def _limit_to(capabilities: int) -> None:
    sets = (ctypes.c_uint32 * 6)(capabilities, capabilities, capabilities)
    if ctypes.CDLL(None, use_errno=True).capset(capability_header(), sets):
        raise InputError(
            f"cannot give up root's rights ({os.strerror(ctypes.get_errno())}): run this as the"
            " folder's owner"
        )
