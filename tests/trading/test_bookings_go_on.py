"""Booked capacity and data outlive lost connections and restarts, as charges do."""

from unittest import mock

from tangleway.extras.grid.buyer import granted
from tangleway.negotiation import Needs, Service, State
from tangleway.runtime import BuyerSession, ClockSettings
from tests.support.town.shopper import shopper
from tests.support.town.sold_channel import PER_MESSAGE, reading, selling
from tests.support.town.town import GRANT, Town
from tests.trading.feeder import book, feeder, open_feeder

BOOKED_W = 40_000


def power_w(town: Town, session: BuyerSession) -> int:
    """Return the power that a site may draw now by its booking."""
    granted_w, until_s = granted(session.memory)
    return granted_w if until_s > town.clock.story_s() else 0


async def test_booked_grid_capacity_survives_a_lost_connection_and_a_restart_of_its_seller() -> (
    None
):
    town, settings = Town(speed=1), feeder(clock=ClockSettings(), listen="tcp://127.0.0.1:40002")
    await town.grant("north")
    async with town.playing(3_000, step_s=0.25), shopper(town, "north") as site:
        site.desk.goes_on = True
        async with open_feeder(town, settings) as agent:
            session = await book(site, agent, BOOKED_W, BOOKED_W, BOOKED_W)
            await town.clock.sleep(20)
            with mock.patch.object(session._connection, "send", mock.AsyncMock()):
                await town.clock.sleep(3 * settings.slice_s)
                assert power_w(town, session) == 0
            await town.clock.sleep(30)
            assert power_w(town, session) == BOOKED_W

        await town.clock.sleep(2 * settings.slice_s)
        async with open_feeder(town, settings):
            await town.clock.sleep(2 * settings.slice_s)
            assert power_w(town, session) == BOOKED_W
            await session.stop("it is no longer needed")
            memory = await session.result()

    assert (memory.state, memory.paid) == (State.SETTLED, memory.bill.total)


async def test_a_purchase_of_data_outlives_a_lost_connection() -> None:
    town = await Town.of("anna", speed=1)
    async with (
        town.playing(step_s=0.05),
        selling(town) as (publisher, _),
        reading(town, publisher.channel, "anna") as received,
        shopper(town) as anna,
    ):
        anna.desk.goes_on = True
        adverts = await anna.runtime.discovery.find("publisher", within_s=5)
        ((_, session),) = await anna.desk.call(Service.DATA, Needs(messages=300), adverts)
        assert await session.accept()
        assert await session.begin(0)
        await town.clock.sleep(5)
        with mock.patch.object(session._connection, "send", mock.AsyncMock()):
            await town.clock.sleep(40)
        assert len(received) < 300
        memory = await session.result()

    assert len(received) == memory.bill.usage.messages >= 300
    assert GRANT - town.balance("anna") == len(received) * PER_MESSAGE
