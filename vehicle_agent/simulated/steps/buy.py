"""The step `buy`."""

from tangleway.negotiation import Needs, Service
from vehicle_agent.errors import NothingSoldError
from vehicle_agent.simulated.market.attempts import NO_SELLERS, SELLERS_MAX, SellerSearch
from vehicle_agent.simulated.market.policy import OfferConditions
from vehicle_agent.simulated.market.request import PurchaseRequest
from vehicle_agent.simulated.market.retries import RETRIED
from vehicle_agent.simulated.needs import Buy
from vehicle_agent.simulated.roads.tolls import PaymentAttempts
from vehicle_agent.simulated.steps.context import StepContext
from vehicle_agent.simulated.steps.drive import DriveStep


class BuyStep:
    """Buys one item at a shop, with a single payment."""

    def __init__(self, context: StepContext, drive: DriveStep, search: SellerSearch) -> None:
        self._context = context
        self._clock = context.clock
        self._car = context.car
        self._progress = context.progress
        self._drive = drive
        self._search = search
        self.placed_s = 0.0
        """When the car's wait in a shop's queue has ended; 0 if it had none. [simulated s]"""

    async def carry_out(self, step: Buy) -> None:
        """Drive to a shop and pay for an item, unless it was paid before a restart."""
        self.placed_s = 0.0
        if self._progress.now.spent:
            return

        request = await self._fund_request(step)
        attempts = PaymentAttempts(SELLERS_MAX)
        for _ in attempts:
            try:
                session = (await self._search.agree(request, NO_SELLERS)).session
            finally:
                self.placed_s = self._clock.story_s() if self._search.has_queued else 0.0
            if await self._drive.to_seller(session):
                self._car.report(f"buying {step.item} at {session.memory.partner_name}")
                await self._context.save_payment("", session)
                await self._drive.tolls.pay(session)
                await self._context.wait_for_end(session)
            if attempts.excuse_collision(session.memory):
                continue
            # Nothing is reserved during a long drive, so another car may have come first.
            if (
                session.memory.paid
                or not session.memory.ended
                or session.memory.cause not in RETRIED
            ):
                break

        if session.memory.paid <= session.memory.credited:
            raise NothingSoldError(frozenset({session.memory.partner_name}), session.memory.reason)
        if service_s := session.terms.limits.time_s_max:
            self._car.report(f"being served at {session.memory.partner_name}")
            await self._clock.sleep_story(service_s)
            self._car.report_place()

    async def _fund_request(self, step: Buy) -> PurchaseRequest:
        """Make the budget available, and return the request for the item."""
        return PurchaseRequest(
            service=Service.ITEM,
            needs=Needs(place=step.item, vehicle_class=self._context.settings.vehicle_class),
            near=self._car.place,
            within_m=step.within_m,
            onward=self._context.next_destination,
            conditions=OfferConditions(budget=await self._context.prepare_budget(step.budget)),
            limited_by=self._context.budget.limited_by,
        )
