"""Simulated disks: what a crash takes, and what it must not take."""

import asyncio
from random import Random

import pytest
from msgspec.structs import replace

from ledger_core import RECORD_SIZE
from scenarios.simulation.disk import FIRST_START_NOTES, FORGETFUL_S, SYNC_S, Disk, SimulatedJournal
from scenarios.simulation.ledger_disk import SimulatedLog
from scenarios.simulation.loop import VirtualLoop
from tangleway.node.errors import LogWriteError
from tangleway.node.log import LogEntry
from tangleway.runtime import Entry, JournalUnavailableError

ENTRY = Entry(
    dialogue="aa",
    role="buyer",
    service="toll",
    partner="bb",
    state="called",
    opened_at_us=1,
    changed_at_us=1,
)


def batch(first: int, count: int) -> LogEntry:
    records = b"".join(bytes([place]) * RECORD_SIZE for place in range(first, first + count))
    return LogEntry(first=first, at_us=first, records=records)


def test_completed_save_survives_a_power_loss(loop: VirtualLoop) -> None:
    journal = SimulatedJournal()
    disk = journal.disk = Disk(Random(1))
    loop.run_until_complete(journal.save(ENTRY))
    disk.lose_power()
    assert loop.run_until_complete(journal.sessions()) == [ENTRY]
    assert loop.time() >= SYNC_S[0]


@pytest.mark.parametrize("name", sorted(FIRST_START_NOTES))
def test_entry_of_a_first_start_shifts_no_later_duration(loop: VirtualLoop, name: str) -> None:
    journal = SimulatedJournal()
    journal.disk = Disk(Random(1))
    loop.run_until_complete(journal.note(name, b"created"))
    assert loop.run_until_complete(journal.notes(name)) == {name: b"created"}

    loop.run_until_complete(journal.note(name, b"changed"))
    assert loop.time() == pytest.approx(Random(1).uniform(*SYNC_S), abs=1e-6)


def save_in_a_crash(loop: VirtualLoop, chance: int) -> list[str]:
    """Return which of three dialogues are there when the power goes while they are written."""
    journal = SimulatedJournal()
    disk = journal.disk = Disk(Random(chance))

    async def crash() -> None:
        entries = [replace(ENTRY, dialogue=name) for name in ("aa", "bb", "cc")]
        saving = [asyncio.create_task(journal.save(entry)) for entry in entries]
        await asyncio.sleep(0)
        disk.lose_power()
        for each in saving:
            with pytest.raises(JournalUnavailableError):
                await each
        with pytest.raises(JournalUnavailableError):
            await journal.save(replace(ENTRY, dialogue="dd"))

    loop.run_until_complete(crash())
    return [entry.dialogue for entry in loop.run_until_complete(journal.sessions())]


def test_crash_keeps_only_a_prefix_of_the_unsynced_saves(loop: VirtualLoop) -> None:
    found = {tuple(save_in_a_crash(loop, chance)) for chance in range(50)}
    assert found == {(), ("aa",), ("aa", "bb"), ("aa", "bb", "cc")}


def test_save_is_written_even_if_its_caller_is_cancelled(loop: VirtualLoop) -> None:
    """As from a live agent's thread."""
    journal = SimulatedJournal()
    journal.disk = Disk(Random(1))

    async def give_up() -> None:
        saving = asyncio.create_task(journal.save(ENTRY))
        await asyncio.sleep(0)
        saving.cancel()

    loop.run_until_complete(give_up())
    loop.advance(1)
    assert loop.run_until_complete(journal.sessions()) == [ENTRY]


def test_disk_that_fakes_syncs_loses_recent_writes_in_a_crash(loop: VirtualLoop) -> None:
    """This is a planted fault."""
    journal = SimulatedJournal()
    disk = journal.disk = Disk(Random(1), forgets=True)
    loop.run_until_complete(journal.save(ENTRY))
    disk.lose_power()
    loop.advance(2 * FORGETFUL_S)
    assert loop.run_until_complete(journal.sessions()) == []
    patient = journal.disk = Disk(Random(1), forgets=True)
    loop.run_until_complete(journal.save(ENTRY))
    loop.advance(2 * FORGETFUL_S)
    patient.lose_power()
    assert loop.run_until_complete(journal.sessions()) == [ENTRY]


def test_simulated_log_returns_entries_and_records_by_position(loop: VirtualLoop) -> None:
    log = SimulatedLog()
    log.disk = Disk(Random(1))
    loop.run_until_complete(log.extend([batch(0, 1), batch(1, 3)]))
    loop.run_until_complete(log.append(batch(4, 2)))
    assert log.size == 6
    assert [entry.first for entry in log.entries()] == [0, 1, 4]
    assert [entry.first for entry in log.entries(3)] == [1, 4]
    assert [entry.first for entry in log.entries(1, stop=4)] == [1]
    for place in range(6):
        stored = log.stored(place)
        assert stored is not None
        assert stored.record == bytes([place]) * RECORD_SIZE
    assert log.stored(6) is None


def write_in_a_crash(loop: VirtualLoop, chance: int) -> int:
    """Return the log's size when the power goes while two entries are written at once."""
    log = SimulatedLog()
    log.disk = Disk(Random(1))
    loop.run_until_complete(log.append(batch(0, 1)))
    disk = log.disk = Disk(Random(chance))

    async def crash() -> None:
        writing = asyncio.create_task(log.extend([batch(1, 1), batch(2, 1)]))
        await asyncio.sleep(0)
        disk.lose_power()
        with pytest.raises(LogWriteError):
            await writing

    loop.run_until_complete(crash())
    return log.size


def test_batch_write_is_atomic_across_a_crash(loop: VirtualLoop) -> None:
    assert {write_in_a_crash(loop, chance) for chance in range(20)} == {1, 3}
