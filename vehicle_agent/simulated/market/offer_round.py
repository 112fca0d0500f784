"""What a car does with the answers to one request: compare, counter, accept, and end the rest."""

import asyncio
import contextlib
import math
from dataclasses import dataclass, field

import msgspec

from ledger_core import InputError
from tangleway.negotiation import DialogueEnd, Forecast, Phase, Service, Tariff
from tangleway.negotiation.messages import ReasonDetail
from tangleway.runtime import Advert, BuyerSession, Runtime
from vehicle_agent.budget import DAILY_LOSS_MAX, Expenses
from vehicle_agent.errors import LossLimitError, UnfairOfferError
from vehicle_agent.simulated.car import Car
from vehicle_agent.simulated.market.choice_news import compared_offer
from vehicle_agent.simulated.market.estimates import OfferEstimator
from vehicle_agent.simulated.market.policy import (
    BuyingPolicy,
    Offer,
    choose,
    counter_offer,
    is_acceptable,
    is_late,
    score_of,
)
from vehicle_agent.simulated.market.request import PurchaseRequest
from vehicle_agent.simulated.market.same_car import may_be_for_stranger

PATIENCE_S = 300.0
"""How long a seller may take to answer if it is the only one. No dialogue waits longer than this.
[real s]"""

ANSWER_S = 2.5
"""How long the car waits for slow sellers if it already has offers. These offers are only valid for
10 s, so they must not expire because of one slow seller. [real s]"""

PRICE_RISE_MAX = 1.1
"""How much more expensive than an expired offer another one may be. If it is more, the car asks all
sellers again. Otherwise, one dishonest seller could wait until the good offers have expired, and
another one could then sell at any price within the budget."""

ABOVE_LOSS_LIMIT = "it needs more in advance than the car's purse.daily_loss_max allows"
UNFIT = "the offer does not fit the request"
OTHER_CAR = "another car may be at the outlet now"


@dataclass(frozen=True, slots=True, kw_only=True)
class RoundAnswers:
    """The sellers that a car has asked at once, and their first answers."""

    asked: list[Advert]
    offered: dict[BuyerSession, Advert]
    """The negotiations that have an offer, each with its seller."""
    refusals: dict[str, str]
    """Why the other sellers made no offer, by name; silent ones are included."""
    refusal_details: dict[str, ReasonDetail]
    unanswered: int
    """The number of silent sellers."""
    forecasts: dict[str, Forecast] = field(default_factory=dict)
    """What full sellers expect, by name."""

    @property
    def is_a_seller_full(self) -> bool:
        """Whether a seller has answered that it cannot make an offer now."""
        return len(self.refusals) > self.unanswered

    @property
    def has_no_room(self) -> bool:
        """Whether a seller's places are really taken, and not just on offer to other cars."""
        details = map(self.refusal_details.get, self.forecasts)
        return any(detail is not ReasonDetail.OTHERS_FIRST for detail in details)


