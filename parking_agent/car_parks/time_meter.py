"""The meter of a parking sale: the time that one dialogue bills.

A stay can have several sales in turn, each with its own dialogue, agreement and bill.
"""

import asyncio

from msgspec.structs import replace

from parking_agent.barriers import simulate_arrival
from parking_agent.car_parks.bays import ParkingVisit
from parking_agent.car_parks.parking_offers import WAY_OUT_S
from parking_agent.car_parks.parking_site import ParkingSite
from parking_agent.car_parks.site_barriers import SiteBarriers
from tangleway.negotiation import Cause, Explanation, Reading, StopReason, Terms
from tangleway.runtime import DeliveryOverError, DriverSilentError


class TimeMeter:
    """Counts the time of a car park's open sales."""

    def __init__(self, site: ParkingSite, barriers: SiteBarriers) -> None:
        self._site = site
        self._barriers = barriers

    async def pause(self, terms: Terms) -> None:
        """Stop counting the parking time until the next voucher arrives.

        The exit stays closed until everything is paid.
        """
        if visit := self._site.sales.get(terms.dialogue).visit:
            visit.time.pause(self._site.clock.story_s())

    async def read(self, terms: Terms) -> Reading:
        """Return the time of the stay that counts for the bill so far.

        Raises:
            DriverSilentError: The car never entered.
            DeliveryOverError: The car has left, or the exit's camera sees it.
        """
        visit = self._visit_of(terms)
        visit.news.clear()
        if visit.is_late_payment:
            return self._reading(visit, at_s=self._site.clock.story_s())
        if visit.parked.is_presumed_gone:
            raise DeliveryOverError("this car was seen leaving", why=StopReason.LOCAL)
        if visit.is_opened and not visit.parked.is_out:
            self._end_at_exit(visit)
            if visit.parked.seen_leaving_us is None:  # Otherwise the bay may have the next car.
                await self._site.access.note_served(visit.parked.bay, terms.buyer)
        if visit.parked.ticket is not None and terms.limits.time_s_max > WAY_OUT_S:
            await self._turn_ticket_into_stay(visit)
        return self._reading(visit, at_s=self._billed_until_s(visit))

    def _billed_until_s(self, visit: ParkingVisit) -> float:
        """Return the current time, or when the car was seen leaving. [simulated s]"""
        now_s = self._site.clock.story_s()
        ends_us = visit.parked.bill_ends_us
        if ends_us is None:
            return now_s
        return min(now_s, self._site.steady_time.story_s(ends_us))

    def news(self, terms: Terms) -> asyncio.Event | None:
        """Return the event that is set when something happens to a sale's car; None to poll.

        Polling is needed in two cases. In a scenario that runs faster than real time, slices of
        `slice_s` pass too quickly to wait for the event. And a lost ticket turns into a stay when a
        voucher arrives, which does not set the event.
        """
        visit = self._site.sales.get(terms.dialogue).visit
        if visit is None or visit.parked.ticket is not None:
            return None
        can_await_event = self._site.clock.speed <= 1 or self._site.settings.slice_amount
        return visit.news if can_await_event else None

    def _end_at_exit(self, visit: ParkingVisit) -> None:
        """End the agreement of a car that pays by itself, once the exit's camera sees it.

        Underground, the car has no position from which its agent could tell.
        """
        memory = visit.memory
        if memory is None or memory.call is None or memory.call.car is None:
            return
        car = memory.call.car
        relies_on_camera = car.is_at_barrier or car.plate_checksum is not None
        if relies_on_camera:
            self._barriers.correct_plate(visit.parked, car.barrier_hash)
        if relies_on_camera and memory.vouched and self._barriers.is_seen_at_exit(visit.parked):
            memory.leaves = True
            raise DeliveryOverError("the car is at the exit", why=StopReason.CABLE)

    async def _turn_ticket_into_stay(self, visit: ParkingVisit) -> None:
        """Record the car of a lost ticket as parked inside, once it has signed for what it owes."""
        parked = visit.parked
        if parked.pays_for is None and not visit.owes_fee:
            parked.ticket = None
            self._site.assign_bays()
            self._site.inside.enter(parked.car, parked.stay)
            await self._site.save(parked)

    async def end(self, terms: Terms, why: StopReason | None = None) -> Reading:
        """Return the final count of the car's time.

        A car that asks to leave is at the exit, and pays until now. Any other pays at most until
        it was seen leaving (`ParkedCar.bill_ends_us`).
        """
        visit = self._visit_of(terms)
        until_s = self._site.clock.story_s()
        if visit.is_late_payment:
            return self._reading(visit, at_s=until_s)
        if visit.memory is None or visit.memory.wants_out:
            simulate_arrival(self._barriers.exit)
        else:
            until_s = self._billed_until_s(visit)

        reading = self._reading(visit, at_s=until_s)
        if not visit.parked.is_out and visit.parked.seen_leaving_us is None:
            # The payer may be a stranger far away, so its claim lasts no longer than its bill.
            billed_s = (reading.time_s + reading.idle_s) / self._site.clock.speed
            claim_s = min(billed_s, self._site.settings.leave_within_s)
            await self._site.access.limit_claim(visit.parked.bay, time_s=claim_s)
        return reading

    def _visit_of(self, terms: Terms) -> ParkingVisit:
        """Return the visit whose time a dialogue counts; raise the errors of `read`."""
        visit = self._site.sales.get(terms.dialogue).visit
        if visit is None:
            raise DriverSilentError(f"no car has entered for bay {terms.place!r}")
        if visit.parked.has_left and not visit.is_late_payment:
            raise DeliveryOverError(
                Explanation("staff have let this car out", Cause.LET_OUT), why=StopReason.LOCAL
            )
        return visit

    def _reading(self, visit: ParkingVisit, *, at_s: float) -> Reading:
        """Return a visit's counters at a given time. The first reading is zero. [simulated s]"""
        now_us = self._site.clock.now_us()
        if not visit.is_opened:
            visit.is_opened = True
            reading = visit.stay.opening(at_us=now_us)
        else:
            reading = visit.stay.reading(at_s=visit.time.at_s(at_s), at_us=now_us)
        self._count_unbilled_time(visit, reading, at_s=at_s)
        return reading

    def _count_unbilled_time(self, visit: ParkingVisit, reading: Reading, *, at_s: float) -> None:
        """Record for the accounts how much longer a sale's car was parked than its bill shows."""
        if visit.memory is None or visit.memory.parked is None:
            return
        time = visit.memory.parked
        story_s = self._site.steady_time.story_s
        until_s = story_s(time.left_us) if time.left_us else at_s
        parked_s = until_s - story_s(visit.parked.unrecorded_from_us(self._site.now_us()))
        unbilled_s = max(0, round(parked_s) - reading.time_s - reading.idle_s)
        visit.memory.parked = replace(time, unbilled_s=unbilled_s)
