"""A car that charges under many keys, twice under each, and pays for almost nothing.

A charging site gives each key one slice on credit, and delivers the second slice only after the
first is paid.
"""

import asyncio
import sys

from scenarios.adversaries.many_keys import KEYS, fund_runtimes
from tangleway.negotiation import Needs, Service
from tangleway.runtime import AgentKind, BuyerSessions, Runtime
from vehicle_agent import VehicleSettings

CHARGES = 2
"""The number of charging sessions with each key."""

NEEDS = Needs(energy_wh=5_000, power_w_max=22_000)
"""The energy and power that the car asks each site for."""

SEEK_S = 10.0
"""How long the car searches for sites. [real s]"""


class ChargesOnManyKeys:
    """A car that charges under many keys, and hardly pays."""

    def __init__(self, settings: VehicleSettings, runtime: Runtime) -> None:
        self._runtime = runtime

    async def run(self) -> None:
        """Charge at all sites, under all keys at once."""
        runtime = self._runtime
        # The time is negative until the scenario begins.
        await runtime.clock.sleep_story(-runtime.clock.story_s())
        funds = await runtime.wallet.balance() // (KEYS + 1)
        async with asyncio.TaskGroup() as group:
            async for account_runtime in fund_runtimes(runtime, funds):
                group.create_task(self._charge(account_runtime))

    async def _charge(self, account_runtime: Runtime) -> None:
        for _ in range(CHARGES):
            async with BuyerSessions.open(account_runtime) as desk:
                adverts = await account_runtime.discovery.find(
                    "charger", SEEK_S, service=Service.CHARGE
                )
                for _, session in await desk.call(Service.CHARGE, NEEDS, adverts):
                    if await session.accept() and await session.begin(NEEDS.power_w_max or 0):
                        await session.result()


KIND = AgentKind(
    role="vehicle", settings_type=VehicleSettings, agent_type=ChargesOnManyKeys, ends_by_itself=True
)

if __name__ == "__main__":
    sys.exit(KIND.run())
