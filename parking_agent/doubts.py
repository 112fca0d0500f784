"""Which cars have left, if vehicles have gone through the exit without ending a stay.

After such an *unknown exit*, each car that the vehicle may have been is *in doubt*
(`ParkedCar.may_have_left_us`), and its bill stops. The doubt ends if the car books more time or
goes through the exit: it then pays for all of its time. Otherwise, its stay ends like this:

- Its driver says that it has left, and pays nothing for the time since. The driver, the exit's
  camera or the bay's sensor can take this word back.
- It is *presumed gone*: its bay is freed, but its stay resumes if it pays or asks to leave.

Car time is conserved: one vehicle explains one stay. A word or a guess is only *claimed*, until the
sensor has *counted* as many vehicles as there are cars that they may have been. Until then, the
stay's debt goes on growing for one purpose: no other way out is cheaper for its car. From then on,
only its debt until that exit raises the price of lost tickets, or blocks second openings.

If several cars are counted together, any of them may have been the last. Each is billed until the
first of these exits. If they are hours apart, each counts against other ways out until the last.
"""

from ledger_core.units import US_PER_S
from parking_agent.stays import ParkedCar, StayBook, UnknownExit
from parking_agent.whereabouts import Departure


class UnknownExits:
    """Matches unknown exits with stays.

    Args:
        stays: Has the list of unknown exits, which the caller saves.
        pass_s: How long a pass is valid. [real s]
    """

    def __init__(self, stays: StayBook, *, pass_s: float) -> None:
        self._stays = stays
        self._pass_us = round(pass_s * US_PER_S)

    @property
    def unclaimed(self) -> int:
        """Number of unknown exits beyond those that ended stays claim."""
        return max(0, len(self._exits) - len(self._claiming))

    @property
    def disputed(self) -> list[ParkedCar]:
        """The cars that have left by their word, with a debt or without a matching vehicle."""
        has_surplus = len(self._claiming) > len(self._exits)
        return [
            car
            for car in self._stays.unconfirmed_departures
            if car.has_left
            if car.promised or car.unclear_us or has_surplus or self._is_uncounted(car)
        ]

    def add(self, at_us: int, *, is_paid: bool = False) -> None:
        """Record an unknown exit; see `UnknownExit`."""
        self._exits.append(UnknownExit(at_us=at_us, is_paid=is_paid))
        self._exits.sort(key=lambda each: each.at_us)

    def first_since(self, since_us: int) -> int | None:
        """Return the time of the earliest unknown exit since some time; None if there is none."""
        return next((each.at_us for each in self._exits if each.at_us >= since_us), None)

    def may_owe_for_later_exit(self, parked: ParkedCar) -> bool:
        """Return whether a car in doubt may have stayed on, unpaid, until a much later exit."""
        is_open = not parked.is_out or parked.departure is Departure.CLAIMED
        if parked.unseen_exit_us is None or not is_open:
            return parked.unclear_us > 0
        free_until_us = max(parked.unseen_exit_us, parked.paid_until_us) + self._pass_us
        return (self.first_since(parked.unseen_exit_us) or 0) > free_until_us

    def explain(self, parked: ParkedCar) -> None:
        """Remove the unknown exit of a car that is known to be outside, if it still has one."""
        if parked.unseen_exit_us is None or parked.departure is Departure.COUNTED:
            return
        if parked.has_left and self._is_uncounted(parked):
            return
        later = (each for each in self._exits if each.at_us >= parked.unseen_exit_us)
        if (own := next(later, None)) is not None:
            self._exits.remove(own)

    def take_counted(
        self, cars: tuple[ParkedCar, ...]
    ) -> tuple[list[ParkedCar], list[UnknownExit]]:
        """Remove the fewest early unknown exits that no more cars can have made.

        Nothing is concluded while one of these cars has a pass, and may still come to the exit. Nor
        while a stranger that may have made them has no stay yet (`parking_agent.way_in`).

        Args:
            cars: The cars that are recorded as inside.

        Returns:
            The cars that must have left, and those exits; empty if nothing follows.
        """
        for count in range(1, len(self._exits) + 1):
            until_us = self._exits[count - 1].at_us
            possible = [
                car
                for car in (*cars, *self._claiming)
                if car.unseen_exit_us is not None and car.unseen_exit_us <= until_us
            ]
            is_one_leaving = any(car.exit_by_us or car.out_since_us for car in possible)
            has_stranger = any(at_us <= until_us for at_us in self._stays.site.stranger_plates)
            if len(possible) <= count and not (is_one_leaving or has_stranger):
                exits = self._exits[:count]
                del self._exits[:count]
                return possible, exits
        return [], []

    def _is_uncounted(self, parked: ParkedCar) -> bool:
        """Return whether no vehicle was counted by the time at which a car claims to have left."""
        until_us = (parked.unseen_exit_us or 0) + self._pass_us
        is_claimed = parked.departure is Departure.CLAIMED
        return is_claimed and all(each.at_us > until_us for each in self._exits)

    @property
    def _exits(self) -> list[UnknownExit]:
        return self._stays.site.unknown_exits

    @property
    def _claiming(self) -> list[ParkedCar]:
        ended = self._stays.unconfirmed_departures
        return [car for car in ended if car.departure is Departure.CLAIMED]


def advice(subject: str, cars: list[ParkedCar]) -> str:
    """Return a sentence that asks the operator to check whether some cars are gone."""
    return (
        f"{subject}: {len(cars)}; if the one from {cars[0].bay or 'no bay'} has left, confirm it"
        f" with tangleway gate left {cars[0].stay.hex()[:8]}"
    )
