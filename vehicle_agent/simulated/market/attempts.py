"""Which sellers a car tries for one need, and how many, if sellers fail it.

The number of attempts is limited (`ChargeAttempts`). So is the money that sellers may keep on
*hold*, reserved on the ledger, without delivering: after that, strangers only get a *trial*.
"""

import math
from collections.abc import Awaitable, Callable
from dataclasses import replace

from msgspec import structs

from tangleway.basics.limits import FAILED_ATTEMPTS, FREE_ATTEMPTS, LARGE_HOLDS, OPEN_TRIALS
from tangleway.basics.vehicle_activity import VehicleActivity
from tangleway.buying import Ending, Visit
from tangleway.negotiation import SERVICES, DialogueState, Service, StopReason
from tangleway.runtime import BuyerSession, Runtime
from vehicle_agent.budget import Expenses
from vehicle_agent.errors import (
    HoldLimitError,
    LossLimitError,
    NoOfferError,
    NothingSoldError,
    TrialLimitError,
)
from vehicle_agent.simulated.car import Car
from vehicle_agent.simulated.market.bargaining import Bargain, Bargaining
from vehicle_agent.simulated.market.request import PurchaseRequest
from vehicle_agent.simulated.node_outage import is_node_offline

SELLERS_MAX = FAILED_ATTEMPTS.most
"""Maximum number of sellers that are tried for one need. One last attempt follows, kept for a
seller that has delivered before."""

FREE_ATTEMPTS_MAX = FREE_ATTEMPTS.most
"""Maximum number of further sellers that are tried because earlier ones agreed, but then
delivered nothing. False adverts are free, so a few must not keep a car from charging. What such
sellers take is limited by the budget and by `daily_loss_max`."""

WORTH_ANOTHER_TRY_WH = 1_000
"""An interrupted charge that has delivered this much does not count as a failed attempt: a
connection may break often in one night. Sellers earn their start fee with the same energy. [Wh]"""

SLOW_SHARE = 10
"""A small order has worked if this part of it has come within the agreed time."""

ENOUGH_PERCENT = 95
"""If a car has bought at least this share of what it needs, it does not look for another seller.
[%]"""

REST_WH_MIN = 100
"""If less energy than this is missing after a charge, the car does not look for another charger. So
little is only enough for half a kilometre, and some chargers sell only once to a car that stays
plugged in. [Wh]"""

LARGE_HOLDS_MAX = LARGE_HOLDS.most
"""Number of sellers that may keep a large hold without a delivery: one may be a site that is
offline. After that, a stranger only gets a small order, a *trial*, until it has delivered."""

TRIAL_SHARE = OPEN_TRIALS.most
"""A trial may lock an eighth of the budget, and asks for half as much of the energy, to leave room
for a start fee. So this many open trials together lock no more than one large hold."""

NO_SELLERS: frozenset[bytes] = frozenset()
"""An empty set, the default for the sellers to avoid: none has failed the car yet."""


