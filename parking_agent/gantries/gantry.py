"""A gantry: a toll gate without a barrier, whose cars pay after they have passed.

A car names the time of its crossing as its arrival, and pays the price of that time. A kiosk names
only a plate, and pays today's price for its oldest unpaid crossing. No answer depends on what the
camera has read, so nobody can ask whether a plate has passed.
"""

import asyncio
from collections.abc import Collection, Mapping
from contextlib import suppress
from pathlib import Path

import msgspec

from ledger_core import InputError, RefusedError, UnavailableError
from ledger_core.units import US_PER_S
from parking_agent.drivers import GateDriver, SensorSetup, load_camera
from parking_agent.gantries.past_prices import PastPrices
from parking_agent.gantries.plate_matching import PlateMatching, expire_plates
from parking_agent.gantries.sold_crossings import SoldCrossings
from parking_agent.gantries.unpaid_crossings import (
    KEPT_US,
    TIMES_LISTED,
    PaidCrossing,
    PhonePayment,
    UnpaidCrossings,
)
from parking_agent.gates.toll_seller import TollGateSeller
from parking_agent.gates.uncollected_tolls import UncollectedTolls
from parking_agent.operator_commands import Verb
from parking_agent.policy import TollPricing
from parking_agent.settings import FREE_FLOW, TollSettings
from tangleway.alerts.faults import Faults
from tangleway.negotiation import (
    Cause,
    Cfp,
    Counter,
    DialogueState,
    Needs,
    Opening,
    Refusal,
    Service,
    Terms,
)
from tangleway.runtime import DevicePorts, Journal, end_tasks
from tangleway.runtime.seller_changes import SellerChange

HAS_PAYMENT = "the gantry already has a payment for this crossing: ask again for its result"


