"""The cars of a day with their batteries and drivers, and the strangers among them."""

import asyncio
import math
from contextlib import suppress
from contextvars import ContextVar
from unittest.mock import patch

from ledger_core import TOKEN, TanglewayError, UnavailableError
from tangleway.buying import PurchaseOrder
from tests.cars.road import AT_M, CAR_M, MONEY, DrivenCar, entry_of
from tests.cars.toll_visitors import STAFF_COME_S, TollVisitor
from tests.ordinary.days.plan import GOAL_PERCENT, POWER_W
from tests.ordinary.days.sources import SOURCE_TYPES
from tests.visits.virtual_time import HOUR, MINUTE, now, wait, wait_until

ROOF_M = 15
"""How far a roof reaches beyond a car park's barriers."""

_broker = ContextVar("the broker of the car that starts")


class TimedLines(list):
    def __init__(self):
        self.times_s = []

    def append(self, line):
        super().append(line)
        self.times_s.append(round(now()))

    def with_times(self):
        return list(zip(self.times_s, self, strict=True))


class Car(DrivenCar):
    """A car whose agent knows only what its source reports."""

    def __init__(self, road, plan):
        super().__init__(road, plan.name, {})
        self.plan, self.lines, self.at_m = plan, TimedLines(), -300
        self.is_parked, self.is_plugged, self.is_asleep = True, False, False
        self.has_roof = self.is_quiet = False
        self.plugged_s, self._elsewhere_from_s = 0, math.inf
        self._earlier_wh = 0
        self.north_m, self.is_in_tunnel = 0, False
        self.waits_s, self.passed_s = {}, {}
        self.stops_s = []
        self.gap_ends_s = 0
        """When its source is back; for a lasting gap, when the source has noticed it."""
        self._gap = None

        self.source = SOURCE_TYPES[plan.source](self)
        self.settings = {
            "plate": self.plate,
            "sellers": [entry_of(each) for each in ("bridge", "square", "mill", "ring")],
            "capacity_wh": plan.battery_wh,
            "purse": {"daily_spend_max": "100", "toll_max": "5"},
        }
        if plan.has_own_limit:
            self.settings["to_percent"] = 100
        if self.source.settings:
            self.settings["data"] = self.source.settings | {"root": plan.name}

    @classmethod
    async def on(cls, road, plan, *, money=MONEY, **settings):
        """Return a car whose agent and source run."""
        link = "vehicle_agent.drivers.mqtt_car.DeviceLink"
        road.stack.enter_context(patch(link, lambda *_, **__: _broker.get()))
        car = cls(road, plan)
        car.settings |= settings
        await road.town.grant(plan.name, int(money * TOKEN))
        await car.start()
        road.beside(car.source.run())
        return car

    async def start(self):
        _broker.set(self.source.broker)
        await super().start()

    async def restart(self, *, after_s=5):
        self.stops_s.append(now())
        await super().restart(after_s=after_s)

    # The battery.

    @property
    def got_wh(self):
        """What the site's outlets have given to this car."""
        return self._earlier_wh + (self.road.outlet(self.outlet).energy_wh if self.outlet else 0)

    @property
    def _elsewhere_wh(self):
        flowed_wh = max(0, now() - self._elsewhere_from_s) * POWER_W / HOUR
        return min(flowed_wh, self.plan.battery_wh / 2)

    @property
    def percent(self):
        stored_wh = (self.got_wh + self._elsewhere_wh) * self.plan.stored
        return min(100, self.plan.first_percent + 100 * stored_wh / self.plan.battery_wh)

    def is_charging(self):
        return super().is_charging() or 0 < self._elsewhere_wh < self.plan.battery_wh / 2

    def plug(self, outlet=None, *, power_w=POWER_W):
        plan, self.is_plugged, self.plugged_s = self.plan, True, now()
        if plan.elsewhere_s:
            self._elsewhere_from_s = now() + max(plan.elsewhere_s, plan.timer_s)
            return
        room_percent = (GOAL_PERCENT if plan.has_own_limit else 100) - self.percent
        needs_wh = math.ceil(room_percent / 100 * plan.battery_wh / plan.stored)
        self.outlet = outlet or plan.outlet
        self._earlier_wh -= self.road.outlet(self.outlet).energy_wh
        self.road.station.plug_in(self.outlet, power_w, needs_wh=needs_wh, timer_s=plan.timer_s)
        if plan.sleeps:
            self.road.beside(self._fall_asleep())

    def unplug(self):
        self.is_plugged, self._earlier_wh = False, self.got_wh
        if self.outlet:
            super().unplug()

    async def _fall_asleep(self):
        await wait(self.plan.timer_s)
        awake_s = now()
        while now() < awake_s + 5 * MINUTE:
            await wait(10)
            awake_s = now() if self.is_charging() else awake_s
        if self.outlet and self.percent < GOAL_PERCENT - 1:
            self.is_asleep = True
            self.road.station.plug_in(self.outlet, 0)

    # The driver.

    @property
    def is_under_roof(self):
        return self.has_roof and AT_M["entry"] - ROOF_M < self.at_m < AT_M["exit"] + ROOF_M

    async def drive_to(self, east_m):
        self.is_parked = False
        while (left_m := east_m - self.at_m) > 0:
            step_m = min(14, left_m, max(2, left_m / 3), self.speed_kmh / 3.6 + 2)
            self.at_m, self.speed_kmh = self.at_m + step_m, round(step_m * 3.6)
            await wait(1)
        self.speed_kmh = 0

    async def park_at(self, east_m):
        await self.drive_to(east_m)
        await wait(2)
        self.is_parked = True

    async def through(self, barrier):
        """Queue among strangers, and record how long the car waits as the first one."""
        if not self.plan.moving_s:  # Its driver pays by hand.
            return
        lane, line_m = self.road.lanes[barrier], AT_M[barrier] - 2
        ahead, behind = self.plan.ahead.get(barrier, []), self.plan.behind.get(barrier, [])
        group, coming = [*ahead, self, *behind], lane.coming
        coming += group
        await self.drive_to(line_m - CAR_M * (len(lane.queue) + coming.index(self)))
        while coming[: len(group)] != group:
            await wait(1)
        del coming[: len(group)]
        lane.queue += group
        for pays_s in ahead + behind:
            self.road.beside(stranger_in_lane(lane, pays_s))
        while cars_ahead := lane.queue.index(self):
            await self.drive_to(line_m - cars_ahead * CAR_M)
            await wait(1)
        await self.drive_to(line_m)

        lane.show(self.plate[:-2] + "77" if self.plan.is_dirty else self.plate)
        came_s = now()
        await wait_until(lambda: now() < lane.open_until_s, within_s=STAFF_COME_S)
        self.waits_s[barrier], self.passed_s[barrier] = round(now() - came_s), now()
        await wait(2)
        await self.drive_to(AT_M[barrier] + 5)
        _leave(lane, self)

    async def arrive(self):
        await wait(self.plan.starts_s)
        if self.plan.restarts_s:
            self.road.beside(self._restart_later())
        await self.through("bridge")
        await self.through("entry")
        await self.park_at(AT_M["mill"])
        if self.plan.gap:
            self._gap = self.road.beside(self._lose_source(self.plan.gap))
        await wait(self.plan.plugs_s)
        self.plug()

    async def _lose_source(self, gap):
        await wait(gap.starts_s)
        self.source.lose_car(gap.kind)
        self.gap_ends_s = now() + (self.plan.parked_s if gap.is_lasting else gap.lasts_s)
        if not gap.is_lasting:
            await wait(gap.lasts_s)
            self.source.find_car()

    async def _restart_later(self):
        await wait(self.plan.restarts_s)
        await self.restart(after_s=self.plan.down_s)

    async def depart(self):
        await wait(self.plan.leaves_s)
        self.unplug()
        if self._gap:
            self._gap.cancel()
            self.source.find_car()
        await wait(20)
        await self.through("exit")
        await self.park_at(1_400)


