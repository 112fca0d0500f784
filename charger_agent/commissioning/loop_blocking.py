"""Finds the driver that blocks the event loop, and so delays the checks of all other outlets."""

import types
from collections import Counter
from collections.abc import Awaitable, Callable, Generator
from typing import Any, TypeVar

from ledger_core.units import US_PER_S
from tangleway.runtime import Clock

ResultT = TypeVar("ResultT")

BLOCKING_S = 0.25
"""A step of a coroutine that takes so long has blocked. [real s]"""

BLOCKS_MIN = 2
"""A single block is no finding: it may be an import, or a busy machine."""


class LoopBlocks:
    """Counts how often each outlet's code has kept the event loop from running."""

    def __init__(self) -> None:
        self._longest_s: dict[str, float] = {}
        self.counts = Counter[str]()

    def is_blocking(self, outlet: str) -> bool:
        return self.counts[outlet] >= BLOCKS_MIN

    def finding(self, outlet: str) -> str:
        """Return what a blocking driver does, with the remedy."""
        return (
            f"its driver blocks the event loop for up to {self._longest_s[outlet]:.1f} s, which"
            " stalls all outlets: in `async def`, await every slow call, or write a"
            " SimpleCharger's methods with plain `def`"
        )

    @types.coroutine
    def timed(
        self, outlet: str, work: Awaitable[ResultT], *, clock: Clock
    ) -> Generator[Any, Any, ResultT]:
        """Await an outlet's work, and measure each step between two of its waits."""
        steps = work.__await__()
        resume: Callable[[Any], Any] = steps.send
        argument: Any = None
        while True:
            began_us = clock.now_us()
            try:
                awaited = resume(argument)
            except StopIteration as end:
                result: ResultT = end.value
                return result
            finally:
                self._add_step(outlet, (clock.now_us() - began_us) / US_PER_S)

            try:
                argument = yield awaited
                resume = steps.send
            except BaseException as error:  # noqa: BLE001 (the work gets it, as with `await`)
                argument = error
                resume = steps.throw

    def _add_step(self, outlet: str, took_s: float) -> None:
        if took_s >= BLOCKING_S:
            self.counts[outlet] += 1
            self._longest_s[outlet] = max(took_s, self._longest_s.get(outlet, 0.0))
