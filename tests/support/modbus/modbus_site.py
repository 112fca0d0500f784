"""Whole paid sessions in virtual time at emulated Modbus boxes: agents, ledger, driver, box.

All is as in `tests.support.chargers.mqtt_site`, but the wire: two ends of a connection in memory.
"""

import asyncio
from unittest import mock

from scenarios.simulation.loop import VirtualLoop
from scenarios.simulation.world import World
from tests.support.chargers.mqtt_site import LIMIT_S, Bench
from tests.support.chargers.virtual_site import site_scenario, virtual_loop
from tests.support.modbus.device import Connection

LATENCY_S = 0.005
"""How long a message is on its way. [s]"""


class End:
    """One end of a connection: what is written arrives at the other."""

    def __init__(self, protocol):
        self.protocol, self.other, self.is_closed = protocol, None, False

    def write(self, data):
        if not self.is_closed:
            asyncio.get_running_loop().call_later(LATENCY_S, self.other.receive, data)

    def receive(self, data):
        if not self.is_closed:
            self.protocol.data_received(data)

    def is_closing(self):
        return self.is_closed

    def get_extra_info(self, _name, default=None):
        return default

    def close(self):
        self.end()
        asyncio.get_running_loop().call_later(LATENCY_S, self.other.end)  # after what was written

    def end(self):
        """Note that the connection is over."""
        if not self.is_closed:
            self.is_closed = True
            asyncio.get_running_loop().call_soon(self.protocol.connection_lost, None)


class Wires:
    """Boxes by host, for the loop's `create_connection`."""

    def __init__(self, **boxes):
        self.boxes = boxes

    async def connect(self, new_protocol, host, port, **_options):
        """Connect a client with a box, as asyncio does."""
        near = End(new_protocol())
        far = End(Connection(self.boxes[host], is_rtu=port != 502))
        near.other, far.other = far, near
        near.protocol.connection_made(near)
        far.protocol.connection_made(far)
        return near, near.protocol


class LivingBox:
    """A box with the `run` that a bench expects: it lives by itself."""

    def __init__(self, box):
        self.box, self.outlet, self.controls = box, box.outlet, box.controls

    async def run(self):
        """Live until cancelled."""
        await asyncio.Event().wait()


def sell(
    map_name,
    box,
    script=None,
    *,
    wanted_wh=300,
    slice_wh=100,
    fallback_w=0,
    address="box",
    limit_s=LIMIT_S,
    cars=(0,),
    beside=None,
    neighbours=(),
    site_w=None,
    building_meter=None,
    **options,
):
    """Play a site with one box, and return it as it was at the end.

    Args:
        map_name: The register map.
        box: The box's class.
        script: What happens at the box; None: a car is plugged in.
        wanted_wh: What each car buys. [Wh]
        slice_wh: What the site risks; 0: what follows from the device. [Wh]
        fallback_w: What is left when a limit has died. [W]
        address: Where the driver finds it; the host is `box`.
        limit_s: How long the cars may take. [virtual s]
        cars: When each sets out. [s]
        beside: Takes the box's physics and returns a meter, which is the host `meter`.
        neighbours: Tables of more outlets.
        site_w: What the connection carries; None: enough for all. [W]
        building_meter: The site's table `meter`, if it has one.
        options: The driver's own.
    """
    with virtual_loop() as loop:
        buyers = [(f"car-{number}", wanted_wh, leaves_s) for number, leaves_s in enumerate(cars)]
        outlet = {
            "name": "odd",
            "power_w_max": 11_040,
            "fallback_w": fallback_w,
            "driver": "modbus",
            "options": {"map": map_name, "address": address, **options},
        }
        outlets = [outlet, *neighbours]
        tables = site_scenario(
            outlets, buyers, slice_wh=slice_wh, limit_s=limit_s, site_w=site_w, meter=building_meter
        )
        world = World(tables, loop=loop)
        device = box(world.new_clock())
        wires = Wires(box=device)
        if beside is not None:
            wires.boxes["meter"] = beside(device.outlet)
        with mock.patch.object(VirtualLoop, "create_connection", staticmethod(wires.connect)):
            bench = Bench(world, LivingBox(device), None)
            bench.car_w, bench.wanted_wh, bench.slice_wh = 11_040, wanted_wh, slice_wh
            loop.run_until_complete(bench.play(script, limit_s))
    return bench
