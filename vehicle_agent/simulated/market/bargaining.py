"""Finds sellers, compares their offers, negotiates, and accepts the best one within the budget.

This happens in *rounds*. In each, the car asks several sellers at once, makes one counter-offer to
the best of them, and accepts offers from the best to the worst until a seller confirms. After a
round without an agreement, its `Patience` decides whether another one follows. It waits for sellers
that are full or offline, but not for those that are too expensive. A full seller calls the car when
it is first on the waiting list. A car with its own strategy (`OwnBids`) instead negotiates with one
seller after the other.

The car remembers sellers in three ways:

- `avoid` (tried for this need) and `poor_sellers` (delivered too little on this trip) are left out
  of a round, as long as another seller may be acceptable.
- Sellers that made an offer, but then did not answer or confirm, are added to `avoid`.
- `_failures` only decides the order in which the remaining sellers are asked.
"""

import asyncio
import contextlib
import math
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial

import msgspec

from ledger_core import InputError
from ledger_core.units import S_PER_DAY, S_PER_HOUR, US_PER_S
from tangleway.buying import Visit
from tangleway.negotiation import (
    CAR_CHANGE_S,
    SERVICES,
    CarDetails,
    Cause,
    DialogueState,
    Needs,
    Phase,
    Refusal,
    Service,
    State,
    Tariff,
    Terms,
    Usage,
    at_stake,
    means_car_unseen,
)
from tangleway.negotiation.buyer import IN_ADVANCE
from tangleway.negotiation.exposure import expected_charge, expected_power_w
from tangleway.pricing.bidding import Negotiate, load_strategy, unit_price
from tangleway.runtime import Advert, BuyerSession, BuyerSessions, QueuePlaces, Runtime
from vehicle_agent.budget import DAILY_LOSS_MAX, Expenses
from vehicle_agent.errors import (
    LossLimitError,
    NoAgreementError,
    NoOfferError,
    NoRouteError,
    NoSellerError,
    UnfairOfferError,
)
from vehicle_agent.simulated.callers import car_caller
from vehicle_agent.simulated.car import Car
from vehicle_agent.simulated.market.appraisal import expected_cost, expected_usage, sells_enough
from vehicle_agent.simulated.market.choice_news import compared_offer
from vehicle_agent.simulated.market.own_bids import OwnBids
from vehicle_agent.simulated.market.patience import QUEUE_S, Patience
from vehicle_agent.simulated.market.policy import (
    BuyingPolicy,
    Offer,
    OfferConditions,
    choose,
    counter_offer,
    is_acceptable,
    is_late,
    score_of,
)
from vehicle_agent.simulated.roads.ways import Way, Ways

SEEK_S = 5.0
"""How long a car waits for the first adverts of a service. [real s]"""

SELLERS_ASKED_MAX = 16
"""Maximum number of sellers that are asked in one round. The next round begins with sellers that
were not asked yet."""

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

BRIEF_OUTAGE_S = 60.0
"""For how long after an outage has begun the car assumes that it is still the connected one, if its
site has only lost sight of it: enough for a restart of the site or of a charger. [real s]"""

RESTS_W = 500
"""Below this mean power, a chunk of a bill does not show that the car was there. [W]"""

CABLE_AGE_S = 300
"""How long before its agent starts a car may have been plugged in at a real charger. [real s]"""

CABLE_AGE_AFTER_DRIVE_S = 30
"""The same after a drive: an older cable is another car's. [real s]"""

RETRIED = frozenset({Cause.ASK_AGAIN, Cause.FULL, Cause.IN_USE, Cause.INTERRUPTED, Cause.RESERVED})
"""The causes of refusals after which a new negotiation with the same seller may succeed."""

SECOND_LOOK_S = 15.0
"""How long a car that has turned down all offers for an item, or all by its own strategy, waits for
further adverts. [simulated s]"""

ABOVE_LOSS_LIMIT = "it needs more in advance than the car's purse.daily_loss_max allows"

NO_BROKER = "its MQTT broker does not answer: check the broker, and the network"
UNFIT = "the offer does not fit the request"
OTHER_CAR = "another car may be at the outlet now"


