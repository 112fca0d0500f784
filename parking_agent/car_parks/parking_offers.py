"""What a car park offers: a bay to a car that comes, and further time or the exit to one inside.

A car inside that asks for no time (`needs.time_s` is 0) wants to leave. An offer moves no barrier:
`parking_agent.car_parks.barrier_requests` serves a car that need not pay.

While the ledger's node is offline, a car may leave on a *promise* to pay its debt later. A request
for the place `PAID_LATER` is only about that money: it buys no exit.
"""

from collections.abc import Sequence
from functools import partial

import msgspec

from ledger_core import format_sum
from ledger_core.units import US_PER_S
from parking_agent.barriers import Lanes
from parking_agent.car_parks.bays import Bay
from parking_agent.car_parks.billing import PAY_WITHIN_S, StayBilling, may_leave_now
from parking_agent.car_parks.car_finder import NOTHING_IS_DUE, CarFinder
from parking_agent.car_parks.parking_site import ParkingSite
from parking_agent.car_parks.sales import QuotedDebt
from parking_agent.car_parks.site_barriers import SiteBarriers
from parking_agent.car_parks.stays import NO_BAY, Debt, ParkedCar, promised_debt
from parking_agent.policy import stay_limits
from tangleway.negotiation import (
    PAID_LATER,
    PLACE_LENGTH_MAX,
    VIA,
    Cause,
    Cfp,
    Counter,
    DialogueState,
    Element,
    ElementKind,
    Needs,
    Refusal,
    Service,
    Tariff,
    Terms,
    conceded_tariff,
)
from tangleway.runtime import PRESENT_KEPT_S, PlaceOffers, PlaceTakenError, SeenCar, kept_until_s

WAY_OUT_S = 60
"""Time that is sold to a car that wants to leave: from the offer to the exit. [simulated s]"""

ENTRY_STAYS_SHUT = Refusal("the entry does not open again for this parking session: call the staff")


