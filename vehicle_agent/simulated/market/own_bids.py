"""Turns the answers of a car's own function `negotiate` into moves within the car's limits."""

import math
from collections.abc import Mapping
from random import Random

import msgspec

from ledger_core import TOKEN
from tangleway.basics.own_calls import OwnCaller, Timeout
from tangleway.basics.own_code import OwnFunctionError
from tangleway.negotiation import COUNTERS_MAX, DialogueState, Refusal, Tariff
from tangleway.pricing.bidding import (
    Negotiate,
    Negotiation,
    as_decimal,
    ask_for_price,
    quantity_of,
    unit_price,
    with_unit_price,
)
from vehicle_agent.simulated.market.policy import Offer


class OwnBids:
    """A car's side of its negotiation with one seller.

    Args:
        caller: Calls the function, within the time limit that `timeout` measures.
        budget: The most that the purchase may cost. [base units]
        rivals: The unit prices of the car's other offers, by seller. [base units]
    """

    def __init__(
        self,
        strategy: Negotiate,
        *,
        caller: OwnCaller,
        timeout: Timeout,
        budget: int,
        rivals: Mapping[str, int],
    ) -> None:
        self._strategy = strategy
        self._caller = caller
        self._timeout = timeout
        self._budget = budget
        self._rivals = rivals
        self._asks: list[int] = []
        self._bids: list[int] = []

    async def answer(
        self, memory: DialogueState, offer: Offer, *, objection: str
    ) -> Tariff | Refusal | None:
        """Return a counter-offer, a reason to walk away, or None to accept the latest offer.

        Args:
            objection: Which of the car's limits the offer exceeds; empty if none.

        Raises:
            OwnFunctionError: The function has failed, or has returned no price or refusal.
        """
        assert memory.terms is not None, "there is an offer"
        assert memory.call is not None, "an offer follows a call"
        tariff = memory.terms.tariff
        service = memory.service
        ask = unit_price(tariff, service)
        quantity = quantity_of(service, memory.call.needs)
        self._asks.append(ask)
        is_bid_accepted = ask <= (self._bids[-1] if self._bids else 0)
        if is_bid_accepted and not objection:
            return None

        price = await self._ask_strategy(memory, quantity) if ask else 0
        if isinstance(price, Refusal):
            return price
        if price >= ask:
            if not objection:
                return None
            # If only the hold is too large, the car asks for a smaller one at the same price.
            if is_bid_accepted or not offer.price - offer.toll <= self._budget < offer.cost_max:
                return Refusal(objection)
        elif quantity and offer.price - offer.toll > self._budget:
            price = min(price, math.floor(self._budget / quantity))
        if memory.counters >= COUNTERS_MAX:
            return Refusal(objection or f"no agreement after {COUNTERS_MAX} counter-offers")

        self._bids.append(min(price, ask))
        proposal = with_unit_price(tariff, service, self._bids[-1])
        if not service.on_hold:
            return proposal
        # The seller never learns a higher limit than its own offer.
        cap = min(self._budget, offer.cost_max, tariff.maximum or self._budget)
        return msgspec.structs.replace(proposal, maximum=max(cap, tariff.minimum))

    async def _ask_strategy(self, memory: DialogueState, quantity: float) -> int | Refusal:
        negotiation = Negotiation(
            seller=memory.partner_name,
            service=memory.service,
            quantity=quantity,
            asks=as_decimal(self._asks),
            bids=as_decimal(self._bids),
            random=Random(b"buyer" + memory.dialogue + bytes([len(self._bids)])),  # noqa: S311
            budget=self._budget / TOKEN,
            rivals={seller: price / TOKEN for seller, price in sorted(self._rivals.items())},
        )
        price = await self._caller.call_async(
            lambda: ask_for_price(self._strategy, negotiation),
            time_limit=self._timeout,
            check=lambda answer: answer,
        )
        if isinstance(price, OwnFunctionError):
            raise price
        return price
