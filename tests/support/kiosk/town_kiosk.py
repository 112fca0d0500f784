"""A kiosk in a town in memory, whose visitors hold prepaid cards."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from ledger_core import TOKENS, Currency
from parking_agent import ParkingPricing
from tangleway.buying import CardBuyer
from tangleway.kiosk import KioskSettings
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.rfid.linked_ids import LinkedIds
from tangleway.kiosk.sales.running import LiveSale
from tangleway.kiosk.web.pages import Pages
from tangleway.kiosk.web.server import serve_pages
from tangleway.pricing.settings import PriceGroup
from tangleway.wallet import encode_address
from tests.support.processes.servers import free_port
from tests.support.town.shopper import shopper
from tests.support.town.shops import HOUR_PRICE, tariff
from tests.support.town.town import GRANT, STEP_S, Town, key_of

PRICES = tariff(time=HOUR_PRICE, parking_time=2 * HOUR_PRICE)
SAME_PRICE = ParkingPricing(tariff=PRICES, occupancy_percent=0)
"""It does not rise with each car."""

MEMBERS = {
    "groups": (PriceGroup(name="club", discount_percent=20),),
    "kiosks": (encode_address(key_of("kiosk").public_key, network="town"),),
}


@dataclass(frozen=True)
class TownKiosk:
    """A kiosk and its cards."""

    town: Town
    kiosk: Kiosk
    cards: PrepaidCards

    async def card(self) -> str:
        """Return a new card."""
        card = await self.cards.find(await self.cards.issue(GRANT))
        assert card is not None
        return card

    async def park(self, card: str, *, seller: str = "square") -> LiveSale:
        """Let a visitor park, and wait until the entry has opened."""
        shown = await self.kiosk.quote(seller, "", time_s=3_600)
        live = await self.kiosk.begin(f"sale of {card} at {seller}", card, shown)
        assert live is not None
        while live.progress is None or not live.progress.has_begun:
            assert not live.is_over.is_set(), live.sale.reason
            await self.town.clock.sleep(STEP_S)
        return live

    @asynccontextmanager
    async def phones(
        self, folder: Path, *, ids: LinkedIds | None = None, **changes: Any
    ) -> AsyncIterator[KioskSettings]:
        """Serve the pages for the length of a block, and yield the settings with their address."""
        host = f"127.0.0.1:{free_port()}"
        sellers = self.kiosk._offers.sellers
        settings = KioskSettings(
            card="", sellers=sellers, address=f"http://{host}", listen=host, **changes
        )
        journal, secret = self.cards._journal, b"s" * 32
        ids = ids or LinkedIds(journal, clock=self.town.clock, secret=secret)
        pages = Pages(
            self.kiosk, self.cards, ids, settings=settings, secret=secret, receipts=folder
        )
        async with serve_pages(pages, host):
            yield settings


class KilledError(Exception):
    """The kiosk's process was killed."""


@asynccontextmanager
async def town_kiosk(
    town: Town, *sellers: str, currency: Currency = TOKENS, up_to: int = GRANT
) -> AsyncIterator[TownKiosk]:
    """Run a kiosk for the length of a block, then kill it; the next one continues its journal."""
    if not town.balance("kiosk"):
        await town.grant("kiosk")
    with suppress(KilledError):
        async with shopper(town, "kiosk") as at:
            buyer = CardBuyer(replace(at.runtime, currency=currency), at.desk)
            cards = PrepaidCards(at.runtime.journal, secret=b"s" * 32)
            async with Kiosk.open(buyer, cards, sellers=sellers, up_to=up_to) as kiosk:
                yield TownKiosk(town, kiosk, cards)
            raise KilledError
