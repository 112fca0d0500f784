"""A kiosk's visitors at a site whose outlets report their cables.

A file takes the fixtures `town` and `shop` by name, as this town replaces the usual one.
"""

from collections.abc import AsyncIterator

import msgspec
import pytest
from msgspec.structs import replace

from charger_agent import OutletSettings
from charger_agent.drivers.simulated import SimulatedCharger
from charger_agent.policy import Pricing
from tangleway.kiosk.rfid.presented_ids import PresentedId
from tangleway.kiosk.rfid.readers import CardReaders
from tangleway.kiosk.sales.running import LiveSale
from tests.support.kiosk.linked_cards import TAP, linked_ids
from tests.support.kiosk.town_kiosk import TownKiosk
from tests.support.town.shops import ENERGY_PRICE, Shop, charger, open_shop, tariff
from tests.support.town.town import GRANT, Town

OUTLETS = ("left", "right")

MILL = charger(
    outlets=tuple(OutletSettings(name=each) for each in OUTLETS),
    pricing=Pricing(tariff=tariff(energy=ENERGY_PRICE), load_percent=0),
)

CAR = replace(TAP, is_car=True, is_certain=True)

LEFT = {"seller": "mill", "place": "left"}


@pytest.fixture
def town() -> Town:
    return Town(speed=1.0)


@pytest.fixture
async def shop(town: Town, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Shop]:
    """Return a site whose outlets report their cables, as real ones do."""
    monkeypatch.setattr(SimulatedCharger, "capabilities", frozenset())
    async with town.playing(100_000, step_s=0.25), open_shop(town, MILL) as found:
        await found.runtime.discovery.advertise(
            endpoint=found.desk.endpoint,
            services=("charge",),
            position_m=MILL.position_m,
            details={"places": list(OUTLETS)},
        )
        yield found


async def plug(shop: Shop, outlet: str = "left", *, is_in: bool = True) -> None:
    """Plug in a cable, or pull it out, after some seconds."""
    await shop.runtime.clock.sleep(3)
    driver = shop.backend.drivers[outlet]
    driver.plug_in(11_000) if is_in else driver.unplug()
    await shop.backend._handle_status(outlet, await driver.status())


def with_cables(shop: Shop, presented: PresentedId, **changes: object) -> PresentedId:
    """Return an id with the age of each cable, as a site sends it."""
    ages_s = {each: shop.backend._places.present_s(each) for each in OUTLETS}
    cables = {each: age_s for each, age_s in ages_s.items() if age_s is not None}
    return msgspec.structs.replace(presented, plugged_before_s=cables, **changes)


async def pay(at: TownKiosk, number: str, card: str = "", outlet: str = "left") -> LiveSale:
    """Pay at an outlet, as its page does."""
    shown = await at.kiosk.quote("mill", outlet)
    shown = msgspec.structs.replace(shown, by_cable=True, at_most=GRANT // 4)
    live = await at.kiosk.begin(number, card or await at.card(), shown)
    assert live is not None
    return live


async def until_charging(at: TownKiosk, live: LiveSale) -> None:
    while not live.is_charging.is_set():
        assert not live.is_over.is_set(), live.sale.reason
        await at.town.clock.sleep(1)


async def readers_with_links(at: TownKiosk, *payers: str) -> CardReaders:
    """Return the kiosk's readers, after these cards have linked the same id in this order."""
    readers = CardReaders(at.kiosk, ids := linked_ids(at))
    for payer in payers:
        ids.request_link(payer, **LEFT, daily_limit=2_000)
    await readers.present(TAP)
    for payer in payers:
        assert await ids.link(payer, **LEFT, read_us=ids.request_of(payer, **LEFT).read_us)
    return readers


async def until_paying(at: TownKiosk, payer: str) -> LiveSale:
    async with at.town.clock.timeout(300):
        while (sale := at.kiosk.sale_at(**LEFT)) is None or sale.payer != payer:
            await at.town.clock.sleep(1)
    await until_charging(at, live := at.kiosk.live(sale.number))
    return live
