"""Negotiates with the sellers near a car, until one of them confirms an agreement.

This happens in *rounds*. In each, the car asks several sellers at once, compares their offers,
may ask the best seller for a discount, and accepts the best offer within its budget. Between
rounds it pauses, or waits until a full seller calls it from the waiting list. A car whose
best seller is far away first drives towards it, and then begins again.
"""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from functools import partial

import msgspec

from ledger_core import InputError, RefusedError, UnavailableError
from tangleway.negotiation import CarDetails, Service
from tangleway.runtime import Advert, BuyerSession, BuyerSessions, QueuePlaces, Runtime
from vehicle_agent.budget import Expenses
from vehicle_agent.errors import LossLimitError, NoAgreementError, NoOfferError, NoSellerError
from vehicle_agent.simulated.car import Car
from vehicle_agent.simulated.market.estimates import RESERVES_AHEAD_S, OfferEstimator
from vehicle_agent.simulated.market.offer_round import OfferRound, RoundAnswers
from vehicle_agent.simulated.market.own_strategy import OwnStrategy
from vehicle_agent.simulated.market.place_wait import PlaceWait
from vehicle_agent.simulated.market.policy import BuyingPolicy
from vehicle_agent.simulated.market.postponing import RECHECKS, WAITS, Postponement, Postponements
from vehicle_agent.simulated.market.request import PurchaseRequest
from vehicle_agent.simulated.market.retries import RoundRetries
from vehicle_agent.simulated.market.sellers import SELLERS_ASKED_MAX, NearbySellers
from vehicle_agent.simulated.roads.ways import Ways

CABLE_AGE_S = 300
"""How long before its agent starts a car may have been plugged in at a real charger. [real s]"""

CABLE_AGE_AFTER_DRIVE_S = 30
"""The same after a drive: an older cable is another car's. [real s]"""

RECHECK_PAUSE_S = (0.05, 0.25)
"""The range of a car's pause while other cars decide. It is random, so that cars which came
together ask one after the other. [real s]"""


@dataclass(frozen=True, slots=True)
class Bargain:
    """An agreement that the seller has confirmed."""

    session: BuyerSession
    """The agreement."""
    advert: Advert
    """The seller's advert."""
    place: str
    """The seller's place on the road map."""


