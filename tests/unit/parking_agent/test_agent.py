"""A car park and a toll gate make themselves known, and sell until they are told to stop."""

import asyncio
import random
from pathlib import Path

import pytest
import structlog

from ledger_core import KeyPair
from parking_agent.agent import ParkingAgent, parking_device_host
from parking_agent.drivers.simulated import SimulatedGate
from parking_agent.toll import TollAgent
from tangleway.negotiation import Needs, Service, State
from tangleway.runtime import EarlyPorts, MemoryJournal, SystemClock
from tangleway.runtime.clock import pass_turns
from tests.support.town.shopper import PARK, shopper
from tests.support.town.shops import TOLL, car_park, gate
from tests.support.town.town import Town


async def test_car_park_advertises_its_bays_and_settles_a_session_on_shutdown(town: Town) -> None:
    async with (
        town.playing(),
        shopper(town) as anna,
        town.runtime(car_park(), "car_park") as runtime,
    ):
        serving = asyncio.create_task(ParkingAgent(car_park(), runtime).run())
        (advert,) = await anna.runtime.discovery.find("car_park", within_s=5)
        assert (advert.agent, advert.details["bays"]) == ("square", 2)
        session = await anna.agree(Service.PARK, PARK)
        assert await session.begin(0)
        await town.clock.sleep_story(600)
        serving.cancel()
        await asyncio.gather(serving, return_exceptions=True)
        assert (await session.result()).state is State.SETTLED

    await town.check_books("anna", "square")


async def test_car_park_counts_as_offline_only_if_both_broker_and_node_are_down(town: Town) -> None:
    async with town.playing(), town.runtime(car_park(), "car_park") as runtime:
        agent, link = ParkingAgent(car_park(), runtime), runtime.discovery._link
        serving = asyncio.create_task(agent.run())
        await town.clock.sleep(1)
        link.lose()
        assert not await agent._backend.lacks_network()
        town.ledger.offline = 10**9
        assert await agent._backend.lacks_network()
        link.find_again()
        assert not await agent._backend.lacks_network()
        town.ledger.offline = 0
        serving.cancel()
        await asyncio.gather(serving, return_exceptions=True)


async def test_a_car_park_is_ready_only_when_its_barriers_are_connected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The agent reports "ready" as soon as its devices are open and its node has answered."""
    connected: list[SimulatedGate] = []

    async def connect_slowly(barrier: SimulatedGate) -> None:
        await pass_turns()
        connected.append(barrier)

    monkeypatch.setattr(SimulatedGate, "open", connect_slowly)
    early = EarlyPorts(
        KeyPair.generate(),
        clock=SystemClock(),
        random=random.Random(1),
        journal=MemoryJournal(),
        log=structlog.get_logger(),
    )
    async with parking_device_host(car_park(key_file=str(tmp_path / "site.key"))).open(early):
        assert len(connected) == 2


async def test_toll_gate_advertises_its_prices_and_collects_a_toll(town: Town) -> None:
    async with town.playing(), shopper(town) as anna, town.runtime(gate(), "toll") as runtime:
        serving = asyncio.create_task(TollAgent(gate(), runtime).run())
        (advert,) = await anna.runtime.discovery.find("toll", within_s=5)
        assert advert.details.items() >= {"classes": {"car": TOLL}}.items()
        session = await anna.agree(Service.TOLL, Needs())
        await session.pay()
        assert (await session.result()).paid == TOLL
        serving.cancel()
        await asyncio.gather(serving, return_exceptions=True)

    await town.check_books("anna", "gate")
