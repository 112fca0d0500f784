"""Decides whether another round follows one without an agreement, and which sellers it avoids.

A car waits for sellers that are full or offline, but not for those that are too expensive.
"""

import math

from tangleway.negotiation import Cause, Service
from tangleway.runtime import Advert, Runtime
from vehicle_agent.simulated.car import Car
from vehicle_agent.simulated.market.offer_round import OfferRound
from vehicle_agent.simulated.market.patience import QUEUE_S, Patience
from vehicle_agent.simulated.market.request import PurchaseRequest

RETRIED = frozenset({Cause.ASK_AGAIN, Cause.FULL, Cause.IN_USE, Cause.INTERRUPTED, Cause.RESERVED})
"""The causes of refusals after which a new negotiation with the same seller may succeed."""

SECOND_LOOK_S = 15.0
"""How long a car that has turned down all offers for an item, or all by its own strategy, waits for
further adverts. [simulated s]"""


class RoundRetries:
    """What a car remembers between the rounds for one need.

    Args:
        tried: Keys of the sellers whose earlier agreements have not met this need.
        poor: Keys of the sellers that delivered too little on this trip.
    """

    def __init__(
        self, runtime: Runtime, car: Car, *, tried: frozenset[bytes], poor: frozenset[bytes]
    ) -> None:
        self._clock = runtime.clock
        self._car = car
        self._patience = Patience(runtime.clock, runtime.random)
        self._tried = tried
        self._failed = tried
        self._poor = poor
        self._asked: set[bytes] = set()

    @property
    def avoid(self) -> tuple[frozenset[bytes], frozenset[bytes]]:
        """The sellers to leave out of the next round, and a smaller set in case none is left."""
        return self._failed | self._poor, self._poor

    def plan_next(self, ended: OfferRound, suitable: list[Advert]) -> float | None:
        """Update `avoid`, and return the pause before the next round; None to give up. [real s]

        Args:
            suitable: All sellers that the ended round could have asked.
        """
        request = ended.request
        answers = ended.answers
        online = {advert.public_key for advert in suitable}
        # One round is not enough for that: other adverts may still be on their way.
        has_asked_all = self._tried <= online <= self._asked and not any(self.avoid)
        self._asked |= {advert.public_key for advert in answers.asked}

        has_offer_failed = _has_offer_failed(ended)
        if has_offer_failed:
            self._failed |= ended.unresponsive
        else:  # Nothing was acceptable, so the next round includes the avoided sellers.
            self._failed = frozenset()
            self._poor = self._failed

        has_failed = (
            not online or answers.unanswered or has_offer_failed or _has_lost_too_much(ended)
        )
        is_complete = has_asked_all or answers.is_a_seller_full
        pause_s = self._patience.pause_s(
            is_clear=is_complete and not has_failed,
            are_busy=answers.unanswered > len(answers.asked) // 2,
            until_s=self._waits_until_s(ended),
        )
        left_s = request.leaves_s - self._clock.story_s()
        if pause_s is None or left_s < 1:
            return None

        awaits_adverts = not is_complete and not has_failed
        if awaits_adverts and (request.service is Service.ITEM or ended.has_own_strategy):
            left_s = min(left_s, SECOND_LOOK_S)
        return min(pause_s, left_s / self._clock.speed)

    def patience_left_s(self, request: PurchaseRequest) -> float:
        """Return how much longer the driver would wait for a full seller. [simulated s]"""
        return min(self._queues_until_s(request), request.leaves_s) - self._clock.story_s()

    def _queues_until_s(self, request: PurchaseRequest) -> float:
        queue_s = self._car.patience_s
        if queue_s is None:
            queue_s = QUEUE_S * self._clock.speed
        return max(request.waits_until_s, self._patience.began_s + queue_s)

    def _waits_until_s(self, ended: OfferRound) -> float:
        """Return until when the driver waits after a round. [simulated s]"""
        request = ended.request
        answers = ended.answers
        patience = self._patience
        if _has_lost_too_much(ended) or (ended.loss_limit_error and not answers.is_a_seller_full):
            return -math.inf
        if not answers.asked:
            outage_s = request.outage_s * self._clock.speed
            return max(request.waits_until_s, patience.retried_at_s + outage_s)
        if answers.is_a_seller_full:
            return self._queues_until_s(request)

        # A seller that had an acceptable offer before is waited for, even if others make offers.
        awaits_offer = not ended.bidders or self._tried - ended.bidders
        return request.waits_until_s if awaits_offer else -math.inf


def _has_offer_failed(ended: OfferRound) -> bool:
    """Return whether an offer was lost, other than by the choice of the car's own strategy."""
    return any(
        session not in ended.offers and session.memory.partner_name not in ended.broken_off
        for session in ended.first_offers
    )


def _has_lost_too_much(ended: OfferRound) -> bool:
    """Return whether earlier losses, and not its price alone, have ruled out an offer."""
    return ended.loss_limit_error is not None and not ended.loss_limit_error.is_above_limit
