"""A toll gate's decisions during a sale: prices, crossings, and opening the gate.

In free flow, a car is detected, then either let through because its payment is certain, or refused
and recorded. Calling a method twice for one dialogue gives the same answer and changes nothing.

The seller calls `TollGateSeller`: `offer_or_refuse`, `arrived`, `deliver` (which opens) and `free`.
`TollGate` only records the crossings, and `TrustBook` the trusted payments. At a real barrier, a
paid toll is a pass in its `TollLane`, and `serve_at_barrier` passes on its holder's taps. It also
serves a toll of 0, for which there are no terms: such crossings are only counted.
"""

import asyncio
import contextlib
import dataclasses
from collections import OrderedDict
from collections.abc import Callable, Mapping
from enum import StrEnum
from functools import partial

import msgspec

from ledger_core import InputError, TanglewayError
from ledger_core.units import US_PER_DAY, US_PER_MS, US_PER_S
from parking_agent.barrier_connections import BarrierConnections
from parking_agent.barriers import (
    let_through,
    new_gate,
    simulate_arrival,
    simulate_departure,
    vehicle_seen,
)
from parking_agent.cameras import Cameras
from parking_agent.closures import Closure
from parking_agent.drivers import GateDriver, lane_of
from parking_agent.drivers.contract import reports_open
from parking_agent.errors import SiteClosedError, UnknownCrossingError
from parking_agent.first_car import FirstCarCheck
from parking_agent.gate_view import PassView
from parking_agent.gates.free_crossings import add_free_crossing, free_crossings
from parking_agent.gates.node_watch import NodeWatch
from parking_agent.gates.toll_lane import TollLane
from parking_agent.gates.toll_passes import TollPass
from parking_agent.gates.trust_book import TrustBook
from parking_agent.held_open import HeldOpen
from parking_agent.operator_commands import Verb, check_barrier
from parking_agent.passes.barrier import PassBarrier
from parking_agent.policy import TollPricing, toll_limits, toll_tariff
from parking_agent.settings import FREE_FLOW, TollSettings
from parking_agent.stuck_cars import StuckCars
from tangleway.alerts.faults import Faults
from tangleway.basics.python_versions import shielded
from tangleway.negotiation import (
    CarDetails,
    Cause,
    Cfp,
    Counter,
    DialogueEnd,
    DialogueState,
    Element,
    ElementKind,
    Needs,
    Opening,
    Phase,
    Reading,
    Refusal,
    Service,
    StopReason,
    Tariff,
    Terms,
    Usage,
)
from tangleway.pricing import BuyerPrices
from tangleway.runtime import (
    Deadlines,
    DevicePorts,
    SqlJournal,
    check_arrival,
    clock_us,
    end_tasks,
    terms_for,
)
from tangleway.runtime.seller_changes import SellerChange
from tangleway.runtime.sessions.seller.toll_booth import TollSeller

CROSSINGS_KEPT = 10_000
"""Maximum number of crossings that are kept in memory. A busy lane has as many in a day. Older ones
are in the journal."""


class Outcome(StrEnum):
    """The result for a car at the gate."""

    SEEN = "seen"
    """The car is at the gate; nothing is decided."""
    PASSED = "passed"
    """The payment is certain, and the gate was opened, or opens in turn."""
    REFUSED = "refused"
    """The car could not pay, and was not let through."""


class TollCrossing(msgspec.Struct, frozen=True, kw_only=True):
    """One car at the gate, from its detection to the gate's decision.

    ISO 12855 calls these steps declaration, claim, and paid or unpaid.
    """

    dialogue: bytes
    """The dialogue in which the car pays."""
    vehicle_class: str
    """The declared class."""
    seen_at_us: int
    """When the car was detected. [µs since the Unix epoch]"""
    outcome: Outcome = Outcome.SEEN
    """The result of the crossing."""
    amount: int = 0
    """The amount paid. [base units]"""
    decided_at_us: int = 0
    """When the vehicle was let through or refused; 0 if neither. [µs since the Unix epoch]"""
    reason: str = ""
    """The reason why the vehicle was refused."""

    @property
    def wait_ms(self) -> float:
        """Time from detection to decision; 0 if not decided. [ms]"""
        return max(0, self.decided_at_us - self.seen_at_us) / US_PER_MS