class SellerSearch:
    """Finds a car its seller, within what the car may lose to strangers."""

    def __init__(self, car: Car, bargaining: Bargaining, expenses: Expenses) -> None:
        self._car = car
        self._bargaining = bargaining
        self._expenses = expenses

    async def agree(self, request: PurchaseRequest, avoid: frozenset[bytes]) -> Bargain:
        """Find a seller, and make an agreement.

        Raises:
            NoOfferError: No seller nearby has an offer within the budget.
            NoSellerError: No seller nearby is online.
        """
        self._car.report(
            f"looking for a {SERVICES[request.service].seller_name}", VehicleActivity.SEEKING
        )
        bargain = await self._bargaining.make_agreement(request, avoid)
        if bargain is not None:
            self._expenses.add(bargain.session)
            return bargain

        error = self._bargaining.no_agreement_error(request)
        if isinstance(error, LossLimitError):  # Strangers may have crowded out the known sellers.
            bargain = await self.agree_with_known_seller(request, avoid)
        if bargain is None:
            raise error
        return bargain

    async def agree_with_known_seller(
        self, request: PurchaseRequest, tried: frozenset[bytes]
    ) -> Bargain | None:
        """Make an agreement with a seller that has delivered before; None if there is none."""
        known = self._expenses.known_sellers(request.service) - tried
        if not known:
            return None
        request = replace(request, only_sellers=known, waits_until_s=-math.inf)
        bargain = await self._bargaining.make_agreement(request, NO_SELLERS)
        if bargain is not None:
            self._expenses.add(bargain.session)
        return bargain

    @property
    def has_queued(self) -> bool:
        """Whether the car has asked a shop with a queue for its latest need."""
        return self._bargaining.has_queued

    def avoid(self, seller: bytes) -> None:
        """From now on, ask this seller only after all others."""
        self._bargaining.poor_sellers |= {seller}

    def knows_another_seller(self, service: Service, visit: Visit) -> bool:
        """Return whether a visit has not tried all sellers that have delivered before."""
        return bool(self._expenses.known_sellers(service) - sellers_of(visit))

    async def agree_within_hold_limit(
        self, request: PurchaseRequest, tried: frozenset[bytes]
    ) -> Bargain | None:
        """Agree as usual; while too much money is on hold, with a known seller or on a trial.

        Returns:
            The agreement; None if too many trials are open, but the step has brought some energy.

        Raises:
            HoldLimitError: No seller offers a trial.
            TrialLimitError: Too many trials are open, and the step has brought no energy.
        """
        locking = self._expenses.locking_sellers()
        if len(locking) < LARGE_HOLDS_MAX:
            return await self.agree(request, tried)

        if bargain := await self.agree_with_known_seller(request, frozenset(locking)):
            return bargain
        if len(locking) >= LARGE_HOLDS_MAX + TRIAL_SHARE:
            if request.rest_of is None:
                raise TrialLimitError(len(locking))
            return None

        trial_wh = math.ceil(request.needs.energy_wh / (2 * TRIAL_SHARE))
        trial = replace(
            request,
            needs=structs.replace(request.needs, energy_wh=trial_wh),
            conditions=structs.replace(
                request.conditions, budget=request.conditions.budget // TRIAL_SHARE
            ),
            is_trial=True,
        )
        # One that has delivered too little for a whole charge still comes before the strangers.
        if bargain := await self.agree_with_known_seller(trial, frozenset(locking)):
            return bargain
        try:
            return await self.agree(trial, tried.union(locking))
        except NoOfferError as error:  # It would blame a budget that the owner has never set.
            raise HoldLimitError(len(locking), trial_budget=trial.conditions.budget) from error


