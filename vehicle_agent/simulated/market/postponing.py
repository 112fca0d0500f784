"""Decides whether a car agrees now, or first waits, drives nearer or asks again.

The car ranks its offers together with the forecasts of full sellers, and acts on the best of them.
"""

from dataclasses import dataclass
from typing import NamedTuple

import msgspec

from ledger_core import InputError
from ledger_core.units import MS_PER_S
from tangleway.negotiation import Forecast, Terms
from tangleway.negotiation.messages import ReasonDetail
from tangleway.runtime import Advert
from vehicle_agent.errors import UnfairOfferError
from vehicle_agent.simulated.market.estimates import RESERVES_AHEAD_S, OfferEstimator
from vehicle_agent.simulated.market.offer_round import OfferRound
from vehicle_agent.simulated.market.policy import BuyingPolicy, Offer, choose
from vehicle_agent.simulated.market.sellers import NearbySellers

APPROACHES_MAX = 3
"""How often a car drives towards a seller for one need. After that, it reserves from afar."""

RECHECKS_MAX = 6
"""How often a car asks again because its choice depends on cars that decide at the same moment."""

CONTESTED_FACTOR = 1.05
"""How much dearer and slower a place counts that is kept for another car. Whoever gives up an offer
for it may lose both, so an equally good one is not worth that."""

WAIT_MARGIN_S = 300.0
"""A car only waits for a place that is free so long before its patience ends. [simulated s]"""


@dataclass(frozen=True, slots=True)
class Postponement:
    """Why a car takes none of a round's offers yet."""

    reason: str
    """For the sellers."""
    drives_to: str = ""
    """The place from which the car asks again; empty if it stays."""


WAITS = Postponement("the car waits for another seller")
RECHECKS = Postponement("the car asks again when other cars have decided")


class _Option(NamedTuple):
    offer: Offer
    advert: Advert
    terms: Terms
    forecast: Forecast | None
    is_full: bool = False


class Postponements:
    """The postponements of one need.

    Args:
        may_drive: Whether the car may drive towards a seller without an agreement.
    """

    def __init__(
        self,
        sellers: NearbySellers,
        estimator: OfferEstimator,
        policy: BuyingPolicy,
        *,
        may_drive: bool,
    ) -> None:
        self._sellers = sellers
        self._estimator = estimator
        self._policy = policy
        self.approaches_left = APPROACHES_MAX if may_drive else 0
        self.waited_s = 0.0
        """How long the car has waited before its latest approach. [simulated s]"""
        self._rechecks_left = RECHECKS_MAX

    def decide(self, current: OfferRound, *, patience_s: float) -> Postponement | None:
        """Return what the car does instead of bargaining; None if nothing.

        Args:
            patience_s: How much longer the driver would wait. [simulated s]
        """
        if not current.request.service.on_hold:  # An item is not kept for long.
            return None
        options = self._offered(current) + self._awaited(current, patience_s - self.waited_s)
        if not options:  # It waits for whichever seller has room first.
            answers = current.answers
            is_full = answers.is_a_seller_full and not answers.offered
            return self._approach(answers.asked[0]) if is_full and answers.forecasts else None
        contested = self._contested(current)
        if not contested and not any(map(self._may_postpone, options)):
            return None  # A user's policy is not called more often than necessary.

        if (best := self._best(options, current)) is None:
            return None
        if approach := self._approach(best.advert):
            return approach
        if best.is_full:
            return WAITS
        if self._rechecks_left and (
            self._depends_on_others(best, options, current)
            or (contested and self._best([best, *contested], current) is not best)
        ):
            self._rechecks_left -= 1
            return RECHECKS
        return None

    def _offered(self, current: OfferRound) -> list[_Option]:
        adverts = current.answers.offered
        return [
            _Option(offer, adverts[session], session.terms, session.forecast)
            for session, offer in current.offers.items()
        ]

    def _awaited(self, current: OfferRound, patience_s: float) -> list[_Option]:
        """Return what full sellers expect to offer in time, if the policy weighs waiting."""
        if current.has_own_strategy or not self._policy.weighs_waiting:
            return []
        forecasts = {
            seller: forecast
            for seller, forecast in current.answers.forecasts.items()
            if forecast.wait_ms / MS_PER_S + WAIT_MARGIN_S <= patience_s
        }
        return self._expected(current, forecasts)

    def _contested(self, current: OfferRound) -> list[_Option]:
        """Return what sellers would offer if other cars declined the places that are kept for them.

        Two cars that ask together may each keep the place that the other one wants. Neither gets
        it until one of them has given up its offers.
        """
        if current.has_own_strategy:
            return []
        answers = current.answers
        forecasts = {
            seller: msgspec.structs.replace(forecast, wait_ms=0)
            for seller, forecast in answers.forecasts.items()
            if answers.refusal_details.get(seller) is ReasonDetail.OTHERS_FIRST
        }
        options = self._expected(current, forecasts)
        return [each._replace(offer=_with_margin(each.offer)) for each in options]

    def _expected(self, current: OfferRound, forecasts: dict[str, Forecast]) -> list[_Option]:
        """Return the options that full sellers' forecasts describe; these are given by name."""
        options = []
        for advert in current.answers.asked:
            forecast = forecasts.get(advert.agent)
            if forecast is None or (terms := forecast.terms) is None:
                continue
            try:
                offer, _ = self._estimator.estimate(
                    advert, terms, current.request, forecast=forecast
                )
            except (InputError, UnfairOfferError, ArithmeticError):
                continue
            options.append(_Option(offer, advert, terms, forecast, is_full=True))
        return options

    def _may_postpone(self, option: _Option) -> bool:
        is_in_doubt = option.forecast is not None and option.forecast.undecided_ms > 0
        return option.is_full or is_in_doubt or bool(self._stop_before(option.advert))

    def _best(self, options: list[_Option], current: OfferRound) -> _Option | None:
        offers = [each.offer for each in options]
        best = choose(offers, self._policy, current.request.conditions)
        return next((each for each in options if each.offer is best), None)

    def _depends_on_others(
        self, best: _Option, options: list[_Option], current: OfferRound
    ) -> bool:
        """Return whether another seller is better if all undecided cars take the best one too."""
        forecast = best.forecast
        if forecast is None or not forecast.undecided_ms or len(options) == 1:
            return False
        crowded = Forecast(charge_ms=forecast.charge_ms + forecast.undecided_ms)
        offer, _ = self._estimator.estimate(
            best.advert, best.terms, current.request, forecast=crowded
        )
        worst = best._replace(offer=offer)
        others = [each for each in options if each is not best]
        return self._best([worst, *others], current) is not worst

    def _approach(self, advert: Advert) -> Postponement | None:
        if not (place := self._stop_before(advert)):
            return None
        self.approaches_left -= 1
        return Postponement("the car asks again when it is nearer", drives_to=place)

    def _stop_before(self, advert: Advert) -> str:
        """Return the first place from which the car may reserve; empty if it is there."""
        if not self.approaches_left:
            return ""
        route = self._sellers.way_to(advert).route
        left_s = route.duration_s
        place = ""
        for stretch in route.stretches:
            if left_s <= RESERVES_AHEAD_S:
                break
            left_s -= stretch.duration_s
            place = stretch.target
        return place


def _with_margin(offer: Offer) -> Offer:
    return msgspec.structs.replace(
        offer,
        price=round(offer.price * CONTESTED_FACTOR),
        duration_s=offer.duration_s * CONTESTED_FACTOR,
        lost_s=offer.lost_s and offer.lost_s * CONTESTED_FACTOR,
    )
