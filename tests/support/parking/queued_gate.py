"""A barrier with a queue of cars in front of it. The queue outlives restarts of its car park."""

from collections import defaultdict
from typing import ClassVar

from parking_agent import Capability, Position, SensorSetup
from parking_agent.drivers import GateDriverSetup
from tangleway.runtime import Clock

QUEUED_GATE = "tests.support.parking.queued_gate:QueuedGate"
"""The driver's name in settings. The option `sensor` says whether it detects cars."""

QUEUE_CAMERA = "tests.support.parking.queued_gate:QueueCamera"
"""The camera's name in settings. With the option `has_faults`, it misreads and misses plates."""

MOVE_UP_S = 2.0
"""How long a car needs to get through the barrier, and the next one to reach the sensor. [s]"""


class Lane:
    """The cars at one barrier. Each opening lets the one in front through, whoever has paid."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._queue: list[str] = []
        self._open_until_s = self._empty_until_s = 0.0
        self.passed_s: dict[str, float] = {}
        """When each car has gone through."""
        self.queued_with: defaultdict[str, set[str]] = defaultdict(set)
        """For each car, the others that have waited here at the same time."""
        self.is_read_right: dict[str, bool] = {}
        """Whether a camera has read each car's plate, every time without a mistake."""

    @property
    def front(self) -> str | None:
        """The car on the sensor."""
        has_moved_up = self._clock.story_s() >= self._empty_until_s
        return self._queue[0] if self._queue and has_moved_up else None

    @property
    def is_open(self) -> bool:
        return self._clock.story_s() < self._open_until_s

    def open(self, seconds: float) -> None:
        self._open_until_s = self._clock.story_s() + seconds

    async def drive_through(self, car: str) -> None:
        """Join the queue, and return when the car is through."""
        for other in self._queue:
            self.queued_with[car].add(other)
            self.queued_with[other].add(car)
        self._queue.append(car)
        while self.front != car or not self.is_open:
            await self._clock.sleep(1)
        await self._clock.sleep(MOVE_UP_S)
        self._queue.remove(car)
        self.passed_s[car] = self._clock.story_s()
        self._open_until_s, self._empty_until_s = 0.0, self._clock.story_s() + MOVE_UP_S


class QueuedGate:
    """A relay at one of the `lanes`."""

    lanes: ClassVar[dict[str, Lane]] = {}
    """By the barrier's name."""
    capabilities: frozenset[Capability] = frozenset()

    def __init__(self, setup: GateDriverSetup) -> None:
        self._lane = self.lanes[setup.gate]
        if setup.options["sensor"]:
            self.capabilities = frozenset({Capability.PRESENCE})

    async def open(self) -> None:
        """Do nothing: there is no connection."""

    async def close(self) -> None:
        """Do nothing: the barrier closes by itself."""

    async def vehicle_present(self) -> bool:
        return self._lane.front is not None

    async def pulse_open(self, seconds: float) -> None:
        self._lane.open(seconds)

    async def position(self) -> Position:
        return Position.UNKNOWN


class QueueCamera:
    """Reads the plate of the car in front once, when that car has moved up."""

    is_online = True

    def __init__(self, setup: SensorSetup) -> None:
        self._lane, self._chance = QueuedGate.lanes[setup.gate], setup.random
        self._has_faults = setup.options["has_faults"]
        self._car: str | None = None

    async def open(self) -> None:
        """Do nothing: there is no connection."""

    async def close(self) -> None:
        """Do nothing: there is no connection."""

    def take_plate(self) -> str:
        car, before = self._lane.front, self._car
        self._car = car
        if car is None or car == before:
            return ""
        plate = f"{car} 100"
        mistakes = (plate.replace("0", "O"), plate.replace("1", "7"), "")
        read = self._chance.choice((plate, plate, *mistakes)) if self._has_faults else plate
        self._lane.is_read_right[car] = read == plate and self._lane.is_read_right.get(car, True)
        return read
