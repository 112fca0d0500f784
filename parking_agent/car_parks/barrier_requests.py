"""Requests for which a car park opens a barrier without a payment.

A car may owe nothing, need a second opening, or leave on a promise. Such a request looks like one
for an offer, so `serve_at_barrier` sees each request first. What it does not serve goes to
`offer_or_refuse` (`parking_agent.car_parks.parking_offers`), which moves no barrier.
"""

from functools import partial

from parking_agent.car_parks.billing import StayBilling
from parking_agent.car_parks.car_finder import CarFinder
from parking_agent.car_parks.departures import Departures
from parking_agent.car_parks.parking_site import ParkingSite
from parking_agent.car_parks.site_barriers import SiteBarriers
from parking_agent.car_parks.stays import ParkedCar
from parking_agent.first_car import NOT_FIRST, FirstCarCheck
from tangleway.negotiation import (
    PAID_LATER,
    UNKNOWN_STAY,
    Cfp,
    Deferral,
    DialogueState,
    Opening,
    Refusal,
    Service,
    Terms,
)


class BarrierRequests:
    """Serves the cars that ask for a barrier, and not for a price."""

    def __init__(
        self,
        site: ParkingSite,
        *,
        billing: StayBilling,
        barriers: SiteBarriers,
        departures: Departures,
        finder: CarFinder,
    ) -> None:
        self._site = site
        self._billing = billing
        self._barriers = barriers
        self._departures = departures
        self._finder = finder
        check = partial(FirstCarCheck, clock=site.clock, now_us=site.now_us)
        self._first_at_entry = check(barriers.entry, barriers.entry_cameras)
        self._first_at_exit = check(barriers.exit, barriers.exit_cameras)

    def serve_at_barrier(self, memory: DialogueState, call: Cfp) -> Opening | None:
        """Open a barrier for a car that need not pay; None if the request is for an offer."""
        if call.service is not Service.PARK:
            return None
        if call.needs.is_at_entry:
            return self._open_entry_again(call)
        if call.needs.time_s <= 0 and call.needs.place != PAID_LATER:
            return (
                self._resume_marked_car(memory, call)
                or self._open_exit_again(memory, call)
                or self._let_out_if_paid(memory, call)
            )
        return self._await_promising_car(memory, call)

    def _resume_marked_car(self, memory: DialogueState, call: Cfp) -> Opening | None:
        """Resume the stay of a car that was marked as gone, but asks for the exit."""
        has_own_request = call.has_no_ticket or call.needs.has_left
        if call.stay is None or has_own_request or self._departures.is_open_by_hand:
            return None
        parked = self._site.find_recorded_car(memory.partner, call.stay)
        parked = parked or self._site.stays.latest_of(memory.partner)
        if parked is None or not parked.is_marked_gone:
            return None

        self._departures.resume_marked(parked)
        if call.stay != UNKNOWN_STAY or call.car is not None:
            return None
        # A kiosk that asks for a second opening cannot pay, and staff have waived the debt.
        self._departures.way_out.let_out_soon(parked)
        return Opening.EXIT

    def _let_out_if_paid(self, memory: DialogueState, call: Cfp) -> Opening | None:
        parked = self._finder.identify_car(memory, call)
        if not isinstance(parked, ParkedCar):
            return None

        # A buyer that wants to keep its promise names the stay, and gets an offer.
        asks_again = parked.is_leaving and call.stay == UNKNOWN_STAY
        if asks_again or not self._billing.due(parked, call.needs).amount:
            self._departures.resume_if_presumed_gone(parked)
            self._departures.way_out.let_out_soon(parked)
            return Opening.EXIT
        if call.stay == b"" and parked.exit_by_us and not parked.openings:
            # A `leave` step, which may also keep a promise.
            self._departures.way_out.let_out_soon(parked)
        else:  # It may have a pass for a promise.
            self._departures.way_out.note_insisting(parked)
        return None

    def _open_entry_again(self, call: Cfp) -> Opening | None:
        """Open the entry for a driver whose opening another car has taken."""
        parked = self._site.stays.find(call.stay) if call.stay else None
        if parked is None or not self._barriers.way_in.may_open_again(parked) or self._site.closure:
            return None
        is_checked = call.car is not None and call.car.plate_checksum is not None

        async def open_and_save() -> None:
            if not await self._barriers.way_in.open_again(parked, is_checked=is_checked):
                return
            self._departures.resume_if_presumed_gone(parked)
            parked.has_second_entry = True
            parked.seen_inside_us = self._site.now_us()
            await self._site.save_all([parked])

        self._site.start_task(open_and_save())
        return Opening.ENTRY

    def _open_exit_again(self, memory: DialogueState, call: Cfp) -> Opening | None:
        """Open the exit for a driver whose stay has ended, but who was too slow."""
        has_own_request = call.has_no_ticket or call.needs.has_left or call.needs.is_inside
        if (
            call.stay is None
            or has_own_request
            or self._site.find_recorded_car(memory.partner, call.stay)
        ):
            return None
        departed = self._site.stays.last_left(memory.partner)
        if departed is None or not self._departures.way_out.open_again(departed):
            return None
        pays_promise = departed.has_left and departed.promised and not call.stay
        return None if pays_promise else Opening.EXIT

    def grant_deferral(self, terms: Terms) -> Deferral | None:
        """Let out a car that has signed for its debt; it pays when the node is online again.

        The payer is known, because it is the account of a recorded stay. It cannot promise again
        before it has paid, except for the same stay, if its car has lost the pass and is inside.
        """
        if self._site.sales.get(terms.dialogue).quoted is None:
            return None
        parked, debt = self._site.sales.quoted(terms.dialogue)
        is_open = parked.exit_by_us or parked.has_left or terms.is_paid_later
        if not (parked.promised and is_open):
            is_known = self._site.stays.find(parked.stay) is parked
            others = (other for other in self._site.stays.promises if other is not parked)
            has_promised = any(other.car == parked.car for other in others)
            if not is_known or has_promised or self._billing.why_outdated(terms):
                return None
            self._departures.resume_if_presumed_gone(parked)
            parked.promised = debt.amount
            parked.promised_us = debt.paid_until_us - parked.paid_until_us
            self._site.log.warning(
                "the node is offline, so the exit opens for a driver who has signed a promise to"
                " pay",
                account=parked.car.hex(),
                owed=debt.amount,
            )
            self._departures.way_out.let_out_soon(parked)
        return Deferral()

    def _await_promising_car(self, memory: DialogueState, call: Cfp) -> Opening | None:
        """Answer that a promise can still open the exit, and keep that true for a kiosk's car.

        With an offer, a kiosk would sell the way out twice, or take the car for gone.
        """
        account = memory.partner
        pays_promise = call.needs.place == PAID_LATER
        if pays_promise:
            parked = self._site.find_promising_car(account, call.stay)
        else:
            parked = self._site.find_recorded_car(account, call.stay)
        if parked is None or not (parked.promised and parked.is_leaving):
            return None

        is_kiosk = account != parked.car  # It asks with its own account.
        if is_kiosk and not parked.exit_by_us:  # The car waits at a broken exit.
            self._departures.way_out.let_out_soon(parked)
        return Opening.EXIT_ON_PROMISE if is_kiosk or pays_promise else None

    async def why_not_at_barrier(self, call: Cfp) -> Refusal | None:
        """Refuse a car while its lane is empty, or another car is first."""
        car = call.car
        assert car is not None, "only such requests are checked"
        if call.stay is None or call.needs.is_at_entry:
            return await self._first_at_entry.refusal(car, has_paid=call.stay is not None)
        if call.needs.time_s > 0:
            return None

        refusal = await self._first_at_exit.refusal(car, has_paid=True)
        parked = self._site.stays.find(call.stay)
        if parked is not None and self._barriers.is_seen_at_exit(parked):
            return None
        if car.is_at_barrier or car.plate_checksum is None:
            return refusal

        # The car does not know where it is. Its own word counts only if its plate is not recorded.
        sightings = self._barriers.exit_cameras.sightings()
        is_seen = any(car.plate_mark in each.marks for each in sightings)
        lacks_plate = parked is None or parked.plate is None
        return None if lacks_plate and is_seen else NOT_FIRST
