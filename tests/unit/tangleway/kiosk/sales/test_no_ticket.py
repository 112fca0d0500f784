"""A driver without a stay of their own pays on the kiosk's page, and gets out."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from urllib.parse import quote

import pytest

from parking_agent import ParkingPricing, ParkingSettings
from parking_agent.agent import ParkingAgent
from tangleway.kiosk.web.forms import Seal
from tangleway.kiosk.web.sale_pages import SaleForm
from tangleway.runtime import SystemClock
from tests.support.kiosk.parked_visitors import SENSED, SQUARE, pass_exit
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.parking.camera_park import ANNA, BARRIER
from tests.support.patience import beside, until
from tests.support.town.shops import HOUR_PRICE, Shop, car_park, open_shop, tariff
from tests.support.town.town import GRANT, Town

pytestmark = pytest.mark.heavy


@pytest.fixture
def town() -> Town:
    return Town(speed=1.0)


@asynccontextmanager
async def watched(town: Town, settings: ParkingSettings) -> AsyncIterator[Shop]:
    """Yield a car park that does its routine work."""
    async with (
        town.playing(10_000, step_s=0.25),
        open_shop(town, settings) as shop,
        beside(shop.backend.watch()),
    ):
        yield shop


async def test_car_let_in_by_staff_pays_a_lost_ticket_and_leaves(
    town: Town, tmp_path: Path
) -> None:
    async with (
        watched(town, SQUARE) as shop,
        town_kiosk(town, "square") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        code = await at.cards.issue(GRANT)
        parked = await shop.backend.note_entered()
        await town.clock.sleep(600)
        assert 'href="/no-ticket/square"' in await phone.load("/at/square")

        shop.backend._exit.vehicle_comes()
        await town.clock.sleep(10)
        owed = shop.backend.owed(parked)
        assert "Pay and open" in await phone.load("/no-ticket/square")
        assert "This code is not known" in await phone.tap(code="WRONG")
        await phone.tap(code=code)
        await pass_exit(shop, 1)
        await phone.until("You have left")

        paid = GRANT - await at.cards.balance(await at.cards.find(code))
        assert owed <= paid <= owed + HOUR_PRICE / 6
        (line,) = shop.backend.to_check
        assert line.text == "a car left on a lost ticket: end and refund its session"


async def test_sessions_own_card_on_the_lost_ticket_page_leads_to_that_session(
    town: Town, tmp_path: Path
) -> None:
    async with (
        watched(town, SQUARE) as shop,
        town_kiosk(town, "square") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        code = await at.cards.issue(GRANT)
        running = await at.park(await at.cards.find(code))
        shop.backend._exit.vehicle_comes()
        await town.clock.sleep(60)
        await phone.load("/no-ticket/square")

        assert "This card already has this car" in await phone.tap(code=code)
        assert quote(running.sale.number) in phone.address
        await phone.tap(do="stop")
        await pass_exit(shop, 1)
        await phone.until("You have left")
        assert not shop.backend.to_check


async def test_lost_ticket_quote_survives_a_kiosk_restart(town: Town) -> None:
    async with watched(town, SQUARE) as shop:
        async with town_kiosk(town, "square") as at:
            card = await at.card()
            await shop.backend.note_entered()
            shop.backend._exit.vehicle_comes()
            await town.clock.sleep(120)
            shown, other = [await at.kiosk.lost_ticket("square") for _ in range(2)]
            assert shown.stay != other.stay

        async with town_kiosk(town, "square") as at:
            await at.kiosk.begin("out", card, shown)
            await pass_exit(shop, 1)
            await town.clock.sleep(30)
            assert await at.cards.balance(card) < GRANT


async def test_with_cameras_the_lost_ticket_page_offers_no_payment_until_a_car_is_seen(
    town: Town, tmp_path: Path
) -> None:
    async with (
        watched(town, car_park(entry=BARRIER, exit=BARRIER)) as shop,
        town_kiosk(town, "square") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        assert "No car is detected" in await phone.load("/no-ticket/square")
        assert "<form" not in phone.text
        await shop.backend.close()


async def test_lost_ticket_for_a_car_with_a_running_session_is_not_paid_twice(town: Town) -> None:
    """The driver's phone has no battery, so a friend buys a lost ticket."""
    square = car_park(entry=BARRIER, exit=BARRIER)
    async with town.playing(100_000, step_s=0.5), town.runtime(square, "car_park") as runtime:
        agent = ParkingAgent(square, runtime)
        seller = agent._backend
        async with beside(agent.run()), town_kiosk(town, "square") as at:
            own, friends = await at.card(), await at.card()
            seller._barriers.entry_cameras._lanes["entry"].camera.plate = ANNA
            entering = asyncio.create_task(seller._entry.drive_through())
            running = await at.park(own)
            await entering
            await town.clock.sleep(120)

            seller._barriers.exit_cameras._lanes["exit"].camera.plate = ANNA
            leaving = asyncio.create_task(seller._exit.drive_through())
            await town.clock.sleep(10)
            await at.kiosk.begin("out", friends, await at.kiosk.lost_ticket("square"))
            await leaving
            await running.is_over.wait()
            assert running.sale.paid > 0

            async def is_refunded() -> bool:
                return await at.cards.balance(own) >= GRANT - 1

            # The kiosk finds the stay's account in a thread, while the town's time runs on.
            await until(is_refunded, "the refund")
            by_friend = GRANT - await at.cards.balance(friends)
            assert (by_friend >= HOUR_PRICE / 30, seller.paid_twice) == (True, {})


async def test_a_ticket_that_costs_nothing_opens_the_exit(town: Town) -> None:
    free = ParkingPricing(tariff=tariff(time=0, parking_time=0))
    async with (
        watched(town, car_park(pricing=free, exit=SENSED)) as shop,
        town_kiosk(town, "square") as at,
    ):
        await shop.backend.note_entered()
        leaving = asyncio.create_task(shop.backend._exit.drive_through())
        await town.clock.sleep(10)
        live = await at.kiosk.begin("out", await at.card(), await at.kiosk.lost_ticket("square"))
        await leaving
        await live.is_over.wait()
        assert (live.sale.paid, live.sale.stay) == (0, "")


async def test_stop_request_does_not_cancel_a_lost_ticket_payment(
    town: Town, tmp_path: Path
) -> None:
    async with (
        watched(town, SQUARE) as shop,
        town_kiosk(town, "square") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        await shop.backend.note_entered()
        shop.backend._exit.vehicle_comes()
        await town.clock.sleep(60)
        await phone.load("/no-ticket/square")
        is_answered, reserve = asyncio.Event(), at.cards.reserve

        async def reserve_late(sale: str, payer: str, amount: int) -> int:
            await is_answered.wait()
            return await reserve(sale, payer, amount)

        at.cards.reserve = reserve_late
        at.kiosk._reservations._clock = SystemClock()  # The town's time runs on during requests.
        await phone.tap(code=await at.cards.issue(GRANT))
        (live,) = at.kiosk._live.values()
        (name,) = (each.value for each in phone.session.cookie_jar if each.key == "phone")
        form = {"seal": Seal(b"s" * 32).close(SaleForm(live.sale.number), name), "do": "stop"}
        own = {"Origin": settings.origin}
        async with phone.session.post(phone.address, data=form, headers=own) as answer:
            assert answer.ok
        is_answered.set()
        await live.is_over.wait()
        assert live.sale.paid > 0
