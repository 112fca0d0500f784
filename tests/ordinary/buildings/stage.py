"""Plays a plan second by second around the real `SitePower`, `BuildingMeter` and `mqtt` driver.

The sales and the devices are those of the unit tests' bench.
"""

import asyncio
import contextlib
import random
from unittest.mock import patch

import structlog

from charger_agent import OutletSettings
from charger_agent.devices import connect_outlets
from charger_agent.drivers.contract import DeviceBudget
from charger_agent.power.site_power import SitePower
from charger_agent.station_outlet import OutletLoad
from tangleway.capacity import MeterSettings
from tangleway.runtime import DevicePorts, end_tasks
from tangleway.runtime.clock import ManualClock
from tests.ordinary.buildings.judge import LEAST_A, Record
from tests.ordinary.buildings.meter_setup import NO_OUTLETS
from tests.ordinary.buildings.plan import LEAVES_S, RUN_S, VOLTS
from tests.support.chargers import mqtt_site
from tests.support.chargers.memory_broker import MemoryBroker, cut_client
from tests.support.town.shops import charger
from tests.unit.charger_agent.power.bench import CHARGING, CONNECTED, PowerBench, Station, Wallbox

SIGNS = {"reversed": (-1, -1, -1), "one clamp": (-1, 1, 1)}
CHANGE_W, HEARTBEAT_S = 100, 300
"""What a meter sends that reports only changes."""


def play(plan, journal=None):
    """Return a plan's record. A site that gets the journal of an earlier play has restarted."""
    broker = MemoryBroker()
    with contextlib.ExitStack() as stack:
        stack.enter_context(patch("tests.support.chargers.memory_broker.LATENCY_S", 0))
        for module in mqtt_site.MQTT_CLIENTS:
            stack.enter_context(patch(f"{module}.client_of", broker.client_of))
            stack.enter_context(patch(f"{module}.cut_client", cut_client))
        return asyncio.run(_play(plan, broker, journal))


async def _play(plan, broker, journal):
    site, meter, record = Bench(plan, journal), GridMeter(plan, broker), Record()
    bays = [Bay(site, name, car, plan) for name, car in zip(site.drivers, plan.cars, strict=True)]
    running, battery_a = asyncio.create_task(site.power.run()), 0.0
    for _ in range(50):  # The driver connects.
        await asyncio.sleep(0)

    for at_s in range(RUN_S):
        wires = [0.0] * plan.phases
        for bay in bays:
            bay.move(at_s)
            for wire in range(3) if bay.car.phases == 3 else [bay.car.wire]:
                wires[wire] += bay.amperes
        grid = [own + cars for own, cars in zip(plan.building[at_s], wires, strict=True)]
        most_a = plan.battery_a * (at_s < plan.battery_until_s)
        battery_a += (max(-most_a, min(most_a, sum(grid) / plan.phases)) - battery_a) / 2
        record.grid.append([each - battery_a for each in grid])
        record.wires.append(wires)
        record.cars.append([bay.amperes for bay in bays])
        record.offers.append([bay.offers[-1] for bay in bays])

        meter.report(at_s, record)
        await asyncio.sleep(0)
        for bay in bays:
            await bay.serve(at_s)
        await site.clock.advance(1)
        if at_s % 10 == 0:
            record.alerts += site.alerts(at_s)

    if running.done():
        running.result()
    await end_tasks(running)
    await site.power.close()
    return record


class Bench(PowerBench):
    """A site's power with an outlet for each car of a plan."""

    def __init__(self, plan, journal):
        ampere_w, device = VOLTS * plan.phases, Station if plan.has_currents else Wallbox
        budget, names = DeviceBudget(power_step_w=ampere_w), "abcd"[: len(plan.cars)]
        self.clock, self.visits = ManualClock(), []
        self.drivers = {name: device(phases=plan.phases, budget=budget) for name in names}

        options = {"broker": mqtt_site.URL, **plan.setup.options(by_phase=plan.by_phase)}
        # An installer knows that a meter sends only changes, and sets this one key.
        keys = {"valid_for_s": HEARTBEAT_S + 100} if plan.only_changes else {}
        rated_w = plan.outlet_a * ampere_w
        self.settings = charger(
            outlets=tuple(OutletSettings(name=name, power_w_max=rated_w) for name in names),
            site_power_w=plan.fuse_a * ampere_w,
            site_phases=plan.phases,
            meter=MeterSettings(options=options, **keys),
        )

        self.site = self.settings.new_site()
        connect_outlets(self.settings, self.site, self.drivers)
        log = structlog.wrap_logger(structlog.ReturnLogger(), processors=[])
        self.power = SitePower(
            self.settings,
            DevicePorts(clock=self.clock, random=random.Random(1), log=log, journal=journal),
            site=self.site,
            drivers=self.drivers,
            visits=lambda: self.visits,
        )

    def alerts(self, at_s):
        return [(at_s, f"{key}: {text}") for key, text in self.power.alerts.items()]


