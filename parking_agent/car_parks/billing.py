"""What a stay costs: its tariff, its debt, and what its agreements have paid.

A car's *debt* is the cost of the time that it has not paid yet. It is added to the next offer as a
fee.
"""

import math

import msgspec
from msgspec.structs import replace

from ledger_core.units import US_PER_S
from parking_agent.car_parks.bays import ParkingVisit
from parking_agent.car_parks.parking_site import ParkingSite
from parking_agent.car_parks.stays import (
    NAMES_MAX,
    Debt,
    LostTicket,
    ParkedCar,
    UsualPrices,
    debt_of,
    record_paid_time,
)
from parking_agent.policy import (
    LATE_S,
    STAY_MAX_S,
    WEEK_S,
    WEEKS_MAX,
    ParkingPricing,
    long_stay_tariff,
    open_ended_tariff,
    parking_tariff,
)
from tangleway.negotiation import (
    ENDS,
    Cause,
    Cfp,
    DialogueState,
    Needs,
    Refusal,
    State,
    Tariff,
    Terms,
    Usage,
)
from tangleway.runtime import clock_us, place_time

PAY_WITHIN_S = 120
"""How long a car inside may take to accept an offer and start to pay: enough for a slow node or a
person with a phone. This time is free unless the car stays longer. [real s]"""


