"""Cars want to leave or stop while the connection is broken, and one side restarts meanwhile."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from unittest import mock

import msgspec
import pytest

from parking_agent import DevicePorts, ParkingPricing, ParkingSettings
from parking_agent.parking_seller import ParkingSeller
from tangleway.negotiation import Service
from tangleway.runtime import BaseSeller, Runtime
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.patience import beside
from tests.support.town import shops
from tests.support.town.cars import SQUARE, car
from tests.support.town.shopper import CHARGE, shopper
from tests.support.town.shops import HOUR_PRICE, Settings, car_park, charger, open_shop, tariff
from tests.support.town.town import GRANT, LEDGER, Town
from vehicle_agent import Park
from vehicle_agent.simulated.agent import VehicleAgent

LONG = msgspec.structs.replace(LEDGER, outage_s=2 * 86_400)
"""Money stays on hold for days if nobody collects it, as usual."""

PRICE = tariff(time=HOUR_PRICE, parking_time=HOUR_PRICE)
CAR_PARK = car_park(
    pricing=ParkingPricing(tariff=PRICE, occupancy_percent=0), ledger=LONG, position_m=SQUARE
)

WITHIN_S = 60
"""How soon a car may leave when the car park is back. [real s]"""


@pytest.fixture(autouse=True)
def journals(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let car parks keep their stays in their journal."""
    usual = shops.seller_of

    def seller_of(settings: Settings, runtime: Runtime) -> tuple[str, Service, BaseSeller]:
        if not isinstance(settings, ParkingSettings):
            return usual(settings, runtime)
        ports = DevicePorts(clock=runtime.clock, random=runtime.random, journal=runtime.journal)
        seller = ParkingSeller(settings, ports, account=runtime.key_pair.public_key)
        return "car_park", Service.PARK, seller

    monkeypatch.setattr(shops, "seller_of", seller_of)


@pytest.fixture
async def town() -> Town:
    """Return a town in real time."""
    return await Town.of("anna", "square", speed=1)


@asynccontextmanager
async def open_car_park(town: Town) -> AsyncIterator[shops.Shop]:
    """Open the car park. It records until when it was online, as it does in its agent."""
    async with open_shop(town, CAR_PARK) as shop, beside(shop.backend.watch()):
        yield shop


@asynccontextmanager
async def restarting(town: Town, square: AsyncExitStack) -> AsyncIterator[None]:
    """Lose all messages during a block, and longer than a car park waits; then restart it."""
    with mock.patch.object(town.network, "carry"):
        yield
        await town.clock.sleep(180)
        await square.aclose()
        await square.enter_async_context(open_car_park(town))


def check_paid(town: Town, paid: int, *, stayed_s: float) -> None:
    """Check that no second of a stay was paid twice. [base units, s]

    The time in which the car park waited for a voucher is free.
    """
    assert paid == town.balance("square") - GRANT
    assert (stayed_s - 120) * HOUR_PRICE < paid * 3_600 < (stayed_s + 10) * HOUR_PRICE


async def test_visitor_can_leave_within_a_minute_if_the_exit_request_is_lost_in_a_site_restart(
    town: Town, tmp_path: Path
) -> None:
    """The page names the price of the time since, and its button opens the exit."""
    async with (
        town.playing(limit_s=7_200, step_s=0.25),
        AsyncExitStack() as square,
        town_kiosk(town, "square") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        await square.enter_async_context(open_car_park(town))
        code = await at.cards.issue(GRANT)
        await phone.load("/at/square")
        await phone.tap(code=code, remember="on")
        while "I am at the exit" not in await phone.load():
            await town.clock.sleep(1)
        began_s = town.clock.story_s()
        await town.clock.sleep(600)

        async with restarting(town, square):
            await town.clock.sleep(10)
            await phone.load()
            await phone.tap(do="stop")
        await town.clock.sleep(WITHIN_S)

        assert "The exit has not opened" in await phone.load()
        await phone.tap()
        stayed_s = town.clock.story_s() - began_s
        while "Nothing is due" not in await phone.load():
            await town.clock.sleep(1)
        left = await at.cards.balance(await at.cards.find(code))
    check_paid(town, GRANT - left, stayed_s=stayed_s)


async def test_car_can_leave_within_a_minute_if_its_exit_request_is_lost_in_a_site_restart(
    town: Town,
) -> None:
    """It asks for the price of the time since, and pays that."""
    mine = car(place="square", ledger=LONG, itinerary=(Park(duration_s=600, budget=GRANT),))
    async with town.playing(limit_s=7_200, step_s=0.25), AsyncExitStack() as square:
        shop = await square.enter_async_context(open_car_park(town))
        async with town.runtime(mine, "vehicle") as runtime:
            life = asyncio.create_task(VehicleAgent(mine, runtime).run())
            while not shop.backend.cars:
                await town.clock.sleep(1)
            began_s = town.clock.story_s()
            await town.clock.sleep(590)
            async with restarting(town, square):
                pass
            async with town.clock.timeout(WITHIN_S):
                await life
    check_paid(town, GRANT - town.balance("anna"), stayed_s=town.clock.story_s() - began_s)


async def test_charge_stopped_while_disconnected_ends_when_the_connection_is_back(
    town: Town,
) -> None:
    """The site does not know the new connection of a buyer that has restarted."""
    await town.grant("mill")
    async with (
        town.playing(limit_s=7_200, step_s=0.25),
        open_shop(town, charger(ledger=LONG)) as shop,
    ):
        killed = AsyncExitStack()
        anna = await killed.enter_async_context(shopper(town, ledger=LONG))
        anna.desk.goes_on = True
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert await session.begin(22_000)
        await town.clock.sleep(60)
        for task in list(anna.desk._group._tasks):
            task.cancel()
        await killed.aclose()

        async with shopper(town, ledger=LONG) as anna:
            with mock.patch.object(town.network, "carry"):
                (session,) = await anna.desk.resume()
                await session.stop("the driver has enough")
                await town.clock.sleep(300)
            async with town.clock.timeout(WITHIN_S):
                memory = await session.result()
            assert memory.paid == memory.bill.total > 0
            assert shop.backend.overview.delivered_wh == memory.bill.usage.energy_wh
