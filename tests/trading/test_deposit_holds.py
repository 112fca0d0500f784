"""A deposit locks the deposit alone, and is only taken by a seller that was listening."""

import asyncio
from unittest import mock

import msgspec
import pytest

from charger_agent.policy import Pricing
from ledger_core import Hold
from ledger_core.units import US_PER_S
from tangleway.negotiation import Cancel, Chunk, Failure, Service, Start, State, Terms
from tangleway.negotiation.bill import deposit_for
from tangleway.negotiation.dialogue import ANSWERS_PER_S_MAX
from tangleway.negotiation.vouchers import DEPOSIT_HOLD_S
from tangleway.runtime import BuyerSession, end_tasks
from tangleway.runtime.sessions.settlement.payment_collector import PaymentCollector
from tests.support.town.cars import MILL as MILL_M, car
from tests.support.town.scripted_seller import Dialogue, ScriptedSeller, scripted_seller
from tests.support.town.shopper import CHARGE, Shopper, shopper
from tests.support.town.shops import ENERGY_PRICE, charger, open_shop, tariff
from tests.support.town.town import GRANT, Town
from vehicle_agent import Charge
from vehicle_agent.simulated.agent import VehicleAgent

PRICES = tariff(energy=ENERGY_PRICE, reservation=600)
MILL = charger(pricing=Pricing(tariff=PRICES), reservation_s=120)

DRIVE_S = 60


@pytest.fixture
async def town() -> Town:
    """Return a town in real time."""
    return await Town.of("anna", "mill", speed=1)


def open_holds(town: Town) -> list[Hold]:
    return [each.hold for each in town.ledger.holds.values() if each.open]


async def reserve(anna: Shopper) -> BuyerSession:
    """Return a session whose deposit has reached the seller, for a car that is on its way."""
    clock = anna.runtime.clock
    needs = msgspec.structs.replace(
        CHARGE, energy_wh=1_000, arrival_us=clock.now_us() + DRIVE_S * US_PER_S
    )
    session = await anna.agree(Service.CHARGE, needs)
    await clock.sleep(5)
    return session


async def test_only_the_deposit_is_held_until_the_car_starts_charging(town: Town) -> None:
    async with town.playing(step_s=0.25), open_shop(town, MILL) as shop, shopper(town) as anna:
        session = await reserve(anna)
        (small,) = open_holds(town)
        assert small.amount == session.memory.deposit.cost
        assert small.ends_at < session.terms.start_by_us + (DEPOSIT_HOLD_S + 60) * US_PER_S

        assert await session.begin(22_000)
        await town.clock.sleep(5)
        assert [hold.amount for hold in open_holds(town)] == [session.terms.limits.amount_max]
        memory = await session.result()
        await town.until_idle(shop.desk)

    assert (memory.state, memory.bill.usage.energy_wh) == (State.SETTLED, 1_000)
    assert town.balance("anna") == GRANT - memory.bill.total
    await town.check_books("anna", "mill")


async def test_a_car_that_does_not_come_pays_the_deposit(town: Town) -> None:
    async with town.playing(step_s=0.25), open_shop(town, MILL) as shop, shopper(town) as anna:
        session = await reserve(anna)
        memory = await session.result()
        await town.until_idle(shop.desk)

    assert GRANT - town.balance("anna") == memory.paid == memory.deposit.cost
    await town.check_books("anna", "mill")


async def test_lost_start_message_costs_the_buyer_only_the_deposit(town: Town) -> None:
    """The seller learns of the large hold from the buyer's repeated cancellation."""
    async with town.playing(step_s=0.25), open_shop(town, MILL) as shop, shopper(town) as anna:
        session = await reserve(anna)
        with mock.patch.object(session._connection, "send", mock.AsyncMock()):
            assert await session.begin(22_000)
            await town.until_idle(shop.desk)
        memory = await session.result()

    assert not open_holds(town)
    assert GRANT - town.balance("anna") == memory.paid == memory.deposit.cost


async def test_site_that_was_offline_when_the_car_arrived_takes_no_deposit(town: Town) -> None:
    async with town.playing(limit_s=2_000, step_s=0.25), shopper(town) as anna:
        async with open_shop(town, MILL):
            session = await reserve(anna)
        await town.clock.sleep(DRIVE_S)
        assert await session.begin(22_000)
        await town.clock.sleep(200)
        async with open_shop(town, MILL):
            memory = await session.result()

    assert (memory.paid, town.balance("anna"), open_holds(town)) == (0, GRANT, [])


async def test_a_car_that_restarts_on_its_way_keeps_its_reservation(town: Town) -> None:
    settings = car(itinerary=(Charge(budget=20_000, energy_wh=1_000),))
    site = charger(pricing=MILL.pricing, reservation_s=120, position_m=MILL_M)
    async with town.playing(step_s=0.25), open_shop(town, site) as shop:
        async with town.runtime(settings, "vehicle") as runtime:
            driving = asyncio.create_task(VehicleAgent(settings, runtime).run())
            while not open_holds(town):
                await town.clock.sleep(1)
            await town.clock.sleep(10)
            await end_tasks(driving)
        async with town.runtime(settings, "vehicle") as runtime:
            assert await VehicleAgent(settings, runtime).run() is None
        await town.until_idle(shop.desk)

    assert [entry.quantity for entry in await town.entries("mill") if entry.agreed] == [1_000]
    await town.check_books("anna", "mill")


