"""Ends a worker process whose parent has ended."""

import os
import sys
import threading
import time
from contextlib import suppress

ORPHANED_S = 0.5
"""How long a worker may continue after its parent has ended. [s]"""


def end_with(parent: int) -> None:
    """End this process soon after its parent has ended, for whatever reason.

    Args:
        parent: The parent's process id.
    """

    def watch() -> None:
        # On Windows, `getppid` never changes, and in a virtual environment it names a launcher.
        if sys.platform == "win32":
            import _winapi

            with suppress(OSError):  # The parent has already ended.
                handle = _winapi.OpenProcess(_winapi.SYNCHRONIZE, False, parent)
                _winapi.WaitForSingleObject(handle, _winapi.INFINITE)
        else:
            while os.getppid() == parent:
                time.sleep(ORPHANED_S)
        os._exit(1)

    threading.Thread(target=watch, name="parent", daemon=True).start()
