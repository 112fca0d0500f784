"""The step `leave`."""

from tangleway.buying import CarParkStay, PurchaseOrder
from vehicle_agent.simulated.needs import Leave
from vehicle_agent.simulated.steps.context import StepContext
from vehicle_agent.simulated.steps.stays import ParkingStays


class LeaveStep:
    """Gets a car out of a car park for which it has no agreement."""

    def __init__(self, context: StepContext, stays: ParkingStays) -> None:
        self._progress = context.progress
        self._stays = stays

    async def carry_out(self, step: Leave) -> None:
        order = PurchaseOrder(seller="", at_most=step.budget)
        await self._stays.finish(self._progress.begin_visit(order, stay=CarParkStay()))
