"""A charging site makes itself known, sells until it is told to stop, and then winds up."""

import asyncio

import pytest

from charger_agent.agent import ChargerAgent
from tangleway.capacity import ConnectionSetup, OperatorSettings
from tangleway.negotiation import Service, State
from tangleway.runtime import Clock, EndpointInUseError, MemoryTransport
from tests.support.town.shopper import CHARGE, shopper
from tests.support.town.shops import charger
from tests.support.town.town import Town, key_of

pytestmark = pytest.mark.heavy


async def test_charger_is_discovered_sells_and_settles_its_session_on_shutdown(town: Town) -> None:
    async with (
        town.playing(limit_s=30),
        shopper(town) as anna,
        town.runtime(charger(), "charger") as runtime,
    ):
        serving = asyncio.create_task(ChargerAgent(charger(), runtime).run())
        (advert,) = await anna.runtime.discovery.find("charger", within_s=5)
        assert advert.details.items() >= {"outlets": 1, "power_w_max": 22_000}.items()
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert await session.begin(22_000)
        while session.memory.vouched < 4:
            await town.clock.sleep(0.1)
        serving.cancel()
        with pytest.raises(asyncio.CancelledError):
            await serving
        memory = await session.result()
        assert (memory.state, memory.reason) == (State.SETTLED, "the seller closes")
        assert anna.runtime.discovery.adverts == {}

    await town.check_books("anna", "mill")


async def test_requests_during_shutdown_get_no_offer(town: Town) -> None:
    async with town.playing(), shopper(town) as anna, town.runtime(charger(), "charger") as runtime:
        serving = asyncio.create_task(ChargerAgent(charger(), runtime).run())
        adverts = await anna.runtime.discovery.find("charger", within_s=5)
        session = await anna.agree(Service.CHARGE, CHARGE)
        serving.cancel()
        assert await anna.desk.call(Service.CHARGE, CHARGE, adverts) == []
        await asyncio.gather(serving, return_exceptions=True)
        assert (await session.result()).state is State.CANCELLED

    await town.check_books("anna", "mill")


class Schedule:
    """A grid operator whose limits hold at times of the day."""

    clock: Clock

    def __init__(self, setup: ConnectionSetup) -> None:
        type(self).clock = setup.clock

    async def run(self, operator: object) -> None:
        """Say nothing."""


async def test_grid_operators_schedule_uses_ledger_time_not_the_local_clock(town: Town) -> None:
    """A site whose clock is an hour ahead would else draw too much for an hour."""
    settings = charger(operator=OperatorSettings(driver=f"{__name__}:Schedule"))
    async with town.playing(), town.runtime(settings, "charger") as runtime:
        ChargerAgent(settings, runtime)
        runtime.clock_offset.ahead_us = 3_600_000_000
        assert Schedule.clock.now_us() == pytest.approx(town.clock.now_us() - 3_600e6, abs=1e6)


async def test_a_port_in_use_is_an_error(town: Town) -> None:
    """The agent exits without having published an advert."""
    settings = charger(listen="tcp://127.0.0.1:41234")
    async with (
        MemoryTransport(town.network) as other,
        town.runtime(settings, "charger") as runtime,
    ):
        other.listen("tcp://127.0.0.1:41234", key_of("other"))
        with pytest.raises(EndpointInUseError):
            await ChargerAgent(settings, runtime).run()
        assert not [topic for topic in town.broker.kept if topic.endswith("advert")]
