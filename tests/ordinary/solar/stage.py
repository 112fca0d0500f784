"""Plays a day around the real `SitePower`, `BuildingMeter` and `SurplusControl`.

The sales and stations are those of the unit tests' bench; `test_surplus_site` has real ones.
"""

import asyncio
import random

import structlog
from msgspec.structs import replace

from charger_agent import OutletSettings
from charger_agent.devices import connect_outlets
from charger_agent.power.control import OwnControl
from charger_agent.power.site_power import SitePower
from charger_agent.power.surplus_control import SurplusControl
from charger_agent.station_outlet import OutletLoad
from tangleway.basics.own_code import failures_to
from tangleway.capacity import MeterSettings, QuarterClock
from tangleway.capacity.building_load import PhasePowers
from tangleway.negotiation import CarDetails, Needs
from tangleway.runtime import DevicePorts, end_tasks
from tangleway.runtime.clock import ManualClock
from tests.ordinary.solar.physics import Cable, Connection
from tests.ordinary.solar.plan import OUTLET_A, STEP_S
from tests.support.dialogues.cast import CALL, LIMITS, TERMS
from tests.support.town.shops import charger
from tests.unit.charger_agent.power.bench import CHARGING, CONNECTED, A, PowerBench, Station

ORDER = replace(TERMS, limits=replace(LIMITS, energy_wh_max=200_000, amount_max=10**9))
OUTLETS, SILENT_W = "abcd", 4_200


class Meter:
    """A driver whose values the stage sends."""

    receive = None

    def __init__(self, _setup):
        pass

    async def run(self, receive):
        Meter.receive = receive
        await asyncio.Event().wait()


class Office(PowerBench):
    def __init__(self, day, control):
        self.clock, self.visits = ManualClock(), []
        self.drivers = {name: Station() for name in OUTLETS}
        self.settings = settings = charger(
            outlets=tuple(OutletSettings(name=name, power_w_max=OUTLET_A * A) for name in OUTLETS),
            site_power_w=day.fuse_a * A,
            meter=MeterSettings(driver=f"{__name__}:Meter", silent_w=SILENT_W),
            control=control,
        )
        self.site = settings.new_site()
        connect_outlets(settings, self.site, self.drivers)
        log = structlog.wrap_logger(structlog.ReturnLogger(), processors=[])
        ports = DevicePorts(clock=self.clock, random=random.Random(1), log=log)
        self.power = SitePower(
            settings, ports, site=self.site, drivers=self.drivers, visits=lambda: self.visits
        )
        quarters = QuarterClock(self.clock, settings.clock)
        quarters.now_s = self.clock.story_s
        parts = {"power": self.power, "drivers": self.drivers, "quarters": quarters}
        kind = SurplusControl if settings.follows_surplus else OwnControl
        self.control = control and kind(settings, ports, prices=tuple, **parts)

    async def plug_in(self, name, car, minimum_wh):
        """Begin a member's sale; return it with the task that sends its first limit."""
        ready_s = car.ready * 3_600
        ready_us = self.clock.now_us() + round((ready_s - self.clock.story_s()) * 1e6)
        agreed = {"ready_by_us": ready_us, "leaves_at_s": ready_s, "is_for_visitor": True}
        visit = self.visit(name, terms=ORDER, demand_w=OUTLET_A * A, **agreed)
        visit.outlet.reserve(visit.terms.dialogue, until_s=86_400)
        if self.control:
            details = CarDetails(expected_wh=car.named_kwh * 1_000, minimum_wh=minimum_wh)
            call = replace(CALL, needs=Needs(energy_wh=200_000), car=details, ready_by_us=ready_us)
            self.control.add(visit, call, demand_w=OUTLET_A * A)
            await self.clock.advance(0)
        self.power.request(visit.outlet, visit.demand_w)
        return visit, asyncio.create_task(self.power.send_first_limit(visit))

    def unplug(self, visit):
        self.visits.remove(visit)
        self.drivers[visit.outlet.name].load = None
        if self.control:
            self.control.remove(visit.terms.dialogue)
        self.power.release(visit)

    async def read_meter(self, visit, load):
        visit.power_w, self.drivers[visit.outlet.name].load = load.power_w, load
        visit.meter.restore(opening_wh=0, energy_wh=load.energy_wh)
        visit.meter.at_s = load.at_s
        self.power.record_draw(visit, load.power_w)
        self.power.observe(visit, CHARGING if load.power_w else CONNECTED)
        await self.power.keep_supplying(visit)


def play(day, *, control="surplus", minimum_kwh=0):
    """Return the day's `Connection`, with its record."""
    failures = []
    with failures_to(failures.append):  # As in a simulation, no thread calls the function.
        record = asyncio.run(_play(day, Office(day, control), round(minimum_kwh * 1_000)))
    assert not failures
    return record


async def _play(day, office, minimum_wh):
    connection, cables = Connection(day), dict(zip(OUTLETS, map(Cable, day.cars), strict=False))
    first = int(min(car.comes for car in day.cars) * 60 - 3) * 60 // STEP_S
    await office.clock.advance(first * STEP_S - office.clock.story_s())
    tasks = [asyncio.create_task(each.run()) for each in (office.power, office.control) if each]
    await office.clock.advance(0)
    sales, loads, reads_s = {}, {}, random.Random(day.seed).choice((10, 10, 30, 60))

    for at in range(first, int(max(car.leaves for car in day.cars) * 3_600 / STEP_S), 2):
        now_s, phases_w = at * STEP_S, None
        for step in (at, at + 1):
            powers_w = [each.step(step * STEP_S) for each in cables.values()]
            phases_w = connection.step(step, powers_w) or phases_w
        if phases_w:
            Meter.receive(PhasePowers(phases_w if day.by_phase else [sum(phases_w)]))

        for name, cable in cables.items():
            if cable.is_in(now_s) and name not in sales:
                sales[name] = await office.plug_in(name, cable.car, minimum_wh)
            elif name in sales and not cable.is_in(now_s):
                office.unplug(sales.pop(name)[0])
            elif name in sales and sales[name][1].done():
                if name not in loads or now_s % reads_s == 0:
                    loads[name] = OutletLoad(now_s, cable.power_w, int(cable.wh), cable.amperes)
                if now_s % (reads_s if loads[name].power_w else max(30, reads_s)) == 0:
                    await office.read_meter(sales[name][0], loads[name])

        await office.clock.advance(2 * STEP_S)
        for name, cable in cables.items():
            sent_a = office.drivers[name].reported_a
            cable.offer_a = int(sent_a[-1] + 0.01) if sent_a and name in sales else 0
        if all(each.is_full or now_s > each.car.leaves * 3_600 for each in cables.values()):
            break

    for task in tasks:
        if task.done():
            task.result()
    await end_tasks(*tasks)
    await office.power.close()
    return connection
