"""Continues the parking sales that a restart of the agent has interrupted."""

from collections.abc import Awaitable, Callable
from contextlib import suppress

from parking_agent.car_parks.bays import ParkingVisit, Stay
from parking_agent.car_parks.billing import StayBilling
from parking_agent.car_parks.parking_site import ParkingSite
from parking_agent.car_parks.sales import QuotedDebt
from parking_agent.car_parks.stays import NO_BAY, ParkedCar
from tangleway.negotiation import DialogueEnd, DialogueState, Reading, Terms
from tangleway.runtime import DriverError


class SaleRecovery:
    """Rebuilds a car park's open sales from its journal.

    Args:
        reserve: Reserves the bay of some terms.
        free: Ends a sale.
    """

    def __init__(
        self,
        site: ParkingSite,
        billing: StayBilling,
        *,
        reserve: Callable[[Terms], object],
        free: Callable[[Terms, DialogueEnd | None], Awaitable[None]],
    ) -> None:
        self._site = site
        self._billing = billing
        self._reserve = reserve
        self._free = free

    async def close_ended_bill(self, parked: ParkedCar) -> None:
        """Record a payment whose dialogue has ended just before a crash: nothing restores it."""
        journal = self._site.ports.journal
        entry = None if journal is None else await journal.session(parked.billed_in.hex())
        if entry is None or not entry.ended:
            return
        memory = DialogueState.decode(entry.snapshot)
        assert memory.terms is not None, "its bill had begun"
        self._site.sales.open(memory.dialogue).memory = memory
        self._site.sales.open(memory.dialogue).visit = self._resume_visit(
            parked, memory, memory.terms
        )
        with suppress(DriverError):  # The exit is tried again.
            await self._free(memory.terms, memory.end)

    def restore(self, memory: DialogueState) -> None:
        """Keep the bay of a dialogue that a restart has interrupted.

        A car that was inside still counts as inside.
        """
        terms = memory.terms
        if terms is None or not memory.keeps_place:
            return
        self._site.sales.open(memory.dialogue).memory = memory
        if visit := self._site.sales.get(memory.dialogue).visit:
            visit.memory = memory
            return
        if terms.is_paid_later:
            self._restore_payment(memory, terms)
            return

        parked = self._site.stays.of_dialogue(memory.dialogue)
        if parked is None and memory.call is not None and memory.call.has_no_ticket:
            return  # Nobody knows any longer for which car it was offered: `arrived` refuses it.
        if parked is None and memory.first is not None:  # It has a first reading, so it entered.
            parked = self._parked_from_memory(memory, terms)
            self._site.stays.add(parked)

        if parked is None and (inside := self._find_or_create_continued_car(memory, terms)):
            # The agreement continues a stay, and has not begun to count time.
            self._site.sales.open(memory.dialogue).quoted = QuotedDebt(
                inside, self._billing.debt(inside)
            )
        elif parked is None or not parked.is_in:
            self._reserve(terms)  # The car has not entered yet.
        elif memory.dialogue not in parked.credited:
            # This dialogue was counting the car's time.
            self._site.sales.open(memory.dialogue).visit = self._resume_visit(parked, memory, terms)
            if not parked.is_out and parked.ticket is None:
                self._site.assign_bays()
                self._site.inside.enter(terms.buyer, parked.stay)

    def _restore_payment(self, memory: DialogueState, terms: Terms) -> None:
        """Continue the payment of a car that has left after promising to pay."""
        stay = None if memory.call is None else memory.call.stay
        begun = self._site.stays.of_dialogue(memory.dialogue)
        parked = begun or self._site.find_promising_car(memory.partner, stay)
        if parked is not None and memory.dialogue not in parked.credited:
            self._site.sales.open(memory.dialogue).quoted = QuotedDebt(
                parked, self._billing.debt(parked)
            )
            if memory.first is not None:
                self._site.sales.open(memory.dialogue).visit = self._resume_visit(
                    parked, memory, terms
                )

    def _find_or_create_continued_car(
        self, memory: DialogueState, terms: Terms
    ) -> ParkedCar | None:
        """Return the parked car whose stay a new agreement continues; None for a new stay.

        An agreement that continues a stay does not open the entry or use another bay.
        """
        parked = self._car_named_in_call(memory)
        if parked is None and terms.place == NO_BAY:
            return self._billing.ticket_for_unknown_car(memory, number=memory.dialogue)
        if parked is None:  # A car whose call has no `stay` keeps its bay.
            same_bay = (
                other
                for other in self._site.stays
                if (other.car, other.bay) == (memory.partner, terms.bay)
            )
            parked = next(same_bay, None)
        return parked if parked is not None and parked.is_in and not parked.has_left else None

    def _car_named_in_call(self, memory: DialogueState) -> ParkedCar | None:
        """Return the car of the earlier stay that the buyer's call for offers names, if any."""
        stay = memory.call.stay if memory.call is not None else None
        return None if stay is None else self._site.stays.find(stay)

    def _parked_from_memory(self, memory: DialogueState, terms: Terms) -> ParkedCar:
        """Create the record of a car that entered before agents saved stays in their journals."""
        assert memory.first is not None, "its parking session had begun"
        since_us = memory.first.at_us
        return ParkedCar(
            stay=memory.dialogue,
            car=terms.buyer,
            bay=terms.bay,
            tariff=terms.tariff,
            since_us=since_us,
            paid_until_us=since_us,
            booked_until_us=since_us + self._site.real_us(terms.limits.time_s_max),
            counts_from_us=since_us,
            is_in=True,
        )

    def _resume_visit(self, parked: ParkedCar, memory: DialogueState, terms: Terms) -> ParkingVisit:
        """Continue to count a stay that a restart of the agent has interrupted.

        The car was there while the agent was offline. This time is billed if it was booked. It does
        not count as overstay, because nobody could let the car out.
        """
        latest = memory.latest or Reading(at_us=0)
        counted_s = latest.time_s + latest.idle_s
        started_s = self._site.steady_time.story_s(parked.counts_from_us)
        if counted_s:  # Pauses were not counted, and are not counted now.
            started_s = max(started_s, self._site.steady_time.story_s(latest.at_us) - counted_s)
        now_s = self._site.clock.story_s()
        # Move the start so that the outage adds no overstay.
        started_s = max(started_s, now_s - max(counted_s, terms.limits.time_s_max))

        stay = Stay(
            started_s=started_s,
            booked_s=terms.limits.time_s_max,
            reserved_s=latest.reserved_s,
            latest=latest,
        )
        return ParkingVisit(
            parked=parked, memory=memory, stay=stay, is_opened=memory.first is not None
        )
