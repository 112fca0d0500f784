"""A town whose kiosk, sites, node, broker and connections fail at random."""

import asyncio
import random
from collections import Counter
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager, contextmanager, suppress
from typing import Any

import msgspec
import pytest
import structlog

from charger_agent import OutletSettings
from charger_agent.policy import Pricing
from ledger_core import TanglewayError
from parking_agent import BarrierSettings
from parking_agent.settings import CameraSettings
from tangleway.kiosk.kiosk import Kiosk
from tests.support.kiosk.town_kiosk import SAME_PRICE, town_kiosk
from tests.support.parking.queued_gate import QUEUE_CAMERA, QUEUED_GATE, Lane, QueuedGate
from tests.support.patience import beside
from tests.support.town import shops
from tests.support.town.town import LEDGER, Town

FAULTS_S = 300.0
"""How long failures begin in a scenario. [s]"""

NOTICE_S = 60.0
"""How long a visitor may wait while nothing fails. Programs need some of it to notice that a
failure is over, and an exit waits 20 seconds for a driver who is about to pay. [s]"""

LOOK_S = 3.0
"""Interval at which a visitor looks at the phone. [s]"""

OUTLETS = ("left", "right")

LONG_HOLDS = msgspec.structs.replace(LEDGER, outage_s=2 * 86_400)

MILL = shops.charger(
    ledger=LONG_HOLDS,
    outlets=tuple(OutletSettings(name=each) for each in OUTLETS),
    pricing=Pricing(tariff=shops.tariff(energy=shops.ENERGY_PRICE), load_percent=0),
)


def _delivered_wh(shop: shops.Shop) -> dict[str, int]:
    for charger in shop.backend.drivers.values():
        charger.count_until_now()
    return {name: each.delivered.energy_wh for name, each in shop.backend.drivers.items()}


class Program:
    """A program that is killed now and then, and started again."""

    def __init__(self, town: Town, opens: Callable[[], AbstractAsyncContextManager[Any]]) -> None:
        self._town, self._opens = town, opens
        self._is_killed, self._off_s = asyncio.Event(), 0.0
        self.current: Any = None
        """None while the program is offline."""
        self.task = asyncio.create_task(self._run())

    async def _run(self) -> None:
        while True:
            async with self._opens() as self.current:
                self._is_killed.clear()
                await self._is_killed.wait()
                self.current = None
            await self._town.clock.sleep(self._off_s)

    def kill(self, *, off_s: float) -> None:
        self._off_s = off_s
        self._is_killed.set()

    async def running(self) -> Any:
        """Return the program as soon as it runs."""
        while self.current is None:
            await self._town.clock.sleep(1)
        return self.current


