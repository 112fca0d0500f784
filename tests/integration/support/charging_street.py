"""A street with one site and one car, both whole agents, at a real node and broker.

Only the device of the site is missing: the test brings it.
"""

import asyncio
import time
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any, Protocol

import msgspec

from charger_agent import ChargerSettings, OutletSettings
from charger_agent.agent import ChargerAgent
from charger_agent.policy import Pricing
from ledger_core import TOKEN, KeyPair
from tangleway.negotiation import (
    DialogueState,
    Element,
    ElementKind,
    Needs,
    Service,
    Tariff,
    unearned,
)
from tangleway.node import LedgerClient
from tangleway.runtime import (
    AgentSettings,
    BrokerSettings,
    BuyerSession,
    BuyerSessions,
    LedgerSettings,
    Runtime,
    SystemClock,
    open_runtime,
)
from tangleway.runtime.journal.journal import Entry
from tangleway.runtime.links import ZmqTransport
from tangleway.runtime.settings import ClockSettings
from tangleway.settings import write_key
from tangleway.wallet.funding import Grant, fund
from tests.support.patience import until
from tests.support.processes.servers import NETWORK, PATIENCE_S, LiveNode
from tests.support.town.cars import FLAT, ROADS
from vehicle_agent import Itinerary, VehicleSettings
from vehicle_agent.simulated.agent import VehicleAgent
from vehicle_agent.simulated.needs import Charge

SPEED = 30.0
"""Simulated seconds in a real second, where the machine keeps up: 11 kW give 92 Wh in each."""

SLOWEST = 3.0
"""The same on the busiest machine: a session then takes a minute, well within a test's patience."""

SOME_WORK = range(300_000)
"""What is computed to see how busy the machine is."""

KEEPS_UP_S = 0.06
"""How long that takes at most where scenarios run at full speed; a machine at rest needs 0.02.
[s]"""

SLICE_WH = 120
"""What is delivered before it is vouched for. [Wh]"""

ENERGY_PRICE = 400_000
"""What a kilowatt-hour costs. [base units]"""

ENERGY_TARIFF = Tariff(elements=(Element(kind=ElementKind.ENERGY, price=ENERGY_PRICE),))

FUNDS = 100 * TOKEN
"""What a car begins with. [base units]"""

LOOK_S = 0.02
"""How often a test looks into the books. [s]"""

CARS = 250
"""Accounts that a bank prepares: some for each test of a process. A test beyond them would find an
empty card."""


def simulation_speed() -> float:
    """Return how many simulated seconds a real second has, here and now.

    In a scenario at full speed a message that is half a second late is 15 s late, and 50 Wh have
    flowed meanwhile. On a slow or busy machine the scenario runs slower, so that it stays the same
    scenario: all its members must be given this one speed.
    """
    begin_s = time.perf_counter()
    sum(number * number for number in SOME_WORK)
    fitting = SPEED * KEEPS_UP_S / (time.perf_counter() - begin_s)
    return min(SPEED, max(SLOWEST, fitting))


@dataclass
class Bank:
    """A node, and cars that have money at it."""

    node: LiveNode
    numbers: "count[int]"

    @classmethod
    async def open(cls, node: LiveNode, *, others: Sequence[Grant] = ()) -> "Bank":
        """Give cars, sites and other keys their first money: only a fresh ledger allows it."""
        grants = [Grant(_car_key(number).public_key, FUNDS) for number in range(CARS)]
        grants += [Grant(_site_key(number).public_key, TOKEN) for number in range(CARS)]
        grants += others
        client = LedgerClient(node.endpoint, node_key=node.node_key, timeout_s=PATIENCE_S)
        async with client:
            await fund(client, node.treasury, grants, now_us=SystemClock().now_us())
        return cls(node, count())


@dataclass
class Street:
    """A site that serves, and a car that may come to it."""

    site: Runtime
    car: Runtime
    settings: VehicleSettings

    def start_driving(self) -> asyncio.Task[None]:
        """Let the car live its itinerary: it is done when its dialogue has ended."""

        async def drive() -> None:
            async with asyncio.timeout(PATIENCE_S):
                await VehicleAgent(self.settings, self.car).run()

        return asyncio.create_task(drive())

    async def metered_wh(self) -> int:
        """Return what the site has metered in all its sessions. [Wh]"""
        return sum(each.quantity for each in await self.site.journal.sessions() if each.agreed)

    async def delivered(self, energy_wh: int) -> None:
        """Wait until the site has metered so much. [Wh]"""
        async with asyncio.timeout(PATIENCE_S):
            while True:
                found = [each for each in await self.site.journal.sessions() if each.agreed]
                if found and found[0].quantity >= energy_wh:
                    return
                await SystemClock().sleep(LOOK_S)

    async def buy_for(self, amount: int, needs: Needs) -> None:
        """Buy for no more than an amount: the seller stops when it is spent. [base units]"""
        capped = msgspec.structs.replace(ENERGY_TARIFF, maximum=amount)
        async with asyncio.timeout(PATIENCE_S), BuyerSessions.open(self.car) as desk:
            sessions: Sequence[tuple[object, BuyerSession]] = ()
            while not sessions:
                adverts = await self.car.discovery.find("charger", within_s=PATIENCE_S)
                sessions = await desk.call(Service.CHARGE, needs, adverts)
            ((_, session),) = sessions
            assert await session.counter(capped)
            assert await session.accept()
            assert await session.begin(needs.power_w_max)
            await session.result()

    async def sold(self) -> list[Entry]:
        """Return the dialogues of the site's books that were agreed on, once all have ended."""
        async with asyncio.timeout(PATIENCE_S):
            while True:
                found = [each for each in await self.site.journal.sessions() if each.agreed]
                if found and all(each.ended for each in found):
                    return found
                await SystemClock().sleep(LOOK_S)

    async def check_books(self) -> list[Entry]:
        """Check that both books and the ledger agree, and return the site's."""
        sold = await self.sold()
        bought = {each.dialogue: each.paid for each in await self.car.journal.sessions()}
        assert {each.dialogue: bought[each.dialogue] for each in sold} == {
            each.dialogue: each.paid for each in sold
        }

        # If less than the first slice has flowed, the rest comes back a moment after the end.
        refunds = sum(unearned(DialogueState.decode(each.snapshot)) for each in sold)
        price = sum(each.paid for each in sold) - refunds

        async def is_price_paid() -> bool:
            car = await self.car.ledger.account(self.car.key_pair.public_key)
            site = await self.site.ledger.account(self.site.key_pair.public_key)
            return FUNDS - car.balance == site.balance - TOKEN == price

        await until(is_price_paid, f"the payment of exactly {price} base units")
        return sold


