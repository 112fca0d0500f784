"""The place of one sale, from the buyer's acceptance until its car arrives.

Usually the place is *reserved* at once. If the buyer's account cannot pay yet (a *newcomer*), or
the buyer lacks the free minutes, the place is only *claimed*: others are offered it as a last
choice. A claim becomes a reservation as soon as the buyer is entitled to one.

The *free minutes* are the daily time for which a seller reserves places without a fee
(`PlaceAllowance`).
"""

import math
from functools import partial

from structlog.typing import FilteringBoundLogger

from ledger_core import RefusedError, format_money
from ledger_core.units import US_PER_S
from tangleway.negotiation import (
    AnyReason,
    Cause,
    Command,
    Explanation,
    Instant,
    Refusal,
    SellerDialogue,
    Service,
    Start,
    Terms,
    cause_of,
    explain,
)
from tangleway.runtime.places.places import (
    NEWCOMER_CHECK_PAUSES_S,
    NEWCOMER_WAIT_S,
    ReservationBook,
    UnfundedBuyer,
)
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.sessions.offers import is_inside
from tangleway.runtime.sessions.seller.device_calls import (
    DEVICE_ERRORS,
    DeviceCallQueue,
    call_or_default,
)
from tangleway.runtime.sessions.seller.interface import BaseSeller
from tangleway.runtime.sessions.seller.offline_exit import OfflineExit
from tangleway.runtime.sessions.session import Session
from tangleway.runtime.sessions.settlement.payment_collector import PaymentCollector

ALLOWANCE_CHECK_S = 5.0
"""Interval for checking whether a claimed place may be reserved now. [real s]"""

FUNDS_CHECK_S = 30.0
"""Interval for checking that the buyer of a reserved item still has its price. [real s]"""

NO_OPEN_HOLD = "the ledger does not have this hold, or it is closed"

CANNOT_PAY = Explanation("the account cannot pay for this item: add money to it", Cause.NO_MONEY)


