"""Visitors who charge or park with prepaid cards, and the kiosk that buys for them.

They call the kiosk as its pages do. Like a browser, they repeat a request that has failed.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from functools import partial
from types import SimpleNamespace
from typing import Any

from ledger_core import TanglewayError
from scenarios.simulation.errors import PowerLostError
from tangleway.buying import CardBuyer
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.sales.saved_sales import SaleStage
from tangleway.negotiation import DialogueState
from tangleway.runtime import BuyerSessions, Runtime, end_tasks
from tests.harm_search.extras import Extras
from tests.harm_search.limits import KWH_PRICE, OVERSTAY_PRICE
from tests.harm_search.outcome import Harm, Outcome, Victim
from tests.harm_search.scenes import FAULTS_H
from tests.harm_search.street import Visit

CARD_FUNDS = 20 * KWH_PRICE
"""What a card holds, and the kiosk's highest price. [base units]"""

BATTERY_WH = 3_000
"""The energy with which a visitor's car is full. [Wh]"""

RELOAD_S = 20.0
"""How often visitors look at their page, or repeat a request. [s]"""

PATIENCE_S = 2_400.0
"""How long a visitor waits for anything, twice the longest fault. [s]"""

PURCHASES_MAX = 3
"""How often a visitor buys for one need."""

ARRIVALS_S = {"mallory": 30.0, "vera": 600.0, "wim": 1_100.0}
"""When each visitor comes; at a site, all use the same outlet one after the other. [s]"""


