"""Whose pass may open the exit for which vehicle; `parking_agent.way_out` introduces passes.

A pass is meant for the car whose plate the entry has read: its *own car*. But plates are misread,
or not read at all, and a driver who has paid must still get out. So other vehicles can *borrow* a
pass:

- A vehicle that matches no stay borrows any pass, once the camera and its own driver have had
  their time. Without a camera, every vehicle is of this kind, and there is no such wait.
- The car of another stay borrows a pass only if the two may have been *mixed up*, and the driver
  who has paid *insists*, by asking again while that car waits.

A *debtor* is a car that owes much. It borrows no pass that may have let a car out already, and none
whose own car could follow it with a second opening.
"""

from collections.abc import Callable, Sequence

from ledger_core.units import US_PER_S
from parking_agent.cameras import READ_S, Sighting
from parking_agent.plates import Plate
from parking_agent.stays import ParkedCar, StayBook
from parking_agent.way_in import STRANGER_S

NEXT_DRIVER_S = 20.0
"""How long a driver needs to pay at the exit. A vehicle that may not be the car that has paid waits
for this time, in which its own driver can pay. [real s]"""

OPENINGS_MAX = 5
"""How often the exit opens for a stay's own car after one payment. More would only serve cars with
a copy of its plate."""


class PassRules:
    """Decides for which vehicles a stay's pass is valid.

    Args:
        stays: The cars and their plates.
        is_debtor: Returns whether the first car owes so much that it might steal an opening that
            the second one has paid for.
        now_us: Returns the current time, which advances steadily. [µs since 1970]
    """

    def __init__(
        self,
        stays: StayBook,
        *,
        is_debtor: Callable[[ParkedCar, ParkedCar], bool],
        now_us: Callable[[], int],
    ) -> None:
        self._stays = stays
        self._is_debtor = is_debtor
        self._now_us = now_us

    def is_own_car(self, parked: ParkedCar, sighting: Sighting) -> bool:
        """Return whether a vehicle has the plate of a stay, or of the one that it pays for."""
        cars = self._stays.with_plate(sighting.plate)
        return any(car.stay in {parked.stay, parked.pays_for} for car in cars)

    def cars_matching(self, sighting: Sighting) -> list[ParkedCar]:
        """Return the cars that have the plate of a vehicle, and may still be inside."""
        return [car for car in self._stays.with_plate(sighting.plate) if car.may_be_inside]

    def may_borrow(self, parked: ParkedCar, sighting: Sighting, *, insisted_us: int | None) -> bool:
        """Return whether a stay's pass opens the exit now for a vehicle that is not its own car.

        Args:
            insisted_us: When the driver has last asked again; None if never. [µs since 1970]
        """
        if parked.pays_for is not None:  # A lost ticket with the price of one car.
            return False
        if self.is_too_cheap(parked):
            return False
        if parked.is_out and not self.allows_second_opening(parked, sighting):
            return False
        if parked.may_have_passed and self.may_be_debtor(sighting, payer=parked):
            return False

        waited_s = (self._now_us() - sighting.since_us) / US_PER_S
        if sighting.plate is not None and (cars := self.cars_matching(sighting)):
            insists = insisted_us is not None and insisted_us >= sighting.since_us
            is_mixed_up = _may_be_mixed_up(parked, cars, plate=sighting.plate)
            may_steal = parked.plate is not None and self.may_be_debtor(sighting, payer=parked)
            return insists and is_mixed_up and not may_steal and waited_s >= NEXT_DRIVER_S
        if not sighting.has_camera:
            return True
        return waited_s >= (READ_S if parked.plate is None else NEXT_DRIVER_S)

    def is_too_cheap(self, parked: ParkedCar) -> bool:
        """Return whether a debtor that a lost ticket's price excludes has left its bay."""
        cars = (*self._stays, *self._stays.unconfirmed_departures) if parked.excludes else ()
        return any(car.stay in parked.excludes and self._is_debtor(car, parked) for car in cars)

    def allows_second_opening(self, parked: ParkedCar, sighting: Sighting) -> bool:
        """Return whether a stay that has ended may open the exit again for a vehicle."""
        if self.is_own_car(parked, sighting):
            return parked.openings < OPENINGS_MAX
        if parked.was_recognised and self._is_foreign(sighting, to=parked):
            return False
        return parked.openings <= 1 and not self.may_be_debtor(sighting, payer=parked)

    def _is_foreign(self, sighting: Sighting, *, to: ParkedCar) -> bool:
        """Return whether a plate matches no stay, and no mix-up at the entry can explain that."""
        if sighting.plate is None or self.cars_matching(sighting):
            return False
        cars = (*self._stays, *self._stays.presumed_gone)
        return not any(_came_together(car, to) for car in cars)

    def allows_unseen_opening(self, parked: ParkedCar, latest_plates: list[Plate | None]) -> bool:
        """Return whether the exit may open for a stay although no sensor detects a vehicle.

        Without cameras, the next vehicle uses up the pass. With them, a debtor would not.

        Args:
            latest_plates: What each camera has read last.
        """
        is_own = any(self.is_own_car(parked, Sighting(plate=each)) for each in latest_plates)
        return is_own or not latest_plates or not self.may_be_debtor(Sighting(), payer=parked)

    def may_be_debtor(self, sighting: Sighting, *, payer: ParkedCar) -> bool:
        """Return whether a vehicle may be a debtor. One that matches no stay may be any car."""
        cars = self.cars_matching(sighting) or [*self._stays, *self._stays.unconfirmed_departures]
        return any(car is not payer and car.is_in and self._is_debtor(car, payer) for car in cars)


def _may_be_mixed_up(parked: ParkedCar, cars: Sequence[ParkedCar], *, plate: Plate) -> bool:
    """Return whether a vehicle may be the car of a stay, although its plate matches other cars.

    Either the plate was misread, or the stays were: two drivers in a queue at the entry may each
    have paid for the other's car. Exchanging these stays gains nothing, as they began together.
    Neither does paying for a longer stay that has no plate, such as that of a lost ticket.
    """
    if plate.resembles(parked.plate) or all(car.plate != plate for car in cars):
        return True
    return all(
        _came_together(parked, car) or (parked.plate is None and parked.since_us < car.since_us)
        for car in cars
    )


def _came_together(one: ParkedCar, other: ParkedCar) -> bool:
    """Return whether two stays may have been bought in the same queue."""
    return abs(one.since_us - other.since_us) <= STRANGER_S * US_PER_S
