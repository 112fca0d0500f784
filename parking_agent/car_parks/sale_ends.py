"""The end of a parking sale: its payment is recorded, and the car may leave or stays inside."""

from parking_agent.barriers import simulate_departure
from parking_agent.car_parks.billing import StayBilling
from parking_agent.car_parks.departures import Departures
from parking_agent.car_parks.parking_site import ParkingSite
from parking_agent.car_parks.site_barriers import SiteBarriers
from parking_agent.car_parks.stays import LEAVES_FREELY, ParkedCar, may_leave
from tangleway.negotiation import DialogueEnd, DialogueState, Terms, Usage
from tangleway.runtime import PlaceState


class SaleEnds:
    """Ends a car park's sales, and gives passes to the cars that have paid."""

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
        self.unpaid = 0
        """How many cars have asked to leave without having paid."""

    async def let_go(self, memory: DialogueState) -> None:
        """While the ledger is offline, open the exit for a car that has signed for its whole bill.

        Raises:
            DriverError: The exit is faulty; the agent keeps trying to open it.
        """
        visit = self._site.sales.get(memory.dialogue).visit
        if visit is None:
            return
        visit.is_ledger_slow = True
        if visit.parked.has_left or visit.is_late_payment:
            return
        if memory.wants_out and memory.is_vouched_for:
            self._site.log.info(
                "the node has not confirmed a signed payment yet; the exit opens all the same"
            )
            await self._let_out(visit.parked, memory.dialogue)

    async def free(self, terms: Terms, end: DialogueEnd | None) -> None:
        """Let the car out if it wants to leave and has paid.

        It is also let out if the car park itself prevented the payment. A bay is free when its car
        has left. A car that never entered only had a reservation.

        Raises:
            DriverError: The exit is faulty; it is tried again.
        """
        sale = self._site.sales.close(terms.dialogue)
        if (visit := sale.visit) is None:
            await self._cancel_reservation(terms)
            return
        self._billing.record_paid_time(visit, terms, end)
        if visit.is_late_payment:
            await self._site.save(visit.parked)
        else:
            await self._let_out_or_keep(visit.parked, terms, memory=sale.memory, end=end)

    async def _let_out_or_keep(
        self,
        parked: ParkedCar,
        terms: Terms,
        *,
        memory: DialogueState | None,
        end: DialogueEnd | None,
    ) -> None:
        """Decide whether a car may leave, now that one of its dialogues has ended."""
        stays_inside = end is None or not _is_leaving(memory)
        has_paid = not _owes(memory, end) and may_leave(
            end,
            lost_registers=False,
            opens_on_fault=bool(self._barriers.exit_settings.opens_on_fault),
        )
        if parked.has_left:  # It was quicker than the ledger, or staff have let it out.
            await self._site.save(parked)
        elif has_paid and not stays_inside:
            parked.promised = 0
            await self._let_out(parked, terms.dialogue)
        elif parked.is_void:
            await self._site.stays.forget(parked)
        elif stays_inside:
            self._departures.way_out.revoke_exit(parked)
            await self._site.save(parked)
            if not (parked.is_open_ended or parked.is_out):
                self._site.log.warning("a car is inside without an agreement", bay=parked.bay)
        else:
            self.unpaid += 1
            self._departures.way_out.revoke_exit(parked)
            await self._site.save(parked)
            self._site.log.warning("a car cannot leave: it has not paid", bay=parked.bay)

    async def _cancel_reservation(self, terms: Terms) -> None:
        if (parked := self._site.stays.of_dialogue(terms.dialogue)) is not None:
            if not parked.is_void or self._site.sales.has_bill(parked):
                return
            await self._site.stays.forget(parked)
        if (bay := self._site.car_park.bay_of(terms.dialogue)) is None:
            return
        if bay.state is PlaceState.OCCUPIED:
            simulate_departure(self._barriers.entry, terms.entry)  # It came, but was not let in.
        bay.release(terms.dialogue)

    async def _let_out(self, parked: ParkedCar, dialogue: bytes) -> None:
        """Give a car the pass that a dialogue has paid for, unless it has got that pass before."""
        await self._site.save(parked)  # Its payment must not wait for a slow exit.
        if parked.pass_paid_in == dialogue:
            return
        parked.pass_paid_in = dialogue
        self._departures.resume_if_presumed_gone(parked)
        if parked.pays_for is None:
            self._site.log_problem(
                self._site.inside.check_exit(parked.car, parked.stay), parked.stay
            )
        await self._departures.way_out.let_out(parked)


def _is_leaving(memory: DialogueState | None) -> bool:
    """Return whether a car wants to leave.

    This is assumed if its dialogue has broken off before the final bill, and the car has not said
    whether it stays.
    """
    if memory is None or memory.wants_out:
        return True
    return memory.leaves is None and not memory.final


def _owes(memory: DialogueState | None, end: DialogueEnd | None) -> bool:
    """Return whether a car owes money after a dialogue, because less than the bill was paid.

    If the car park has not collected reserved money in time, this is its own fault, see
    `may_leave`.
    """
    if memory is None or end not in LEAVES_FREELY:
        return False
    # A hold is also released if the dialogue breaks off before its first bill.
    fee = 0
    if memory.terms and end is DialogueEnd.RELEASED:
        fee = memory.terms.tariff.cost(Usage())
    return memory.paid < max(memory.bill.total, fee)