class PlaceReservation:
    """The reservation of one sale. Its results return to the sale as steps of the dialogue.

    A usual sale calls `reserve`, then `admit_car`, and at last `end`.

    Args:
        book: The buyers that are expected; shared by all sales of one seller.
    """

    def __init__(
        self,
        session: Session,
        dialogue: SellerDialogue,
        *,
        runtime: Runtime,
        seller: BaseSeller,
        book: ReservationBook,
        devices: DeviceCallQueue,
        payment: PaymentCollector,
        offline_exit: OfflineExit,
        log: FilteringBoundLogger,
    ) -> None:
        self._session = session
        self._dialogue = dialogue
        self._memory = dialogue.memory
        self._clock = runtime.clock
        self._journal = runtime.journal
        self._seller = seller
        self._book = book
        self._devices = devices
        self._payment = payment
        self._offline_exit = offline_exit
        self._log = log

    # The agreement.

    async def reserve(self, terms: Terms) -> None:
        """Reserve a place; if necessary, first check that the buyer can pay."""
        call = self._memory.call
        if terms.service.on_hold and call and not await is_inside(call, self._journal):
            self._session.start_task(self._reserve_or_claim(terms))  # Every charge goes here.
        elif self._reserves_item:
            self._session.start_task(self._reserve_or_claim(terms))
            self._session.start_task(self._watch_funds(terms), endless=True)
        elif call and call.needs.time_s <= 0 and self._seller.defers_payment:
            self._session.start_task(self._reserve_or_defer(terms))
        else:
            self._reserve_and_confirm(terms)

    async def _reserve_or_claim(self, terms: Terms) -> None:
        """Confirm the agreement; reserve the place now, or as soon as the buyer is entitled."""
        is_funded = await self._book.reserve(terms, self._newcomer(), permit=self._memory.permit)
        if self._memory.ended:
            self.end()
        elif is_funded and self._pay_for_keeping(terms):
            self._reserve_and_confirm(terms)
        else:
            self._claim(terms, is_funded=is_funded)
            self._confirm(terms)

    async def _reserve_or_defer(self, terms: Terms) -> None:
        """Let a customer leave and pay later if it cannot pay now; otherwise reserve its place."""
        if deferral := await self._offline_exit.grant_deferral(terms):
            self._session.post(partial(self._dialogue.declined, deferral.notice))
        else:
            self._reserve_and_confirm(terms)

    def _reserve_and_confirm(self, terms: Terms) -> None:
        if refusal := self._reserve_place(terms):
            self._session.post(partial(self._dialogue.declined, explain(refusal)))
        else:
            self._confirm(terms)

    def _reserve_place(self, terms: Terms) -> Refusal | None:
        """Ask the seller backend to reserve a place; return its refusal, if any."""
        return call_or_default(
            partial(self._seller.reserve_or_refuse, terms),
            otherwise=Refusal("the place cannot be reserved"),
            log=self._log,
            what="whether a place is kept",
        )

    def _confirm(self, terms: Terms) -> None:
        reserved_s = math.ceil(self._story_s_until(terms.start_by_us))
        self._session.post(partial(self._dialogue.reserved, reserved_s=reserved_s))

    def _story_s_until(self, at_us: int) -> float:
        return max(0, at_us - self._session.now().at_us) / US_PER_S * self._clock.speed

    # The arrival, and the end.

    async def admit_car(self, start: Start) -> bool:
        """Return whether the place accepts the car; if not, withdraw and release the hold."""
        is_newcomer = self._book.is_newcomer(self._memory.dialogue)
        self.end()
        if self._reserves_item:
            if is_newcomer and not await self._book.is_funded(
                self._dialogue.terms, permit=self._memory.permit
            ):
                await self._session.do(partial(self.withdraw_offer, CANNOT_PAY, b""))
                return False
        elif is_newcomer and not await self._payment.has_open_hold(start.hold):
            await self._session.do(partial(self.withdraw_offer, NO_OPEN_HOLD, b""))
            return False
        try:
            await self._devices.call(lambda: self._seller.arrived(self._memory))
        except DEVICE_ERRORS as error:
            await self._session.do(
                partial(self.withdraw_offer, _why_not_admitted(error), start.hold)
            )
            return False
        self.look_for_car()
        return True

    def look_for_car(self) -> None:
        """Tell the dialogue whether the place is still empty, while a deposit depends on it."""
        if self._memory.deposit or self._memory.suspended_deposit:
            state = self._seller.delivery_state(self._dialogue.terms)
            self._dialogue.is_place_empty = state.is_empty

    def withdraw_offer(self, reason: AnyReason, hold: bytes, now: Instant) -> list[Command]:
        """Withdraw the offer, even if the buyer has already arrived, and release its holds.

        Args:
            hold: Id of a hold that the dialogue may not know yet; empty for none.
        """
        commands = self._dialogue.declined(reason, now)
        for each in dict.fromkeys((hold, self._memory.hold)):  # The latter secures a deposit.
            if each:
                self._session.start_task(self._payment.release_spare(each))
        return commands

    def end(self) -> None:
        """Stop expecting the buyer."""
        self._book.end(self._memory.dialogue)

    # Claimed places.

    def _pay_for_keeping(self, terms: Terms) -> bool:
        """Spend the buyer's free minutes, unless a fee keeps the place; return False if too few."""
        if not self._seller.has_places:
            return True  # Without places, nobody is kept out.
        if self._dialogue.is_deposit_secured:
            return True
        # With a fee, only the minute in which the deposit is on its way is free.
        until_us = self._session.now().at_us if terms.needs_deposit else terms.start_by_us
        return self._book.allowance.spend(terms, until_us=until_us)

    def _claim(self, terms: Terms, *, is_funded: bool) -> None:
        """Claim a place until its buyer is entitled to a reservation."""
        if self._seller.has_places:
            self._session.post(partial(self._dialogue.place_claimed, is_claimed=True))
            left_s = self._story_s_until(terms.start_by_us)
            self._seller.claim(terms, for_s=left_s if is_funded else NEWCOMER_WAIT_S)
        self._session.start_task(self._reserve_later(terms), endless=True)

    async def _reserve_later(self, terms: Terms) -> None:
        """Reserve a claimed place when the buyer has the money, and pays for keeping it."""
        if self._book.is_newcomer(terms.dialogue):
            await self._await_money(terms)

        while self._book.is_expected(terms.dialogue):
            if self._pay_for_keeping(terms):
                if refusal := self._reserve_place(terms):
                    await self._session.do(partial(self.withdraw_offer, explain(refusal), b""))
                else:
                    self._session.post(partial(self._dialogue.place_claimed, is_claimed=False))
                return
            await self._clock.sleep(ALLOWANCE_CHECK_S)

    def _newcomer(self) -> UnfundedBuyer:
        """Return the buyer as one that may have to wait for its money, with a way to dismiss it."""
        sentence = "too many buyers without money are waiting: ask again when your account can pay"
        reason = Explanation(sentence, Cause.ASK_AGAIN)
        return UnfundedBuyer(
            self._memory.peer, lambda: self._session.post(partial(self.withdraw_offer, reason, b""))
        )

    async def _await_money(self, terms: Terms) -> None:
        """Wait until a new buyer's account can pay; withdraw the offer if that takes too long."""
        for pause_s in NEWCOMER_CHECK_PAUSES_S:
            await self._clock.sleep_story(pause_s)
            await self._book.reserve_if_funded(terms, permit=self._memory.permit)
            if not self._book.is_newcomer(terms.dialogue):
                return  # The money or the car has arrived.

        needed = format_money(terms.limits.amount_max)
        reason = Explanation(
            f"the account needs {needed} for this place, and they have not arrived", Cause.NO_MONEY
        )
        await self._session.do(partial(self.withdraw_offer, reason, b""))

    # Items, which are reserved without a hold.

    @property
    def _reserves_item(self) -> bool:
        return self._memory.service is Service.ITEM and self._seller.has_places

    async def _watch_funds(self, terms: Terms) -> None:
        """Withdraw an item's reservation if its buyer's money has gone: no hold secures it."""

        def withdraw(now: Instant) -> list[Command]:
            # The buyer may have arrived and paid while the node was asked.
            return self.withdraw_offer(CANNOT_PAY, b"", now) if self._memory.awaits_car else []

        while not self._memory.has_arrived:
            await self._clock.sleep(FUNDS_CHECK_S)
            if not self._memory.is_only_claimed and not await self._book.is_funded(
                terms, permit=self._memory.permit
            ):
                await self._session.do(withdraw)

    # Restarts.

    def restore(self) -> None:
        """Give the sale its place again, unless that was only claimed."""
        if self._memory.awaits_car and self._memory.is_only_claimed:
            return
        restore = partial(self._seller.restore, self._memory)
        call_or_default(
            restore, otherwise=None, log=self._log, what="which place an old session has"
        )

    async def check_again(self, terms: Terms) -> None:
        """After a restart, check again whether the buyer can pay; a claim remains a claim."""
        if self._reserves_item:
            self._session.start_task(self._watch_funds(terms), endless=True)
        elif not terms.service.on_hold:
            return
        is_funded = await self._book.reserve(terms, self._newcomer(), permit=self._memory.permit)
        if self._memory.is_only_claimed:
            self._claim(terms, is_funded=is_funded)
        elif not is_funded:
            self._session.start_task(self._reserve_later(terms), endless=True)


def _why_not_admitted(error: Exception) -> Explanation:
    """Return the refusal for an error at a car's arrival: a device's failure, unless it refuses."""
    is_refusal = isinstance(error, RefusedError) or isinstance(error.__cause__, RefusedError)
    if is_refusal or cause_of(error):
        return Explanation.of(error)
    return Explanation(str(error), Cause.DEVICE_FAULT)
