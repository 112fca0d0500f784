"""Reports a crash of the dashboard. The report does not contain the values of variables."""

import contextlib
import sys
import traceback
from pathlib import Path


def crash_words(log: Path | None) -> str:
    """Return a sentence on the exception being handled, and save its traceback in a file.

    Args:
        log: The file; None saves nothing.
    """
    trace = traceback.format_exc()
    where = ""
    if log is not None:
        with contextlib.suppress(OSError):
            log.write_text(trace, "utf-8")
            where = f" The trace is in {log}."
    reason = type(sys.exception()).__name__
    return f"tangleway: the dashboard has crashed ({reason}).{where}"
