"""Lost tickets: the way out for a car whose driver cannot name its stay.

The car has slipped in behind another, staff have let it in, a stranger has paid for it, or its
driver has lost phone and card or switched accounts. The buyer may be anybody, anywhere. So a *lost
ticket* gives no power over a stay. It is a record of its own (`ParkedCar.ticket`), which owes as
much as the car and is paid like any other debt. It has no bay, and counts neither as a car inside
nor as a debtor.

Only a vehicle that goes through the exit on it changes stays: it ends the stay of the car that the
camera knows, and is an unknown exit otherwise (`parking_agent.doubts`).
"""

from parking_agent.stays import LostTicket, ParkedCar, excuse_time

NO_CAR_AT_EXIT = "no car is at the exit that has yet to pay: drive up to the barrier"
"""The refusal of a lost ticket."""


def ticket_for_known_car(parked: ParkedCar, *, number: bytes, buyer: bytes) -> ParkedCar:
    """Return a lost ticket for a car that the camera knows. It opens the exit for no other car.

    An agreement that still runs does not lower the price: otherwise a free tap of a stranger would
    open the exit at its payer's expense. That payer gets a refund (`SiteRecord.paid_twice`).
    """
    return _owing_like(parked, LostTicket(pays_for=parked.stay), number=number, buyer=buyer)


def ticket_for_any_car(parked: ParkedCar, *, number: bytes, buyer: bytes, now_us: int) -> ParkedCar:
    """Return a lost ticket that is no bargain for one car, and opens the exit for any.

    If the count at the exit says that this car has left, the ticket owes what the car owed then. So
    a miscount deletes no debt, and a car that is gone raises the price no further.
    """
    ticket = _owing_like(parked, LostTicket(), number=number, buyer=buyer)
    excuse_time(ticket, now_us - parked.owes_until_us(now_us), pass_us=0)
    return ticket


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
