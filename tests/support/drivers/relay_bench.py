"""Fake relays as they leave the factory, and barriers made from settings, over a real broker."""

import asyncio
import random
from collections.abc import AsyncIterator, Coroutine
from contextlib import AsyncExitStack, asynccontextmanager

from parking_agent import BarrierSettings, DevicePorts
from parking_agent.barriers import new_gate
from parking_agent.parking_seller import ParkingSeller
from parking_agent.settings import SensorSettings
from tangleway.lab.fakes import find_fake, obey
from tangleway.runtime import embedded_broker
from tests.support.drivers.relay_rig import OPTION, LeapingClock
from tests.support.drivers.setups import fake_setup
from tests.support.patience import until
from tests.support.town.shops import car_park

DETACHED = {"tasmota": {"switch_mode": "16"}, "shelly": {"in_mode": "detached"}}
"""The manual's settings for a relay with a loop at its input."""


class HastyClock(LeapingClock):
    """Pauses between retries are short; time limits for answers stay as they are."""

    async def sleep(self, real_s: float) -> None:
        await super().sleep(min(real_s, 0.2))


class RelayBench:
    def __init__(self, url: str, stack: AsyncExitStack) -> None:
        self.url = url
        self.stack = stack
        self.clock = HastyClock()
        self.ports = DevicePorts(clock=self.clock, random=random.Random(1), secret=b"k")

    def spawn(self, work: Coroutine) -> None:
        task = asyncio.create_task(work)

        async def end() -> None:
            while not task.done():  # Python 3.11's `wait_for` may swallow a cancellation.
                task.cancel()
                await asyncio.wait({task}, timeout=0.1)

        self.stack.push_async_callback(end)

    async def relay(self, kind: str, name: str = "gate", **options: str):
        """Start a fake relay, and return it once it is connected."""
        said: list[str] = []
        options = {"again_s": "0.1", **options}
        setup = fake_setup(self.url, name=name, clock=self.clock, tell=said.append, options=options)
        fake = find_fake(kind).load()(setup)
        self.spawn(fake.run())
        await until(lambda: any("topics" in line for line in said))
        return fake

    def settings(
        self, kind: str, name: str = "gate", *, loop: dict | None = None, **keys: object
    ) -> BarrierSettings:
        """Return a barrier's settings; `loop` has the options of a loop at its relay's input."""
        sensor = None if loop is None else SensorSettings(driver=kind, options=loop)
        options = {"broker": self.url, OPTION[kind]: name}
        return BarrierSettings(driver=kind, options=options, sensor=sensor, **keys)

    async def connect(self, settings: BarrierSettings):
        gate = new_gate(settings, self.ports, name="gate")
        self.stack.push_async_callback(gate.close)
        await gate.open()
        return gate

    async def car_park(self, **settings: object) -> ParkingSeller:
        seller = ParkingSeller(car_park("park", **settings), self.ports, account=bytes(32))
        self.stack.push_async_callback(seller.close)
        await seller.open()
        return seller

    def openness_after(self, relay, seconds: float) -> float:
        self.clock.leap(seconds)
        return relay.gate.openness


async def do(relay, *commands: str) -> None:
    """Type commands at a fake."""
    for command in commands:
        await obey(command, relay.controls)


@asynccontextmanager
async def relay_bench() -> AsyncIterator[RelayBench]:
    async with embedded_broker() as url, AsyncExitStack() as stack:
        yield RelayBench(url, stack)
