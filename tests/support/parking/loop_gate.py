"""A barrier with a loop: its sensor reports the cars that the test lets come and go."""

from parking_agent import Capability, Position
from parking_agent.drivers import GateDriverSetup
from parking_agent.drivers.simulated import SimulatedGate

LOOP_GATE = "tests.support.parking.loop_gate:LoopGate"
"""The driver's name in settings."""

RELAY_GATE = "tests.support.parking.loop_gate:RelayLoopGate"


class LoopGate(SimulatedGate):
    """Like a real barrier, it is told nothing about cars: its own sensor detects them."""

    capabilities = frozenset({Capability.PRESENCE, Capability.POSITION})

    def __init__(self, setup: GateDriverSetup) -> None:
        super().__init__(setup)
        self.pulses = 0
        """How often it has opened."""

    async def pulse_open(self, seconds: float) -> None:
        await super().pulse_open(seconds)
        self.pulses += 1

    async def drive_through(self) -> None:
        """Let a car wait on the loop until the barrier opens, and leave."""
        pulses, clock = self.pulses, self._setup.clock
        self.vehicle_comes()
        while self.pulses == pulses:
            await clock.sleep(0.25)
        await clock.sleep(1)
        self.vehicle_leaves()
        await clock.sleep(1)


class RelayLoopGate(LoopGate):
    """Like a relay, it does not know the barrier's position."""

    async def position(self) -> Position:
        return Position.UNKNOWN
