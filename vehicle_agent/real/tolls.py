"""A real car's tolls at one gate.

A toll stays saved until the program has its result, or the car has driven on. If the same toll is
wanted in that time, as after a crash, it counts as paid.
"""

import asyncio
from contextlib import suppress

import msgspec

from ledger_core import RefusedError, UnavailableError
from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.buying import OfferRefusedError, PurchaseOrder, Visit
from tangleway.negotiation import CarDetails, DialogueState, Opening, Service
from vehicle_agent.real.car_buyer import CarBuyer
from vehicle_agent.real.owner_lines import OwnerLines
from vehicle_agent.real.queueing import OPEN_AGAIN_S

COUNTS_AS_PAID_US = 5 * S_PER_MINUTE * US_PER_S
"""How long an unreported toll counts: longer than a restart, and shorter than a round trip. [µs]"""

REFUND_TIMEOUT_S = 5.0
"""How long a new attempt waits for the refund of a toll that the gate has refused. [real s]"""

SHUT_WHILE_OFFLINE = "the node is offline, and the gate has not opened: call the staff"


def is_recent_toll(purchase: DialogueState, *, now_us: int) -> bool:
    """Return whether a purchase is a toll for which the car may still be at the gate."""
    started = purchase.started if purchase.service is Service.TOLL else None
    return started is not None and now_us <= started.at_us + COUNTS_AS_PAID_US


class TollRoad:
    """Pays at one toll gate.

    Args:
        order: Names the gate and the vehicle's class.
    """

    def __init__(self, order: PurchaseOrder, buyer: CarBuyer, lines: OwnerLines) -> None:
        self._order = order
        self._buyer = buyer
        self._lines = lines
        self._clock = buyer.runtime.clock
        self._lock = asyncio.Lock()
        self.latest: Visit | None = None
        """The latest toll that was paid here."""
        self.opened_us = 0
        """When the gate has last opened; 0 once the car has driven on. [µs since the Unix epoch]"""

    @property
    def has_just_paid(self) -> bool:
        """Whether the car may still be at the gate for its `latest` toll."""
        toll = self.latest.latest if self.latest else None
        return toll is not None and is_recent_toll(toll, now_us=self._clock.now_us())

    async def pay(self, car: CarDetails, *, at_most: int | None = None) -> bool:
        """Open the gate; return whether a toll is due to be reported.

        Raises:
            RefusedError: The gate stays shut.
            UnavailableError: The gate or the node is offline.
        """
        async with self._lock:
            await self._check_refused_toll()
            if not await self._has_unreported_toll():
                return await self._open(car, may_pay=True, at_most=at_most)
            if not self.opened_us:  # The gate may have closed during a restart.
                self.opened_us = self._clock.now_us()
                with suppress(RefusedError, UnavailableError):
                    await self._open(car, may_pay=False)
            return True

    async def open_again(self, car: CarDetails, *, may_pay: bool) -> bool:
        """Open the gate for a car that still stands there; return whether that has cost a toll."""
        async with self._lock:
            # A program's call may have opened the gate a moment ago.
            is_due = self._clock.now_us() >= self.opened_us + OPEN_AGAIN_S * US_PER_S
            if not is_due:
                return False
            await self._check_refused_toll()
            return await self._open(car, may_pay=may_pay)

    async def close_visit(self) -> None:
        """Forget the saved toll, so that the next crossing is paid again."""
        async with self._lock:
            await self._buyer.forget()

    async def _check_refused_toll(self) -> None:
        """Raise an error until a toll that the gate has just refused is void or refunded."""
        visit = await self._buyer.saved_visit()
        if visit is None:
            return
        toll = visit.latest
        if toll is None or not toll.jammed:
            return
        await self._buyer.await_payment(visit, within_s=REFUND_TIMEOUT_S)
        if not toll.ended and not await self._buyer.reaches_ledger():
            raise UnavailableError(SHUT_WHILE_OFFLINE)
        if visit.cost and is_recent_toll(toll, now_us=self._clock.now_us()):
            raise UnavailableError("the last toll is not refunded yet: wait, or call the staff")

    async def _has_unreported_toll(self) -> bool:
        visit = await self._buyer.saved_visit()
        if visit is None:
            return False
        toll = visit.latest
        if toll is None or toll.jammed:
            return False
        is_recent = is_recent_toll(toll, now_us=self._clock.now_us())
        is_result_unknown = is_recent and not toll.opened
        session = self._buyer.open_session(visit) if is_result_unknown else None
        if session:
            await self._buyer.settle([session])
            if not toll.ended:
                raise UnavailableError("the ledger has not confirmed the last toll yet: wait")
        if visit.cost:
            self.latest = visit
        return is_recent and visit.cost > 0

    async def _open(self, car: CarDetails, *, may_pay: bool, at_most: int | None = None) -> bool:
        if self.latest is not None:
            car = msgspec.structs.replace(car, paid_in=self.latest.agreements[-1].dialogue)
        order = msgspec.structs.replace(self._order, at_most=at_most, car=car)
        offer = await self._buyer.ask_at_barrier(order)
        if isinstance(offer, Opening):
            self.opened_us = self._clock.now_us()
            return False
        if not may_pay:
            await self._buyer.decline(offer, "the car has paid")
            raise OfferRefusedError("the car has paid, but is still at the gate: call the staff")

        visit = self._buyer.new_visit(self._order)
        toll = offer.deal.memory
        purchase = await self._buyer.buy(offer, visit=visit)
        if offer.deal.pays_offline and not toll.opened:
            self._lines.not_bought(order.seller, SHUT_WHILE_OFFLINE)
        is_paid = toll.opened
        if not is_paid and not toll.jammed:  # The gate has not answered, so the ledger decides.
            result = await purchase.result()
            is_paid = bool(result.paid)
        if toll.jammed:  # The refusal may also have arrived during that wait.
            raise UnavailableError(SHUT_WHILE_OFFLINE)
        if not is_paid:
            raise OfferRefusedError(toll.reason or "the gate has not taken the payment")
        self.latest = visit
        self.opened_us = self._clock.now_us()
        self._lines.paid(visit)
        return True
