"""Tells a gate that sells offline whether the node can confirm a toll now.

A connection proves little: a node may be frozen, wait for its validators, or have a full disk.
"""

import asyncio
import math
from contextlib import suppress

from ledger_core import UnavailableError
from tangleway.runtime import Runtime, monotonic_s
from tangleway.runtime.ledger.wallet import is_node_offline

PROBE_INTERVAL_S = 1.0
"""The shortest time between two probes, however many cars ask. [real s]"""


class NodeWatch:
    """The state of a gate's node.

    Args:
        timeout_s: How long the node may take to answer a probe. [real s]
    """

    def __init__(self, runtime: Runtime, *, timeout_s: float) -> None:
        self._runtime = runtime
        self._timeout_s = timeout_s
        self._is_silent = asyncio.Event()
        self._probed_s = -math.inf
        self.is_stalled = False
        """Whether a toll is overdue, and the node has not answered any toll since."""

    def is_down(self) -> bool:
        return self.is_stalled or self._is_silent.is_set() or is_node_offline(self._runtime.ledger)

    async def check(self) -> None:
        """Probe the node before an offer. Only the first car of an outage waits for the timeout."""
        is_due = monotonic_s(self._runtime.clock) >= self._probed_s + PROBE_INTERVAL_S
        if is_due and not self.is_down() and not await self._answers():
            self._is_silent.set()

    async def run(self) -> None:
        """Notice when a silent node answers again, until cancelled."""
        while await self._is_silent.wait():
            while not await self._answers():
                await self._runtime.clock.sleep(PROBE_INTERVAL_S)
            self._is_silent.clear()

    async def _answers(self) -> bool:
        runtime = self._runtime
        with suppress(TimeoutError, UnavailableError):
            async with runtime.clock.timeout(self._timeout_s):
                await runtime.questions.account(runtime.wallet.public_key)
            self._probed_s = monotonic_s(runtime.clock)
            return True
        return False
