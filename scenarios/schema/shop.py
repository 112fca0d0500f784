"""A scenario's seller of an item: `python -m scenarios.schema.shop --config shop.toml`."""

import datetime as dt
import sys
from typing import Annotated, Self

import msgspec

from tangleway.negotiation import PLACE_LENGTH_MAX, SERVICES, Service
from tangleway.pricing.own_seller import load_seller
from tangleway.pricing.own_shop import OwnShop
from tangleway.runtime import AgentKind, AgentSettings, Runtime
from tangleway.runtime.sessions.seller.shop import ItemSale, Shop
from tangleway.settings import MONEY
from vehicle_agent import Position


class ShopSettings(AgentSettings, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A shop, which sells one item at one price, or as its own `seller` decides."""

    item: Annotated[str, msgspec.Meta(min_length=1, max_length=PLACE_LENGTH_MAX)] | None = None
    """What is sold, such as `wash`."""
    price: Annotated[int, MONEY, msgspec.Meta(gt=0, le=10**15)] | None = None
    """The item's price. [base units]"""
    seller: str | None = None
    """Instead of `item` and `price`: a `tangleway.Seller` or its class, as `module:name`."""
    owner: str | None = None
    """The vehicle whose account receives the money."""
    position_m: Position | None = None
    """None if cars buy wherever they are. [m]"""
    first_day: dt.date | None = None

    def with_price(self, price: int) -> Self:
        """Return a copy with another price for the item. [base units]

        Raises:
            ValueError: The shop's own code decides its prices, or the price is 0.
        """
        if self.seller:
            raise ValueError("this shop's seller decides its prices: change them in its quote")
        if price <= 0:
            raise ValueError("a shop cannot give its item away: choose a price above 0")
        return msgspec.structs.replace(self, price=price)


class ScenarioShop:
    """A shop that always has its item, so a payment is all that a sale needs."""

    def __init__(self, settings: ShopSettings, runtime: Runtime) -> None:
        self._position_m = settings.position_m
        self._log = runtime.log
        item = settings.item or ""
        price = settings.price or 0
        self._shop = (
            OwnShop(runtime, load_seller(settings.seller), first_day=settings.first_day)
            if settings.seller
            else Shop(runtime, item=item, price=price, deliver=self._deliver)
        )

    async def run(self) -> None:
        """Sell until cancelled."""
        await self._shop.run(self._position_m)

    async def _deliver(self, sale: ItemSale) -> None:
        self._log.info("delivered", item=sale.item)


KIND = AgentKind(
    role=SERVICES[Service.ITEM].seller, settings_type=ShopSettings, agent_type=ScenarioShop
)

if __name__ == "__main__":
    sys.exit(KIND.run())
