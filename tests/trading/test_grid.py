"""Capacity of a feeder: who books it may draw it, and it is never there twice."""

import asyncio
from types import SimpleNamespace

import pytest

from charger_agent.settings import BookingSettings
from tangleway.capacity import QUARTER_S, ImportCapacity, OperatorSettings
from tangleway.extras.grid.agent import CREDIT_NOTE
from tangleway.extras.grid.buyer import CapacityBuyer, granted
from tangleway.negotiation import State
from tangleway.runtime import (
    AgentSettings,
    BuyerSession,
    ClockSettings,
    CorrectedClock,
    MemoryLink,
    end_tasks,
)
from tests.support.patience import beside
from tests.support.shares import slow_after
from tests.support.town.shopper import shopper
from tests.support.town.town import GRANT, LEDGER, Town, key_of
from tests.trading.feeder import PRICE, SPEED, book, feeder, open_feeder


async def test_site_pays_for_booked_capacity_whether_or_not_it_is_used() -> None:
    """Half an hour of 40 kW costs 20 kW for an hour, used or not."""
    town = await Town.of("north", speed=SPEED)

    async with (
        town.playing(),
        open_feeder(town, feeder()) as agent,
        shopper(town, "north") as buyer,
    ):
        session = await book(buyer, agent, 40_000, 40_000)
        assert isinstance(session, BuyerSession)
        memory = await session.result()
        assert memory.state is State.SETTLED
        assert memory.bill.usage.time_s <= 2 * QUARTER_S + 60

    paid = GRANT - town.balance("north")
    assert 0.95 * 20 * PRICE <= paid <= 20 * PRICE


