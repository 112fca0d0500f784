"""Which car a request is about: a new one, a recorded one, or one with a lost ticket.

This also records a driver's word that the car has left or is inside, which changes the price.
"""

import msgspec

from ledger_core.units import US_PER_S
from parking_agent.cameras import READ_S, Sighting
from parking_agent.car_parks.billing import StayBilling, may_leave_now
from parking_agent.car_parks.departures import Departures
from parking_agent.car_parks.lost_tickets import NO_CAR_AT_EXIT, ticket_for_known_car
from parking_agent.car_parks.parking_site import ParkingSite
from parking_agent.car_parks.site_barriers import SiteBarriers
from parking_agent.car_parks.stays import NOT_ENTERED, ParkedCar
from tangleway.negotiation import (
    UNKNOWN_STAY,
    WAY_IS_FREE,
    Cause,
    Cfp,
    DialogueState,
    Needs,
    Refusal,
)

EXIT_HAS_OPENED = Refusal(
    "the exit has opened for this car: call the staff if it is still inside", Cause.EXIT_OPENED
)
"""The refusal of a further opening."""

NOTHING_IS_DUE = Refusal(WAY_IS_FREE)
"""There is no offer, because the car owes nothing."""

MARKED_GONE = Refusal(WAY_IS_FREE, Cause.LET_OUT)
"""The same for a car that is marked as gone. A kiosk then lets its driver object."""


class CarFinder:
    """Finds the stay of each request to a car park."""

    def __init__(
        self,
        site: ParkingSite,
        *,
        billing: StayBilling,
        barriers: SiteBarriers,
        departures: Departures,
    ) -> None:
        self._site = site
        self._billing = billing
        self._barriers = barriers
        self._departures = departures

    def identify_car(self, memory: DialogueState, call: Cfp) -> ParkedCar | Refusal | None:
        """Return the car that asks for an offer, if it is inside; None if it wants to enter."""
        if quoted := self._site.sales.get(memory.dialogue).quoted:
            return quoted.parked
        if call.has_no_ticket and call.stay and self._site.stays.find(call.stay) is None:
            return self._new_lost_ticket(memory, number=call.stay)

        if call.needs.is_inside:
            named = self._site.stays.find(call.stay or b"") or self._site.stays.latest_of(
                memory.partner
            )
            if named is None:
                return Refusal(
                    "this account has no parking session that could resume: call the staff"
                )
            self._departures.retract_exit_report(named)
            self._end_unused_promise(named)
            call = msgspec.structs.replace(call, stay=named.stay)

        gone = (
            self._departures.believe_left(memory.partner, call.stay)
            if call.needs.has_left
            else None
        )
        if gone is not None and call.stay is not None:
            return gone if gone.promised else NOTHING_IS_DUE
        if parked := self._site.find_recorded_car(memory.partner, call.stay):
            if parked.has_left and not parked.promised:
                return MARKED_GONE if parked.is_marked_gone else NOTHING_IS_DUE
            if parked.has_left:
                return parked
            return self._car_or_wait(parked, call.needs)

        return self._identify_unrecorded_car(memory, call)

    def _end_unused_promise(self, parked: ParkedCar) -> None:
        """Add a promise to the debt again, because its driver says that the car has stayed."""
        may_end = not (
            parked.has_left or parked.is_leaving or self._site.sales.is_being_paid(parked)
        )
        if parked.promised and may_end:
            parked.promised = 0
            self._site.start_task(self._site.save_all([parked]))

    def _identify_unrecorded_car(
        self, memory: DialogueState, call: Cfp
    ) -> ParkedCar | Refusal | None:
        """Continue `identify_car` for a request that matches no recorded car.

        The car is new, was too slow at the exit, is presumed gone, or has entered unrecorded.
        """
        departed = self._site.stays.last_left(memory.partner)
        owing = departed if departed and departed.has_left and departed.promised else None
        if call.stay is None:
            # Booked time too short to drive from the entry to the exit means that the car is
            # already inside. Any other request is treated as that of a new car.
            if call.needs.time_s <= 0 or call.needs.time_s >= self._site.settings.through_s:
                return None
        elif call.needs.has_left:
            return owing or NOTHING_IS_DUE
        elif departed is not None:
            if owing and not call.stay:  # A car that knows no stay also pays in this way.
                return owing
            if self._departures.way_out.has_just_left(departed):
                return EXIT_HAS_OPENED if call.needs.time_s <= 0 else NOTHING_IS_DUE
        for parked in self._site.presumed_gone:
            if parked.car == memory.partner:
                return self._car_or_wait(parked, call.needs)
        if self._site.inside.is_hard:
            return Refusal.of(NOT_ENTERED)
        lost_stay = call.stay if call.stay and call.stay != UNKNOWN_STAY else None
        if lost_stay is None or self._site.lacks_cars_since_us is None:
            return self._billing.ticket_for_unknown_car(memory, number=memory.dialogue)
        # The buyer knows a stay that the backup lacks. Without a doubt, a kiosk would take this
        # ticket for the sign of a car that has left long ago.
        ticket = self._billing.ticket_for_unknown_car(memory, number=lost_stay)
        ticket.note_doubt(ticket.since_us)
        return ticket

    def _new_lost_ticket(self, memory: DialogueState, *, number: bytes) -> ParkedCar | Refusal:
        """Return a lost ticket for the vehicle that waits at the exit, or why there is none."""
        if self._barriers.exit_cameras.are_working:
            if (vehicle := self._vehicle_without_pass()) is None:
                return NO_CAR_AT_EXIT
            if len(matches := self._barriers.rules.cars_matching(vehicle)) == 1:
                self._departures.retract_exit_report(matches[0])
                return ticket_for_known_car(matches[0], number=number, buyer=memory.partner)
        if self._site.inside.is_hard:
            return Refusal.of(NOT_ENTERED)
        return self._billing.ticket_for_unknown_car(memory, number=number)

    def _vehicle_without_pass(self) -> Sighting | None:
        """Return the vehicle that has waited longest at the exit without a pass, or None."""
        read_by_us = self._site.now_us() - READ_S * US_PER_S
        for each in sorted(self._barriers.exit_cameras.sightings(), key=lambda each: each.since_us):
            awaits_plate = each.has_camera and each.plate is None and each.since_us > read_by_us
            if not (awaits_plate or each.is_passing or self._departures.way_out.has_pass_for(each)):
                return each
        return None

    def _car_or_wait(self, parked: ParkedCar, needs: Needs) -> ParkedCar | Refusal:
        """Return a car if it can get an answer now; otherwise a refusal that lets it wait."""
        leaves_now = needs.time_s <= 0 and may_leave_now(parked)
        if not leaves_now and not self._billing.close_paid_agreements(parked):
            return Refusal(
                "the last agreement for this parking session is not closed yet: ask again in a"
                " moment",
                Cause.ASK_AGAIN,
            )
        return parked