class GantrySeller(TollGateSeller):
    """The seller backend of a gantry. Its delivery deletes a plate from the unpaid crossings."""

    is_gantry = True

    def __init__(
        self,
        settings: TollSettings,
        ports: DevicePorts,
        *,
        account: bytes,
        service: Service = Service.TOLL,
    ) -> None:
        without_devices = msgspec.structs.replace(settings, gantry=False, gate=FREE_FLOW)
        super().__init__(without_devices, ports, account=account, service=service)
        self._sold = SoldCrossings(ports.clock.now_us)
        self._past_prices = PastPrices(settings.pricing)
        self._paying: dict[bytes, PaidCrossing | PhonePayment] = {}
        """The crossings whose payments are on their way to the ledger, by dialogue."""
        self._unpaid = UnpaidCrossings.beside(Path(settings.journal), gantry=settings.name)
        self._matching: PlateMatching | None = None
        self._reading: asyncio.Task[None] | None = None
        if (camera := settings.gate.camera) is not None:
            setup = SensorSetup(
                gate=settings.name,
                options=camera.options,
                clock=ports.clock,
                random=ports.random,
                log=ports.log,
            )
            self._matching = PlateMatching(
                load_camera(camera.driver)(setup),
                self._unpaid,
                clock=ports.clock,
                is_free=self._is_free_for_all,
            )

    async def load(self, journal: Journal) -> None:
        """Read the crossings and the prices of earlier runs."""
        now_us = self._clock.now_us()
        self._past_prices = await PastPrices.load(journal, self._settings.pricing, now_us=now_us)
        await self._sold.load(journal)
        if not self.sells_offline:
            return
        uncollected = await UncollectedTolls.load(journal)
        for toll in uncollected.tolls:
            if toll.ended and not toll.paid:
                self._sold.close(toll, at_us=now_us)

    async def apply_change(self, change: SellerChange) -> None:
        """Ask a new toll for crossings from now on; earlier ones keep the price of their time."""
        await super().apply_change(change)
        if change.price is not None:
            await self._past_prices.add(self._settings.pricing, now_us=self._clock.now_us())

    # A sale.

    async def why_not_at_barrier(self, call: Cfp) -> Refusal | None:
        """Refuse nobody: there is no queue."""
        return None

    def serve_at_barrier(self, memory: DialogueState, call: Cfp) -> Opening | None:
        """Tell a car that its crossing was free or is paid already; None if it must pay."""
        if self._sold.is_sold(memory.partner, call):
            return Opening.ENTRY
        if not self._is_free(memory.partner, call, arrival_us=call.needs.arrival_us):
            return None
        if self._matching:
            crossing = _crossing_in(call, payer=memory.partner)
            if crossing:
                self._matching.add(crossing)
        return Opening.ENTRY

    def offer_or_refuse(
        self, memory: DialogueState, call: Cfp, counter: Counter | None
    ) -> Terms | Refusal:
        """Return the price of a crossing, unless a payment for it is on its way."""
        if self._sold.is_being_paid(memory.partner, call):
            return Refusal(HAS_PAYMENT, Cause.ASK_AGAIN)
        return super().offer_or_refuse(memory, call, counter)

    async def arrived(self, memory: DialogueState) -> None:
        """Accept a payment, unless another one for its crossing has come since the offer."""
        if not self._sold.begin_payment(memory):
            raise RefusedError(HAS_PAYMENT)
        await super().arrived(memory)

    async def deliver(self, terms: Terms, demand_w: int) -> None:
        """Record that a crossing is paid."""
        await super().deliver(terms, demand_w)
        if not self._matching:
            return
        crossing = self._paying.pop(terms.dialogue, None)
        if crossing:
            self._matching.add(crossing)
            await self._matching.save()

    def closed(self, memory: DialogueState) -> None:
        """Record how a sale has ended."""
        super().closed(memory)
        self._sold.close(memory, at_us=self._clock.now_us())
        self._paying.pop(memory.dialogue, None)

    def _record_arrival(self, memory: DialogueState) -> None:
        super()._record_arrival(memory)
        if memory.call and (
            payment := _crossing_in(memory.call, payer=memory.partner) or self._by_phone(memory)
        ):
            self._paying[memory.dialogue] = payment

    def _by_phone(self, sale: DialogueState) -> PhonePayment | None:
        car = sale.call.car if sale.call else None
        if car is None or sale.terms is None or not (car.plate_hash and car.plate_typed_us):
            return None
        return PhonePayment(
            session=sale.dialogue.hex(),
            at_us=self._clock.now_us(),
            vehicle_class=sale.vehicle_class,
            amount=sale.terms.limits.amount_max,
            payer=sale.partner,
            typed_us=car.plate_typed_us,
            plate_hash=car.plate_hash,
        )

    def _ahead_s(self, arrival_us: int) -> float:
        """Return the time until a crossing, which is negative for a past one. [simulated s]"""
        ahead_us = max(-KEPT_US, arrival_us - self._clock.now_us()) if arrival_us else 0
        return ahead_us / US_PER_S * self._clock.speed

    def _pricing_at(self, at_us: int, needs: Needs, /) -> TollPricing:
        """Return the prices of a time, or today's for a class that has been added since."""
        pricing = self._past_prices.at(at_us)
        return pricing if needs.vehicle_class in pricing.classes else self._settings.pricing

    def _is_free_for_all(self) -> bool:
        pricing = self._settings.pricing
        classes = (Needs(vehicle_class=name) for name in pricing.classes)
        return not pricing.hook and all(self._has_no_toll(each, arrival_us=0) for each in classes)

    # Devices and staff.

    async def _connect(self) -> None:
        await super()._connect()
        if self._matching:
            await self._matching.camera.open()
            self._reading = asyncio.create_task(self._matching.run())
        else:
            self._reading = asyncio.create_task(expire_plates(self._unpaid, self._clock))

    async def close(self) -> None:
        """Save the last plates, and disconnect from the camera."""
        await super().close()
        if self._matching and self._reading:
            await self._matching.save()
            await end_tasks(self._reading)
            await self._matching.camera.close()
        elif self._reading:
            await end_tasks(self._reading)

    async def _open_once(self) -> None:
        """Do nothing: there is no barrier."""

    @property
    def gates(self) -> Mapping[str, GateDriver]:
        """No barriers."""
        return {}

    @property
    def faults(self) -> Faults:
        """Problems that need attention."""
        return Faults(super().faults, self._matching.faults if self._matching else {})

    async def staff_facts(self) -> dict[str, object]:
        """Return the prices, and the times of the unpaid crossings without their plates."""
        facts = await super().staff_facts()
        unpaid = await self._matching.unpaid_plates() if self._matching else None
        if unpaid:
            facts["unpaid_plates"] = unpaid
        if self._matching and self._matching.unmatched_by_phone:
            facts["unmatched"] = self._matching.unmatched_by_phone[-TIMES_LISTED:]
        return facts

    async def clear_lines(self, verb: Verb, ids: list[str]) -> str:
        """Dismiss unmatched payments, or remove unpaid crossings; return the result as text.

        Raises:
            InputError: None of them is listed.
            UnavailableError: The list cannot be changed.
        """
        if self._matching is None:
            return await super().clear_lines(verb, ids)
        if verb is Verb.DISMISS:
            if not (count := await self._matching.dismiss(ids)):
                raise InputError("there is no such unmatched payment: see tangleway gate show")
            payments = "1 payment is" if count == 1 else f"{count} payments are"
            return f"{payments} no longer listed; nothing was refunded"

        if not (count := len(await self._matching.remove(ids))):
            raise InputError("this crossing is no longer unpaid: see tangleway gate unpaid")
        crossings = "1 crossing is" if count == 1 else f"{count} crossings are"
        return f"{crossings} {'waived' if verb is Verb.WAIVE else 'settled'}"

    async def note_refunded(self, sessions: Collection[str]) -> None:
        """Stop listing unmatched payments, because staff have refunded them."""
        if self._matching:
            with suppress(UnavailableError):  # The refund is made, and `faults` names the file.
                await self._matching.dismiss(sessions)

    async def pass_by_hand(self, barrier: str, who: str) -> str:
        """Raise an `InputError`, since nothing can be opened."""
        raise InputError("this is a gantry, so it has no barrier to open")


def _crossing_in(call: Cfp, *, payer: bytes) -> PaidCrossing | None:
    """Return the crossing that a request names; None if it names no plate or no possible time."""
    is_possible_time = 0 < call.needs.arrival_us < 2**62
    car = call.car
    if car is None or not car.plate_hash or car.plate_typed_us or not is_possible_time:
        return None
    return PaidCrossing(call.needs.arrival_us, payer, car.plate_hash)