class StayBilling:
    """Computes the debts of a car park's stays, and records their payments."""

    def __init__(self, site: ParkingSite) -> None:
        self._site = site

    def owed(self, parked: ParkedCar) -> int:
        """Return a car's debt beyond what it has paid or signed vouchers for. [base units]"""
        return self.debt(parked).amount if self._site.has_no_agreement(parked) else 0

    def due(self, parked: ParkedCar, needs: Needs) -> Debt:
        """Return what a car inside must pay first, to leave or to stay."""
        debt = self.debt(parked, more_s=needs.time_s)
        wants_out = needs.time_s <= 0

        # The time since the payment is only due if the car stays. It is put off only once: each
        # agreement can end with a new pass, so a chain of short ones would never pay it. A promise
        # has put it off, too.
        was_put_off = parked.promised > 0 or parked.unbilled_us > PAY_WITHIN_S * US_PER_S
        if may_leave_now(parked) and wants_out and parked.promised:
            # A buyer would drop its promise if nothing were due. The wait at the exit is free.
            until_us = max(parked.paid_until_us, parked.out_since_us)
            debt = msgspec.structs.replace(debt, amount=parked.promised, paid_until_us=until_us)
        elif may_leave_now(parked) and (wants_out or not was_put_off):
            debt = msgspec.structs.replace(debt, amount=0, paid_until_us=parked.paid_until_us)
        return debt

    def debt(self, parked: ParkedCar, *, more_s: int = 0, at_us: int | None = None) -> Debt:
        """Return a car's debt, and the price of its further time.

        Args:
            more_s: How much longer it wants to stay. [simulated s]
            at_us: The time of the debt; None for now. [µs since 1970]
        """
        at_us = self._site.now_us() if at_us is None else at_us
        speed = self._site.clock.speed
        stays_s = (at_us - parked.since_us) / US_PER_S * speed + more_s
        return debt_of(parked, at_us, speed=speed, usual=self._usual_prices(parked, stays_s))

    def _usual_prices(self, parked: ParkedCar, stays_s: float) -> UsualPrices | None:
        """Return the list prices for the time beyond `parked.priced_s`; None if not needed."""
        pricing = self._site.settings.pricing
        if not pricing.rates or stays_s <= parked.priced_s:
            return None
        at_us = clock_us(self._site.settings.clock, now_us=parked.since_us)
        begins = place_time(
            pricing.time_zone,
            first_hour=pricing.first_hour,
            first_day=pricing.first_day,
            at_s=self._site.steady_time.story_s(parked.since_us),
            at_us=at_us,
        )
        weeks = min(WEEKS_MAX, math.ceil((stays_s + LATE_S) / WEEK_S))
        tariff, until_s = long_stay_tariff(pricing, begins=begins, weeks=weeks)
        tariff = self.open_ended(tariff) if parked.is_open_ended else tariff
        return UsualPrices(tariff=tariff, from_s=parked.priced_s, until_s=until_s)

    def debt_until(self, parked: ParkedCar, left_us: int) -> Debt:
        """Return what a car owes if it has left at some time. [µs since 1970]"""
        return self.debt(replace(parked, is_out=False), at_us=left_us)

    def settle_until(self, parked: ParkedCar, left_us: int) -> None:
        """Record that a car's time is paid until it has left. [µs since 1970]"""
        debt = self.debt_until(parked, left_us)
        parked.paid, parked.paid_until_us = parked.paid + debt.amount, debt.paid_until_us

    def why_outdated(self, terms: Terms) -> Refusal | None:
        """Return why an offer for a stay can no longer be accepted; None if it can.

        Its fee is the debt of one moment. So a stay has one bill at a time, and a payment or the
        car's exit ends all earlier offers.
        """
        parked, debt = self._site.sales.quoted(terms.dialogue)
        if self._site.sales.is_being_paid(parked):
            return Refusal("this parking session has another agreement")
        if terms.is_paid_later:
            is_due = not parked.is_leaving and parked.promised >= terms.tariff.cost(Usage())
        else:
            is_due = not parked.has_left and parked.paid == debt.paid
        return (
            None
            if is_due
            else Refusal(
                "this parking session has changed since the offer: ask again", Cause.ASK_AGAIN
            )
        )

    def close_paid_agreements(self, parked: ParkedCar) -> bool:
        """Close the agreements that a car has paid for; return whether it can make a new one.

        Signed vouchers count as paid if the ledger is slow, so a car can leave although the node is
        offline. They do not count earlier: the ledger may be about to refuse them.
        """
        for dialogue, visit in self._site.sales.visits_of(parked).items():
            memory = visit.memory
            if memory is None or memory.terms is None or memory.state is not State.CLOSING:
                return False
            if memory.vouched_amount and not visit.is_ledger_slow:
                return False
            self.record_paid_time(visit, memory.terms, memory.state)
            self._site.start_task(self._site.save_all([parked]))
            self._site.sales.open(dialogue).visit = None
        return True

    def record_paid_time(self, visit: ParkingVisit, terms: Terms, state: State) -> None:
        """Record the paid time of a stay after one of its dialogues has ended.

        If the stay goes on, it owes for the pauses of that bill: a buyer can cause them at will.
        """
        memory = visit.memory
        if memory is None:
            return
        visit.parked.credited = (*visit.parked.credited, terms.dialogue)[-NAMES_MAX:]
        visit.parked.billed_in = b""
        amount = memory.paid if state in ENDS else memory.vouched_amount
        if amount or (memory.bill.usage.stay_s and not memory.bill.total):  # Paid, or free.
            self._record_time_in_accounts(visit.parked, memory)
        if visit.is_late_payment:
            self._record_late_payment(visit.parked, amount)
            return

        from_us = visit.parked.counts_from_us
        elapsed_s = self._site.clock.story_s() - self._site.steady_time.story_s(from_us)
        record_paid_time(
            visit.parked,
            terms,
            amount=amount,
            from_us=from_us,
            elapsed_s=elapsed_s,
            speed=self._site.clock.speed,
        )

    def _record_time_in_accounts(self, parked: ParkedCar, sale: DialogueState) -> None:
        from_us, time_s = parked.counts_from_us - parked.excused_us, sale.bill.usage.stay_s
        if sale.parked is not None:
            from_us = parked.unrecorded_from_us(self._site.now_us())
            time_s += sale.parked.unbilled_s
        parked.recorded_until_us = from_us + self._site.real_us(time_s)

    def _record_late_payment(self, parked: ParkedCar, amount: int) -> None:
        """Record the payment of a promise. If the car is inside after all, it owes the rest."""
        parked.promised = max(0, parked.promised - amount)
        if parked.said_left_us is None:
            parked.paid += amount
            if amount and not parked.promised:
                parked.paid_until_us += parked.promised_us
        elif not parked.promised:
            self.settle_until(parked, parked.said_left_us)

    def ticket_for_unknown_car(self, memory: DialogueState, *, number: bytes) -> ParkedCar:
        """Return a lost ticket at the list price. No car is older than the car park's records."""
        now_us = self._site.now_us()
        since_us = max(
            self._site.stays.began_us, now_us - self._site.real_us(self._site.settings.owed_s_max)
        )
        since_us = min(now_us, since_us)
        empty = msgspec.structs.replace(self._site.settings.pricing, occupancy_percent=0)
        return ParkedCar(
            stay=number,
            car=memory.partner,
            ticket=LostTicket(),
            bay="",
            tariff=self.list_tariff(since_us=since_us, pricing=empty),
            priced_s=STAY_MAX_S,
            since_us=since_us,
            paid_until_us=since_us,
            booked_until_us=now_us,
            is_in=True,
        )

    def open_ended(self, tariff: Tariff) -> Tariff:
        return open_ended_tariff(tariff, longest_s=self._site.settings.pricing.longest_s)

    def tariff_for(self, call: Cfp, *, arrival_us: int) -> Tariff:
        """Return the public tariff for a new stay, with its price of overstay."""
        pricing, stay_s = self._site.settings.pricing, call.needs.time_s
        if call.is_open_ended and pricing.longest_s:
            stay_s = pricing.longest_s
        elif call.is_open_ended:
            pricing = replace(pricing, grace_s=0)  # It follows the booked time, which has no end.
        return self.list_tariff(arrival_us=arrival_us, stay_s=stay_s or None, pricing=pricing)

    def list_tariff(
        self,
        *,
        arrival_us: int = 0,
        since_us: int | None = None,
        stay_s: int | None = None,
        pricing: ParkingPricing | None = None,
    ) -> Tariff:
        """Return the tariff for a car.

        Args:
            arrival_us: When the car will arrive; 0 means now. [µs since 1970]
            since_us: When a car that is inside has arrived; None for a car that is not. [µs since
                1970]
            stay_s: The time to book; None if unknown. [simulated s]
            pricing: The prices, if they are not those of the settings.
        """
        now_us = self._site.clock.now_us() if since_us is None else since_us
        at_s = (
            self._site.clock.story_s()
            if since_us is None
            else self._site.steady_time.story_s(since_us)
        )
        return parking_tariff(
            pricing or self._site.settings.pricing,
            occupancy=self._site.car_park.occupancy,
            at_s=at_s + max(0, arrival_us - now_us) / US_PER_S * self._site.clock.speed,
            arrival_us=clock_us(self._site.settings.clock, now_us=now_us, arrival_us=arrival_us),
            stay_s=stay_s,
        )


def may_leave_now(parked: ParkedCar) -> bool:
    """Return whether a car inside has paid to leave, or waits for an exit that does not open."""
    return parked.waits_at_exit or (parked.is_leaving and not parked.promised)