class Visitors(Extras):
    """A kiosk and its visitors. Subclasses say what a visitor does."""

    replaces = frozenset({"kiosk"})
    handles_cables = True
    seller = ""
    funds = CARD_FUNDS

    def install(self, _stack: ExitStack) -> None:
        """Run a kiosk in place of a car."""
        self._process = self.world.process("kiosk")
        self._process.agent_type = lambda _, runtime: SimpleNamespace(
            run=partial(self._run_kiosk, runtime)
        )
        self._cards = PrepaidCards(self._process.journal, secret=bytes(32))
        self._kiosk: Kiosk | None = None
        self._requests: set[asyncio.Task[Any]] = set()
        self._have_gone = asyncio.Event()
        self._issued: dict[str, tuple[str, int]] = {}
        """The card of each visitor, and its funds. [base units]"""
        self._is_served: dict[str, bool] = {}

    async def _run_kiosk(self, runtime: Runtime) -> None:
        self._cards = PrepaidCards(runtime.journal, secret=bytes(32))
        async with (
            BuyerSessions.open(runtime) as sessions,
            Kiosk.open(
                CardBuyer(runtime, sessions), self._cards, sellers=(self.seller,), up_to=self.funds
            ) as self._kiosk,
        ):
            try:
                await self._have_gone.wait()
            finally:
                self._kiosk = None
                await end_tasks(*self._requests)

    async def act(self) -> None:
        """Let all visitors come and go."""
        for name in ARRIVALS_S:
            others = {"that is almost empty": KWH_PRICE // 10}
            funds = self.plan.pick(f"{name} visitor.has a card", self.funds, others)
            code = await self.request(lambda _, funds=funds: self._cards.issue(funds))
            self._issued[name] = await self._cards.find(code), funds

        for name, arrival_s in ARRIVALS_S.items():
            await self.clock.sleep(arrival_s - self.world.loop.time())
            self._is_served[name] = await self.visit(name)
        await self.clock.sleep(PATIENCE_S / 10)
        await self.request(lambda _: asyncio.sleep(0))
        self._have_gone.set()

    async def visit(self, name: str) -> bool:
        """Let a visitor come and go, and return whether the visit had its purpose."""
        raise AssertionError("each kind of visitor has its own")

    def worth(self, _name: str) -> float:
        """Return what a visitor has got, if it differs between plays. [base units]"""
        return 0

    async def request(self, call: Callable[[Kiosk], Awaitable[Any]]) -> Any:
        """Repeat a request until the kiosk has answered it; return None if it never does."""
        for _ in range(round(PATIENCE_S / RELOAD_S)):
            if self._kiosk is not None:
                task = asyncio.ensure_future(call(self._kiosk))
                self._requests.add(task)
                await asyncio.wait({task})
                self._requests.remove(task)
                with contextlib.suppress(TanglewayError, PowerLostError, asyncio.CancelledError):
                    return task.result()
            await self.clock.sleep(RELOAD_S)
        return None

    async def buy(self, name: str, number: str, quote: Callable[[Kiosk], Awaitable[Any]]) -> None:
        """Ask for a price, and agree to it."""

        async def send_form(kiosk: Kiosk) -> None:
            if await kiosk.sale(number) is None and (shown := await quote(kiosk)) is not None:
                times = self.plan.pick(f"{name} visitor.sends the form", 1, {"twice": 2})
                card, _ = self._issued[name]
                await asyncio.gather(*(kiosk.begin(number, card, shown) for _ in range(times)))

        await self.request(send_form)

    async def follow(self, number: str, react: Callable[[Any], None]) -> Any:
        """Look at a running sale until it has ended, and return it; None if there is none."""

        async def look(kiosk: Kiosk) -> Any:
            if (live := kiosk.live(number)) is not None:
                react(live)
            return await kiosk.sale(number)

        for _ in range(round(PATIENCE_S / RELOAD_S)):
            sale = await self.request(look)
            if sale is None or sale.stage is SaleStage.ENDED:
                break
            await self.clock.sleep(RELOAD_S)
        return sale

    async def measure(self, outcome: Outcome) -> None:
        """Record what cards have paid, and whether this covers what the kiosk has paid."""
        entries = await self._process.journal.sessions()
        unpaid = sum(
            entry.paid - DialogueState.decode(entry.snapshot).credited for entry in entries
        )
        for name, (card, funds) in self._issued.items():
            paid = funds - await self._cards.balance(card)
            unpaid -= paid
            if name != "mallory":
                outcome.amounts[Victim(Harm.OVERPAID, name)] = round(paid - self.worth(name))
                outcome.amounts[Victim(Harm.UNFINISHED, name)] = not self._is_served[name]
        outcome.amounts[Victim(Harm.UNPAID, "kiosk")] = unpaid


class ChargingVisitors(Visitors):
    """Visitors who charge until the battery is full, and buy again if a charge ends early."""

    seller = "mill"

    async def visit(self, name: str) -> bool:
        """Plug in, buy, and leave with a full battery."""
        pick, outlet = self.plan.pick, self.street.outlets[self.seller, "0"]
        late_s = pick(f"{name} driver.plugs in after", 0, {"70 s": 70})
        takes_wh = pick(f"{name} battery.is full after", BATTERY_WH, {"270 Wh": 270})
        wanted_wh = pick(f"{name} driver.unplugs early", takes_wh, {"yes": 1})

        def has_enough() -> bool:
            return outlet.sold_wh[name.encode()] >= wanted_wh

        def react(live: Any) -> None:
            if has_enough():
                live.stop() if wanted_wh == takes_wh else outlet.unplug_now()

        outlet.plug_in(name, name.encode(), Visit(plugs_in_after_s=late_s, takes_wh=takes_wh))
        for attempt in range(PURCHASES_MAX):
            await self.clock.sleep(RELOAD_S)
            if not has_enough():
                number = f"{name}-{attempt}"
                await self.buy(name, number, lambda kiosk: kiosk.quote(self.seller, "0"))
                await self.follow(number, react)

        outlet.unplug_now()
        await self.clock.sleep(RELOAD_S)
        return has_enough()

    def worth(self, name: str) -> float:
        """Return the price of the energy that a visitor's own car has got. [base units]"""
        return KWH_PRICE * self.street.outlets[self.seller, "0"].sold_wh[name.encode()] / 1_000


class ParkingVisitors(Visitors):
    """Visitors who park for an hour."""

    seller = "square"
    funds = CARD_FUNDS + FAULTS_H * OVERSTAY_PRICE

    async def visit(self, name: str) -> bool:
        """Buy the entry, stay, and buy the exit if the first purchase has not paid for it."""
        stay_s = self.plan.pick(f"{name} visitor.stays", 3_600, {"5 h": 18_000})
        leaves_s = self.world.loop.time() + stay_s / self.world.scenario.speed
        exits_before = len(self.street.openings[self.seller, "exit"])

        def react(live: Any) -> None:
            has_entered = live.progress and live.progress.has_begun
            if has_entered and self.world.loop.time() >= leaves_s:
                live.stop()

        def has_left() -> bool:
            return len(self.street.openings[self.seller, "exit"]) > exits_before

        sale = None
        for attempt in range(PURCHASES_MAX):
            if sale is not None and sale.stay:
                await self.clock.sleep(leaves_s - self.world.loop.time())
                quote = partial(Kiosk.way_out, sale=sale)
            else:
                quote = partial(Kiosk.quote, seller=self.seller, place="", time_s=3_600)

            await self.buy(name, f"{name}-{attempt}", quote)
            sale = await self.follow(f"{name}-{attempt}", react) or sale
            if has_left():
                return True
            await self.clock.sleep(RELOAD_S)
        return has_left()
