"""`OutletStay`, for programs that use it. A site itself counts time in its `ChargingVisit`."""

import math

from msgspec.structs import replace

from tangleway.negotiation import Reading


class OutletStay:
    """The time of a car at an outlet, from plugging in to leaving.

    Args:
        started_s: When counting begins, or continues after a restart. [simulated s]
        reserved_s: How long the outlet was reserved before. [simulated s]
        before: The last reading before a restart, from which counting continues.
    """

    def __init__(
        self, *, started_s: float, reserved_s: float = 0.0, before: Reading | None = None
    ) -> None:
        self._started_s = started_s
        self._counted_s = 0
        self._times = before or Reading(at_us=0, reserved_s=max(0, math.floor(reserved_s)))

    def advance(self, *, until_s: float, idle: bool) -> None:
        """Add the whole seconds since the last call, as idle or charging time. [simulated s]"""
        seconds = max(0, math.floor(until_s - self._started_s) - self._counted_s)
        self._counted_s += seconds
        register = "idle_s" if idle else "time_s"
        self._times = replace(self._times, **{register: getattr(self._times, register) + seconds})

    def opening(self, *, energy_wh: int, at_us: int) -> Reading:
        """Return the reading from which the bill is calculated."""
        return Reading(at_us=at_us, energy_wh=energy_wh)

    def reading(self, *, energy_wh: int, at_us: int) -> Reading:
        """Return all registers."""
        return replace(self._times, at_us=at_us, energy_wh=energy_wh)


Stay = OutletStay
