"""Notices on standard error while something takes long and cannot report progress."""

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

from tangleway.basics.terminal_lines import remark

SILENT_S = 2.0
"""Time after which the first notice is printed. [s]"""

AGAIN_S = 5.0
"""Interval between further notices. [s]"""


@contextmanager
def elapsed_notice(what: str) -> Iterator[None]:
    """During a `with` block, print which activity is running, and for how long already.

    Args:
        what: The activity, such as `pruning`.
    """
    is_over = threading.Event()
    began_s = time.monotonic()

    def print_notices() -> None:
        wait_s = SILENT_S
        while not is_over.wait(wait_s):
            remark(f"{what}, {time.monotonic() - began_s:.0f} s")
            wait_s = AGAIN_S

    thread = threading.Thread(target=print_notices, name="patience", daemon=True)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()
