"""A car that calls every seller hundreds of times, under its own key and new ones.

It never accepts an offer. Sellers must still serve honest cars, so they keep no more open dialogues
with one key, or over one connection, than an honest buyer needs.
"""

import asyncio
import contextlib
import sys

from ledger_core import KeyPair
from tangleway.negotiation import DIALOGUE_SIZE, SERVICES, Cfp, Envelope, Needs, Service, seal
from tangleway.runtime import AgentKind, Connection, EndpointError, Runtime
from vehicle_agent import VehicleSettings

NEEDS = Needs(energy_wh=5_000, power_w_max=22_000, time_s=3_600)
"""The needs that the attacker sends with each request. They cover all services; each seller reads
only the values for its own service."""

WAVES = 40
"""Number of times that the car calls all sellers."""

CALLS = 8
"""Number of calls to each seller in a wave."""

PAUSE_S = 0.25
"""The interval between two waves of requests. [real s]"""

SEEK_S = 2.0
"""How long the car searches for sellers of a role. [real s]"""

PATIENCE_US = 10_000_000
"""Time limit for an answer, as stated in the car's calls. [µs]"""


class FloodsCalls:
    """A car that calls all sellers hundreds of times."""

    def __init__(self, settings: VehicleSettings, runtime: Runtime) -> None:
        self._settings = settings
        self._runtime = runtime

    async def run(self) -> None:
        """Send the calls."""
        clock = self._runtime.clock
        await clock.sleep_story(-clock.story_s())  # The time is negative until the scenario begins.

        async with contextlib.AsyncExitStack() as stack:
            find = self._runtime.discovery.find
            found = (find(description.seller, within_s=SEEK_S) for description in SERVICES.values())
            for service, adverts in zip(SERVICES, await asyncio.gather(*found), strict=True):
                for advert in adverts:
                    with contextlib.suppress(EndpointError):
                        connection = self._runtime.transport.connect(
                            advert.endpoint, advert.public_key
                        )
                        stack.push_async_callback(connection.close)
                        task = asyncio.create_task(self._flood(connection, service))
                        stack.push_async_callback(_wait_for, task)

    async def _flood(self, connection: Connection, service: Service) -> None:
        for _ in range(WAVES):
            for number in range(CALLS):
                await connection.send(self._call(service, is_masked=number % 2 == 1))
            await self._runtime.clock.sleep(PAUSE_S)

    def _call(self, service: Service, *, is_masked: bool) -> bytes:
        """Return a call that starts a new dialogue.

        Args:
            service: The service to ask for.
            is_masked: Whether to sign with a new random key instead of the car's own.
        """
        chance = self._runtime.random
        own = self._runtime.key_pair
        key_pair = KeyPair.from_seed(chance.randbytes(32)) if is_masked else own
        return seal(
            key_pair,
            Envelope(
                dialogue=chance.randbytes(DIALOGUE_SIZE),
                number=0,
                sender=key_pair.public_key,
                reply_by_us=self._runtime.clock.now_us() + PATIENCE_US,
                body=Cfp(service=service, needs=NEEDS),
            ),
        )


async def _wait_for(task: asyncio.Task[None]) -> None:
    """Wait for the end of a wave."""
    await task


KIND = AgentKind(role="vehicle", settings_type=VehicleSettings, agent_type=FloodsCalls)

if __name__ == "__main__":
    sys.exit(KIND.run())
