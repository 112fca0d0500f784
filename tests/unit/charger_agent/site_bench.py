"""A charging site's seller without an agent around it."""

import random

from charger_agent import OutletSettings
from charger_agent.sale.charging_seller import ChargingSeller
from tangleway.negotiation import DialogueState, Needs, Service, Terms, Usage
from tangleway.runtime import DevicePorts, MemoryJournal
from tangleway.runtime.clock import ManualClock
from tests.support.dialogues.memories import agreed, call_of, memory_of
from tests.support.town.shops import charger

SPEED = 60.0
NEEDS = Needs(energy_wh=10_000, power_w_max=22_000)

TWO = (OutletSettings(name="left"), OutletSettings(name="right", power_w_max=11_000))


class Site:
    """A seller, its clock, and dialogues with it."""

    def __init__(self, *, journal: MemoryJournal | None = None, **changes: object) -> None:
        self.clock = ManualClock(speed=SPEED)
        settings = charger("mill", **({"outlets": TWO, "site_power_w": 22_000} | changes))
        self.backend = ChargingSeller(
            settings,
            DevicePorts(clock=self.clock, random=random.Random(1), journal=journal),
            account=bytes(32),
        )

    def agree(self, dialogue: int = 1, needs: Needs = NEEDS) -> tuple[DialogueState, Terms]:
        """Return a dialogue whose outlet is kept."""
        memory = memory_of(Service.CHARGE, needs, dialogue)
        terms = agreed(memory, self.backend.offer_or_refuse(memory, call_of(memory), None))
        assert self.backend.reserve_or_refuse(terms) is None
        return memory, terms

    async def charge(self, dialogue: int = 1, demand_w: int = 22_000) -> Terms:
        """Return the terms of a car that charges, its opening reading taken."""
        memory, terms = self.agree(dialogue)
        await self.backend.arrived(memory)
        await self.backend.deliver(terms, demand_w)
        await self.backend.read(terms)
        return terms

    def limits_w(self) -> dict[str, int]:
        """Return the limits that the outlets have been told. [W]"""
        return {name: self.backend.power.limit_w(name) for name in self.backend.site.outlets}

    async def pass_time(self, story_s: float) -> None:
        """Let simulated time pass, without anybody looking. [s]"""
        await self.clock.advance(story_s / SPEED)

    async def run(self, story_s: float, *charging: Terms) -> list[Usage]:
        """Let simulated time pass while meters are read; return what was used by each. [s]"""
        before = [await self.backend.read(terms) for terms in charging]
        for _ in range(round(story_s / 5)):
            await self.pass_time(5)
            after = [await self.backend.read(terms) for terms in charging]
        return [late.since(early) for early, late in zip(before, after, strict=True)]
