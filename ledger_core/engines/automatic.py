"""Switches to the compiled engines for a program that applies large batches and chooses no engine.

Nobody waits for the compiler. If the cache is empty, another process fills it, and the plain
engines work until then. They also stay in use if Numba is missing or the cache cannot be used;
`engine_in_use` then gives the reason.
"""

import threading
import warnings
from functools import partial

from ledger_core.engine_choice import ENGINES, JUDGES
from ledger_core.engines.compiled_code import BackgroundCompiler, using_cache
from ledger_core.validator import JUDGING

SIGNATURES_MIN = 24_576
"""Smaller jobs never load Numba: that takes about as long as libsodium needs for them."""


class AutomaticChoice:
    """Counts a process's work, and loads the compiled engines once they are worth it and ready."""

    def __init__(self) -> None:
        self._signatures = 0
        self._compiler: BackgroundCompiler | None = None
        self._lock = threading.Lock()

    def before_batch(self, size: int) -> None:
        """Choose the engines for a large batch, unless another thread is doing that."""
        self._signatures += size
        if self._signatures < SIGNATURES_MIN or not self._lock.acquire(blocking=False):
            return
        try:
            self._load_if_compiled()
        except Exception as error:  # noqa: BLE001 (a damaged cache can raise any error)
            JUDGING.is_automatic = False
            ENGINES.explain(str(error))
        finally:
            self._lock.release()

    def _load_if_compiled(self) -> None:
        self._compiler = self._compiler or BackgroundCompiler()
        if not self._compiler.is_ready():
            ENGINES.explain("The faster engines are being compiled in the background.")
        elif JUDGING.is_automatic:
            JUDGING.is_automatic = False
            with using_cache(self._compiler.folder):
                JUDGES.use("kernels")
                ENGINES.use("auto", on_alarm=partial(warnings.warn, category=RuntimeWarning))


AUTOMATIC = AutomaticChoice()
"""The automatic choice of this process."""
