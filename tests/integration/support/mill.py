"""A site called mill with a station of two outlets: the npm package `ocpp-rpc`."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from charger_agent import ChargerSettings, OutletSettings
from charger_agent.agent import ChargerAgent
from charger_agent.policy import Pricing
from ledger_core import Policy, log_key
from tangleway.buying import CardBuyer, PrepaidCard
from tangleway.node import write_policy
from tangleway.runtime import ClockSettings, SystemClock
from tests.integration.support.charging_street import (
    ENERGY_TARIFF,
    LOOK_S,
    SLICE_WH,
    Bank,
    Site,
    Street,
    _car_key,
    street_with,
)
from tests.support.processes.foreign_station import ForeignStation, foreign_station
from tests.support.processes.servers import NETWORK, PATIENCE_S, free_port, mosquitto

CAR_W = 11_000
"""What each car draws. [W]"""


@dataclass
class Mill:
    """A site with two outlets, and people who come with their cards."""

    bank: Bank
    broker: str
    folder: Path
    street: Street
    station: ForeignStation
    speed: float
    agent: ChargerAgent

    @property
    def name(self) -> str:
        """The site with its key: nobody has to listen for namesakes."""
        return f"mill@{self.street.site.key_pair.public_key.hex()[:16]}"

    def card(self) -> PrepaidCard:
        """Return a new card that holds money."""
        return card_of(self.bank, self.broker, self.folder)

    def buyer(self, card: PrepaidCard) -> AbstractAsyncContextManager[CardBuyer]:
        """Return who buys with a card; the same folder each time."""
        folder = self.folder / card.key_pair.public_key.hex()[:8]
        return CardBuyer.open(card, folder=folder, clock=ClockSettings(speed=self.speed))

    def charged_wh(self, outlet: int) -> int:
        """Return what has flowed in all ended transactions of an outlet. [Wh]"""
        ends = sum(each["registerWh"] for each in self.station.all("ended", outlet=outlet))
        return int(ends - sum(e["registerWh"] for e in self.station.all("began", outlet=outlet)))

    async def plug(self, outlet: int, **car: object) -> None:
        """Plug a car in, and wait until the site has seen it."""
        self.station.tell("plug", outlet=outlet, watts=CAR_W, **car)
        await self._until_seen(outlet, has_cable=True)

    async def unplug(self, outlet: int) -> None:
        """Pull a cable, and wait until the site has seen it."""
        self.station.tell("unplug", outlet=outlet)
        await self._until_seen(outlet, has_cable=False)

    async def _until_seen(self, outlet: int, *, has_cable: bool) -> None:
        places = self.agent.trade._places
        async with asyncio.timeout(PATIENCE_S):
            while places.has_car(str(outlet)) is not has_cable:
                await SystemClock().sleep(LOOK_S)


def card_of(bank: Bank, broker: str, folder: Path) -> PrepaidCard:
    """Return a new card that holds money."""
    policy = folder / "card-policy.toml"
    write_policy(policy, Policy(log_key(NETWORK, bank.node.node_key)))
    return PrepaidCard(
        network=NETWORK,
        node=bank.node.endpoint,
        node_key=bank.node.node_key.hex(),
        broker=broker,
        policy=policy.read_text("utf-8"),
        key=_car_key(next(bank.numbers)).seed.hex(),
    )


@asynccontextmanager
async def open_mill(
    bank: Bank, tmp_path: Path, program: Path, *, speed: float, protocol: str = "ocpp1.6"
) -> AsyncIterator[Mill]:
    """Run a site and its station for the length of a block; with OCPP 2.0.1 it has one outlet."""
    is_old = protocol == "ocpp1.6"
    numbers = (1, 2) if is_old else (1,)
    agents: list[ChargerAgent] = []
    listen = f"ws://127.0.0.1:{free_port()}/ocpp"

    def agent(settings: ChargerSettings, runtime: object) -> ChargerAgent:
        agents.append(ChargerAgent(settings, runtime))  # type: ignore[arg-type]
        return agents[0]

    outlets = tuple(
        OutletSettings(
            name=str(number),
            power_w_max=CAR_W,
            driver="ocpp16" if is_old else "ocpp201",
            options={
                "station": "CP1",
                "connector": number,
                "listen": listen,
                "sample_s": 60,
                "kiosk": str(tmp_path / "kiosk/kiosk.sock"),
            },
        )
        for number in numbers
    )
    settings = partial(
        ChargerSettings,
        position_m=(0.0, 0.0),
        outlets=outlets,
        site_power_w=2 * CAR_W,
        pricing=Pricing(tariff=ENERGY_TARIFF, load_percent=0),
        slice_wh=SLICE_WH,
    )
    site = Site("charger", agent, settings)
    async with AsyncExitStack() as stack:
        broker = await stack.enter_async_context(mosquitto(program, tmp_path, free_port()))
        street = await stack.enter_async_context(
            street_with(bank, broker, tmp_path, site=site, itinerary=(), name="mill", speed=speed)
        )
        station = await stack.enter_async_context(
            foreign_station(listen, protocol=protocol, speed=speed, outlets=len(numbers))
        )
        await station.until("connected")
        found = Mill(bank, broker, tmp_path, street, station, speed, agents[0])
        async with asyncio.timeout(PATIENCE_S):
            while any(each.fault for each in found.agent.trade.site.outlets.values()):
                await SystemClock().sleep(LOOK_S)
        yield found
