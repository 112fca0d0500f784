"""Opens a barrier for one pass after the other, and notices whether a vehicle has gone through.

1. The sensor detects a vehicle, and the barrier opens for a pass.
2. If the vehicle leaves the sensor while the barrier is open, it has *passed*.
3. If it leaves later, it has *backed off*, and the pass is still valid.

The next pass has its turn when the next vehicle comes. In a tight queue the sensor sees no gap, so
it has its turn once the opening is over. Without a working sensor, openings follow each other.
"""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Awaitable
from typing import Generic

from structlog.typing import FilteringBoundLogger

from ledger_core.units import US_PER_S
from parking_agent.barrier_connections import RETRY_DELAY_S
from parking_agent.barriers import SENSOR_POLL_INTERVAL_S
from parking_agent.cameras import Sighting
from parking_agent.passes.barrier import TRAILER_GAP_S, DetectedVehicle, HolderT, PassBarrier
from tangleway.runtime import Clock, DriverError, end_tasks

NEXT_DRIVER_S = 20.0
"""How long a driver needs to pay at a barrier. A vehicle that may not be the car that has paid
waits for this time, in which its own driver can pay. [real s]"""

OPENINGS_MAX = 5
"""How often a barrier opens for the same car after one payment."""


class PassLane(ABC, Generic[HolderT]):
    """The turns at one barrier. A subclass keeps the passes, and decides whose turn it is."""

    def __init__(
        self, barrier: PassBarrier[HolderT], *, clock: Clock, log: FilteringBoundLogger
    ) -> None:
        self._barrier = barrier
        self._clock = clock
        self._log = log
        self._now_us = barrier.now_us
        self._lock = asyncio.Lock()
        """Held during each step, so that the barrier opens for one car at a time."""
        self._tasks: set[asyncio.Task[None]] = set()
        self._watching: asyncio.Task[None] | None = None

    @property
    @abstractmethod
    def _has_holders(self) -> bool:
        """Whether any car has a pass, or is on its way through."""

    @abstractmethod
    async def _expire_passes(self) -> None:
        """End the passes whose time is over."""

    @abstractmethod
    def _identify(self, sighting: Sighting) -> HolderT | None:
        """Return the only car that has a vehicle's plate."""

    @abstractmethod
    async def _open_for_vehicle(
        self, vehicle: DetectedVehicle[HolderT], sighting: Sighting, car: HolderT | None
    ) -> bytes | None:
        """Open the barrier if a pass is meant for a vehicle, and return the id of that pass."""

    @abstractmethod
    async def _open_without_sensor(self) -> None:
        """Open the barrier for the next pass, although no sensor can follow its car."""

    @abstractmethod
    async def _note_passed(self, vehicle: DetectedVehicle[HolderT]) -> None:
        """Record that a vehicle has gone through the barrier."""

    @abstractmethod
    async def _note_nobody_passed(self) -> None:
        """Record that the lane is empty, and that any vehicle in it has backed off."""

    @abstractmethod
    async def _note_sensor_missing(self) -> None:
        """Record that no sensor can follow the cars for which the barrier has opened."""

    def _log_late_opening(self) -> None:
        self._log.info("the barrier has opened after all")

    async def _watch(self) -> None:
        """Repeat `_step` while a car has a pass or may go through, or the sensor is ignored."""
        barrier = self._barrier
        failed_us: int | None = None
        while self._has_holders or barrier.can_cars_pass or barrier.fault:
            try:
                async with self._lock:
                    await self._step(detected=await barrier.read_sensor())
            except DriverError:
                failed_us = self._now_us()
                await self._clock.sleep(RETRY_DELAY_S)
                continue

            if failed_us is not None and barrier.closes_us > failed_us:
                failed_us = None
                self._log_late_opening()
            await self._clock.sleep(SENSOR_POLL_INTERVAL_S)
        barrier.vehicle = None

    async def _step(self, *, detected: bool | None) -> None:
        """Act on the sensor's value: open the barrier, or record who has passed.

        Args:
            detected: Whether the sensor detects a vehicle; None without a working sensor.

        Raises:
            DriverError: The barrier does not open.
        """
        await self._expire_passes()
        if detected:
            await self._serve_vehicle()
        elif detected is not None:
            await self._note_empty_lane()
        else:
            self._barrier.vehicle = None
            await self._note_sensor_missing()
            if not self._barrier.is_open:  # It may close behind the first car.
                await self._open_without_sensor()

    async def _serve_vehicle(self) -> None:
        """Open the barrier for a detected vehicle, if a pass is meant for it."""
        barrier = self._barrier
        sightings = barrier.cameras.sightings()
        vehicle = barrier.follow_vehicle()
        await self._follow(vehicle, sightings)
        vehicle.may_be_counted &= barrier.has_just_opened  # No trailer waits for an opening.
        if vehicle.has_had_opening and barrier.has_just_opened:
            return

        for sighting in sightings:
            car = self._identify(sighting)
            if (pass_id := await self._open_for_vehicle(vehicle, sighting, car)) is not None:
                barrier.vehicle = DetectedVehicle(
                    waits_since_us=self._now_us(),
                    lane=sighting.lane,
                    car=car,
                    may_be_counted=vehicle.may_be_counted,
                    has_had_opening=True,
                    can_pass=True,
                )
                barrier.unseen_openings.append(pass_id)
                return

    async def _follow(self, vehicle: DetectedVehicle[HolderT], sightings: list[Sighting]) -> None:
        """Update whether a vehicle can get through, and which car would then pass."""
        barrier = self._barrier
        in_open_lane = [each for each in sightings if barrier.opened_lane in {"", each.lane}]
        if barrier.has_just_opened and in_open_lane:
            vehicle.can_pass = True
            if not vehicle.has_had_opening:  # It follows the car for which the barrier has opened.
                vehicle.lane = barrier.opened_lane
                vehicle.car = self._identify(in_open_lane[0])
        elif vehicle.can_pass and not barrier.has_just_opened:
            # Some barriers stay open for as long as a car is under them.
            vehicle.can_pass = await barrier.reports_open()

    async def _note_empty_lane(self) -> None:
        gone, self._barrier.vehicle = self._barrier.vehicle, None
        if gone is not None and gone.can_pass:
            self._barrier.same_car_by_us = self._now_us() + round(TRAILER_GAP_S * US_PER_S)
            await self._note_passed(gone)
        else:
            await self._note_nobody_passed()

    async def close(self) -> None:
        """Stop all attempts to open the barrier."""
        await end_tasks(*self._tasks)

    def _start_watching(self) -> None:
        if self._watching is None or self._watching.done():
            self._watching = self._start_task(self._watch())

    def _start_task(self, work: Awaitable[None]) -> asyncio.Task[None]:
        task = asyncio.ensure_future(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task