class ParkingOffers:
    """Makes a car park's offers, and reserves its bays.

    Args:
        account: The car park's account key.
    """

    def __init__(
        self,
        site: ParkingSite,
        *,
        billing: StayBilling,
        barriers: SiteBarriers,
        finder: CarFinder,
        account: bytes,
    ) -> None:
        self._site = site
        self._billing = billing
        self._barriers = barriers
        self._finder = finder
        settings = site.settings
        self._place_offers = PlaceOffers(
            Bay.kind,
            site.clock,
            seller=account,
            kept_s=settings.reservation_s,
            idle_s=settings.pricing.overstay_s,
            outage_s=settings.ledger.outage_s,
        )

    def offer_or_refuse(
        self, memory: DialogueState, call: Cfp, counter: Counter | None
    ) -> Terms | Refusal:
        """Return terms for a free bay, or for a car that is already inside.

        The price depends on the occupancy and the hour.
        """
        if call.service is not Service.PARK:
            return Refusal(f"this car park does not sell {call.service}")
        self._site.access.expire(self._site.car_park.bays.values(), self._site.clock.story_s())

        if call.needs.is_at_entry:
            if self._site.closure:
                return Refusal.of(self._site.closure.reason)
            return ENTRY_STAYS_SHUT
        if call.needs.place == PAID_LATER:
            return self._quote_promise(memory, call, counter)
        car_or_refusal = self._finder.identify_car(memory, call)
        if isinstance(car_or_refusal, ParkedCar):
            return self._quote_inside(car_or_refusal, memory, call, counter=counter)
        if isinstance(car_or_refusal, Refusal):
            return car_or_refusal
        if self._site.closure:
            return Refusal.of(self._site.closure.reason)
        if outage := self._barriers.connections.outage(self._barriers.entry):
            return Refusal(f"the entry is out of service: {outage}", Cause.DEVICE_FAULT)

        bay = self._choose_bay(memory, call.needs.place or "")
        if isinstance(bay, Refusal):
            return bay
        tariff = self._offered_tariff(memory, call, counter, bay=bay.name)
        if isinstance(tariff, Refusal):
            return tariff
        lane = self._lane_for(memory.dialogue)
        place = f"{bay.name}{VIA}{lane}"[:PLACE_LENGTH_MAX] if lane else bay.name
        return self._new_terms(
            memory,
            call.needs,
            place=place,
            tariff=tariff,
            counter=counter,
            is_open_ended=call.is_open_ended,
            present_s=PRESENT_KEPT_S if self._site.access.has_car(bay.name) else 0,
        )

    def terms_when_free(self, memory: DialogueState, call: Cfp, bay: str) -> Terms | None:
        """Return what a buyer would be offered for a bay that is taken now, if anything."""
        public = self._billing.tariff_for(call, self._billing.arrival_time(call.needs.arrival_us))
        tariff = self._site.prices.tariff_for(
            memory.partner, call, public=public, place=bay, places=self._site.car_park.bays.values()
        )
        if isinstance(tariff, Refusal):
            return None
        terms = self._new_terms(memory, call.needs, place=bay, tariff=tariff, counter=None)
        return terms if isinstance(terms, Terms) else None

    def revise_counter(
        self, memory: DialogueState, counter: Counter, frames: Sequence[bytes]
    ) -> Counter | Refusal:
        """Let the site's own function answer a counter-offer, if it has one."""
        return self._site.prices.revise_counter(
            memory, counter, frames, places=self._site.car_park.bays.values()
        )

    def seen_car(self, terms: Terms) -> SeenCar:
        """Return how long a car has been in an offered bay, or whether a car inside has left."""
        if self._site.sales.get(terms.dialogue).quoted is not None:
            is_exit_offline = bool(self._barriers.connections.outage(self._barriers.exit))
            return SeenCar(may_have_left_s=self._may_have_left_s(terms), must_wait=is_exit_offline)
        return SeenCar(plugged_in_s=self._site.access.present_s(terms.bay))

    def _may_have_left_s(self, terms: Terms) -> int | None:
        """Return how long ago the car of an offer may have left; None if it cannot have.

        The driver of a car that has paid to leave is not asked. An offer for a promise returns 0
        unless the car is known to have left, because its payer assumes that it has. [real s]
        """
        parked, _ = self._site.sales.quoted(terms.dialogue)
        left_us = self._site.staff_list.may_have_left_us(parked)
        if left_us is None:
            is_only_assumed_gone = terms.is_paid_later and not parked.has_left
            return 0 if is_only_assumed_gone else None
        if may_leave_now(parked):
            return None
        return max(0, self._site.now_us() - left_us) // US_PER_S

    def stay_of_request(self, memory: DialogueState) -> bytes | None:
        """Return the recorded stay that a request is about; see `BaseSeller`."""
        stay = memory.call.stay if memory.call else None
        quoted = self._site.sales.get(memory.dialogue).quoted
        parked = quoted.parked if quoted else self._site.find_recorded_car(memory.partner, stay)
        if parked is None:
            return None if stay is None else b""
        return parked.stay if self._site.stays.find(parked.stay) is parked else b""

    def _lane_for(self, dialogue: bytes) -> str:
        """Return the entry lane that a car should use, empty if there is only one."""
        entry = self._barriers.entry
        return entry.lane_for(dialogue) if isinstance(entry, Lanes) else ""

    def _new_terms(
        self,
        memory: DialogueState,
        needs: Needs,
        *,
        place: str,
        tariff: Tariff,
        counter: Counter | None,
        present_s: int = 0,
        is_open_ended: bool = False,
        is_way_out: bool = False,
    ) -> Terms | Refusal:
        limits_of = partial(
            stay_limits,
            overstay_s=self._site.settings.pricing.overstay_s,
            is_open_ended=is_open_ended,
            is_way_out=is_way_out,
        )
        return self._place_offers.offer_or_refuse(
            memory,
            needs,
            counter,
            place=place,
            tariff=tariff,
            limits_of=limits_of,
            slice_of=self._site.settings.slice_of,
            present_s=present_s,
        )

    def _quote_inside(
        self, parked: ParkedCar, memory: DialogueState, call: Cfp, *, counter: Counter | None
    ) -> Terms | Refusal:
        """Return terms for a car inside: its debt as a fee, and its further time.

        The prices are those that applied when it entered. Time that is already paid is not charged
        again.
        """
        debt = self._billing.due(parked, call.needs)
        if call.needs.time_s <= 0 and not debt.amount:
            return NOTHING_IS_DUE
        place = PAID_LATER if parked.has_left else (parked.bay or NO_BAY)
        return self._terms_with_debt(parked, debt, memory, call=call, place=place, counter=counter)

    def _quote_promise(
        self, memory: DialogueState, call: Cfp, counter: Counter | None
    ) -> Terms | Refusal:
        """Return terms for what a car has promised, wherever it is now; or why nothing is due yet.

        Kiosks rely on this answer alone: `NOTHING_IS_DUE` makes them return the visitor's money.
        """
        parked = self._site.find_promising_car(memory.partner, call.stay)
        if parked is None or not parked.promised:
            return NOTHING_IS_DUE
        debt = promised_debt(parked, self._site.now_us())
        return self._terms_with_debt(
            parked, debt, memory, call=call, place=PAID_LATER, counter=counter
        )

    def _terms_with_debt(
        self,
        parked: ParkedCar,
        debt: Debt,
        memory: DialogueState,
        *,
        call: Cfp,
        place: str,
        counter: Counter | None,
    ) -> Terms | Refusal:
        """Return terms that contain a debt as their fee, and remember that debt."""
        fee = Element(kind=ElementKind.FLAT, price=debt.amount)
        elements = (fee, *debt.tariff.elements) if debt.amount else debt.tariff.elements
        maximum = None if debt.tariff.maximum is None else debt.tariff.maximum + debt.amount
        tariff = Tariff(elements=elements, maximum=maximum)

        needs = call.needs
        if needs.time_s <= 0:
            needs = msgspec.structs.replace(needs, time_s=WAY_OUT_S)
        terms = self._new_terms(
            memory,
            needs,
            place=place,
            tariff=tariff,
            counter=counter,
            present_s=PAY_WITHIN_S,
            is_open_ended=call.is_open_ended and call.car is not None,
            is_way_out=call.needs.time_s <= 0,
        )
        if isinstance(terms, Refusal):
            if not debt.amount:
                return terms
            return Refusal(
                f"this stay costs {format_sum(debt.amount)}: raise the budget to that or more",
                Cause.MORE_IS_DUE,
            )

        self._site.sales.open(memory.dialogue).quoted = QuotedDebt(parked, debt)
        # The debt exists before the dialogue begins; new time stays within a slice.
        slice_amount = min(terms.limits.amount_max, terms.slice_amount + debt.amount)
        return msgspec.structs.replace(terms, slice_amount=slice_amount)

    def reserve_or_refuse(self, terms: Terms) -> Refusal | None:
        """Reserve the bay of `terms` until the latest arrival, or return a refusal.

        A car that is already inside keeps its bay.
        """
        if self._site.sales.get(terms.dialogue).quoted is not None:
            return self._billing.why_outdated(terms)
        if self._site.closure and not self._site.stays.of_dialogue(terms.dialogue):
            return Refusal.of(self._site.closure.reason)
        bay = self._site.car_park.bays.get(terms.bay)
        if bay is None:
            return Refusal(f"bay {terms.place!r} no longer exists", Cause.NO_SUCH_PLACE)
        if self._site.access.yields(bay):  # The first car that arrives gets it.
            return None
        try:
            bay.reserve(terms.dialogue, until_s=kept_until_s(self._site.clock, terms))
        except PlaceTakenError as error:
            return Refusal.of(error)
        self._site.access.keep_briefly(bay)
        sale = self._site.sales.open(terms.dialogue)
        if sale.reserved_at_s is None:
            sale.reserved_at_s = self._site.clock.story_s()
        return None

    def claim(self, terms: Terms, *, for_s: float) -> None:
        """Prefer other bays in new offers for a limited time, because a buyer may accept this bay.

        Args:
            terms: The terms that were offered, with their bay.
            for_s: How long to prefer other bays. [simulated s]
        """
        self._place_offers.claim(terms.bay, for_s=for_s)

    def _choose_bay(self, memory: DialogueState, name: str) -> Bay | Refusal:
        """Return the bay to offer: the first that is free and not offered to another buyer.

        Args:
            name: The bay that the buyer has named, or empty.
        """
        self._site.assign_bays()
        choices = self._site.access.choose_or_refuse(
            memory.partner, name, self._site.car_park.bays.values()
        )
        if isinstance(choices, Refusal):
            return choices
        # A named bay is the only choice. If its buyer did not come in time, others can have it.
        if name:
            named_bay = choices[0][0]
            if self._site.access.yields(named_bay):
                return named_bay

        unknown = self._site.bay_sensors.unknown  # A car may be there, so these bays come last.
        for group in choices:
            known = [bay for bay in group if bay.name not in unknown]
            bay = self._place_offers.free(memory, known) or self._place_offers.free(memory, group)
            if bay:
                return bay
        return Refusal("all bays are taken", Cause.FULL)

    def _offered_tariff(
        self, memory: DialogueState, call: Cfp, counter: Counter | None, *, bay: str
    ) -> Tariff | Refusal:
        if counter is not None and memory.terms is not None:
            floor_percent = self._site.settings.pricing.floor_percent
            return conceded_tariff(memory.terms.tariff, counter.tariff, floor_percent=floor_percent)
        begins = self._billing.arrival_time(call.needs.arrival_us)
        if self._site.settings.pricing.rates:
            self._site.sales.note_rates_from(memory.dialogue, round(begins.timestamp() * US_PER_S))
        public = self._billing.tariff_for(call, begins)
        tariff = self._site.prices.tariff_for(
            memory.partner, call, public=public, place=bay, places=self._site.car_park.bays.values()
        )
        if call.is_open_ended and not isinstance(tariff, Refusal):
            return self._billing.open_ended(tariff)
        return tariff
