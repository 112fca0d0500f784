"""Buys data about free bays, so that the car drives to a car park with room.

Without this data, a car books from a distance, and pays for the time of the reservation.
"""

import asyncio
import contextlib
import math
from collections.abc import Awaitable, Callable

import msgspec

from ledger_core.units import ceil_div
from tangleway.extras.channels import (
    PUBLISHER_ROLE,
    BayCount,
    ChannelMessage,
    is_about_bays,
    read_and_pay,
)
from tangleway.negotiation import Needs, Service, Terms, Usage
from tangleway.runtime import Advert, BuyerSession, BuyerSessions, Runtime, end_tasks
from vehicle_agent.budget import Expenses
from vehicle_agent.settings import BayDataLimits

SEEK_S = 5.0
"""How long a car waits for the adverts of data sellers. [real s]"""

LISTEN_S = 15.0
"""How long a car waits for data that it has ordered. [real s]"""

PUBLISHERS_ASKED_MAX = 16
"""Maximum number of data sellers that are asked: those nearest to the driver's destination."""

COUNTS = 1
"""Number of messages about free bays that a car buys for each car park. The next message would
contain nearly the same."""

COUNTS_PRICED = 1_000
"""The number of messages that a price refers to."""

COUNTS_HELD_MAX = 100
"""Maximum number of messages that a hold may cover. It is more than the car buys, because
publishers sell messages in groups."""


class BayData:
    """Buys data from car parks, to find out where bays are free.

    Args:
        limits: The highest price of the data, and how many free bays a car park must have.
        expenses: Receives the purchases.
        budget: Returns how much of a sum may be spent now. [base units]
    """

    def __init__(
        self,
        limits: BayDataLimits,
        runtime: Runtime,
        sessions: BuyerSessions,
        *,
        expenses: Expenses,
        budget: Callable[[int], Awaitable[int]],
    ) -> None:
        self._limits = limits
        self._runtime = runtime
        self._sessions = sessions
        self._expenses = expenses
        self._budget = budget

    async def buy_and_find_nearest(
        self, centre_m: tuple[float, float], *, within_m: float
    ) -> tuple[float, float] | None:
        """Buy data, and return the position of the nearest car park with room. [m]

        Return None if there is no data, or no car park with room.

        Args:
            centre_m: Where the driver wants to go. [m]
            within_m: The largest distance from there. [m]
        """
        adverts = await self._runtime.discovery.find_near(
            PUBLISHER_ROLE,
            within_s=SEEK_S,
            centre_m=centre_m,
            radius_m=within_m,
            count=PUBLISHERS_ASKED_MAX,
            suits=is_about_bays,
        )
        # If a publisher disappears, its hold does not last longer than this.
        needs = Needs(messages=COUNTS, time_s=math.ceil(LISTEN_S * self._runtime.clock.speed))
        all_offers = await self._sessions.call(Service.DATA, needs, adverts)
        offers = await self._choose_affordable(all_offers, needs)
        counts = await asyncio.gather(*(self._buy_count(*offer) for offer in offers))
        places = [
            advert.position_m
            for (advert, _), count in zip(offers, counts, strict=True)
            if count is not None and count.free >= self._limits.free_min
        ]
        return min(places, key=lambda place: math.dist(place, centre_m), default=None)

    async def _choose_affordable(
        self, offers: list[tuple[Advert, BuyerSession]], needs: Needs
    ) -> list[tuple[Advert, BuyerSession]]:
        """Return the offers that the car can accept together, cheapest first; reject the rest."""
        total = sum(session.terms.limits.amount_max for _, session in offers)
        budget = await self._budget(total) if offers else 0
        affordable = []
        for advert, session in sorted(offers, key=lambda offer: offer[1].terms.limits.amount_max):
            amount_max = session.terms.limits.amount_max
            if amount_max <= min(budget, self._hold_max(session.terms, needs)):
                budget -= amount_max
                affordable.append((advert, session))
            else:
                await session.reject("it is above this car's limit")
        return affordable

    def _hold_max(self, terms: Terms, needs: Needs) -> int:
        """Return the most money that the car reserves for an offer. [base units]

        This is 0 if the price of a message is too high.
        """
        cost = terms.tariff.cost(Usage(messages=COUNTS, time_s=needs.time_s))
        if cost > ceil_div(self._limits.price_max * COUNTS, COUNTS_PRICED):
            return 0
        return ceil_div(self._limits.price_max * COUNTS_HELD_MAX, COUNTS_PRICED)

    async def _buy_count(self, advert: Advert, session: BuyerSession) -> BayCount | None:
        """Return a publisher's data after paying for it; None if nothing arrives."""
        self._expenses.add(session)
        counts: list[BayCount] = []

        def store_count(message: ChannelMessage) -> None:
            with contextlib.suppress(msgspec.MsgspecError):
                counts.append(msgspec.json.decode(message.content, type=BayCount))

        reading = asyncio.create_task(
            read_and_pay(self._runtime, advert, session, heard=store_count)
        )
        try:
            await self._wait_for_data(reading, session)
        finally:
            await end_tasks(reading)
        return counts[-1] if counts else None

    async def _wait_for_data(self, reading: "asyncio.Task[object]", session: BuyerSession) -> None:
        """Wait for the data. If none arrives in time, stop the purchase, and wait for its end."""
        if not await self._ends_in_time(reading):
            await session.stop("no data has arrived")
            await self._ends_in_time(reading)

    async def _ends_in_time(self, reading: "asyncio.Task[object]") -> bool:
        """Wait for a task for at most `LISTEN_S`; return whether it has ended."""
        with contextlib.suppress(TimeoutError):
            async with self._runtime.clock.timeout(LISTEN_S):
                await asyncio.wait({reading})
                return True
        return False
