"""A car's wait for its turn at one barrier."""

import math
from collections.abc import Awaitable, Callable
from typing import TypeVar

from ledger_core import RefusedError, TanglewayError
from ledger_core.units import US_PER_S
from tangleway.negotiation import CarDetails, Cause, cause_of
from tangleway.runtime import Clock
from vehicle_agent.drivers import CarSignals

MISREAD_S = 60.0
"""If a camera sees another plate for so long while the car does not move, it has probably misread
this car's. [real s]"""

EMPTY_S = 60.0
"""If a sensor sees no car for so long, the car stands somewhere else. [real s]"""

EMPTY_INSIDE_S = 10.0
"""The same for a car that has a stay, and may well be in a bay near the barrier. [real s]"""

ROLLED_M = 10.0
"""A car that is so far from where it was refused has rolled on between two reports. [m]"""

PAUSES_S = (0.25, 0.25, 0.5, 1.0)
"""The pauses between a waiting car's requests; the last one repeats. Devices may see a car a moment
after it has stopped. [real s]"""

BESIDE_PAUSE_S = 5.0
"""The pause of a car that stands beside an empty lane. [real s]"""

OPEN_AGAIN_S = 20.0
"""A car that still stands so long after an opening did not get through. [real s]"""

QUEUE_TIMEOUT_S = 300.0
"""How long a program's call waits in a queue. [real s]"""

WAITING = frozenset({Cause.NO_CAR_AT_BARRIER, Cause.IN_USE, Cause.ASK_AGAIN})
"""The refusals that only mean that it is not the car's turn."""

ResultT = TypeVar("ResultT")


class BarrierTurn:
    """Decides what a car tells a barrier, from that barrier's refusals.

    Args:
        checksum: That of the car's plate; None if it is unknown.
        has_stay: Whether the car may be inside the car park whose barrier this is.
    """

    def __init__(
        self, checksum: int | None, signals: CarSignals, clock: Clock, *, has_stay: bool = False
    ) -> None:
        self._empty_s = EMPTY_INSIDE_S if has_stay else EMPTY_S
        self._refused_at = signals.location
        self._checksum = checksum
        self._signals = signals
        self._clock = clock
        self._cause: Cause | None = None
        self._since_us = 0
        self._refused_us = 0
        self._refusals = 0
        self.held_back_us = 0
        """Since when the car has let others go first, without asking."""

    def details(self, *, may_be_misread: bool = True) -> CarDetails:
        """Return what to add to the next request."""
        is_misread = may_be_misread and self._was_occupied_for(MISREAD_S)
        return CarDetails(is_at_barrier=True, plate_checksum=None if is_misread else self._checksum)

    @property
    def is_elsewhere(self) -> bool:
        """Whether the lane has stayed empty, so that the car only parks beside it."""
        empty_us = self._refused_us - max(self._since_us, self._signals.moved_us)
        return self.is_lane_empty and empty_us >= self._empty_s * US_PER_S

    @property
    def is_lane_empty(self) -> bool:
        """Whether the barrier's latest answer was that it sees no car, where the car is now."""
        is_current = self._refused_us >= self._signals.moved_us and not self._has_rolled
        return self._cause is Cause.NO_CAR_AT_BARRIER and is_current

    @property
    def _has_rolled(self) -> bool:
        return ROLLED_M < self._signals.distance_m(self._refused_at) < math.inf

    @property
    def is_long(self) -> bool:
        """Whether the same refusal has lasted so long that the owner should know."""
        if self._cause is Cause.IN_USE:  # A queue that moves is no news.
            return self._was_occupied_for(MISREAD_S * 2 / 3)
        return self._clock.now_us() >= self._since_us + MISREAD_S / 3 * US_PER_S

    def pause_after(self, error: TanglewayError) -> float | None:
        """Record a refusal; return how long to wait, or None if waiting does not help. [s]"""
        if (cause := cause_of(error)) not in WAITING:
            return None
        if cause is not self._cause or (cause is Cause.NO_CAR_AT_BARRIER and self._has_rolled):
            self._refused_at = self._signals.location
            self._cause = cause
            self._since_us = self._clock.now_us()
            self._refusals = 0
            if cause is Cause.NO_CAR_AT_BARRIER and self.held_back_us:  # There was no queue.
                self._since_us = self.held_back_us
        self._refusals += 1
        self.held_back_us = 0
        self._refused_us = self._clock.now_us()
        if self.is_elsewhere:
            return BESIDE_PAUSE_S
        return PAUSES_S[min(self._refusals, len(PAUSES_S)) - 1]

    def note_opening(self) -> None:
        """Forget that the lane was empty: the barrier has seen a car since."""
        self.held_back_us = 0
        if self._cause is Cause.NO_CAR_AT_BARRIER:
            self._cause = None

    async def take(self, ask: Callable[[CarDetails], Awaitable[ResultT]]) -> ResultT:
        """Repeat a program's request until it is served. Without a plate, it is believed."""
        until_us = self._clock.now_us() + QUEUE_TIMEOUT_S * US_PER_S
        while True:
            try:
                return await ask(CarDetails() if self._checksum is None else self.details())
            except RefusedError as error:
                pause_s = self.pause_after(error)
                if pause_s is None or self.is_elsewhere or self._clock.now_us() > until_us:
                    raise
            await self._clock.sleep(pause_s)

    def _was_occupied_for(self, time_s: float) -> bool:
        since_us = max(self._since_us, self._signals.moved_us)
        return self._cause is Cause.IN_USE and self._clock.now_us() >= since_us + time_s * US_PER_S
