"""The records of a car park: its bays, its cars, and their open sales.

A *stay* (`ParkedCar`) lasts from the entry to the exit. It is paid in one or more dialogues; the
part that one dialogue pays is a *visit* (`ParkingVisit`).

A car inside has *no agreement* if no open dialogue counts its time, for example after an operator
has let it in. Its debt then grows until it pays.
"""

import asyncio
from collections.abc import Coroutine, Iterable

from ledger_core import UnavailableError
from ledger_core.units import US_PER_DAY, US_PER_S
from parking_agent.car_parks.bay_sensors import BaySensors
from parking_agent.car_parks.sales import ParkingSales
from parking_agent.car_parks.staff_list import StaffList, ToCheck
from parking_agent.car_parks.stays import AntiPassback, ParkedCar, StayBook
from parking_agent.closures import Closure
from parking_agent.settings import ParkingSettings
from tangleway.negotiation import UNKNOWN_STAY
from tangleway.pricing import BuyerPrices
from tangleway.runtime import (
    CorrectedClock,
    DevicePorts,
    PlaceAccess,
    PlaceState,
    RefusalTexts,
    SteadyTime,
    end_tasks,
)

LOST_CARS_STAY_US = 7 * US_PER_DAY
"""How long after a restore a car without a record may be one that the backup lacks. [µs]"""

BAY_REFUSALS = RefusalTexts(
    served="if that car is yours, buy with the same account, or drive away and come again",
    left="your car has left: name the bay where it is",
)


