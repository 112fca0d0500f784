"""What the staff's commands do at a car park; `operator_console` receives and records them."""

from collections.abc import Mapping

from ledger_core import InputError, format_money
from parking_agent.car_parks.staff_list import ToCheck
from parking_agent.car_parks.stays import ParkedCar
from parking_agent.closures import Closure
from parking_agent.drivers import GateDriver
from parking_agent.operator_commands import EVERYBODY, Verb, check_barrier
from parking_agent.parking_seller import ParkingSeller
from parking_agent.settings import ENTRY, EXIT
from tangleway.alerts.faults import Faults

BAYS_NAMED = 5
"""Maximum number of bays in an answer; `tangleway gate show` lists all bays."""


class ParkingByHand:
    """The part of a car park that its operator controls."""

    def __init__(self, seller: ParkingSeller) -> None:
        self._backend = seller

    @property
    def closure(self) -> Closure | None:
        """Why nobody can enter; None if everybody can."""
        return self._backend.closure

    @closure.setter
    def closure(self, closure: Closure | None) -> None:
        self._backend.closure = closure

    @property
    def gates(self) -> Mapping[str, GateDriver]:
        """All barriers by name."""
        return self._backend.gates

    @property
    def faults(self) -> Faults:
        """Problems that need attention, by the name of the barrier."""
        return self._backend.faults

    @property
    def to_check(self) -> list[ToCheck]:
        """What staff should check, because the counts at the barriers do not add up."""
        return self._backend.to_check

    @property
    def exits(self) -> tuple[str, ...]:
        """The names of the barriers through which cars leave."""
        return self._backend.exits

    @property
    def bay_values(self) -> Mapping[str, str]:
        """The latest value of each bay's sensor, and what it was taken for."""
        return self._backend.bay_values

    def count_cars(self) -> int:
        """Return the number of cars inside."""
        return len(self._backend.cars)

    async def staff_facts(self) -> dict[str, object]:
        """Return the bays, the cars inside, and the list for staff."""
        return self._backend.staff_facts

    async def pass_by_hand(self, barrier: str, who: str) -> str:
        """Open a barrier for one car, even if it has not paid; return the new state as text.

        Args:
            barrier: The barrier's name. With `entry` or `exit`, the barrier is opened whose sensor
                detects the car.
            who: The car that leaves: its bay or the beginning of its session's id; empty if not
                given.

        Raises:
            InputError: There is no such barrier or car.
            DriverError: The barrier does not open.
        """
        check_barrier(barrier, {ENTRY: None, EXIT: None, **self.gates})
        named_car = self._find_car(who) if who else None
        seen = self._backend.cars_at_exit  # Before the car can drive off.
        is_exit = await self._backend.open_by_hand(barrier)
        if not is_exit:
            bay = (await self._backend.note_entered()).bay or "no bay"
            return f"the car has {bay}, and owes for its time until it pays or is let out"
        if named_car and len(seen) == 1 and seen[0] is not named_car and not seen[0].is_out:
            await self._backend.note_unknown_exit(seen[0])  # Staff have named another car.
        if parked := named_car or self._guess_car():
            is_seen = len(seen) == 1
            # A car that has probably left before does not explain this exit, too.
            stay = parked.stay if is_seen or not parked.is_out else b""
            text = await self._end_stay(parked, is_let_out=True)
            await self._backend.note_exit_by_hand(stay, is_seen=is_seen)
            return text
        if not self._backend.cars:
            return "no cars are listed as inside, so no parking session has ended"
        await self._backend.note_exit_by_hand(b"")
        return "no parking session has ended; if you know the car, run tangleway gate left BAY"

    async def note_left(self, who: str) -> str:
        """Record that a car has left through an open barrier; return the new state as text.

        Args:
            who: The car's bay or the beginning of its session's id; `all` if no cars are inside.

        Raises:
            InputError: There is no such car.
        """
        everybody = (*self._backend.cars, *self._backend.unconfirmed_departures)
        cars = everybody if who == EVERYBODY else (self._find_car(who),)
        results = [await self._end_stay(parked) for parked in cars]
        if who == EVERYBODY:
            await self._backend.note_empty()
        return "; ".join(results) or "no cars were inside"

    async def clear_lines(self, verb: Verb, ids: list[str]) -> str:
        """Dismiss the warnings with some times, or `all`; return the result as text.

        Raises:
            InputError: There is no such warning, or the verb is for a gantry.
        """
        if verb is not Verb.DISMISS:
            raise InputError("this is a car park, so it has no unpaid crossings")
        warnings = [each for each in self.to_check if not each.session]
        named = [each for each in warnings if ids == [EVERYBODY] or str(each.at_us) in ids]
        if not named:
            raise InputError("there is no such warning: see tangleway gate show")
        await self._backend.dismiss(named)
        dismissed = "1 warning is" if len(named) == 1 else f"{len(named)} warnings are"
        return f"{dismissed} dismissed, and no parking session has ended"

    def sessions_with_plate(self, typed: str) -> list[str]:
        """Return the ids of the listed sessions that may have a plate."""
        return self._backend.sessions_with_plate(typed)

    async def _end_stay(self, parked: ParkedCar, *, is_let_out: bool = False) -> str:
        """Record that a car has left; return which bay is free now, and what was not paid."""
        if parked.is_out:  # Its bay may have another car by now.
            await self._backend.note_left(parked, is_let_out=is_let_out)
            return f"the car from {parked.bay or 'no bay'} has left"
        owed = self._backend.owed(parked)
        await self._backend.note_left(parked, is_let_out=is_let_out)
        waived = f", {format_money(owed)} were not paid" if owed else ""
        return f"{parked.bay or 'the car'} is free{waived}"

    def _guess_car(self) -> ParkedCar | None:
        """Return the car that an operator probably means without naming one.

        This is the only car that a camera sees at the exit, or that waits there with a pass, or
        else the only one inside.
        """
        cars = self._backend.cars
        with_pass = [parked for parked in cars if parked.out_since_us]
        waiting = self._backend.cars_at_exit or with_pass or cars
        return waiting[0] if len(waiting) == 1 else None

    def without_plate(self, who: str) -> str:
        """Return a name for a car that may be saved: its session's id instead of a typed plate.

        Raises:
            InputError: The text names no car, and so may be a plate.
        """
        if who == EVERYBODY or self._cars_named(who):
            return who
        sessions = self.sessions_with_plate(who)
        return sessions[0] if len(sessions) == 1 else self._find_car(who).stay.hex()

    def _cars_named(self, who: str) -> list[ParkedCar]:
        return [
            parked
            for parked in (*self._backend.cars, *self._backend.unconfirmed_departures)
            if (parked.bay == who and not parked.is_out)
            or parked.stay.hex().startswith(who.lower())
            or parked.card == who.lower()
        ]

    def _find_car(self, who: str) -> ParkedCar:
        """Return the car that an operator has named.

        Raises:
            InputError: There is no such car, or more than one.
        """
        found = self._cars_named(who)
        if len(found) != 1:
            choice = f"choose one of {self._occupied_bays_text}"
            advice = choice if self._backend.cars else "the car park is empty"
            raise InputError(f"{len(found)} cars inside match {who!r}: {advice}")
        return found[0]

    @property
    def _occupied_bays_text(self) -> str:
        """Return the occupied bays as text."""
        cars = self._backend.cars
        if not cars:
            return "none: no cars are inside"
        names = " or ".join(parked.bay or parked.stay.hex()[:8] for parked in cars[:BAYS_NAMED])
        return f"{names} …" if len(cars) > BAYS_NAMED else names
