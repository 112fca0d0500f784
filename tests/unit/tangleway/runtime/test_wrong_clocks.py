"""A clock that is wrong by an hour and is set right, with and without a restart between."""

import asyncio
from collections.abc import AsyncIterator, Coroutine
from typing import Any, TypeVar

import pytest

from tangleway.negotiation import (
    BuyerDialogue,
    DialogueState,
    ExternalEvent,
    Instant,
    Role,
    Service,
    State,
)
from tangleway.negotiation.dialogue import ANSWER_S
from tangleway.runtime import AgentSettings, Runtime
from tangleway.runtime.clock import ManualClock, monotonic_s, pass_turns
from tangleway.runtime.journal.reopening import open_dialogues
from tangleway.runtime.ledger.checks import ASK_AGAIN_S, UNSEEN_S, LedgerChecks
from tests.support.patience import PATIENCE_S
from tests.support.town.memory_ledger import NETWORK
from tests.support.town.town import LEDGER, Town, key_of
from tests.unit.tangleway.runtime.recorded_session import Recorder, call

pytestmark = pytest.mark.heavy

ResultT = TypeVar("ResultT")

HOUR_US = 3_600 * 1_000_000


class WrongClock(ManualClock):
    """A clock whose time of day may be wrong; its seconds, and so physics, are right."""

    wrong_us = 0
    """How far it is ahead. [µs]"""

    def now_us(self) -> int:
        """Return what it shows. [µs since 1970]"""
        return super().now_us() + self.wrong_us


@pytest.fixture
def clock() -> WrongClock:
    """Return a clock that is an hour ahead."""
    clock = WrongClock(speed=60.0)
    clock.wrong_us = HOUR_US
    return clock


@pytest.fixture
async def runtime(clock: WrongClock) -> AsyncIterator[Runtime]:
    """Return the ports of a buyer with that clock."""
    town = Town()
    town.clock = town.ledger.clock = clock
    settings = AgentSettings(name="anna", network="town", key_file="unused", ledger=LEDGER)
    async with town.runtime(settings, "vehicle") as runtime:
        yield runtime


def recorder(runtime: Runtime, memory: DialogueState | None = None) -> Recorder:
    """Return a session that has said nothing yet, or goes on from a memory."""
    memory = memory or DialogueState(
        role=Role.BUYER,
        dialogue=bytes([1] * 16),
        partner=key_of("mill").public_key,
        service=Service.CHARGE,
        network=NETWORK,
    )
    return Recorder(runtime, BuyerDialogue(runtime.key_pair, memory))


async def died(session: Recorder) -> None:
    """Let a session call its seller, and let its process die."""
    running = asyncio.create_task(session.run(lambda now: call(session, now)))
    await pass_turns()
    running.cancel()
    await asyncio.gather(running, return_exceptions=True)


async def test_deadline_is_not_delayed_when_the_clock_is_set_back(
    runtime: Runtime, clock: WrongClock
) -> None:
    session = recorder(runtime)
    running = asyncio.create_task(session.run(lambda now: call(session, now)))
    await pass_turns()
    clock.wrong_us = 0
    await clock.advance(ANSWER_S + 1)
    await running
    assert session.memory.state is State.EXPIRED


async def test_deadline_is_not_delayed_when_the_clock_is_set_back_during_a_restart(
    runtime: Runtime, clock: WrongClock
) -> None:
    """The journal records when it was written, which gives the remaining time."""
    await died(recorder(runtime))
    clock.wrong_us = 0
    ((memory, _),) = await open_dialogues(runtime.journal, runtime.clock, Role.BUYER)
    assert memory.deadline_us == clock.now_us() + ANSWER_S * 1_000_000
    session = recorder(runtime, memory)
    running = asyncio.create_task(session.run(session._dialogue.resume))
    await clock.advance(ANSWER_S + 1)
    await running
    assert session.memory.state is State.EXPIRED


async def test_restart_with_a_correct_clock_leaves_deadlines_unchanged(
    runtime: Runtime, clock: WrongClock
) -> None:
    session = recorder(runtime)
    await died(session)
    await clock.advance(3)
    ((memory, _),) = await open_dialogues(runtime.journal, runtime.clock, Role.BUYER)
    assert memory == session.memory


async def test_clock_set_forward_during_a_restart_expires_the_session_at_once(
    runtime: Runtime, clock: WrongClock
) -> None:
    clock.wrong_us = -HOUR_US
    await died(recorder(runtime))
    clock.wrong_us = 0
    ((memory, _),) = await open_dialogues(runtime.journal, runtime.clock, Role.BUYER)
    session = recorder(runtime, memory)
    await asyncio.wait_for(session.run(session._dialogue.resume), timeout=PATIENCE_S)
    assert session.memory.state is State.EXPIRED


async def test_clock_correction_does_not_give_a_deadline_to_a_session_that_has_none(
    runtime: Runtime, clock: WrongClock
) -> None:
    session = recorder(runtime)
    await died(session)
    memory = session.memory
    memory.deadline_us = memory.resend_at_us = 0
    await runtime.journal.save(session.summary.entry(memory, clock.now_us()))
    clock.wrong_us = 0
    ((again, _),) = await open_dialogues(runtime.journal, runtime.clock, Role.BUYER)
    assert (again.deadline_us, again.resend_at_us) == (0, 0)
    assert BuyerDialogue(runtime.key_pair, again).woken(Instant(clock.now_us(), 0.0)) == []


async def after_the_clock_was_set_back(
    question: Coroutine[Any, Any, ResultT], clock: WrongClock
) -> ResultT:
    """Return an answer that is there once the node has not known a hold for long enough."""
    asking = asyncio.create_task(question)
    began_s = monotonic_s(clock)
    while not asking.done() and monotonic_s(clock) - began_s < 2 * UNSEEN_S:
        await clock.advance(ASK_AGAIN_S)
        clock.wrong_us = 0
    assert asking.done(), "it would wait for an hour"
    assert monotonic_s(clock) - began_s >= UNSEEN_S
    return await asking


async def test_wait_for_a_missing_hold_is_not_prolonged_when_the_clock_is_set_back(
    runtime: Runtime, clock: WrongClock
) -> None:
    """Buyer and seller give up after seconds, although the clock goes back an hour."""
    asks = LedgerChecks(runtime.ledger, runtime.wallet, clock)
    async with runtime.wallet.turn():
        record = await runtime.wallet.sign_hold(
            target=key_of("mill").public_key, amount=1, digest=bytes(32), valid_for_s=3_600
        )
    fate = await after_the_clock_was_set_back(asks.fate_of_hold(record.tobytes()), clock)
    assert fate.fact is ExternalEvent.UNPAID
    clock.wrong_us = HOUR_US
    until_us = clock.now_us() + HOUR_US
    assert await after_the_clock_was_set_back(asks.open_hold(bytes(32), until_us), clock) is None
