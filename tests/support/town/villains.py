"""Adversaries of a town: the actors of `scenarios.adversaries` among honest agents."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from charger_agent.agent import ChargerAgent
from parking_agent.agent import ParkingAgent
from parking_agent.toll import TollAgent
from scenarios.schema.behaviours import BEHAVIOURS, HONEST
from scenarios.schema.programs import kind_of
from tangleway.negotiation import DialogueState
from tangleway.runtime import AgentSettings, Entry
from tests.support.patience import beside
from tests.support.town.town import Town
from vehicle_agent.simulated.agent import VehicleAgent

AGENTS: dict[str, Any] = {
    "charger": ChargerAgent,
    "car_park": ParkingAgent,
    "toll": TollAgent,
    "vehicle": VehicleAgent,
}
"""Who is honest, by role."""


@asynccontextmanager
async def running_agent(
    town: Town, settings: AgentSettings, role: str, behaviour: str = HONEST
) -> AsyncIterator[asyncio.Task[None]]:
    """Run an agent with the given behaviour in a town, until the block ends."""
    actor = (
        AGENTS[role] if behaviour == HONEST else kind_of(BEHAVIOURS[behaviour].module).agent_type
    )
    async with (
        town.runtime(settings, role) as runtime,
        beside(actor(settings, runtime).run()) as task,
    ):
        yield task


async def memories(town: Town, name: str) -> list[tuple[Entry, DialogueState]]:
    """Return the dialogues of an agent that came to an agreement."""
    entries = await town.entries(name)
    return [(each, DialogueState.decode(each.snapshot)) for each in entries if each.agreed]