@pytest.mark.parametrize("back_s", slow_after(1, [3_600, -3_600, 2]))
async def test_jump_of_the_feeders_clock_does_not_end_a_booking(
    back_s: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The site keeps its power, and pays for what it has booked: the ledger knows the time."""
    town = await Town.of("north", speed=1)
    right, clock = town.clock, CorrectedClock(town.clock)

    async def info() -> SimpleNamespace:
        return SimpleNamespace(at_us=right.now_us())

    monkeypatch.setattr(town.ledger, "info", info, raising=False)
    async with town.playing(2 * QUARTER_S, step_s=0.25):
        town.clock = clock  # type: ignore[assignment]
        async with open_feeder(town, feeder(clock=ClockSettings())) as agent:
            town.clock = right
            async with shopper(town, "north") as buyer:
                session = await book(buyer, agent, 40_000)
                assert isinstance(session, BuyerSession)
                while not granted(session.memory)[0]:
                    await town.clock.sleep(0.1)
                clock.ahead_us = lambda: back_s * 1_000_000
                memory = await session.result()

    assert (memory.state, memory.reason) == (State.SETTLED, "the booked time is over")
    assert memory.bill.usage.capacity_wh == pytest.approx(10_000, rel=0.05)


async def test_capacity_is_not_sold_twice() -> None:
    """The second buyer gets what is left, and the third is refused."""
    town = await Town.of("north", "south", speed=SPEED)

    async with (
        town.playing(),
        open_feeder(town, feeder()) as agent,
        shopper(town, "north") as north,
        shopper(town, "south") as south,
    ):
        first = await book(north, agent, 40_000)
        second = await book(south, agent, 40_000)
        assert isinstance(first, BuyerSession)
        assert isinstance(second, BuyerSession)
        assert second.terms.limits.capacity.powers_w == (10_000,)
        assert await book(south, agent, 40_000) == "no capacity is left in these quarter hours"


async def test_site_limit_follows_the_granted_capacity_and_drops_when_the_feeder_goes_offline() -> (
    None
):
    """It falls to its minimum when the feeder vanishes, and never has more than was granted."""
    town = await Town.of("north", speed=SPEED)
    settings = AgentSettings(
        name="north",
        network="town",
        key_file="unused",
        ledger=LEDGER,
        clock=ClockSettings(speed=SPEED),
    )
    capacity = ImportCapacity(80_000, clock=town.clock)

    async with town.playing(), town.runtime(settings, "charger") as runtime:
        buyer = CapacityBuyer(
            BookingSettings(feeder="street", minimum_w=10_000),
            runtime,
            capacity=capacity,
            needs_w=lambda _left_s: [30_000] * 4,
        )
        assert capacity.power_w() == 10_000
        buying = asyncio.create_task(buyer.run())
        async with open_feeder(town, feeder()) as agent:
            while capacity.power_w() == 10_000:
                await capacity.changed()
            assert capacity.power_w() == 40_000
            await town.clock.sleep_story(2 * QUARTER_S)
            assert capacity.power_w() == 40_000
            assert agent.trade.status["granted_w"] == 30_000
        vanished_s = town.clock.story_s()
        while capacity.power_w() > 10_000:
            await capacity.changed()
        assert town.clock.story_s() - vanished_s <= feeder().slice_s
        buying.cancel()
        await asyncio.gather(buying, return_exceptions=True)


async def test_released_capacity_is_resold_only_once_the_previous_buyer_may_no_longer_draw_it() -> (
    None
):
    """The previous buyer may have crashed and still be drawing power."""
    town = await Town.of("north", "south", speed=SPEED)

    async with (
        town.playing(),
        open_feeder(town, feeder()) as agent,
        shopper(town, "north") as north,
        shopper(town, "south") as south,
    ):
        first = await book(north, agent, *[50_000] * 4)
        assert isinstance(first, BuyerSession)
        while not granted(first.memory)[0]:
            await town.clock.sleep(0.1)
        await town.clock.sleep(1)
        _, believed_s = granted(first.memory)
        await first.stop("it has changed its mind")
        await first.result()
        second = await book(south, agent, *[50_000] * 4)
        assert isinstance(second, BuyerSession)
        while not granted(second.memory)[0]:
            await town.clock.sleep(0.1)
        assert town.clock.story_s() >= believed_s


async def test_buyer_that_stops_paying_loses_its_capacity() -> None:
    """It gets at most one unpaid slice."""
    town = await Town.of("north", speed=SPEED)

    async with (
        town.playing(),
        open_feeder(town, feeder()) as agent,
        shopper(town, "north") as north,
    ):
        session = await book(north, agent, *[50_000] * 4)
        assert isinstance(session, BuyerSession)
        session._dialogue.voucher_signed = lambda *_: []
        await session.result()
        await town.clock.sleep_story(feeder().slice_s)
        assert agent.trade.status["granted_w"] == 0
        (entry,) = await town.entries("street")
        assert entry.quantity <= 50_000 * feeder().slice_s / 3600


async def test_feeder_obeys_the_grid_operators_limit_and_cuts_interruptible_capacity_first() -> (
    None
):
    """If the operator goes silent, the failsafe limit applies."""
    town = await Town.of("north", "south", speed=SPEED)
    settings = feeder(limit_topic="grid/limit", failsafe_w=60_000, silent_s=300)
    said_w = 100_000

    async def say(operator: MemoryLink) -> None:
        while True:
            operator.publish("grid/limit", str(said_w).encode())
            await town.clock.sleep_story(60)

    async with (
        town.playing(),
        MemoryLink(town.broker) as operator,
        open_feeder(town, settings) as agent,
        shopper(town, "north") as north,
        shopper(town, "south") as south,
    ):
        saying = asyncio.create_task(say(operator))
        await town.clock.sleep_story(120)
        firm = await book(north, agent, *[20_000] * 4)
        loose = await book(south, agent, *[30_000] * 4, interruptible=True)
        assert isinstance(firm, BuyerSession)
        assert isinstance(loose, BuyerSession)
        while not (granted(firm.memory)[0] and granted(loose.memory)[0]):
            await town.clock.sleep(0.1)
        said_w = 75_000
        while granted(loose.memory)[0] != 5_000:
            await town.clock.sleep(0.1)
        assert granted(firm.memory)[0] == 20_000
        assert agent.trade.limit_w == 100_000  # Until the last old lease has expired.
        await town.clock.sleep_story(agent.trade.lease_s + 10)
        assert agent.trade.limit_w == 75_000
        await end_tasks(saying)
        await town.clock.sleep_story(settings.silent_s + agent.trade.lease_s + 70)
        assert agent.trade.limit_w == 60_000
        assert granted(firm.memory)[0] == 10_000


async def test_feeder_with_a_failsafe_of_0_w_drops_to_0_w_when_the_operator_goes_silent() -> None:
    """A failsafe of 0 W is a limit, not the absence of one."""
    town = Town(speed=SPEED)
    settings = feeder(limit_topic="grid/limit", failsafe_w=0, silent_s=60)

    async with (
        town.playing(),
        MemoryLink(town.broker) as operator,
        open_feeder(town, settings) as agent,
    ):
        capacity = agent.trade.capacity
        while capacity.power_w() != 75_000:
            operator.publish("grid/limit", b"75000")
            await town.clock.sleep(0.05)
        await town.clock.sleep_story(settings.silent_s + 10)
        assert capacity.power_w() == 0


async def test_site_releases_capacity_that_it_no_longer_needs() -> None:
    """After its cars have left, it no longer pays for capacity."""
    town = await Town.of("north", speed=SPEED)
    clock = ClockSettings(speed=SPEED)
    settings = AgentSettings(
        name="north", network="town", key_file="unused", ledger=LEDGER, clock=clock
    )
    needs_w = [30_000] * 8

    async with (
        town.playing(),
        town.runtime(settings, "charger") as runtime,
        open_feeder(town, feeder()),
    ):
        capacity = ImportCapacity(80_000, clock=town.clock)
        booking = BookingSettings(feeder="street", minimum_w=10_000)
        buyer = CapacityBuyer(booking, runtime, capacity=capacity, needs_w=lambda _left_s: needs_w)
        buying = asyncio.create_task(buyer.run())
        while capacity.power_w() == 10_000:
            await capacity.changed()
        needs_w[:] = [0] * 8
        left_s = town.clock.story_s()
        while capacity.power_w() > 10_000:
            await capacity.changed()
        assert town.clock.story_s() - left_s < QUARTER_S
        await end_tasks(buying)

    (entry,) = await town.entries("north")
    assert entry.reason == "it is no longer needed"
    assert entry.paid == GRANT - town.balance("north")


async def test_site_reclaims_an_expired_hold_that_its_lost_journal_no_longer_knows() -> None:
    """Its feeder has never closed that hold."""
    town = await Town.of("north", speed=SPEED)
    settings = AgentSettings(name="north", network="town", key_file="unused", ledger=LEDGER)
    target = key_of("street").public_key

    async with town.playing(), town.runtime(settings, "charger") as runtime:
        async with runtime.wallet.turn():
            hold = await runtime.wallet.sign_hold(
                target=target, amount=500, digest=bytes(32), valid_for_s=1
            )
            await runtime.wallet.submit(hold)
        await town.clock.sleep(2)
        assert town.balance("north") == GRANT - 500
        buyer = CapacityBuyer(
            BookingSettings(feeder="street", minimum_w=10_000),
            runtime,
            capacity=ImportCapacity(80_000, clock=town.clock),
            needs_w=lambda _left_s: [0] * 8,
        )
        async with beside(buyer.run()):
            while town.balance("north") < GRANT:
                await town.clock.sleep(1)


async def test_feeder_obeys_limits_from_the_same_grid_operator_drivers_as_sites() -> None:
    town = Town(speed=SPEED)
    orders = {"orders": [{"at_s": 600, "limit_w": 70_000}]}
    operator = OperatorSettings(driver="simulated", options=orders, failsafe_w=60_000)

    async with town.playing(), open_feeder(town, feeder(operator=operator)) as agent:
        await town.clock.sleep_story(300)
        assert agent.trade.limit_w == 100_000
        await town.clock.sleep_story(310 + agent.trade.lease_s)
        assert agent.trade.limit_w == 70_000


async def test_guaranteed_capacity_that_was_withheld_is_credited_on_the_bill() -> None:
    """It is not billed, and the same amount of later capacity is free too."""
    town = await Town.of("north", speed=SPEED)
    settings = feeder(limit_topic="grid/limit", failsafe_w=100_000)  # It sends only changes.

    async with (
        town.playing(),
        MemoryLink(town.broker) as operator,
        open_feeder(town, settings) as agent,
        shopper(town, "north") as north,
    ):
        session = await book(north, agent, *[40_000] * 4)
        assert isinstance(session, BuyerSession)
        while granted(session.memory)[0] != 40_000:
            await town.clock.sleep(0.1)
        operator.publish("grid/limit", b"70000")
        while granted(session.memory)[0] != 20_000:
            await town.clock.sleep(0.1)
        await town.clock.sleep_story(QUARTER_S)
        assert await town.journals["street"].notes(CREDIT_NOTE)
        operator.publish("grid/limit", b"100000")
        memory = await session.result()
        assert 4_500 < memory.bill.credited_wh < 6_500
        withheld_wh = agent.trade.status["withheld_wh"]
        assert withheld_wh == pytest.approx(memory.bill.credited_wh, abs=100)
        assert memory.bill.usage.capacity_wh == pytest.approx(40_000 - 2 * withheld_wh, abs=800)
