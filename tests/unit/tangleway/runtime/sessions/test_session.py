"""One dialogue, kept alive: steps in order, a journal before every word, errors that end it."""

import asyncio
import random
from collections.abc import AsyncIterator

import msgspec
import pytest

from charger_agent.sale.charging_seller import ChargingSeller
from tangleway.negotiation import (
    BuyerDialogue,
    Command,
    DamagedMemoryError,
    DialogueState,
    Envelope,
    Instant,
    Needs,
    Offered,
    Propose,
    Reading,
    Refuse,
    Role,
    Service,
    State,
    seal,
    unseal,
)
from tangleway.runtime import (
    AgentSettings,
    DevicePorts,
    JournalDamagedError,
    MemoryJournal,
    Runtime,
)
from tangleway.runtime.clock import pass_turns
from tangleway.runtime.journal.reopening import open_dialogues
from tangleway.runtime.sessions.session import INBOX_LENGTH_MAX, MESSAGES_MAX
from tests.support.dialogues.memories import agreed, call_of, memory_of
from tests.support.town.memory_ledger import NETWORK
from tests.support.town.shops import charger
from tests.support.town.town import LEDGER, Town, key_of
from tests.unit.tangleway.runtime.recorded_session import Recorder, call

SELLER = key_of("mill")


@pytest.fixture
async def town() -> Town:
    return Town()


@pytest.fixture
async def runtime(town: Town) -> AsyncIterator[Runtime]:
    """Return the ports of a buyer."""
    settings = AgentSettings(name="anna", network="town", key_file="unused", ledger=LEDGER)
    async with town.runtime(settings, "vehicle") as runtime:
        yield runtime


@pytest.fixture
async def session(runtime: Runtime) -> Recorder:
    """Return a session that has said nothing yet."""
    memory = DialogueState(
        role=Role.BUYER,
        dialogue=bytes([1] * 16),
        partner=SELLER.public_key,
        service=Service.CHARGE,
        network=NETWORK,
    )
    return Recorder(runtime, BuyerDialogue(runtime.key_pair, memory))


def refusal(session: Recorder, number: int = 0) -> tuple[Envelope, bytes]:
    """Return the seller's word that ends the dialogue."""
    envelope = Envelope(
        dialogue=session.memory.dialogue,
        number=number,
        sender=SELLER.public_key,
        reply_by_us=2**62,
        body=Refuse(reason="all outlets are taken"),
    )
    return envelope, seal(SELLER, envelope)


async def test_message_is_journalled_before_it_is_sent(town: Town, session: Recorder) -> None:
    """Received messages are stored as evidence too."""
    running = asyncio.create_task(session.run(lambda now: call(session, now)))
    await pass_turns()
    assert [unseal(frame).body.performative for frame in session.frames] == ["cfp"]
    assert session.known == [1]
    session.receive(*refusal(session))
    await running
    assert session.memory.state is State.REFUSED
    said = await session.journal.messages(session.memory.dialogue.hex())
    assert [(each.way, each.performative) for each in said] == [
        ("sent", "cfp"), ("heard", "refuse")
    ]  # fmt: skip


async def test_reading_that_only_advances_the_time_is_not_journalled(
    town: Town, session: Recorder
) -> None:
    """A parked car writes with each message, not each second."""
    running = asyncio.create_task(session.run(lambda now: call(session, now)))
    await pass_turns()

    def read(now: Instant) -> list[Command]:
        session.memory.latest = Reading(at_us=now.at_us, time_s=60)
        return session.measured([])

    async def kept() -> Reading | None:
        [entry] = await session.journal.sessions()
        return DialogueState.decode(entry.snapshot).latest

    await town.clock.advance(1.1)
    assert await session.do(read)
    assert await kept() is None
    assert await session.do(lambda _: [])
    assert await kept() == session.memory.latest
    running.cancel()


