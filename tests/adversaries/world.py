"""A town on virtual time: its agents run as fast as they can, and the same way each time."""

import asyncio
import hashlib
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from functools import lru_cache, partial
from typing import Any, TypeVar

import msgspec
import pytest

import vehicle_agent.simulated.agent
import vehicle_agent.simulated.steps.stays
from ledger_core import KeyPair, Kind, keys, remembered_signatures
from scenarios.simulation.clock import SimulatedClock
from scenarios.simulation.loop import VirtualLoop
from scenarios.simulation.play import rare_collections
from scenarios.simulation.telemetry import unlogged
from tangleway.negotiation import State
from tangleway.runtime import AgentSettings, Entry, MemoryJournal, Telemetry
from tangleway.runtime.discovery import discovery, presence
from tangleway.runtime.ledger import checks, wallet
from tangleway.runtime.links import link, memory_link
from tangleway.runtime.sessions.buyer import purchase
from tangleway.runtime.sessions.seller import meter_polling
from tests.adversaries.script import Script
from tests.adversaries.seller import AnySeller
from tests.support.patience import beside
from tests.support.town import town as market_town
from tests.support.town.town import Town, key_of
from tests.support.town.villains import running_agent
from vehicle_agent.simulated.progress import NOTE, Progress

SELDOM = (
    (vehicle_agent.simulated.agent, "TELEMETRY_S", 300.0),
    (vehicle_agent.simulated.steps.stays, "LOOK_AGAIN_S", 5.0),
    (presence, "RESTORE_INTERVAL_S", 60.0),
    (discovery, "LIFETIME_S", 3_600),
    (discovery, "REFRESH_S", 1_200.0),
    (discovery, "CHECK_S", 1_200.0),
    (purchase, "FOLLOW_S", 60.0),
    (checks, "ASK_AGAIN_S", 20.0),
    (wallet, "TRY_AGAIN_S", 2.0),
    (meter_polling, "POLL_MAX_S", 1.0),
)
"""How often agents send news, advertise, read meters and ask the ledger in a play: more often would
cost most of the processor's time, and no promise is about so few seconds. [s]"""


class SilentTelemetry(Telemetry):
    """Telemetry that nobody reads."""

    tells_messages = False


CHEAP = (
    (market_town, "Telemetry", partial(SilentTelemetry, is_silent=True)),
    (memory_link, "matches", lru_cache(10_000)(link.matches)),
)
"""Other work that no promise depends on."""

BEGAN_US = 1_800_000_000_000_000
"""When each play begins. [µs since 1970]"""

OFFLINE = 10**9
"""Requests that a node does not answer while it is away: all."""

OFFLINE_MAX_S = 1_200
"""How long the node is away in all: the time that partners may wait contains this. [s]"""

LOOK_S = 5
"""How often is looked whether a play is over. [s]"""

TROUBLE_S = 20
"""How often the node may vanish. [s]"""

CRASHES = {f"after {seconds} s": seconds for seconds in (1, 20, 75, 90, 120, 300, 900)}
"""When an agent's program may crash, counted from its start. [s]"""

LAST_WRITES = {
    f"before it writes down {what}": what
    for what in (
        *(state for state in State if state is not State.NEW),
        *(name for name in Progress.__struct_fields__ if not name.startswith("noted")),
    )
}
"""Where else it may crash: a dialogue has reached a state, or the car's own notes change."""

Scene = Callable[[Town, Script], Coroutine[Any, Any, str | None]]
"""Plays something, and returns which promise was broken, or None."""

ResultT = TypeVar("ResultT")


def clock_of(loop: asyncio.AbstractEventLoop) -> Any:
    """Return a clock whose scenario begins now, as in a program without `clock.epoch_us`."""
    return SimulatedClock(loop, began_us=BEGAN_US, began_simulated_s=-loop.time(), speed=1)


def sign_quickly(pair: KeyPair, message: bytes) -> bytes:
    """Sign with a hash in place of Ed25519, in a fiftieth of the time.

    A signature counts only if it was made here with its key: see `remembered_signatures`.
    """
    signature = hashlib.blake2b(message, key=pair.seed, digest_size=64).digest()
    for witness in keys._WITNESSES:
        witness(pair.public_key, bytes(message), signature)
    return signature


