"""Messages that are sold, in a town in memory: who pays reads, and nobody else."""

import asyncio

import pytest

from tangleway.extras.channels.data_seller import MESSAGES_PER_SLICE, SLICES_OPEN
from tangleway.negotiation import Needs, Service, State
from tests.support.town.shopper import shopper
from tests.support.town.sold_channel import PER_MESSAGE, reading, selling
from tests.support.town.town import GRANT, Town

pytestmark = pytest.mark.heavy


async def buy(
    town: Town, received: list[bytes], name: str, *, count: int, pays: bool = True
) -> State:
    """Buy messages as they come; return how it has ended. Who does not pay signs once."""
    async with shopper(town, name) as buyer:
        adverts = await buyer.runtime.discovery.find("publisher", within_s=5)
        ((_, session),) = await buyer.desk.call(Service.DATA, Needs(messages=count), adverts)
        assert await session.accept()
        session.heard(0)
        if not pays:
            sign, left = session._dialogue.voucher_signed, [1]
            session._dialogue.voucher_signed = lambda *signed: (
                sign(*signed) if left and left.pop() else []
            )
        assert await session.begin(0)
        async for _ in session.progress():
            session.heard(len(received))
        return (await session.result()).state


async def test_buyers_receive_the_messages_they_pay_for_and_others_receive_none() -> None:
    town = await Town.of("anna", "ben", speed=1)
    async with selling(town) as (publisher, _):
        channel = publisher.channel
        async with (
            reading(town, channel, "anna") as annas,
            reading(town, channel, "ben") as bens,
            reading(town, channel, "eve") as eves,
        ):

            async def both() -> list[State]:
                return await asyncio.gather(
                    buy(town, annas, "anna", count=100), buy(town, bens, "ben", count=200)
                )

            assert await town.play(both()) == [State.SETTLED, State.SETTLED]
            assert eves == []
            for name, received, count in (("anna", annas, 100), ("ben", bens, 200)):
                (entry,) = await town.entries(name)
                paid = GRANT - town.balance(name)
                assert entry.quantity == paid // PER_MESSAGE
                assert count <= entry.quantity <= count + 2 * MESSAGES_PER_SLICE
                assert abs(len(received) - entry.quantity) <= MESSAGES_PER_SLICE


def unpaid(town: Town, name: str, received: list[bytes]) -> int:
    """Return how many messages somebody has read and not paid."""
    return len(received) - (GRANT - town.balance(name)) // PER_MESSAGE


async def test_buyer_that_never_pays_can_read_only_a_limited_number_of_messages() -> None:
    town = await Town.of("eve", speed=1)
    async with (
        selling(town) as (publisher, _),
        reading(town, publisher.channel, "eve") as received,
    ):
        await town.play(buy(town, received, "eve", count=500, pays=False))
        assert received
        assert unpaid(town, "eve", received) <= SLICES_OPEN * MESSAGES_PER_SLICE


async def test_new_buyer_that_falls_silent_is_billed_for_no_more_than_its_advance() -> None:
    """The seller cannot tell it from one that is offline, and receives nothing."""
    town = await Town.of("eve", speed=1)
    async with (
        selling(town) as (publisher, seller),
        reading(town, publisher.channel, "eve") as received,
    ):

        async def burst() -> None:
            while not received:
                await town.clock.sleep(0.1)
            for _ in range(500):
                seller.publish(publisher, b"at once")

        async def end(terms, *arguments, end=seller.end):
            last = await end(terms, *arguments)
            billed.append(last.messages)
            return last

        billed, seller.end = [], end
        bursting = asyncio.create_task(burst())
        await town.play(buy(town, received, "eve", count=500, pays=False))
        await bursting
    paid = (GRANT - town.balance("eve")) // PER_MESSAGE
    assert received
    assert billed == [paid] == [SLICES_OPEN * MESSAGES_PER_SLICE]


@pytest.mark.parametrize("pays", [True, False])
async def test_burst_of_messages_gives_a_buyer_no_more_unpaid_messages_than_the_limit(
    pays: bool,
) -> None:
    town, most = Town(speed=1), SLICES_OPEN * MESSAGES_PER_SLICE
    await town.grant("eve")
    async with (
        selling(town) as (publisher, seller),
        reading(town, publisher.channel, "eve") as received,
    ):

        async def stall() -> None:
            while not received:
                await town.clock.sleep(0.1)
            for _ in range(10 * most):
                seller.publish(publisher, b"at once")

        stalling = asyncio.create_task(stall())
        state = await town.play(buy(town, received, "eve", count=300, pays=pays))
        await stalling
    assert b"at once" in received
    assert unpaid(town, "eve", received) <= most
    assert (state is State.SETTLED, len(received) >= 300) == (True, pays)


@pytest.mark.parametrize(("times", "count", "pause_s"), [(6, 20, 5), (2, 200, 42)])
async def test_limit_of_unpaid_messages_applies_across_all_sessions_of_an_account(
    times: int, count: int, pause_s: int
) -> None:
    town = await Town.of("eve", speed=1)
    async with (
        selling(town) as (publisher, _),
        reading(town, publisher.channel, "eve") as received,
    ):

        async def read_on() -> None:
            async with asyncio.TaskGroup() as group:
                for _ in range(times):
                    group.create_task(buy(town, received, "eve", count=count, pays=False))
                    await town.clock.sleep(pause_s)

        await town.play(read_on(), limit_s=900)
        assert unpaid(town, "eve", received) <= SLICES_OPEN * MESSAGES_PER_SLICE


async def test_buyer_cannot_read_after_its_session_has_ended() -> None:
    town = await Town.of("eve", speed=1)
    async with (
        selling(town) as (publisher, _),
        reading(town, publisher.channel, "eve") as received,
    ):

        async def buy_little() -> None:
            for _ in range(5):
                await buy(town, received, "eve", count=1)
                await town.clock.sleep(3)

        await town.play(buy_little(), limit_s=900)
    assert len(received) * PER_MESSAGE <= GRANT - town.balance("eve")


async def test_buyer_of_one_message_can_read_exactly_one() -> None:
    town = await Town.of("eve", speed=1)
    async with (
        selling(town) as (publisher, seller),
        reading(town, publisher.channel, "eve") as received,
    ):

        async def burst() -> None:
            while not received:
                await town.clock.sleep(0.1)
            for _ in range(MESSAGES_PER_SLICE):
                seller.publish(publisher, b"at once")

        bursting = asyncio.create_task(burst())
        await town.play(buy(town, received, "eve", count=1))
        await bursting
    assert len(received) == 1
