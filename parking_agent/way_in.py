"""The way into a car park: whether a buyer's car is at the entry, and queues there.

The entry opens for the car in front, whoever has paid. If the second driver in a queue pays first,
that driver asks for a *second opening*. The first car is then a *stranger*: it is inside without a
stay. Its driver can still buy one, although the entry's sensor no longer detects the car.
"""

from collections.abc import Awaitable, Callable

from ledger_core.units import US_PER_S
from parking_agent.barriers import detects_no_vehicle
from parking_agent.drivers import GateDriver
from parking_agent.errors import PassbackError
from parking_agent.stays import ParkedCar, StayBook
from tangleway.runtime import DevicePorts, DriverError

ENTRY_AGAIN_S = 900
"""How long after the start of a stay its driver can ask for a second opening. [real s]"""

STRANGER_S = 900
"""How long a stranger can buy a stay from inside. This time is free. [real s]"""

UNSEEN_MAX = 3
"""Number of consecutive missed cars at which the entry's sensor is reported as possibly faulty."""


class WayIn:
    """Decides for which cars the entry opens.

    Args:
        entry: The entry's barrier.
        ports: The clock and the log.
        stays: Has the list of strangers, which the caller saves.
        now_us: Returns the current time, which advances steadily. [µs since 1970]
        open_entry: Opens the entry for one car, or raises a `DriverError`.
    """

    def __init__(
        self,
        entry: GateDriver,
        ports: DevicePorts,
        *,
        stays: StayBook,
        now_us: Callable[[], int],
        open_entry: Callable[[], Awaitable[None]],
    ) -> None:
        self._entry = entry
        self._ports = ports
        self._stays = stays
        self._now_us = now_us
        self._open_entry = open_entry
        self._undetected_cars = 0

    @property
    def fault(self) -> str:
        """A sentence about the entry's sensor if it has missed several cars; otherwise empty."""
        if self._undetected_cars < UNSEEN_MAX:
            return ""
        return f"its sensor did not detect the last {self._undetected_cars} cars: check the sensor"

    async def needs_opening(self) -> bool:
        """Return True if a buyer's car is at the entry, and False if it is a stranger inside.

        Raises:
            PassbackError: It is neither.
            DriverError: The entry is faulty.
        """
        await self._entry.vehicle_present()  # Only to raise an error if the entry is faulty.
        if not await detects_no_vehicle(self._entry, self._ports.clock):
            self._undetected_cars = 0
            return True

        if strangers_us := self._recent_strangers_us():
            self._stays.site.strangers_us = strangers_us[1:]
            return False
        self._undetected_cars += 1
        raise PassbackError("the sensor at the entry detects no car: drive up to the barrier")

    def may_open_again(self, parked: ParkedCar) -> bool:
        """Return whether the driver of a stay can have a second opening."""
        is_recent = self._now_us() <= parked.since_us + ENTRY_AGAIN_S * US_PER_S
        return parked.is_in and is_recent and not (parked.is_out or parked.has_second_entry)

    async def open_again(self, parked: ParkedCar) -> None:
        """Open the entry once more for a stay. If no car is there, its driver can ask again."""
        if not self.may_open_again(parked):
            return
        parked.has_second_entry = True
        try:
            if await detects_no_vehicle(self._entry, self._ports.clock):
                parked.has_second_entry = False
                return
            await self._open_entry()
        except DriverError as error:
            parked.has_second_entry = False
            self._ports.log.warning("the entry does not open again", reason=str(error))
            return

        self._stays.site.strangers_us = [*self._recent_strangers_us(), self._now_us()]
        self._ports.log.warning("the entry opens again: a car may be inside without a stay")

    def _recent_strangers_us(self) -> list[int]:
        from_us = self._now_us() - STRANGER_S * US_PER_S
        return [at_us for at_us in self._stays.site.strangers_us if at_us >= from_us]
