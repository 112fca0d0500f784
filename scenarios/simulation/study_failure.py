"""Lets a seller fail in a study with no more loss than in any other simulation.

A study reads its meters rarely, bills large slices and sends limits that last a day. A site with
the usual settings has billed almost all its delivery at any moment, and its devices stop within
seconds. So a study's site catches up just before it fails.

Holds in a scenario outlast its longest `fault`. A study has none, and must not know its changes in
advance, so its holds outlast any failure of up to a day.
"""

import asyncio
import math
from collections.abc import Iterable
from contextlib import suppress

from msgspec.structs import replace

from charger_agent.agent import ChargerAgent
from ledger_core.units import S_PER_DAY
from parking_agent.agent import ParkingAgent
from scenarios.run.change_rules import are_holds_outlasted
from scenarios.schema.programs import CAR_PARK, CHARGER
from scenarios.simulation.agent_process import AgentProcess
from tangleway.negotiation import Performative
from tangleway.runtime.errors import ConnectionClosedError
from vehicle_agent.simulated.agent import VehicleAgent

FAILURE_MAX_S = S_PER_DAY
"""The longest failure that costs a study's sites no signed payment. [simulated s]"""

VOUCHER_WAIT_S = 0.05
"""The longest wait for the vouchers that answer the last bills. [real s]"""

START_WAIT_S = 1.0
"""The longest wait until a restarted site listens. [real s]"""

POLL_INTERVAL_S = 0.001
"""How often the vouchers or the restarted site are looked for. [real s]"""


def lengthen_holds(sellers: Iterable[AgentProcess], *, speed: float) -> None:
    """Let the holds of a study's sites outlast a failure, before they start."""
    outage_s = math.ceil(FAILURE_MAX_S / speed)
    for site in sellers:
        if site.agent.kind in (CHARGER, CAR_PARK):
            ledger = replace(site.settings.ledger, outage_s=outage_s)
            site.settings = replace(site.settings, ledger=ledger)


def sellers_outlasted(sellers: Iterable[AgentProcess], whom: str, lasts_s: float) -> list[str]:
    """Return the sellers whose holds may expire while a process is offline. [real s]"""
    return [
        seller.name
        for seller in sellers
        if are_holds_outlasted(
            seller.agent, whom, lasts_s=lasts_s, outage_s=seller.settings.ledger.outage_s
        )
    ]


async def prepare_failure(process: AgentProcess, *, lasts_s: float) -> float:
    """Bring a seller's bills and journal up to date; return how long that took. [real s]

    That time is a part of the failure, which `lasts_s`. [real s]
    """
    loop = asyncio.get_running_loop()
    began_s = loop.time()
    agent = process.running_agent
    if isinstance(agent, ChargerAgent | ParkingAgent) and agent.sessions is not None:
        process.is_failing = True
        sales = list(agent.sessions.running.values())
        with suppress(TimeoutError):
            async with asyncio.timeout(min(VOUCHER_WAIT_S, lasts_s / 2)):
                await asyncio.gather(*(sale.bill_now() for sale in sales))
                while any(sale.awaits_voucher for sale in sales):  # noqa: ASYNC110 (no event)
                    await asyncio.sleep(POLL_INTERVAL_S)
        process.is_failing = False
    process.journal.write_deferred()
    return loop.time() - began_s


async def repeat_stops(site: AgentProcess, cars: Iterable[AgentProcess]) -> None:
    """Tell a restarted charger at once which cars have stopped their charges meanwhile.

    A simulated outlet has no sensor for its cable, and a car's own next repetition can be
    simulated minutes away. Until then, the site would charge and bill a car that has left.
    """
    stopped = [
        session
        for car in cars
        if isinstance(agent := car.running_agent, VehicleAgent) and agent.sessions is not None
        for session in agent.sessions.unfinished
        if session.memory.partner == site.key_pair.public_key
        and session.memory.said is Performative.STOP
    ]
    if site.agent.kind != CHARGER or not stopped:
        return
    with suppress(TimeoutError):
        async with asyncio.timeout(START_WAIT_S):
            while not _listens(site):  # noqa: ASYNC110 (no event)
                await asyncio.sleep(POLL_INTERVAL_S)
    for session in stopped:
        with suppress(ConnectionClosedError):  # The car's agent may have ended meanwhile.
            await session.send(session.memory.last_frame)


def _listens(site: AgentProcess) -> bool:
    agent = site.running_agent
    return isinstance(agent, ChargerAgent) and agent.sessions is not None
