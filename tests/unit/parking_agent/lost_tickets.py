"""A driver without a ticket at a car park's exit."""

import asyncio

from parking_agent.car_parks.stays import NO_BAY
from tangleway.negotiation import Cfp, DialogueState, Needs, Service, Terms
from tangleway.runtime import end_tasks
from tests.support.dialogues.memories import agreed, memory_of
from tests.support.parking.park_bench import SensedPark
from tests.support.town.shops import HOUR_PRICE

DAY_PRICE = 24 * HOUR_PRICE


def call(number: int) -> DialogueState:
    """Return a request for a lost ticket, from an account that has no car."""
    memory = memory_of(Service.PARK, Needs(), number)
    memory.partner, ticket = b"s" * 32, bytes([number, 0]) * 8
    memory.call = Cfp(service=Service.PARK, needs=Needs(), stay=ticket, has_no_ticket=True)
    return memory


async def accept(park: SensedPark, number: int = 240) -> Terms:
    memory = call(number)
    terms = agreed(memory, park.backend.offer_or_refuse(memory, memory.call, None))
    assert (terms.place, park.backend.reserve_or_refuse(terms)) == (NO_BAY, None)
    await park.backend.arrived(memory)
    await park.backend.deliver(terms, 0)
    await park.backend.read(terms)
    return terms


async def buy(park: SensedPark) -> Terms:
    terms = await accept(park)
    await park.pays(terms)
    return terms


async def look(park: SensedPark) -> None:
    """Let the car park do its routine work once."""
    watching = asyncio.create_task(park.backend.watch())
    await park.clock.advance(1)
    await end_tasks(watching)