class Sells(Protocol):
    """The agent of a site."""

    async def run(self) -> None: ...


@dataclass(frozen=True)
class Site:
    """What kind of site stands in a street."""

    role: str
    """What it is called in topics."""
    agent: Callable[[Any, Runtime], Sells]
    """Makes its agent from its settings and ports."""
    settings: Callable[..., AgentSettings]
    """Makes its settings from what all agents have."""


@asynccontextmanager
async def charging_street(
    bank: Bank,
    broker: str,
    folder: Path,
    *,
    outlet: OutletSettings,
    energy_wh: int = 600,
    speed: float,
    **changes: Any,
) -> AsyncIterator[Street]:
    """Run a site with one outlet, and make a car ready, for the length of a block."""
    site = Site(
        "charger",
        ChargerAgent,
        partial(
            ChargerSettings,
            position_m=(0.0, 0.0),
            outlets=(outlet,),
            site_power_w=outlet.power_w_max,
            pricing=Pricing(tariff=ENERGY_TARIFF),
            **{"slice_wh": SLICE_WH} | changes,
        ),
    )
    wants = (Charge(energy_wh=energy_wh, budget=20 * TOKEN),)
    opening = street_with(bank, broker, folder, site=site, itinerary=wants, speed=speed)
    async with opening as street:
        yield street


@asynccontextmanager
async def street_with(
    bank: Bank,
    broker: str,
    folder: Path,
    *,
    site: Site,
    itinerary: Itinerary,
    name: str = "site",
    place: str = "home",
    speed: float = SPEED,
) -> AsyncIterator[Street]:
    """Run a site, and make a car ready, for the length of a block.

    Args:
        bank: Where both have money.
        broker: Address of the broker.
        folder: Where they keep their files.
        site: What stands there.
        itinerary: What the car wants.
        name: What the site is called.
        place: Where the car is.
        speed: Simulated seconds in a real second; where energy flows, what `simulation_speed` says.
    """
    number = next(bank.numbers)
    base: dict[str, Any] = {
        "network": NETWORK,
        "ledger": LedgerSettings(
            outage_s=0,
            endpoint=bank.node.endpoint,
            node_key=bank.node.node_key.hex(),
            timeout_s=PATIENCE_S,
        ),
        "broker": BrokerSettings(url=broker),
        "clock": ClockSettings(speed=speed),
    }
    settings = site.settings(**base, **_files(folder, name, _site_key(number)))
    car = VehicleSettings(
        **base,
        **_files(folder, "car", _car_key(number)),
        place=place,
        battery=FLAT,
        charge_percent=50,
        road=ROADS,
        itinerary=itinerary,
    )
    async with AsyncExitStack() as stack:
        transport = await stack.enter_async_context(ZmqTransport())

        async def enter(settings: AgentSettings, role: str) -> Runtime:
            opening = open_runtime(settings, role=role, transport=transport)
            return await stack.enter_async_context(opening)

        at_site = await enter(settings, site.role)
        serving = asyncio.create_task(site.agent(settings, at_site).run())
        stack.push_async_callback(_end, serving)
        yield Street(at_site, await enter(car, "vehicle"), car)


async def _end(serving: asyncio.Task[None]) -> None:
    """Stop a site; what went wrong in it is told."""
    serving.cancel()
    await asyncio.wait({serving})
    if not serving.cancelled():
        serving.result()


def _files(folder: Path, name: str, key: KeyPair) -> dict[str, Any]:
    key_file = folder / f"{name}.key"
    write_key(key_file, key)
    return {
        "name": name,
        "key_file": str(key_file),
        "journal": str(folder / f"{name}.db"),
        "receipts": str(folder / f"{name}-receipts"),
    }


def _car_key(number: int) -> KeyPair:
    return KeyPair.from_seed(bytes([1, number] * 16))


def _site_key(number: int) -> KeyPair:
    return KeyPair.from_seed(bytes([2, number] * 16))
