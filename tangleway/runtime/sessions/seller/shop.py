"""A seller of one item at one price: a wash, a locker, a battery swap.

It is paid at once, like a toll. So the sale has a journal and a receipt, and a delivery that fails
is refunded.
"""

import asyncio
import datetime as dt
import inspect
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import TypeVar

from ledger_core import TOKEN, format_cost
from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds.prices import OWN_CODE_FAILS
from tangleway.alerts.problem import Problem
from tangleway.basics.own_calls import OwnCaller, UnusableAnswerError
from tangleway.basics.own_code import OwnFunctionError, report_alert
from tangleway.negotiation import (
    Cfp,
    Counter,
    DialogueState,
    Element,
    ElementKind,
    Limits,
    Reading,
    Refusal,
    Service,
    Tariff,
    Terms,
)
from tangleway.negotiation.results import checked_refusal
from tangleway.runtime.clock import monotonic_s
from tangleway.runtime.errors import DriverRefusedError
from tangleway.runtime.places.places import Deadlines, terms_for
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.seller_changes import SellerChange
from tangleway.runtime.sessions.seller.device_calls import DEVICE_S
from tangleway.runtime.sessions.seller.interface import BaseSeller
from tangleway.runtime.sessions.seller.main_loop import sell

KEPT_S = 900.0
"""How late a buyer may arrive and still get the agreed price. [simulated s]"""

DELIVERY_FAILED = "the delivery has failed"
TOO_SLOW = f"deliver took over {DEVICE_S:g} s, so its buyer was refunded: let it return sooner"
NEVER_RAN = (
    "deliver is a generator, so it has not run, and its buyer was refunded: remove its yield"
)
RETURNED_FALSE = (
    'deliver returned False, but its buyer has paid: return tw.Refusal("why") for a refund'
)

_Delivered = TypeVar("_Delivered")


@dataclass(frozen=True, kw_only=True)
class ItemSale:
    """An item that is paid, and is to be delivered now."""

    id: str
    """The sale's id, which also names its receipt. After a crash, the same id may come again."""
    item: str
    """What was sold."""
    buyer: str
    """The public key of the buyer's account, hexadecimal."""
    price: float = 0.0
    """What the buyer has paid, as a decimal amount."""
    address: str = ""
    """For a `Seller`: the buyer's address, as in `PriceRequest.address`."""
    time: dt.datetime | None = None
    """For a `Seller`: the local time, as in `PriceRequest.time`."""


