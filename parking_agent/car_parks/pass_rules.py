"""Whose pass opens the exit for which vehicle; `parking_agent.car_parks.way_out` introduces passes.

A pass is meant for the car whose plate the entry has read: its *own car*. But plates are misread,
mixed up or not read at all, and a driver who has paid must still get out. So other vehicles can
*borrow* a pass:

- Any vehicle does if the driver who has paid *insists*, by asking again while it waits.
- A vehicle that matches no stay does once the camera and its own driver have had their time.
  Without a camera, every vehicle is of this kind.
"""

from ledger_core.units import US_PER_S
from parking_agent.cameras import READ_S, Sighting
from parking_agent.car_parks.stays import ParkedCar, StayBook
from parking_agent.passes.lane import NEXT_DRIVER_S, OPENINGS_MAX
from parking_agent.plates import Plate


class PassRules:
    """Decides for which vehicles a stay's pass is valid."""

    def __init__(self, stays: StayBook) -> None:
        self._stays = stays

    def own_plate(self, parked: ParkedCar, sighting: Sighting) -> Plate | None:
        """Return the plate at the exit that belongs to a stay, or to the one that it pays for."""
        for plate in sighting.plates:
            if any(
                car.stay in {parked.stay, parked.pays_for} for car in self._stays.with_plate(plate)
            ):
                return plate
        return None

    def cars_matching(self, sighting: Sighting) -> list[ParkedCar]:
        """Return the cars that have the first known plate at the exit, and may still be inside."""
        for plate in sighting.plates:
            if cars := [car for car in self._stays.with_plate(plate) if car.may_be_inside]:
                return cars
        return []

    def car_at_opening(self, parked: ParkedCar) -> ParkedCar | None:
        """Return the car that the camera saw when the exit last opened for a stay."""
        return self._stays.find(parked.opened_for) if parked.opened_for else None

    def may_borrow(
        self, parked: ParkedCar, sighting: Sighting, *, insisted_us: int | None, now_us: int
    ) -> bool:
        """Return whether a stay's pass opens the exit now for a vehicle that is not its own car.

        Args:
            insisted_us: When the driver has last asked again; None if never. [µs since 1970]
        """
        if parked.is_out and parked.has_second_exit:
            return False
        if insisted_us is not None and insisted_us >= sighting.since_us:
            return True
        # A car that is marked as gone may have a new stay, for which the entry has misread it.
        is_other_car = any(not each.is_marked_gone for each in self.cars_matching(sighting))
        if parked.pays_for is not None or is_other_car:
            return False
        waits_s = READ_S if parked.plate is None else NEXT_DRIVER_S
        return not sighting.has_camera or now_us >= sighting.since_us + waits_s * US_PER_S

    def allows_second_opening(self, parked: ParkedCar, sightings: list[Sighting]) -> bool:
        """Return whether a stay that has ended may open the exit again."""
        is_own_car = any(self.own_plate(parked, each) for each in sightings)
        return not parked.has_second_exit or (is_own_car and parked.openings < OPENINGS_MAX)
