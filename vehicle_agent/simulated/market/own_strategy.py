"""Lets a user's function `negotiate` counter and accept a round's offers, instead of the policy."""

from ledger_core import InputError
from tangleway.negotiation import DialogueEnd, Refusal, Tariff
from tangleway.pricing.bidding import load_strategy, unit_price
from tangleway.runtime import BuyerSession, Runtime
from vehicle_agent.simulated.callers import car_caller
from vehicle_agent.simulated.car import Car
from vehicle_agent.simulated.market.offer_round import OfferRound
from vehicle_agent.simulated.market.own_bids import OwnBids
from vehicle_agent.simulated.market.policy import (
    BuyingPolicy,
    Offer,
    is_acceptable,
    is_late,
    score_of,
)
from vehicle_agent.simulated.market.retries import RETRIED


class OwnStrategy:
    """A car's own bargaining strategy.

    Args:
        name: The function, as `module:name`.
        policy: Decides the order of the sellers.
    """

    def __init__(self, name: str, runtime: Runtime, *, car: Car, policy: BuyingPolicy) -> None:
        self._strategy = load_strategy(name)
        self._caller = car_caller(
            f"negotiate of {runtime.settings.name}", runtime.log, key="negotiate"
        )
        self._clock = runtime.clock
        self._car = car
        self._policy = policy

    async def counter_and_accept(self, current: OfferRound) -> BuyerSession | None:
        """Negotiate with one seller after the other, the best first, until one has confirmed."""
        offers = current.offers
        conditions = current.request.conditions
        while offers:
            session = min(
                offers,
                key=lambda each: (
                    is_late(offers[each], conditions),
                    score_of(offers[each], self._policy, conditions),
                    offers[each].seller,
                ),
            )
            offer = offers.pop(session)
            agreed = await self._haggle(current, session, offer)
            if isinstance(agreed, Refusal):
                await session.withdraw(agreed.reason)
                current.broken_off[offer.seller] = agreed.reason
            elif agreed is not None and await current.send_accept(
                session, is_only_offer=not offers
            ):
                offers[session] = agreed
                return session
            else:
                current.unresponsive.add(session.memory.partner)
                current.count_deposit(session)
        return None

    async def _haggle(
        self, current: OfferRound, session: BuyerSession, offer: Offer
    ) -> Offer | Refusal | None:
        """Return the offer to accept, or why there is none; None if the car may ask again."""
        request = current.request
        rivals = current.offers
        prices = {
            each.seller: unit_price(key.terms.tariff, request.service)
            for key, each in rivals.items()
        }
        bids = OwnBids(
            self._strategy,
            caller=self._caller,
            timeout=self._clock.timeout,
            budget=request.conditions.budget,
            rivals=prices,
        )

        while not session.memory.ended:
            objection = current.objection(session)
            if not objection and not is_acceptable(offer, request.conditions):
                objection = request.above_budget
            try:
                move = await bids.answer(session.memory, offer, objection=objection)
            except InputError as error:
                self._car.alerts["negotiate"] = str(error)
                for each in (session, *rivals):
                    await each.withdraw("the buyer has a fault")
                raise
            if not isinstance(move, Tariff):
                return move or offer

            if not await current.send_counter(session, move, is_only_offer=not rivals):
                is_refused = session.memory.end is DialogueEnd.REFUSED
                is_final = is_refused and session.memory.cause not in RETRIED
                return Refusal(session.memory.reason) if is_final else None
            if (answer := current.estimate(session)) is None:
                return Refusal(current.objection(session))
            offer = answer
        return None
