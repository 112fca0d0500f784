"""Progress bars for terminals and notebooks, which stay silent if standard error is redirected.

A bar only appears once a run has taken more than a second.
"""

import shutil
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from tqdm import tqdm

DELAY_S = 1.0
"""Work that ends sooner shows no bar. [s]"""

REDRAW_INTERVAL_S = 0.2

_FORMAT = "{l_bar}{bar}| {n_fmt}/{total_fmt} {unit} [{elapsed}<{remaining}{postfix}]"
_FORMAT_WITHOUT_TOTAL = "{desc}: {n_fmt} {unit} [{elapsed}{postfix}]"
_HIDDEN = threading.Event()


class _Bar(tqdm):  # type: ignore[misc]  # tqdm has no types
    """A bar that leaves no thread or semaphore behind in the caller's program."""

    monitor_interval = 0
    _lock = threading.RLock()


def progress_bar(label: str, *, total: int | None, unit: str, is_wanted: bool = True) -> Any:  # noqa: ANN401 (tqdm has no types)
    """Return a tqdm bar for a `with` block, at whose end it disappears.

    Args:
        total: The number of things to do, or None if it is unknown.
        unit: The things that are counted, in the plural.
    """
    columns, lines = shutil.get_terminal_size()
    return _Bar(
        desc=label,
        total=total,
        unit=unit,
        disable=not is_wanted or _HIDDEN.is_set() or not _is_watched(),
        bar_format=_FORMAT if total else _FORMAT_WITHOUT_TOTAL,
        ncols=columns - 1,
        nrows=lines,
        leave=False,
        delay=DELAY_S,
        mininterval=REDRAW_INTERVAL_S,
        miniters=0,
        smoothing=0,
    )


@contextmanager
def hidden_progress() -> Iterator[None]:
    """Hide the bars that are created during a `with` block, because an outer one is shown."""
    _HIDDEN.set()
    try:
        yield
    finally:
        _HIDDEN.clear()


def _is_watched() -> bool:
    is_notebook = type(sys.stderr).__module__.startswith("ipykernel.")
    return is_notebook or (hasattr(sys.stderr, "isatty") and sys.stderr.isatty())
