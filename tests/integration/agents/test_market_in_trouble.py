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
async def test_a_node_that_is_away_for_a_while_costs_nothing(town: Town, offline: int) -> None:
    """Requests that are not answered are asked again, wherever in the session they fall."""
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


async def test_lost_answers_pay_once(town: Town) -> None:
    """Where the ledger has acted and its answer was lost, asking again finds what happened."""
    async with town.playing(), open_shop(town, charger()), shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        town.ledger.lost_answers = 2
        assert await session.begin(22_000)
        await delivered(town, session, 4_800)
        town.ledger.lost_answers = 2
        assert (await session.result()).state is State.SETTLED

    assert town.ledger.kinds() == [Kind.HOLD, Kind.SETTLE]
    await town.check_books("anna", "mill")


async def test_a_hold_whose_answer_never_came_is_followed_up(town: Town) -> None:
    """The dialogue does not end as if nothing were at stake: the seller gives the hold back."""
    async with town.playing(), open_shop(town, charger()), shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        town.ledger.lost_hold = 150
        assert not await session.begin(22_000)
        assert session.memory.state is State.CLOSING
        assert (await session.result()).state is State.RELEASED

    assert town.ledger.kinds() == [Kind.HOLD, Kind.RELEASE]
    await town.check_books("anna", "mill")


async def test_a_hold_that_never_came_to_the_ledger_ends_the_dialogue(town: Town) -> None:
    """When the node is back and does not know the hold, its number is given to something else."""
    async with town.playing(), open_shop(town, charger()), shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        town.ledger.dropped_hold = 150
        assert not await session.begin(22_000)
        assert session.memory.state is State.CLOSING
        assert (await session.result()).state is State.FAILED

    assert town.ledger.kinds() == [Kind.DATA]
    await town.check_books("anna", "mill")


async def test_a_hold_that_nobody_closes_is_reclaimed(town: Town) -> None:
    """The seller vanishes for good after the start; when the hold has expired, the buyer takes it.

    Money comes back without the seller, and not before its time.
    """
    async with town.playing(), shopper(town) as anna:
        async with open_shop(town, charger()):
            session = await delivering(town, anna, Service.CHARGE, CHARGE)
        memory = await session.result()
        assert memory.state is State.RECLAIMED
        assert town.clock.now_us() >= memory.hold_until_us

    assert town.balance("anna") == GRANT
    assert town.ledger.kinds() == [Kind.HOLD, Kind.RECLAIM]


@pytest.mark.parametrize("port", [0, 1])
async def test_a_seller_restarted_in_the_middle_gets_its_money(town: Town, port: int) -> None:
    """The last reading in its journal counts, all of it is vouched for and paid, once.

    It does not matter whether it comes back on the port where it was.
    """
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


async def test_a_promise_outlives_a_restart_of_the_seller(town: Town) -> None:
    """An outlet that was confirmed is kept for its car, and for nobody else."""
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
    """Its stay goes on in the same agreement, and the way out opens when all of it is paid."""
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
async def test_a_restarted_buyer_closes_what_it_left_open(town: Town, crash_after: str) -> None:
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
    """The gate submits the same transfer again; the way opens when the ledger has it."""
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
    """Nothing goes on that is not written down, and nobody waits for ever."""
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
    """The desk is no longer served, and the buyer's dialogue ends by its deadlines."""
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
