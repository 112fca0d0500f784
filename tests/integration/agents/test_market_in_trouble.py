"""Buyers against sellers when nodes vanish, agents are restarted, and answers are lost."""

import asyncio
from contextlib import suppress

import pytest

from ledger_core import Kind
from parking_agent import Position
from parking_agent.gates.toll_seller import Outcome
from tangleway.negotiation import Needs, Service, State
from tangleway.runtime import BuyerSession, JournalUnavailableError, MemoryJournal
from tests.support.town.shopper import CHARGE, PARK, Shopper, shopper
from tests.support.town.shops import Shop, car_park, charger, gate, open_shop
from tests.support.town.town import GRANT, Town


async def delivering(town: Town, anna: Shopper, service: Service, needs: Needs) -> BuyerSession:
    """Return a session in whose delivery some vouchers have been handed over."""
    session = await anna.agree(service, needs)
    assert await session.begin(22_000)
    while session.memory.vouched < 4:
        await town.clock.sleep(0.1)
    return session


async def delivered(town: Town, session: BuyerSession, energy_wh: int) -> None:
    """Wait until so much energy is on the bill. [Wh]"""
    while session.memory.bill.usage.energy_wh < energy_wh:
        await town.clock.sleep(0.05)


@pytest.mark.parametrize("offline", [1, 5, 40])
async def test_session_settles_normally_despite_short_node_outages(
    town: Town, offline: int
) -> None:
    """Unanswered requests are retried, at any point of the session."""
    async with town.playing(), open_shop(town, charger()), shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        town.ledger.offline = offline
        assert await session.begin(22_000)
        for energy_wh in (1_000, 4_800):
            await delivered(town, session, energy_wh)
            town.ledger.offline = offline
        memory = await session.result()
        assert memory.state is State.SETTLED
        assert memory.bill.usage.energy_wh >= CHARGE.energy_wh

    await town.check_books("anna", "mill")


async def test_lost_ledger_responses_cause_no_double_payment(town: Town) -> None:
    """The retry finds the transaction that was already accepted."""
    async with town.playing(), open_shop(town, charger()), shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        town.ledger.lost_answers = 2
        assert await session.begin(22_000)
        await delivered(town, session, 4_800)
        town.ledger.lost_answers = 2
        assert (await session.result()).state is State.SETTLED

    assert town.ledger.kinds() == [Kind.HOLD, Kind.SETTLE]
    await town.check_books("anna", "mill")


async def test_hold_accepted_without_a_response_is_released_by_the_seller(town: Town) -> None:
    async with town.playing(), open_shop(town, charger()), shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        town.ledger.lost_hold = 150
        assert not await session.begin(22_000)
        assert session.memory.state is State.CLOSING
        assert (await session.result()).state is State.RELEASED

    assert town.ledger.kinds() == [Kind.HOLD, Kind.RELEASE]
    await town.check_books("anna", "mill")


async def test_hold_that_never_reached_the_ledger_fails_the_session(town: Town) -> None:
    """When the node is back and does not know the hold, its sequence number is used up."""
    async with town.playing(), open_shop(town, charger()), shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        town.ledger.dropped_hold = 150
        assert not await session.begin(22_000)
        assert session.memory.state is State.CLOSING
        assert (await session.result()).state is State.FAILED

    assert town.ledger.kinds() == [Kind.DATA]
    await town.check_books("anna", "mill")


async def test_buyer_reclaims_the_expired_hold_of_a_vanished_seller(town: Town) -> None:
    """It needs no help from the seller, and cannot do so before the expiry."""
    async with town.playing(), shopper(town) as anna:
        async with open_shop(town, charger()):
            session = await delivering(town, anna, Service.CHARGE, CHARGE)
        memory = await session.result()
        assert memory.state is State.RECLAIMED
        assert town.clock.now_us() >= memory.hold_until_us

    assert town.balance("anna") == GRANT
    assert town.ledger.kinds() == [Kind.HOLD, Kind.RECLAIM]


@pytest.mark.parametrize("port", [0, 1])
async def test_seller_restarted_mid_session_is_paid_once_for_its_last_saved_reading(
    town: Town, port: int
) -> None:
    """It may come back on the same port or on another."""
    async with town.playing(limit_s=60), shopper(town) as anna:
        async with open_shop(town, charger()) as shop:
            session = await delivering(town, anna, Service.CHARGE, CHARGE)
            seen = shop.desk._open[session.memory.dialogue].memory.latest
        async with open_shop(town, charger(), port=port) as shop:
            memory = await session.result()
            assert memory.state is State.SETTLED
            assert (memory.latest.energy_wh, memory.latest.time_s) == (seen.energy_wh, seen.time_s)
            await town.until_idle(shop.desk)
            assert shop.backend.site.occupancy == 0

    await town.check_books("anna", "mill")


async def test_outlet_reservation_survives_a_seller_restart(town: Town) -> None:
    async with town.playing(), shopper(town) as anna:
        async with open_shop(town, charger()):
            session = await anna.agree(Service.CHARGE, CHARGE)
        async with open_shop(town, charger()) as shop:
            await town.clock.sleep(0.1)
            assert shop.backend.site.occupancy == 1
            assert await anna.offers(Service.CHARGE, CHARGE) == {}
            assert await session.begin(22_000)
            assert (await session.result()).state is State.SETTLED

    await town.check_books("anna", "mill")


