"""Runs one purchase with a card from start to end, for `tangleway.buy` and `tangleway buy`.

A purchase may need several agreements with the seller. They form one `Visit`, which is saved, so
that a purchase can continue after a crash.
"""

import os
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import msgspec

from ledger_core import InputError, UnavailableError, format_cost
from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.basics.python_versions import time_limit
from tangleway.buying import (
    CardBuyer,
    OfferRefusedError,
    PrepaidCard,
    PurchaseOrder,
    PurchaseProgress,
    PurchaseResult,
    RunningPurchase,
    Visit,
    follow_seller,
)
from tangleway.dashboard import state_folder
from tangleway.negotiation import DialogueEnd, Ending, Service
from tangleway.negotiation.messages import only_asked
from tangleway.settings import UNITS, quantity
from vehicle_agent.real import is_recent_toll

DRIVEN_AFTER_US = 15 * S_PER_MINUTE * US_PER_S
"""If a car is plugged in this long after an interrupted charge, it is assumed to have driven, and
needs the whole order again. Before that, the charge continues. [µs]"""

STOP_TIMEOUT_S = 10.0
"""How long an interrupted program waits for the payment of what was delivered. After that, its next
purchase completes the payment. [real s]"""

FREE_CROSSING = "the crossing is free"

Watch = Callable[[PurchaseProgress], object]


def folder_of(card: PrepaidCard, kind: str = "cards") -> Path:
    """Return the folder with a card's journal and receipts; `kind` is `cards` or `sellers`."""
    return state_folder(os.environ) / kind / card.key_pair.public_key.hex()[:16]


def receipt_of(card: PrepaidCard, result: PurchaseResult) -> Path | None:
    """Return the file with the receipt of a purchase; None if it has none."""
    file = folder_of(card) / "receipts" / f"{result.dialogue}.json"
    return file if file.exists() else None


def positive_quantity(text: str | None, unit: str, *, option: str) -> int | None:
    """Return a text such as `10 kWh` in Wh or s.

    Raises:
        InputError: It is not a positive quantity.
    """
    if text is None:
        return None
    try:
        found = int(quantity(str(text), UNITS[unit], is_whole=True))
    except ValueError as error:
        raise InputError(f"{option}: {error}") from error
    if found <= 0:
        raise InputError(f"{option}: {text!r} must be more than 0")
    return found


async def with_current_seller(buyer: CardBuyer, order: PurchaseOrder) -> PurchaseOrder:
    """Return an order for the seller's current key, if it has replaced the one that is named."""
    with suppress(UnavailableError):  # A parked car can leave while the ledger is offline.
        current = await follow_seller(buyer.runtime, order.seller)
        if "@" in order.seller:
            return msgspec.structs.replace(order, seller=current)
    return order


def _free_crossing(gate: str) -> PurchaseResult:
    """Return the result at a gate that has opened without an agreement."""
    return PurchaseResult(
        service=str(Service.TOLL),
        seller=gate,
        place=gate,
        state=str(DialogueEnd.REFUSED),
        reason=FREE_CROSSING,
        energy_wh=0,
        time_s=0,
        paid=0,
        dialogue="",
    )


