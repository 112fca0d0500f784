"""One outlet with any emulated device, its site, one car and a ledger, in virtual time.

Agents, node and drivers are the real ones. `Outlet` gives all kinds of devices the same verbs, so
that one scenario can be played with each driver.
"""

import asyncio
from contextlib import ExitStack, suppress
from unittest import mock

import vehicle_agent.simulated.agent
from charger_agent import SharedParts
from scenarios.simulation import ledger_process
from scenarios.simulation.loop import VirtualLoop
from scenarios.simulation.world import World
from tangleway.lab.fakes import find_fake, obey
from tangleway.runtime import end_tasks
from tangleway.runtime.sessions.seller import meter_polling
from tests.charging_outages.buyers import agent_type
from tests.support.chargers import mqtt_site
from tests.support.chargers.memory_broker import MemoryBroker, cut_client
from tests.support.chargers.virtual_site import (
    PRICE,
    Sold,
    VirtualSite,
    site_scenario,
    virtual_loop,
)
from tests.support.drivers.setups import fake_setup
from tests.support.modbus.boxes import BOXES
from tests.support.modbus.modbus_site import Wires
from tests.support.ocpp import ocpp_site
from tests.support.ocpp.charge_point import ChargePoint
from tests.support.ocpp.charging_station import ChargingStation
from tests.support.ocpp.memory_link import Endpoint, Street

START_FEE = 100_000
"""[base units]"""

PRICING = {
    "load_percent": 0,
    "floor_percent": 100,
    "tariff": {
        "elements": [{"kind": "energy", "price": PRICE}, {"kind": "flat", "price": START_FEE}]
    },
}
"""Fixed prices, so that `price_of` is exact."""

POWER_W = 7_360
"""The outlet's rated power, which all devices can deliver. [W]"""

SLICE_WH = 250
"""What the site risks. [Wh]"""

STATIONS = {"ocpp16": ChargePoint, "ocpp201": ChargingStation}

COUNTS_PER_CAR = (
    "goe",
    "openevse",
    "evcc",
    "everest",
    *STATIONS,
    "keba",
    "vestel",
    "bender",
    "bender_5_14",
)
"""Devices at which a charge goes on after a restart of the site: drivers, or Modbus maps."""

SELDOM = (
    (vehicle_agent.simulated.agent, "TELEMETRY_S", 60.0),
    (ledger_process, "CHECKPOINT_EVERY_S", 10.0),
    (meter_polling, "POLL_MAX_S", 2.0),
)
"""Routine work that happens less often here, to save processor time."""


def price_of(energy_wh):
    """Return the price of one undisturbed charge of at least a kilowatt-hour. [base units]"""
    return START_FEE + energy_wh * PRICE // 1_000


class Outlet(VirtualSite):
    """A site with the simulated charger, whose car is plugged in by its sale."""

    delivered_wh = None
    """What has really flowed; None if only the site knows it. [Wh]"""

    left_wh = None
    """What had flowed when the buyer's car left; None while it is there. [Wh]"""

    excused = frozenset()
    """The names of the checks that a scenario is known to break."""

    def __init__(self, world, device, stack):
        super().__init__(world)
        self.car = world.process("car")

    @staticmethod
    def table(_device):
        """Return the outlet's settings."""
        return {}

    def lives(self):
        """Return the coroutines that keep the device alive."""
        return ()

    async def plug_in(self):
        """Plug a car in."""

    def cut_from_site(self):
        """Make sure that the device gets nothing more from a program that is about to die."""

    async def end_site(self, *, is_orderly):
        """Stop the site's agent for an update, or let it lose its power."""
        if is_orderly:
            await self.site.stop()
            return
        self.cut_from_site()
        await self.site.crash()
        await self.backend.close()  # A dead program has no tasks and no sockets.

    async def restart_site(self, off_s, *, is_orderly=False):
        """Let the site's agent be off for a while. [s]"""
        await self.end_site(is_orderly=is_orderly)
        await self.clock.sleep(off_s)
        self.site.start()

    async def play(self, script, limit_s):
        """Let everybody live until the scenario is told and the car is done."""
        lives = [asyncio.create_task(each) for each in self.lives()]
        await self.world.begin()
        await self.clock.sleep(4)
        await self.plug_in()
        await script(self)

        self.cars_done = await self.world.until_done(limit_s)
        self.sides = [each for each in await self.end() if each.agreed]
        self.sold = Sold.of(self.sides)
        await end_tasks(*lives)
        broken = [each for each in self.findings if not each.ok and each.name not in self.excused]
        assert not broken, f"{broken} {self.told()}"

    async def flowed(self, energy_wh):
        """Wait until so much has flowed. [Wh]"""
        assert await self.until(lambda: self.delivered_wh >= energy_wh, 3_600), self.log

    def told(self):
        """Return what came of it, for whoever reads a failure."""
        sold = self.sold
        return f"delivered {self.delivered_wh} Wh, paid {sold.paid}, {sold.ends}, {self.log[-5:]}"


