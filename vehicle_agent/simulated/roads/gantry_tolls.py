"""Pays gantries for a simulated car: it drives on, and pays as soon as gantry and node answer."""

import asyncio
from collections.abc import Collection
from contextlib import suppress

import msgspec

from ledger_core import RefusedError, UnavailableError
from tangleway.buying import cost_of
from tangleway.negotiation import DialogueState
from tangleway.runtime import BuyerSession, JournalNotes, Runtime
from tangleway.runtime.journal.note_kinds import NoteKind
from vehicle_agent.simulated.needs import Pass
from vehicle_agent.simulated.roads.tolls import RESTART_S, TRY_AGAIN_S, Tolls


class _OwedToll(msgspec.Struct, kw_only=True):
    need: Pass
    crossed_us: int
    dialogue: str = ""
    """The latest attempt to pay it, hexadecimal."""

    @property
    def key(self) -> str:
        return f"{self.crossed_us}/{self.need.gate}"


OWED_NOTE = NoteKind("owed toll/", _OwedToll)
"""Prefix of the journal key of an `_OwedToll`; its time and its gantry follow."""


class GantryTolls:
    """The tolls that one car owes. They are paid while `run` runs."""

    def __init__(self, runtime: Runtime, tolls: Tolls) -> None:
        self._runtime = runtime
        self._tolls = tolls
        self._notes = JournalNotes(runtime.journal, OWED_NOTE)
        self._owed: asyncio.Queue[_OwedToll] = asyncio.Queue()
        self._buyer_sessions: dict[str, BuyerSession] = {}

    async def load(self, resumed: Collection[BuyerSession]) -> None:
        """Add the tolls that an earlier run has left unpaid."""
        self._buyer_sessions = {each.memory.dialogue.hex(): each for each in resumed}
        for toll in (await self._notes.all()).values():
            self._owed.put_nowait(toll)

    async def add(self, need: Pass) -> None:
        """Record that the car passes a gantry now."""
        toll = _OwedToll(need=need, crossed_us=self._runtime.clock.now_us())
        await self._notes.set(toll.key, toll)
        self._owed.put_nowait(toll)

    async def run(self) -> None:
        """Pay the tolls in turn, until cancelled."""
        while True:
            toll = await self._owed.get()
            try:
                await self._pay(toll)
            except UnavailableError:
                await self._runtime.clock.sleep(TRY_AGAIN_S)
                self._owed.put_nowait(toll)
            except RefusedError as error:
                self._runtime.log.warning(
                    "a gantry's toll stays unpaid", gate=toll.need.gate, reason=str(error)
                )
            else:
                await self._notes.set(toll.key, None)
            self._owed.task_done()

    async def finish(self) -> None:
        """Wait for the last payments for a limited time; the next run continues the rest."""
        with suppress(TimeoutError):
            async with self._runtime.clock.timeout(RESTART_S):
                await self._owed.join()

    async def _pay(self, toll: _OwedToll) -> None:
        if await self._is_paid(toll):
            return
        session = await self._tolls.agree_with_gantry(toll.need, crossed_us=toll.crossed_us)
        if session is None:
            return

        toll.dialogue = session.memory.dialogue.hex()
        self._buyer_sessions[toll.dialogue] = session
        await self._notes.set(toll.key, toll)
        await self._tolls.pay(session)
        if not await self._is_paid(toll):
            raise UnavailableError("the gantry has not collected the toll: pay it again")

    async def _is_paid(self, toll: _OwedToll) -> bool:
        """Wait for the result of the latest attempt, so that no toll is paid twice."""
        if (session := self._buyer_sessions.pop(toll.dialogue, None)) is not None:
            return cost_of(await session.result()) > 0
        entry = await self._runtime.journal.session(toll.dialogue)
        return entry is not None and cost_of(DialogueState.decode(entry.snapshot)) > 0
