"""Who may charge at an outlet next: drivers who are there, each for their own car."""

from collections.abc import AsyncIterator

import pytest

from charger_agent.drivers.simulated import SimulatedCharger
from tangleway.kiosk.sales.running import LiveSale
from tangleway.kiosk.sales.saved_sales import SaleStage
from tangleway.runtime import PlaceState
from tests.support.kiosk.town_kiosk import TownKiosk, town_kiosk
from tests.support.town.shops import Shop, charger, open_shop
from tests.support.town.town import Town

pytestmark = pytest.mark.heavy

CAR_W = 11_000


@pytest.fixture
def town() -> Town:
    """Return a town at usual speed: a cable comes seconds after a purchase, or before it."""
    return Town(speed=1.0)


@pytest.fixture
async def shop(town: Town, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Shop]:
    """Return a site whose outlet reports its cable, as real ones do."""
    monkeypatch.setattr(SimulatedCharger, "capabilities", frozenset())
    async with town.playing(limit_s=100_000), open_shop(town, charger()) as found:
        yield found


async def plug(shop: Shop, *, is_in: bool = True) -> None:
    """Plug in a cable, or pull it out."""
    driver = shop.backend.drivers["left"]
    driver.plug_in(CAR_W) if is_in else driver.unplug()
    await shop.backend._handle_status("left", await driver.status())


async def begin(at: TownKiosk, number: str) -> LiveSale:
    """Let a visitor with a new card buy at the outlet."""
    live = await at.kiosk.begin(number, await at.card(), await at.kiosk.quote("mill", "left"))
    assert live is not None
    return live


async def charging(at: TownKiosk, number: str, *, plugs: Shop | None = None) -> LiveSale:
    """Let a visitor with a new card buy, perhaps plug in then, and wait until energy flows."""
    live = await begin(at, number)
    if plugs is not None:
        await at.town.clock.sleep(5)
        await plug(plugs)
    while not live.is_charging.is_set():
        assert not live.is_over.is_set(), live.sale.reason
        await at.town.clock.sleep(0.05)
    return live


async def charge(at: TownKiosk, number: str, *, plugs: Shop | None = None) -> None:
    """Let a visitor with a new card charge for a moment."""
    live = await charging(at, number, plugs=plugs)
    live.stop()
    await live.is_over.wait()


async def test_repeated_purchases_by_someone_who_never_plugs_in_block_the_outlet_only_briefly(
    town: Town, shop: Shop
) -> None:
    """The attacker buys whenever possible, each time with another card, but no car comes."""
    async with town_kiosk(town, "mill") as at:
        await at.kiosk.quote("mill", "left")
        taken_s, start_s = 0.0, town.clock.story_s()
        for number in range(4):
            live = await begin(at, f"absent {number}")
            while not live.is_over.is_set():
                taken_s += shop.backend.site.outlets["left"].state is not PlaceState.FREE
                await town.clock.sleep(1)
        assert 0 < taken_s < (town.clock.story_s() - start_s) / 5
        await plug(shop)
        await town.clock.sleep(5)  # Prices are cached for so long.
        await charge(at, "present")


async def test_a_car_that_came_while_the_kiosk_was_off_can_charge(town: Town, shop: Shop) -> None:
    """The last customer has left meanwhile."""
    await plug(shop)
    async with town_kiosk(town, "mill") as at:
        await charging(at, "first")
    await town.clock.sleep(300)
    await plug(shop, is_in=False)
    await town.clock.sleep(10)
    await plug(shop)
    async with town_kiosk(town, "mill") as at:
        while (await at.kiosk.sale("first")).stage is not SaleStage.ENDED:
            await town.clock.sleep(0.1)
        await charge(at, "second")


async def test_driver_can_charge_after_a_remote_payer_briefly_used_the_outlet(
    town: Town, shop: Shop
) -> None:
    """The remote payer has read on the page that a cable was plugged in."""
    await plug(shop)
    await town.clock.sleep(5)
    async with town_kiosk(town, "mill") as at:
        await charge(at, "stranger")
        await town.clock.sleep(5)
        await charge(at, "driver")


async def test_outlet_stays_usable_after_the_clock_is_set_back(town: Town, shop: Shop) -> None:
    """The machine's clock was two hours ahead when the last car had charged."""
    async with town_kiosk(town, "mill") as at:
        await plug(shop)
        await charge(at, "first")
        await plug(shop, is_in=False)
        late_us = town.clock.now_us() + 7_200_000_000
        await at.kiosk._past.change("first", charged_until_us=late_us)
        await plug(shop)
        await town.clock.sleep(5)
        await charge(at, "second")