async def test_buyer_rate_limits_replies_to_a_seller_that_answers_every_retransmission(
    town: Town,
) -> None:
    """Its last message asks for an answer, and the buyer's answer is a repetition, too."""

    class Deaf(Locker):
        def deposit(self, buyer: Dialogue) -> None:
            return None

        async def started(self, buyer: Dialogue) -> None:
            pass

    async with town.playing(step_s=0.25), scripted_seller(town, Deaf), shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert await session.begin(22_000)
        await town.clock.sleep(31)
        with mock.patch.object(session, "send", wraps=session.send) as send:
            await town.clock.sleep(5)
        assert session.memory.has_unused_hold
        assert send.call_count <= 6 * (ANSWERS_PER_S_MAX + 2)
        for task in list(anna.desk._group._tasks):
            task.cancel()


class Locker(ScriptedSeller):
    """Asks for the whole hold as earlier releases do, then withdraws and keeps the hold open."""

    def offer(self, buyer: Dialogue) -> Terms:
        return self.terms(buyer, tariff(energy=300, reservation=20), amount_max=19_000)

    def deposit(self, buyer: Dialogue) -> Chunk | None:
        return deposit_for(buyer.terms, reserved_s=290, at_us=self.runtime.clock.now_us())

    async def started(self, buyer: Dialogue) -> None:
        await self.send(buyer, Cancel(reason="the place is taken"))

    async def stopped(self, buyer: Dialogue) -> None:
        pass


async def test_buyer_lets_only_one_seller_at_a_time_lock_the_full_price_for_a_reservation(
    town: Town,
) -> None:
    """An honest site still sells meanwhile, although it asks for a deposit, too."""
    async with (
        town.playing(limit_s=2_000, step_s=0.25),
        scripted_seller(town, Locker),
        shopper(town) as anna,
    ):
        await reserve(anna)
        async with open_shop(town, MILL):
            await town.clock.sleep(5)
            offers = await anna.offers(Service.CHARGE, CHARGE)
            assert list(offers) == ["mill"]
            assert "would lock the whole price" in anna.desk.refusals["mallory"]
            await offers["mill"].reject("it was only a question")


@pytest.mark.parametrize("trick", ["failure", "unknown hold", "small hold"])
async def test_buyer_cannot_avoid_the_deposit_by_claiming_a_failure_or_an_invalid_hold(
    town: Town, trick: str
) -> None:
    """Otherwise, a buyer could keep a place for nothing, again and again."""
    async with town.playing(step_s=0.25), open_shop(town, MILL) as shop, shopper(town) as anna:
        session = await reserve(anna)
        (small,) = open_holds(town)
        body = {
            "failure": Failure(reason="the wallet is empty"),
            "unknown hold": Start(hold=bytes(32), demand_w=22_000),
            "small hold": Start(hold=small.id, demand_w=22_000),
        }[trick]
        with mock.patch.object(session._dialogue, "_move"):
            await session.do(lambda now: [session._dialogue._send(body, now)])
        await town.until_idle(shop.desk)

    assert GRANT - town.balance("anna") == small.amount


@pytest.mark.parametrize("goes_on", [False, True])
@pytest.mark.parametrize("then", ["cancels", "stops", "waits"])
async def test_buyer_cannot_avoid_the_deposit_by_starting_without_plugging_in(
    town: Town, then: str, goes_on: bool
) -> None:
    """The hold is real, but it is sent from far away."""
    async with town.playing(step_s=0.25), open_shop(town, MILL) as shop, shopper(town) as anna:
        anna.desk.goes_on = goes_on
        session = await reserve(anna)
        await town.clock.sleep(DRIVE_S)
        with mock.patch(
            "charger_agent.sale.delivery.cable_of", return_value=None
        ):  # Nobody plugs in.
            if then == "cancels":  # Right behind the start, before the seller has seen the hold.
                with mock.patch.object(PaymentCollector, "look_up", mock.AsyncMock()):
                    assert await session.begin(22_000)
                    await session.do(lambda now: session._dialogue.cancel("it was a trick", now))
                    await town.clock.sleep(1)
            else:
                assert await session.begin(22_000)
            if then == "stops":
                await town.clock.sleep(5)
                await session.stop("it was a trick")
            memory = await session.result()
        await town.until_idle(shop.desk)

    assert GRANT - town.balance("anna") == memory.paid == memory.deposit.cost
    await town.check_books("anna", "mill")


@pytest.mark.parametrize("fails", [False, True])
async def test_car_that_arrives_for_its_reservation_owes_no_deposit(
    town: Town, fails: bool
) -> None:
    """It pays for its charge, or nothing if the device does not start."""
    async with town.playing(step_s=0.25), open_shop(town, MILL) as shop, shopper(town) as anna:
        session = await reserve(anna)
        await town.clock.sleep(DRIVE_S)
        if fails:
            shop.backend.drivers["left"].enable = mock.AsyncMock(side_effect=OSError("it is off"))
        assert await session.begin(22_000)
        memory = await session.result()
        await town.until_idle(shop.desk)

    assert memory.bill.usage.energy_wh == (0 if fails else 1_000)
    assert GRANT - town.balance("anna") == (0 if fails else memory.bill.total)
    await town.check_books("anna", "mill")


async def test_reservation_survives_a_graceful_restart_of_the_site(town: Town) -> None:
    async with town.playing(step_s=0.25), shopper(town) as anna:
        anna.desk.goes_on = True
        async with open_shop(town, MILL) as shop:
            session = await reserve(anna)
            await shop.desk.wind_up()
        async with open_shop(town, MILL):
            await town.clock.sleep(5)
            assert await session.begin(22_000)
            assert (await session.result()).bill.usage.energy_wh == 1_000
