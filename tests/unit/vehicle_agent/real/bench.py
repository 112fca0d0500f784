"""The whole agent of a real car in virtual time, on a road to the east with scripted sellers."""

import asyncio
import itertools
from types import SimpleNamespace

from ledger_core import TOKEN, UnavailableError
from scenarios.simulation.clock import SimulatedClock
from scenarios.simulation.loop import VirtualLoop
from tangleway.alerts.faults import Faults
from tangleway.negotiation import Phase
from tangleway.runtime import Entry, HeldMoney, MemoryJournal
from tests.support.dialogues.cast import BUYER, NOW_US
from tests.support.town.home_car import CarData
from tests.unit.vehicle_agent.real.scripted_sellers import east, entry_of
from vehicle_agent.budget import SpendingLimits
from vehicle_agent.real import CarBuyer, CarSettings, RealCar

USUAL = {
    "card": "",
    "plate": "M-AN 4711",
    "capacity_wh": 50_000,
    "sellers": tuple(map(entry_of, ("mill", "dock", "bridge", "ring", "square", "hall"))),
}


def spending_limits(**tokens):
    return SpendingLimits(**{name: round(each * TOKEN) for name, each in tokens.items()})


class BenchJournal(MemoryJournal):
    """Has an entry for each sale, as a real session would save it."""

    def __init__(self, sellers):
        super().__init__()
        self._sellers = sellers

    def sales(self):
        return [session for seller in self._sellers.values() for session in seller.sales]

    async def sessions(self):
        return [
            Entry(
                dialogue=session.memory.dialogue.hex(),
                role="buyer",
                service=session.memory.service,
                partner=session.memory.partner.hex(),
                state=session.memory.state,
                ended=session.memory.ended,
                agreed={"place": session.terms.place},
                paid=session.memory.paid,
                snapshot=session.memory.encode(),
                opened_at_us=session.opened_us,
                changed_at_us=session.memory.latest.at_us
                if session.memory.latest
                else session.opened_us,
            )
            for session in self.sales()
        ]

    async def session(self, dialogue):
        return next((each for each in await self.sessions() if each.dialogue == dialogue), None)


class CarBench:
    """One car. Time passes only in `wait`, `stand`, `drive` and `do`."""

    def __init__(self):
        self.loop, self.numbers = VirtualLoop(), itertools.count(1)
        self.clock = SimulatedClock(self.loop, began_us=NOW_US, began_simulated_s=0, speed=1)
        self.sellers, self.adverts, self.lines, self.log = {}, {}, [], []
        self.balance, self.has_ledger = 100 * TOKEN, True
        self.held = HeldMoney()
        self._settings, self._running = USUAL, None
        self.runtime = SimpleNamespace(
            boot=0,
            folder=None,
            restored=None,
            currency=None,
            faults=Faults(),
            key_pair=BUYER,
            clock=self.clock,
            journal=BenchJournal(self.sellers),
            log=SimpleNamespace(info=self._log, warning=self._log),
            questions=SimpleNamespace(account=self._account, successions=_nothing),
            wallet=SimpleNamespace(public_key=BUYER.public_key, balance=self._balance),
            discovery=SimpleNamespace(
                adverts=self.adverts, last_heard=self.adverts.values, find=_nothing
            ),
        )

    def __repr__(self):
        return f"<a car that has told {self.lines}>"

    @property
    def now_s(self):
        return self.loop.time()

    @property
    def trouble(self):
        return self.agent.lines.trouble and self.agent.lines.trouble.kind

    def told(self, words):
        """Return how many of the owner's lines have some words."""
        return sum(words in line for line in self.lines)

    def has_reported(self, *parts, after=0):
        """Return whether the owner has got one line with each part, `after` the first few."""
        lines = self.lines[after:]
        return len(lines) == len(parts) and all(map(str.__contains__, lines, parts))

    def start(self, *, after_s=0, wish=None, **settings):
        """Start the agent, or restart it with its journal and its earlier settings."""
        self.stop()
        self.wait(after_s)
        self.runtime.boot += 1
        self._settings, self.signals = self._settings | settings, CarData(self.clock)
        buyer = CarBuyer(self.runtime, SimpleNamespace(ask=self._ask, resume=self._resume))
        buyer.reaches_ledger, buyer._release_old_holds = self._reaches_ledger, _nothing
        buyer.held = self._held
        parts = {"report": self.lines.append, "charge_request": wish, "signals": self.signals}
        self.agent = RealCar(CarSettings(**self._settings), buyer, **parts)
        self._stopping = asyncio.Event()
        self._running = self.beside(self._run())

    def stop(self):
        if self._running:
            running, self._running = self._running, None
            self._stopping.set()
            self.do(running)

    def close(self):
        try:
            self.stop()
        finally:
            self.loop.end()
        sessions = [session for seller in self.sellers.values() for session in seller.requests]
        assert all(each.memory.phase is not Phase.OFFERED for each in sessions), "it blocks a place"

    def do(self, work):
        return self.loop.run_until_complete(asyncio.wait_for(work, 3_600))

    def beside(self, work):
        task = self.loop.create_task(work)
        self.wait(0)
        return task

    def wait(self, seconds):
        """Let time pass, and the agent do all that is due by then."""
        self.loop.advance(seconds)
        while self.loop._ready:
            self.loop.stop()
            self.loop.run_forever()

    def say(self, **values):
        self.signals.say(**values)

    def report(self, at_m, *, speed_kmh=0, heading=90):
        self.signals.report_motion(east(at_m), speed_kmh=speed_kmh, heading=heading)

    def stand(self, at_m, seconds=5, *, heading=90):
        for _ in range(seconds // 5):
            self.report(at_m, heading=heading)
            self.wait(5)

    def drive(self, *places_m, every_s=10):
        for at_m in places_m:
            self.report(at_m, speed_kmh=50)
            self.wait(every_s)

    def park(self, **settings):
        """Start the agent of a car that stands without a cable."""
        self.start(**settings)
        self.report(0)
        self.say(plugged=0, charging=0)
        self.wait(1)

    def plug(self, site, outlet, *, ago_s=0):
        site.plug(outlet, ago_s=ago_s)
        site.own = outlet
        self.say(plugged=1)

    def unplug(self, site):
        site.unplug(site.own)
        self.say(plugged=0)
        self.wait(5)

    async def _run(self):
        async with self.agent.running():
            await self._stopping.wait()

    def _ask(self, service, needs, advert, **options):
        return self.sellers[advert.agent].ask(service, needs, **options)

    async def _resume(self, _):
        return [each for each in self.runtime.journal.sales() if not each.memory.ended]

    async def _reaches_ledger(self):
        return self.has_ledger

    async def _held(self):
        return self.held

    async def _account(self, _):
        return SimpleNamespace(balance=await self._balance(), next_sequence=0)

    async def _balance(self):
        if not self.has_ledger:
            raise UnavailableError("the node is offline")
        return self.balance

    def _log(self, event, **fields):
        self.log.append((event, fields))


async def _nothing(*_, **__):
    return ()
