"""The seller at a charging site: it offers an outlet, reserves it, and delivers energy there.

The seller's session (`tangleway.runtime.sessions.sale`) calls `ChargingSeller` in this order:

1. `offer_or_refuse` chooses an outlet and a price (`ChargingOffers`, below);
2. `reserve_or_refuse` keeps that outlet once the buyer has accepted (`OutletReservations`, below);
3. `arrived` gives it to the car, and checks that its device works;
4. `opening` (only if the first slice is paid in advance), then `deliver`, `read` and `pause`
   repeatedly, and `end` are passed to the sale's own `OutletDelivery`, which gets its power from
   `SitePower`;
5. `free` lets the next car have the outlet.

A sale is identified by its *dialogue*. A *driver* is always the code for a device, never a person.
A *visit* is the state of any sale at its outlet, but a *visitor* is a person who buys at a kiosk.
"""

import asyncio
import contextlib
import math
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import partial

import msgspec
from msgspec.structs import replace

from charger_agent.devices import close_all, connect_outlets, new_drivers
from charger_agent.drivers import (
    ChargerStatus,
    ConnectionState,
    SharedParts,
    bounds_keeper_of,
    budget_of,
    cable_of,
    cost_of,
    fault_of,
    phases_of,
    reservation_of,
    shortest_limit_s,
)
from charger_agent.drivers.contract import runs_alone_s
from charger_agent.drivers.electrical_faults import is_electrical_fault
from charger_agent.drivers.simulated import SimulatedCharger
from charger_agent.old_names.trade_members import with_released_members
from charger_agent.outlet_meter import OutletMeter
from charger_agent.policy import (
    SLOW_MAX_S,
    WAITS_MAX_S,
    agreed_slice,
    present_tariff,
    session_limits,
    slice_wh_of,
    waits_s,
)
from charger_agent.power.control import OwnControl
from charger_agent.power.limit_check import unkept_limits
from charger_agent.power.planner import Planner, WaitingHours
from charger_agent.power.site_power import SitePower
from charger_agent.sale.cable_search import OTHER_CABLE, check_cable, find_cable
from charger_agent.sale.coming_prices import ComingPrices
from charger_agent.sale.delivery import REPLUG, OutletDelivery, SiteParts
from charger_agent.sale.device_commands import (
    cancel_at_device,
    catch_up,
    reserve_at_device,
    show_cost,
    signed_values,
)
from charger_agent.sale.outlet_choice import OutletChoice
from charger_agent.sale.outlet_watch import OutletWatch
from charger_agent.sale.overview import SiteOverview
from charger_agent.sale.start_fees import StartFees
from charger_agent.settings import ChargerSettings
from charger_agent.site import PHASES, Outlet
from charger_agent.suspicions import TroubleKind
from charger_agent.visit import (
    AgreedCharge,
    CarIdentity,
    ChargingVisit,
    Stage,
    needed_in_s,
    ranked_minimum_wh,
    stay_s,
)
from ledger_core import CLOCK_SKEW_MAX_US
from ledger_core.units import US_PER_S
from tangleway.basics.add_ons import load_add_on
from tangleway.capacity import QuarterClock
from tangleway.negotiation import (
    CarDetails,
    Cause,
    Cfp,
    CodedReason,
    Counter,
    DialogueState,
    ElementKind,
    Needs,
    Reading,
    Refusal,
    Service,
    SignedValue,
    State,
    StopReason,
    Tariff,
    Terms,
    conceded_tariff,
    scaled_tariff,
)
from tangleway.pricing import BuyerPrices
from tangleway.runtime import (
    PRESENT_KEPT_S,
    BaseSeller,
    Clock,
    DeliveryState,
    DevicePorts,
    DriverError,
    DriverFaultedError,
    DriverRefusedError,
    DriverSilentError,
    JournalDamagedError,
    JournalUnavailableError,
    MeterPace,
    PlaceAccess,
    PlaceOffers,
    PlaceState,
    PlaceTakenError,
    RefusalTexts,
    SeenCar,
    SteadyTime,
    check_arrival,
    clock_us,
    kept_until_s,
    run_until_first_done,
    why_none_is_free,
)

TAKE_OVER_S = 15.0
"""How long a buyer waits for the end of a sale that gives way to it: shorter than the 20 s that a
call to the site's devices may take. [real s]"""

FREE_CHECK_INTERVAL_S = 0.1
"""Interval at which it checks that: shorter than any other buyer needs for an agreement. [s]"""

ASKS_AGAIN_S = 5.0
"""How long a slow charge has to buy its rest after its agreed time is over. [real s]"""

CABLE_TEXTS = RefusalTexts(
    served=CodedReason(
        "if that car is yours, unplug it and plug it in again", Cause.STILL_PLUGGED_IN
    ),
    left=CodedReason("your car is not plugged in: plug it in, and name the outlet", Cause.NO_CABLE),
)


