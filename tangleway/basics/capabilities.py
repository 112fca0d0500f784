"""The rights of root that a process of another user has kept on Linux: see capabilities(7)."""

import ctypes
import os
import sys
from enum import IntFlag

CAPABILITY_VERSION = 0x20080522
"""From linux/capability.h."""


class Privilege(IntFlag):
    """The capabilities that a process may keep."""

    NONE = 0
    WRITE_ANYWHERE = 1 << 1
    READ_ANYWHERE = 1 << 2
    LOW_PORTS = 1 << 10


def capability_header() -> "ctypes.Array[ctypes.c_uint32]":
    """Return the first argument of `capget` and `capset`, for this process."""
    return (ctypes.c_uint32 * 2)(CAPABILITY_VERSION, 0)


def permitted_capabilities() -> int:
    sets = (ctypes.c_uint32 * 6)()  # Effective, permitted and inheritable, for 2 * 32 capabilities.
    ctypes.CDLL(None).capget(capability_header(), sets)
    return int(sets[1])


def has_roots_file_rights() -> bool:
    """Return whether this process is not root's, but may still use other users' files."""
    if sys.platform != "linux" or not hasattr(os, "geteuid") or os.geteuid() == 0:
        return False
    return bool(permitted_capabilities() & (Privilege.READ_ANYWHERE | Privilege.WRITE_ANYWHERE))
