"""Repeats a step of a thread that guards the database, whatever happens in it."""

import threading
from collections.abc import Callable

import psycopg

from ledger_core import UnavailableError
from tangleway.operations.processes.part_runner import warn


def repeat(step: Callable[[], None], interval_s: float, *, until: threading.Event) -> None:
    """Call a function at intervals. Servers may be offline; other errors get a warning."""
    warned = ""
    while not until.wait(interval_s):
        try:
            step()
        except (UnavailableError, OSError, psycopg.Error):
            continue
        except Exception as error:  # noqa: BLE001 (without this thread, no failover would work)
            if type(error).__name__ != warned:
                warned = type(error).__name__
                warn(f"the {threading.current_thread().name} has failed ({error!r}); trying again")