@dataclass(frozen=True, slots=True, kw_only=True)
class PurchaseRequest:
    """One need, in the form of a request to sellers."""

    service: Service
    needs: Needs
    """The car's needs, such as an energy or a time."""
    near: str
    """The place near which sellers are searched."""
    within_m: float
    """The largest distance from `near`, in a straight line. [m]"""
    onward: str
    """The car's next destination, to compute detours."""
    wish: OfferConditions
    """The conditions for any offer."""
    drives_on: bool = False
    """Whether a drive to `onward` is planned, so that its tolls count."""
    overstay_s: float = 0
    """How much longer than booked the car will park. [simulated s]"""
    waits_until_s: float = -math.inf
    """Until when the car keeps asking if sellers make no offer. [simulated s]"""
    outage_s: float = 0.0
    """How long the car keeps asking after the quick rounds, while no seller is online. [real s]"""
    only_sellers: frozenset[bytes] | None = None
    """Keys of the only sellers to ask; None asks all."""
    seller: str | None = None
    """The name of the only seller to ask."""
    limited_by: str = ""
    """The setting that has cut the budget; see `Budget.limited_by`."""
    wanted_after: Callable[[int], int] | None = None
    """Returns the energy to order after a drive that has used some; None if it is fixed. [Wh]"""
    is_trial: bool = False
    """Whether the request is so small that money on hold at other sellers does not prevent it."""
    ready_by_s: float = 0
    """Until when a charge may wait for low prices. [simulated s]"""
    ready_by_now: Callable[[], float] | None = None
    """Returns `ready_by_s` anew, for a stay that only begins when the car plugs in.
    [simulated s]"""
    rest_of: Visit | None = None
    """The visit whose earlier agreements have delivered a part of the charge, if any."""
    leaves_s: float = math.inf
    """When the car stops asking, however patient its driver is. [simulated s]"""
    car: CarDetails | None = None
    """What sellers learn about the car's stay."""

    def may_ask(self, advert: Advert) -> bool:
        """Return whether a seller offers this service, and may be asked for it."""
        is_allowed = self.only_sellers is None or advert.public_key in self.only_sellers
        is_allowed &= not self.seller or advert.agent == self.seller
        has_item = (
            self.service is not Service.ITEM or advert.details.get("item") == self.needs.place
        )
        return is_allowed and has_item and self.service in advert.services


