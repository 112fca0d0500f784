"""Whole paid sessions in virtual time at chargers behind a broker: agents, ledger, driver, fake.

Agents, client and node are those of `scenarios.simulation`, driver and fake are the real ones; only
the broker between them is in memory. A habit of a real device is an override of the fake's methods.
"""

import asyncio
from contextlib import ExitStack
from unittest import mock

from scenarios.simulation.world import World
from tangleway.lab.fakes import find_fake, obey
from tangleway.runtime import end_tasks
from tests.support.chargers.memory_broker import MemoryBroker, cut_client
from tests.support.chargers.virtual_site import Sold, VirtualSite, site_scenario, virtual_loop
from tests.support.drivers.setups import fake_setup

URL = "mqtt://127.0.0.1:9"
"""The broker's address; nothing ever listens there."""

MQTT_CLIENTS = ("tangleway.devices.device_link", "tangleway.lab.fakes.broker_connection")
"""Modules that dial a broker."""

NAMES = {"openevse": "openevse-7b2c", "goe": "012345", "everest": "evse_1", "evcc": "evcc"}
"""What each device is called."""

OPTIONS = {
    "openevse": {"base_topic": NAMES["openevse"], "phases": 1},
    "goe": {"serial": NAMES["goe"]},
    "everest": {"evse_manager": NAMES["everest"]},
    "evcc": {},
}
"""Each driver's own options."""

POWERS_W = {"openevse": 7_360, "goe": 11_040, "everest": 22_000, "evcc": 11_040}
"""What each charger is rated for. [W]"""

WANTED_WH, SLICE_WH = 120, 50
"""What a car buys, and what the site risks for it, unless a case says otherwise. [Wh]"""

PLUGGED_S = 4.0
"""When the car is plugged in, after everybody has begun to live: it has just come. [s]"""

LIMIT_S = 400.0
"""How long the cars of a case may take. [virtual s]"""


class Bench(VirtualSite):
    """One site with its charger, its cars and its ledger, while they live."""

    def __init__(self, world, charger, broker):
        super().__init__(world)
        self.charger, self.broker = charger, broker

    @property
    def driver(self):
        """The driver of the site's outlet."""
        return self.backend.drivers["odd"]

    @property
    def delivered_wh(self):
        """What has really flowed. [Wh]"""
        return self.charger.outlet.energy_wh - self.first_wh

    async def do(self, *lines):
        """Do to the charger what a person does."""
        for line in lines:
            await obey(line, self.charger.controls)

    async def plug(self, needs_wh=None):
        """Plug the car in."""
        await self.do(f"plug {self.car_w}" + (f" {needs_wh}" if needs_wh else ""))

    async def flowed(self, energy_wh):
        """Wait until so much has flowed. [Wh]"""
        return await self.until(lambda: self.delivered_wh >= energy_wh, LIMIT_S)

    async def restart(self, after_s):
        """Let the site's agent lose its power, and start again with its journal. [s]"""
        dead = self.driver
        await self.site.crash()
        await end_tasks(*dead._tasks)  # what a dead program has planned does not happen
        for client in list(self.broker.clients):
            if client is not self.charger.link._client:
                client.cut()
        await self.clock.sleep(after_s)
        self.site.start()

    async def play(self, script, limit_s):
        """Let everybody live until the cars are done, then see what is left behind."""
        world = self.world
        self.first_wh = self.charger.outlet.energy_wh
        running = asyncio.create_task(self.charger.run())
        await world.begin()
        script_task = asyncio.create_task((script or plug_in)(self))
        self.cars_done = await world.until_done(limit_s)
        self.done_s = world.loop.time()
        self.alive = self.site.is_running
        await self.clock.sleep(5)
        self.left_w = self.charger.outlet.power_w
        self.sold = Sold.of(await self.end())
        for task in (script_task, running):
            task.cancel()
        await asyncio.wait({script_task, running})
        for task in (script_task, running):
            if not task.cancelled():
                task.result()

    def check(self, *, wanted_wh=None, risk_wh=None):
        """Check what must hold whatever a charger does, in energy and in money."""
        self.check_sale(
            self.sold,
            self.delivered_wh,
            wanted_wh=self.wanted_wh if wanted_wh is None else wanted_wh,
            risk_wh=self.slice_wh if risk_wh is None else risk_wh,
            about=self.told(),
        )
        assert not self.left_w, f"power flows after the sale: {self.told()}"

    def told(self):
        """Return what came of it, in one line for whoever reads a failure."""
        sold = self.sold
        return (
            f"{self.done_s:.0f} s: delivered {self.delivered_wh:.0f} Wh, sold {sold.wh} Wh, billed"
            f" {sold.billed}, paid {sold.paid}, sessions {sold.ends}, left {self.left_w} W,"
            f" log {self.log[-4:]}"
        )


async def plug_in(bench):
    """Plug the car in when it has come."""
    await bench.clock.sleep(PLUGGED_S)
    await bench.plug()


def play(
    kind,
    script=None,
    *,
    habit=None,
    wanted_wh=WANTED_WH,
    slice_wh=SLICE_WH,
    power_w=None,
    car_w=None,
    fallback_w=0,
    cars=(0,),
    limit_s=LIMIT_S,
    fake=None,
    **options,
):
    """Play a site with one charger, and return it as it was at the end.

    Args:
        kind: The driver's name.
        script: What happens at the charger: a coroutine function of the `Bench`, or `plug_in`.
        habit: Class of the fake; None for the plain one.
        wanted_wh: What each car buys. [Wh]
        slice_wh: What the site risks. [Wh]
        power_w: What the outlet is rated for. [W]
        car_w: What cars take if they may. [W]
        fallback_w: What is left when a limit has died. [W]
        cars: When each car sets out. [s]
        limit_s: How long the cars may take. [virtual s]
        fake: The fake's options.
        options: The driver's own.
    """
    power_w = power_w or POWERS_W[kind]
    outlet = {
        "name": "odd",
        "power_w_max": power_w,
        "fallback_w": fallback_w,
        "driver": kind,
        "options": {"broker": URL} | OPTIONS[kind] | options,
    }
    buyers = [(f"car-{number}", wanted_wh, leaves_s) for number, leaves_s in enumerate(cars)]
    tables = site_scenario([outlet], buyers, slice_wh=slice_wh, limit_s=max(limit_s, LIMIT_S))
    with ExitStack() as stack, virtual_loop() as loop:
        broker = MemoryBroker()
        for module in MQTT_CLIENTS:
            stack.enter_context(mock.patch(f"{module}.client_of", broker.client_of))
            stack.enter_context(mock.patch(f"{module}.cut_client", cut_client))
        world = World(tables, loop=loop)
        clock = world.new_clock()
        setup = fake_setup(URL, name=NAMES[kind], clock=clock, power_w=power_w, options=fake or {})
        bench = Bench(world, (habit or find_fake(kind).load())(setup), broker)
        bench.car_w, bench.wanted_wh, bench.slice_wh = car_w or power_w, wanted_wh, slice_wh
        loop.run_until_complete(bench.play(script, limit_s))
        return bench
