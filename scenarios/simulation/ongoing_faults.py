"""Tracks which faults last now, so that the end of one does not end another that overlaps it."""

import asyncio
from typing import NamedTuple

ROUNDING_S = 1e-6
"""A fault that ends within this time is over: a timer may fire a rounding error early. [s]"""


class _Fault(NamedTuple):
    ends_s: float
    amount: float


class OngoingFaults:
    """The faults that have begun and not ended, by their kind and target.

    A fault is added when it begins. When it ends, its target gets the state that the remaining
    faults demand.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._faults: dict[tuple[str, str], list[_Fault]] = {}

    def add(self, kind: str, whom: str = "", *, lasts_s: float, amount: float = 0.0) -> None:
        fault = _Fault(self._loop.time() + lasts_s, amount)
        self._faults[kind, whom] = [*self._lasting(kind, whom), fault]

    def has(self, kind: str, whom: str = "") -> bool:
        return bool(self._lasting(kind, whom))

    def amount(self, kind: str, whom: str) -> float:
        """Return the size of the fault that has begun last; 0 if none lasts."""
        faults = self._lasting(kind, whom)
        return faults[-1].amount if faults else 0.0

    def keeps_from_broker(self, agent: str) -> bool:
        return self.has("broker") or self.has("cut", agent)

    async def until_over(self, kind: str, whom: str) -> None:
        """Wait until no such fault lasts, including those that begin meanwhile."""
        while faults := self._lasting(kind, whom):  # noqa: ASYNC110 (it sleeps until the end)
            await asyncio.sleep(faults[-1].ends_s - self._loop.time())

    def _lasting(self, kind: str, whom: str) -> list[_Fault]:
        after_s = self._loop.time() + ROUNDING_S
        return [each for each in self._faults.get((kind, whom), ()) if each.ends_s > after_s]