def play_in_town(scenario: Callable[[Town], Coroutine[Any, Any, ResultT]]) -> ResultT:
    """Play a scenario in a town of its own, and return what came of it."""
    loop = VirtualLoop()
    asyncio.set_event_loop(loop)
    with (
        pytest.MonkeyPatch.context() as patch,
        rare_collections(),
        unlogged(),
        remembered_signatures(),
    ):
        for module, name, value in (*SELDOM, *CHEAP):
            patch.setattr(module, name, value)
        try:
            town = Town(speed=1)  # The ledger's first record is looked at by libsodium itself.
            patch.setattr(KeyPair, "sign", sign_quickly)
            town.clock = town.ledger.clock = clock_of(loop)
            return loop.run_until_complete(scenario(town))
        finally:
            loop.end()
            asyncio.set_event_loop(None)
            if loop.failure:  # The loop would only say that it has stopped.
                raise loop.failure


def paid_to(town: Town, name: str) -> int:
    """Return what has gone to an account in all. [base units]"""
    key, ledger, amount = key_of(name).public_key, town.ledger, 0
    for each in ledger.records.values():
        record = each.record
        if record["kind"] == Kind.TRANSFER and record["target"].tobytes() == key:
            amount += int(record["amount"])
        elif record["kind"] == Kind.SETTLE:
            hold = ledger.holds[record["target"].tobytes()].hold
            amount += int(record["amount"]) if hold.payee == key else 0
    return amount


async def happens(holds: Callable[[], bool], *, within_s: float) -> bool:
    """Wait until something holds, and return whether it did in time. [s]"""
    clock = clock_of(asyncio.get_running_loop())
    while not holds():
        if clock.story_s() >= within_s:
            return False
        await clock.sleep(LOOK_S)
    return True


async def cash_all(town: Town, *sellers: AnySeller) -> None:
    """Let sellers hand in all that was signed for them, as who steals does in the end."""
    town.ledger.offline = 0
    for seller in sellers:
        await seller.cash_all()


async def _node_in_trouble(town: Town, script: Script) -> None:
    """Let the node be away when the script says so."""
    outages, left_s = {"for 20 s": 20, "for 2 min": 120, "for 20 min": OFFLINE_MAX_S}, OFFLINE_MAX_S
    while True:
        offline_s = min(left_s, script.strikes("the node is away", outages) or 0)
        left_s -= offline_s
        town.ledger.offline = OFFLINE if offline_s else 0
        await town.clock.sleep(offline_s or TROUBLE_S)


class FrailJournal(MemoryJournal):
    """A journal before one of whose writes the program dies."""

    def __init__(self) -> None:
        super().__init__()
        self.dies_before: str | None = None
        """What is not written any more: a state, or a field of the car's notes."""
        self.has_died = asyncio.Event()
        self._power = asyncio.Event()
        """Never comes back; kept here, since Python drops tasks that nothing refers to."""

    async def note(self, name: str, value: bytes | None) -> None:
        """Write a note."""
        if self.dies_before and name == NOTE and value is not None:
            before = msgspec.json.decode(self._notes.get(NOTE, b"{}"))
            now = msgspec.json.decode(value)
            await self._die_at(*(name for name in now if now[name] != before.get(name)))
        await super().note(name, value)

    async def save(self, entry: Entry, **options: Any) -> None:
        """Write what has happened in a dialogue."""
        await self._die_at(entry.state)
        await super().save(entry, **options)

    async def _die_at(self, *news: str) -> None:
        if self.dies_before in news:
            self.has_died.set()
            await self._power.wait()


@asynccontextmanager
async def troubled(
    town: Town, settings: AgentSettings, role: str, script: Script, **notes: bytes
) -> AsyncIterator["asyncio.Task[None]"]:
    """Let an agent live that may crash and start again, with a node that may be away.

    Its journal begins with some notes.
    """
    loop = asyncio.get_running_loop()

    journal = town.journals[settings.name] = FrailJournal()
    for name, value in notes.items():
        await journal.note(name, value)

    async def run() -> None:
        while True:
            shared, town.clock = town.clock, clock_of(loop)
            journal.dies_before = script.strikes(f"the {role}'s program crashes", LAST_WRITES)
            journal.has_died.clear()
            async with running_agent(town, settings, role) as life:
                town.clock = shared
                crash_s = script.strikes(f"the {role}'s computer fails", CRASHES)
                dying = asyncio.create_task(journal.has_died.wait())
                ways = {life, dying}
                await asyncio.wait(ways, timeout=crash_s, return_when=asyncio.FIRST_COMPLETED)
                dying.cancel()
                if life.done():
                    return life.result()
            await town.clock.sleep(script.pick("it is off for", 2, {"100 s": 100, "10 min": 600}))

    async with beside(_node_in_trouble(town, script)), beside(run()) as life:
        yield life
        if life.done():
            life.result()