@with_released_members
class ChargingSeller(BaseSeller):
    """The seller of a charging site: makes its offers and controls its outlets.

    Args:
        account: The public key of the site's account.
        shared: Objects that several drivers use, such as broker connections; None to create them.
    """

    # These switch on optional calls of `BaseSeller`: `claim`, `opening`, `show` and `signed`.
    has_places = starts_after_payment = has_display = has_signed_values = True

    def __init__(
        self,
        settings: ChargerSettings,
        ports: DevicePorts,
        *,
        account: bytes,
        shared: SharedParts | None = None,
    ) -> None:
        self._settings, self._ports, self._clock = settings, ports, ports.clock
        self._deliveries: dict[bytes, OutletDelivery] = {}
        self._calls: dict[bytes, Cfp] = {}  # What the buyer of each begun sale has asked for.

        self.site = settings.new_site()
        self.shared = shared or SharedParts()
        """Objects that the drivers share, for example the server to which stations connect."""
        self.drivers = new_drivers(settings, ports, self.shared)
        """The outlets' drivers, by name."""
        connect_outlets(settings, self.site, self.drivers)
        self.power = SitePower(
            settings, ports, site=self.site, drivers=self.drivers, visits=lambda: self._visits
        )
        self._places = PlaceAccess(
            CABLE_TEXTS, clock=ports.clock, accounts=settings.accounts, notes=ports.journal
        )
        self._parts = SiteParts(
            ports,
            self.drivers,
            power=self.power,
            places=self._places,
            handle_status=self._handle_status,
        )
        self.energy = self._parts.energy
        """Where each outlet's energy has gone."""
        self._outlet_watch = OutletWatch(
            settings,
            ports,
            site=self.site,
            suspicions=self.power.suspicions,
            drivers=self.drivers,
            handle_status=self._handle_status,
            handle_failure=self._handle_failure,
        )

        self.quarters = QuarterClock(ports.clock, settings.clock, zone=settings.pricing.time_zone)
        coming_prices = ComingPrices(settings, ports, self.quarters)
        self.control: OwnControl | None = None
        if settings.control:
            self.control = OwnControl(
                settings,
                ports,
                power=self.power,
                drivers=self.drivers,
                quarters=self.quarters,
                prices=coming_prices.quarter_prices,
            )
        self.planner = self.control or Planner(self.power, ports.clock, self.quarters)
        self.buy_back = self.control.buy_back if self.control else None
        self._is_planned = settings.lets_cars_wait
        self._prepare_offers(account, coming_prices)

    def _prepare_offers(self, account: bytes, coming_prices: ComingPrices) -> None:
        """Create the parts that know the site's prices."""
        settings, ports, parts = self._settings, self._ports, self._parts
        self._prices = BuyerPrices.of_site(settings, ports)
        self._history = self._prices.history
        self._reservations = OutletReservations(settings, parts, self._deliveries)
        choice = OutletChoice(settings, self.site, ports.clock, agreed=self._reservations.since_s)
        sun = None
        if settings.sun is not None:
            sun = load_add_on("community", "charger").SunHours(settings, settings.sun, ports)
        self._offers = ChargingOffers(
            settings=settings,
            parts=parts,
            prices=self._prices,
            coming_prices=coming_prices,
            sun=sun,
            start_fees=StartFees(ports.clock, self.drivers, self._places),
            reservations=self._reservations,
            on_offer=_place_offers(settings, ports.clock, account),
            choice=choice if choice.outlets_differ else None,
        )
        self._kiosk_offers = KioskOffers(**vars(self._offers))
        self.overview = SiteOverview(
            parts=parts,
            deliveries=self._deliveries,
            outlet_watch=self._outlet_watch,
            planner=self.planner,
            prices=self._prices,
            coming_prices=coming_prices,
            shared=self.shared,
        )

    # A usual sale.

    def offer_or_refuse(
        self, memory: DialogueState, call: Cfp, counter: Counter | None
    ) -> Terms | Refusal:
        """Return terms for the most suitable free outlet; the price depends on load and hour."""
        return self._offers_for(memory.partner).offer_or_refuse(memory, call, counter)

    def revise_counter(
        self, memory: DialogueState, counter: Counter, frames: Sequence[bytes]
    ) -> Counter | Refusal:
        """Let the site's own function answer a counter-offer, if it has one."""
        return self._prices.revise_counter(
            memory, counter, frames, places=self.site.outlets.values()
        )

    def _offers_for(self, buyer: bytes) -> "ChargingOffers":
        return self._kiosk_offers if self.is_own_kiosk(buyer) else self._offers

    def seen_car(self, terms: Terms) -> SeenCar:
        """Return how long a cable has been in an offered outlet, and the buyer's sale for it."""
        car, plugged_in_s = self._places.get(terms.place), self._places.present_s(terms.place)
        alone_s = runs_alone_s(self.drivers[terms.place])
        if cable_of(self.drivers[terms.place]):  # A simulated car is always its buyer's.
            return SeenCar(plugged_in_s, runs_alone_s=alone_s)
        bought = None if car is None else car.purchases.get(terms.buyer.hex())
        served_in = b"" if bought is None else bought.dialogue
        return SeenCar(plugged_in_s, None, served_in, self.power.must_wait(terms.place), alone_s)

    def plug_in_at(self, place: str, call: Cfp) -> int:
        """Return the plug-in that a purchase at an outlet is bound to; 0 if there is none yet."""
        if (plug_in := self._parts.plug_ins.get(place)) is None:
            return 0
        if plug_in.continues(_named_plug_in(call), has_charged=call.is_rest):
            return plug_in.number
        paid_us = self._clock.now_us() - (call.car.waited_s if call.car else 0) * US_PER_S
        return plug_in.binding_number(came_us=min(paid_us, call.priced_at_us or paid_us))

    def reserve_or_refuse(self, terms: Terms) -> Refusal | None:
        """Reserve the agreed outlet until the latest arrival, or return a refusal."""
        return self._reservations.reserve_or_refuse(terms)

    async def arrived(self, memory: DialogueState) -> None:
        """Let the car plug in. No power flows before its money is on hold.

        Raises:
            PlaceTakenError: The outlet is no longer reserved for the car.
            EarlyArrivalError: The car is too early for its agreed price, and the price differs now.
            DriverError: The outlet does not work.
        """
        assert memory.terms is not None, "a car comes to a place that was agreed"
        outlet = self.site.outlets[memory.terms.place]
        await self._reservations.take_for_present_car(memory.terms)
        if (call := memory.call) is not None:
            if memory.terms.tariff.schedule is None:
                now_us = self._clock.now_us()
                check_arrival(call.needs, now_us=now_us, price_at=self._offers.tariff_at)
            outlet.stays_until_s = self._clock.story_s() + call.needs.time_s
            self._expect_car(outlet.name, call.needs)
            self._calls[memory.dialogue] = call
        self._places.occupy(outlet, memory.dialogue, buyer=memory.terms.buyer)
        await self._check_device(outlet.name)

    async def opening(self, terms: Terms) -> Reading:
        """Return the meter's registers before the delivery."""
        return await (await self._find_or_begin_delivery(terms)).opening()

    async def deliver(self, terms: Terms, demand_w: int) -> None:
        """Switch power on, up to the car's demand and its share of the site's power."""
        delivery = await self._find_or_begin_delivery(terms)
        if self._is_planned:
            self.planner.add(delivery.visit, self._calls.get(terms.dialogue), demand_w=demand_w)
        await delivery.deliver(demand_w)

    async def read(self, terms: Terms) -> Reading:
        """Return the meter reading, and renew the power limit, which would otherwise expire."""
        delivery = self._delivery(terms)
        return delivery.dated(await delivery.read())

    def delivery_state(self, terms: Terms) -> DeliveryState:
        """Return whether a sale's car is there, and why it gets no power."""
        delivery = self._deliveries.get(terms.dialogue)
        fed_wh = self.buy_back.booked_wh.get(terms.dialogue, 0) if self.buy_back else 0
        if delivery is None:
            return DeliveryState(is_empty=self._sees_no_car(terms.place), fed_wh=fed_wh)
        visit = delivery.visit
        is_charged = visit.stage is Stage.CHARGED
        awaits_car = visit.car is CarIdentity.AWAITED and visit.trouble is None
        return DeliveryState(
            fed_wh=fed_wh,
            obstacle=visit.obstacle,
            holds_back=not is_charged and (not visit.is_on or self.power.has_to_wait(visit)),
            waits_for_turn=self.power.waits_for_turn(visit),
            is_empty=awaits_car and self._sees_no_car(terms.place),
            bills_idle=is_charged,
            waits_until_us=self.planner.waits_until_us(visit) if self._is_planned else 0,
            is_stalled_by_buyer=delivery.is_stalled_by_buyer,
            power_w=0 if cable_of(self.drivers[terms.place]) else int(visit.power_w),
            is_power_estimated=visit.is_power_estimated,
            has_unread_outage=delivery.has_unread_outage,
            plug_in=delivery.named_plug_in,
        )

    async def show(self, memory: DialogueState) -> None:
        """Show the session's cost on the device, and tell its driver how much is paid."""
        delivery = self._deliveries.get(memory.dialogue)
        if memory.is_cable_proved:
            self.planner.end_proof(memory.dialogue)
        if delivery is not None and delivery.price_changes:
            delivery.price_changes.bill = memory.bill
        visit = None if delivery is None else delivery.visit
        if visit is not None and visit.stage in {Stage.NEW, Stage.CATCHING_UP}:
            return  # The device has no session of this sale.
        if memory.terms is not None and (driver := self.drivers.get(memory.terms.place)):
            if self.site.outlets[memory.terms.place].dialogue not in {b"", memory.dialogue}:
                return  # The last voucher has come late, and the outlet has its next buyer.
            paid = memory.agreed_bill.chunks
            keeper = bounds_keeper_of(driver)
            if paid and keeper is not None:
                paid_wh = paid[-1].end.energy_wh
                keeper.note_paid(paid_wh if visit is None else visit.meter.to_driver_wh(paid_wh))
            if display := cost_of(driver):
                await show_cost(display, memory, self._ports.log)

    async def pause(self, terms: Terms) -> None:
        """Pause the power until the next voucher arrives."""
        await self._delivery(terms).pause()

    async def end(self, terms: Terms, why: StopReason | None = None) -> Reading:
        """Stop the power, unlock the cable, and return the last meter reading."""
        delivery = self._delivery(terms)
        try:
            return delivery.dated(await delivery.end(why or StopReason.SELLER))
        finally:
            if self.buy_back:
                await self.buy_back.end(terms.dialogue)

    async def signed(self, terms: Terms) -> tuple[SignedValue, ...]:
        """Return the values that the outlet's meter has signed in the last session."""
        delivery = self._deliveries.get(terms.dialogue)
        if delivery is not None and not delivery.visit.has_outlet:
            return ()  # They would be those of another sale.
        return await signed_values(self.drivers[terms.place], self._ports.log)

    async def free(self, terms: Terms, state: State) -> None:
        """Free an outlet after its sale; if its device had trouble, take it out of service."""
        self._reservations.since_s.pop(terms.dialogue, None)
        self._reservations.plug_ins.pop(terms.dialogue, None)
        call = self._calls.pop(terms.dialogue, None)
        if (delivery := self._deliveries.pop(terms.dialogue, None)) is None:
            await self._reservations.cancel(terms)
            return

        visit, had_outlet = delivery.visit, delivery.visit.has_outlet
        self.energy.record_sale(visit)
        self._offers.start_fees.record_sale(terms, visit.meter.delivered_wh)
        try:
            if had_outlet and not visit.meter.has_delivered:  # No start has used the reservation.
                await cancel_at_device(self.drivers[terms.place], self._ports.log)
            await delivery.free()
            if cable_of(self.drivers[terms.place]):
                self._reservations.keep_for_staying_car(visit, call)
        finally:
            self.planner.remove(terms.dialogue)
            if self.buy_back:
                self.buy_back.forget(terms.dialogue)
            if had_outlet:
                self._outlet_watch.record_outcome(visit)

    # The steps within these calls.

    def _expect_car(self, name: str, needs: Needs) -> None:
        """Store on how many phases a car charges, if its outlet divides power among phases."""
        if phases_of(self.drivers[name]):
            phases = _named_phases(needs)
            self.site.outlets[name].expect_car(phases=phases, power_w=needs.power_w_max)
            if isinstance(device := self.drivers[name], SimulatedCharger):
                device.announced_phases = phases or PHASES

    async def _check_device(self, name: str) -> None:
        """Ask the device at which a car has arrived; take its outlet out of service if it fails."""
        fault = "its device did not answer when a car came"  # If an unexpected error follows.
        try:
            status = await self.drivers[name].status()
            fault = fault_of(status)
            await self._handle_status(name, status)
        except (DriverError, DriverRefusedError, OSError) as error:
            fault = str(error)
            await self._handle_failure(name)
            raise
        finally:
            if fault:
                self._outlet_watch.record_failure(name, fault)
        if fault:
            raise DriverFaultedError(
                CodedReason(f"outlet {name!r} is faulted: {fault}", Cause.OUT_OF_ORDER)
            )

    async def _handle_status(self, name: str, status: ChargerStatus) -> None:
        """Process the status that an outlet's device reports, during a sale or between two."""
        outlet, driver = self.site.outlets[name], self.drivers[name]
        self.power.record_answer(name)
        if cable_of(driver) is None:  # A simulated device has no car but that of its sale.
            if outlet.state is not PlaceState.OCCUPIED:
                await self.power.watch_unsold(name, status)
            await self._record_cable(outlet, status)
            if outlet.state is not PlaceState.OCCUPIED:
                await self.energy.watch(name, status, has_sale=lambda: self._has_sale(name))
        if outlet.state is not PlaceState.OCCUPIED:
            await catch_up(driver, self._parts.pending_commands[name], self._ports)

    async def _record_cable(self, outlet: Outlet, status: ChargerStatus) -> None:
        is_electrical = is_electrical_fault(self.drivers[outlet.name], status)
        self.power.suspicions.record_status(
            outlet.name, fault_of(status), is_electrical=is_electrical
        )
        plug_in = self._parts.plug_ins[outlet.name]
        await plug_in.see_and_recognise(status)
        if status.connection is not ConnectionState.FAULTED:  # A fault hides the cable.
            await self._parts.between_bills.see(outlet, status, is_same_car=plug_in.is_seen)
        if status.connection is ConnectionState.AVAILABLE:
            self.power.forget_cable(outlet.name)
        await plug_in.save(is_cable_assumed=status.is_cable_assumed)
        self._reservations.shorten(outlet)

    async def _handle_failure(self, name: str) -> None:
        """Process a failed call to the device of an outlet that has no running sale."""
        self._parts.plug_ins[name].see_failure()
        await self._parts.plug_ins[name].save()

    async def _find_or_begin_delivery(self, terms: Terms) -> OutletDelivery:
        if (delivery := self._deliveries.get(terms.dialogue)) is None:
            self.site.outlets[terms.place].occupy(terms.dialogue)
            delivery, call = self._new_delivery(terms), self._calls.get(terms.dialogue)
            agreed = _named_plug_in(call) or self._reservations.plug_ins.get(terms.dialogue, 0)
            delivery.begin(agreed, is_rest=call is not None and call.is_rest)
            await delivery.carry_over()
        return delivery

    def _new_delivery(self, terms: Terms, *, first: Reading | None = None) -> OutletDelivery:
        driver, now_s = self.drivers[terms.place], self._clock.story_s()
        reserved_s = now_s - self._reservations.since_s.get(terms.dialogue, now_s)
        call = self._calls.get(terms.dialogue)
        # A simulated car leaves with its sale, unless it has asked to stay.
        may_block = cable_of(driver) is None or stay_s(call, self._clock) > 0
        visit = ChargingVisit(
            agreed=AgreedCharge(
                terms=terms,
                outlet=self.site.outlets[terms.place],
                goes_on=call is not None and call.goes_on,
                may_rest=call is not None and call.may_rest,
                has_blocking_fee=terms.tariff.has_blocking_fee and may_block,
                is_for_visitor=self.is_own_kiosk(terms.buyer),
                began_at_s=now_s,
                finds_cable=bool(call and call.car and call.car.plugged_s),
                leaves_at_s=now_s + needed_in_s(call, self._clock),
                ready_by_us=self._accepted_ready_by_us(call, terms, first),
                minimum_wh=ranked_minimum_wh(call, is_from_kiosk=self.is_own_kiosk(terms.buyer)),
            ),
            meter=OutletMeter(
                power_w_max=terms.limits.power_w_max,
                slice_wh=slice_wh_of(terms),
                at_s=now_s,
                energy_wh_max=terms.limits.energy_wh_max,
            ),
            reserved_s=max(0, math.floor(reserved_s)),
            steady_time=SteadyTime(self._clock),
        )
        self.power.set_limit_duration(terms)
        self._deliveries[terms.dialogue] = delivery = OutletDelivery(visit, driver, self._parts)
        return delivery

    def _accepted_ready_by_us(self, call: Cfp | None, terms: Terms, first: Reading | None) -> int:
        """Return a buyer's "ready by" if there is something to wait for, or else 0."""
        settings = self._settings
        may_wait = terms.tariff.schedule or settings.sun or settings.booking or settings.control
        if call is None or not (call.ready_by_us and may_wait and settings.accepts_ready_by):
            return 0
        began_us = first.at_us if first else self._clock.now_us()
        ready_by_us = max(call.ready_by_us, call.car.needed_us if call.car else 0)
        if cable_of(self.drivers[terms.place]):  # No simulated driver lies to avoid the idle fee.
            return ready_by_us
        return min(ready_by_us, began_us + round(WAITS_MAX_S * US_PER_S / self._clock.speed))

    def _delivery(self, terms: Terms) -> OutletDelivery:
        """Return a sale's delivery.

        Raises:
            DriverSilentError: The sale is unknown.
        """
        if (delivery := self._deliveries.get(terms.dialogue)) is None:
            raise DriverSilentError(
                f"outlet {terms.place!r} has no record of this session: the agent was restarted"
            )
        return delivery

    @property
    def _visits(self) -> list[ChargingVisit]:
        """The state of each sale that uses an outlet."""
        return [each.visit for each in self._deliveries.values() if each.visit.has_outlet]

    def _has_sale(self, name: str) -> bool:
        return any(each.visit.outlet.name == name for each in self._deliveries.values())

    def _sees_no_car(self, name: str) -> bool:
        outlet = self.site.outlets.get(name)  # It may have been removed since the sale began.
        works = outlet is not None and outlet.state is not PlaceState.FAULTED
        return works and self._places.present_s(name) is None

    # The agent's start and end.

    async def open(self) -> None:
        """Connect to all devices. A device that is offline is out of service until it connects.

        Raises:
            EndpointInUseError: Another program uses the port to which a device should connect.
        """
        restored = await self.power.restore_limits()
        await self._places.load()
        for plug_in in self._parts.plug_ins.values():
            plug_in.load()
        await self.overview.coming_prices.open()
        await self._outlet_watch.open_all()
        await asyncio.gather(*map(self.power.forget_old_limit_if_online, restored))
        for name, driver in self.drivers.items():
            self._outlet_watch.safety.warn_once(name, driver)
        for unkept in unkept_limits(self._settings, self.site, self.drivers):
            self._ports.log.warning(unkept.text, outlet=unkept.outlet)

    def restore(self, memory: DialogueState) -> None:
        """Reserve the outlet of a dialogue that a restart has interrupted."""
        terms = memory.terms
        if terms is None or memory.final or not memory.keeps_place:
            return  # After the final reading, only the payment is missing.
        if memory.call is not None:
            self._calls[terms.dialogue] = memory.call
        is_reserved = self.reserve_or_refuse(terms) is None
        if is_reserved and not memory.awaits_car:
            self.site.outlets[terms.place].occupy(terms.dialogue)
            if memory.call is not None:
                self._expect_car(terms.place, memory.call.needs)

        is_delivering = memory.first is not None and terms.place in self.site.outlets
        if is_delivering and terms.dialogue not in self._deliveries:
            delivery = self._new_delivery(terms, first=memory.first)
            self._parts.outages.restore(delivery.visit, memory)
            self.planner.add(delivery.visit, memory.call, demand_w=memory.demand_w, restored=memory)
            if delivery.price_changes:
                delivery.price_changes.bill = memory.bill

    async def watch(self) -> None:
        """Check the outlets that are not in use, and keep to the site's limit, until cancelled."""
        await run_until_first_done(self._outlet_watch.run(), self.power.run(), self.planner.run())

    @property
    def status(self) -> dict[str, object]:
        """The site's state for monitoring, ready for JSON."""
        return self.overview.status | ({"control": self.control.notes} if self.control else {})

    async def close(self) -> None:
        """Stop the power everywhere, and close the devices."""
        await self._reservations.close()
        with contextlib.suppress(JournalDamagedError, JournalUnavailableError):
            for plug_in in self._parts.plug_ins.values():
                await plug_in.save_time()
        await self.power.close()
        await close_all(self.drivers.values(), clock=self._clock)
        await self.overview.coming_prices.close()

    # What only some sales need; `BaseSeller` says when.

    def news(self, terms: Terms) -> asyncio.Event | None:
        """Return the event for a sale's next reading; None if its outlet must be polled."""
        delivery = self._deliveries.get(terms.dialogue)
        return None if delivery is None else delivery.news

    def pace(self, terms: Terms) -> MeterPace:
        """Return how a charge goes on until there is `news`."""
        return self._delivery(terms).pace

    def register_notes(self, terms: Terms) -> dict[str, bytes]:
        """Return the journal entries with an outlet's register, unless they are saved already."""
        return self._places.take_unsaved(terms.place)

    def awaits_device(self, terms: Terms) -> bool:
        """Pause a sale whose device has failed, if it may go on later; return whether it may."""
        delivery = self._deliveries.get(terms.dialogue)
        return delivery is not None and self._parts.outages.awaits_device(delivery.visit)

    def is_own_kiosk(self, account: bytes) -> bool:
        """Return whether an account belongs to one of the site's kiosks."""
        return self._prices.is_own_kiosk(account)

    @property
    def queued_places(self) -> Collection[Outlet]:
        """The outlets, for which cars wait in order."""
        return self.site.outlets.values()

    def claim(self, terms: Terms, *, for_s: float) -> None:
        """For a time, offer the terms' outlet to others only as a last choice. [simulated s]"""
        self._offers.on_offer.claim(terms.place, for_s=for_s)

    async def add_stall(self, terms: Terms, time_s: int) -> int:
        """Count time in which a sale was stalled; return the sum for its car. [real s]"""
        car = self._places.get(terms.place)
        stalled_s = time_s + (0 if car is None else car.stalled_s)
        await self._places.update(terms.place, stalled_s=stalled_s)
        return stalled_s

    async def add_blocking(self, terms: Terms, time_s: int) -> None:
        """Count time that is on no bill as idle time of a sale's car. [simulated s]"""
        if (delivery := self._deliveries.get(terms.dialogue)) is not None:
            await self._parts.between_bills.add_blocking(terms.place, time_s, during=delivery.visit)

    def report_debts_to(self, add_debt: Callable[[bytes, int], Awaitable[None]]) -> None:
        """Set where to record what cars use outside of their bills."""
        self._parts.between_bills.add_debt = add_debt