class Scenario:
    """The programs and failures of one seed.

    Two of three car parks have sensors. Half of these have cameras, and half of those are poor.
    """

    def __init__(self, town: Town, seed: int) -> None:
        self.town, self.clock, self.chance = town, town.clock, random.Random(seed)
        structlog.configure(processors=[self._note_log_line])
        self.has_sensors = seed % 3 > 0
        self.outcome = ""
        """Whether it is right or accepted, once the judge has found nothing wrong."""
        self.entry, self.exit = Lane(town.clock), Lane(town.clock)
        QueuedGate.lanes = {"entry": self.entry, "exit": self.exit}
        camera = CameraSettings(driver=QUEUE_CAMERA, options={"has_faults": seed % 2 > 0})
        gate = BarrierSettings(
            driver=QUEUED_GATE,
            opens_on_fault=False,
            options={"sensor": self.has_sensors},
            camera=camera if seed % 3 == 2 else None,
        )
        self._square = shops.car_park(
            bays=4, pricing=SAME_PRICE, ledger=LONG_HOLDS, entry=gate, exit=gate
        )

        self.mill = Program(town, self._open_mill)
        self.square = Program(town, self._open_square)
        self.kiosk = Program(town, lambda: town_kiosk(town, "mill", "square"))
        self.delivered_wh = Counter[str]()
        """What each outlet has given until the site's latest end."""
        self.lost_registers = Counter[str]()
        """How often each outlet's meter has lost its count: it is simulated inside the site."""
        self.failures: list[tuple[str, float, float]] = []
        """What has failed, from when and until when. [s]"""
        self._is_cut = False
        self._waits_since_s: dict[tuple[Program, str], float] = {}
        """By the site that a visitor needs, and what the visitor waits for."""

    @asynccontextmanager
    async def _open_mill(self) -> AsyncIterator[shops.Shop]:
        async with shops.open_shop(self.town, MILL) as shop:
            try:
                yield shop
            finally:
                self.delivered_wh.update(given := _delivered_wh(shop))
                self.lost_registers.update(name for name, wh in given.items() if wh)

    async def energy_wh(self, outlet: str) -> int:
        """Return what the car at an outlet has really got."""
        shop = await self.mill.running()
        return self.delivered_wh[outlet] + _delivered_wh(shop)[outlet]

    def failing_s(self, from_s: float, until_s: float, *, only: str = "") -> float:
        """Return how long things have failed between two times."""
        spans = ((a, b) for victim, a, b in self.failures if only in {"", victim})
        return sum(max(0.0, min(b, until_s) - max(a, from_s)) for a, b in spans)

    @asynccontextmanager
    async def _open_square(self) -> AsyncIterator[shops.Shop]:
        async with shops.open_shop(self.town, self._square, port=50) as shop:
            try:
                async with beside(shop.backend.watch()):
                    yield shop
            finally:
                await shop.backend.close()  # A killed program opens no barrier.

    def note(self, event: str) -> None:
        """Add a line to what pytest shows of a scenario that has failed."""
        print(f"{self.clock.story_s():6.1f} s  {event}")  # noqa: T201

    def _note_log_line(self, _logger: object, _level: str, line: dict[str, object]) -> None:
        self.note("    " + " ".join(map(str, line.values())))
        raise structlog.DropEvent

    @asynccontextmanager
    async def look(self) -> AsyncIterator[Kiosk]:
        """Yield the kiosk a moment later. As on a phone, a request that fails has no effect."""
        await self.clock.sleep(LOOK_S)
        at = await self.kiosk.running()
        try:
            with suppress(TanglewayError):
                yield at.kiosk
        except asyncio.CancelledError:  # The kiosk was killed while it answered.
            if asyncio.current_task().cancelling():
                raise

    async def fail(self) -> None:
        """Break something at random times."""
        town, chance, until_s = self.town, self.chance, self.clock.story_s() + FAULTS_S
        calm_s_max = chance.choice((40, 40, 120))
        while True:
            await self.clock.sleep(chance.uniform(2, calm_s_max))
            if self.clock.story_s() > until_s:
                return
            lasts_s = chance.choice((1, 8, 45, 90))
            victim = chance.choice(("kiosk", "site", "node", "answer", "broker", "network"))
            victim = chance.choice(("mill", "square")) if victim == "site" else victim
            self.note(f"{victim} fails for {lasts_s} s")
            self.failures.append((victim, self.clock.story_s(), self.clock.story_s() + lasts_s))
            match victim:
                case "kiosk" | "mill" | "square":
                    getattr(self, victim).kill(off_s=lasts_s)
                case "node":
                    town.ledger.offline = 10**9
                    await self.clock.sleep(lasts_s)
                    town.ledger.offline = 0
                case "answer":
                    lost = chance.choice(("lost_hold", "dropped_hold", "lost_transfer"))
                    setattr(town.ledger, lost, chance.choice((1, 5)))
                case "broker":
                    for message, options in await self._drop(town.broker, "publish", lasts_s):
                        if options["retained"]:  # Links send these again when they reconnect.
                            town.broker.publish(*message, **options)
                case _:
                    await self._drop(town.network, "carry", lasts_s)

    async def _drop(self, carrier: object, method: str, lasts_s: float) -> list[Any]:
        """Drop all calls of a method for a while, and return their arguments."""
        calls: list[Any] = []
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(carrier, method, lambda *args, **options: calls.append((args, options)))
            patch.setattr(self, "_is_cut", True)
            await self.clock.sleep(lasts_s)
        return calls

    @contextmanager
    def waiting(self, site: Program, what: str) -> Iterator[None]:
        """Count the time of a block as a visitor's wait, see `check_waits`."""
        self._waits_since_s[site, what] = self.clock.story_s()
        yield
        del self._waits_since_s[site, what]

    async def check_waits(self) -> None:
        """Fail if a visitor waits for `NOTICE_S` while nothing fails, or if a program ends."""
        while True:
            await self.clock.sleep(1)
            for program in (self.kiosk, self.mill, self.square):
                assert not program.task.done(), program.task.result()
            now_s = self.clock.story_s()
            fails_all = self._is_cut or self.town.ledger.offline or self.kiosk.current is None
            for (site, what), since_s in self._waits_since_s.items():
                if fails_all or site.current is None:
                    self._waits_since_s[site, what] = now_s
                else:
                    assert now_s - since_s <= NOTICE_S, f"{what}, since {since_s:.0f} s"