async def test_a_car_is_let_out_after_a_restart_of_the_car_park(town: Town) -> None:
    """Its parking session continues in the same agreement, and the exit opens once it is paid."""
    async with town.playing(), shopper(town) as anna:
        async with open_shop(town, car_park()):
            session = await delivering(town, anna, Service.PARK, PARK)
            before = session.memory.bill.total
        async with open_shop(town, car_park()) as shop:
            await town.clock.sleep(5)
            assert session.memory.state is State.DELIVERING
            assert shop.backend.car_park.occupancy == 0.5
            await session.stop("the car leaves")
            memory = await session.result()
            assert memory.state is State.SETTLED
            assert memory.paid == memory.bill.total > before
            await town.until_idle(shop.desk)
            assert await shop.backend.gates["exit"].position() is Position.OPEN
            assert shop.backend.car_park.occupancy == 0
            assert shop.backend.status["unpaid"] == shop.backend.status["owed"] == 0

    await town.check_books("anna", "square")


@pytest.mark.parametrize("crash_after", ["confirmed", "holding", "started", "vouchers"])
async def test_restarted_buyer_settles_or_cancels_its_open_session(
    town: Town, crash_after: str
) -> None:
    """Whatever was open is paid, released or cancelled, and nothing stays on hold."""

    async def run() -> None:
        async with shopper(town) as anna:
            session = await anna.agree(Service.CHARGE, CHARGE)
            match crash_after:
                case "holding":
                    town.ledger.offline = 1_000_000
                    beginning = asyncio.create_task(session.begin(22_000))
                    beginning.add_done_callback(asyncio.Task.cancelled)
                case "started" | "vouchers":
                    assert await session.begin(22_000)
            while crash_after == "vouchers" and session.memory.vouched < 4:
                await town.clock.sleep(0.1)
            reached.set()
            await asyncio.Event().wait()

    reached = asyncio.Event()

    async with town.playing(), open_shop(town, charger()) as shop:
        life = asyncio.create_task(run())
        await reached.wait()
        await town.clock.sleep(0.3)
        life.cancel()
        with suppress(asyncio.CancelledError):
            await life
        town.ledger.offline = 0
        async with shopper(town) as anna:
            (session,) = await anna.desk.resume()
            await session.result()
        await town.until_idle(shop.desk)
        assert shop.backend.site.occupancy == 0

    await town.check_books("anna", "mill")
    (entry,) = await town.entries("anna")
    is_paid = crash_after in {"started", "vouchers"}
    assert (entry.state == "settled", entry.paid > 0) == (is_paid, is_paid)


async def test_a_toll_whose_gate_is_restarted_is_paid_once(town: Town) -> None:
    """The gate submits the same transfer again, and opens when the ledger has it."""
    async with town.playing(), shopper(town) as anna:
        async with open_shop(town, gate()) as shop:
            session = await anna.agree(Service.TOLL, Needs())
            town.ledger.lost_transfer = 1_000
            paying = asyncio.create_task(session.pay())
            await town.clock.sleep(0.2)
            assert shop.backend.gate.passages[0].outcome is Outcome.SEEN
        town.ledger.offline = 0
        async with open_shop(town, gate()) as shop:
            await paying
            assert (await session.result()).state is State.SETTLED
            await town.until_idle(shop.desk)
            assert shop.backend.gate.passages[0].outcome is Outcome.PASSED

    assert town.ledger.kinds() == [Kind.TRANSFER]
    await town.check_books("anna", "gate")


class BrokenJournal(MemoryJournal):
    """A journal whose disk is full after some entries."""

    left = 3

    async def save(self, *arguments: object, **named: object) -> None:
        """Keep an entry, as long as there is room."""
        self.left -= 1
        if self.left < 0:
            raise JournalUnavailableError("journal.db: the disk is full; make room")
        await super().save(*arguments, **named)  # type: ignore[arg-type]


async def test_a_buyer_whose_journal_fails_ends_with_that_error(town: Town) -> None:
    """Nothing continues without being stored, and nothing hangs."""
    town.journals["anna"] = BrokenJournal()

    async def scenario() -> None:
        async with open_shop(town, charger()), shopper(town) as anna:
            session = await anna.agree(Service.CHARGE, CHARGE)
            await session.begin(22_000)
            await session.result()

    with pytest.raises(JournalUnavailableError, match="the disk is full"):
        await town.play(scenario())
    assert town.balance("anna") + town.ledger.ledger.holds_total == GRANT


async def test_a_seller_whose_journal_fails_ends_with_that_error(town: Town) -> None:
    """The seller stops serving, and the buyer's negotiation ends by its timeouts."""
    town.journals["mill"] = journal = BrokenJournal()
    journal.left = 0  # A seller's first entry is the acceptance.

    async def scenario() -> Shop:
        async with open_shop(town, charger()) as shop, shopper(town) as anna:
            (session,) = (await anna.offers(Service.CHARGE, CHARGE)).values() or [None]
            if session is not None:
                assert not await session.accept()
            with pytest.raises(JournalUnavailableError, match="the disk is full"):
                await shop.serving
        return shop

    with suppress(JournalUnavailableError):
        await town.play(scenario())
    assert [entry.ended for entry in await town.entries("anna")] == [True]
