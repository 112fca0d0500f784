"""What every log must do: inherit `LogSuite` and offer a fixture `bench`.

A bench keeps one log: the suite opens it, closes it as a crash would, and damages what is kept.
"""

from abc import ABC, abstractmethod

import pytest

from ledger_core import RECORD_SIZE
from tangleway.node.errors import LogDamagedError, LogWriteError
from tangleway.node.log import FIRST_DIGEST, Log, LogEntry, chain_digest


class LogBench(ABC):
    @abstractmethod
    def open(self) -> Log:
        """Open the log; the one opened before is gone."""

    @abstractmethod
    def open_other(self) -> Log:
        """Open another log in another place; the one opened before, here or there, is gone."""

    @abstractmethod
    def flip_bit(self, first: int) -> None:
        """Flip a bit of the records of the entry at a position, while no log is open."""

    @abstractmethod
    def remove(self, first: int) -> None:
        """Take the entry at a position away, while no log is open."""

    @abstractmethod
    def fill_up(self, log: Log) -> None:
        """Leave no room for another entry of a hundred records."""

    @abstractmethod
    def make_room(self) -> None:
        """Leave room again, while no log is open."""


def record(number: int) -> bytes:
    """Return 256 bytes that stand for a record: a log never looks inside."""
    return number.to_bytes(RECORD_SIZE, "little")


def entry(first: int, count: int = 1) -> LogEntry:
    """Return an entry of such records."""
    numbers = range(first, first + count)
    return LogEntry(first=first, at_us=1_000 + first, records=b"".join(map(record, numbers)))


class LogSuite:
    """The contract of `tangleway.node.log.Log`, as tests."""

    async def test_new_log_is_empty(self, bench: LogBench) -> None:
        """A new log holds nothing, and its chain begins with zeros."""
        log = bench.open()
        assert (log.size, log.digest, list(log.entries())) == (0, FIRST_DIGEST, [])
        assert log.stored(0) is None
        assert log.payload(0) is None

    async def test_appended_entries_are_read_back_in_order(self, bench: LogBench) -> None:
        """Entries come back in order, and size and digest follow them."""
        log = bench.open()
        written = [entry(0), entry(1, 3), entry(4, 2)]
        digest = FIRST_DIGEST
        for one in written:
            await log.append(one)
            digest = chain_digest(digest, one)
        assert list(log.entries()) == written
        assert (log.size, log.digest) == (6, digest)

    async def test_reopened_log_has_all_entries_and_accepts_more(self, bench: LogBench) -> None:
        """Nothing that was appended is missing after a crash, and it goes on from there."""
        log = bench.open()
        await log.append(entry(0, 2))
        digest = log.digest
        log = bench.open()
        assert (log.size, log.digest, list(log.entries())) == (2, digest, [entry(0, 2)])
        await log.append(entry(2))
        assert list(bench.open().entries()) == [entry(0, 2), entry(2)]

    @pytest.mark.parametrize(("first", "found"), [(0, 3), (1, 2), (2, 2), (3, 2), (4, 1), (5, 0)])
    async def test_reading_begins_at_any_position(
        self, bench: LogBench, first: int, found: int
    ) -> None:
        """The first entry read is the one that holds the position."""
        log = bench.open()
        written = [entry(0), entry(1, 3), entry(4)]
        for one in written:
            await log.append(one)
        assert list(log.entries(first)) == written[3 - found :]

    @pytest.mark.parametrize(("stop", "found"), [(0, 0), (1, 1), (2, 2), (4, 2), (5, 3), (9, 3)])
    async def test_reading_can_stop_before_any_position(
        self, bench: LogBench, stop: int, found: int
    ) -> None:
        """The last entry read is the one that begins before the position."""
        log = bench.open()
        written = [entry(0), entry(1, 3), entry(4)]
        await log.extend(written)
        assert list(log.entries(stop=stop)) == written[:found]

    async def test_batch_of_entries_is_stored_like_single_appends(self, bench: LogBench) -> None:
        """Several entries at once are chained as if they had come one by one."""
        log = bench.open()
        await log.append(entry(0))
        await log.extend([entry(1, 3), entry(4)])
        digest = log.digest
        log = bench.open()
        assert (log.size, log.digest) == (5, digest)
        assert list(log.entries()) == [entry(0), entry(1, 3), entry(4)]

    async def test_a_record_is_found_by_position(self, bench: LogBench) -> None:
        """Each record has the time of its entry; other positions give None."""
        log = bench.open()
        await log.append(entry(0))
        await log.append(entry(1, 3))
        found = [log.stored(position) for position in range(-1, 5)]
        assert [one and (one.position, one.at_us, one.record) for one in found] == [
            None,
            (0, 1_000, record(0)),
            *((position, 1_001, record(position)) for position in (1, 2, 3)),
            None,
        ]

    async def test_payloads_are_found_by_record_position_after_reopening(
        self, bench: LogBench
    ) -> None:
        log = bench.open()
        one = entry(0, 3)
        payloads = ((0, b""), (2, b"evidence"))
        await log.append(LogEntry(first=0, at_us=one.at_us, records=one.records, payloads=payloads))
        log = bench.open()
        assert [log.payload(position) for position in range(4)] == [b"", None, b"evidence", None]

    async def test_flipped_bit_raises_an_error_with_its_position(self, bench: LogBench) -> None:
        """Entries before the damaged one are still readable."""
        log = bench.open()
        for first in range(3):
            await log.append(entry(first))
        log.close()
        bench.flip_bit(1)
        reading = bench.open().entries()
        assert next(reading) == entry(0)
        with pytest.raises(LogDamagedError, match="position 1"):
            next(reading)

    async def test_missing_entry_raises_a_log_damaged_error(self, bench: LogBench) -> None:
        log = bench.open()
        for first in range(3):
            await log.append(entry(first))
        log.close()
        bench.remove(1)
        with pytest.raises(LogDamagedError, match="position"):
            list(bench.open().entries())

    async def test_full_disk_raises_an_error_and_nothing_is_half_written(
        self, bench: LogBench
    ) -> None:
        """A failed append leaves the log unchanged, and can be retried later."""
        log = bench.open()
        await log.append(entry(0))
        bench.fill_up(log)
        with pytest.raises(LogWriteError):
            await log.append(entry(1, 100))
        assert log.size == 1
        with pytest.raises(LogWriteError):
            await log.append(entry(1))
        with pytest.raises(LogWriteError):
            log.check()
        log.close()
        bench.make_room()
        log = bench.open()
        assert list(log.entries()) == [entry(0)]
        await log.append(entry(1, 100))
        log.check()
        assert log.size == 101