class Shop(BaseSeller):
    """The seller of an item.

    Args:
        price: [base units]
        deliver: Hands over the item. If it fails or returns a `Refusal`, the buyer is refunded.
    """

    def __init__(
        self,
        runtime: Runtime,
        *,
        item: str,
        price: int,
        deliver: Callable[[ItemSale], object],
    ) -> None:
        self._runtime = runtime
        self._item = item
        self._price = price
        self._hand_over = deliver
        self._delivered_count = 0
        self._warnings: dict[str, Problem] = {}
        self._deliverer = OwnCaller(
            "deliver",
            agent=runtime.settings.name,
            key="delivery",
            log=partial(runtime.log.error, "a delivery failed, so its buyer is refunded"),
            timeout_s=DEVICE_S,
            moves_devices=True,
        )

    async def run(self, position_m: tuple[float, float] | None) -> None:
        """Sell until cancelled."""
        details = {"item": self._item, **self.price_details()}
        await sell(
            self._runtime, self, service=Service.ITEM, position_m=position_m, details=details
        )

    async def apply_change(self, change: SellerChange) -> None:
        """Ask a new price in all new offers."""
        if change.price is not None:
            self._price = change.price

    def present_conditions(self) -> tuple[int | None, None]:
        """Return the item's price, unless the shop's own code decides it, and no limit."""
        return self._price or None, None

    def price_details(self) -> dict[str, object]:
        """Return the item's price for the advert."""
        return {"prices": {self._item: format_cost(self._price)}}

    def is_new_customer(self, buyer: bytes, call: Cfp) -> bool:
        """Return True, since each request is for a new sale."""
        return True

    @property
    def status(self) -> dict[str, object]:
        return {"item": self._item, "passed": self._delivered_count, "faults": self._faults}

    @property
    def _faults(self) -> Faults:
        return Faults(self._warnings, self._deliverer.alerts)

    def _warn(self, key: str, text: str) -> None:
        """Show a probable mistake in the owner's code until the shop restarts."""
        if key not in self._warnings:
            self._warnings[key] = OWN_CODE_FAILS.quoting(text)
            self._runtime.log.warning("the seller needs attention", alerts={key: text})
            report_alert(self._runtime.settings.name, key, text)

    def offer_or_refuse(
        self, memory: DialogueState, call: Cfp, counter: Counter | None
    ) -> Terms | Refusal:
        # A counter-offer gets the same price again, which the buyer may still accept.
        return self._other_item(call) or self._terms(memory, call, self._price)

    def _other_item(self, call: Cfp) -> Refusal | None:
        if call.service is not Service.ITEM or (call.needs.place or self._item) != self._item:
            return Refusal(f"only {self._item!r} is sold here")
        return None

    def _deadlines(self, call: Cfp) -> Deadlines:
        return Deadlines.of(self._runtime.clock, arrival_us=call.needs.arrival_us, kept_s=KEPT_S)

    def _terms(self, memory: DialogueState, call: Cfp, price: int, *, service_s: int = 0) -> Terms:
        return terms_for(
            memory,
            self._deadlines(call),
            seller=self._runtime.key_pair.public_key,
            place=self._item,
            tariff=Tariff(elements=(Element(kind=ElementKind.FLAT, price=price),)),
            limits=Limits(amount_max=price, time_s_max=service_s),
            slice_amount=price,
            service_s=0,
        )

    def _sale(self, terms: Terms) -> ItemSale:
        return ItemSale(
            id=terms.dialogue.hex(),
            item=terms.place,
            buyer=terms.buyer.hex(),
            price=terms.limits.amount_max / TOKEN,
        )

    async def deliver(self, terms: Terms, demand_w: int) -> None:
        began_s = monotonic_s(self._runtime.clock)
        try:
            await self._deliver_once(self._sale(terms))
        except asyncio.CancelledError:
            if monotonic_s(self._runtime.clock) - began_s > DEVICE_S - 1:  # Else the shop stops.
                self._deliverer.raise_alert(TOO_SLOW)
            raise
        self._delivered_count += 1

    async def _deliver_once(self, sale: ItemSale) -> None:
        await self._call_deliver(partial(self._hand_over, sale), then=lambda: None)

    async def _call_deliver(
        self, deliver: Callable[[], object], *, then: Callable[[], _Delivered]
    ) -> _Delivered:
        """Call an owner's `deliver`; if it has succeeded in time, return what `then` returns.

        Raises:
            DriverRefusedError: It has refused or failed, so its buyer is refunded.
        """

        def check(answer: object) -> tuple[object, _Delivered] | Refusal:
            if inspect.isgenerator(answer) or inspect.isasyncgen(answer):
                raise UnusableAnswerError(NEVER_RAN)
            if isinstance(answer, Refusal):
                return checked_refusal(answer, source="deliver")
            return answer, then()

        timeout = self._runtime.clock.timeout
        outcome = await self._deliverer.call_async(deliver, time_limit=timeout, check=check)
        if isinstance(outcome, OwnFunctionError):
            raise DriverRefusedError(self._reason_for_buyer(outcome)) from outcome
        if isinstance(outcome, Refusal):
            raise DriverRefusedError(outcome.reason)
        answer, delivered = outcome
        if answer is False:
            self._warn("deliver's answer", RETURNED_FALSE)
        return delivered

    def _reason_for_buyer(self, failure: OwnFunctionError) -> str:
        return str(failure.__cause__ or "") or DELIVERY_FAILED

    async def read(self, terms: Terms) -> Reading:
        return Reading(at_us=self._runtime.clock.now_us())
