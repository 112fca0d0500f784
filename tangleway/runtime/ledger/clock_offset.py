"""The difference between a seller's clock and the ledger's.

The ledger refuses records whose times differ too much from its own. If a seller's clock differs by
more than that, buyers cannot find the seller or agree with it, so a warning is needed. Buyers that
are already being served can still pay and leave, because their sessions then use the ledger's time.
"""

import asyncio
import contextlib
from collections.abc import Callable
from typing import Protocol

from structlog.typing import FilteringBoundLogger

from ledger_core import CLOCK_SKEW_MAX_US, TanglewayError
from ledger_core.units import US_PER_S
from tangleway.basics.python_versions import runtime_checkable
from tangleway.runtime.clock import Clock, confirm_time, monotonic_s
from tangleway.runtime.ledger.port import LedgerPort

MEASURE_INTERVAL_S = 60.0
"""Interval for checking the ledger's time. [real s]"""

RECHECK_INTERVAL_S = 5.0
"""The interval while the clocks differ, because either may be corrected at any moment. [real s]"""

TIMEOUT_S = 2.0
"""How long a seller waits for the ledger's time when it starts. It is short, because cars may
already be waiting. [real s]"""


class TimeLike(Protocol):
    """A node's information that contains its time."""

    @property
    def at_us(self) -> int:
        """The node's time. [µs since 1970]"""


@runtime_checkable
class TimedLedger(Protocol):
    """A ledger connection that can return the ledger's time."""

    async def info(self) -> TimeLike:
        """Return the node's information."""


class ClockOffset:
    """The difference between a machine's clock and the ledger's clock."""

    def __init__(self) -> None:
        self.ahead_us = 0
        """How far the machine's clock is ahead; 0 if the difference is so small that the ledger
        allows it. [µs]"""
        self.is_checked = False
        """Whether `ahead_us` is as certain as it can be: the node has answered, or has no time."""
        self.on_answer: Callable[[], None] = lambda: None
        """Called whenever the node has reported its time, and `ahead_us` is up to date."""

    @property
    def fault(self) -> str:
        """The problem with the machine's clock, one sentence; empty if it is right."""
        if not self.ahead_us:
            return ""
        direction = "ahead of" if self.ahead_us > 0 else "behind"
        return (
            f"this machine's clock is {abs(self.ahead_us) // US_PER_S:,} s {direction} the"
            " ledger's: set it, because buyers may get nothing here until then"
        )

    async def measure(self, ledger: LedgerPort, clock: Clock) -> None:
        """Ask the node for its time once; if it is unavailable, change nothing."""
        if not isinstance(ledger, TimedLedger):
            confirm_time(clock, clock.now_us())
            self.is_checked = True
            return
        asked_s = monotonic_s(clock)  # The time of day may be set before the answer comes.
        with contextlib.suppress(TanglewayError, TimeoutError):
            async with clock.timeout(TIMEOUT_S):
                info = await ledger.info()
            if getattr(info, "is_unsure", False):
                return  # It runs on a copy, and its clock is not confirmed.
            way_back_us = round((monotonic_s(clock) - asked_s) / 2 * US_PER_S)
            ahead_us = clock.now_us() - way_back_us - info.at_us
            self.ahead_us = ahead_us if abs(ahead_us) > CLOCK_SKEW_MAX_US else 0
            confirm_time(clock, info.at_us)
            self.is_checked = True
            self.on_answer()

    async def watch(
        self, ledger: LedgerPort, clock: Clock, log: FilteringBoundLogger, *, once: bool = False
    ) -> None:
        """Check the clock at regular intervals until cancelled.

        If it becomes wrong, log a warning.

        Args:
            once: Whether one answer is enough, because no clock drifts or is set.
        """
        while True:
            before = bool(self.fault)
            await self.measure(ledger, clock)
            if self.fault and not before:
                log.warning(self.fault)
            elif before and not self.fault:
                log.info("the clock is right again")
            if once and self.is_checked:
                await asyncio.Event().wait()
            await clock.sleep(RECHECK_INTERVAL_S if self.ahead_us else MEASURE_INTERVAL_S)