LARGE = 4_000
"""Records of an entry that no page of any database can hide. [records]"""


class ShorterLogSuite:
    """The contract of a log that begins later than at position 0, as tests."""

    @pytest.mark.parametrize(
        ("until", "first"), [(-1, 0), (0, 0), (1, 1), (3, 1), (4, 4), (5, 4), (6, 6), (9, 6)]
    )
    async def test_pruning_removes_only_whole_entries_up_to_the_position(
        self, bench: LogBench, until: int, first: int
    ) -> None:
        """The hash chain of the remaining entries stays valid."""
        log = bench.open()
        written = [entry(0), entry(1, 3), entry(4, 2)]
        await log.extend(written)
        before = (log.size, log.digest)
        assert await log.prune(until) == first
        kept = [one for one in written if one.first >= first]
        assert (log.first, log.size, log.digest, list(log.entries())) == (first, *before, kept)
        log = bench.open()
        assert (log.first, log.size, log.digest, list(log.entries())) == (first, *before, kept)

    async def test_pruned_log_accepts_new_entries_and_can_be_pruned_again(
        self, bench: LogBench
    ) -> None:
        log = bench.open()
        await log.extend([entry(0), entry(1, 3)])
        digest = log.digest
        assert await log.prune(4) == 4
        log = bench.open()
        await log.append(entry(4))
        assert log.digest == chain_digest(digest, entry(4))
        await log.append(entry(5, 2))
        assert await log.prune(5) == 5
        assert list(bench.open().entries()) == [entry(5, 2)]

    async def test_pruned_records_and_payloads_are_gone_and_later_ones_remain(
        self, bench: LogBench
    ) -> None:
        log = bench.open()
        payloads = ((0, b"old"), (2, b"evidence"))
        await log.extend([entry(0), with_payloads(entry(1, 3), payloads), entry(4)])
        await log.prune(1)
        found = [log.stored(position) for position in range(-1, 6)]
        assert [stored and stored.record for stored in found] == [
            *(None, None),
            *(record(position) for position in range(1, 5)),
            None,
        ]
        assert [log.payload(position) for position in range(3)] == [None, None, b"evidence"]
        assert list(log.entries(0)) == list(log.entries(1)) == [entry(1, 3), entry(4)]
        assert list(log.entries(0, stop=1)) == []

    async def test_empty_log_can_start_at_a_given_position_and_digest(
        self, bench: LogBench
    ) -> None:
        """It then continues the hash chain of the log that they came from."""
        whole = bench.open()
        await whole.extend([entry(0), entry(1, 3)])
        digest = whole.digest
        log = bench.open_other()
        await log.begin(4, digest)
        assert (log.first, log.size, log.digest, list(log.entries())) == (4, 4, digest, [])
        log = bench.open_other()
        assert (log.first, log.size, log.digest, log.stored(3)) == (4, 4, digest, None)
        await log.append(entry(4))
        log = bench.open_other()
        assert (log.first, log.size) == (4, 5)
        assert list(log.entries()) == [entry(4)]
        assert log.digest == chain_digest(digest, entry(4))

    async def test_damage_in_the_first_entry_after_pruning_is_detected(
        self, bench: LogBench
    ) -> None:
        """The digest before the first entry held guards that entry, too."""
        log = bench.open()
        await log.extend([entry(0), entry(1), entry(2)])
        await log.prune(1)
        log.close()
        bench.flip_bit(1)
        with pytest.raises(LogDamagedError, match="position 1"):
            next(bench.open().entries())

    async def test_missing_first_entry_raises_a_log_damaged_error(self, bench: LogBench) -> None:
        """A log whose first entries are gone without having been pruned is damaged."""
        log = bench.open()
        await log.extend([entry(0), entry(1), entry(2)])
        await log.prune(1)
        log.close()
        bench.remove(1)
        with pytest.raises(LogDamagedError, match="position"):
            list(bench.open().entries())

    async def test_old_payloads_can_be_dropped_while_their_records_remain(
        self, bench: LogBench
    ) -> None:
        """Payloads below the position go; their records and later payloads stay."""
        log = bench.open()
        written = with_payloads(entry(0, 3), ((0, b"old"), (1, b"older"), (2, b"new")))
        assert log.oldest_payload() is None
        await log.append(written)
        await log.drop_payloads(2)
        assert log.oldest_payload() == 2
        log = bench.open()
        assert [log.payload(position) for position in range(3)] == [None, None, b"new"]
        assert (log.first, list(log.entries())) == (0, [entry(0, 3)])

    async def test_pruning_frees_disk_space(self, bench: LogBench) -> None:
        """The log shrinks by about the size of the pruned records."""
        log = bench.open()
        for first in range(0, 4 * LARGE, LARGE):
            await log.append(entry(first, LARGE))
        full_bytes = log.disk_bytes()
        assert full_bytes >= 4 * LARGE * RECORD_SIZE
        await log.prune(3 * LARGE)
        assert full_bytes - log.disk_bytes() > 2.5 * LARGE * RECORD_SIZE

    async def test_a_log_that_is_being_read_can_be_pruned(self, bench: LogBench) -> None:
        """The reader still gets its entries, and pruning does not wait for it."""
        log = bench.open()
        await log.extend([entry(first) for first in range(64)])
        reading = log.entries(stop=8)
        assert next(reading) == entry(0)
        assert await log.prune(60) == 60
        assert list(log.entries()) == [entry(first) for first in range(60, 64)]
        assert list(reading) == [entry(first) for first in range(1, 8)]


def with_payloads(one: LogEntry, payloads: tuple[tuple[int, bytes], ...]) -> LogEntry:
    """Return an entry with payloads beside it."""
    return LogEntry(first=one.first, at_us=one.at_us, records=one.records, payloads=payloads)
