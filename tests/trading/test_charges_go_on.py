"""A charge outlives lost connections, restarts of both sides and a clock that is set back."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from unittest import mock

import pytest

from charger_agent import OutletSettings
from tangleway.negotiation import Envelope, Meter, Reading, SellerDialogue, Service, State, seal
from tangleway.negotiation.bill import next_chunk
from tangleway.runtime import BuyerSession, CorrectedClock, DriverSilentError, PlaceState
from tangleway.runtime.sessions.seller.interruptions import RESUMPTIONS_MAX
from tangleway.runtime.sessions.seller.pause_watch import PAUSED_LOOK_S
from tests.support.town.cars import car
from tests.support.town.purchases import MILL, START, WANTED, begin
from tests.support.town.shopper import shopper
from tests.support.town.shops import ENERGY_PRICE, Shop, charger, open_shop
from tests.support.town.town import GRANT, Town, key_of
from vehicle_agent import Drive
from vehicle_agent.simulated.agent import VehicleAgent


@asynccontextmanager
async def unconnected(session: BuyerSession, shop: Shop) -> AsyncIterator[None]:
    """Lose all messages during a block."""
    lost = mock.AsyncMock()
    with (
        mock.patch.object(session._connection, "send", lost),
        mock.patch.object(shop.desk._listener, "send", lost),
    ):
        yield


async def check_paid(town: Town, *, dialogues: int = 1) -> None:
    """Check that the car has what it wanted, and has paid one start fee and this energy."""
    sold = await town.entries("mill")
    assert len(sold) == dialogues
    assert sold[0].quantity >= WANTED.energy_wh
    due = START + sold[0].quantity * ENERGY_PRICE // 1_000
    assert GRANT - town.balance("anna") == town.balance("mill") - GRANT == due


@pytest.fixture
async def town() -> Town:
    """Return a town in real time."""
    town = Town(speed=1)
    for name in ("anna", "mill"):
        await town.grant(name)
    return town


async def test_charge_survives_lost_connections_and_is_paid_in_full(town: Town) -> None:
    """The power only pauses."""
    async with (
        town.playing(limit_s=7_200, step_s=0.25),
        open_shop(town, MILL) as shop,
        shopper(town) as anna,
    ):
        session = await begin(anna)
        for lost_s in (20, 90, 300):
            async with unconnected(session, shop):
                await town.clock.sleep(lost_s)
            assert session.memory.unpaid_max <= session.terms.slice_amount
            await town.clock.sleep(100)
        assert (await session.result()).state is State.SETTLED
    await check_paid(town)


async def test_charge_survives_seller_restarts_and_is_paid_in_full(town: Town) -> None:
    async with town.playing(limit_s=7_200, step_s=0.25), shopper(town) as anna:
        async with open_shop(town, MILL):
            session = await begin(anna)
        for off_s in (5, 50):
            await town.clock.sleep(off_s)
            async with open_shop(town, MILL) as shop:
                await town.clock.sleep(100)
        async with open_shop(town, MILL) as shop:
            assert (await session.result()).state is State.SETTLED
            await town.until_idle(shop.desk)
    await check_paid(town)


async def test_paused_charge_is_still_polled_rarely_after_a_restart(town: Town) -> None:
    """Many devices cannot be asked often, and a pause may last for days."""
    async with town.playing(limit_s=7_200, step_s=0.25), shopper(town) as anna:
        async with open_shop(town, MILL) as shop:
            session = await begin(anna)
        async with open_shop(town, MILL) as shop:
            await town.clock.sleep(100)
            async with unconnected(session, shop):
                await town.clock.sleep(100)
                with mock.patch.object(shop.backend, "read", wraps=shop.backend.read) as read:
                    await town.clock.sleep(20 * PAUSED_LOOK_S)
            assert 18 <= read.call_count <= 21
            assert (await session.result()).state is State.SETTLED


async def test_charge_survives_a_buyer_restart_and_is_paid_in_full(town: Town) -> None:
    async with town.playing(limit_s=7_200, step_s=0.25), open_shop(town, MILL):
        stack = AsyncExitStack()
        anna = await stack.enter_async_context(shopper(town))
        await begin(anna)
        for task in list(anna.desk._group._tasks):
            task.cancel()
        await stack.aclose()
        await town.clock.sleep(60)
        async with shopper(town) as anna:
            (session,) = await anna.desk.resume()
            assert (await session.result()).state is State.SETTLED
    await check_paid(town)


@pytest.mark.parametrize("silent", ["mill", "plaza"])
async def test_a_restarted_car_stops_all_its_old_charges(town: Town, silent: str) -> None:
    """One seller is offline, and the car does not wait for it before it stops the other charge."""
    await town.grant("plaza")
    shops = {name: charger(name, pricing=MILL.pricing) for name in ("mill", "plaza")}
    silent_shop = shops.pop(silent)
    ((name, here),) = shops.items()
    async with town.playing(limit_s=7_200, step_s=0.25), open_shop(town, here) as shop:
        async with AsyncExitStack() as stack:
            await stack.enter_async_context(open_shop(town, silent_shop))
            anna = await stack.enter_async_context(shopper(town))
            anna.desk.fee_max, anna.desk.goes_on = 10_000, True
            for session in (await anna.offers(Service.CHARGE, WANTED)).values():
                assert await session.accept()
                assert await session.begin(22_000)
            await town.clock.sleep(100)
            for task in list(anna.desk._group._tasks):
                task.cancel()
        home = car(itinerary=(Drive(to="home"),))
        async with town.runtime(home, "vehicle") as runtime:
            await VehicleAgent(home, runtime).run()
        await town.until_idle(shop.desk)
    (sale,) = await town.entries(name)
    assert (sale.reason, sale.ended) == ("the buyer has restarted", True)


@pytest.mark.parametrize("by_s", [0.2, 3, 3_600, -3_600])
async def test_charge_survives_a_jump_of_the_sellers_clock(town: Town, by_s: float) -> None:
    """No register falls, the time of day included."""
    right, clock = town.clock, CorrectedClock(town.clock)
    async with town.playing(limit_s=7_200, step_s=0.25):
        town.clock = clock  # type: ignore[assignment]
        async with open_shop(town, MILL):
            town.clock = right
            async with shopper(town) as anna:
                session = await begin(anna)
                clock.ahead_us = lambda: round(by_s * 1_000_000)
                assert (await session.result()).state is State.SETTLED
    await check_paid(town)


async def test_lost_connection_ends_the_charge_of_a_buyer_without_goes_on(
    town: Town,
) -> None:
    async with (
        town.playing(limit_s=7_200, step_s=0.25),
        open_shop(town, MILL) as shop,
        shopper(town) as anna,
    ):
        session = await begin(anna, goes_on=False)
        async with unconnected(session, shop):
            await town.clock.sleep(20)
        async with asyncio.timeout(60):
            assert (await session.result()).bill.usage.energy_wh < WANTED.energy_wh


async def test_car_unplugged_while_disconnected_frees_the_outlet_and_pays_on_reconnecting(
    town: Town,
) -> None:
    pulled = OutletSettings(name="left", options={"pulled_at_s": 250.0})
    mill = charger(pricing=MILL.pricing, outlets=(pulled,))
    async with (
        town.playing(limit_s=7_200, step_s=0.25),
        open_shop(town, mill) as shop,
        shopper(town) as anna,
    ):
        session = await begin(anna)
        async with unconnected(session, shop):
            while town.clock.story_s() < 270:
                await town.clock.sleep(1)
            assert shop.backend.site.outlets["left"].state is PlaceState.FREE
            await town.clock.sleep(200)
        memory = await session.result()
        assert memory.paid == memory.bill.total > START
        assert shop.backend.overview.delivered_wh == memory.bill.usage.energy_wh


async def test_a_buyer_that_never_pays_keeps_no_outlet(town: Town) -> None:
    """Missing vouchers only pause a charge if something has been paid before."""
    async with (
        town.playing(limit_s=7_200, step_s=0.25),
        open_shop(town, MILL) as shop,
        shopper(town) as anna,
    ):
        anna.desk.fee_max, anna.desk.goes_on = 10_000, True
        session = await anna.agree(Service.CHARGE, WANTED)
        with mock.patch.object(session, "_sign_voucher", mock.AsyncMock()):
            assert await session.begin(22_000)
            await town.clock.sleep(20)
            assert shop.backend.site.outlets["left"].state is PlaceState.FREE
            await session.result()
    assert town.balance("anna") == GRANT


async def bill_late(town: Town, session: BuyerSession, *, energy_wh: int, time_s: int) -> None:
    """Let a dishonest site send the last bill of a charge that its buyer has ended long ago."""
    memory, key_pair, now_us = session.memory, key_of("mill"), town.clock.now_us()
    start = memory.latest or Reading(at_us=now_us)
    end = Reading(at_us=now_us, energy_wh=start.energy_wh + energy_wh, time_s=start.time_s + time_s)
    chunk = next_chunk(session.terms, memory.bill, start=start, end=end)
    body = Meter(
        index=len(memory.bill.chunks),
        chunks=(chunk,),
        total=memory.bill.total + chunk.cost,
        final=True,
    )
    envelope = Envelope(
        dialogue=memory.dialogue,
        number=memory.heard + 1,
        sender=key_pair.public_key,
        reply_by_us=now_us + 10_000_000,
        body=body,
    )
    session.receive(envelope, seal(key_pair, envelope))
    await town.clock.sleep(5)


async def test_nothing_is_paid_for_a_charge_that_never_began(town: Town) -> None:
    """The site has only taken the order."""
    async with town.playing(limit_s=7_200, step_s=0.25), shopper(town) as anna:
        async with open_shop(town, MILL) as shop:
            anna.desk.fee_max, anna.desk.goes_on = 10_000, True
            session = await anna.agree(Service.CHARGE, WANTED)
            shop.serving.cancel()
            assert await session.begin(22_000)
            await town.clock.sleep(1_200)
            assert session.memory.state is State.CLOSING
            await bill_late(town, session, energy_wh=7_000, time_s=1_200)
        assert not session.memory.vouched


async def test_buyer_does_not_pay_for_energy_billed_after_its_stop(town: Town) -> None:
    """The car has left, and the site bills another one's energy."""
    async with town.playing(limit_s=7_200, step_s=0.25), shopper(town) as anna:
        async with open_shop(town, MILL) as shop:
            session = await begin(anna)
            shop.serving.cancel()
            await session.stop("the car leaves")
            signed = session.memory.vouched_amount
            await town.clock.sleep(1_200)
            await bill_late(town, session, energy_wh=6_000, time_s=1_200)
        assert session.memory.vouched_amount == signed