class TollGate:
    """The latest crossings of cars through one gate, at most `CROSSINGS_KEPT`."""

    def __init__(self) -> None:
        self._crossings: OrderedDict[bytes, TollCrossing] = OrderedDict()

    @property
    def passages(self) -> tuple[TollCrossing, ...]:
        """All remembered crossings, the oldest first."""
        return tuple(self._crossings.values())

    def passage(self, dialogue: bytes) -> TollCrossing | None:
        """Return the crossing of a dialogue, or None."""
        return self._crossings.get(dialogue)

    def saw(self, dialogue: bytes, *, vehicle_class: str, at_us: int) -> TollCrossing:
        """Record that a car is at the gate. If this is called again, the first time stays recorded.

        Args:
            dialogue: The dialogue in which the car pays.
            vehicle_class: The class that the car has declared.
            at_us: The current time. [µs since the Unix epoch]
        """
        if crossing := self._crossings.get(dialogue):
            return crossing
        crossing = TollCrossing(dialogue=dialogue, vehicle_class=vehicle_class, seen_at_us=at_us)
        self._crossings[dialogue] = crossing
        if len(self._crossings) > CROSSINGS_KEPT:
            self._crossings.popitem(last=False)
        return crossing

    def let_through(self, dialogue: bytes, *, amount: int, at_us: int) -> TollCrossing:
        """Record that a car's payment is certain, and that the gate was opened for it.

        Raises:
            UnknownCrossingError: The car was not detected, or was refused.
        """
        assert amount > 0
        return self._decide(dialogue, Outcome.PASSED, amount=amount, at_us=at_us)

    def refuse(self, dialogue: bytes, *, reason: str, at_us: int) -> TollCrossing:
        """Record that a car could not pay at the gate.

        Raises:
            UnknownCrossingError: The car was not detected, or has already passed.
        """
        return self._decide(dialogue, Outcome.REFUSED, reason=reason, at_us=at_us)

    def _decide(
        self, dialogue: bytes, outcome: Outcome, *, at_us: int, amount: int = 0, reason: str = ""
    ) -> TollCrossing:
        crossing = self._crossings.get(dialogue)
        if crossing is None:
            raise UnknownCrossingError("no car has arrived for this negotiation yet")
        if crossing.outcome is outcome:
            return crossing
        if crossing.outcome is not Outcome.SEEN:
            raise UnknownCrossingError(f"this car was already {crossing.outcome}")
        decided = msgspec.structs.replace(
            crossing, outcome=outcome, amount=amount, decided_at_us=at_us, reason=reason
        )
        self._crossings[dialogue] = decided
        return decided


BARRIER = "gate"
"""The operator's name for the only barrier."""

KEPT_S = 900.0
"""How late a car may arrive and still pay the price of its announced time: traffic may delay it,
but nobody should pass at 8:00 for the price of 7:00. [simulated s]"""


AHEAD_S_MAX = 43_200.0
"""How long before its arrival a car may ask for a price: longer than the drive to any gate.
[simulated s]"""