# --- offers


@dataclass(kw_only=True, eq=False)
class ChargingOffers:
    """Makes the offers of a charging site: which outlet, at which price, within which limits."""

    settings: ChargerSettings
    parts: SiteParts
    prices: BuyerPrices
    """The prices for groups of customers."""
    coming_prices: ComingPrices
    sun: WaitingHours | None
    """The hours for which cars wait at a lower price; None if no car waits."""
    start_fees: StartFees
    reservations: "OutletReservations"
    on_offer: PlaceOffers
    """The outlets that were offered lately, so that the next buyer gets another one."""
    choice: OutletChoice | None
    """None if all outlets are alike."""

    def offer_or_refuse(
        self, memory: DialogueState, call: Cfp, counter: Counter | None
    ) -> Terms | Refusal:
        """Return the terms for a request, or a refusal."""
        if call.service is not Service.CHARGE:
            return Refusal(f"this site does not sell {call.service}")
        needs = self._with_found_cable(call, memory.partner)
        if isinstance(needs, Refusal):
            return needs
        outlet = self._outlet_to_offer(memory, replace(call, needs=needs))
        if isinstance(outlet, Refusal):
            return outlet
        if self.choice:
            self.choice.record_offer(outlet, call, memory.partner)

        settings, driver = self.settings, self.parts.drivers[outlet.name]
        slow_s = self._slow_s(call, outlet)
        if call.ready_by_us and settings.lets_cars_wait and settings.accepts_ready_by:
            clock = self.parts.clock  # The hold must last through the waiting.
            has_schedule = settings.pricing.has_schedule or bool(settings.control)
            time_s = waits_s(call, clock.now_us(), speed=clock.speed, has_schedule=has_schedule)
            call = replace(call, needs=replace(call.needs, time_s=time_s))
        tariff = self._tariff_to_offer(memory, call, counter, outlet=outlet)
        if isinstance(tariff, Refusal):
            return tariff
        idle_s = max(settings.pricing.idle_grace_s, math.ceil(stay_s(call, self.parts.clock)))
        return self.on_offer.offer_or_refuse(
            memory,
            call.needs,
            counter,
            place=outlet.name,
            tariff=tariff,
            limits_of=partial(
                session_limits,
                power_w_max=outlet.power_w_max,
                idle_s=idle_s,
                slow_s=slow_s,
            ),
            slice_of=partial(  # The energy between two vouchers, as far as the device can keep it.
                agreed_slice,
                power_w_max=outlet.power_w_max,
                slice_amount=settings.slice_amount,
                slice_wh=settings.slice_wh,
                shortest_limit_s=shortest_limit_s(driver, speed=self.parts.clock.speed),
                meter_step_wh=budget_of(driver).meter_step_wh,
            ),
            present_s=PRESENT_KEPT_S if self.parts.places.has_car(outlet.name) else 0,
        )

    def _slow_s(self, call: Cfp, outlet: Outlet) -> int:
        """Return how long a session may last at least: all of a stay that may have an idle fee."""
        settings, driver = self.settings, self.parts.drivers[outlet.name]
        if not (
            settings.slow_charge_s and settings.pricing.tariff.has_blocking_fee and cable_of(driver)
        ):
            return settings.slow_charge_s
        return max(
            settings.slow_charge_s, min(math.ceil(stay_s(call, self.parts.clock)), SLOW_MAX_S)
        )

    def _with_found_cable(self, call: Cfp, buyer: bytes) -> Needs | Refusal:
        """Return a request's needs, with the outlet if its car searches one; or else a refusal."""
        if call.car is None:
            return call.needs
        if call.needs.place:  # This comes before all other refusals, which would hide the cable.
            return self._why_cable_is_gone(call.needs.place, call.car, call.is_rest) or call.needs
        if call.car.plugged_s is None:
            return call.needs
        outlets, places = self.parts.site.outlets.values(), self.parts.places
        places.expire(outlets, self.parts.clock.story_s())
        found = find_cable(call.car, buyer, outlets=outlets, places=places)
        if isinstance(found, Refusal):
            return found
        return msgspec.structs.replace(call.needs, place=found.name)

    def _why_cable_is_gone(self, name: str, car: CarDetails, has_charged: bool) -> Refusal | None:
        """Return a refusal if an outlet no longer has the cable that a request describes."""
        if (outlet := self.parts.site.outlets.get(name)) is None:
            return None
        if car.plug_in:
            return self.parts.plug_ins[name].refusal_for(car.plug_in, has_charged=has_charged)
        if car.waited_s and self.parts.plug_ins[name].has_missed_cable(car.waited_s):
            return OTHER_CABLE
        return check_cable(car, outlet=outlet, places=self.parts.places) if car.plugged_s else None

    def _outlet_to_offer(self, memory: DialogueState, call: Cfp) -> Outlet | Refusal:
        """Return the outlet that a buyer names, or the best free one, or else a refusal."""
        site, clock, name = self.parts.site, self.parts.clock, call.needs.place or ""
        meant = [site.outlets[name]] if name in site.outlets else list(site.outlets.values())
        self.parts.places.expire(meant, clock.story_s())
        site.retry_faulty(clock.story_s())
        if not name and (own := site.outlet_of(memory.partner)):  # Its car has stayed there.
            return own
        if self.parts.power.suspicions.awaiting_test(name) is TroubleKind.START:
            return Refusal.of(REPLUG)

        is_on_its_way = call.needs.arrival_us > clock.now_us() + CLOCK_SKEW_MAX_US
        outlet = self._free_outlet(memory, call, meant, is_on_its_way=is_on_its_way)
        if isinstance(outlet, Outlet):
            return outlet

        # A buyer that stands at one certain outlet may get it although a sale runs there.
        is_at_outlet = not is_on_its_way and len(meant) == 1 and name in {"", meant[0].name}
        if is_at_outlet and self._is_open_during_sale(meant[0], memory.partner):
            return meant[0]
        return outlet

    def _free_outlet(
        self, memory: DialogueState, call: Cfp, meant: list[Outlet], *, is_on_its_way: bool
    ) -> Outlet | Refusal:
        """Return the best outlet that is free for a buyer, or why there is none."""
        site, places, buyer = self.parts.site, self.parts.places, memory.partner
        name = call.needs.place or ""
        if not name and all(each.fault for each in meant):
            return Refusal.of(why_none_is_free(meant))
        supplied = [each for each in meant if self.parts.power.can_supply(each.name)]
        if name in site.outlets and not supplied:
            return Refusal(f"outlet {name!r} has too little power now", Cause.LOW_POWER)

        # The choices are groups of outlets, such as those with the buyer's car, then empty ones.
        # A group is only offered if all outlets of the earlier ones are taken.
        strongest = sorted(supplied, key=lambda outlet: (-outlet.power_w_max, outlet.name))
        choices = places.choose_or_refuse(buyer, name, strongest)
        if isinstance(choices, Refusal):
            return choices
        if is_on_its_way:  # Then a car that another account has paid for cannot be its own.
            choices = tuple(
                [each for each in group if not places.has_other_payer(each.name, buyer)]
                for group in choices
            )
            if not any(choices):
                return Refusal(
                    "a car that was served for another account is still plugged in", Cause.IN_USE
                )

        for group in self.choice.ranked(choices, call, buyer) if self.choice else choices:
            if (outlet := self.on_offer.free(memory, group)) is not None:
                return outlet
        if name and places.yields(meant[0]):  # It is reserved, but an earlier buyer did not start.
            return meant[0]
        return Refusal.of(why_none_is_free(site.outlets.values()))

    def _is_open_during_sale(self, outlet: Outlet, buyer: bytes) -> bool:
        return self.reservations.sale_giving_way(outlet, buyer) is not None

    def _tariff_to_offer(
        self, memory: DialogueState, call: Cfp, counter: Counter | None, *, outlet: Outlet
    ) -> Tariff | Refusal:
        """Return the tariff for an offer, lowered if the buyer has made a counter-offer."""
        pricing, site, buyer = self.settings.pricing, self.parts.site, memory.partner
        if counter is not None and memory.terms is not None:
            return conceded_tariff(
                memory.terms.tariff, counter.tariff, floor_percent=pricing.floor_percent
            )

        public = self._public_tariff(call)
        # A car that can wait for the sun pays less, unless it once failed to wake up.
        wakes_up = buyer not in site.sleepers
        has_minimum = call.car is not None and call.car.minimum_wh > 0  # It starts in the dark.
        if wakes_up and not has_minimum and self._would_wait_for_sun(call.needs, outlet):
            public = scaled_tariff(public, (ElementKind.ENERGY,), pricing.waits_percent)
        tariff = self.prices.tariff_for(
            buyer, call, public=public, place=outlet.name, places=site.outlets.values()
        )
        if call.is_rest and not isinstance(tariff, Refusal):
            return self.start_fees.tariff_for_rest(tariff, buyer, outlet.name)
        return tariff

    def _would_wait_for_sun(self, needs: Needs, outlet: Outlet) -> bool:
        """Return whether a car can wait; one with fewer phases counts as needing more energy."""
        if self.sun is None:
            return False
        if phases_of(self.parts.drivers[outlet.name]) and (phases := _named_phases(needs)):
            slowdown = outlet.slowdown(needs.power_w_max, phases=phases)
            needs = replace(needs, energy_wh=round(needs.energy_wh * slowdown))
        return self.sun.would_wait(needs, outlet_w=outlet.power_w_max)

    def _public_tariff(self, call: Cfp) -> Tariff:
        if self._follows_clock(call):
            return self.coming_prices.tariff(load=self.parts.site.load)
        return self.tariff_at(call.needs.arrival_us)

    def _follows_clock(self, call: Cfp) -> bool:
        """Return whether an offer holds the coming prices, which earlier releases cannot read."""
        return call.ready_by_us is not None and self.settings.pricing.has_schedule

    def tariff_at(self, arrival_us: int, *, load: float | None = None) -> Tariff:
        """Return the tariff for an arrival (0 means now), by default at the present load."""
        clock = self.parts.clock
        return present_tariff(
            self.settings.pricing,
            load=self.parts.site.load if load is None else load,
            at_s=clock.story_s(),
            at_us=clock_us(self.settings.clock, now_us=clock.now_us(), arrival_us=arrival_us),
        )