class ParkingSite:
    """The state that all parts of a car park's seller share, with its clock and its journal.

    Args:
        ports: The clock, log and journal for drivers.
    """

    def __init__(self, settings: ParkingSettings, ports: DevicePorts) -> None:
        self.settings = settings
        self.ports = ports
        self.log = ports.log
        self.clock = CorrectedClock(ports.clock)
        self.steady_time = SteadyTime(self.clock)
        self.prices = BuyerPrices.of_site(settings, ports)

        self.car_park = settings.new_car_park()
        self.access = PlaceAccess(BAY_REFUSALS, clock=ports.clock, notes=ports.journal)
        self.bay_sensors = BaySensors(settings.bay_sensors, ports)
        self.stays = StayBook(ports.journal)
        self.sales = ParkingSales()
        self.staff_list = StaffList(self.stays)
        self.inside = AntiPassback(
            settings.passback, is_lenient=lambda: bool(self.lacks_cars_since_us)
        )
        self.closure: Closure | None = None
        """Why nobody can enter; None if everybody can."""
        self._tasks: set[asyncio.Task[None]] = set()

    async def end_tasks(self) -> None:
        """End the work of `start_task`."""
        await end_tasks(*self._tasks)

    @property
    def lacks_cars_since_us(self) -> int | None:
        """The time of a recent restore, which has lost the latest entries. [µs since 1970]"""
        mark = self.ports.restored
        is_recent = mark is not None and self.now_us() < mark.restored_at_us + LOST_CARS_STAY_US
        return mark.restored_at_us if mark and is_recent else None

    @property
    def cars(self) -> tuple[ParkedCar, ...]:
        """The cars that are recorded as inside."""
        return tuple(parked for parked in self.stays if parked.is_in and parked.ticket is None)

    @property
    def presumed_gone(self) -> tuple[ParkedCar, ...]:
        """The cars whose stays have ended by a guess, and that may still be inside."""
        return tuple(self.stays.presumed_gone)

    @property
    def without_agreement(self) -> tuple[ParkedCar, ...]:
        """The cars inside without an agreement, whose debts grow."""
        return tuple(parked for parked in self.cars if self.has_no_agreement(parked))

    def has_no_agreement(self, parked: ParkedCar) -> bool:
        """Return whether a car is inside, owes for its time, and no open dialogue counts it."""
        # With `exit_by_us`, the car has paid to leave and is on its way to the exit.
        return not parked.exit_by_us and self._has_no_open_dialogue(parked)

    def _has_no_open_dialogue(self, parked: ParkedCar) -> bool:
        """Return whether a car inside has no open dialogue, and is not waiting for the exit."""
        return not parked.out_since_us and not self.sales.has_bill(parked)

    def unpaid_for(self, time_s: float) -> list[ParkedCar]:
        """Return the cars without an agreement whose unpaid time exceeds this. [simulated s]"""
        until_us = self.now_us() - self.real_us(time_s)
        return [car for car in self.without_agreement if car.paid_until_us < until_us]

    @property
    def to_check(self) -> list[ToCheck]:
        """The list for staff."""
        late = self.unpaid_for(self.settings.trusted_debt_s)
        return self.staff_list.lines(car for car in late if not car.is_open_ended)

    def find_recorded_car(self, account: bytes, stay: bytes | None) -> ParkedCar | None:
        """Return the car of a request, by the car park's own records.

        A car may not know its stay, or name a wrong one. Then it is known by its account.
        """
        if stay is not None and (parked := self.stays.find(stay)):
            return parked
        for parked in self.stays:
            if parked.car != account or not parked.is_in:
                continue
            if self.stays.of_dialogue(parked.stay) is None:  # A ticket for anybody's car.
                continue
            if parked.exit_by_us or not self.sales.has_bill(parked):
                return parked
        if stay != UNKNOWN_STAY:
            return None
        # A kiosk asks for the exit, and may have deleted the failed sale whose account is `car`.
        leaving = (each for each in self.stays if each.promised and each.is_leaving)
        return next((each for each in leaving if each.entry_account == account), None)

    def find_promising_car(self, account: bytes, stay: bytes | None) -> ParkedCar | None:
        """Return the car whose promise a buyer pays: the one that it names, or else its own."""
        named = self.stays.find(stay) if stay else None
        return named or next((each for each in self.stays.promises if each.car == account), None)

    def assign_bays(self) -> None:
        """Occupy a bay for each car inside that has none: its own, or else any free one.

        Its own may have been sold while the car was presumed gone. The buyer of that bay then uses
        a free one, so one bay less can be sold. The car's terms keep naming its own bay.

        A stay without an agreement gives up a bay whose sensor sees a car, so that this car's
        driver can buy it: the stay may be that of a stranger far away. It keeps its debt. A car
        that has left its bay needs none.
        """
        bays = self.car_park.bays
        taken_by = {bay.dialogue for bay in bays.values()}
        others: list[ParkedCar] = []
        for parked in self.cars:
            if parked.stay in taken_by or parked.seen_leaving_us is not None:
                continue
            if (own := bays.get(parked.bay)) is not None and own.state is PlaceState.FREE:
                own.occupy(parked.stay)
            else:
                others.append(parked)

        free = (bay for bay in bays.values() if bay.state is PlaceState.FREE)
        for parked, bay in zip(others, free, strict=False):
            bay.occupy(parked.stay)

        seen = [bay for bay in bays.values() if self.access.has_car(bay.name)]
        unpaid = {parked.stay for parked in self.without_agreement} if seen else set()
        for bay in seen:
            if bay.dialogue in unpaid:
                bay.release(bay.dialogue)

    def start_task(self, work: Coroutine[object, object, None]) -> None:
        """Do work in the background, for a caller that cannot wait."""
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def save(self, parked: ParkedCar) -> None:
        """Save a car's state; if this fails, only log it, so that the car can still leave.

        Each change of a car is saved, so this also wakes its sale.
        """
        self.sales.wake(parked)
        try:
            await self.stays.save(parked)
        except UnavailableError as error:
            self._log_unsaved(error)

    async def save_all(self, cars: Iterable[ParkedCar] = ()) -> None:
        """Save the site's record together with some cars, like `save`."""
        cars = tuple(cars)
        for parked in cars:
            self.sales.wake(parked)
        try:
            await self.stays.save_all(cars)
        except UnavailableError as error:
            self._log_unsaved(error)

    def _log_unsaved(self, error: UnavailableError) -> None:
        self.log.error("could not save a parking session", reason=str(error))

    def now_us(self) -> int:
        """Return the current time, which advances steadily. [µs since 1970]"""
        return self.steady_time.now_us()

    def real_us(self, story_s: float) -> int:
        """Return a simulated time as real time. [µs]"""
        return round(story_s / self.clock.speed * US_PER_S)

    def log_problem(self, complaint: str, dialogue: bytes) -> None:
        """Log a problem with a car that may pass anyway."""
        if complaint:
            self.log.warning(complaint, dialogue=dialogue.hex()[:8])
