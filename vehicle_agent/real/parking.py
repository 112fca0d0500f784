"""A real car's stay in one car park, from the entry until the car is seen outside.

A stay books no time. Each *agreement* puts some hours on hold, and `keep` makes the next one. While
an agreement runs, the exit's camera ends it, so a car needs no position underground. If the owner's
limits allow no further agreement, the time becomes a debt, and `keep` asks that camera instead.
"""

import asyncio
from contextlib import suppress

import msgspec

from ledger_core import RefusedError, UnavailableError, format_cost
from ledger_core.units import S_PER_HOUR, S_PER_MINUTE, US_PER_S
from tangleway.buying import (
    Ending,
    OfferRefusedError,
    OverLimitError,
    PricedOffer,
    PurchaseOrder,
)
from tangleway.negotiation import (
    PAID_LATER,
    UNKNOWN_STAY,
    CarDetails,
    Cause,
    Opening,
    Phase,
    cause_of,
)
from tangleway.negotiation.messages import NO_BAY
from tangleway.runtime import BuyerSession
from vehicle_agent.real.car_buyer import CarBuyer
from vehicle_agent.real.owner_lines import OwnerLines, seller_name
from vehicle_agent.real.queueing import OPEN_AGAIN_S
from vehicle_agent.real.spending import CarBudget
from vehicle_agent.real.troubles import CarTroubleKind, LowCardError

HELD_TIMES_S = (4 * S_PER_HOUR, S_PER_HOUR, 15 * S_PER_MINUTE, S_PER_MINUTE)
"""The times that an agreement may put on hold; the first that the car can afford is taken. [s]"""

HOLD_SHARE = 4
"""A hold should take at most this part of the car's money, so that it can still charge."""

ASK_INTERVAL_S = 5.0
"""How often a car without an agreement asks whether the exit's camera sees it. [real s]"""

RENEWAL_INTERVAL_S = 60.0
"""How often a car tries again to make an agreement, or to pay for a promise. [real s]"""

UNKNOWN_STAY_S = 30 * 24 * S_PER_HOUR
"""How long after a restore a car asks at exits without a saved stay: longer than a holiday. [s]"""

BLIND_OPENINGS = 6
"""How often a car without a position asks whether it still stands at the exit."""

PAYMENT_TIMEOUT_S = 10.0
"""How long a leaving car waits for the ledger; the exit opens without it. [real s]"""

CLOSING_TIMEOUT_S = 45.0
"""How long a car park may take to end an agreement, even one that a crash has cut. [real s]"""


