"""What a stay costs: its tariff, its debt, and what its agreements have paid.

A car's *debt* is the cost of the time that it has not paid yet. It is added to the next offer as a
fee. A car that has paid, but does not leave within a grace period, owes for the further time. That
debt grows until the car passes the exit, somebody reports that it has left, or the car park
concludes that it has (`departures`).
"""

import datetime as dt

import msgspec
from msgspec.structs import replace

from ledger_core.units import US_PER_S
from parking_agent.car_parks.bays import ParkingVisit
from parking_agent.car_parks.parking_site import ParkingSite
from parking_agent.car_parks.stay_prices import FIXED_TICKET_S, fixed_ticket_tariff, stay_debt
from parking_agent.car_parks.stays import (
    NAMES_MAX,
    Debt,
    LostTicket,
    ParkedCar,
    record_paid_time,
)
from parking_agent.policy import (
    STAY_MAX_S,
    entry_tariff,
    hour_price,
    local_time,
    open_ended_tariff,
    tariff_from,
)
from tangleway.negotiation import (
    Cause,
    Cfp,
    DialogueEnd,
    DialogueState,
    Needs,
    Refusal,
    Tariff,
    Terms,
    Usage,
)
from tangleway.runtime import clock_us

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
            until_us = min(debt.paid_until_us, parked.paid_until_us)
            debt = msgspec.structs.replace(debt, amount=0, paid_until_us=until_us)
        return debt

    def debt(self, parked: ParkedCar, *, more_s: int = 0, at_us: int | None = None) -> Debt:
        """Return a car's debt, and the price of its further time.

        Args:
            more_s: How much longer it wants to stay. [simulated s]
            at_us: The time of the debt; None for now. [µs since 1970]
        """
        return stay_debt(
            self._site.settings.pricing,
            parked,
            at_us=self._site.now_us() if at_us is None else at_us,
            entered=self._entry_time(parked.since_us),
            speed=self._site.clock.speed,
            more_s=more_s,
        )

    def debt_until(self, parked: ParkedCar, left_us: int) -> Debt:
        """Return what a car owes if it has left at some time. [µs since 1970]"""
        return self.debt(replace(parked, is_out=False), at_us=left_us)

    def settle_until(self, parked: ParkedCar, left_us: int) -> None:
        """Record that a car's time is paid until it has left. [µs since 1970]"""
        debt = self.debt_until(parked, left_us)
        parked.paid += debt.amount
        parked.paid_until_us = debt.paid_until_us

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
        if is_due:
            return None
        return Refusal(
            "this parking session has changed since the offer: ask again", Cause.ASK_AGAIN
        )

    def close_paid_agreements(self, parked: ParkedCar) -> bool:
        """Close the agreements that a car has paid for; return whether it can make a new one.

        Signed vouchers count as paid if the ledger is slow, so a car can leave although the node is
        offline. They do not count earlier: the ledger may be about to refuse them.
        """
        for dialogue, visit in self._site.sales.visits_of(parked).items():
            memory = visit.memory
            if memory is None or memory.terms is None or not memory.awaits_ledger:
                return False
            if memory.vouched_amount and not visit.is_ledger_slow:
                return False
            self.record_paid_time(visit, memory.terms, memory.end)
            self._site.start_task(self._site.save_all([parked]))
            self._site.sales.open(dialogue).visit = None
        return True

    def record_paid_time(self, visit: ParkingVisit, terms: Terms, end: DialogueEnd | None) -> None:
        """Record the paid time of a stay after one of its dialogues has ended.

        If the stay goes on, it owes for the pauses of that bill: a buyer can cause them at will.
        """
        memory = visit.memory
        if memory is None:
            return
        credited = (*visit.parked.credited, terms.dialogue)
        visit.parked.credited = credited[-NAMES_MAX:]
        visit.parked.billed_in = b""
        amount = memory.vouched_amount if end is None else memory.paid
        was_free = memory.bill.usage.stay_s and not memory.bill.total
        if amount or was_free:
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
        from_us = parked.counts_from_us - parked.excused_us
        time_s = sale.bill.usage.stay_s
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
        """Return a lost ticket at the list price.

        Without a fixed price, it bills the longest possible stay: since the car park's records
        began, but at most `owed_s_max`. After a restore, the car may have entered since the backup,
        so it pays at most for the time since that restore. No more cars than there are bays can
        have been inside then; once so many have left on such tickets, the usual price applies.
        """
        price = self._site.settings.pricing.lost_ticket_price
        began_us = self._site.stays.began_us
        usual = self._ticket(memory, number=number, price=price, began_us=began_us)
        if (restored_us := self._site.lacks_cars_since_us) is None:
            return usual
        if self._site.staff_list.discounts_since(restored_us) >= len(self._site.car_park.bays):
            return usual
        cheaper = self._ticket(memory, number=number, price=None, began_us=restored_us)
        cheaper.restore_discount = self.debt(usual).amount - self.debt(cheaper).amount
        return cheaper if cheaper.restore_discount >= 0 else usual

    def _ticket(
        self, memory: DialogueState, *, number: bytes, price: int | None, began_us: int
    ) -> ParkedCar:
        settings = self._site.settings
        now_us = self._site.now_us()
        if price is None:
            earliest_us = now_us - self._site.real_us(settings.owed_s_max)
            since_us = min(now_us, max(began_us, earliest_us))
            booked_until_us = now_us
            tariff = tariff_from(settings.pricing, self._entry_time(since_us), occupancy=0)
        else:
            since_us = now_us
            booked_until_us = now_us + self._site.real_us(FIXED_TICKET_S)
            tariff = fixed_ticket_tariff(settings.pricing, self._entry_time(now_us), price=price)

        return ParkedCar(
            stay=number,
            car=memory.partner,
            ticket=LostTicket(),
            bay="",
            tariff=tariff,
            priced_s=STAY_MAX_S,
            since_us=since_us,
            paid_until_us=since_us,
            booked_until_us=booked_until_us,
            is_in=True,
        )

    def open_ended(self, tariff: Tariff) -> Tariff:
        return open_ended_tariff(tariff, longest_s=self._site.settings.pricing.longest_s)

    def tariff_for(self, call: Cfp, begins: dt.datetime) -> Tariff:
        """Return the public tariff for a new stay from a local time, with its price of overstay."""
        return entry_tariff(
            self._site.settings.pricing,
            begins,
            occupancy=self._site.car_park.occupancy,
            stay_s=call.needs.time_s,
            is_open_ended=call.is_open_ended,
        )

    def list_tariff(self, since_us: int) -> Tariff:
        """Return the tariff for a car that has entered without an agreement. [µs since 1970]"""
        occupancy = self._site.car_park.occupancy
        pricing = self._site.settings.pricing
        return tariff_from(pricing, self._entry_time(since_us), occupancy=occupancy)

    def present_price(self) -> int:
        """Return what an hour costs a car that enters the empty car park now. [base units]"""
        return hour_price(self._site.settings.pricing, self.arrival_time(0))

    def arrival_time(self, arrival_us: int) -> dt.datetime:
        """Return the local time at which a car will arrive; 0 means now. [µs since 1970]"""
        clock = self._site.clock
        now_us = clock.now_us()
        return local_time(
            self._site.settings.pricing,
            at_s=clock.story_s() + max(0, arrival_us - now_us) / US_PER_S * clock.speed,
            at_us=clock_us(self._site.settings.clock, now_us=now_us, arrival_us=arrival_us),
        )

    def _entry_time(self, since_us: int) -> dt.datetime:
        """Return the local time at which a car has entered. [µs since 1970]"""
        return local_time(
            self._site.settings.pricing,
            at_s=self._site.steady_time.story_s(since_us),
            at_us=clock_us(self._site.settings.clock, now_us=since_us),
        )


def may_leave_now(parked: ParkedCar) -> bool:
    """Return whether a car inside has paid to leave, or waits for an exit that does not open."""
    return parked.waits_at_exit or (parked.is_leaving and not parked.promised)
