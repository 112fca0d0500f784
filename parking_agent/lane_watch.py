"""Watches the lanes' sensors, so that staff see where a car waits, and for how long."""

import asyncio
import contextlib
from collections.abc import Collection, Mapping
from dataclasses import dataclass

from ledger_core.units import US_PER_S
from parking_agent.barriers import has_sensor, vehicle_seen
from parking_agent.drivers import Capability, GateDriver
from parking_agent.drivers.contract import reports_open
from parking_agent.gate_view import LaneView
from tangleway.runtime import Clock

POLL_INTERVAL_S = 1.0
"""Interval at which each sensor is read. [real s]"""

READING_VALID_US = 10 * US_PER_S
"""How long a reading counts if the sensor's driver does not return. [µs]"""

POSITION_TIMEOUT_S = 1.0
"""How long staff wait for a barrier's position. [real s]"""


@dataclass(frozen=True, kw_only=True)
class _Reading:
    has_car: bool | None = None
    since_us: int = 0
    """Since when `has_car` has had this value."""
    at_us: int = 0


class LaneWatch:
    """The latest readings of a site's lanes. It moves no barrier and decides nothing."""

    def __init__(self, gates: Mapping[str, GateDriver], *, clock: Clock) -> None:
        self._gates = gates
        self._clock = clock
        self._readings = dict.fromkeys(gates, _Reading())

    async def watch(self, name: str) -> None:
        """Read the sensor of one lane until cancelled; return at once if it has none."""
        while has_sensor(self._gates[name]):
            has_car = await vehicle_seen(self._gates[name])
            now_us = self._clock.now_us()
            before = self._readings[name]
            since_us = before.since_us if has_car is before.has_car else now_us
            self._readings[name] = _Reading(has_car=has_car, since_us=since_us, at_us=now_us)
            await self._clock.sleep(POLL_INTERVAL_S)

    async def views(self, *, exits: Collection[str]) -> list[LaneView]:
        """Return the state of each lane."""
        return await asyncio.gather(*(self._view(it, is_exit=it in exits) for it in self._gates))

    async def _view(self, name: str, *, is_exit: bool) -> LaneView:
        gate = self._gates[name]
        is_open = None
        if Capability.POSITION in gate.capabilities:
            with contextlib.suppress(TimeoutError):
                async with self._clock.timeout(POSITION_TIMEOUT_S):
                    is_open = await reports_open(gate)

        reading = self._readings[name]
        if self._clock.now_us() - reading.at_us > READING_VALID_US:
            reading = _Reading()
        return LaneView(
            name=name,
            is_exit=is_exit,
            is_open=is_open,
            has_sensor=has_sensor(gate),
            has_car=reading.has_car,
            car_since_us=reading.since_us if reading.has_car else 0,
        )