async def test_running_count_of_delivered_messages_is_saved_at_most_once_a_second(
    town: Town, session: Recorder
) -> None:
    """The disk is not synced for each reading. Any other step saves them too."""
    running = asyncio.create_task(session.run(lambda now: call(session, now)))
    await pass_turns()

    def read(now: Instant) -> list[Command]:
        session.memory.delivered += 1
        session.memory.latest = Reading(at_us=now.at_us, messages=session.memory.delivered)
        session.memory.resend_at_us = 0
        return session.measured([])

    async def kept() -> int:
        [entry] = await session.journal.sessions()
        return DialogueState.decode(entry.snapshot).delivered

    assert await session.do(read)
    assert await kept() == 0
    await town.clock.advance(1.1)
    assert await session.do(read)
    assert await kept() == 2
    assert await session.do(read)
    assert await session.do(lambda _: [])
    assert await kept() == 3
    assert await session.do(read)
    session.receive(*refusal(session))
    await running
    assert await kept() == 4


async def test_telemetry_for_meter_readings_is_throttled(
    town: Town, session: Recorder, runtime: Runtime, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Any other step is published at once."""
    reported: list[object] = []

    def publish(kind: str, /, **news: object) -> None:
        if kind == "session":
            reported.append(news["delivered"])

    monkeypatch.setattr(runtime.telemetry, "publish", publish)
    running = asyncio.create_task(session.run(lambda now: call(session, now)))
    await pass_turns()
    reported.clear()

    def read(now: Instant) -> list[Command]:
        session.memory.delivered += 1
        session.memory.resend_at_us = 0
        return session.measured([])

    assert await session.do(read)
    assert await session.do(read)
    assert reported == []
    assert await session.do(lambda _: [])
    assert reported == [2]
    await town.clock.advance(1.1)
    reported.clear()
    assert await session.do(read)
    assert await session.do(read)
    assert reported == [3]
    session.receive(*refusal(session))
    await running
    assert reported[-1] == 4


async def test_resent_message_is_journalled_only_once(town: Town, session: Recorder) -> None:
    running = asyncio.create_task(session.run(lambda now: call(session, now)))
    await pass_turns()
    await town.clock.advance(1.6)
    assert len(session.frames) == 4
    assert len(set(session.frames)) == 1
    assert len(await session.journal.messages(session.memory.dialogue.hex())) == 1
    await town.clock.advance(10)
    await running
    assert session.memory.state is State.EXPIRED


async def test_deadline_expires_despite_a_constant_stream_of_events(
    town: Town, session: Recorder
) -> None:
    running = asyncio.create_task(session.run(lambda now: call(session, now)))
    await pass_turns()
    for _ in range(30):
        for _ in range(50):
            session.post(lambda now: [])
        await town.clock.advance(0.5)
    await running
    assert session.memory.state is State.EXPIRED


async def test_action_in_the_wrong_state_returns_false_and_changes_nothing(
    session: Recorder,
) -> None:
    running = asyncio.create_task(session.run())
    assert isinstance(session._dialogue, BuyerDialogue)
    assert not await session.do(session._dialogue.accept)
    assert session.memory.state is State.NEW
    assert await session.do(lambda now: call(session, now))
    session.receive(*refusal(session))
    await running
    assert not await session.do(session._dialogue.accept)


async def test_exception_in_a_queued_action_ends_the_session_and_leaves_no_caller_waiting(
    session: Recorder,
) -> None:
    """No caller is left waiting."""
    running = asyncio.create_task(session.run())

    def fail(now: Instant) -> list[Command]:
        raise KeyError("a mistake")

    asked = [asyncio.create_task(session.do(fail)) for _ in range(3)]
    assert await asyncio.gather(*asked) == [False] * 3
    with pytest.raises(KeyError, match="a mistake"):
        await running


async def test_a_task_that_fails_ends_the_session_with_that_error(session: Recorder) -> None:
    """The session does not wait for the task's result."""

    async def fail() -> None:
        raise KeyError("a mistake")

    session.standing.append(fail())
    with pytest.raises(KeyError, match="a mistake"):
        await session.run()


class DamagedJournal(MemoryJournal):
    """A journal on a disk that has lost it."""

    async def save(self, *arguments: object, **named: object) -> None:
        """Find out."""
        raise JournalDamagedError("journal.db: the journal is damaged")


async def test_no_message_is_sent_if_the_journal_write_fails(runtime: Runtime, town: Town) -> None:
    town.journals["berta"] = DamagedJournal()
    settings = AgentSettings(name="berta", network="town", key_file="unused", ledger=LEDGER)
    async with town.runtime(settings, "vehicle") as broken:
        memory = DialogueState(
            role=Role.BUYER,
            dialogue=bytes(16),
            partner=SELLER.public_key,
            service=Service.CHARGE,
            network=NETWORK,
        )
        session = Recorder(broken, BuyerDialogue(broken.key_pair, memory))
        with pytest.raises(JournalDamagedError):
            await session.run(lambda now: call(session, now))
        assert session.frames == []


async def test_session_end_cancels_endless_tasks_and_awaits_the_others(session: Recorder) -> None:
    done = []

    async def work() -> None:
        await pass_turns()
        done.append("work")

    async def wait() -> None:
        await asyncio.Event().wait()

    session.standing.append(wait())
    running = asyncio.create_task(session.run(lambda now: call(session, now)))
    await pass_turns()
    session.start_task(work())
    session.receive(*refusal(session))
    await running
    assert done == ["work"]


@pytest.mark.parametrize("number", [-1, MESSAGES_MAX, 2**64 - 1])
async def test_message_number_out_of_range_is_dropped(session: Recorder, number: int) -> None:
    """The journal could not store it."""
    envelope, frame = refusal(session)
    session.receive(msgspec.structs.replace(envelope, number=number), frame)
    assert session._inbox.empty()


async def test_full_inbox_drops_the_peers_messages_but_still_queues_local_actions(
    session: Recorder,
) -> None:
    for _ in range(INBOX_LENGTH_MAX + 10):
        session.receive(*refusal(session))
    assert session._inbox.qsize() == INBOX_LENGTH_MAX
    session.post(lambda now: [])
    assert session._inbox.qsize() == INBOX_LENGTH_MAX + 1


async def test_sellers_proposal_is_passed_to_the_buyers_code_as_an_offer_with_the_same_terms(
    town: Town, session: Recorder
) -> None:
    running = asyncio.create_task(session.run(lambda now: call(session, now)))
    await pass_turns()
    offer = memory_of(Service.CHARGE, Needs(energy_wh=1_000))
    offer.dialogue, offer.partner = session.memory.dialogue, key_of("anna").public_key
    account = SELLER.public_key
    ports = DevicePorts(clock=town.clock, random=random.Random(1))
    seller = ChargingSeller(charger(), ports, account=account)
    terms = agreed(offer, seller.offer_or_refuse(offer, call_of(offer), None))
    envelope = Envelope(
        dialogue=session.memory.dialogue,
        number=0,
        sender=SELLER.public_key,
        reply_by_us=2**62,
        body=Propose(terms=terms),
    )
    session.receive(envelope, seal(SELLER, envelope))
    await pass_turns()
    assert session.commands == [Offered(terms=terms)]
    running.cancel()
    await asyncio.gather(running, return_exceptions=True)


async def test_unfinished_sessions_are_loaded_from_the_journal_by_role(
    runtime: Runtime, session: Recorder
) -> None:
    running = asyncio.create_task(session.run(lambda now: call(session, now)))
    await pass_turns()
    running.cancel()
    await asyncio.gather(running, return_exceptions=True)
    ((memory, summary),) = await open_dialogues(runtime.journal, runtime.clock, Role.BUYER)
    assert (memory, summary.opened_at_us) == (session.memory, session.summary.opened_at_us)
    assert await open_dialogues(runtime.journal, runtime.clock, Role.SELLER) == []


async def test_damaged_session_state_raises_an_error_instead_of_resuming(
    runtime: Runtime, session: Recorder
) -> None:
    entry = session.summary.entry(session.memory, 1)
    await runtime.journal.save(msgspec.structs.replace(entry, snapshot=b"\xc1"))
    with pytest.raises(DamagedMemoryError):
        await open_dialogues(runtime.journal, runtime.clock, Role.BUYER)
