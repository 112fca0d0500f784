"""A car park's seller without an agent around it, with loops or cameras at its barriers."""

import random
from collections.abc import Mapping
from types import MappingProxyType

from parking_agent import BarrierSettings, DevicePorts, Position
from parking_agent.parking_seller import ParkingSeller
from tangleway.negotiation import (
    Cfp,
    DialogueEnd,
    DialogueState,
    Needs,
    Reading,
    Refusal,
    Service,
    Terms,
    Usage,
)
from tangleway.runtime import MemoryJournal
from tangleway.runtime.clock import ManualClock, pass_turns
from tests.support.dialogues.memories import agreed, call_of, memory_of
from tests.support.parking.loop_gate import LOOP_GATE, LoopGate
from tests.support.town.shops import car_park

SPEED = 60.0
NEEDS = Needs(time_s=3_600)

LEAVE_WITHIN_S = car_park().leave_within_s

DAY_S = 86_400 / SPEED
"""A day of the scenario. [real s]"""


def answer_of(seller: ParkingSeller, memory: DialogueState) -> Terms | Refusal | str:
    """Return what a request gets: an opening, an offer or a refusal."""
    return seller.serve_at_barrier(memory, memory.call) or seller.offer_or_refuse(
        memory, memory.call, None
    )


class Park:
    """A seller, its clock, and dialogues with it."""

    def __init__(
        self,
        *,
        journal: MemoryJournal | None = None,
        clock: ManualClock | None = None,
        ports: Mapping[str, object] = MappingProxyType({}),
        **changes: object,
    ) -> None:
        self.clock = clock or ManualClock(speed=SPEED)
        own = {"random": random.Random(1), "journal": journal, "secret": b"k", **ports}
        self.backend = ParkingSeller(
            car_park("square", **changes), DevicePorts(clock=self.clock, **own), account=bytes(32)
        )

    def agree(self, dialogue: int = 1) -> tuple[DialogueState, Terms]:
        """Return a dialogue whose bay is kept."""
        memory = memory_of(Service.PARK, NEEDS, dialogue)
        terms = agreed(memory, self.backend.offer_or_refuse(memory, call_of(memory), None))
        assert self.backend.reserve_or_refuse(terms) is None
        return memory, terms

    async def enter(self, dialogue: int = 1) -> Terms:
        """Return the terms of a car that has come in, its opening reading taken."""
        memory, terms = self.agree(dialogue)
        await self.backend.arrived(memory)
        await self.backend.deliver(terms, 0)
        await self.backend.read(terms)
        return terms

    async def pass_time(self, story_s: float) -> None:
        """Let simulated time pass, without anybody looking. [s]"""
        await self.clock.advance(story_s / SPEED)

    async def run(self, story_s: float, terms: Terms) -> Reading:
        """Let simulated time pass while a stay is looked at; return its registers. [s]"""
        for _ in range(round(story_s / 20)):
            await self.pass_time(20)
            reading = await self.backend.read(terms)
        return reading

    async def exit_position(self) -> Position:
        """Return where the barrier on the way out is, a little later."""
        await self.pass_time(2)
        return await self.backend._exit.position()


class SensedPark(Park):
    """A car park whose exit has a loop, with cars that come to it and drive off."""

    def __init__(
        self,
        journal: MemoryJournal | None = None,
        *,
        pulse_s: float = 5,
        driver: str = LOOP_GATE,
        **changes: object,
    ) -> None:
        gate = BarrierSettings(driver=driver, opens_on_fault=True, pulse_s=pulse_s)
        super().__init__(journal=journal, **({"bays": 5, "exit": gate} | changes))

    @property
    def exit(self) -> LoopGate:
        """The exit's barrier."""
        gate = self.backend._exit
        assert isinstance(gate, LoopGate)
        return gate

    async def pays(self, terms: Terms) -> None:
        """Let a driver pay, who wants to leave."""
        memory = self.backend._site.sales.get(terms.dialogue).memory
        memory.leaves = True
        last = await self.backend.end(terms)
        memory.paid = terms.tariff.cost(Usage(time_s=last.time_s, idle_s=last.idle_s))
        await self.backend.free(terms, DialogueEnd.SETTLED)

    async def comes(self, *, waits_s: float = 1) -> int:
        """Let a car come to the exit and wait; return how often the exit has opened by then."""
        await pass_turns()
        self.exit.vehicle_comes()
        await self.clock.advance(waits_s)
        return self.exit.pulses

    async def drives_off(self) -> None:
        """Let the car at the exit leave."""
        self.exit.vehicle_leaves()
        await self.clock.advance(1)

    async def asks_to_leave(self, terms: Terms, number: int, *, stay: bytes = b"") -> Terms | str:
        """Return what a driver is told who wants to leave now."""
        return await self.asks(terms, number, Needs(), stay=stay)

    async def says_left(self, terms: Terms, number: int) -> Terms | Refusal | str:
        """Return what a driver is told who says that the car has left."""
        return await self.asks(terms, number, Needs(time_s=60, has_left=True), stay=terms.dialogue)

    async def asks(
        self, terms: Terms, number: int, needs: Needs, *, stay: bytes | None
    ) -> Terms | str:
        """Return the answer to a request from the account of earlier terms."""
        memory = memory_of(Service.PARK, needs, number)
        memory.partner, memory.call = terms.buyer, Cfp(service=Service.PARK, needs=needs, stay=stay)
        answer = answer_of(self.backend, memory)
        await pass_turns()
        if isinstance(answer, Refusal):
            return answer.reason
        if isinstance(answer, str):
            return answer
        offer = agreed(memory, answer)
        if needs.time_s and stay:
            await self.backend.arrived(memory)
        return offer


async def leaves_twice(park: SensedPark, terms: Terms, number: int) -> Terms | Refusal | str:
    """Let a driver pay, leave the sensor, come back and ask again; return the answer."""
    await park.comes()
    await park.pays(terms)
    await park.drives_off()
    await park.clock.advance(30)
    await park.comes()
    answer = await park.asks_to_leave(terms, number)
    await park.drives_off()
    return answer


async def books_a_minute(park: SensedPark, terms: Terms, number: int) -> Terms:
    """Continue a stay with the shortest agreement."""
    longer = await park.asks(terms, number, Needs(time_s=60), stay=terms.dialogue)
    await park.backend.deliver(longer, 0)
    await park.backend.read(longer)
    return longer
