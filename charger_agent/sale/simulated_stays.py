"""Keeps simulated outlets for the cars that stay after their sale.

A real outlet sees that a cable is still in. A simulated one knows only what the request has said.
"""

import math
from collections.abc import Mapping

from charger_agent.site import Outlet
from charger_agent.visit import ChargingVisit
from ledger_core.units import US_PER_S
from tangleway.negotiation import Cfp
from tangleway.runtime import Clock, PlaceState

ASKS_AGAIN_S = 5.0
"""How long a slow charge has to buy its rest after its agreed time is over. [real s]"""


def stay_s(call: Cfp | None, clock: Clock, *, plugged_in_s: float = 0.0) -> float:
    """Return how much longer a car keeps its outlet, full or not. [story s]"""
    if call is None or call.car is None:
        return 0.0
    leaves_in_s = (call.car.leaves_us - clock.now_us()) / US_PER_S * clock.speed
    return max(0.0, leaves_in_s, call.car.stays_s - plugged_in_s)


def needed_in_s(call: Cfp | None, clock: Clock) -> float:
    """Return when a starting car leaves or should be ready; infinite if unknown. [story s]"""
    leaves_in_s = stay_s(call, clock) or math.inf
    if call is None or not call.ready_by_us:
        return leaves_in_s
    return min(leaves_in_s, (call.ready_by_us - clock.now_us()) / US_PER_S * clock.speed)


class SimulatedStays:
    """The cars that stand at simulated outlets without a sale. Their outlets are reserved."""

    def __init__(self, outlets: Mapping[str, Outlet], clock: Clock) -> None:
        self._outlets = outlets
        self._clock = clock

    def begin(self, visit: ChargingVisit, call: Cfp | None) -> None:
        """Keep the outlet of a sale that has just ended, if its car has charged and stays."""
        clock, now_s = self._clock, self._clock.story_s()
        left_s = stay_s(call, clock, plugged_in_s=now_s - visit.began_at_s)
        if visit.charging_s > visit.terms.limits.time_s_max and not visit.has_all:
            left_s = max(left_s, ASKS_AGAIN_S * clock.speed)
        if left_s and visit.meter.has_delivered and visit.outlet.state is PlaceState.FREE:
            visit.outlet.reserve(visit.terms.buyer, until_s=now_s + left_s)

    def outlet_of(self, buyer: bytes) -> Outlet | None:
        """Return the outlet at which a buyer's car stands."""
        return next((each for each in self._outlets.values() if each.dialogue == buyer), None)

    def end(self, buyer: bytes) -> None:
        """Free a car's outlet for its next sale."""
        if outlet := self.outlet_of(buyer):
            outlet.release(buyer)
