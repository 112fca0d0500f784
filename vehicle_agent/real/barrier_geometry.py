"""Where a car is in relation to a barrier, as far as its signals tell."""

import math

from tangleway.basics.locations import BarrierLocation, angle_between, heading_to
from vehicle_agent.drivers import CarSignals

BARRIER_M = 25.0
"""How near a barrier a car asks: three cars of a queue, and a receiver's error. [m]"""

FACING_DEGREES = 60.0
"""How much a car's heading may differ from a barrier's."""

BEYOND_M = 10.0
"""A car that has paid, and is so far behind the barrier, has got through. [m]"""

AWAY_M = 60.0
"""How near a barrier a car asks its camera; further away, an approach ends. [m]"""

LOST_S = 60.0
"""A moving car whose position is older has lost it, as under a roof. [s]"""


class BarrierGeometry:
    """Compares one car's latest position with barriers."""

    def __init__(self, signals: CarSignals) -> None:
        self._signals = signals

    def faces(self, barrier: BarrierLocation) -> bool:
        """Return whether the car is at a barrier, and heads in its direction."""
        heading = self._signals.heading
        if self._signals.distance_m(barrier.location) > BARRIER_M:
            return False
        if barrier.heading is None:
            return True
        return heading is not None and angle_between(heading, barrier.heading) <= FACING_DEGREES

    def stands_at(self, barrier: BarrierLocation) -> bool:
        """Return whether the car was last seen standing at a barrier, and not clearly behind it."""
        return self._signals.is_standing and self.faces(barrier) and not self.is_beyond(barrier)

    def is_beyond(self, barrier: BarrierLocation) -> bool:
        """Return whether the car is clearly behind a barrier."""
        return self.way_to_m(barrier) < -BEYOND_M

    def way_to_m(self, barrier: BarrierLocation) -> float:
        """Return how far ahead a barrier is along its lane; 0 if that is unknown."""
        location = self._signals.location
        heading = self._signals.heading if barrier.heading is None else barrier.heading
        if location is None or heading is None:
            return 0
        angle = math.radians(heading_to(barrier.location, location) - heading)
        return -self._signals.distance_m(barrier.location) * math.cos(angle)

    def is_before(self, barrier: BarrierLocation) -> bool:
        """Return whether the car was last seen at a barrier, and not clearly behind it."""
        is_near = self._signals.distance_m(barrier.location) <= BARRIER_M
        return is_near and not self.is_beyond(barrier)

    def is_in_reach(self, barrier: BarrierLocation) -> bool:
        """Return whether the car may have got near a barrier by now."""
        return self._signals.distance_m(barrier.location) <= AWAY_M + self._signals.unseen_m

    def may_wait_at(self, barrier: BarrierLocation) -> bool:
        """Return whether the car was last seen at a barrier, or was lost on its way there."""
        signals = self._signals
        if signals.distance_m(barrier.location) <= BARRIER_M:
            return not self.is_beyond(barrier) and not self._is_oncoming(barrier)
        is_lost = signals.unseen_m and signals.age_s > LOST_S
        if not is_lost or signals.location is None or signals.heading is None:
            return False
        bearing = heading_to(signals.location, barrier.location)
        return angle_between(signals.heading, bearing) <= FACING_DEGREES

    def _is_oncoming(self, barrier: BarrierLocation) -> bool:
        heading = self._signals.heading
        if heading is None or barrier.heading is None:
            return False
        return angle_between(heading, barrier.heading + 180) <= FACING_DEGREES
