"""Lost tickets: the way out for a car at the exit whose driver cannot name its stay.

The car has slipped in behind another, staff have let it in, a stranger has paid for it, or its
driver has lost phone and card. The buyer may be anybody, anywhere. So a *lost ticket* gives no
power over a stay. It is a record of its own (`ParkedCar.ticket`), which owes as much as the car and
is paid like any other debt. It has no bay, and counts neither as a car inside nor as a debtor.

Only when a vehicle has gone through the exit on it does the car's own stay end.
"""

from collections.abc import Callable, Iterable

from parking_agent.stays import LostTicket, ParkedCar

NO_CAR_AT_EXIT = "no car is at the exit that has yet to pay: drive up to the barrier"
"""The refusal of a lost ticket."""


def ticket_for_known_car(parked: ParkedCar, *, number: bytes, buyer: bytes) -> ParkedCar:
    """Return a lost ticket for a car that the camera knows. It opens the exit for no other car.

    An agreement that still runs does not lower the price: otherwise a free tap of a stranger would
    open the exit at its payer's expense.
    """
    return _owing_like(parked, LostTicket(pays_for=parked.stay), number=number, buyer=buyer)


def ticket_for_any_car(
    cars: Iterable[ParkedCar], debt_of: Callable[[ParkedCar], int], *, number: bytes, buyer: bytes
) -> ParkedCar:
    """Return a lost ticket that is no bargain for any of the cars that may be at the exit."""
    return _owing_like(max(cars, key=debt_of), LostTicket(), number=number, buyer=buyer)


def _owing_like(parked: ParkedCar, ticket: LostTicket, *, number: bytes, buyer: bytes) -> ParkedCar:
    return ParkedCar(
        stay=number,
        car=buyer,
        ticket=ticket,
        bay="",
        is_in=True,
        tariff=parked.tariff,
        priced_s=parked.priced_s,
        since_us=parked.since_us,
        excused_us=parked.excused_us,
        booked_until_us=parked.booked_until_us,
        paid_until_us=parked.paid_until_us,
        paid=parked.paid,
    )