def _leave(lane, car):
    lane.show(None)
    lane.open_until_s = 0
    lane.queue.remove(car)


async def stranger_in_lane(lane, pays_s):
    """Pay in cash, unless the barrier opens sooner."""
    while lane.queue[0] != pays_s:
        await wait(1)
    await wait(3)
    lane.show(plate := f"F-RE {int(pays_s * 1e6) % 9999}")
    if await wait_until(lambda: now() < lane.open_until_s, within_s=int(pays_s)):
        lane.free_riders.append(plate)
    await wait(3)
    _leave(lane, pays_s)


async def visitors_at_gate(road, kiosk, group):
    """Play a `VisitorGroup`, and return its `TollVisitor`s."""
    lane = road.lanes["bridge"]
    visitors = [
        TollVisitor(road, kiosk, it.plate, read_as=it.plate[:-3] + "77" if it.is_dirty else None)
        for it in group.visitors
    ]
    coming = [each for each, plan in zip(visitors, group.visitors, strict=True) if plan.comes]

    async def pay():
        await wait(group.pays_s)
        await asyncio.gather(*(each.pay() for each in reversed(visitors)))

    async def queue():
        await wait(group.joins_s)
        lane.coming += coming
        while lane.coming[: len(coming)] != coming:
            await wait(1)
        del lane.coming[: len(coming)]
        lane.queue += coming
        await asyncio.gather(*(each.move_through_queue() for each in coming))

    await asyncio.gather(pay(), queue())
    return visitors


async def stranger_at_outlet(road, stranger):
    """Buy 0.5 kWh, if anything, and leave the cable in."""
    await wait(stranger.plugs_s)
    road.station.plug_in(stranger.outlet, POWER_W, needs_wh=stranger.needs_wh)
    if stranger.pays_s:
        await wait(stranger.pays_s)
        with suppress(UnavailableError):  # One who comes in the evening's outage gets no card.
            await pay_as_guest(road, stranger.outlet, energy_wh=500)


async def pay_as_guest(road, outlet, *, energy_wh):
    await road.town.grant(name := f"guest{outlet}", 20 * TOKEN)
    order = PurchaseOrder(seller=entry_of("mill"), place=str(outlet), energy_wh=energy_wh)
    async with road._buyer(name) as buyer:
        for _ in range(5):
            with suppress(TanglewayError):
                await (await buyer.buy(await buyer.ask(order))).result()
                return
            await wait(MINUTE)
