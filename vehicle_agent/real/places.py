"""The toll gates and car parks at which a real car has something going on."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

import msgspec

from tangleway.basics.locations import Location
from tangleway.basics.plate_text import plate_checksum
from tangleway.basics.python_versions import shielded
from tangleway.buying import PurchaseOrder
from tangleway.negotiation import CarDetails
from tangleway.runtime import Advert, end_tasks
from vehicle_agent.real.approach import Approach
from vehicle_agent.real.car_buyer import CarBuyer
from vehicle_agent.real.listed_sellers import list_entry
from vehicle_agent.real.owner_lines import OwnerLines
from vehicle_agent.real.parking import CarParkVisit
from vehicle_agent.real.settings import CarSettings
from vehicle_agent.real.spending import CarBudget
from vehicle_agent.real.tolls import TollRoad

# The keys of saved visits; the seller follows, as `name@key`.
TOLL_KEY = "toll/"
STAY_KEY = "stay/"

ResultT = TypeVar("ResultT")

StartTask = Callable[[Coroutine[Any, Any, None]], "asyncio.Task[None]"]
"""Runs work beside the car until that is closed; an error in it ends the car."""


class BarrierPlaces:
    """Has one `TollRoad` or `CarParkVisit` for each seller, by `name@key`."""

    def __init__(
        self,
        settings: CarSettings,
        buyer: CarBuyer,
        *,
        budget: CarBudget,
        lines: OwnerLines,
        start: StartTask,
    ) -> None:
        self._vehicle_class = settings.vehicle_class
        self._buyer = buyer
        self._budget = budget
        self._lines = lines
        self._start = start
        self.checksum = plate_checksum(settings.plate) if settings.plate else None
        self.car_parks: dict[str, CarParkVisit] = {}
        self._gates: dict[str, TollRoad] = {}
        self._keepers: dict[CarParkVisit, asyncio.Task[None]] = {}
        self._steps: set[asyncio.Task[Any]] = set()

    async def load(self) -> None:
        """Continue the stays of an earlier run."""
        for key in await self._buyer.visit_keys():
            if key.startswith(STAY_KEY):
                await self.car_park(key.removeprefix(STAY_KEY)).load()
        self._keep_stays()

    def adverts(self) -> list[Advert]:
        """Return the latest advert of each seller that may be online."""
        return self._buyer.toll_adverts.with_latest_adverts()

    def gate(self, seller: str) -> TollRoad:
        """Return the car's side of a toll gate."""
        if seller not in self._gates:
            buyer = self._buyer.for_visit(TOLL_KEY + seller)
            self._gates[seller] = TollRoad(self._order(seller), buyer, self._lines)
        return self._gates[seller]

    def has_met_gate(self, seller: str) -> bool:
        """Return whether a seller, with or without its key, is a gate that the car has asked."""
        return any(seller in {each, each.partition("@")[0]} for each in self._gates)

    def car_park(self, seller: str) -> CarParkVisit:
        """Return the car's side of a car park."""
        if seller not in self.car_parks:
            car = CarDetails(plate_checksum=self.checksum)
            order = msgspec.structs.replace(self._order(seller), is_open_ended=True, car=car)
            buyer = self._buyer.for_visit(STAY_KEY + seller)
            self.car_parks[seller] = CarParkVisit(
                order, buyer, budget=self._budget, lines=self._lines
            )
        return self.car_parks[seller]

    def opened_us(self, approach: Approach) -> int:
        """Return when a barrier has last opened for this crossing; 0 if it has not."""
        if approach.kind == "gate":
            return self.gate(approach.seller).opened_us
        park = self.car_park(approach.seller)
        if approach.kind == "exit":
            return park.exit_opened_us
        return park.entry_opened_us if park.is_inside else 0

    def parked_at(self) -> list[Location]:
        """Return the locations of the car parks in which the car is."""
        inside = {seller for seller, each in self.car_parks.items() if each.is_inside}
        adverts = self._buyer.runtime.discovery.last_heard()
        return [each.location for each in adverts if each.location and list_entry(each) in inside]

    async def complete(self, step: Coroutine[Any, Any, ResultT]) -> ResultT:
        """Take one step at a barrier. It goes on if the caller is cancelled, since money moves."""

        async def take_step() -> ResultT:
            try:
                return await step
            finally:
                if task in self._steps:
                    self._steps.remove(task)
                    self._keep_stays()

        task = asyncio.create_task(take_step())
        # Without this, asyncio prints the error of a step whose caller no longer waits.
        task.add_done_callback(lambda _: task.cancelled() or task.exception())
        task.add_done_callback(lambda _: step.close())  # It may be cancelled before its start.
        self._steps.add(task)
        return await shielded(task)

    async def close(self) -> None:
        """Cancel all steps; the next run continues them."""
        steps, self._steps = self._steps, set()
        await end_tasks(*steps)

    def _keep_stays(self) -> None:
        for each in self.car_parks.values():
            if each not in self._keepers or self._keepers[each].done():
                self._keepers[each] = self._start(each.keep())

    def _order(self, seller: str) -> PurchaseOrder:
        return PurchaseOrder(seller=seller, vehicle_class=self._vehicle_class)