class KioskOffers(ChargingOffers):
    """The offers for the site's own kiosks, whose visitors pay first, plug in and walk away."""

    def _is_open_during_sale(self, outlet: Outlet, buyer: bytes) -> bool:
        """Also give a price for an outlet that is sold, as long as it sees no car."""
        places, is_sold = self.parts.places, outlet.state is PlaceState.OCCUPIED
        is_empty = not places.has_car(outlet.name) and not cable_of(self.parts.drivers[outlet.name])
        awaits_car = is_sold and is_empty and places.admits(outlet.name, buyer)
        return super()._is_open_during_sale(outlet, buyer) or awaits_car

    def _public_tariff(self, call: Cfp) -> Tariff:
        """Keep the price to which a visitor has agreed: neither load nor a later hour raises it."""
        if self._follows_clock(call):
            return self.coming_prices.tariff(load=0.0, shown_at_us=call.priced_at_us)
        present = self.tariff_at(call.needs.arrival_us, load=0.0)
        if not call.priced_at_us:
            return present

        clock = self.parts.clock
        ago_s = max(0, clock.now_us() - call.priced_at_us) / US_PER_S * clock.speed
        shown = present_tariff(
            self.settings.pricing,
            load=0.0,
            at_s=clock.story_s() - ago_s,
            at_us=clock_us(self.settings.clock, now_us=min(call.priced_at_us, clock.now_us())),
        )
        return min(present, shown, key=lambda each: each.price(ElementKind.ENERGY))


