"""Sales that anna has paid, and their seller after a restart, ready to refund them."""

import dataclasses
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from charger_agent.policy import Pricing
from parking_agent import TollPricing
from tangleway.negotiation import Needs, Service
from tangleway.runtime import Entry, Refunds
from tests.support.town.shopper import CHARGE, shopper
from tests.support.town.shops import ROLES, TOLL, Settings, charger, gate, open_shop, tariff
from tests.support.town.town import Town

MILL = charger(pricing=Pricing(tariff=tariff(flat=1_000, energy=1_000), load_percent=0))
"""Each Wh of the first kWh earns 2: its price, and a thousandth of the start fee."""


async def paid_tolls(town: Town, count: int = 1, *, price: int = TOLL) -> list[Entry]:
    """Let anna pass the gate several times, and return the gate's sessions."""
    settings = gate(pricing=TollPricing(classes={"car": price}))
    async with town.playing(step_s=0.25), open_shop(town, settings) as shop, shopper(town) as anna:
        for _ in range(count):
            session = await anna.agree(Service.TOLL, Needs())
            await session.pay()
            await session.result()
            await town.until_idle(shop.desk)
    return await town.entries("gate")


async def short_charge(town: Town) -> tuple[Entry, int]:
    """Charge less than a kWh, so that `MILL` returns an advance; return its session and the Wh."""
    async with town.playing(step_s=0.25), open_shop(town, MILL) as shop, shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert await session.begin(22_000)
        await town.clock.sleep_story(60)
        await session.stop("enough")
        await session.result()
        await town.until_idle(shop.desk)
        await town.clock.sleep(2)
    (entry,) = await town.entries("mill")
    return entry, session.memory.bill.usage.energy_wh


@asynccontextmanager
async def refunds_of(town: Town, seller: Settings, **changes: object) -> AsyncIterator[Refunds]:
    """Let time pass, and yield the refunds of a seller whose runtime has some changes."""
    async with town.playing(1_000, step_s=1), town.runtime(seller, ROLES[type(seller)]) as runtime:
        refunds = Refunds(dataclasses.replace(runtime, **changes))
        try:
            yield refunds
        finally:
            await refunds.close()
