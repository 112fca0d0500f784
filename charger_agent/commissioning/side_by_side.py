"""Lets the checkups of a site's outlets run at the same time, without disturbing each other."""

import asyncio
import contextlib
from collections import defaultdict
from collections.abc import AsyncIterator, Collection, Mapping

from charger_agent.commissioning.loop_blocking import LoopBlocks
from charger_agent.power.wiring import Headroom, SiteLimits


class SharedChecks:
    """What the checkups of one site share: its power, and the devices with several outlets.

    Args:
        limits: The site's limits; None for a single outlet.
        ratings_w: The rated power of the outlets. [W]
        taken: The outlets that may draw their rated power all the time.
    """

    def __init__(
        self,
        limits: SiteLimits | None = None,
        ratings_w: Mapping[str, int] | None = None,
        *,
        taken: Collection[str] = (),
    ) -> None:
        self._limits = limits
        self._ratings_w = ratings_w or {}
        self._taken_w = {name: self._ratings_w[name] for name in taken}
        self._switched_on: set[str] = set()
        self._power_freed = asyncio.Event()
        self.locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)
        """A lock for each device, for checks that concern all of its outlets."""
        self.blocks = LoopBlocks()
        """Which outlets' drivers have blocked the event loop."""
        self.reconnections: dict[str, float | Exception] = {}
        """For each station that was disconnected: the time until it was back, or the error. [s]"""

    @contextlib.asynccontextmanager
    async def power_for(self, outlet: str) -> AsyncIterator[None]:
        """Wait until an outlet may be switched on, and count it during a `with` block.

        No limit is proven yet, so outlets are on together only if their whole ratings fit.
        """
        while self._switched_on and not self._fits(outlet):
            self._power_freed.clear()
            await self._power_freed.wait()
        self._switched_on.add(outlet)
        try:
            yield
        finally:
            self._switched_on.remove(outlet)
            self._power_freed.set()

    def _fits(self, outlet: str) -> bool:
        ratings_w = {name: self._ratings_w[name] for name in (*self._switched_on, outlet)}
        return self._limits is not None and Headroom(self._limits, {}).carries(
            self._taken_w | ratings_w
        )

    def left_w(self, outlet: str) -> int:
        """Return the highest limit that an outlet may have beside the taken power. [W]"""
        if self._limits is None or not self._taken_w:
            return self._ratings_w[outlet]
        return max(0, Headroom(self._limits, self._taken_w).highest_w(outlet))