def _place_offers(settings: ChargerSettings, clock: Clock, account: bytes) -> PlaceOffers:
    return PlaceOffers(
        Outlet.kind,
        clock,
        seller=account,
        kept_s=settings.reservation_s,
        idle_s=settings.pricing.idle_grace_s,
        outage_s=settings.ledger.outage_s,
    )


# --- reservations


class OutletReservations:
    """Keeps outlets for buyers from their agreement to their start.

    Args:
        deliveries: The running sales, by dialogue.
    """

    def __init__(
        self,
        settings: ChargerSettings,
        parts: SiteParts,
        deliveries: Mapping[bytes, OutletDelivery],
    ) -> None:
        self._has_fee = bool(settings.pricing.tariff.price(ElementKind.RESERVATION))
        self._parts, self._clock, self._places = parts, parts.clock, parts.places
        self._deliveries = deliveries
        self._tasks: set[asyncio.Task[None]] = set()
        self.since_s: dict[bytes, float] = {}
        """When each dialogue's outlet was reserved. [simulated s]"""
        self.plug_ins: dict[bytes, int] = {}
        """The plug-in for which each dialogue was agreed; 0 if there was none."""

    def reserve_or_refuse(self, terms: Terms) -> Refusal | None:
        """Reserve the agreed outlet until the latest arrival, or return a refusal."""
        outlet = self._parts.site.outlets.get(terms.place)
        if outlet is None:
            return Refusal(f"outlet {terms.place!r} no longer exists", Cause.NO_SUCH_PLACE)
        self.plug_ins.setdefault(terms.dialogue, self._parts.plug_ins[outlet.name].binding_number())
        if self._places.yields(outlet) or self.sale_giving_way(outlet, terms.buyer):
            return None  # Others have kept the power from its car: the first to start gets it.
        outlet.release(terms.buyer)  # See `keep_for_staying_car`.
        try:
            outlet.reserve(terms.dialogue, until_s=kept_until_s(self._clock, terms))
        except PlaceTakenError as error:
            del self.plug_ins[terms.dialogue]
            return Refusal.of(str(error))

        self.shorten(outlet)
        self.since_s.setdefault(terms.dialogue, self._clock.story_s())
        if keeper := reservation_of(self._parts.drivers[outlet.name]):
            for_s = outlet.until_s - self._clock.story_s()
            task = asyncio.create_task(
                reserve_at_device(keeper, terms.dialogue, for_s=for_s, ports=self._parts.ports)
            )
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
        return None

    def keep_for_staying_car(self, visit: ChargingVisit, call: Cfp | None) -> None:
        """After a sale, reserve a simulated outlet under the buyer's key if its car stays.

        A real outlet sees that a cable is still in. A simulated one knows only the request.
        """
        clock, now_s = self._clock, self._clock.story_s()
        left_s = stay_s(call, clock, plugged_in_s=now_s - visit.agreed.began_at_s)
        if visit.charging_s > visit.terms.limits.time_s_max and not visit.has_all:
            left_s = max(left_s, ASKS_AGAIN_S * clock.speed)
        if left_s and visit.meter.has_delivered and visit.outlet.state is PlaceState.FREE:
            visit.outlet.reserve(visit.terms.buyer, until_s=now_s + left_s)

    def shorten(self, outlet: Outlet) -> None:
        """Shorten the reservation of an outlet with a connected cable, if reservations are free."""
        if not self._has_fee:
            self._places.keep_briefly(outlet)

    async def cancel(self, terms: Terms) -> None:
        """Free the outlet of a buyer that has not started."""
        if (outlet := self._parts.site.outlet_of(terms.dialogue)) is not None:
            self._places.note_missed(outlet.name)
            outlet.release(terms.dialogue)
            await cancel_at_device(self._parts.drivers[outlet.name], self._parts.log)

    async def close(self) -> None:
        """Stop telling devices of reservations."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def sale_giving_way(self, outlet: Outlet, buyer: bytes) -> OutletDelivery | None:
        """Return the sale at an outlet if a buyer may take over from it."""
        delivery = self._deliveries.get(outlet.dialogue)
        return delivery if delivery is not None and delivery.gives_way_to(buyer) else None

    async def take_for_present_car(self, terms: Terms) -> None:
        """Reserve a connected car's outlet when its buyer starts, if it is free or gives way."""
        latest_us = self._clock.now_us() + (PRESENT_KEPT_S + 1) * US_PER_S
        if not self._places.has_car(terms.place) or terms.start_by_us > latest_us:
            return  # An agreement for a connected car leaves little time to start.

        outlet = self._parts.site.outlets[terms.place]
        if (delivery := self.sale_giving_way(outlet, terms.buyer)) is not None:
            delivery.give_way()
            with contextlib.suppress(TimeoutError):
                async with self._clock.timeout(TAKE_OVER_S):
                    while delivery.visit.has_outlet:
                        await self._clock.sleep(FREE_CHECK_INTERVAL_S)
        if outlet.state is PlaceState.FREE:
            outlet.reserve(terms.dialogue, until_s=kept_until_s(self._clock, terms))


def _named_plug_in(call: Cfp | None) -> int:
    """Return the plug-in that a buyer's purchase is bound to already; 0 if there is none."""
    return call.car.plug_in if call is not None and call.car is not None else 0


def _named_phases(needs: Needs) -> int:
    """Return the number of phases that a car has named; 0 if it has named no valid one."""
    return needs.phases if isinstance(needs.phases, int) and 0 < needs.phases <= PHASES else 0