class OfferRound:
    """The offers of one round, of which the car accepts at most one."""

    def __init__(
        self,
        request: PurchaseRequest,
        answers: RoundAnswers,
        *,
        runtime: Runtime,
        car: Car,
        policy: BuyingPolicy,
        estimator: OfferEstimator,
        expenses: Expenses,
        has_own_strategy: bool,
    ) -> None:
        self.request = request
        self.answers = answers
        self._runtime = runtime
        self._clock = runtime.clock
        self._car = car
        self._policy = policy
        self._estimator = estimator
        self._expenses = expenses
        self.has_own_strategy = has_own_strategy

        self.offers: dict[BuyerSession, Offer] = {}
        """The usable offers. One that fails is removed."""
        self.first_offers: dict[BuyerSession, Offer] = {}
        """The usable offers before any counter-offer."""
        self._objections: dict[BuyerSession, Exception] = {}

        # If the round ends without an agreement, these decide about the next one, or the error.
        self.bidders: set[bytes] = set()
        """Keys of the sellers that have already made an offer, so the car need not wait for one."""
        self.unresponsive: set[bytes] = set()
        """Keys of the sellers that made an offer, but then did not answer or confirm."""
        self.broken_off: dict[str, str] = {}
        """Why the car's own strategy has reached no agreement, by seller's name."""
        self.reasons = dict(answers.refusals)
        """Why each negotiation has ended, by seller's name."""
        self.loss_limit_error: LossLimitError | None = None
        """Set if the daily loss limit has ruled out an offer."""

    async def compare(self) -> None:
        """Fill `offers` with the estimates by which the policy ranks the sellers."""
        offered = self.answers.offered
        visit = self.request.rest_of
        now_us = self._clock.now_us()
        for_strangers = [
            each for each in offered if may_be_for_stranger(each.memory, visit, now_us)
        ]
        for session in for_strangers:
            await session.reject(OTHER_CAR)

        for session in offered:
            if session not in for_strangers:
                self._add_offer(session)
        self.first_offers = dict(self.offers)
        # The car does not wait for a site that has lost sight of it: no later offer is better.
        self.bidders = {session.memory.partner for session in (*self.offers, *for_strangers)}
        self._warn_of_advances()

    async def counter(self) -> None:
        """Make a counter-offer to the best seller if the policy has one, and use the answer.

        If the seller does not answer, its offer is removed. The best offer may be above the budget,
        if all are: the counter-offer may bring it within.
        """
        await self._fit_holds_to_budget()
        offers = self.offers
        conditions = self.request.conditions
        if not offers:
            return

        def rank(session: BuyerSession) -> tuple[bool, bool, float, str]:
            """Sort acceptable and timely offers first, then by score and the seller's name."""
            offer = offers[session]
            is_unacceptable = not is_acceptable(offer, conditions)
            score = score_of(offer, self._policy, conditions)
            return is_unacceptable, is_late(offer, conditions), score, offer.seller

        favourite = min(offers, key=rank)

        offer = offers.pop(favourite)
        # The seller need not know the budget: it never learns a higher limit than its own offer.
        budget = min(conditions.budget, offer.cost_max)
        tariff = counter_offer(
            favourite.terms.tariff,
            self._policy,
            msgspec.structs.replace(conditions, budget=budget),
            counters_made=0,  # A round asks for a discount only once.
        )
        if tariff is None or not favourite.memory.service.on_hold:  # a gate's price is fixed
            offers[favourite] = offer
            return

        was_acceptable = is_acceptable(offer, conditions)
        if await self.send_counter(favourite, tariff, is_only_offer=not offers):
            self._add_offer(favourite)
        elif favourite.memory.end is not DialogueEnd.REFUSED or was_acceptable:
            # Only a refusal to lower an unacceptable price is not held against the seller.
            self.unresponsive.add(favourite.memory.partner)
            return
        if not was_acceptable:  # Without a usable answer, the seller stays too expensive.
            offers.setdefault(favourite, offer)
            if not isinstance(self._objections.get(favourite), LossLimitError):
                self._objections.pop(favourite, None)  # The car's own limit has made it unfit.

    async def accept(self) -> BuyerSession | None:
        """Accept offers from the best to the worst; return the first that its seller confirms."""
        offers = self.offers
        expired_price = math.inf
        while best := choose(offers.values(), self._policy, self.request.conditions):
            if best.price > PRICE_RISE_MAX * expired_price:
                break
            session = next(session for session, offer in offers.items() if offer is best)
            if session.memory.ended:  # The offer has expired, which is no fault of its seller.
                expired_price = min(expired_price, best.price)
            else:  # Marked in advance: the set is only used if the round ends without an agreement.
                self.unresponsive.add(session.memory.partner)
            if await self.send_accept(session, is_only_offer=len(offers) == 1):
                return session
            self.count_deposit(session)
            del offers[session]
        return None

    async def end(self, accepted: BuyerSession | None, *, reason: str = "") -> None:
        """End all negotiations except the accepted one, and record why each has ended."""
        if accepted is not None and self._runtime.telemetry.tells_messages:
            self._publish_choice(accepted)

        reason = reason or ("another offer was better" if accepted else self.request.above_budget)
        for session, advert in self.answers.offered.items():
            if session is not accepted:
                await session.withdraw(self.objection(session) or reason)
                self.reasons[advert.agent] = session.memory.reason

    def failed_sellers(self, accepted: BuyerSession | None) -> set[bytes]:
        """Return the keys of the sellers without a usable offer; all, if nothing was agreed."""
        asked = {advert.public_key for advert in self.answers.asked}
        if accepted is None:
            return asked
        return asked - {self.answers.offered[session].public_key for session in self.offers}

    # Moves in a single negotiation; `OwnStrategy` uses them too.

    async def send_counter(
        self, session: BuyerSession, tariff: Tariff, *, is_only_offer: bool
    ) -> bool:
        """Make a counter-offer; return whether the seller answers with a new offer in time.

        Args:
            tariff: The prices to propose.
            is_only_offer: Whether there are no other offers that could expire in the meantime.
        """
        with contextlib.suppress(TimeoutError):
            async with self._clock.timeout(PATIENCE_S if is_only_offer else ANSWER_S):
                return await session.counter(tariff) is not None
        return False

    async def send_accept(self, session: BuyerSession, *, is_only_offer: bool) -> bool:
        """Accept an offer. Return whether the seller has confirmed the agreement in time.

        Args:
            is_only_offer: Whether there are no other offers that could expire in the meantime.
        """
        accepting = asyncio.create_task(session.accept())
        with contextlib.suppress(TimeoutError):
            async with self._clock.timeout(PATIENCE_S if is_only_offer else ANSWER_S):
                await asyncio.wait({accepting})
                return accepting.result()
        if session.memory.phase is Phase.AGREED and not session.memory.is_confirmed:
            await session.withdraw("no confirmation came in time")
        return await accepting

    def count_deposit(self, session: BuyerSession) -> None:
        """Count the deposit of a failed agreement as an expense: its seller may still take it."""
        if session.memory.hold:
            self._expenses.add(session)

    def estimate(self, session: BuyerSession) -> Offer | None:
        """Return the estimate for a seller's latest offer; None if the car ignores the offer."""
        advert = self.answers.offered[session]
        request = self.request
        self._objections.pop(session, None)
        try:
            offer, stake = self._estimator.estimate(
                advert, session.terms, request, forecast=session.forecast
            )
            self._expenses.check_risk(session.terms.seller, stake, is_trial=request.is_trial)
        except LossLimitError as error:
            if request.service is Service.ITEM and not is_acceptable(offer, request.conditions):
                return offer  # The budget rules it out first.
            self._objections[session] = error
            if self.has_own_strategy:
                return offer  # The strategy may still bid it down.
            self._record_loss_limit(advert.agent, error)
        except (InputError, UnfairOfferError, ArithmeticError) as error:
            self._objections[session] = error
        else:
            return offer

        reason = str(self._objections[session])
        self._runtime.log.info("ignoring an offer", seller=advert.agent, reason=reason)
        return None

    def objection(self, session: BuyerSession) -> str:
        """Return why an offer is unacceptable, apart from the budget; empty if it is not."""
        if (error := self._objections.get(session)) is None:
            return ""
        return ABOVE_LOSS_LIMIT if isinstance(error, LossLimitError) else UNFIT

    def _add_offer(self, session: BuyerSession) -> None:
        if (offer := self.estimate(session)) is not None:
            self.offers[session] = offer

    async def _fit_holds_to_budget(self) -> None:
        """Ask for a smaller hold where only the highest price of a schedule exceeds the budget."""
        offers = self.offers
        budget = self.request.conditions.budget
        for session, offer in list(offers.items()):
            if not session.terms.tariff.schedule:
                continue
            is_only_hold_too_large = offer.price - offer.toll <= budget < offer.amount_max
            if is_only_hold_too_large:
                del offers[session]
                tariff = msgspec.structs.replace(session.terms.tariff, maximum=budget)
                if await self.send_counter(session, tariff, is_only_offer=not offers):
                    self._add_offer(session)

    # Reports to the car's owner.

    def _record_loss_limit(self, seller: str, error: LossLimitError) -> None:
        self.loss_limit_error = error
        if error.is_above_limit and error.loss_max == DAILY_LOSS_MAX:
            self._car.alerts[seller] = (
                f"it refuses {seller}, where more is due in advance than the"
                " default purse.daily_loss_max: set that limit in your currency"
            )

    def _warn_of_advances(self) -> None:
        for seller, detail in self.answers.refusal_details.items():
            if detail is ReasonDetail.ADVANCE_TOO_HIGH:
                self._car.alerts[seller] = (
                    f"it refuses {seller}, where too much of the price is due in advance: change"
                    " the tariff's minimum, maximum or step, or raise the car's purse.start_percent"
                    " or, for a start fee, its purse.daily_loss_max"
                )

    def _publish_choice(self, accepted: BuyerSession) -> None:
        """Publish the offers of a round, the accepted one first."""
        offered = self.answers.offered
        conditions = self.request.conditions
        compared: list[dict[str, object]] = []
        for session in sorted(offered, key=lambda each: each is not accepted):
            if offer := self.offers.get(session):
                chosen = self.offers[accepted]
                compared.append(compared_offer(offer, self._policy, conditions, chosen=chosen))
            else:
                reason = self.objection(session) or session.memory.reason or "no agreement"
                compared.append({"seller": offered[session].agent, "objection": reason})
        dialogue = accepted.memory.dialogue.hex()
        self._runtime.telemetry.publish("choice", dialogue=dialogue, offers=compared)