class PurchaseLoop(ABC):
    """Makes agreements until an order is met, and continues one that a crash has interrupted.

    A subclass talks to the person or program that buys.
    """

    def __init__(self, buyer: CardBuyer, order: PurchaseOrder) -> None:
        self._buyer = buyer
        self._order = order

    async def buy(self) -> PurchaseResult:
        """Buy, and return the result.

        Raises:
            InputError: The buyer must confirm the car, but cannot be asked.
            RefusedError: There is no such offer, or the buyer declined it.
            UnavailableError: The seller or the node is offline.
        """
        _, result = await self.buy_and_keep()
        if not result.is_inside:
            await self._buyer.forget()
        return result

    async def buy_and_keep(self) -> tuple[Visit, PurchaseResult]:
        """Like `buy`, but the visit stays saved until the caller has passed the result on."""
        visit = await self._open_visit()
        if (result := await self._paid_before_crash(visit)) is None:
            try:
                purchase = self._buyer.follow(visit) or await self._begin(visit)
            except OfferRefusedError as error:
                if error.why is not Ending.ENTRY_OPENS or visit.entry:
                    raise
                return visit, _free_crossing(self._order.seller.partition("@")[0])
            result = await self._follow_to_end(purchase, visit)

            while (rest := await self._buy_rest(visit)) is not None:
                self._emit("The agreement has ended, and a new one continues your purchase.")
                result = await self._follow_to_end(rest, visit)

        if result.is_inside and visit.stay is None:  # The driver has said that the car has left.
            result = msgspec.structs.replace(result, is_inside=False)
        return visit, result

    @abstractmethod
    def _emit(self, news: str) -> None:
        """Report something that needs no answer."""

    @abstractmethod
    async def _begin(self, visit: Visit) -> RunningPurchase:
        """Get an offer, and accept it."""

    @abstractmethod
    async def _follow_to_end(self, purchase: RunningPurchase, visit: Visit) -> PurchaseResult:
        """Wait for the end of a visit's latest agreement, and return the result of the visit."""

    async def _buy_rest(self, visit: Visit) -> RunningPurchase | None:
        """Make a visit's next agreement; None if it needs none."""
        return await self._buyer.buy_rest(visit)

    async def _open_visit(self) -> Visit:
        """Return the interrupted visit if it is for the same order; otherwise a new one."""
        visit = await self._buyer.interrupted_visit(self._order)
        if visit is None:
            return self._buyer.new_visit(self._order)
        if visit.running is not None:
            self._emit("Your charge was never interrupted: it goes on.")
            return visit

        now_us = self._buyer.runtime.clock.now_us()
        latest = visit.latest
        if latest is not None and latest.service is Service.TOLL:
            gate = f"{latest.partner_name}@{latest.partner.hex()}"
            name, _, digits = self._order.seller.partition("@")
            is_same_gate = gate.startswith(f"{name}@{digits}")
            continues = is_same_gate and is_recent_toll(latest, now_us=now_us)
        else:
            continues = visit.is_continued_by(self._order, now_us=now_us)
            continues = continues and not await self._has_driven_since(visit)
        self._emit(
            f"Your purchase at {visit.record.order.seller} was interrupted after"
            f" {format_cost(visit.cost)}" + (", and continues." if continues else ".")
        )
        return visit if continues else self._buyer.new_visit(self._order)

    async def _has_driven_since(self, visit: Visit) -> bool:
        """Return whether the site has seen a new cable long after a visit's latest energy."""
        if not visit.energy_wh:
            return False
        offer = await self._buyer.price(self._order)
        await self._buyer.decline(offer, only_asked("the buyer asks only for the cable"))
        return (offer.plugged_us or offer.asked_at_us) > visit.delivered_us + DRIVEN_AFTER_US

    async def _paid_before_crash(self, visit: Visit) -> PurchaseResult | None:
        """Return the result of a toll or item that an interrupted visit has already paid."""
        latest = visit.latest
        if latest is None or latest.service.on_hold:
            return None
        result = await self._buyer.result_of(latest.dialogue.hex())
        return result if result is not None and result.paid else None


class ProgramPurchase(PurchaseLoop):
    """A purchase for a program: its arguments answer what the command would ask."""

    def __init__(
        self,
        buyer: CardBuyer,
        order: PurchaseOrder,
        *,
        is_my_car: bool,
        watch: Watch | None,
        until: Watch | None,
    ) -> None:
        super().__init__(buyer, order)
        self._is_my_car = is_my_car
        self._watch = watch
        self._until = until

    def _emit(self, news: str) -> None:
        self._buyer.runtime.log.info(news)

    async def _begin(self, visit: Visit) -> RunningPurchase:
        offer = await self._buyer.ask_for(visit)
        if (offer.has_unknown_car or offer.may_have_left_us is not None) and not self._is_my_car:
            await self._buyer.decline(offer, "the buyer does not know the car")
            raise InputError(
                f"a car is at {offer.terms.place!r} already: add is_my_car=True if it is yours"
            )
        return await self._buyer.buy(offer, visit=visit)

    async def _follow_to_end(self, purchase: RunningPurchase, visit: Visit) -> PurchaseResult:
        assert visit.latest is not None, "a purchase is an agreement of its visit"
        service = visit.latest.service
        try:
            if service.on_hold:
                await self._watch_delivery(purchase, visit)
        except BaseException:
            # A parked car stays parked, because stopping would open the exit for whoever is there.
            if service is Service.CHARGE:
                with suppress(TimeoutError):
                    async with time_limit(STOP_TIMEOUT_S):
                        await purchase.stop("stopped by the buyer")
                        await purchase.result()
                        await self._buyer.forget()
            raise
        return await purchase.result()

    async def _watch_delivery(self, purchase: RunningPurchase, visit: Visit) -> None:
        is_stopped = False
        async for progress in purchase.progress():
            if progress.has_begun and self._watch is not None:
                self._watch(progress)
            if not is_stopped and progress.has_begun and self._is_over(progress, visit):
                is_stopped = True
                await purchase.stop("stopped by the buyer")

    def _is_over(self, progress: PurchaseProgress, visit: Visit) -> bool:
        if self._until is not None:
            return bool(self._until(progress))
        parked_s = sum(each.bill.usage.stay_s for each in visit.agreements)
        is_parked = visit.latest is not None and visit.latest.service is Service.PARK
        return is_parked and parked_s >= (self._order.time_s or 0)
