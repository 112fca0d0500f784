"""How a purchase in progress follows its delivery."""

import msgspec
import pytest

from tangleway.buying import CardBuyer, PurchaseOrder
from tangleway.buying.purchase import FULL_S
from tangleway.runtime import AgentSettings, BuyerSessions
from tests.support.town.shops import charger, open_shop
from tests.support.town.town import LEDGER, Town

pytestmark = pytest.mark.heavy


async def test_car_waiting_for_site_power_is_not_mistaken_for_full(town: Town) -> None:
    """The site has no power for it for a while; then it gets the rest."""
    settings = AgentSettings(name="anna", network="town", key_file="unused", ledger=LEDGER)
    patient = msgspec.structs.replace(LEDGER, outage_s=600)  # The money is reserved for longer.
    async with (
        town.playing(),
        open_shop(town, charger(ledger=patient)) as shop,
        town.runtime(settings, "vehicle") as runtime,
        BuyerSessions.open(runtime) as sessions,
    ):
        buyer = CardBuyer(runtime, sessions)
        purchase = await buyer.buy(await buyer.ask(PurchaseOrder(seller="mill", energy_wh=5_000)))
        async for progress in purchase.progress():
            if progress.energy_wh:
                break
        for waiting in ({"left"}, set()):
            shop.backend.site.waiting = frozenset(waiting)
            shop.backend.power.share()
            await town.clock.sleep(2 * FULL_S)
        result = await purchase.result()
    assert (result.energy_wh, result.reason) == (5_000, "the agreed energy is delivered")
