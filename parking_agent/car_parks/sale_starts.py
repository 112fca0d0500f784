"""The start of a parking sale: a car is let in, or a new agreement continues its stay."""

from parking_agent.barriers import simulate_arrival
from parking_agent.car_parks.bays import ParkingVisit, Stay
from parking_agent.car_parks.billing import StayBilling
from parking_agent.car_parks.departures import Departures
from parking_agent.car_parks.entry_watch import EntryWatch
from parking_agent.car_parks.parking_site import ParkingSite
from parking_agent.car_parks.site_barriers import SiteBarriers
from parking_agent.car_parks.stays import NO_BAY, Debt, ParkedCar
from parking_agent.car_parks.way_in import CAR_IN_FRONT, Arrival
from parking_agent.errors import PassbackError, SiteClosedError
from parking_agent.plates import Plate
from parking_agent.policy import STAY_MAX_S, priced_s
from tangleway.negotiation import (
    DIALOGUE_SIZE,
    UNKNOWN_STAY,
    Cause,
    Cfp,
    DialogueState,
    Explanation,
    ParkedTime,
    StopReason,
    Terms,
    explain,
)
from tangleway.runtime import DeliveryOverError, DriverError, PlaceState, check_arrival


class SaleStarts:
    """Lets cars in, and begins their bills."""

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
        self._entry_watch = EntryWatch(site, barriers, departures)

    async def arrived(self, memory: DialogueState) -> None:
        """Check that the car is at the entry, unless it is already inside.

        Raises:
            PlaceTakenError: The bay is no longer reserved for the car.
            EarlyArrivalError: The car is too early for its agreed price, and the price differs now.
            PassbackError: The car is recorded as inside, and the settings forbid a second entry. Or
                the sensor at the entry detects no car, or the camera sees one that has a stay. Or
                the car is inside, and its stay has changed since the offer.
            SiteClosedError: No car can enter now.
            DriverError: The entry is faulty.
        """
        assert memory.terms is not None, "a car comes to a place that was agreed"
        self._site.sales.open(memory.dialogue).memory = memory
        if self._site.sales.get(memory.dialogue).quoted is not None:
            # The car is inside. A refusal at this point still costs it no fee.
            if refusal := self._billing.why_outdated(memory.terms):
                raise PassbackError(explain(refusal))
            return
        if memory.terms.place == NO_BAY:
            raise PassbackError(
                Explanation("the car park has restarted: ask again", Cause.ASK_AGAIN)
            )
        if self._site.closure:
            raise SiteClosedError(self._site.closure.reason)

        if (call := memory.call) is not None:
            check_arrival(
                call.needs,
                now_us=self._site.clock.now_us(),
                price_at=lambda at_us: self._billing.tariff_for(
                    call, self._billing.arrival_time(at_us)
                ),
            )
        self._site.log_problem(
            self._site.inside.check_entry(memory.terms.buyer, memory.dialogue), memory.dialogue
        )
        self._site.access.occupy(
            self._site.car_park.bays[memory.terms.bay], memory.dialogue, buyer=memory.terms.buyer
        )

        simulate_arrival(self._barriers.entry, memory.terms.entry)
        arrival = await self._barriers.way_in.find_car(
            memory.terms.entry, others=self._site.sales.arrivals
        )
        if arrival.plate is not None:
            self._check_plate(arrival.plate, memory.dialogue)
        self._site.sales.open(memory.dialogue).arrival = arrival

    def _check_plate(self, plate: Plate, dialogue: bytes) -> None:
        """Raise a `PassbackError` if a car cannot get a new stay, because it has one."""
        if any(each.plate == plate for each in self._site.sales.arrivals(but=dialogue)):
            raise PassbackError(CAR_IN_FRONT)
        if not self._departures.end_earlier_stays(plate):
            raise PassbackError(
                Explanation(
                    "this car already has a stay here: pay for it, or call the staff",
                    Cause.HAS_STAY,
                )
            )

    async def deliver(self, terms: Terms, demand_w: int) -> None:
        """Let the car in; if it is inside, continue to count its time.

        Raises:
            DeliveryOverError: An id would name two records, or some time would have two bills.
        """
        sale = self._site.sales.open(terms.dialogue)
        now_s = self._site.clock.story_s()
        if sale.visit is not None:
            sale.visit.time.go_on(now_s)
            return

        self._check_id_is_unshared(terms.dialogue)
        call = None if sale.memory is None else sale.memory.call
        if sale.quoted is not None:
            parked = self._take_over_billing(terms, call)
            if sale.memory is not None and parked.ticket is None:  # A ticket's entry is a guess.
                sale.memory.parked = self._parked_time(parked)
        else:
            parked = await self._let_in(terms, call)

        reserved_s = 0.0 if sale.reserved_at_s is None else now_s - sale.reserved_at_s
        stay = Stay(
            started_s=self._site.steady_time.story_s(parked.counts_from_us),
            booked_s=terms.limits.time_s_max,
            reserved_s=reserved_s,
        )
        sale.visit = ParkingVisit(parked=parked, memory=sale.memory, stay=stay)
        parked.billed_in = terms.dialogue
        self._site.assign_bays()
        await self._site.save(parked)  # Only now, so that no second bill can begin meanwhile.

    def _check_id_is_unshared(self, dialogue: bytes) -> None:
        """Refuse a dialogue if its id, or that of its lost ticket, names another record.

        Buyers choose both ids, and could otherwise replace or reset a stay that owes something.
        """
        quoted = self._site.sales.get(dialogue).quoted
        own = None if quoted is None else quoted.parked
        names = [dialogue] if own is None else [dialogue, own.stay]
        for name in names:
            saved = self._site.stays.find(name)
            is_taken = False
            if saved is not None and saved is not own:
                # A new stay is saved before the entry opens, and may have been interrupted there.
                is_taken = saved.is_in or own is not None
            if is_taken or name == UNKNOWN_STAY:
                raise DeliveryOverError(
                    Explanation("this id is in use: ask again", Cause.ASK_AGAIN),
                    why=StopReason.LOCAL,
                )

    def _take_over_billing(self, terms: Terms, call: Cfp | None) -> ParkedCar:
        """Let a new dialogue take over the billing of a car that has entered, and return it."""
        parked, debt = self._site.sales.quoted(terms.dialogue)
        if refusal := self._billing.why_outdated(terms):
            raise DeliveryOverError(explain(refusal), why=StopReason.LOCAL)

        if not terms.is_paid_later:
            self._departures.resume_if_presumed_gone(parked)
            self._departures.way_out.revoke_exit(parked)
            if call is not None and call.needs.time_s > 0:
                parked.note_booking()
                parked.seen_inside_us = self._site.now_us()
        if parked.has_left or not terms.is_paid_later:  # Failed attempts must not hide the car.
            self._change_account(parked, terms.buyer)

        parked.counts_from_us = self._next_billing_us(debt)
        billed_until_us = max(debt.paid_until_us, parked.paid_until_us)
        parked.unbilled_us = max(0, parked.counts_from_us - billed_until_us)
        parked.note(terms.dialogue)
        return parked

    def _parked_time(self, parked: ParkedCar) -> ParkedTime:
        """Return the times of a sale that continues a stay; its meter adds the rest."""
        # A sale without a cost is on no receipt, so the next one begins with the entry.
        from_us = parked.unrecorded_from_us(self._site.now_us()) if parked.paid else parked.since_us
        left_us = parked.said_left_us or parked.left_us
        if not parked.has_left or not left_us:
            return ParkedTime(since_us=from_us, left_us=0)
        return ParkedTime(since_us=from_us, left_us=max(from_us, left_us))

    def _change_account(self, parked: ParkedCar, account: bytes) -> None:
        """Record the account that now pays for a car."""
        if not parked.is_out and parked.ticket is None and parked.car != account:
            self._site.inside.leave(parked.car, parked.stay)
            self._site.inside.enter(account, parked.stay)
        parked.car = account

    def _next_billing_us(self, debt: Debt) -> int:
        """Return when the paid time ends, or the current time if it has ended. [µs since 1970]

        A car that continues its stay pays again from then on.
        """
        return max(self._site.now_us(), debt.paid_until_us)

    async def _let_in(self, terms: Terms, call: Cfp | None) -> ParkedCar:
        """Save the car in the journal, then open the entry."""
        arrival = self._site.sales.get(terms.dialogue).arrival or Arrival()
        parked = self._site.stays.find(terms.dialogue)
        if parked is None:
            now_us = self._site.now_us()
            parked = ParkedCar(
                stay=terms.dialogue,
                car=terms.buyer,
                entry_account=terms.buyer,
                card=call.car.card if call and call.car else "",
                bay=terms.bay,
                tariff=terms.tariff,
                is_open_ended=call is not None and call.is_open_ended,
                since_us=now_us,
                paid_until_us=now_us,
                booked_until_us=now_us + self._site.real_us(terms.limits.time_s_max),
                priced_s=priced_s(self._site.settings.pricing, booked_s=terms.limits.time_s_max),
                rates_from_us=self._site.sales.rates_from_us(terms.dialogue),
            )
            await self._site.save(parked)

        try:
            if arrival.stranger_us is not None:
                self._barriers.way_in.forget_stranger(arrival.stranger_us)
                await self._site.save_all()
            else:
                await self._barriers.open_entry(arrival.lane or terms.entry)
                self._entry_watch.follow(parked, arrival.lane or terms.entry)
        except DriverError:
            await self._site.stays.forget(parked)
            raise

        now_us = self._site.now_us()  # It may have waited for the barrier.
        parked.note_entry_opened()
        parked.plate = arrival.plate
        self._site.sales.open(terms.dialogue).arrival = None
        parked.since_us = now_us
        parked.paid_until_us = now_us
        parked.counts_from_us = now_us
        self._site.inside.enter(terms.buyer, terms.dialogue)
        return parked

    async def note_entered(self) -> ParkedCar:
        """Record a car that has entered without an agreement, and return the car.

        The car's debt starts now.
        """
        plates = [each.plate for each in self._barriers.entry_cameras.sightings()]
        is_new = len(plates) == 1 and not self._site.stays.with_plate(plates[0])
        number = self._site.ports.random.randbytes(2 * DIALOGUE_SIZE)  # The car has no account.
        free = (
            bay.name for bay in self._site.car_park.bays.values() if bay.state is PlaceState.FREE
        )
        now_us = self._site.now_us()

        parked = ParkedCar(
            stay=number[:DIALOGUE_SIZE],
            car=number,
            bay=next(free, ""),
            tariff=self._billing.open_ended(self._billing.list_tariff(now_us)),
            is_open_ended=True,
            priced_s=STAY_MAX_S,
            plate=plates[0] if is_new else None,
            since_us=now_us,
            paid_until_us=now_us,
            booked_until_us=now_us,
            is_in=True,
        )

        self._site.stays.add(parked)
        self._site.assign_bays()
        self._site.inside.enter(parked.car, parked.stay)
        await self._site.save(parked)
        return parked