@dataclass(frozen=True, slots=True)
class Bargain:
    """An agreement that the seller has confirmed."""

    deal: BuyerSession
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
    ) -> None:
        strategy = getattr(runtime.settings, "negotiate", None)
        self._strategy = load_strategy(strategy) if strategy else None
        self._caller = car_caller(
            f"negotiate of {runtime.settings.name}", runtime.log, key="negotiate"
        )
        self._objections: dict[BuyerSession, str] = {}
        """Why offers of the latest round are unacceptable, apart from the budget."""
        self._broken_off: dict[str, str] = {}
        """Why negotiations of the car's own function have failed for this need, by seller."""
        self.has_queued = False
        """Whether the car has asked a shop with a queue for its latest need."""
        self._runtime = runtime
        self._car = car
        self._first_place = car.place
        self._sessions = sessions
        self._policy = policy
        self._expenses = expenses or Expenses(runtime.clock)
        self._ways = ways
        self._chosen_ways: dict[tuple[str, str], Way] = {}
        """The ways to the sellers of the latest round and onwards, by their ends."""
        # The next four describe the latest round, for `no_agreement_error`.
        self._online_count = 0
        self._asked_count = 0
        self._cheapest: int | None = None
        self._refusals: dict[str, str] = {}
        self._obstacle = ""
        """Why the car cannot drive to the sellers of the latest round, and the remedy."""
        self._loss_limit_error: LossLimitError | None = None
        """Set if the latest round has ignored an offer because of the daily loss limit."""
        self._bidders: set[bytes] = set()
        """Keys of sellers that made an offer in the latest round."""
        self._failures: Counter[bytes] = Counter()
        """By seller's key: in how many rounds it had no usable offer, or no agreement was made."""
        self.poor_sellers = frozenset[bytes]()
        """Keys of sellers that delivered too little on this trip. The car asks them only after all
        others."""
        self._unresponsive = frozenset[bytes]()
        """Keys of sellers that did not answer in time in the latest round, or did not confirm."""

    def no_agreement_error(
        self, request: PurchaseRequest
    ) -> NoAgreementError | NoOfferError | NoSellerError | LossLimitError:
        """Return why the latest round has not led to an agreement."""
        if self._loss_limit_error is not None:
            return self._loss_limit_error
        service = str(request.needs.place if request.service is Service.ITEM else request.service)
        if self._broken_off:
            return NoAgreementError(service, self._refusals | self._broken_off)
        if not self._asked_count:
            is_cut_off = not (self._online_count or self._runtime.discovery.is_connected)
            return NoSellerError(
                service,
                near=request.near,
                within_m=request.within_m,
                online_count=self._online_count,
                obstacle=NO_BROKER if is_cut_off else self._obstacle,
            )
        return NoOfferError(
            service,
            request.wish.budget,
            cheapest=self._cheapest,
            refusals=self._refusals,
            limited_by=request.limited_by,
            sells=bool(request.car and request.car.sells),
        )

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
        self._broken_off, self.has_queued = {}, False
        async with QueuePlaces(self._runtime.clock) as queues:
            return await self._ask_in_rounds(request, avoid, queues)

    async def _ask_in_rounds(
        self, request: PurchaseRequest, avoid: frozenset[bytes], queues: QueuePlaces
    ) -> Bargain | None:
        clock, asked = self._runtime.clock, set[bytes]()
        patience = Patience(clock, self._runtime.random)
        earlier_sellers, poor_sellers = avoid, self.poor_sellers
        may_search = not avoid and request.rest_of is None
        while True:
            suitable = await self._find_adverts(request, avoid | poor_sellers, poor_sellers)
            if self._broken_off and not suitable:
                return None
            request = self._after_waiting(request)
            adverts = await self._choose_ways(request, suitable[:SELLERS_ASKED_MAX])
            sessions = await self._ask_for_cable(request, adverts) if may_search else []
            may_search = may_search and not sessions
            sessions = sessions or await self._ask(request, adverts, queues)
            unanswered = self._sessions.unanswered

            offers = await self._record_round(sessions, request, asked_count=len(adverts))
            first_offers = tuple(offers)  # Offers that fail are removed from `offers`.
            accepted = await self._accept_best(
                offers, {session: advert for advert, session in sessions}, request
            )
            await self._end_round(sessions, accepted, request, offers=offers)
            made_offers = {advert.public_key for advert, session in sessions if session in offers}
            # After a round without an agreement, all of its sellers count as having failed, so that
            # the next round begins with others.
            successful = frozenset() if accepted is None else made_offers
            self._failures.update({advert.public_key for advert in adverts} - successful)
            if accepted is not None:
                advert = next(advert for advert, session in sessions if session is accepted)
                self._show_where_to_plug_in(advert, accepted)
                return Bargain(accepted, advert, self._place_of(advert))

            has_offer_failed = any(
                session not in offers and session.memory.partner_name not in self._broken_off
                for session in first_offers
            )
            online = {advert.public_key for advert in suitable}
            # One round is not enough for that: other adverts may still be on their way.
            has_asked_all = earlier_sellers <= online <= asked and not avoid | poor_sellers
            asked |= {advert.public_key for advert in adverts}
            has_failed = not online or unanswered or has_offer_failed or self._has_lost_too_much
            pause_s = patience.pause_s(
                is_clear=not has_failed and (has_asked_all or self._is_a_seller_full),
                are_busy=unanswered > len(adverts) // 2,
                until_s=self._waits_until_s(request, earlier_sellers, patience),
            )
            left_s = request.leaves_s - clock.story_s()
            if pause_s is None or left_s < 1:
                return None

            if not (has_failed or has_asked_all or self._is_a_seller_full) and (
                request.service is Service.ITEM or self._strategy
            ):
                left_s = min(left_s, SECOND_LOOK_S)
            if has_offer_failed:
                avoid |= self._unresponsive
            else:  # Nothing was acceptable, so the next round includes the avoided sellers.
                avoid = poor_sellers = frozenset()
            await queues.wait_for_turn(min(pause_s, left_s / clock.speed))

    def _after_waiting(self, request: PurchaseRequest) -> PurchaseRequest:
        """Return the request with a "ready by" that the time in a queue has not used up."""
        if request.ready_by_now is None or request.car is None:
            return request
        clock, ready_by_s = self._runtime.clock, request.ready_by_now()
        left_us = round((ready_by_s - clock.story_s()) / clock.speed * US_PER_S)
        needed_us = clock.now_us() + left_us if left_us > 0 else 0
        car = msgspec.structs.replace(request.car, needed_us=needed_us)
        return replace(request, ready_by_s=ready_by_s, car=car)

    async def _choose_ways(self, request: PurchaseRequest, adverts: list[Advert]) -> list[Advert]:
        """Choose the way to each seller and onwards; leave out those behind a closed gate."""
        here, chosen = self._car.place, self._chosen_ways
        if self._ways is None or not self._car.roads.gates:
            return adverts
        chosen.clear()
        places = dict.fromkeys(map(self._place_of, adverts))
        choose_way = partial(self._ways.choose, needs_toll=len(places) > 1)
        for place in places:
            at_s = self._runtime.clock.story_s()
            way = chosen[here, place] = await choose_way(here, place, at_s=at_s)
            at_s += way.route.duration_s + request.needs.time_s
            if request.drives_on and len(places) > 1:
                with contextlib.suppress(InputError):
                    onward = await choose_way(place, request.onward, at_s=at_s)
                    chosen.setdefault((place, request.onward), onward)
        return [each for each in adverts if chosen[here, self._place_of(each)].is_open] or adverts

    def _place_of(self, advert: Advert) -> str:
        car = self._car
        return car.place if advert.sells_anywhere else car.roads.nearest(advert.position_m)

    def _way(self, origin: str, destination: str) -> Way:
        chosen = self._chosen_ways.get((origin, destination))
        return chosen or Way(self._car.roads.route(origin, destination))

    async def _ask(
        self, request: PurchaseRequest, adverts: list[Advert], queues: QueuePlaces | None
    ) -> list[tuple[Advert, BuyerSession]]:
        needs = msgspec.structs.replace(request.needs, arrival_us=self._latest_arrival_us(adverts))
        car = request.car
        if request.service is Service.ITEM and any(each.details.get("queues") for each in adverts):
            car, self.has_queued = CarDetails(queues=True), True
        return await self._sessions.call(
            request.service,
            needs,
            adverts,
            is_rest=request.rest_of is not None,
            ready_by_us=self._ready_by_us(request, adverts),
            car=car,
            queues=queues,
            needs_at=partial(self._needs_at, replace(request, needs=needs)),
        )

    def _needs_at(self, request: PurchaseRequest, advert: Advert) -> Needs:
        """Return the car's needs after its drive to a seller."""
        if request.wanted_after is None or request.is_trial:
            return request.needs
        route = self._way(self._car.place, self._place_of(advert)).route
        energy_wh = request.wanted_after(self._car.energy_for_wh(route))
        return msgspec.structs.replace(request.needs, energy_wh=energy_wh)

    async def _ask_for_cable(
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
        return await self._ask(replace(request, car=details), here, None)

    def _show_where_to_plug_in(self, advert: Advert, session: BuyerSession) -> None:
        if advert.details.get("sees_cables") and session.memory.plugged_in_s is None:
            advice = f"plug in at {advert.agent}, outlet {session.terms.place}"
            self._runtime.log.info(advice)

    async def _record_round(
        self,
        sessions: list[tuple[Advert, BuyerSession]],
        request: PurchaseRequest,
        *,
        asked_count: int,
    ) -> dict[BuyerSession, Offer]:
        """Replace all that is known about the latest round, and return its usable offers."""
        self._loss_limit_error, self._objections = None, {}  # `_estimate_offers` sets them.
        self._unresponsive = frozenset()
        for_strangers = [
            session for _, session in sessions if self._may_be_for_stranger(session, request)
        ]
        for session in for_strangers:
            await session.reject(OTHER_CAR)
        usable = [(advert, session) for advert, session in sessions if session not in for_strangers]
        offers = self._estimate_offers(usable, request)
        self._asked_count = asked_count
        self._refusals = dict(self._sessions.refusals)
        for seller, reason in self._refusals.items():
            if IN_ADVANCE in reason:
                self._car.alerts[seller] = (
                    f"it refuses {seller}, where too much of the price is due in advance: change"
                    " the tariff's minimum, maximum or step, or raise the car's purse.start_percent"
                    " or, for a start fee, its purse.daily_loss_max"
                )
        costs = (offer.cost_max for offer in offers.values())
        self._cheapest = min(costs, default=None)
        # The car does not wait for a site that has lost sight of it: no later offer is better.
        self._bidders = {session.memory.partner for session in (*offers, *for_strangers)}
        return offers

    def _may_be_for_stranger(self, session: BuyerSession, request: PurchaseRequest) -> bool:
        """Return whether an offer is for the car's earlier outlet, where another may be now."""
        visit = request.rest_of
        if visit is None or visit.is_same_car(session.memory) is not False:
            return False

        charge = visit.agreements[-1]
        if charge.partner != session.memory.partner:
            return True

        now_us = self._runtime.clock.now_us()
        is_brief_outage = now_us <= _outage_began_us(charge) + BRIEF_OUTAGE_S * US_PER_S
        if is_brief_outage and means_car_unseen(charge.stopped):
            return False
        if _has_rested_since(charge, now_us - round(BRIEF_OUTAGE_S * US_PER_S)):
            return True  # What has flowed after that rest may have been the stranger's already.
        return now_us > _last_flowed_us(charge) + CAR_CHANGE_S * US_PER_S

    @property
    def _has_lost_too_much(self) -> bool:
        """Whether earlier losses, and not its price alone, have ruled out an offer."""
        return self._loss_limit_error is not None and not self._loss_limit_error.is_above_limit

    @property
    def _is_a_seller_full(self) -> bool:
        """Whether a seller has answered in the latest round that it cannot make an offer now."""
        return len(self._sessions.refusals) > self._sessions.unanswered

    def _waits_until_s(
        self, request: PurchaseRequest, earlier_sellers: frozenset[bytes], patience: Patience
    ) -> float:
        """Return until when the driver waits after the latest round. [simulated s]

        Waiting helps if sellers are offline or full. It does not help if they are too expensive, or
        against the loss limit.

        Args:
            earlier_sellers: Keys of sellers that had an acceptable offer before. The car waits for
                them even if others make offers.
        """
        if self._has_lost_too_much or (self._loss_limit_error and not self._is_a_seller_full):
            return -math.inf
        if not self._asked_count:
            outage_s = request.outage_s * self._runtime.clock.speed
            return max(request.waits_until_s, patience.retried_at_s + outage_s)
        if self._is_a_seller_full:
            queue_s = self._car.patience_s
            if queue_s is None:
                queue_s = QUEUE_S * self._runtime.clock.speed
            return max(request.waits_until_s, patience.began_s + queue_s)
        awaits_offer = not self._bidders or earlier_sellers - self._bidders
        return request.waits_until_s if awaits_offer else -math.inf

    def _publish_choice(
        self,
        sessions: list[tuple[Advert, BuyerSession]],
        offers: dict[BuyerSession, Offer],
        request: PurchaseRequest,
        *,
        accepted: BuyerSession,
    ) -> None:
        """Publish the offers of a round, the accepted one first."""
        compared: list[dict[str, object]] = []
        for advert, session in sorted(sessions, key=lambda each: each[1] is not accepted):
            if offer := offers.get(session):
                chosen = offers[accepted]
                compared.append(compared_offer(offer, self._policy, request.wish, chosen=chosen))
            else:
                reason = self._objections.get(session) or session.memory.reason or "no agreement"
                compared.append({"seller": advert.agent, "objection": reason})
        dialogue = accepted.memory.dialogue.hex()
        self._runtime.telemetry.publish("choice", dialogue=dialogue, offers=compared)

    async def _end_round(
        self,
        sessions: list[tuple[Advert, BuyerSession]],
        accepted: BuyerSession | None,
        request: PurchaseRequest,
        *,
        offers: dict[BuyerSession, Offer],
    ) -> None:
        """End all dialogues of a round except the accepted one, and record why each has ended."""
        if accepted is not None and self._runtime.telemetry.tells_messages:
            self._publish_choice(sessions, offers, request, accepted=accepted)

        reason = "another offer was better" if accepted else _above_budget(request)
        for advert, session in sessions:
            if session is not accepted:
                await session.withdraw(self._objections.get(session, reason))
                self._refusals[advert.agent] = session.memory.reason

    async def _find_adverts(
        self, request: PurchaseRequest, *avoid: frozenset[bytes]
    ) -> list[Advert]:
        """Return the adverts of suitable sellers that the car can reach.

        They are sorted by the number of failures, then by distance: only the first ones are asked.

        Args:
            avoid: Sets with keys of sellers to leave out. If the first set leaves no seller, the
                next set is used instead.
        """
        role, discovery = SERVICES[request.service].seller, self._runtime.discovery
        self._obstacle = ""
        suitable = await discovery.find_near(
            role,
            within_s=SEEK_S,
            centre_m=self._car.roads.position_m(request.near),
            radius_m=request.within_m,
            count=SELLERS_ASKED_MAX + len(self._failures) + max(map(len, avoid)),
            suits=lambda advert: request.may_ask(advert) and self._can_buy_from(advert),
        )
        suitable = [advert for advert in suitable if advert.agent not in self._broken_off]
        self._online_count = discovery.online(role)
        if request.service is Service.ITEM:  # Shops with other items do not count.
            self._online_count = sum(map(request.may_ask, discovery.adverts.values()))
        if request.seller and not any(map(request.may_ask, discovery.adverts.values())):
            self._obstacle = f"{request.seller!r} is not online: check the step's seller"
        adverts = sorted(suitable, key=lambda advert: self._failures[advert.public_key])
        for unwanted in avoid:
            if wanted := [advert for advert in adverts if advert.public_key not in unwanted]:
                return wanted
        return adverts

    def _can_buy_from(self, advert: Advert) -> bool:
        if advert.public_key == self._runtime.key_pair.public_key:
            self._obstacle = self._obstacle or "it does not buy at its own shop: add another one"
            return False
        try:
            if self._car.can_reach(self._place_of(advert)):
                return True
            self._obstacle = "its battery is too low for the way: let it charge earlier"
        except NoRouteError as error:
            self._obstacle = self._obstacle or str(error)
        return False

    def _latest_arrival_us(self, adverts: list[Advert]) -> int:
        """Return when the car can be at the farthest seller. [µs since the Unix epoch]"""
        routes = [self._way(self._car.place, self._place_of(each)).route for each in adverts]
        drive_s = max((route.duration_s for route in routes), default=0.0)
        clock = self._runtime.clock
        return clock.now_us() + round(drive_s / clock.speed * US_PER_S)

    async def _accept_best(
        self,
        offers: dict[BuyerSession, Offer],
        adverts: dict[BuyerSession, Advert],
        request: PurchaseRequest,
    ) -> BuyerSession | None:
        """Negotiate with the best seller, then accept the best offer; if that fails, the next.

        Offers that fail are removed from `offers`.
        """
        if self._strategy is not None:
            return await self._accept_by_own_bids(offers, adverts, request, strategy=self._strategy)
        await self._negotiate_with_best(offers, adverts, request)
        expired_price = math.inf
        while best := choose(offers.values(), self._policy, request.wish):
            if best.price > PRICE_RISE_MAX * expired_price:
                break
            session = next(session for session, offer in offers.items() if offer is best)
            if session.memory.ended:  # The offer has expired, which is no fault of its seller.
                expired_price = min(expired_price, best.price)
            else:  # Marked in advance: the set is only used if the round ends without an agreement.
                self._unresponsive |= {session.memory.partner}
            if await self._accept(session, is_only_offer=len(offers) == 1):
                return session
            if session.memory.hold:  # A deposit was reserved, which the seller may still take.
                self._expenses.add(session)
            del offers[session]
        return None

    async def _accept_by_own_bids(
        self,
        offers: dict[BuyerSession, Offer],
        adverts: dict[BuyerSession, Advert],
        request: PurchaseRequest,
        *,
        strategy: Negotiate,
    ) -> BuyerSession | None:
        """Negotiate with one seller after the other, the best first, until one has confirmed."""
        conditions = request.wish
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
            agreed = await self._haggle(
                session, offer, request, strategy=strategy, advert=adverts[session], rivals=offers
            )
            if isinstance(agreed, Refusal):
                await session.withdraw(agreed.reason)
                self._broken_off[offer.seller] = agreed.reason
            elif agreed is not None and await self._accept(session, is_only_offer=not offers):
                offers[session] = agreed
                return session
            else:
                self._unresponsive |= {session.memory.partner}
                if session.memory.hold:  # A deposit was reserved, which the seller may still take.
                    self._expenses.add(session)
        return None

    async def _haggle(
        self,
        session: BuyerSession,
        offer: Offer,
        request: PurchaseRequest,
        *,
        strategy: Negotiate,
        advert: Advert,
        rivals: dict[BuyerSession, Offer],
    ) -> Offer | Refusal | None:
        """Return the offer to accept, or why there is none; None if the car may ask again."""
        prices = {
            each.seller: unit_price(key.terms.tariff, request.service)
            for key, each in rivals.items()
        }
        bids = OwnBids(
            strategy,
            caller=self._caller,
            timeout=self._runtime.clock.timeout,
            budget=request.wish.budget,
            rivals=prices,
        )
        while not session.memory.ended:
            objection = self._objections.get(session, "")
            if not objection and not is_acceptable(offer, request.wish):
                objection = _above_budget(request)
            try:
                move = await bids.answer(session.memory, offer, objection=objection)
            except InputError as error:
                self._car.alerts["negotiate"] = str(error)
                for each in (session, *rivals):
                    await each.withdraw("the buyer has a fault")
                raise
            if not isinstance(move, Tariff):
                return move or offer

            if not await self._make_counter_offer(session, move, is_only_offer=not rivals):
                is_final = (
                    session.memory.state is State.REFUSED and session.memory.cause not in RETRIED
                )
                return Refusal(session.memory.reason) if is_final else None
            if not (estimates := self._estimate_offers([(advert, session)], request)):
                return Refusal(self._objections[session])
            offer = estimates[session]
        return None

    async def _accept(self, session: BuyerSession, *, is_only_offer: bool) -> bool:
        """Accept an offer. Return whether the seller has confirmed the agreement in time.

        Args:
            is_only_offer: Whether there are no other offers that could expire in the meantime.
        """
        accepting = asyncio.create_task(session.accept())
        with contextlib.suppress(TimeoutError):
            async with self._runtime.clock.timeout(PATIENCE_S if is_only_offer else ANSWER_S):
                await asyncio.wait({accepting})
                return accepting.result()
        if session.memory.phase is Phase.AGREED and not session.memory.is_confirmed:
            await session.withdraw("no confirmation came in time")
        return await accepting

    async def _negotiate_with_best(
        self,
        offers: dict[BuyerSession, Offer],
        adverts: dict[BuyerSession, Advert],
        request: PurchaseRequest,
    ) -> None:
        """Make a counter-offer to the best seller, and replace its entry in `offers` by the answer.

        If the seller does not answer, the entry is removed. The best offer may be above the budget,
        if all are: the counter-offer may bring it within.
        """
        await self._fit_holds_to_budget(offers, adverts, request)
        if not offers:
            return
        conditions = request.wish
        favourite = min(
            offers,
            key=lambda session: (
                not is_acceptable(offers[session], conditions),
                score_of(offers[session], self._policy, conditions),
                offers[session].seller,
            ),
        )

        offer = offers.pop(favourite)
        # The seller need not know the budget: it never learns a higher limit than its own offer.
        budget = min(conditions.budget, offer.cost_max)
        tariff = counter_offer(
            favourite.terms.tariff,
            self._policy,
            msgspec.structs.replace(conditions, budget=budget),
            counters_made=0,
        )

        if tariff is None or not favourite.memory.service.on_hold:  # a gate's price is fixed
            offers[favourite] = offer
            return
        if await self._make_counter_offer(favourite, tariff, is_only_offer=not offers):
            offers |= self._estimate_offers([(adverts[favourite], favourite)], request)
        elif favourite.memory.state is not State.REFUSED or is_acceptable(offer, conditions):
            self._unresponsive |= {favourite.memory.partner}
            return
        if not is_acceptable(
            offer, conditions
        ):  # Without a usable answer, the seller stays too expensive.
            offers.setdefault(favourite, offer)
            if self._objections.get(favourite) == UNFIT:  # The car's own limit has cut it down.
                del self._objections[favourite]

    async def _fit_holds_to_budget(
        self,
        offers: dict[BuyerSession, Offer],
        adverts: dict[BuyerSession, Advert],
        request: PurchaseRequest,
    ) -> None:
        """Ask for a smaller hold where only the highest price of a schedule exceeds the budget."""
        budget = request.wish.budget
        for session, offer in list(offers.items()):
            if (
                session.terms.tariff.schedule
                and offer.price - offer.toll <= budget < offer.amount_max
            ):
                del offers[session]
                tariff = msgspec.structs.replace(session.terms.tariff, maximum=budget)
                if await self._make_counter_offer(session, tariff, is_only_offer=not offers):
                    offers |= self._estimate_offers([(adverts[session], session)], request)

    async def _make_counter_offer(
        self, session: BuyerSession, tariff: Tariff, *, is_only_offer: bool
    ) -> bool:
        """Make a counter-offer; return whether the seller answers with a new offer in time.

        Args:
            tariff: The prices to propose.
            is_only_offer: Whether there are no other offers that could expire in the meantime.
        """
        with contextlib.suppress(TimeoutError):
            async with self._runtime.clock.timeout(PATIENCE_S if is_only_offer else ANSWER_S):
                return await session.counter(tariff) is not None
        return False

    def _estimate_offers(
        self, sessions: list[tuple[Advert, BuyerSession]], request: PurchaseRequest
    ) -> dict[BuyerSession, Offer]:
        """Return the estimates for all offers; invalid offers are ignored."""
        offers = {}
        for advert, session in sessions:
            self._objections.pop(session, None)
            try:
                offers[session], stake = self._estimate_offer(advert, session.terms, request)
                self._expenses.check_risk(session.terms.seller, stake, is_trial=request.is_trial)
            except LossLimitError as error:
                if request.service is Service.ITEM and not is_acceptable(
                    offers[session], request.wish
                ):
                    continue  # The budget rules it out first.
                self._objections[session] = ABOVE_LOSS_LIMIT
                if self._strategy is None:  # A strategy may still bid the offer down.
                    del offers[session]
                    self._loss_limit_error = error
                    if error.is_above_limit and error.loss_max == DAILY_LOSS_MAX:
                        self._car.alerts[advert.agent] = (
                            f"it refuses {advert.agent}, where more is due in advance than the"
                            " default purse.daily_loss_max: set that limit in your currency"
                        )
                    self._runtime.log.info(
                        "ignoring an offer", seller=advert.agent, reason=str(error)
                    )
            except (InputError, UnfairOfferError, ArithmeticError) as error:
                offers.pop(session, None)
                self._objections[session] = UNFIT
                self._runtime.log.info("ignoring an offer", seller=advert.agent, reason=str(error))
        return offers

    def _estimate_offer(
        self, advert: Advert, terms: Terms, request: PurchaseRequest
    ) -> tuple[Offer, int]:
        """Return an offer's cost, duration and detour for this car, and the amount at risk.

        Raises:
            UnfairOfferError: The offer sells too little of what is needed.
        """
        roads, place = self._car.roads, self._place_of(advert)
        route = self._way(self._car.place, place).route
        detour_m, detour_s, toll = self._detour(place, request.onward)
        if terms.service is Service.PARK:
            detour_m += math.dist(advert.position_m, roads.position_m(request.near))

        usage = self._expected_usage(advert, terms, request, drive_s=route.duration_s)
        if terms.tariff.schedule:
            clock = self._runtime.clock
            tariff = terms.tariff.planned(
                clock.now_us() + round(route.duration_s / clock.speed * US_PER_S),
                lasts_us=round(usage.time_s / clock.speed * US_PER_S),
                ready_by_us=self._ready_by_us(request, [advert]),
            )
            terms = msgspec.structs.replace(terms, tariff=tariff)
        if terms.service is Service.ITEM:
            if terms.limits.time_s_max > S_PER_DAY:
                raise UnfairOfferError("its service takes more than a day")
            usage = msgspec.structs.replace(usage, time_s=terms.limits.time_s_max)
        delivery = msgspec.structs.replace(usage, idle_s=0)
        if not sells_enough(terms, delivery):
            raise UnfairOfferError("it sells less than half of the energy needed")
        offer = Offer(
            seller=advert.agent,
            # Being late may use up the budget, but a car inside must still be able to leave.
            price=toll
            + min(expected_cost(terms, usage), max(terms.tariff.cost(usage), request.wish.budget)),
            amount_max=terms.limits.amount_max,
            duration_s=route.duration_s
            + (delivery if terms.service is Service.CHARGE else usage).stay_s,
            detour_s=detour_s,
            detour_m=detour_m,
            toll=toll,
        )
        return offer, at_stake(terms, delivery)

    def _detour(self, via: str, destination: str) -> tuple[float, float, int]:
        """Return the added length [m] and time [simulated s] of a visit, and all its tolls."""
        there = self._way(self._car.place, via)
        try:
            onward = self._way(via, destination)
            direct = self._car.roads.route(self._car.place, destination)
        except InputError:  # No road leads onwards, or none from here: count the whole distance.
            return there.route.length_m, there.route.duration_s, there.toll
        return (
            max(0.0, there.route.length_m + onward.route.length_m - direct.length_m),
            max(0.0, there.route.duration_s + onward.route.duration_s - direct.duration_s),
            there.toll + onward.toll,
        )

    def _ready_by_us(self, request: PurchaseRequest, adverts: list[Advert]) -> int:
        """Return `Cfp.ready_by_us`: earlier by the time that the battery loses as it slows down."""
        clock, battery, energy_wh = self._runtime.clock, self._car.battery, request.needs.energy_wh
        if request.ready_by_s <= clock.story_s() or not battery.demand_w:
            return 0
        ratings_w = (advert.details.get("power_w_max") for advert in adverts)
        valid_w = (each for each in ratings_w if isinstance(each, int) and each > 0)
        power_w = min(battery.demand_w, max(valid_w, default=battery.demand_w))
        needs_s = battery.time_to_charge_s(energy_wh, power_w_limit=power_w)
        lost_s = needs_s - energy_wh * S_PER_HOUR / power_w
        left_s = request.ready_by_s - clock.story_s() - lost_s
        return clock.now_us() + round(left_s / clock.speed * US_PER_S) if left_s > 0 else 0

    def _expected_usage(
        self, advert: Advert, terms: Terms, request: PurchaseRequest, *, drive_s: float
    ) -> Usage:
        """Return the expected usage; the reservation counts from now to the latest arrival."""
        clock = self._runtime.clock
        reserved_s = max(0.0, (terms.start_by_us - clock.now_us()) / US_PER_S * clock.speed)
        needs, reserved_s = self._needs_at(request, advert), math.ceil(reserved_s)
        if terms.service is not Service.CHARGE:
            overstay_s = math.ceil(request.overstay_s)
            return expected_usage(terms, needs, overstay_s=overstay_s, reserved_s=reserved_s)

        battery, arrives_s = self._car.battery, clock.story_s() + drive_s
        if advert.details.get("phases") == 1:  # There, every car gets an outlet's whole power.
            needs = msgspec.structs.replace(needs, phases=msgspec.UNSET)
        power_w = expected_power_w(terms, needs) or battery.model.power_w_max
        stay_s = request.car.stays_s if request.car else 0
        accepts_ready_by = advert.details.get("ready_by", terms.tariff.schedule is not None)
        usage = expected_charge(
            terms,
            needs,
            battery_s=math.ceil(battery.time_to_charge_s(needs.energy_wh, power_w_limit=power_w)),
            stay_s=stay_s if math.isinf(request.leaves_s) else round(request.leaves_s - arrives_s),
            free_s=round(request.ready_by_s - arrives_s) if accepts_ready_by else 0,
        )
        return msgspec.structs.replace(usage, reserved_s=reserved_s)


def _above_budget(request: PurchaseRequest) -> str:
    """Return the reason for rejecting an expensive offer, with the limit that applies."""
    if request.limited_by:
        return f"it costs more than is left of the car's {request.limited_by}"
    return "it costs more than the budget"


def _outage_began_us(charge: DialogueState) -> int:
    """Return a time safely before the outage that has ended a charge. [µs since the Unix epoch]"""
    if not charge.bill.usage.energy_wh:
        return 0
    chunks = charge.bill.chunks  # Each may span an outage, and the last one certainly does.
    starts_us = [each.start.at_us for each in chunks[:-1] if each.end.since(each.start).energy_wh]
    return max(starts_us, default=chunks[0].start.at_us)


def _has_rested_since(charge: DialogueState, since_us: int) -> bool:
    """Return whether a bill has lately had almost no energy for long enough to change cars."""
    rest_s = 0.0
    for chunk in charge.bill.chunks:
        time_s = (chunk.end.at_us - chunk.start.at_us) / US_PER_S
        is_rest = chunk.end.since(chunk.start).energy_wh * S_PER_HOUR <= RESTS_W * time_s
        rest_s = rest_s + time_s if is_rest else 0.0
        if rest_s > CAR_CHANGE_S and chunk.end.at_us > since_us:
            return True
    return False


def _last_flowed_us(charge: DialogueState) -> int:
    """Return when energy surely still flowed; 0 if it never did. [µs since the Unix epoch]"""
    for chunk in reversed(charge.bill.chunks):
        if energy_wh := chunk.end.since(chunk.start).energy_wh:
            # A chunk may span an outage, so only the time counts that its energy has needed.
            assert charge.terms is not None, "it has a bill"
            power_w = charge.terms.limits.power_w_max
            needed_us = energy_wh * S_PER_HOUR * US_PER_S // power_w if power_w else 0
            return min(chunk.start.at_us + needed_us, chunk.end.at_us)
    return 0
