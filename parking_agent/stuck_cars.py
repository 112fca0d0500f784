"""Finds cars that stay at a barrier after a paid opening, whatever the cause. It moves nothing.

Most relays cannot detect whether their barrier has moved, so only the lane's sensor shows a jam.
"""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass

from parking_agent.barriers import has_sensor, vehicle_seen
from parking_agent.drivers import GateDriver
from tangleway.alerts.kinds.outcomes import CAR_STUCK
from tangleway.alerts.problem import Problem
from tangleway.runtime import Clock, end_tasks

STUCK_S = 120.0
"""How long a sensor may still see a car after the latest opening. [simulated s]"""

QUEUE_S = 600.0
"""How long further openings put that off: cars in a tight queue look like one. [simulated s]"""

STUCK_MIN_S = 10.0
"""The shortest such time in a fast scenario: sensors with a radio link report late. [real s]"""

POLL_INTERVAL_S = 0.5
"""Interval at which a sensor is read after an opening, to see the gap between two cars. [real s]"""


@dataclass
class _Opening:
    """The openings of a barrier since its lane was last empty. [simulated s]"""

    first_s: float
    latest_s: float
    is_stuck: bool = False


class StuckCars:
    """Follows each lane from a paid opening until its sensor sees no car."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._openings: dict[str, _Opening] = {}
        self._watching: dict[str, asyncio.Task[None]] = {}

    @property
    def faults(self) -> dict[str, Problem]:
        """An alert for each barrier at which a car is stuck, by its name."""
        return {name: CAR_STUCK() for name, opening in self._openings.items() if opening.is_stuck}

    def record_opening(self, gates: Mapping[str, GateDriver]) -> None:
        """Record that barriers, by name, were opened for a driver who has paid."""
        now_s = self._clock.story_s()
        for name, gate in gates.items():
            if name in self._openings:
                self._openings[name].latest_s = now_s
            elif has_sensor(gate):
                self._openings[name] = _Opening(now_s, now_s)
                self._watching[name] = asyncio.create_task(self._watch(name, gate))

    async def close(self) -> None:
        """Stop reading the sensors."""
        await end_tasks(*self._watching.values())
        self._watching.clear()

    async def _watch(self, name: str, gate: GateDriver) -> None:
        opening = self._openings[name]
        stuck_s = max(STUCK_S, STUCK_MIN_S * self._clock.speed)
        try:
            while True:
                await self._clock.sleep(POLL_INTERVAL_S)
                is_seen = await vehicle_seen(gate)
                due_s = min(opening.latest_s, opening.first_s + QUEUE_S) + stuck_s
                is_due = self._clock.story_s() >= due_s
                # A sensor that returns much later may see another car.
                if is_seen is False or (is_seen is None and is_due and not opening.is_stuck):
                    return
                opening.is_stuck |= is_due
        finally:
            del self._openings[name]
