"""Waits in the queues of toll gates that let one car pass at a time."""

from tangleway.basics.vehicle_activity import VehicleActivity
from tangleway.runtime import Clock
from vehicle_agent.simulated.car import Car
from vehicle_agent.simulated.needs import Pass
from vehicle_agent.simulated.roads.road import RouteCrossing
from vehicle_agent.simulated.roads.tolls import ATTEMPTS_MAX, TRY_AGAIN_S, Tolls


class GateQueues:
    """One car's turns at gates. At a gate without a queue, its methods do nothing."""

    def __init__(self, clock: Clock, car: Car, tolls: Tolls) -> None:
        self._clock = clock
        self._car = car
        self._tolls = tolls
        self._announced_wait_s = 0.0
        self.waited_s = 0.0
        """How long the car has waited in queues during the current step. [simulated s]"""

    def begin_step(self) -> None:
        """Forget the waits of the previous step."""
        self.waited_s = 0.0

    async def announce(self, need: Pass, *, reaches_s: float) -> None:
        """Tell a gate when the car will arrive. [simulated s]"""
        if need.gate in self._car.roads.service_s:
            self._announced_wait_s = await self._tolls.ask_for_turn(need, reaches_s) or 0.0

    async def pass_queue(self, need: Pass, crossing: RouteCrossing, *, reaches_s: float) -> None:
        """Stand at a gate until the car's turn is over; its toll is dealt with already."""
        clock = self._clock
        car = self._car
        if (service_s := car.roads.service_s.get(need.gate)) is None:
            return
        await clock.sleep_story(reaches_s - clock.story_s())
        assert car.journey is not None, "the car is on its way"
        car.stand(at_m=crossing.at_m, since_s=car.journey.leaves_s(crossing))
        doing = car.doing
        activity = car.activity
        car.report(f"queueing at {need.gate}", VehicleActivity.QUEUEING)

        wait_s = await self._final_wait_s(need, reaches_s)
        passes_s = reaches_s + wait_s + service_s
        if need.gate in car.roads.varied_gates:
            total_s = await self._tolls.ask_for_turn(need, reaches_s, adds_service=True)
            passes_s = reaches_s + (total_s or wait_s)
        passed_s = max(clock.story_s(), passes_s)
        try:
            await clock.sleep_story(passed_s - clock.story_s())
        finally:  # The scenario may end first.
            self.waited_s += min(wait_s, clock.story_s() - reaches_s)
        car.go_on(passed_s)
        car.report(doing, activity)

    async def _final_wait_s(self, need: Pass, reaches_s: float) -> float:
        """Ask for the turn again, as others may have got in front. A silent gate keeps no car."""
        for _ in range(ATTEMPTS_MAX):
            if (wait_s := await self._tolls.ask_for_turn(need, reaches_s)) is not None:
                return wait_s
            await self._clock.sleep(TRY_AGAIN_S)
        return self._announced_wait_s
