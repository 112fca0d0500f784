"""The way into a car park: whether a buyer's car is at the entry, which car it is, and queues.

The entry opens for the car in front, whoever has paid, and the stay gets that car's plate. If the
second driver in a queue pays first, that driver asks for a *second opening*. The stay then belongs
to the second car, and the first one is a *stranger*: it is inside without a stay. Its driver can
still buy one, although the entry's sensor no longer detects the car. That stay gets the plate
which the entry has read. Otherwise the car is listed for staff, and leaves with a lost ticket.
"""

from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass

from ledger_core.units import US_PER_S
from parking_agent.barriers import detects_no_vehicle, vehicle_seen
from parking_agent.cameras import Cameras
from parking_agent.car_parks.stays import ParkedCar, StayBook
from parking_agent.drivers import GateDriver
from parking_agent.errors import PassbackError
from parking_agent.plates import Plate
from tangleway.alerts.kinds.barriers import SENSOR_FAULT
from tangleway.alerts.problem import Problem
from tangleway.negotiation import Cause, Explanation
from tangleway.runtime import DevicePorts, DriverError

ENTRY_AGAIN_S = 900
"""How long after the start of a stay its driver can ask for a second opening. [real s]"""

STRANGER_S = 900
"""How long a stranger can buy a stay from inside. This time is free. [real s]"""

UNSEEN_MAX = 3
"""Number of consecutive missed cars at which the entry's sensor is reported as possibly faulty."""

CAR_IN_FRONT = Explanation(
    "the car in front has a parking session already: let it pass, then drive up to the barrier",
    Cause.NO_CAR_AT_BARRIER,
)
"""The refusal of a second stay for a car for which the entry is opening."""


@dataclass(frozen=True, kw_only=True)
class Arrival:
    """The car for which a new stay is bought."""

    plate: Plate | None = None
    """None if no plate was read."""
    lane: str = ""
    """The lane in which it waits; empty if no camera has seen it."""
    stranger_us: int | None = None
    """For a stranger, when it was noticed: the entry stays closed. [µs since 1970]"""


class WayIn:
    """Decides for which cars the entry opens.

    Args:
        entry: The entry's barrier.
        cameras: The entry's cameras.
        ports: The clock and the log.
        stays: Has the list of strangers, which the caller saves.
        now_us: Returns the current time, which advances steadily. [µs since 1970]
        open_entry: Opens a lane of the entry for one car, or raises a `DriverError`.
    """

    def __init__(
        self,
        entry: GateDriver,
        cameras: Cameras,
        ports: DevicePorts,
        *,
        stays: StayBook,
        now_us: Callable[[], int],
        open_entry: Callable[[str], Awaitable[None]],
    ) -> None:
        self._entry = entry
        self._cameras = cameras
        self._ports = ports
        self._stays = stays
        self._now_us = now_us
        self._open_entry = open_entry
        self._undetected_cars = 0
        self._opening_again: set[bytes] = set()
        """The stays whose second opening is under way, so that two requests open only once."""

    @property
    def fault(self) -> Problem | None:
        """An alert if the entry's sensor has missed several cars."""
        if self._undetected_cars < UNSEEN_MAX:
            return None
        return SENSOR_FAULT(count=self._undetected_cars)

    async def find_car(self, lane: str, *, others: Callable[[], Iterable[Arrival]]) -> Arrival:
        """Return a buyer's car: the one at the entry, or else a stranger inside.

        A stranger remains one until its stay begins, because the purchase may fail.

        Args:
            lane: The lane that the car was directed to use, if there are several.
            others: Returns the cars for which other buyers are starting a stay.

        Raises:
            PassbackError: There is no such car.
            DriverError: The entry is faulty.
        """
        await self._entry.vehicle_present()  # Only to raise an error if the entry is faulty.
        if not await detects_no_vehicle(self._entry, self._ports.clock):
            self._undetected_cars = 0
            sighting = await self._cameras.read(lane)
            if not sighting.is_passing:
                return Arrival(plate=sighting.plate, lane=sighting.lane)
            # Without its sensor, the lane looks occupied by a car that has long gone through.
            is_sensor_dead = await vehicle_seen(self._entry) is None
            stranger = self._find_stranger(others()) if is_sensor_dead else None
            if stranger:
                return stranger
            raise PassbackError(CAR_IN_FRONT)

        if stranger := self._find_stranger(others()):
            return stranger
        self._undetected_cars += 1
        raise PassbackError(
            Explanation(
                "the sensor at the entry detects no car: drive up to the barrier",
                Cause.NO_CAR_AT_BARRIER,
            )
        )

    def _find_stranger(self, others: Iterable[Arrival]) -> Arrival | None:
        """Return a stranger that can still buy a stay, and is not among the `others`."""
        from_us = self._now_us() - STRANGER_S * US_PER_S
        taken = {each.stranger_us for each in others}
        for at_us in self._stays.site.strangers_us:
            if at_us >= from_us and at_us not in taken:
                plate = self._stays.site.stranger_plates.get(at_us)
                has_stay = any(each.may_be_inside for each in self._stays.with_plate(plate))
                return Arrival(stranger_us=at_us, plate=None if has_stay else plate)
        return None

    def may_open_again(self, parked: ParkedCar) -> bool:
        """Return whether the driver of a stay can have a second opening."""
        is_recent = self._now_us() <= parked.since_us + ENTRY_AGAIN_S * US_PER_S
        is_inside = parked.is_in and not parked.has_left and parked.ticket is None
        has_had_one = parked.has_second_entry or parked.stay in self._opening_again
        return is_inside and is_recent and not has_had_one

    async def open_again(self, parked: ParkedCar, *, is_checked: bool = False) -> bool:
        """Open the entry once more for a stay; return whether a second car may have entered.

        If not, its driver can ask again.

        Args:
            is_checked: Whether the first car has the checksum that the request names.
        """
        if not self.may_open_again(parked):
            return False
        self._opening_again.add(parked.stay)
        try:
            if is_checked and await self._open_for_same_car(parked):
                return False
            return await self._open_for_waiting_car(parked)
        except DriverError as error:
            self._ports.log.warning("the entry does not open again", reason=str(error))
            return False
        finally:
            self._opening_again.discard(parked.stay)

    async def _open_for_same_car(self, parked: ParkedCar) -> bool:
        """Open the entry if a stay's own car still waits there; return whether it was opened."""
        for sighting in self._cameras.sightings():
            if sighting.served is not None and sighting.served == parked.plate:
                await self._open_entry(sighting.lane)
                self._cameras.note_opening(sighting.lane, sighting.served)
                return True
        return False

    async def _open_for_waiting_car(self, parked: ParkedCar) -> bool:
        if await detects_no_vehicle(self._entry, self._ports.clock):
            return False
        sighting = await self._cameras.read()
        plate = sighting.plate
        await self._open_entry(sighting.lane)
        if plate is not None and plate == parked.plate:  # The same car was too slow.
            return False

        now_us = self._now_us()
        self._stays.site.strangers_us.append(now_us)
        if parked.plate is not None:
            self._stays.site.stranger_plates[now_us] = parked.plate
        self._ports.log.warning(
            "the entry opens again: a car may be inside without a parking session"
        )
        parked.plate = plate
        return True

    def forget_stranger(self, at_us: int) -> None:
        """Remove the stranger that was noticed at some time, because it has a stay now."""
        site = self._stays.site
        site.strangers_us = [each for each in site.strangers_us if each != at_us]