class Bargaining:
    """Negotiates for one car.

    Args:
        policy: How the car weighs money, time and distance.
        expenses: Counts the cost of failed agreements as long as their holds are open.
        ways: Weighs the tolls on the way to a seller; None to ignore them.
        drive_to: Drives the car to a place; None if it only drives with an agreement.
    """

    def __init__(
        self,
        runtime: Runtime,
        car: Car,
        *,
        sessions: BuyerSessions,
        policy: BuyingPolicy,
        expenses: Expenses | None = None,
        ways: Ways | None = None,
        drive_to: Callable[[str], Awaitable[None]] | None = None,
    ) -> None:
        self._runtime = runtime
        self._clock = runtime.clock
        self._car = car
        self._first_place = car.place
        self._sessions = sessions
        self._policy = policy
        self._drive_to = drive_to
        self._expenses = expenses or Expenses(runtime.clock)
        self._sellers = NearbySellers(runtime, car, ways)
        self._estimator = OfferEstimator(runtime.clock, car, self._sellers)
        name = getattr(runtime.settings, "negotiate", None)
        self._strategy = OwnStrategy(name, runtime, car=car, policy=policy) if name else None

        self.poor_sellers = frozenset[bytes]()
        """Keys of sellers that delivered too little on this trip. The car asks them only after all
        others."""
        self.has_queued = False
        """Whether the car has asked a shop with a queue for its latest need."""
        self._seeks_cable = False
        """Whether the next round first asks for a cable that is already plugged in."""
        self._broken_off: dict[str, str] = {}
        """Why negotiations of the car's own function have failed for this need, by seller."""
        self._latest_round: OfferRound | None = None

    async def make_agreement(
        self, request: PurchaseRequest, avoid: frozenset[bytes]
    ) -> Bargain | None:
        """Negotiate with sellers nearby, until one has confirmed an offer that the car accepts.

        Args:
            avoid: Keys of sellers that have failed the car before. They are only asked if no other
                seller has an acceptable offer.

        Returns:
            The agreement; None if all rounds have failed. `no_agreement_error` then says why.
        """
        self._broken_off = {}
        self.has_queued = False
        self._seeks_cable = not avoid and request.rest_of is None
        postponements = Postponements(
            self._sellers, self._estimator, self._policy, may_drive=self._drive_to is not None
        )
        while True:
            retries = RoundRetries(self._runtime, self._car, tried=avoid, poor=self.poor_sellers)
            wait = PlaceWait()
            try:
                async with QueuePlaces(self._clock) as queues:
                    result = await self._ask_in_rounds(
                        request, retries, queues, wait=wait, postponements=postponements
                    )
            finally:
                self._car.waits += wait.report()
            if not isinstance(result, Postponement):
                return result
            postponements.waited_s += wait.until_s - (wait.from_s or 0)
            if not await self._approach(result.drives_to):
                postponements.approaches_left = 0

    async def _approach(self, place: str) -> bool:
        """Drive towards a seller; return whether that was possible."""
        assert self._drive_to is not None, "only then does a car approach"
        doing = self._car.doing
        activity = self._car.activity
        try:
            await self._drive_to(place)
        except (InputError, RefusedError, UnavailableError) as error:
            self._runtime.log.info("cannot reach a seller", reason=str(error))
            return False
        finally:
            self._car.report(doing, activity)
        return True

    async def _ask_in_rounds(
        self,
        request: PurchaseRequest,
        retries: RoundRetries,
        queues: QueuePlaces,
        *,
        wait: PlaceWait,
        postponements: Postponements,
    ) -> Bargain | Postponement | None:
        """Ask from where the car is, until it agrees, gives up or has to drive nearer."""
        while True:
            sellers = await self._sellers.find(
                request, avoid=retries.avoid, excluded=self._broken_off
            )
            if self._broken_off and not sellers:
                return None

            wait.extend(self._clock.story_s())
            current = await self._ask(request.after_waiting(self._clock), sellers, queues)
            await current.compare()
            later = postponements.decide(current, patience_s=retries.patience_left_s(request))
            accepted = None
            if later is None:
                accepted = await self._bargain(current)
            else:
                await current.end(None, reason=later.reason)
                self._latest_round = current
                if later is RECHECKS:
                    await self._clock.sleep(self._runtime.random.uniform(*RECHECK_PAUSE_S))
                    continue
                if later is not WAITS:
                    return later
                if current.answers.offered:
                    wait.is_certain |= current.answers.has_no_room
                else:  # A seller that was not asked yet may have room.
                    self._sellers.count_failures(current.failed_sellers(None))

            answers = current.answers
            if accepted is not None:
                advert = answers.offered[accepted]
                wait.record_agreement(advert.agent)
                self._show_where_to_plug_in(advert, accepted)
                return Bargain(accepted, advert, self._sellers.place_of(advert))
            wait.record_failure(
                [each.agent for each in answers.asked],
                {name: answers.refusal_details.get(name) for name in answers.refusals},
            )
            pause_s = retries.plan_next(current, sellers)
            if pause_s is None:
                return None
            try:
                await queues.wait_for_turn(pause_s)
            finally:
                wait.extend(self._clock.story_s())

    async def _bargain(self, current: OfferRound) -> BuyerSession | None:
        """Negotiate a round's offers, end the round, and return its agreement if it has one."""
        if self._strategy is None:
            await current.counter()
            accepted = await current.accept()
        else:
            accepted = await self._strategy.counter_and_accept(current)
        await self._end_round(current, accepted)
        return accepted

    async def _ask(
        self, request: PurchaseRequest, sellers: list[Advert], queues: QueuePlaces
    ) -> OfferRound:
        """Begin a round: ask the first of the sellers for offers, and wait for their answers."""
        asked = await self._sellers.choose_ways(request, sellers[:SELLERS_ASKED_MAX])
        offered = []
        if self._seeks_cable:
            offered = await self._call_for_cable(request, asked)
        if offered:
            self._seeks_cable = False
        else:
            offered = await self._call(request, asked, queues)

        answers = RoundAnswers(
            asked=asked,
            offered={session: advert for advert, session in offered},
            refusals=self._sessions.refusals,
            refusal_details=self._sessions.refusal_details,
            unanswered=self._sessions.unanswered,
            forecasts=self._sessions.forecasts,
        )
        return OfferRound(
            request,
            answers,
            runtime=self._runtime,
            car=self._car,
            policy=self._policy,
            estimator=self._estimator,
            expenses=self._expenses,
            has_own_strategy=self._strategy is not None,
        )

    async def _call(
        self, request: PurchaseRequest, adverts: list[Advert], queues: QueuePlaces | None
    ) -> list[tuple[Advert, BuyerSession]]:
        """Send the call for proposals; return the sellers that have made an offer."""
        arrival_us = self._sellers.latest_arrival_us(adverts)
        needs = msgspec.structs.replace(request.needs, arrival_us=arrival_us)
        car = request.car
        if request.service is Service.ITEM and any(each.details.get("queues") for each in adverts):
            car = CarDetails(queues=True)
            self.has_queued = True
        elif car is not None and self._has_choice(adverts):
            car = msgspec.structs.replace(car, wants_forecast=True)
        return await self._sessions.call(
            request.service,
            needs,
            adverts,
            is_rest=request.rest_of is not None,
            ready_by_us=self._estimator.ready_by_us(request, adverts),
            car=car,
            queues=queues,
            needs_at=partial(self._estimator.needs_at, replace(request, needs=needs)),
        )

    def _has_choice(self, adverts: list[Advert]) -> bool:
        """Return whether a forecast can change where the car goes, or where it waits."""
        ways = map(self._sellers.way_to, adverts)
        return len(adverts) > 1 or any(way.route.duration_s > RESERVES_AHEAD_S for way in ways)

    async def _call_for_cable(
        self, request: PurchaseRequest, adverts: list[Advert]
    ) -> list[tuple[Advert, BuyerSession]]:
        """Return the offers for a real cable that was just plugged in where the car stands."""
        car = self._car
        real_sites = (each for each in adverts if each.details.get("sees_cables"))
        here = [each for each in real_sites if car.roads.nearest(each.position_m) == car.place]
        if not here:
            return []
        age_s = CABLE_AGE_S if car.place == self._first_place else CABLE_AGE_AFTER_DRIVE_S
        details = msgspec.structs.replace(request.car or CarDetails(), plugged_s=(0, age_s))
        return await self._call(replace(request, car=details), here, None)

    async def _end_round(self, current: OfferRound, accepted: BuyerSession | None) -> None:
        await current.end(accepted)
        self._sellers.count_failures(current.failed_sellers(accepted))
        self._broken_off |= current.broken_off
        self._latest_round = current

    def _show_where_to_plug_in(self, advert: Advert, session: BuyerSession) -> None:
        if advert.details.get("sees_cables") and session.memory.plugged_in_s is None:
            advice = f"plug in at {advert.agent}, outlet {session.terms.place}"
            self._runtime.log.info(advice)

    def no_agreement_error(
        self, request: PurchaseRequest
    ) -> NoAgreementError | NoOfferError | NoSellerError | LossLimitError:
        """Return why the latest round has not led to an agreement."""
        latest = self._latest_round
        assert latest is not None, "the car has tried to make an agreement"
        if latest.loss_limit_error is not None:
            return latest.loss_limit_error
        service = str(request.needs.place if request.service is Service.ITEM else request.service)
        if self._broken_off:
            return NoAgreementError(service, latest.reasons | self._broken_off)
        if not latest.answers.asked:
            return self._sellers.no_seller_error(request, service)
        return NoOfferError(
            service,
            request.conditions.budget,
            cheapest=min((offer.cost_max for offer in latest.first_offers.values()), default=None),
            refusals=latest.reasons,
            limited_by=request.limited_by,
            sells=bool(request.car and request.car.sells),
        )