async def test_site_that_missed_the_stop_message_is_paid_for_all_the_energy_it_delivered(
    town: Town,
) -> None:
    """It could not know that the car wanted no more."""
    async with (
        town.playing(limit_s=7_200, step_s=0.25),
        open_shop(town, MILL) as shop,
        shopper(town) as anna,
    ):
        session = await begin(anna)
        async with unconnected(session, shop):
            await session.stop("the car leaves")
            await town.clock.sleep(300)
        memory = await session.result()
        assert memory.paid == memory.bill.total > START
        assert shop.backend.overview.delivered_wh == memory.bill.usage.energy_wh


async def test_charge_stopped_while_its_charger_is_offline_does_not_resume_when_it_is_back(
    town: Town,
) -> None:
    """After a restart of the site, its charger connects too late."""
    async with town.playing(limit_s=7_200, step_s=0.25), shopper(town) as anna:
        async with open_shop(town, MILL):
            session = await begin(anna)
        async with open_shop(town, MILL) as shop:
            driver, outlet = shop.backend.drivers["left"], shop.backend.site.outlets["left"]
            silent = mock.AsyncMock(side_effect=DriverSilentError("it is off"))
            with mock.patch.multiple(driver, status=silent, meter=silent, enable=silent):
                await town.clock.sleep(20)
                await session.stop("the car leaves")
                await session.result()
            outlet.repair()
            await town.clock.sleep(20)
            assert outlet.state is PlaceState.FREE
            assert not (await driver.status()).enabled


