"""Gives a Python a clock that a test can set. Put this folder on `PYTHONPATH`.

The time of day is ahead by the seconds in the file that `CLOCK_FILE` names. At 0, it counts as
synchronised. `CLOCK_PATIENCE_S` shortens the minute that a node and its sellers wait.
"""

import ctypes
import os
import time
from pathlib import Path

SYNCHRONISED = 0
UNSYNCHRONISED = 5

real_ns = time.time_ns
real_symbol = ctypes.CDLL.__getitem__


def ahead_s():
    return int(Path(os.environ["CLOCK_FILE"]).read_bytes())


def symbol(library, name):
    if name == "adjtimex":
        return lambda _: UNSYNCHRONISED if ahead_s() else SYNCHRONISED
    return real_symbol(library, name)


def replace_clock():
    time.time_ns = lambda: real_ns() + ahead_s() * 10**9
    time.time = lambda: time.time_ns() / 1e9
    ctypes.CDLL.__getitem__ = symbol


def shorten_waits():
    if patience_s := int(os.environ.get("CLOCK_PATIENCE_S", "0")):
        from tangleway.kiosk import ledger_time
        from tangleway.node.process import clock
        from tangleway.runtime.ledger import clock_offset

        clock.PATIENCE_US = patience_s * 10**6
        clock_offset.MEASURE_INTERVAL_S = patience_s
        ledger_time.CHECK_INTERVAL_S = patience_s / 2


replace_clock()
shorten_waits()
