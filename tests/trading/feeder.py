"""A feeder in a town, and sites that book from it."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from tangleway.extra_settings.grid import CapacityPricing
from tangleway.extras.grid import FeederAgent, FeederSettings, FeederSite
from tangleway.extras.grid.agent import FEEDER_ROLE
from tangleway.negotiation import Booking, Needs, Service
from tangleway.runtime import BuyerSession, ClockSettings
from tests.support.patience import beside
from tests.support.town.shopper import Shopper
from tests.support.town.town import LEDGER, Town, key_of

SPEED = 60
"""Simulated seconds in a second."""

PRICE = 1_000
"""A kW for an hour. [base units]"""


def feeder(**changes) -> FeederSettings:
    """Return a feeder of 100 kW with two sites, of which each may always draw 10 kW."""
    sites = {
        name: FeederSite(key=key_of(name).public_key.hex(), minimum_w=10_000)
        for name in ("north", "south")
    }
    values = {
        "name": "street",
        "network": "town",
        "key_file": "unused",
        "ledger": LEDGER,
        "clock": ClockSettings(speed=SPEED),
        "limit_w": 100_000,
        "others_w": (30_000,),
        "late_percent": 0,
        "sites": sites,
        "pricing": CapacityPricing(price=PRICE),
    }
    return FeederSettings(**(values | changes))


@asynccontextmanager
async def open_feeder(town: Town, settings: FeederSettings) -> AsyncIterator[FeederAgent]:
    """Run a feeder for the length of a block."""
    async with town.runtime(settings, FEEDER_ROLE) as runtime:
        agent = FeederAgent(settings, runtime)
        async with beside(agent.run()):
            yield agent


async def book(
    buyer: Shopper, agent: FeederAgent, *powers_w: int, interruptible: bool = False
) -> BuyerSession | str:
    """Book from the quarter hour that runs; return the session, or why there is none."""
    adverts = await buyer.runtime.discovery.find(FEEDER_ROLE, within_s=10)
    first = agent.trade.quarters.now()
    wanted = Booking(first_quarter=first, powers_w=powers_w, interruptible=interruptible)
    offers = await buyer.desk.call(Service.CAPACITY, Needs(capacity=wanted), adverts)
    if not offers:
        return buyer.desk.refusals["street"]
    ((_, session),) = offers
    assert await session.accept()
    assert await session.begin(max(powers_w))
    return session