async def test_ended_charge_does_not_reclaim_the_next_cars_outlet_after_a_restart(
    town: Town,
) -> None:
    """Its last voucher is missing when the site restarts, and the ledger is offline."""
    await town.grant("ben")
    pulled = OutletSettings(name="left", options={"pulled_at_s": 250.0})
    async with (
        town.playing(limit_s=7_200, step_s=0.25),
        shopper(town) as anna,
        shopper(town, "ben") as ben,
    ):
        async with open_shop(town, charger(pricing=MILL.pricing, outlets=(pulled,))) as shop:
            left = await begin(anna)
            silent = mock.patch.object(left, "send", mock.AsyncMock())
            silent.start()
            await town.clock.sleep(60)
            assert shop.backend.site.outlets["left"].state is PlaceState.FREE
            session = await begin(ben)
        town.ledger.offline = 1_000_000
        async with open_shop(town, MILL) as shop:
            await town.clock.sleep(400)
            town.ledger.offline = 0
            silent.stop()
            assert (await session.result()).bill.usage.energy_wh >= WANTED.energy_wh
            await town.until_idle(shop.desk)


async def test_sale_settles_at_once_if_the_buyer_rejects_the_final_bill(town: Town) -> None:
    """The seller takes the last voucher, and does not wait as for a car without reception."""
    async with (
        town.playing(limit_s=300, step_s=0.25),
        open_shop(town, MILL),
        shopper(town) as anna,
    ):
        session = await begin(anna)
        session._dialogue.slack_s = -60  # From now on, each bill seems to count too much time.
        memory = await session.result()
    assert (memory.state, memory.paid) == (State.SETTLED, memory.bill.total)


async def test_exceptions_in_the_sellers_code_do_not_end_a_charge(town: Town) -> None:
    """Twice, three of them come without a voucher in between."""
    async with (
        town.playing(limit_s=7_200, step_s=0.25),
        open_shop(town, MILL) as shop,
        shopper(town) as anna,
    ):
        session = await begin(anna)
        for _ in range(2):
            with mock.patch.object(SellerDialogue, "metered", side_effect=KeyError) as metered:
                while metered.call_count < RESUMPTIONS_MAX:
                    await town.clock.sleep(0.25)
            await town.clock.sleep(60)
        await session.result()
        await town.until_idle(shop.desk)
    await check_paid(town)


async def test_buyers_fee_and_prepayment_limits_also_apply_to_its_other_accounts(
    town: Town,
) -> None:
    async with town.playing(), shopper(town) as anna:
        anna.desk.start_percent, anna.desk.fee_max = 10, 700
        other = anna.desk.paying_from(anna.runtime.wallet)
    assert (other.start_percent, other.fee_max) == (10, 700)
