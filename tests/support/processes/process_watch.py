"""A descriptor that becomes readable when a process ends."""

import ctypes
import os

PIDFD_OPEN = 434
"""The number of Linux's system call. Pythons built for old kernels lack `os.pidfd_open`."""


def watch_process(process_id):
    descriptor = ctypes.CDLL(None, use_errno=True).syscall(PIDFD_OPEN, process_id, 0)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return descriptor