class ChargeAttempts:
    """The attempts of one charge. When they are used up, a last one goes to a known seller.

    Args:
        surplus_wh: The energy that the car may sell without buying it back. [Wh]
    """

    def __init__(
        self, visit: Visit, search: SellerSearch, runtime: Runtime, *, surplus_wh: int = 0
    ) -> None:
        self._surplus_wh = surplus_wh
        self._visit = visit
        self._search = search
        self._runtime = runtime
        self._used = 0
        self._has_last_try = True
        self._excused: set[bytes] = set()  # Dialogues that failed while the node was offline.

    @property
    def wants_more(self) -> bool:
        """Whether the missing energy is worth an agreement."""
        visit = self._visit
        wanted_wh = visit.record.order.energy_wh or 0
        left_wh = wanted_wh - self._surplus_wh - visit.energy_wh
        latest = visit.latest
        is_cut = latest is not None and (
            was_only_slow(latest) or latest.stopped is StopReason.CREDIT
        )
        if self._surplus_wh or is_cut:  # If money is short, the next attempt names the limit.
            return left_wh >= REST_WH_MIN
        return not is_enough(wanted_wh, left_wh)

    async def agree(
        self, new_request: Callable[[], Awaitable[PurchaseRequest]]
    ) -> BuyerSession | None:
        """Agree on the missing energy, and add that to the visit; None if no attempt is left."""
        search = self._search
        tried = sellers_of(self._visit)
        bargain = None
        if self._used < SELLERS_MAX and len(tried) < SELLERS_MAX + FREE_ATTEMPTS_MAX:
            latest = self._visit.latest
            kept = {latest.partner} if latest is not None and was_only_slow(latest) else set()
            bargain = await search.agree_within_hold_limit(await new_request(), tried - kept)
        elif self._has_last_try and search.knows_another_seller(Service.CHARGE, self._visit):
            self._has_last_try = False
            bargain = await search.agree_with_known_seller(await new_request(), tried)
        if bargain is None:
            return None

        await self._visit.add(bargain.session)  # From now on, a deposit may be due.
        return bargain.session

    async def count(self, session: BuyerSession) -> None:
        """Count the attempts that an ended agreement has used."""
        if not session.memory.bill.usage.energy_wh and await is_node_offline(self._runtime):
            self._excused.add(session.memory.dialogue)
        elif not was_only_slow(session.memory):
            self._used += _attempts_used(self._visit, session, self._excused)


def was_only_slow(charge: DialogueState) -> bool:
    """Return whether a charge has worked, but outlasted its agreed time, as at a busy site."""
    used = charge.bill.usage
    terms = charge.terms
    if terms is None or charge.stopped is not StopReason.TIME:
        return False
    # The whole time must be on the bill: a seller could end each charge early for its start fee.
    least_wh = min(WORTH_ANOTHER_TRY_WH, terms.limits.energy_wh_max // SLOW_SHARE)
    return used.time_s >= terms.limits.time_s_max and used.energy_wh > least_wh


def sellers_of(visit: Visit) -> frozenset[bytes]:
    """Return the keys of the sellers that a visit has already tried."""
    return NO_SELLERS.union(memory.partner for memory in visit.agreements)


def check_delivery(visit: Visit, *, has_delivered: bool) -> None:
    """Raise a `NothingSoldError` if a visit has agreements, and none has delivered anything."""
    if not has_delivered and visit.latest is not None:
        names = frozenset(memory.partner_name for memory in visit.agreements)
        raise NothingSoldError(names, visit.latest.reason)


def _attempts_used(visit: Visit, session: BuyerSession, excused: set[bytes]) -> int:
    """Return how many of `SELLERS_MAX` tries a charge that has ended uses up.

    Args:
        excused: Ids of the visit's dialogues whose failure was not their seller's.
    """
    if visit.ending is Ending.FULL:  # Only the seller says so: another attempt shows if it lies.
        return SELLERS_MAX - 1
    if energy_wh := session.memory.bill.usage.energy_wh:
        # The car has not left by itself, even if its site has lost sight of it.
        is_interrupted = visit.was_cut_short or visit.ending is Ending.CAR_GONE
        return int(energy_wh < WORTH_ANOTHER_TRY_WH or not is_interrupted)

    # A seller's first failure to deliver anything counts only if a second one follows: the first
    # uses no attempt, the second uses two, and each further one uses one.
    failures = sum(
        memory.partner == session.memory.partner and not memory.bill.usage.energy_wh
        for memory in visit.agreements
        if memory.dialogue not in excused
    )
    return {1: 0, 2: 2}.get(failures, 1)


def is_enough(wanted_wh: int, left_wh: int) -> bool:
    """Return whether a charge has delivered enough.

    If so, the car asks no other seller for the rest.
    """
    if left_wh * 100 <= wanted_wh * (100 - ENOUGH_PERCENT):
        return True
    # A small rest is enough only after some delivery, so a small request is still bought.
    return left_wh < wanted_wh and left_wh < REST_WH_MIN
