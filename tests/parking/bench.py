"""A car park with its cars, node and broker in virtual time, and barriers that say when they move.

Agents, journals, node and network are those of `scenarios.simulation`; the barriers are relays that
can be without power, and remember each pulse over all restarts of the agent.
"""

import asyncio
from typing import ClassVar

import msgspec

from ledger_core import remembered_signatures
from parking_agent.drivers.simulated import SimulatedGate
from scenarios.checks.invariants import check_all
from scenarios.schema.document import Scenario
from scenarios.simulation.loop import VirtualLoop
from scenarios.simulation.play import evidence_of, no_agent_failed, rare_collections
from scenarios.simulation.telemetry import unlogged
from scenarios.simulation.world import World
from tangleway.negotiation import Role
from tangleway.runtime import DriverSilentError

HOUR = 6_000_000
"""What an hour costs; overstay costs twice that. [base units]"""

LIMIT_S = 600.0
"""How long the cars of a case may take. [virtual s]"""


class Relay(SimulatedGate):
    """A barrier that remembers its pulses, and can lose its power."""

    pulses: ClassVar = {}
    offline: ClassVar = set()

    def __init__(self, setup):
        super().__init__(setup)
        self._name = setup.gate

    async def open(self):
        self._look()

    async def vehicle_present(self):
        self._look()
        return await super().vehicle_present()

    async def pulse_open(self, seconds):
        self._look()
        await super().pulse_open(seconds)
        self.pulses.setdefault(self._name, []).append(asyncio.get_running_loop().time())

    def _look(self):
        if self._name in self.offline:
            raise DriverSilentError(f"gate {self._name!r} is without power")


class Bench:
    """One car park while it lives."""

    def __init__(self, world):
        self.world = world
        self.clock = world.new_clock()
        self.site = world.process("square")
        self.site.agent_type = self._agent
        self.backend = None
        self.findings = ()
        self.cars_done = False

    def _agent(self, settings, runtime):
        from parking_agent.agent import ParkingAgent

        agent = ParkingAgent(settings, runtime)
        self.runtime, self.backend = runtime, agent._backend
        return agent

    @property
    def now_s(self):
        return self.world.loop.time()

    @property
    def entries(self):
        """When the way in has opened. [virtual s]"""
        return Relay.pulses.get("entry", [])

    @property
    def exits(self):
        """When the way out has opened. [virtual s]"""
        return Relay.pulses.get("exit", [])

    @property
    def taken(self):
        """Names of the bays that are not free."""
        return [name for name, bay in self.backend.car_park.bays.items() if bay.dialogue]

    async def sleep(self, seconds):
        await self.clock.sleep(seconds)

    async def until(self, reached, within_s=LIMIT_S):
        """Wait until something has happened. [virtual s]"""
        end_s = self.now_s + within_s
        while not reached():
            assert self.now_s < end_s, f"it did not happen within {within_s:g} s"
            await self.clock.sleep(0.05)

    async def lose_agent(self, name, *, after_s, for_s):
        """Let an agent die a while after the first car has come in, and wait. [virtual s]"""
        await self.until(lambda: self.entries)
        await self.sleep(after_s)
        await self.world.process(name).crash()
        await self.sleep(for_s)

    async def paid(self, role=Role.SELLER, name="square"):
        """Return what each dialogue of an agent has brought, without those that brought nothing."""
        entries = await self.world.process(name).journal.sessions()
        return [each.paid for each in entries if each.role == role and each.paid]

    async def play(self, script):
        """Let everybody live until the cars are done."""
        await self.world.begin()
        watching = asyncio.create_task(self.world.watch_stays())
        if script is not None:
            await script(self)
        self.cars_done = await self.world.until_done(LIMIT_S)
        watching.cancel()
        reported = self.world.ledger.totals
        await self.world.end()
        evidence = await evidence_of(self.world, reported)
        self.bills = await self.paid()
        self.findings = (
            *check_all(evidence),
            *self.world.watch.findings(),
            *await self.world.stays.findings(),
            no_agent_failed(self.world),
        )

    def check(self):
        """Check what must hold after any day."""
        assert self.cars_done, f"a car still waits: {self.world.watch.unfinished}"
        broken = [f"{each.name}: {each.detail}" for each in self.findings if not each.ok]
        assert not broken, broken
        assert not self.world.watch.unfinished, self.world.watch.unfinished


def car(name, duration_s, *, after_s=0, overstay_s=0, budget=50_000_000, **changes):
    """Return the table of a car that drives to the car park and parks."""
    steps = [{"step": "drive", "to": "here", "depart_s": after_s}]
    steps += changes.pop("steps", None) or [
        {"step": "park", "duration_s": duration_s, "overstay_s": overstay_s, "budget": budget}
    ]
    return {
        "name": name,
        "place": "road",
        "funds": 90_000_000,
        "patience_s": 90,
        "itinerary": steps,
    } | changes


def play(*cars, script=None, tariff=None, bays=3, **site):
    """Play a car park, and return the bench as it was at the end."""
    Relay.pulses, Relay.offline = {}, set()
    elements = [{"kind": "time", "price": HOUR}, {"kind": "parking_time", "price": 2 * HOUR}]
    gate = {"driver": "tests.parking.bench:Relay"}
    table = {
        "name": "square",
        "place": "here",
        "bays": bays,
        "slice_s": 20,
        "pricing": {
            "floor_percent": 100,
            "occupancy_percent": 0,
            "overstay_s": 60,
            "tariff": {"elements": tariff or elements},
        },
        "entry": gate,
        "exit": gate | {"opens_on_fault": True},
    } | site
    scenario_of = msgspec.convert(
        {
            "title": "Parking",
            "speed": 1.0,
            "time_limit_s": LIMIT_S,
            "place": [
                {"name": "here", "position_m": [0, 0]},
                {"name": "road", "position_m": [50, 0]},
            ],
            "road": [{"ends": ["road", "here"], "speed_limit_kmh": 50}],
            "car_park": [table],
            "vehicle": list(cars),
        },
        Scenario,
    )
    loop = VirtualLoop()
    asyncio.set_event_loop(loop)
    try:
        with rare_collections(), unlogged(), remembered_signatures():
            bench = Bench(World(scenario_of, loop=loop))
            loop.run_until_complete(bench.play(script))
            return bench
    except RuntimeError:
        raise loop.failure or AssertionError("the loop was stopped") from None
    finally:
        asyncio.set_event_loop(None)
        loop.end()
