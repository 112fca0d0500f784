"""A disk lasts, however long a car stays: each message writes as much as the first one."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from unittest import mock

import pytest

from tangleway.negotiation import (
    Chunk,
    DialogueState,
    Envelope,
    Meter,
    Needs,
    Reading,
    Service,
    State,
    seal,
)
from tangleway.negotiation.bill import CHUNKS_MAX
from tangleway.runtime.journal.reopening import open_dialogues
from tangleway.runtime.journal.session_summary import SessionSummary
from tangleway.runtime.journal.writer import JournalWriter
from tests.support.dialogues.memories import in_state, memory_of
from tests.support.town.cars import car
from tests.support.town.journal_growth import CountingJournal
from tests.support.town.purchases import begin
from tests.support.town.shopper import shopper
from tests.support.town.shops import charger, open_shop
from tests.support.town.town import Town, key_of

PAGE_BYTES = 4_096 + 24
"""A page in SQLite's write-ahead log."""

PAGES_MAX = 16
"""What one message may write: its text, a part of the bill and the dialogue, with their indexes."""

MESSAGES = 40
"""Fewer than fill the write-ahead log, which is then copied into the file."""


def part(number: int) -> Chunk:
    """Return one part of a parked car's bill, ten seconds long."""
    begins, ends = number * 10, (number + 1) * 10
    start = Reading(at_us=1_800_000_000_000_000 + begins * 1_000_000, time_s=begins)
    end = Reading(at_us=1_800_000_000_000_000 + ends * 1_000_000, time_s=ends)
    return Chunk(start=start, end=end, cost=2)


def bill_parts(memory: DialogueState, count: int) -> None:
    """Add parts to a dialogue's bill."""
    first = len(memory.bill.chunks)
    parts = tuple(part(number) for number in range(first, first + count))
    memory.bill = type(memory.bill)(chunks=(*memory.bill.chunks, *parts))


@pytest.mark.parametrize("billed", [6, CHUNKS_MAX - MESSAGES])
async def test_journal_write_size_per_message_does_not_grow_with_the_bill(
    billed: int, tmp_path: Path
) -> None:
    """The longest bill has ten thousand parts: more than a day of one every ten seconds."""
    town, seller = Town(), key_of("mill")
    memory = memory_of(Service.PARK, Needs())
    in_state(memory, State.DELIVERING)
    bill_parts(memory, billed)
    journal = await CountingJournal.open(tmp_path / "journal.db")
    summary = SessionSummary(opened_at_us=1)
    await journal.save(summary.entry(memory, 1), chunks=summary.new_chunks(memory))
    await journal.close()

    journal = await CountingJournal.open(tmp_path / "journal.db")
    ((memory, summary),) = await open_dialogues(journal, town.clock, memory.role)
    async with town.runtime(car(), "vehicle", journal=journal) as runtime:
        writer = JournalWriter(
            journal, memory, summary, now_us=town.clock.now_us, telemetry=runtime.telemetry
        )
        for number in range(MESSAGES):
            bill_parts(memory, 1)
            said = Meter(
                index=billed + number, chunks=memory.bill.chunks[-1:], total=memory.bill.total
            )
            envelope = Envelope(
                dialogue=memory.dialogue,
                number=number,
                sender=seller.public_key,
                reply_by_us=1,
                body=said,
            )
            writer.add_received(envelope, seal(seller, envelope))
            before = journal.written
            await writer.save([])
            assert 0 < journal.written - before <= PAGES_MAX * PAGE_BYTES
        (entry,) = await journal.open_dialogues()
        assert DialogueState.decode(entry.snapshot) == memory
    await journal.close()


@asynccontextmanager
async def counted(town: Town, folder: Path) -> AsyncIterator[list[CountingJournal]]:
    """Give buyer and seller a journal in a file for the length of a block."""
    journals = [await CountingJournal.open(folder / f"{name}.db") for name in ("anna", "mill")]
    town.journals |= dict(zip(("anna", "mill"), journals, strict=True))  # type: ignore[arg-type]
    yield journals
    for journal in journals:
        await journal.close()


async def test_repeating_a_message_writes_nothing(tmp_path: Path) -> None:
    """This holds for the sender and the receiver."""
    town = await Town.of("anna", "mill", speed=1)
    async with (
        counted(town, tmp_path) as journals,
        town.playing(limit_s=3_600, step_s=0.25),
        open_shop(town, charger()) as shop,
        shopper(town) as anna,
    ):
        session = await begin(anna)
        lost = mock.AsyncMock()
        with mock.patch.object(session._connection, "send", lost):
            (sale,) = shop.desk._open.values()
            while not sale.memory.paused:
                await town.clock.sleep(1)
            await town.clock.sleep(30)  # Meanwhile, the site has noted that the outlet is off.
            before, sent = [each.written for each in journals], lost.await_count
            send_spy = mock.Mock(wraps=shop.desk._listener.send)
            with mock.patch.object(shop.desk._listener, "send", send_spy):
                await town.clock.sleep(60)
            assert send_spy.call_count > 5
            assert lost.await_count > sent + 5
            assert [each.written for each in journals] == before
        await session.result()
