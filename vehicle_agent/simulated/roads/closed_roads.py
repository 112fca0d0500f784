"""Keeps a car off the roads of closed toll gates.

A gate's advert says whether it is closed. The car reads it where the gate's road begins, so a car
that is already on that road pays and passes as usual.
"""

from tangleway.basics.vehicle_activity import VehicleActivity
from tangleway.negotiation import SERVICES, Service
from tangleway.runtime import Runtime, monotonic_s
from vehicle_agent.simulated.car import Car
from vehicle_agent.simulated.roads.road import RouteCrossing

ADVERT_WAIT_S = (0.1, 1.0)
"""The shortest and the longest wait for the advert of a gate that may be offline. Between them, the
wait ends when the car reaches the gate. [real s]"""


class ClosedRoads:
    """The roads that are closed to one car."""

    def __init__(self, runtime: Runtime, car: Car) -> None:
        self._discovery = runtime.discovery
        self._clock = runtime.clock
        self._car = car
        self.stopped_by = ""
        """The closed gate that has kept the car from entering the latest road; empty if none."""

    async def may_enter(self, crossing: RouteCrossing) -> bool:
        """Drive to the beginning of a gate's road; if it is closed, stop there and return False."""
        clock = self._clock
        journey = self._car.journey
        assert journey is not None, "the car is on its way"
        road = next(each for each in journey.route.stretches if crossing.gate in dict(each.gates))
        self.stopped_by = ""
        first_gate, along_m = road.gates[0]
        if first_gate != crossing.gate:  # The car is on this road already.
            return True

        drive_s = along_m / road.length_m * road.duration_s
        enters_s = journey.reaches_s(crossing) - drive_s
        if enters_s > clock.story_s():
            await clock.sleep_story(enters_s - clock.story_s())
        shortest_s, longest_s = ADVERT_WAIT_S
        within_s = max(shortest_s, min(longest_s, drive_s / clock.speed) / len(road.gates))
        for gate, _ in road.gates:
            if await self._is_closed(gate, within_s=within_s):
                self.stopped_by = gate
                self._car.stop_before(road, enters_s)
                return False
        return True

    async def wait_until_open(self, gate: str, *, at_most_s: float) -> bool:
        """Wait for a closed gate; return whether it has opened in time. [real s]"""
        self._car.report(f"waiting for {gate} to open", VehicleActivity.OTHER)
        until_s = monotonic_s(self._clock) + at_most_s
        while await self._is_closed(gate, within_s=ADVERT_WAIT_S[0]):
            if (left_s := until_s - monotonic_s(self._clock)) <= 0:
                return False
            await self._discovery.wait_for_change(left_s)
        return True

    async def _is_closed(self, gate: str, *, within_s: float) -> bool:
        role = SERVICES[Service.TOLL].seller
        adverts = await self._discovery.read_again(role, gate, within_s=within_s)
        roads = self._car.roads
        return any(each.is_closed and roads.is_gate(gate, each.public_key) for each in adverts)
