"""The bays of a car park, and how long each car has been there.

Reservation and occupation work in the same way for all kinds of places: see
`tangleway.runtime.places.places`. Times are arguments, in simulated seconds.
"""

import asyncio
import math
from dataclasses import dataclass, field

from parking_agent.car_parks.stays import ParkedCar
from tangleway.negotiation import DialogueState, Reading, Usage
from tangleway.runtime import PlaceState, ServicePlace, ServiceTime


class Stay:
    """A car's stay in a bay: its booked time, and counters of the seconds that it pays for.

    Every complete second counts once: as service time until the booked time is over, then as idle
    time, which is overstay.

    Args:
        started_s: When the stay began. [simulated s]
        booked_s: The booked time. [simulated s]
        reserved_s: How long the bay was reserved before. [simulated s]
        latest: The latest counters, if a restart has interrupted the stay.
    """

    def __init__(
        self,
        *,
        started_s: float,
        booked_s: float,
        reserved_s: float = 0.0,
        latest: Reading | None = None,
    ) -> None:
        self.started_s = started_s
        self.booked_s = math.ceil(booked_s)
        self.reserved_s = max(0, math.floor(reserved_s))
        self._elapsed_s = latest.time_s + latest.idle_s if latest else 0
        self._at_us = latest.at_us if latest else 0

    def is_over(self, at_s: float) -> bool:
        """Return whether the booked time is over, so that the car overstays."""
        return at_s >= self.started_s + self.booked_s

    def opening(self, *, at_us: int) -> Reading:
        """Return the counters at the start of the stay, from which the bill counts.

        Args:
            at_us: The current time. [µs since the Unix epoch, real time]
        """
        return Reading(at_us=at_us)

    def reading(self, *, at_s: float, at_us: int) -> Reading:
        """Return the current counters; they never decrease, even if a clock is set back.

        Args:
            at_s: The current time. [simulated s]
            at_us: The current time. [µs since the Unix epoch, real time]
        """
        self._at_us = max(self._at_us, at_us)
        self._elapsed_s = max(self._elapsed_s, math.floor(at_s - self.started_s))
        served_s = min(self._elapsed_s, self.booked_s)
        return Reading(
            at_us=self._at_us,
            time_s=served_s,
            idle_s=self._elapsed_s - served_s,
            reserved_s=self.reserved_s,
        )


@dataclass(slots=True, kw_only=True)
class ParkingVisit:
    """The part of a car's stay that is paid in one dialogue."""

    parked: ParkedCar
    """The car."""
    memory: DialogueState | None
    """The dialogue."""
    stay: Stay
    """Counts the time of this part only; `parked.stay` is the id of the whole stay."""
    time: ServiceTime = field(default_factory=ServiceTime)
    """Simulated time without pauses."""
    is_opened: bool = False
    """Whether the bill of the stay has begun: its first meter reading was taken."""
    is_ledger_slow: bool = False
    """Whether the ledger has not answered the payment in time, so that the voucher must do."""
    news: asyncio.Event = field(default_factory=asyncio.Event, compare=False)
    """Set if something has happened to the car since the latest reading."""

    @property
    def is_late_payment(self) -> bool:
        """Whether the dialogue only pays a promise. It then pays for no other time of the stay."""
        terms = None if self.memory is None else self.memory.terms
        return terms is not None and terms.is_paid_later

    @property
    def owes_fee(self) -> bool:
        """Whether the buyer has yet to sign for what is due at once, such as the car's debt."""
        if self.memory is None or self.memory.terms is None:
            return False
        return self.memory.vouched_amount < self.memory.terms.tariff.cost(Usage())


class Bay(ServicePlace):
    """One bay of a car park.

    Args:
        name: The name, unique in the car park.
    """

    kind = "bay"


class CarPark:
    """All bays of a car park.

    Args:
        bays: The bays, with different names.
    """

    def __init__(self, bays: tuple[Bay, ...]) -> None:
        assert bays
        self.bays = {bay.name: bay for bay in bays}
        assert len(self.bays) == len(bays)

    def bay_of(self, dialogue: bytes) -> Bay | None:
        """Return the bay of a dialogue, or None."""
        has = (bay for bay in self.bays.values() if bay.dialogue == dialogue)
        return next(has, None) if dialogue else None

    @property
    def occupancy(self) -> float:
        """The fraction of bays that are not free, 0 to 1."""
        taken = sum(bay.state is not PlaceState.FREE for bay in self.bays.values())
        return taken / len(self.bays)

    def expire(self, at_s: float) -> tuple[bytes, ...]:
        """Free the bays whose reservations have ended, and return these reservations' dialogues."""
        missed = (bay.expire(at_s) for bay in self.bays.values())
        return tuple(dialogue for dialogue in missed if dialogue is not None)