class CarParkVisit:
    """Enters one car park, pays while the car is inside, and leaves.

    Args:
        order: Names the car park, and has the checksum of the car's plate.
    """

    def __init__(
        self, order: PurchaseOrder, buyer: CarBuyer, *, budget: CarBudget, lines: OwnerLines
    ) -> None:
        self._order = order
        self._buyer = buyer
        self._budget = budget
        self._lines = lines
        self._clock = buyer.runtime.clock
        self._lock = asyncio.Lock()
        self._renews_us = 0
        self._blind_openings = 0
        self.visit = buyer.new_visit(order)
        self.is_seen_out = True
        """False from an exit that the car has asked for by its position, until it is behind it."""
        # When each barrier has last opened; 0 if not in this run. [µs since the Unix epoch]
        self.entry_opened_us = 0
        self.exit_opened_us = 0

    async def load(self) -> None:
        """Continue the stay that an earlier run has saved."""
        self.visit = await self._buyer.saved_visit() or self.visit

    @property
    def is_inside(self) -> bool:
        """Whether the car has entered, and has not paid for its way out."""
        return self.visit.stay is not None

    @property
    def may_have_entered(self) -> bool:
        """Whether the car has entered, or its journal may lack that after a recent restore."""
        restored = self._buyer.runtime.restored
        if self.visit.has_begun or restored is None:
            return self.visit.has_begun
        return self._clock.now_us() < restored.restored_at_us + UNKNOWN_STAY_S * US_PER_S

    @property
    def _has_promised(self) -> bool:
        return self.visit.record.order.place == PAID_LATER

    @property
    def _is_from_backup(self) -> bool:
        """Whether the saved stay is older than a restore: the car may be on a later one by now."""
        restored = self._buyer.runtime.restored
        return restored is not None and self.visit.record.began_us < restored.restored_at_us

    @property
    def _stay(self) -> bytes:
        """The id by which the car park knows the stay. After the exit, it uses the account."""
        return self.visit.stay.entry if self.visit.stay else UNKNOWN_STAY

    def _has_just_opened(self, opened_us: int) -> bool:
        """Return whether an opening is so recent that a second request means the same one."""
        return self._clock.now_us() < opened_us + OPEN_AGAIN_S * US_PER_S

    def _with(self, **changes: object) -> PurchaseOrder:
        return msgspec.structs.replace(self._order, **changes)

    # The way in.

    async def enter(self, car: CarDetails) -> None:
        """Open the entry: for a new stay, or once more for one that has begun.

        Raises:
            RefusedError: The entry stays shut.
            UnavailableError: The car park or the node is offline.
        """
        async with self._lock:
            if self.visit.may_be_outside:
                await self._await_end_of_agreement()
                await self._renew()
            if self.is_inside and self._has_just_opened(self.entry_opened_us):
                return
            if self.is_inside and self._is_from_backup:  # It has left in the lost time.
                await self.pause()
                await self._begin_stay(car)
            elif self.is_inside:
                order = self._with(time_s=S_PER_MINUTE, is_at_entry=True, car=car)
                await self._buyer.ask_at_barrier(order, stay=self._stay)
            else:
                await self._begin_stay(car)
            self.entry_opened_us = self._clock.now_us()
            self.exit_opened_us = 0

    async def _begin_stay(self, car: CarDetails) -> None:
        if self._has_promised:
            await self._pay_promise()
        # `has_left` ends an earlier stay about which the car park is in doubt.
        offer = await self._ask_for_time(self._with(car=car, has_left=True), stay=b"")
        self.visit = self._buyer.new_visit(self._order)
        self._blind_openings = 0
        await self._begin(offer)
        self._lines.tell(f"Parking at {offer.deal.memory.partner_name}, {offer.terms.place}.")

    async def _ask_for_time(self, order: PurchaseOrder, *, stay: bytes) -> PricedOffer:
        """Return an offer whose hold leaves money for other purchases, if there is one."""
        balance = await self._buyer.balance()
        money = min(self._budget.left(), balance)
        for time_s in HELD_TIMES_S:
            wanted = msgspec.structs.replace(order, time_s=time_s)
            offer = await self._buyer.price(wanted, stay=stay)
            amount = offer.terms.limits.amount_max
            share = HOLD_SHARE if time_s >= S_PER_HOUR else 1
            if amount * share <= money or offer.terms.place == NO_BAY:
                return offer
            await self._buyer.decline(offer, "the car asks for less time")
        if money == balance:
            raise LowCardError.of(balance, held=await self._buyer.held())
        raise OverLimitError(f"the spending limits leave only {format_cost(money)}")

    async def _begin(self, offer: PricedOffer) -> None:
        purchase = await self._buyer.buy(offer, visit=self.visit)
        async for progress in purchase.progress():
            if progress.has_begun:
                self._lines.end_trouble(self._order.seller)
                return
        if not offer.deal.memory.stands_inside:
            raise OfferRefusedError(offer.deal.memory.reason or "the parking session has not begun")

    # The way out.

    async def leave(self, car: CarDetails) -> None:
        """Pay what is due, whatever the limits are, and have the exit opened.

        Raises:
            RefusedError: The exit stays shut.
            UnavailableError: The car park is offline.
        """
        async with self._lock:
            if not self._has_just_opened(self.exit_opened_us):
                await self._leave(car)

    async def _leave(self, car: CarDetails) -> None:
        session = self._buyer.open_session(self.visit)
        was_inside = self.is_inside
        if session is not None and session.memory.phase is Phase.OPEN:
            await self._check_first_at_exit(car)
            await session.stop("the car leaves")
        await self._await_end_of_agreement()

        has_paid = was_inside and (not self.is_inside or self._was_ended_at_exit)
        if not has_paid:
            offer = await self._buyer.ask_at_barrier(self._with(car=car), stay=self._stay)
            if isinstance(offer, PricedOffer):
                await self._pay_way_out(offer)
                was_inside = True
        self.exit_opened_us = self._clock.now_us()
        if was_inside:
            self.is_seen_out = not car.is_at_barrier or self._was_ended_at_exit
            await self._record_exit()

    async def _check_first_at_exit(self, car: CarDetails) -> None:
        """Raise the exit's refusal, unless it only tells the first car to end its agreement."""
        if not car.is_at_barrier:
            return
        try:
            await self._buyer.ask_at_barrier(self._with(car=car), stay=self._stay)
        except OfferRefusedError as error:
            if cause_of(error) is not Cause.ASK_AGAIN:
                raise

    async def _pay_way_out(self, offer: PricedOffer) -> None:
        # If another car has taken this one's exit long ago, only a lost ticket gets it out.
        is_at_exit = offer.order.car is not None and offer.order.car.is_at_barrier
        is_inside = self.visit.entry or (is_at_exit and not self.is_seen_out)
        if offer.terms.place == NO_BAY and (self._is_from_backup or not is_inside):
            await self._buyer.decline(offer, "the car wants no lost ticket")
            raise OfferRefusedError(
                "this card has no parking session there: pay with the ticket, or by phone"
            )
        if not await self._buyer.reaches_ledger():
            await self.visit.want(self._with(place=PAID_LATER))
            if not await self._buyer.promise(offer):
                raise UnavailableError("the ledger is offline, and the car park takes no promise")
            return

        await self.visit.want(self._order)  # The offer includes any promise.
        try:
            await self._pay_debt(offer)
        except OfferRefusedError as error:
            if error.why is not Ending.PAYS_LATER:  # Only the car park misses the ledger.
                raise
            await self.visit.want(self._with(place=PAID_LATER))

    async def _pay_debt(self, offer: PricedOffer) -> None:
        """Pay the debt that an offer has as its fee, and buy no further time."""
        await self._buyer.buy(offer, visit=self.visit)
        await offer.deal.stop("the car leaves")
        await self._await_end_of_agreement()
        if not offer.deal.memory.is_vouched_for:
            raise OfferRefusedError(offer.deal.memory.reason or "the payment was not taken")

    async def _await_end_of_agreement(self) -> None:
        if (session := self._buyer.open_session(self.visit)) is not None:
            try:
                async with self._clock.timeout(CLOSING_TIMEOUT_S):
                    await _until_billed(session)
            except TimeoutError as error:
                raise UnavailableError("the car park does not answer: try again") from error
            await self._buyer.await_payment(self.visit, within_s=PAYMENT_TIMEOUT_S)

    @property
    def _was_ended_at_exit(self) -> bool:
        latest = self.visit.latest
        return latest is not None and latest.is_vouched_for and latest.ending is Ending.CAR_GONE

    async def _record_exit(self) -> None:
        # A restored backup may have an earlier stay, whose bill was shown when it ended.
        first = self.visit.record.left_after
        await self.visit.record_exit()
        self._blind_openings = BLIND_OPENINGS
        if self._has_promised:
            self._lines.tell("The ledger is offline: the exit opens, and the car pays later.")
        elif self.visit.agreements[first:]:
            self._lines.paid(self.visit, first=first)

    # Between the barriers, and afterwards.

    async def keep(self) -> None:
        """Renew the stay, leave and pay any promise, until none of these is left to do."""
        while self.is_inside or self._has_promised or self._blind_openings:
            if (session := self._buyer.open_session(self.visit)) is not None:
                await _until_billed(session)
            with suppress(RefusedError, UnavailableError):
                async with self._lock:
                    await self._look_after_stay()
            await self._clock.sleep(ASK_INTERVAL_S if self.is_inside else OPEN_AGAIN_S)

    async def _look_after_stay(self) -> None:
        now_us = self._clock.now_us()
        latest = self.visit.latest
        if latest is not None and latest.phase is Phase.OPEN:
            return
        if self.is_inside and self._was_ended_at_exit:
            await self._leave(CarDetails())
        elif now_us >= self._renews_us and (self.is_inside or self._has_promised):
            self._renews_us = now_us + int(RENEWAL_INTERVAL_S * US_PER_S)
            await self._await_end_of_agreement()
            if self.is_inside:
                await self._renew()
            else:
                await self._pay_promise()
        elif self.is_inside:
            await self._leave_if_seen()
        elif self._blind_openings and not self._has_just_opened(self.exit_opened_us):
            # The count stays 0 if the car park refuses, because the car has then driven off.
            further = self._blind_openings - 1
            self._blind_openings = 0
            await self._leave_if_seen()
            self._blind_openings = further

    async def _leave_if_seen(self) -> None:
        """Leave if the exit's camera sees the car; otherwise the car park refuses."""
        car = self._order.car
        if car is not None and car.plate_checksum is not None:
            advert = await self._buyer.find(self._order.seller)
            if advert.details.get("reads_plates"):
                await self._leave(car)

    async def _renew(self) -> None:
        seller = self._order.seller
        try:
            offer = await self._ask_for_time(self._order, stay=self._stay)
        except LowCardError as error:
            line = f"The exit of {seller_name(seller)} may stay shut, because {error}."
            self._lines.report_trouble(seller, line, CarTroubleKind.CARD)
            raise
        except OverLimitError:
            reason = "a limit is reached; the rest is due at the exit"
            self._lines.not_bought(seller, reason, CarTroubleKind.LIMIT)
            raise
        except OfferRefusedError as error:
            if error.why is not Ending.EXIT_IS_FREE:
                raise
            await self._record_exit()  # Staff have let the car out.
            return

        if offer.terms.place != NO_BAY and self._is_from_backup:
            # It may have left in the lost time, which a restored car park does not know either.
            await self._buyer.decline(offer, "the car was restored, and pays at the exit")
            return
        if offer.terms.place != NO_BAY:
            await self._begin(offer)
            self._renews_us = 0
            return
        await self._buyer.decline(offer, "the car wants no lost ticket")
        if self.visit.may_be_outside:
            await self.visit.record_exit()

    async def _pay_promise(self) -> None:
        order = self._with(place=PAID_LATER, car=None)
        offer = await self._buyer.ask_at_barrier(order, stay=UNKNOWN_STAY)
        if offer is Opening.EXIT_ON_PROMISE:  # The car is still on its way out.
            return
        if isinstance(offer, PricedOffer):
            await self._pay_debt(offer)
            self._lines.paid(self.visit)
        await self.visit.want(self._order)
        await self.visit.record_exit()

    async def note_outside(self) -> None:
        """Forget the stay of a car that drives elsewhere; pay first if it has slipped out."""
        async with self._lock:
            if self.is_inside:
                await self.pause()
                order = self._with(time_s=S_PER_MINUTE, has_left=True)
                offer = await self._buyer.ask_at_barrier(order, stay=self._stay)
                if isinstance(offer, PricedOffer) and offer.terms.is_paid_later:
                    await self._pay_debt(offer)
                await self._record_exit()
            if not self._has_promised:
                await self._buyer.forget()
                self.visit = self._buyer.new_visit(self._order)
                self._blind_openings = 0

    async def pause(self) -> None:
        """Pay for the time so far, and leave the car parked."""
        if self.is_inside and self._buyer.open_session(self.visit) is not None:
            await self.visit.end_booking()
            await self._buyer.await_payment(self.visit, within_s=PAYMENT_TIMEOUT_S)


async def _until_billed(session: BuyerSession) -> None:
    """Wait until an agreement needs nothing more from the car."""
    async for memory in session.progress():
        if memory.awaits_ledger or memory.is_vouched_for:
            return
