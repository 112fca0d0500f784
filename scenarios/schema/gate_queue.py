"""The queue at a scenario's toll gate: cars take the first free booth, in the order of arrival.

Cars announce their arrival while they drive. So the order does not depend on the network's delays,
and the wait that the gate names includes the cars on their way. Times are simulated seconds.
"""

import math
from bisect import bisect_right, insort
from collections import deque
from dataclasses import dataclass
from operator import attrgetter
from typing import Annotated

import msgspec

from scenarios.schema.service_times import ServiceTimes

Booths = Annotated[int, msgspec.Meta(ge=1, le=100)]
"""The number of a gate's booths; the largest toll plazas have fewer than 100."""

CARS_KEPT = 100_000
"""Maximum number of cars whose latest turn is remembered: far more than a scenario can have."""

TOGETHER_S = 60.0
"""Undecided cars count for each other if they would arrive within this time."""


@dataclass(slots=True, eq=False)
class _Turn:
    arrival_s: float
    ready_s: float
    """The earliest start of its service. It is after the arrival if the gate heard of that late."""
    service_s: float
    vehicle_class: str
    is_late: bool
    """Whether the gate received the arrival only afterwards."""
    start_s: float = math.nan


class GateQueue:
    """The turns of the cars at one gate.

    Args:
        service_s: The time in which one car passes.
        booths: The number of cars that can pass at once.
    """

    def __init__(self, service_s: float, booths: int = 1) -> None:
        self.service_s = service_s
        self.booths = booths
        self.free_s = deque([0.0] * booths, maxlen=booths)
        """When each booth will have served the cars that have arrived, the earliest first. Their
        turns no longer change."""
        self._coming: list[_Turn] = []  # The turns of cars on their way, by arrival.
        self._turns: dict[bytes, _Turn] = {}
        self._undecided: dict[bytes, tuple[float, float]] = {}  # Arrival, and end of the enquiry.

    def join(self, car: bytes, *, arrival_s: float, now_s: float, vehicle_class: str = "") -> float:
        """Give a car its turn, unless it has one for this arrival, and return its wait.

        Until the car has arrived, others may still get in front of it.
        """
        turn = self._turns.get(car)
        self._undecided.pop(car, None)
        self._admit_arrivals(now_s)
        if turn is None or turn.arrival_s != arrival_s:
            self._cancel(car, now_s)
            ready_s = max(arrival_s, now_s - self.service_s)
            turn = _Turn(arrival_s, ready_s, self.service_s, vehicle_class, arrival_s < now_s)
            self._add(car, turn)
            self._admit_arrivals(now_s)
        return turn.start_s - arrival_s

    def service_s_of(self, car: bytes) -> float:
        """Return the time in which a car passes that has joined the queue."""
        return self._turns[car].service_s

    def expected_wait_s(self, car: bytes, *, arrival_s: float, now_s: float) -> float:
        """Return the wait that the gate names to a car; its own if it has a turn."""
        self._admit_arrivals(now_s)
        turn = self._turns.get(car)
        if turn is not None and now_s < turn.start_s + turn.service_s:
            return turn.start_s - turn.arrival_s

        known_s = self._free_after_s(self._position_of(arrival_s)) - arrival_s
        # Cars that have not set off yet may keep the present queue as long as it is.
        return max(0.0, known_s, self._latest_wait_s(now_s))

    def undecided_wait_s(
        self, car: bytes, *, arrival_s: float, now_s: float, decides_s: float
    ) -> float:
        """Record an enquiry, and return the wait that earlier ones add if their cars all come.

        Args:
            decides_s: The time within which a car joins the queue if it takes this road.
        """
        others = {
            other: (at_s, until_s)
            for other, (at_s, until_s) in self._undecided.items()
            if other != car and now_s < until_s
        }
        self._undecided = others | {car: (arrival_s, now_s + decides_s)}
        count = sum(abs(at_s - arrival_s) <= TOGETHER_S for at_s, _ in others.values())
        return count * self.service_s / self.booths

    def _latest_wait_s(self, now_s: float) -> float:
        """Return how long the last car in the present queue still has to wait."""
        return self.free_s[-1] - now_s - self.service_s

    def length(self, now_s: float) -> int:
        """Return the number of cars that wait, without those that are passing.

        It changes nothing, so that watching a gate cannot change a simulation.
        """
        free_s = self.free_s.copy()
        free_s.extend(turn.start_s + self.service_s for turn in self._arrived_turns(now_s))
        return sum(max(0, math.ceil((each - now_s) / self.service_s) - 1) for each in free_s)

    def _arrived_turns(self, now_s: float) -> list[_Turn]:
        """Return the turns of the cars that have arrived since the latest call."""
        return self._coming[: self._position_of(now_s)]

    def _admit_arrivals(self, now_s: float) -> None:
        arrived = self._position_of(now_s)
        self.free_s.extend(turn.start_s + self.service_s for turn in self._coming[:arrived])
        del self._coming[:arrived]

    def _add(self, car: bytes, turn: _Turn) -> None:
        self._turns[car] = turn
        if len(self._turns) > CARS_KEPT:
            del self._turns[next(iter(self._turns))]
        position = self._position_of(turn.ready_s)
        self._coming.insert(position, turn)
        self._plan_from(position)

    def _cancel(self, car: bytes, now_s: float) -> None:
        """Forget a car's turn. Others move up only if that car has not arrived yet."""
        turn = self._turns.pop(car, None)
        if turn is not None and turn.ready_s > now_s and turn in self._coming:
            position = self._coming.index(turn)
            del self._coming[position]
            self._plan_from(position)

    def _plan_from(self, first: int) -> None:
        unchanged = 0
        for position in range(first, len(self._coming)):
            turn = self._coming[position]
            start_s = max(turn.ready_s, self._free_after_s(position))
            unchanged = unchanged + 1 if start_s == turn.start_s else 0
            if unchanged == self.booths:
                return
            turn.start_s = start_s

    def _position_of(self, at_s: float) -> int:
        """Return how many of the coming cars have arrived by a given time."""
        return bisect_right(self._coming, at_s, key=attrgetter("ready_s"))

    def _free_after_s(self, cars: int) -> float:
        """Return when a booth is free behind the present queue and this many of the coming cars.

        All cars take equally long, so the booths become free in turn.
        """
        if cars < self.booths:
            return self.free_s[cars]
        return self._coming[cars - self.booths].start_s + self.service_s