class Bay:
    """A car, and its outlet's slow meter."""

    def __init__(self, site, name, car, plan):
        self.car, self.offers, self.amperes = car, [], 0.0
        self._site, self._name, self._plan, self._device = site, name, plan, site.drivers[name]
        self._visit = self._reading = self._first_limit = None
        self._energy_wh, self._ready_s = 0.0, 0

    def move(self, at_s):
        """Let the car follow its outlet's offer for a second."""
        car, sent = self.car, self._device.reported_a
        has_offer = sent and self._visit
        self.offers.append(int(sent[-1] * 3 / self._plan.phases + 0.01) if has_offer else 0)
        offer_a = self.offers[max(0, at_s - car.follows_s)]
        if offer_a < LEAST_A or not car.wants_power(at_s):
            self.amperes, self._ready_s = 0.0, at_s + car.delay_s
        elif at_s >= self._ready_s:
            self.amperes = min(offer_a, car.most_a, max(3, self.amperes + car.ramp_a))
        self._energy_wh += self.amperes * VOLTS * car.phases / 3_600

    async def serve(self, at_s):
        """Do what the car's sale does in a second."""
        site, plan = self._site, self._plan
        if at_s == self.car.comes_s:
            self._visit = site.visit(self._name, demand_w=plan.outlet_a * VOLTS * plan.phases)
            self._visit.outlet.car_phases = plan.phases
            site.power.request(self._visit.outlet, self._visit.demand_w)
            self._first_limit = asyncio.create_task(site.power.send_first_limit(self._visit))
        elif at_s == LEAVES_S:
            site.visits.remove(self._visit)
            self._device.load = None
            site.power.release(self._visit)
            self._visit = None
        if self._visit and self._first_limit.done():
            await self._read(at_s)

    async def _read(self, at_s):
        power, visit, car = self._site.power, self._visit, self.car
        if not self._reading or (at_s - car.comes_s) % car.reads_s == 0:
            power_w = round(self.amperes * VOLTS * car.phases)
            self._reading = OutletLoad(at_s, power_w, int(self._energy_wh), self.amperes)

        visit.power_w = self._reading.power_w
        visit.meter.restore(opening_wh=0, energy_wh=self._reading.energy_wh)
        visit.meter.at_s = self._reading.at_s if self._plan.has_currents else at_s
        if self._plan.has_currents:
            self._device.load = self._reading
        power.record_draw(visit, visit.power_w)
        power.observe(visit, CHARGING if self.amperes else CONNECTED)
        await power.keep_supplying(visit)


class GridMeter:
    """The meter at the connection, with its habits and its fault."""

    def __init__(self, plan, broker):
        self._plan, self._broker, self._noise = plan, broker, random.Random(1)
        self._watts, self._sent, self._sent_s = None, None, 0

    def report(self, at_s, record):
        plan = self._plan
        fault = plan.fault if at_s >= plan.fault_s else ""
        if at_s % plan.every_s != plan.every_s // 2 or fault == "dead":
            return
        if not (fault == "frozen" and self._watts):
            self._watts = self._measured_w(self._currents_a(record, max(0, at_s - plan.lag_s)))

        if plan.only_changes and self._sent and at_s < self._sent_s + HEARTBEAT_S:
            changes_w = (abs(a - b) for a, b in zip(self._watts, self._sent, strict=True))
            if max(changes_w) < CHANGE_W:
                return
        self._sent, self._sent_s = self._watts, at_s
        if any(self._watts[1:] if plan.by_phase else self._watts[:1]):
            record.zeros_until_s = min(record.zeros_until_s, at_s)
        for topic, payload in plan.setup.messages(self._watts[0], self._watts[1:]):
            self._broker.take(topic, payload)

    def _currents_a(self, record, at_s):
        """Return the currents at the place of the meter."""
        if self._plan.setup.mistake != NO_OUTLETS:
            return record.grid[at_s]
        return [a - b for a, b in zip(record.grid[at_s], record.wires[at_s], strict=True)]

    def _measured_w(self, currents_a):
        """Return the sum, and the power of each phase."""
        plan = self._plan
        phases_w = [
            sign * current_a * VOLTS + self._noise.uniform(-1, 1) * plan.noise_w / 3
            for sign, current_a in zip(SIGNS.get(plan.fault, (1, 1, 1)), currents_a, strict=False)
        ]
        watts = [max(0, each) if plan.only_import else each for each in (sum(phases_w), *phases_w)]
        return [round(each / plan.step_w) * plan.step_w for each in watts]
