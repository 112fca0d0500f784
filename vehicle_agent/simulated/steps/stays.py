"""A car inside a car park: it books more time, pays for its stay, and gets out.

An agreement may end before the car leaves: the stay is longer than a hold may last, the car's agent
had crashed, or the hold is used up. Then the exit stays closed. So the car contacts the same car
park, names its stay, and pays for the rest, including any debt. If the car park is offline, the car
keeps asking, because it cannot do anything else.

If the node is offline at the exit, the car signs a *promise* to pay, and leaves. The promise is
in its book of debts as a visit of its own, which the car completes at the end of its itinerary.

`park` waits during one agreement, `finish` makes further ones until the car is out, and
`pay_promises` pays for the stays that the car has left on a promise.
"""

import asyncio
import contextlib
import math
from collections.abc import Collection
from functools import partial

from msgspec import UNSET

from tangleway.buying import (
    BOOKING_MAX_S,
    CarParkStay,
    Ending,
    PurchaseOrder,
    Visit,
    VisitRecord,
    ending_of,
)
from tangleway.negotiation import PAID_LATER, DialogueState, Instant, Needs, Service, Tariff, Terms
from tangleway.runtime import (
    Advert,
    BuyerSession,
    BuyerSessions,
    Clock,
    DebtEntry,
    DebtKind,
    Runtime,
    monotonic_s,
)
from vehicle_agent.budget import Budget, Expenses
from vehicle_agent.errors import LockedInError
from vehicle_agent.simulated.car import Car
from vehicle_agent.simulated.market.appraisal import stay_cost_max
from vehicle_agent.simulated.node_outage import is_node_offline
from vehicle_agent.simulated.promises import promise_of

SEEK_S = 5.0
"""How long a car waits for the advert of its car park. [real s]"""

ASK_AGAIN_S = 2.0
"""Interval between requests to a car park that is offline or refuses. [real s]"""

REFUSALS_MAX = 60
"""Number of refusals by a car park after which the driver must call its operator. That many
attempts take two minutes, in which the car park can close an agreement that has just ended."""

SILENCES_MAX = 1_000
"""Maximum number of requests without an answer, which takes about two hours. After that, the driver
must call the operator."""

CLOSE_S = 20.0
"""How long a car waits for the ledger's result of a payment before it continues; the dialogue is
completed in any case. [real s]"""

LOOK_AGAIN_S = 0.5
"""Interval for checking whether the car can leave a car park that is offline. [real s]"""

STUCK_S = 300.0
"""How long a car inside a car park waits for the end of an agreement before it asks for another
one: a dishonest car park can keep it open for more than a day. [real s]"""

STUCK_MAX = 3
"""Maximum number of agreements that a car makes with a car park that does not let it out. After
that, the driver must call for help."""

OVERDUE_S = 7_200.0
"""How long after its stay a car tries to get out, however the car park fails. After that, the
driver must call for help. [real s]"""

RENEW_PAUSE_MAX_S = 60.0
"""The longest pause after an agreement that has ended at once and left the car inside. Without
pauses, a car park that sends wrong bills would keep the car making agreements. [real s]"""

PROMISE_S = 600.0
"""How long a car at the end of its itinerary tries to pay for an unpaid stay; it tries again at the
next start. [real s]"""

EXIT_OPENS = frozenset({Ending.EXIT_IS_FREE, Ending.PAYS_LATER})
"""The answers with which a car park lets a car out without an agreement."""


