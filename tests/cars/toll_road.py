"""Adds gantries, gates that sell offline, and outages to a `Road`."""

import copy
import math
from contextlib import asynccontextmanager, nullcontext
from dataclasses import replace
from pathlib import Path
from typing import ClassVar
from unittest.mock import patch

from ledger_core import TOKEN, UnavailableError
from parking_agent import BarrierSettings, TollPricing
from parking_agent.gantries.unpaid_crossings import UnpaidCrossings
from parking_agent.settings import CameraSettings, OfflineSettings
from parking_agent.toll import TollAgent
from tangleway.runtime import MemoryLink, Wallet, end_tasks
from tests.cars.road import TOLL, place
from tests.support.town.private_view import PrivateView
from tests.support.town.shops import gate
from tests.visits.virtual_time import wait

OFFLINE = OfflineSettings(
    max_total=50 * TOKEN, max_account=10 * TOKEN, known_only=True, within_s=86_400
)
"""What `tangleway toll --offline 50` writes."""


class GantryCamera:
    """Reads the plates that are added to `passing`."""

    is_online = True
    passing: ClassVar[list[str]] = []

    def __init__(self, _):
        self.passing.clear()

    async def open(self):
        pass

    async def close(self):
        pass

    def take_plate(self):
        return "".join(self.take_plates()[-1:])

    def take_plates(self):
        plates, self.passing[:] = self.passing[:], []
        return plates


class NodeLink:
    """One seller's connection to the node, which notices an outage and can be cut."""

    def __init__(self, ledger):
        self._ledger, self.is_cut, self.notices = ledger, False, True
        self.loses_only_answers = False

    @property
    def trouble(self):
        return (
            "the node is offline" if self.notices and (self.is_cut or self._ledger.offline) else ""
        )

    async def submit(self, records):
        if self.is_cut:
            if self.loses_only_answers:
                await self._ledger.submit(records)
            raise UnavailableError("there is no link")
        return await self._ledger.submit(records)

    def __getattr__(self, name):
        return getattr(self._ledger, name)


class TollSeller:
    """A toll agent that can be stopped, and started again with its journal."""

    def __init__(self, road, name, **settings):
        usual = {"pricing": TollPricing(classes={"car": int(TOLL * TOKEN)})}
        self.settings = gate(name, journal=str(road.folder / "journal.db"), **(usual | settings))
        self.road, self.link = road, NodeLink(road.town.ledger)

    @classmethod
    async def gantry(cls, road, *, at_m, has_camera=True, **settings):
        camera = CameraSettings(driver=f"{__name__}:GantryCamera") if has_camera else None
        where = BarrierSettings(location=place(at_m), heading=90, camera=camera)
        return await cls(road, "ring", gantry=True, gate=where, **settings).start()

    async def start(self):
        async def run():
            async with self.road.town.runtime(self.settings, "toll") as runtime:
                link = PrivateView(self.link, runtime.key_pair)
                wallet = Wallet(
                    runtime.key_pair,
                    link,
                    clock=runtime.clock,
                    network_number=runtime.network_number,
                )
                await TollAgent(self.settings, replace(runtime, ledger=link, wallet=wallet)).run()

        self._running = self.road.beside(run())
        await wait(2)
        return self

    async def stop(self):
        await end_tasks(self._running)

    @property
    def unpaid(self):
        file = UnpaidCrossings.beside(Path(self.settings.journal), gantry=self.settings.name)
        return [each.plate for each in file.all()]


def backup_of(road, name):
    """Return a copy of an agent's journal, which is also what a crash would leave."""
    return copy.deepcopy(road.town.journals[name])


async def restore(agent, backup, *, after_s=5):
    """Start a `TollSeller` or a car again with an earlier journal."""
    if isinstance(agent, TollSeller):
        await agent.stop()
        agent.road.town.journals[agent.settings.name] = await _with_later_boot(backup)
        await wait(after_s)
        await agent.start()
    else:
        agent.road.town.journals[agent.name] = await _with_later_boot(backup)
        await agent.restart(after_s=after_s)


async def _with_later_boot(journal):
    """The town seeds an agent's ids with its boot number, but real ids never repeat."""
    for _ in range(100):
        await journal.boot_number()
    return journal


@asynccontextmanager
async def outage(town, *, of_broker=True):
    """Stop the node during a block, and the broker too, even for agents that start meanwhile."""
    waiting = [*town.broker._links] if of_broker else []
    for link in waiting:
        town.broker.part(link)
    for link in waiting:
        link.lose()

    async def leave(link, *_):
        waiting.remove(link)

    without_broker = {"find_again": lambda link: waiting.append(link), "__aexit__": leave}
    town.ledger.offline = math.inf
    with patch.multiple(MemoryLink, **without_broker) if of_broker else nullcontext():
        try:
            yield
        finally:
            town.ledger.offline = 0
    for link in waiting:
        link.find_again()
