"""The Modbus driver beside an emulated box, by one clock that tests move."""

import asyncio
from contextlib import asynccontextmanager

from charger_agent import load_driver
from tangleway.lab.driver_suite import FakeRig, WireClock
from tests.support.modbus.device import SocketBox

READ_S = 1.0
"""So long after a change the driver reads again. [simulated s]"""


class HastyClock(WireClock):
    """A clock by which the driver's pauses on the wire take no time; long ones are simulated."""

    @asynccontextmanager
    async def timeout(self, real_s):
        try:
            async with asyncio.timeout(0.001):
                yield
        finally:
            if real_s >= READ_S:
                self.move_to(self.story_s() + real_s)


class BoxRig(FakeRig):
    """The driver with a register map, and its box.

    Args:
        map_name: The register map.
        box: The box's class.
        serve: Makes what it answers at.
        fallback_w: Power that is left when a limit has died. [W]
        rated_w: Rated power of the box. [W]
        options: More of the driver's own.
    """

    def __init__(self, map_name, box, *, serve=SocketBox, fallback_w=0, rated_w=11_040, **options):
        clock = HastyClock()
        self.box = box(clock, rated_w=rated_w)
        server = serve(self.box)
        super().__init__(
            load_driver("modbus"),
            server,
            clock=clock,
            options={"map": map_name, "address": server.address, "unit": self.box.unit, **options},
            power_w_max=self.box.outlet.rated_w,
            fallback_w=fallback_w,
        )

    async def _do(self, word, *words):
        await super()._do(word, *words)
        await self.wait(READ_S)
