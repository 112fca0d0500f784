"""The step `park`.

A car inside a car park cannot simply try another seller: `ParkingStays` gets it out.
"""

import math
from typing import Protocol

from ledger_core import InputError, RefusedError, UnavailableError
from tangleway.basics.add_ons import load_add_on
from tangleway.basics.vehicle_activity import VehicleActivity
from tangleway.buying import PurchaseOrder, Visit
from tangleway.negotiation import CarDetails, Needs, Service
from tangleway.runtime import BuyerSession
from vehicle_agent.simulated.market.attempts import (
    ENOUGH_PERCENT,
    SELLERS_MAX,
    SellerSearch,
    check_delivery,
    sellers_of,
)
from vehicle_agent.simulated.market.policy import OfferConditions
from vehicle_agent.simulated.market.request import PurchaseRequest
from vehicle_agent.simulated.needs import Park
from vehicle_agent.simulated.steps.context import StepContext
from vehicle_agent.simulated.steps.drive import DriveStep
from vehicle_agent.simulated.steps.stays import ParkingStays

CAR_PARK_OUTAGE_S = 600.0
"""How long a car waits if no car park nearby is online, unless its stay is shorter: enough for a
restart of a router. [real s]"""


class BayFinder(Protocol):
    """Buys data about free bays; the extra `channels` has one."""

    async def buy_and_find_nearest(
        self, centre_m: tuple[float, float], *, within_m: float
    ) -> tuple[float, float] | None:
        """Return the position of the nearest car park with room, if one is known. [m]"""


class ParkStep:
    """Books a bay, drives there, and parks."""

    def __init__(
        self, context: StepContext, drive: DriveStep, search: SellerSearch, *, stays: ParkingStays
    ) -> None:
        self._context = context
        self._clock = context.clock
        self._car = context.car
        self._progress = context.progress
        self._drive = drive
        self._search = search
        self._stays = stays
        self._bay_data = _load_bay_finder(context)

    async def carry_out(self, step: Park) -> None:
        """Park, and continue elsewhere if a car park fails.

        The booked time runs from the first entry into a car park, and a change of car park does not
        restart it. The driver returns `step.overstay_s` after its end.
        """
        order = PurchaseOrder(seller="", time_s=math.ceil(step.duration_s), at_most=step.budget)
        visit = self._progress.begin_visit(order)
        has_not_entered = not self._progress.now.until_s and visit.stay is None
        if self._bay_data is not None and has_not_entered:
            await self._drive_where_bays_are_free(self._bay_data, step)

        # SELLERS_MAX tries, one with a known seller, and a last pass that only gets the car out.
        for attempts in range(SELLERS_MAX + 2):
            if visit.reserved is not None:  # From before a restart.
                left_s = self._booked_until_s(step) - self._clock.story_s()
                await self._park_at(visit.reserved, visit, step, left_s=left_s)

            # After a restart or the end of an agreement, the car may still be inside.
            if visit.stay is not None:
                may_be_outside = visit.may_be_outside
                await self._progress.write(until_s=self._booked_until_s(step))
                until_s = self._booked_until_s(step) + step.overstay_s
                # The step goes on only if the car turns out never to have entered.
                if await self._stays.finish(visit, until_s=until_s) or not may_be_outside:
                    return

            # If little time is left, another car park is not worth it.
            left_s = self._booked_until_s(step) - self._clock.story_s()
            is_nearly_over = left_s * 100 <= step.duration_s * (100 - ENOUGH_PERCENT)
            if is_nearly_over or attempts > SELLERS_MAX:
                break
            is_last_try = attempts == SELLERS_MAX
            if is_last_try and not self._search.knows_another_seller(Service.PARK, visit):
                break

            request = await self._fund_request(step, left_s, budget=step.budget - visit.cost)
            agree = self._search.agree_with_known_seller if is_last_try else self._search.agree
            bargain = await agree(request, sellers_of(visit))
            if bargain is None:
                break
            await visit.add(bargain.session)
            await self._park_at(bargain.session, visit, step, left_s=left_s)

        has_parked = any(each.bill.usage.stay_s or each.has_left for each in visit.agreements)
        check_delivery(visit, has_delivered=has_parked)

    async def wait_for_driver(self, step: Park, *, began_s: float) -> None:
        """After a failure, let the next step wait until the planned stay is over."""
        if self._progress.now.step + 1 != len(self._context.settings.steps):
            until_s = self._progress.now.until_s or began_s + step.duration_s
            await self._clock.sleep_story(until_s + step.overstay_s - self._clock.story_s())

    def _booked_until_s(self, step: Park) -> float:
        """Return when a stay ends; if its start is not saved, it starts now. [simulated s]"""
        if self._progress.now.until_s:
            return self._progress.now.until_s
        return self._clock.story_s() + step.duration_s

    async def _park_at(
        self, session: BuyerSession, visit: Visit, step: Park, *, left_s: float
    ) -> None:
        """Drive to an agreed bay, and park until the agreement has ended."""
        has_entered_before = bool(self._progress.now.until_s)
        if await self._drive.to_seller(session) and await session.begin(0):
            await self._progress.write(until_s=self._booked_until_s(step))
            self._car.report(f"parking at {session.memory.partner_name}", VehicleActivity.PARKING)
            await self._stays.park(visit, session, left_s=left_s, overstay_s=step.overstay_s)
        await self._context.wait_for_end(session)

        if not has_entered_before and not session.memory.bill.chunks and visit.stay is None:
            await self._progress.write(until_s=0.0)  # It never got in, so its time has not begun.

    async def _drive_where_bays_are_free(self, bay_data: BayFinder, step: Park) -> None:
        """Buy data about bays near the driver's destination, and drive to a car park with room."""
        if step.near in ("", self._car.place):
            return
        self._car.report("buying data about free bays")
        centre_m = self._car.roads.position_m(step.near)
        try:
            place_m = await bay_data.buy_and_find_nearest(centre_m, within_m=step.within_m)
            if place_m is not None:
                await self._drive.to(self._car.roads.nearest(place_m))
        except (InputError, RefusedError, UnavailableError) as error:
            self._context.runtime.log.info("not looking for a bay on the way", reason=str(error))

    async def _fund_request(self, step: Park, left_s: float, *, budget: int) -> PurchaseRequest:
        """Make the budget available, and return the request for the remaining parking time.

        If one agreement cannot book all of it, the request gets its share of the budget.
        """
        booked_s = self._stays.bookable_s(left_s)
        if booked_s < left_s:
            budget = math.floor(budget * booked_s / left_s)
        return PurchaseRequest(
            service=Service.PARK,
            needs=Needs(
                time_s=math.ceil(booked_s),
                vehicle_class=self._context.settings.vehicle_class,
                has_left=True,  # A car park may be in doubt about an earlier stay.
            ),
            near=step.near or self._car.place,
            within_m=step.within_m,
            onward=self._context.next_destination,
            conditions=OfferConditions(budget=await self._context.prepare_budget(budget)),
            limited_by=self._context.budget.limited_by,
            overstay_s=0 if booked_s < left_s else step.overstay_s,
            outage_s=min(CAR_PARK_OUTAGE_S, left_s / self._clock.speed),
            car=CarDetails(queues=True),
        )


def _load_bay_finder(context: StepContext) -> BayFinder | None:
    """Return the add-on that buys data about free bays, if the settings ask for it."""
    if context.settings.bay_data is None:
        return None
    finder: BayFinder = load_add_on("channels", "vehicle").BayData(
        context.settings.bay_data,
        context.runtime,
        context.sessions,
        expenses=context.expenses,
        budget=context.budget.make_available,
    )
    return finder
