"""Checks that each seller of a town answers at the address that it advertises."""

import asyncio
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from ledger_core.units import US_PER_S
from tangleway.dashboard.model import ShownAgent
from tangleway.runtime import Clock
from tangleway.runtime.links import shakes_hands

# Interval between two handshakes with one seller; and that after a first or second failure.
INTERVAL_US = 20 * US_PER_S
RETRY_US = 5 * US_PER_S

TIMEOUT_S = 4.0

FAILURES_MIN = 3
"""Number of failures in a row after which a seller counts as unreachable."""

AT_ONCE_MAX = 16
"""Maximum number of handshakes at a time, whatever strangers advertise."""

LOOK_INTERVAL_S = 1.0


@dataclass
class _Attempts:
    due_us: int = 0
    failures: int = 0
    is_running: bool = False


class SellerDialer:
    """Dials the sellers that `running` returns. Those with one address and key share a result."""

    def __init__(self, running: Callable[[], Iterable[ShownAgent]], clock: Clock) -> None:
        self._running = running
        self._clock = clock
        self._attempts: dict[tuple[str, str], _Attempts] = {}
        self._turns = asyncio.Semaphore(AT_ONCE_MAX)

    def is_unreachable(self, seller: ShownAgent) -> bool:
        """Return whether the latest handshakes at a seller's present address have failed."""
        attempts = self._attempts.get((seller.endpoint, seller.key))
        return attempts is not None and attempts.failures >= FAILURES_MIN

    async def run(self) -> None:
        """Dial until cancelled."""
        async with asyncio.TaskGroup() as group:
            while True:
                wanted = [(each.endpoint, each.key) for each in self._running()]
                self._attempts = {each: self._attempts.get(each, _Attempts()) for each in wanted}
                for (endpoint, key), attempts in self._attempts.items():
                    if not attempts.is_running and attempts.due_us <= self._clock.now_us():
                        await self._turns.acquire()
                        attempts.is_running = True
                        group.create_task(self._dial(endpoint, bytes.fromhex(key), attempts))
                await self._clock.sleep(LOOK_INTERVAL_S)

    async def _dial(self, endpoint: str, key: bytes, attempts: _Attempts) -> None:
        began_us = self._clock.now_us()
        answers = await shakes_hands(endpoint, key, within_s=TIMEOUT_S)
        attempts.failures = 0 if answers else attempts.failures + 1
        is_doubtful = 0 < attempts.failures < FAILURES_MIN
        attempts.due_us = began_us + (RETRY_US if is_doubtful else INTERVAL_US)
        attempts.is_running = False
        self._turns.release()