class ParkingStays:
    """Continues a car's stays in car parks, and pays so that the car can leave.

    Args:
        budget: The amount that the car may spend.
        expenses: Counts the cost of the agreements.
    """

    def __init__(
        self,
        runtime: Runtime,
        car: Car,
        sessions: BuyerSessions,
        *,
        budget: Budget,
        expenses: Expenses,
        vehicle_class: str,
    ) -> None:
        self._runtime = runtime
        self._clock = runtime.clock
        self._car = car
        self._sessions = sessions
        self._budget = budget
        self._expenses = expenses
        self._vehicle_class = vehicle_class

    def bookable_s(self, duration_s: float) -> float:
        """Return how much of a stay one agreement can book. [simulated s]"""
        return min(duration_s, BOOKING_MAX_S * self._clock.speed)

    async def park(
        self, visit: Visit, session: BuyerSession, *, left_s: float, overstay_s: float = 0
    ) -> None:
        """Stay as long as wanted and ask to leave, unless the agreement ends earlier.

        Args:
            left_s: The rest of the stay, which was booked as far as possible. [simulated s]
            overstay_s: How much longer the car stays without booking it. [simulated s]
        """
        booked_s = self.bookable_s(left_s)
        stays_on = booked_s < left_s
        duration_s = booked_s if stays_on else left_s + overstay_s
        waiting = asyncio.create_task(self._clock.sleep_story(duration_s))
        ending = asyncio.create_task(session.result())
        try:
            await asyncio.wait({waiting, ending}, return_when=asyncio.FIRST_COMPLETED)
        finally:
            waiting.cancel()
            ending.cancel()

        if stays_on:
            await visit.end_booking()
        else:
            await session.stop("the car leaves")

    async def finish(self, visit: Visit, *, until_s: float = 0.0) -> bool:
        """Continue a stay whose agreement has ended, and leave when its time is over.

        Each round makes one agreement. If the car leaves under it, `visit.stay` becomes None by
        itself. Only an exit that opens without an agreement must be recorded.

        Args:
            until_s: Until when the car wants to stay. [simulated s]

        Returns:
            Whether the car was still inside. If not, the car park had nothing to sell.

        Raises:
            LockedInError: The car park does not let it out.
            UnavailableError: The node was offline for too long.
        """
        was_inside = False
        failed_exits = 0
        pause_s = 0.0
        overdue_at_s = max(until_s, self._clock.story_s()) + OVERDUE_S * self._clock.speed
        while (stay := visit.stay) is not None:
            self._car.report("getting out of the car park")
            left_s = max(0.0, until_s - self._clock.story_s())
            budget = await self._price_max(visit, stay, left_s=left_s) - visit.cost
            session = await self._agree(
                stay, left_s=self.bookable_s(left_s), budget=budget, by_s=overdue_at_s
            )

            ending = ending_of(session.memory)
            if ending in EXIT_OPENS:
                if ending is Ending.PAYS_LATER:
                    await self._save_promise(stay, session.terms.limits.amount_max)
                await visit.record_exit()
                return was_inside or ending is Ending.PAYS_LATER

            was_inside = True
            began_s = monotonic_s(self._clock)
            await self._use_agreement(visit, session, left_s=left_s)
            # An agreement that has ended is renewed for a while; an open one means being stuck.
            memory = session.memory
            is_still_open = memory.started is not None and not memory.ended
            is_stuck = is_still_open or self._clock.story_s() > overdue_at_s
            if is_stuck and not memory.has_left:
                failed_exits += 1
            if failed_exits == STUCK_MAX:
                raise LockedInError("the car park does not end the parking session")

            # The agreement has ended at once, and the car is still inside: renew ever more slowly.
            if visit.stay is not None and monotonic_s(self._clock) - began_s < CLOSE_S:
                await self._pause(pause_s, until_s=until_s)
                next_pause_s = 2 * pause_s if pause_s else ASK_AGAIN_S
                pause_s = min(RENEW_PAUSE_MAX_S, next_pause_s)
        return was_inside

    async def _pause(self, pause_s: float, *, until_s: float) -> None:
        """Wait before the next agreement, but not beyond the stay's end. [real s, simulated s]"""
        left_s = (until_s - self._clock.story_s()) / self._clock.speed
        pause_max_s = left_s if left_s > 0 else ASK_AGAIN_S
        await self._clock.sleep(min(pause_s, pause_max_s))

    async def pay_promises(self, resumed: Collection[BuyerSession]) -> None:
        """Make the payments that the car has promised for earlier stays; skip those that fail.

        Args:
            resumed: The dialogues that this run of the agent has reopened.
        """
        for debt in await self._runtime.debts.open(DebtKind.PROMISE):
            self._car.report("paying for a parking session")
            record = debt.read_details(VisitRecord)
            visit = await Visit.load(
                record, self._runtime.journal, save=self._save_visit, resumed=resumed
            )
            with contextlib.suppress(TimeoutError):
                async with self._clock.timeout(PROMISE_S):
                    step = partial(self._pay_promise, visit)
                    await self._runtime.debts.pursue(debt, step, pause_s=LOOK_AGAIN_S)

    async def _save_visit(self, record: VisitRecord) -> None:
        await self._runtime.debts.save(promise_of(record))

    async def _pay_promise(self, promise: Visit, debt: DebtEntry) -> None:
        """Pay for a stay that is over, until nothing more is due.

        Raises:
            LockedInError: The car park refuses the payment, or is offline.
            UnavailableError: The node is offline.
        """
        while not await self._try_to_pay(promise):
            await self._clock.sleep(LOOK_AGAIN_S)
        await self._runtime.debts.close(debt)

    async def _try_to_pay(self, promise: Visit) -> bool:
        """Try once to pay for a stay that is over; return whether nothing more is due."""
        stay = promise.record.stay
        promised = promise.record.order.at_most
        assert stay is not None, "a promise names its parking session"
        assert promised is not None, "a promise names its amount"
        if not promise.is_settled:
            return False  # The cost is not known yet.
        if promise.cost >= promised:
            return True  # It is paid, even if the car park asks for more.

        budget = promised - promise.cost
        session = await self._agree(stay, left_s=0, budget=budget, place=PAID_LATER)
        if session.memory.terms is None and not promise.cost:
            # The promise is not due on its own, so the car may still need the exit.
            session = await self._agree(stay, left_s=0, budget=budget)
        ending = ending_of(session.memory)
        if ending not in EXIT_OPENS:  # Afterwards, the car park says whether that was everything.
            await self._use_agreement(promise, session, left_s=0)
        return ending is Ending.EXIT_IS_FREE

    async def _use_agreement(self, visit: Visit, session: BuyerSession, *, left_s: float) -> None:
        """Start an agreement that was made from inside, and wait for its end."""
        self._expenses.add(session)
        await visit.add(session)
        if await session.begin(0):
            await self.park(visit, session, left_s=left_s)
        await wait_for_end(session, self._clock, from_inside=True)
        self._car.report_place()

    async def _save_promise(self, stay: CarParkStay, amount: int) -> None:
        order = PurchaseOrder(seller="", at_most=max(1, amount))
        record = VisitRecord(order=order, began_us=self._clock.now_us(), stay=stay)
        await self._save_visit(record)

    async def _price_max(self, visit: Visit, stay: CarParkStay, *, left_s: float) -> int:
        """Return the highest total price that the car accepts for its stay. [base units]

        This is the visit's budget, or twice the price in the stay's first agreement if that is
        lower.

        Args:
            left_s: How much longer the car wants to stay. [simulated s]
        """
        budget = visit.record.order.at_most or 0
        entry = await self._runtime.journal.session(stay.entry.hex()) if stay.entry else None
        if entry is None:
            return budget

        now = Instant(self._clock.now_us(), self._clock.story_s())
        first = DialogueState.decode(entry.snapshot)
        cost_max = stay_cost_max(first, now, left_s=left_s, speed=self._clock.speed)
        return budget if cost_max is None else min(budget, cost_max)

    async def _agree(
        self,
        stay: CarParkStay,
        *,
        left_s: float,
        budget: int,
        place: str = "",
        by_s: float = math.inf,
    ) -> BuyerSession:
        """Return a dialogue in which the time is agreed, or which has ended with `EXIT_OPENS`.

        Args:
            left_s: The time to book; 0 to leave. [simulated s]
            budget: The highest price. [base units]
            place: `PAID_LATER` to pay only a promise, which opens no exit.
            by_s: The time after which the car does not ask again. [simulated s]

        Raises:
            LockedInError: The car park neither sells more time nor lets the car out.
            UnavailableError: The node was offline for too long.
        """
        refusals = 0
        silences = 0
        reason = "it does not answer"
        answers_without_offer = EXIT_OPENS if place else {Ending.EXIT_IS_FREE}
        while refusals < REFUSALS_MAX and silences < SILENCES_MAX:
            session = await self._ask_for_offer(stay, left_s=left_s, place=place)
            terms = None if session is None else await session.offer()

            if session is None:
                silences += 1
            elif terms is not None:
                is_agreed = await self._accept(session, terms, await self._prepare_budget(budget))
                if is_agreed or ending_of(session.memory) is Ending.PAYS_LATER:
                    return session
                refusals += 1
            elif ending_of(session.memory) in answers_without_offer:
                return session
            elif session.memory.heard >= 0:  # It has answered.
                refusals += 1
            else:
                silences += 1

            if session is not None and session.memory.reason:
                reason = session.memory.reason
            if self._clock.story_s() > by_s:
                break
            await self._clock.sleep(ASK_AGAIN_S)
        raise LockedInError(reason)

    async def _prepare_budget(self, budget: int) -> int:
        """Return the highest price that the car may accept now, after funding the trip's account.

        If the node is offline, this is the highest amount that it may promise to pay later.
        """
        if await is_node_offline(self._runtime):
            return self._budget.allowed(budget)
        return await self._budget.make_available(budget)

    async def _ask_for_offer(
        self, stay: CarParkStay, *, left_s: float, place: str
    ) -> BuyerSession | None:
        """Ask the car park for an offer for the remaining time, or only for the exit.

        Args:
            place: See `_agree`.

        Returns:
            The new dialogue; None if the car park's advert is not found.
        """
        advert = await self._find_car_park(stay.car_park)
        if advert is None:
            return None
        needs = Needs(
            time_s=math.ceil(left_s), vehicle_class=self._vehicle_class, place=place or UNSET
        )
        return self._sessions.ask(Service.PARK, needs, advert, stay=stay.entry)

    async def _find_car_park(self, car_park: bytes) -> Advert | None:
        """Return the advert with this key; if it is empty, that of a car park at this place."""
        roads = self._car.roads
        place = self._car.place

        def is_car_park(advert: Advert) -> bool:
            if car_park:
                return advert.public_key == car_park
            return Service.PARK in advert.services and roads.nearest(advert.position_m) == place

        adverts = await self._runtime.discovery.find_near(
            "car_park",
            within_s=SEEK_S,
            centre_m=roads.position_m(place),
            count=1,
            suits=is_car_park,
        )
        return next(iter(adverts), None)

    async def _accept(self, session: BuyerSession, terms: Terms | None, budget: int) -> bool:
        """Accept an offer within the budget; if the hold would be too large, ask for less."""
        if terms is not None and terms.limits.amount_max > budget > 0:
            tariff = terms.tariff
            capped = Tariff(elements=tariff.elements, maximum=max(budget, tariff.minimum))
            terms = await session.counter(capped)
        if terms is None:
            return False
        if terms.limits.amount_max > budget:
            await session.withdraw("it may cost more than the account has")
            return False
        return await session.accept()


async def wait_for_end(session: BuyerSession, clock: Clock, *, from_inside: bool = False) -> None:
    """Wait for the end of a dialogue, for a limited time; a car in a car park waits longer.

    Args:
        from_inside: Whether the car was inside before the dialogue. It then also waits for a car
            park that sends no bill: without the node, that cannot see the hold. Another agreement
            would only put more money on hold.
    """
    memory = session.memory

    def is_still_inside() -> bool:
        return memory.stands_inside or (from_inside and not memory.bill.chunks)

    with contextlib.suppress(TimeoutError):
        async with clock.timeout(CLOSE_S):
            await session.result()
    with contextlib.suppress(TimeoutError):
        async with clock.timeout(STUCK_S):
            while not memory.ended and is_still_inside():
                await clock.sleep(LOOK_AGAIN_S)