class VariedGateQueue(GateQueue):
    """A queue in which each car has its own service time.

    That time is drawn when the car arrives, so the draws are in the order of the queue. Cars on
    their way are planned with the mean so far.
    """

    def __init__(self, times: ServiceTimes, booths: int = 1) -> None:
        super().__init__(0.0, booths)
        self._times = times
        self._starts_s: deque[float] = deque()  # Of the cars that have arrived, and may still wait.

    def length(self, now_s: float) -> int:
        planned_s = (turn.start_s for turn in self._arrived_turns(now_s))
        return sum(start_s > now_s for start_s in (*self._starts_s, *planned_s))

    def _latest_wait_s(self, now_s: float) -> float:
        return self._starts_s[-1] - now_s if self._starts_s else 0.0

    def _admit_arrivals(self, now_s: float) -> None:
        arrived = self._position_of(now_s)
        for turn in self._coming[:arrived]:
            turn.service_s = self._times.draw_s(turn.arrival_s, turn.vehicle_class)
            earliest_s = max(turn.arrival_s, now_s - turn.service_s if turn.is_late else 0.0)
            turn.start_s = max(earliest_s, self.free_s.popleft())
            insort(self.free_s, turn.start_s + turn.service_s)
            self._starts_s.append(turn.start_s)
        if arrived:
            del self._coming[:arrived]
            self.service_s = self._times.mean_s
            self._plan_from(0)
        while self._starts_s and self._starts_s[0] <= now_s:
            self._starts_s.popleft()