class FakeOutlet(Outlet):
    """A device that a person's commands control: behind a broker, or with Modbus."""

    @property
    def delivered_wh(self):
        return self.fake.outlet.energy_wh - self.first_wh

    async def plug_in(self):
        await obey(f"plug {POWER_W}", self.fake.controls)

    async def change_cars(self):
        """Unplug the car, and plug in another one."""
        await obey("unplug", self.fake.controls)
        await self.clock.sleep(10)
        await self.plug_in()

    async def disconnect(self):
        """Let the device lose its network."""
        await obey("cut", self.fake.controls)

    async def reconnect(self):
        await obey("join", self.fake.controls)

    def cut_from_site(self):
        self.backend.drivers["odd"]._release_device = mock.AsyncMock()


class MqttOutlet(FakeOutlet):
    def __init__(self, world, device, stack):
        super().__init__(world, device, stack)
        broker = MemoryBroker()
        for module in mqtt_site.MQTT_CLIENTS:
            stack.enter_context(mock.patch(f"{module}.client_of", broker.client_of))
            stack.enter_context(mock.patch(f"{module}.cut_client", cut_client))
        name = mqtt_site.NAMES[device]
        setup = fake_setup(mqtt_site.URL, name=name, clock=self.clock, power_w=POWER_W, options={})
        self.fake = find_fake(device).load()(setup)
        self.first_wh = self.fake.outlet.energy_wh

    @staticmethod
    def table(device):
        return {"driver": device, "options": {"broker": mqtt_site.URL} | mqtt_site.OPTIONS[device]}

    def lives(self):
        return (self.fake.run(),)


class ModbusOutlet(FakeOutlet):
    def __init__(self, world, device, stack):
        super().__init__(world, device, stack)
        self.fake = BOXES[device](self.clock)
        self.first_wh = self.fake.outlet.energy_wh
        connect = staticmethod(Wires(box=self.fake).connect)
        stack.enter_context(mock.patch.object(VirtualLoop, "create_connection", connect))

    @staticmethod
    def table(device):
        return {"driver": "modbus", "options": {"map": device, "address": "box", "phases": 3}}


class OcppOutlet(Outlet):
    def __init__(self, world, device, stack):
        super().__init__(world, device, stack)
        self.street = Street()
        self.station = STATIONS.get(device, device)(self.street, "odd", self.clock)

    @staticmethod
    def table(device):
        driver = ocpp_site.DRIVERS[STATIONS.get(device, device).protocol]
        return {"driver": driver, "options": {"station": "odd", "listen": ocpp_site.URL}}

    @property
    def delivered_wh(self):
        with suppress(RuntimeError):  # The loop has ended, and with it the station's time.
            self.station.run()
        return self.station.plug.delivered_wh

    def shared_parts(self, clock, log):
        shared = SharedParts()
        self.endpoint = Endpoint(ocpp_site.URL, clock=clock, log=log)
        self.street.open(shared.part(("ocpp listener", ocpp_site.URL), lambda: self.endpoint))
        return shared

    def lives(self):
        return (self.station.run_forever(),)

    async def change_cars(self):
        """The station keeps the message about the end until it is connected again."""
        self.station.later(self.station.stop(self.station.plug, "EVDisconnected"))
        await self.clock.sleep(10)

    async def disconnect(self):
        self.street.shut()

    async def reconnect(self):
        self.street.open(self.endpoint)

    def cut_from_site(self):
        self.street.shut()
        self.backend.drivers["odd"]._pause_until_next_start = mock.AsyncMock(return_value=True)

    async def end_site(self, *, is_orderly):
        await super().end_site(is_orderly=is_orderly)
        self.street.shut()


def kind_of(device):
    """Return the class for a driver's name, a Modbus map, or the class of a scripted station."""
    if device == "simulated":
        return Outlet
    if device in BOXES:
        return ModbusOutlet
    return MqttOutlet if device in mqtt_site.NAMES else OcppOutlet


def play(device, script, *, wanted_wh, limit_s=3_600.0, pricing=PRICING, buy=None, **outlet):
    """Play a scenario at one outlet, and return the `Outlet` as it was at the end.

    Args:
        device: See `kind_of`.
        script: A coroutine function of the `Outlet`; it begins when the car is plugged in.
        wanted_wh: What the car buys. [Wh]
        limit_s: How long the car may take after the scenario. [virtual s]
        pricing: The site's table of prices.
        buy: A function of `tests.charging_outages.buyers`; None for a car on a trip.
        outlet: Further settings of the outlet.
    """
    kind = kind_of(device)
    table = {"name": "odd", "power_w_max": POWER_W} | kind.table(device) | outlet
    tables = site_scenario(
        [table],
        [("car", wanted_wh, 0)],
        slice_wh=SLICE_WH,
        limit_s=limit_s,
        pricing=pricing,
        budget=18_000_000,
    )
    with ExitStack() as stack, virtual_loop() as loop, ExitStack() as patches:
        for module, name, value in SELDOM:
            patches.enter_context(mock.patch.object(module, name, value))
        bench = kind(World(tables, loop=loop), device, stack)
        bench.wanted_wh = wanted_wh
        if buy is not None:
            bench.car.agent_type = agent_type(buy, bench)
        loop.run_until_complete(bench.play(script, limit_s))
    return bench