class TollGateSeller(TollSeller):
    """The seller backend of a toll gate: makes its offers and controls its barrier.

    Args:
        ports: The clock, log and journal for drivers.
        account: The gate's account key.
        service: The service, which is paid at once, before the gate opens.
    """

    def __init__(
        self,
        settings: TollSettings,
        ports: DevicePorts,
        *,
        account: bytes,
        service: Service = Service.TOLL,
    ) -> None:
        self.service = service
        self.gate = TollGate()
        self.book = TrustBook(settings.offline)
        self.sells_offline = settings.offline.max_total > 0
        self.node: NodeWatch | None = None
        self.is_node_offline: Callable[[], bool] = lambda: False
        self._written_settings = settings
        self._settings = settings
        self._ports = ports
        self._clock = ports.clock
        self._account = account
        self._prices = BuyerPrices.of_site(settings, ports)
        self._history = self._prices.history
        self._driver = new_gate(settings.gate, ports, name=settings.name)
        self._connections = BarrierConnections(ports)
        self._opening: asyncio.Task[None] | None = None  # Opens the connection, not the barrier.
        # No plate is saved here, so their key need not be secret.
        keyed = dataclasses.replace(ports, secret=account)
        now_us = ports.clock.now_us
        self._cameras = Cameras(
            {BARRIER: settings.gate}, self.gates, keyed, seller=settings.name, now_us=now_us
        )
        self._first_car = FirstCarCheck(
            self._driver, self._cameras, clock=ports.clock, now_us=now_us
        )
        self._stuck_cars = StuckCars(ports.clock)
        self._barrier = PassBarrier[TollPass](
            now_us=now_us,
            detects_vehicle=lambda _: vehicle_seen(self._driver),
            reports_open=lambda: reports_open(self._driver),
            open_lane=lambda _: self._open_for_paid_car(),
            cameras=self._cameras,
            pulse_us=round(settings.gate.pulse_s / ports.clock.speed * US_PER_S),
        )
        lane = TollLane(self._barrier, ports, is_closed=lambda: self.closure is not None)
        self.lane = None if lane_of(self._driver) else lane
        """The passes; None at a simulated barrier, which each car passes as it pays."""
        self._paying_cars: dict[bytes, CarDetails] = {}
        """What each payer has said about its car, by dialogue."""
        self._reopening: asyncio.Task[None] | None = None
        self._by_hand = 0  # The number of cars that an operator has let through.
        self.closure: Closure | None = None
        """Why nobody can pass; None if everybody can."""
        self.held: HeldOpen | None = None
        """The barrier, if an operator holds it open."""

    async def open(self) -> None:
        """Connect to the gate. If a connection attempt is already running, wait for it."""
        if self._opening is None:
            self._opening = asyncio.create_task(self._connect())
        await shielded(self._opening)

    async def _connect(self) -> None:
        await self._connections.open(self._driver)
        await self._cameras.open()

    async def close(self) -> None:
        """Disconnect from the gate."""
        await end_tasks(*filter(None, (self._opening, self._reopening)))
        if self.lane:
            await self.lane.close()
        await self._stuck_cars.close()
        await self._cameras.close()
        await self._connections.close()
        with contextlib.suppress(OSError, TanglewayError):
            await self._driver.close()

    async def apply_change(self, change: SellerChange) -> None:
        """Ask a new toll in all new offers."""
        if change.price is not None:
            self._settings = self._written_settings.with_price(change.price)

    def present_conditions(self) -> tuple[int | None, None]:
        """Return what a car's crossing costs now, and no limit."""
        needs = Needs(vehicle_class=self._settings.pricing.usual_class)
        tariff = self._toll_tariff(needs, arrival_us=0)
        return None if tariff is None else tariff.cost(Usage()), None

    def price_details(self) -> dict[str, object]:
        """Return the tolls for the advert: each class's, and in a scenario perhaps all of them."""
        settings = self._settings
        pricing = settings.pricing
        details: dict[str, object] = {"classes": dict(pricing.classes)}
        depends_on_buyer = pricing.hook or pricing.groups or settings.offline.max_total
        may_break = settings.gate != FREE_FLOW  # Then a car learns that by asking.
        if settings.clock.epoch_us and not (depends_on_buyer or may_break):
            details |= pricing.table.advert_details
        return details

    def advert_details(self) -> dict[str, object]:
        """Return what the advert says beyond the gate's settings."""
        return self.price_details()

    def is_new_customer(self, buyer: bytes, call: Cfp) -> bool:
        """Return False: cars keep off a closed road, and those already on it must still pay."""
        return False

    @property
    def status(self) -> dict[str, object]:
        """Return the telemetry, ready for JSON."""
        outcomes = [str(crossing.outcome) for crossing in self.gate.passages]
        counts: dict[str, object] = {each: outcomes.count(each) for each in sorted(set(outcomes))}
        if self._by_hand:
            counts["by_hand"] = self._by_hand
        if self._connections.outage(self._driver):
            counts["gate"] = "faulted"
        if self.faults:
            counts["faults"] = self.faults
        return counts

    @property
    def faults(self) -> Faults:
        """Problems that need attention."""
        trouble = self._connections.trouble(self._driver) or self._stuck_cars.faults.get(BARRIER)
        faults = Faults()
        faults.add(BARRIER, trouble, self._barrier.fault, self._cameras.faults.get(BARRIER))
        faults.add("site", self.closure.alert if self.closure else None)
        return Faults(faults, self._prices.problems, self.held.faults if self.held else {})

    @property
    def gates(self) -> Mapping[str, GateDriver]:
        """The barrier by its name, for the operator."""
        return {BARRIER: self._driver}

    @property
    def inside(self) -> tuple[dict[str, object], ...]:
        """Return an empty list of cars, because a toll gate has no cars inside."""
        return ()

    async def staff_facts(self) -> dict[str, object]:
        """Return the fields of a `GateView` that only a toll gate has."""
        prices = {}
        for name in self._settings.pricing.classes:
            if tariff := self._toll_tariff(Needs(vehicle_class=name), arrival_us=0):
                prices[name] = tariff.cost(Usage())
        facts: dict[str, object] = {"prices": prices}
        if self.lane and self.lane.passes:
            facts["passes"] = [msgspec.to_builtins(_view_of(each)) for each in self.lane.passes]
        if isinstance(journal := self._ports.journal, SqlJournal):
            now_us = self._clock.now_us()
            count = partial(free_crossings, since_us=now_us - US_PER_DAY, until_us=now_us + 1)
            with contextlib.suppress(TanglewayError):
                facts["free_crossings"] = await journal.transact(count)
        return facts

    async def pass_by_hand(self, barrier: str, who: str) -> str:
        """Open the gate for one car without payment.

        Args:
            barrier: The barrier's name.
            who: The car; ignored, because a gate knows cars only by their payments.

        Raises:
            InputError: There is no such barrier.
            DriverError: The gate does not work.
        """
        check_barrier(barrier, self.gates)
        await self._open_without_pass()
        self._by_hand += 1
        return "the crossing is free in an emergency"

    async def note_left(self, who: str) -> str:
        """Raise an error, since no cars are inside a toll gate.

        Raises:
            InputError: Always.
        """
        raise InputError("this is a toll gate, so no cars are inside")

    async def clear_lines(self, verb: Verb, ids: list[str]) -> str:
        """Raise an `InputError`, since only a gantry with a camera has such lists."""
        raise InputError(f"this gate lists no unpaid plates, so there is nothing to {verb}")

    async def why_not_at_barrier(self, call: Cfp) -> Refusal | None:
        """Refuse a car while the lane is empty, or another car is first."""
        assert call.car is not None, "only such requests are checked"
        if call.car.only_looks:
            return None
        toll = self.lane.find(call.car.paid_in) if self.lane else None
        refusal = await self._first_car.refusal(call.car, has_paid=toll is not None)
        if self.lane and toll:
            # A dirty plate matches nothing, but the camera knows that it is still the same one.
            refusal = None if self.lane.is_held_up(toll) else refusal
            is_empty = self._first_car.is_lane_empty
            refusal = refusal or self.lane.why_no_tap(toll, is_lane_empty=is_empty)
            if refusal or self.lane.may_tap(toll):
                return refusal
        is_free = not self._settings.pricing.hook and self._has_no_toll(call.needs, arrival_us=0)
        if is_free:
            return None
        if refusal is None and self.node:
            await self.node.check()
        return refusal

    def serve_at_barrier(self, memory: DialogueState, call: Cfp) -> Opening | None:
        """Open for a toll that is paid and not used yet, and while the crossing is free."""
        only_looks = call.car is not None and call.car.only_looks
        toll = self.lane.find(call.car.paid_in) if self.lane and call.car else None
        if self.lane and toll and toll.payer == memory.partner and not self.closure:
            if only_looks:
                return Opening.ENTRY
            if self.lane.may_tap(toll):
                self.lane.tap(toll)
                return Opening.ENTRY

        if not self._is_free(memory.partner, call, arrival_us=call.needs.arrival_us):
            return None
        # Otherwise a car could pass by day, by announcing that it comes at night.
        if self._is_free(memory.partner, call, arrival_us=0) and not only_looks:
            self._open_soon(call.needs.vehicle_class)
        return Opening.ENTRY

    def _is_free(self, buyer: bytes, call: Cfp, *, arrival_us: int) -> bool:
        """Return whether the gate is in service, and its public toll of 0 applies to a request."""
        is_closed = self.closure or self._connections.outage(self._driver)
        if call.service is not self.service or is_closed:
            return False
        if self._ahead_s(arrival_us) > AHEAD_S_MAX:
            return False
        if not self._has_no_toll(call.needs, arrival_us=arrival_us):
            return False
        # The public toll is 0, but the site's own prices may differ for this buyer.
        return self._toll_for(buyer, call, arrival_us=arrival_us) == 0

    def _has_no_toll(self, needs: Needs, *, arrival_us: int) -> bool:
        tariff = self._toll_tariff(needs, arrival_us=arrival_us)
        return tariff is not None and tariff.cost(Usage()) == 0

    def _open_soon(self, free_class: str) -> None:
        if self._reopening is None or self._reopening.done():
            self._reopening = asyncio.create_task(self._open_for_free(free_class))

    async def _open_for_free(self, free_class: str) -> None:
        try:
            await self._open_without_pass()
        except (OSError, TanglewayError) as error:
            self._ports.log.warning("the gate does not open again", reason=str(error))
            return
        self._stuck_cars.record_opening(self.gates)
        if free_class:
            await self._record_free_crossing(free_class)

    async def _record_free_crossing(self, vehicle_class: str) -> None:
        journal = self._ports.journal
        if isinstance(journal, SqlJournal):
            now_us = self._clock.now_us()
            add = partial(add_free_crossing, vehicle_class=vehicle_class, at_us=now_us)
            with contextlib.suppress(TanglewayError):  # A full disk has its own alert.
                await journal.transact(add)

    def offer_or_refuse(
        self, memory: DialogueState, call: Cfp, counter: Counter | None
    ) -> Terms | Refusal:
        """Return the price for the vehicle's class at its arrival; it cannot be negotiated."""
        if call.service is not self.service:
            return Refusal(f"this gate does not sell {call.service}")
        if self.closure:
            return Refusal.of(self.closure.reason)
        if outage := self._connections.outage(self._driver):
            return Refusal(f"the gate is out of service: {outage}", Cause.DEVICE_FAULT)
        if counter is not None:
            return Refusal("tolls are not negotiable")

        deadlines = Deadlines.of(self._clock, arrival_us=call.needs.arrival_us, kept_s=KEPT_S)
        if deadlines.arrives_in_s > AHEAD_S_MAX:
            return Refusal(
                f"prices are agreed at most {AHEAD_S_MAX / 3600:g} hours ahead: ask again later"
            )
        toll = self._toll_for(memory.partner, call, arrival_us=call.needs.arrival_us)
        if isinstance(toll, Refusal):
            return toll
        toll = max(1, toll)  # Even if this buyer is exempt: the ledger has no payments of nothing.
        tariff = Tariff(elements=(Element(kind=ElementKind.FLAT, price=toll),))
        if owed := self.book.due_from(memory.partner):
            # The first fee is the toll, the second the debt for earlier crossings.
            debt = Element(kind=ElementKind.FLAT, price=owed)
            tariff = msgspec.structs.replace(tariff, elements=(*tariff.elements, debt))

        limits = toll_limits(tariff)
        terms = terms_for(
            memory,
            deadlines,
            seller=self._account,
            place=self._settings.name,
            tariff=tariff,
            limits=limits,
            slice_amount=limits.amount_max,
            service_s=0,
        )
        return self._offline_terms(terms) if self._settings.offline.max_total else terms

    def _offline_terms(self, terms: Terms) -> Terms | Refusal:
        """Return the offer of a gate that may trust its payment."""
        # Refuse before the car signs: a payment that opens no gate would have to be refunded.
        if self.is_node_offline():
            why = self.book.why_not(terms.buyer, terms.limits.amount_max)
            if why:
                return Refusal(f"the node is offline, and {why.reason}: call the staff")
        # A trusted payment is submitted later, so the hold must last longer.
        later_us = self._settings.offline.within_s * US_PER_S
        return msgspec.structs.replace(terms, hold_until_us=terms.hold_until_us + later_us)

    def _toll_for(self, buyer: bytes, call: Cfp, *, arrival_us: int) -> int | Refusal:
        """Return a buyer's toll at its arrival, or why it cannot pass. [base units]"""
        if (public := self._toll_tariff(call.needs, arrival_us=arrival_us)) is None:
            return Refusal(f"vehicles of class {call.needs.vehicle_class!r} cannot pass here")
        place = self._settings.name
        ahead_s = self._ahead_s(arrival_us)
        tariff = self._prices.tariff_for(buyer, call, public=public, place=place, ahead_s=ahead_s)
        return tariff if isinstance(tariff, Refusal) else tariff.cost(Usage())

    def _ahead_s(self, arrival_us: int) -> float:
        """Return the time until an arrival. [simulated s]"""
        return max(0, arrival_us - self._clock.now_us()) / US_PER_S * self._clock.speed

    def _toll_tariff(self, needs: Needs, *, arrival_us: int) -> Tariff | None:
        """Return the price for a vehicle's class at its arrival, or now if `arrival_us` is 0."""
        ahead_s = self._ahead_s(arrival_us)
        at_us = self._clock.now_us() + round(ahead_s / self._clock.speed * US_PER_S)
        return toll_tariff(
            self._pricing_at(at_us, needs),
            vehicle_class=needs.vehicle_class,
            at_s=self._clock.story_s() + ahead_s,
            arrival_us=clock_us(self._settings.clock, now_us=at_us),
        )

    def _pricing_at(self, _at_us: int, _needs: Needs, /) -> TollPricing:
        return self._settings.pricing

    @property
    def patience_s(self) -> float:
        """How long the node may take to answer before the gate trusts a payment. [real s]"""
        return self._settings.offline.after_s

    def trust_or_refuse(self, memory: DialogueState) -> Refusal | None:
        """Trust a payment while the node is offline; if that is too risky, return a refusal."""
        if not self._settings.offline.max_total:
            return Refusal("this gate does not open while the node is offline")
        if self.node:
            self.node.is_stalled = True
        return self.book.trust_or_refuse(memory)

    def ledger_answered(self) -> None:
        """Record that the node confirms tolls again."""
        if self.node:
            self.node.is_stalled = False

    def closed(self, memory: DialogueState) -> None:
        """Record how a toll ended; if its payment failed after the gate opened, the car owes it."""
        self.book.close(memory)
        if memory.transfer and memory.end in {DialogueEnd.SETTLED, DialogueEnd.UNPAID}:
            self.ledger_answered()
        self._paying_cars.pop(memory.dialogue, None)
        if memory.jammed:
            self._record_refusal(memory.dialogue, memory.jammed)
            if self.lane:  # After a crash, the sale may refund a toll that has a pass.
                self.lane.remove_soon(memory.dialogue)
        if self.book.known is not None:
            self.book.known.add(memory, at_us=self._clock.now_us())

    def restore(self, memory: DialogueState) -> None:
        """Record again a car that was at the gate when the agent restarted."""
        is_waiting = memory.phase is Phase.AGREED and memory.is_confirmed and memory.has_arrived
        if memory.terms is not None and (is_waiting or memory.phase is Phase.CLOSING):
            self._record_arrival(memory)

    async def arrived(self, memory: DialogueState) -> None:
        """Record a car at the gate, and check that it can pay and pass now.

        Raises:
            DriverError: The gate is faulty, so the car must not pay.
            SiteClosedError: Nothing is sold now.
            EarlyArrivalError: The car was offered the price of a later hour.
            RefusedError: The debt in the offer was paid meanwhile.
        """
        if self.closure:
            raise SiteClosedError(self.closure.reason)
        if memory.call is not None:
            needs = memory.call.needs
            check_arrival(
                needs,
                now_us=self._clock.now_us(),
                price_at=lambda at_us: self._toll_tariff(needs, arrival_us=at_us),
            )
        self.book.begin_payment(memory)
        self._record_arrival(memory)
        await self._driver.vehicle_present()  # Only to raise an error if the gate is faulty.

    async def deliver(self, terms: Terms, demand_w: int) -> None:
        """Open the gate, at once or in turn. Call this when the payment is certain."""
        # This changes nothing if the arrival is recorded, as it usually is.
        self.gate.saw(terms.dialogue, vehicle_class="", at_us=self._clock.now_us())
        if self.lane:
            await self.lane.admit(self._pass_for(terms))
        else:
            await self._open_for_paid_car()
        self.gate.let_through(
            terms.dialogue, amount=terms.limits.amount_max, at_us=self._clock.now_us()
        )

    def _pass_for(self, terms: Terms) -> TollPass:
        car = self._paying_cars.pop(terms.dialogue, None) or CarDetails()
        return TollPass(
            session=terms.dialogue,
            payer=terms.buyer,
            amount=terms.tariff.elements[0].price,
            paid_us=self._clock.now_us(),
            plate_mark=car.plate_mark,
            # An agent leaves its checksum out if the camera seems to misread its plate.
            is_tapped=car.is_at_barrier and car.plate_checksum is None,
        )

    async def _open_for_paid_car(self) -> None:
        await self._open_once()
        self._stuck_cars.record_opening(self.gates)

    async def _open_without_pass(self) -> None:
        self._cameras.note_opening(BARRIER)  # Before its car can leave the lane.
        await self._open_once()
        if self.lane:
            self.lane.note_unpaid_opening()

    async def _open_once(self) -> None:
        pulse_s = self._settings.gate.pulse_s
        await let_through(self._driver, pulse_s=pulse_s, clock=self._clock)

    async def pause(self, terms: Terms) -> None:
        """Do nothing: a crossing has no slices."""

    async def read(self, terms: Terms) -> Reading:
        """Return an empty reading, because nothing is measured when a car passes a toll gate."""
        return Reading(at_us=self._clock.now_us())

    async def end(self, terms: Terms, why: StopReason | None = None) -> Reading:
        """Return an empty reading: nothing is measured during a crossing."""
        return Reading(at_us=self._clock.now_us())

    async def free(self, terms: Terms, end: DialogueEnd | None) -> None:
        """Record a car that could not pay; it is not let through."""
        if end is not DialogueEnd.SETTLED:
            self._record_refusal(terms.dialogue, end or DialogueEnd.FAILED)

    def _record_refusal(self, dialogue: bytes, reason: str) -> None:
        crossing = self.gate.passage(dialogue)
        if crossing is not None and crossing.outcome is Outcome.SEEN:
            self.gate.refuse(dialogue, reason=reason, at_us=self._clock.now_us())
            simulate_departure(self._driver)

    def _record_arrival(self, memory: DialogueState) -> None:
        vehicle_class = memory.call.needs.vehicle_class if memory.call else ""
        self.gate.saw(memory.dialogue, vehicle_class=vehicle_class, at_us=self._clock.now_us())
        if self.lane and memory.call and memory.call.car:
            self._paying_cars[memory.dialogue] = memory.call.car
        simulate_arrival(self._driver)


def _view_of(toll: TollPass) -> PassView:
    state = "lent" if toll.was_lent else toll.stage.removesuffix("_unseen")
    return PassView(session=toll.session.hex(), at_us=toll.paid_us, amount=toll.amount, state=state)
