"""A buyer of a town without a policy of its own: the test decides."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any

from tangleway.negotiation import Needs, Service
from tangleway.runtime import AgentSettings, BuyerSession, BuyerSessions, LedgerSettings, Runtime
from tests.support.town.town import LEDGER, Town

ROLES = {Service.CHARGE: "charger", Service.PARK: "car_park", Service.TOLL: "toll"}
"""Who sells what."""

CHARGE = Needs(energy_wh=5_000, power_w_max=22_000)
"""A quarter of an hour at a charger."""

PARK = Needs(time_s=3_600)
"""An hour in a car park."""


@dataclass(frozen=True)
class Shopper:
    """A buyer."""

    runtime: Runtime
    """The agent's connections, journal and clock."""
    desk: BuyerSessions
    """Where its dialogues live."""

    async def offers(self, service: Service, needs: Needs) -> dict[str, BuyerSession]:
        """Call all sellers of a service and return their offers by seller."""
        adverts = await self.runtime.discovery.find(ROLES[service], within_s=5)
        return {
            advert.agent: session
            for advert, session in await self.desk.call(service, needs, adverts)
        }

    async def agree(self, service: Service, needs: Needs) -> BuyerSession:
        """Take the offer of the only seller."""
        (session,) = (await self.offers(service, needs)).values()
        assert await session.accept()
        return session


@asynccontextmanager
async def shopper(
    town: Town, name: str = "anna", *, ledger: LedgerSettings = LEDGER, **more: Any
) -> AsyncIterator[Shopper]:
    """Return a buyer for the length of a block; at its end all its dialogues have ended."""
    base: dict[str, Any] = {"name": name, "network": "town", "key_file": "unused", "ledger": ledger}
    settings = AgentSettings(**(base | more))
    async with town.runtime(settings, "vehicle") as runtime, BuyerSessions.open(runtime) as desk:
        yield Shopper(runtime, desk)
