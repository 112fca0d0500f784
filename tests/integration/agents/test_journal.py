"""The journal in a file: what was acknowledged survives, what is damaged is named."""

import asyncio
import datetime as dt
import shutil
import signal
import sqlite3
import sys
from collections.abc import AsyncIterator
from contextlib import closing
from functools import partial
from pathlib import Path

import msgspec
import pytest
from sqlalchemy import Connection, event

from tangleway.runtime.errors import (
    JournalDamagedError,
    JournalUnavailableError,
)
from tangleway.runtime.journal import sql_journal
from tangleway.runtime.journal.archive import stream_sales
from tangleway.runtime.journal.journal import (
    FORGOTTEN_NOTE,
    Entry,
    Journal,
    JournalChunk,
    JournalMessage,
    JournalVoucher,
)
from tangleway.runtime.journal.memory_journal import MemoryJournal
from tangleway.runtime.journal.sql_journal import SqlJournal, read_sessions
from tests.support.old_journals import plant


def entry(number: int = 1, **changes: object) -> Entry:
    """Return a dialogue; some of its fields may be given."""
    fields: dict[str, object] = {
        "dialogue": f"{number:032x}",
        "role": "seller",
        "service": "charge",
        "partner": "aa" * 32,
        "state": "delivering",
        "agreed": {"price": 250_000, "steps": [1, 2]},
        "unit": "Wh",
        "quantity": 12_000,
        "billed": 2**60,
        "paid": 0,
        "transactions": ("bb" * 32,),
        "latency_us": {"hold": 1_200},
        "snapshot": b"\x00\xff",
        "opened_at_us": 1_800_000_000_000_000 + number,
        "changed_at_us": 1_800_000_000_000_000 + number,
    }
    return Entry(**(fields | changes))  # type: ignore[arg-type]  # the fields are named above


def content_of(path: Path) -> bytes | None:
    """Return what stands in a file, None where there is none."""
    return path.read_bytes() if path.exists() else None


def damage(path: Path, where: int) -> bytes:
    """Overwrite some bytes of a file and return what stands there now."""
    content = bytearray(path.read_bytes())
    content[where : where + 40] = b"\xff" * 40
    path.write_bytes(content)
    return bytes(content)


@pytest.fixture
def path(tmp_path: Path) -> Path:
    """Return the path of a journal, in a folder with awkward characters."""
    folder = tmp_path / "a%20 b?#ü"
    folder.mkdir()
    return folder / "journal.db"


@pytest.fixture(params=["memory", "sql"])
async def journal(request: pytest.FixtureRequest, path: Path) -> AsyncIterator[Journal]:
    """Yield each kind of journal."""
    opened: Journal = MemoryJournal() if request.param == "memory" else await SqlJournal.open(path)
    yield opened
    await opened.close()


async def test_saved_session_is_read_back_and_a_later_save_replaces_it(journal: Journal) -> None:
    await journal.save(entry(2))
    await journal.save(entry(1, state="confirmed"))
    await journal.save(entry(1))
    assert await journal.sessions() == [entry(1), entry(2)]
    await journal.save(entry(1, ended=True, state="settled", reason="", paid=2**60))
    assert await journal.open_dialogues() == [entry(2)]
    assert [found.state for found in await journal.sessions()] == ["settled", "delivering"]


async def test_first_message_is_kept_but_later_bill_lines_and_vouchers_replace_earlier_ones(
    journal: Journal,
) -> None:
    said = JournalMessage(way="heard", number=1, performative="cfp", frame=b"\x00first")
    again = JournalMessage(way="heard", number=1, performative="cfp", frame=b"forged later")
    answer = JournalMessage(way="sent", number=1, performative="propose", frame=b"")
    old = JournalChunk(index=0, readings={"from": [0, 1]}, cost=1)
    new = JournalChunk(index=0, readings={"from": [0, 2]}, cost=2)
    best = JournalVoucher(index=1, amount=2, record=bytes(256))
    await journal.save(entry(), messages=[said], chunks=[old])
    await journal.save(entry(), messages=[again, answer], chunks=[new], vouchers=[best])
    dialogue = entry().dialogue
    assert await journal.messages(dialogue) == [said, answer]
    assert await journal.chunks(dialogue) == [new]
    assert await journal.vouchers(dialogue) == [best]
    assert await journal.messages("of nobody") == []


async def test_counter_of_agent_starts_increases_each_time_it_is_requested(
    journal: Journal,
) -> None:
    assert [await journal.boot_number() for _ in range(3)] == [1, 2, 3]


async def test_boot_number_continues_after_reopening(path: Path) -> None:
    for expected in (1, 2, 3):
        journal = await SqlJournal.open(path)
        assert await journal.boot_number() == expected
        await journal.close()


@pytest.mark.parametrize(("is_scenario", "expected"), [(False, 2), (True, 1)])
async def test_journal_uses_wal_and_syncs_each_commit_except_in_scenarios(
    path: Path, *, is_scenario: bool, expected: int
) -> None:
    journal = await SqlJournal.open(path, is_story=is_scenario)
    mode, synchronous = await journal._run(
        lambda: [
            journal._current_connection().exec_driver_sql(f"PRAGMA {name}").scalar()
            for name in ("journal_mode", "synchronous")
        ]
    )
    assert (mode, synchronous) == ("wal", expected)
    await journal.close()


WRITER = """
import asyncio, sys
from tangleway.runtime.journal.sql_journal import SqlJournal
from tangleway.runtime.journal.journal import JournalVoucher
sys.path.insert(0, sys.argv[2])
from test_journal import entry

async def main():
    journal = await SqlJournal.open(sys.argv[1])
    for number in range(1_000_000):
        voucher = JournalVoucher(index=number, amount=number, record=bytes(256))
        await journal.save(entry(number), vouchers=[voucher])
        print(number, flush=True)

asyncio.run(main())
"""


async def test_acknowledged_saves_survive_sigkill_during_writing(path: Path) -> None:
    writer = await asyncio.create_subprocess_exec(
        sys.executable, "-c", WRITER, str(path), str(Path(__file__).parent),
        stdout=asyncio.subprocess.PIPE,
    )  # fmt: skip
    assert writer.stdout is not None
    acknowledged = -1
    while acknowledged < 100:
        acknowledged = int(await writer.stdout.readline())
    writer.send_signal(signal.SIGKILL)
    for line in (await writer.stdout.read()).splitlines():
        acknowledged = int(line)
    assert await writer.wait() == -signal.SIGKILL
    journal = await SqlJournal.open(path)
    found = await journal.sessions()
    assert len(found) >= acknowledged + 1
    assert found == [entry(number) for number in range(len(found))]
    for each in found[-3:]:
        assert len(await journal.vouchers(each.dialogue)) == 1
    await journal.close()


async def test_journal_can_be_read_without_changes_while_open_and_after_closing(path: Path) -> None:
    journal = await SqlJournal.open(path)
    await journal.save(entry(1))
    assert read_sessions(path) == [entry(1)]
    await journal.save(entry(2))
    assert read_sessions(path) == [entry(1), entry(2)]
    await journal.close()
    before = content_of(path)
    assert read_sessions(path) == [entry(1), entry(2)]
    assert content_of(path) == before


async def test_missing_journal_raises_an_error_and_is_not_created(path: Path) -> None:
    with pytest.raises(JournalUnavailableError, match="unable to open database file"):
        read_sessions(path)
    assert content_of(path) is None
    with pytest.raises(JournalUnavailableError, match=r"cannot use the journal: unable to"):
        await SqlJournal.open(path / "nowhere" / "journal.db")


@pytest.mark.parametrize("where", [0, 30, sql_journal.PAGE_SIZE])
async def test_damaged_journal_is_refused_and_left_unchanged(path: Path, where: int) -> None:
    """So it can still be repaired."""
    journal = await SqlJournal.open(path)
    await journal.save(entry())
    await journal.close()
    damaged = damage(path, where)
    with pytest.raises(JournalDamagedError, match=r"restore it from a copy, or move it away"):
        await SqlJournal.open(path)
    assert content_of(path) == damaged


async def test_large_journal_is_checked_in_the_background_and_refuses_saves_if_damaged(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    journal = await SqlJournal.open(path)
    await journal.save(entry(), messages=[
        JournalMessage(way="sent", number=number, performative="meter", frame=bytes(3_000))
        for number in range(10)
    ])  # fmt: skip
    await journal.close()
    monkeypatch.setattr(sql_journal, "SIZE_CHECKED_AT_START_MAX", 0)
    journal = await SqlJournal.open(path)
    await asyncio.to_thread(journal._check._thread.join)
    await journal.save(entry(2))
    await journal.close()
    with closing(sqlite3.connect(path)) as connection:
        question = "SELECT rootpage FROM sqlite_master WHERE name = 'message'"
        (page,) = connection.execute(question).fetchone()
    damage(path, (page - 1) * sql_journal.PAGE_SIZE)
    journal = await SqlJournal.open(path)
    await asyncio.to_thread(journal._check._thread.join)
    with pytest.raises(JournalDamagedError, match="the journal is damaged"):
        await journal.save(entry(3))
    await journal.close()


async def test_damage_in_one_table_is_reported_even_if_the_next_cannot_be_checked(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:

    def is_consistent(connection: Connection, part: str) -> bool:
        if part != sql_journal.METADATA.sorted_tables[0].name:
            connection.exec_driver_sql("SELECT * FROM nowhere")
        return False

    await (await SqlJournal.open(path)).close()
    monkeypatch.setattr(sql_journal, "SIZE_CHECKED_AT_START_MAX", 0)
    monkeypatch.setattr(sql_journal, "is_consistent", is_consistent)
    journal = await SqlJournal.open(path)
    await asyncio.to_thread(journal._check._thread.join)
    with pytest.raises(JournalDamagedError, match="the journal is damaged"):
        await journal.save(entry())
    await journal.close()


async def test_row_with_invalid_json_raises_a_damage_error(path: Path) -> None:
    journal = await SqlJournal.open(path)
    await journal.save(entry())
    await journal.close()
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute("UPDATE dialogue SET agreed = '{'")
    with pytest.raises(JournalDamagedError, match="the journal is damaged"):
        read_sessions(path)


async def test_failed_save_is_rolled_back_and_the_journal_stays_usable(path: Path) -> None:
    journal = await SqlJournal.open(path)
    await journal.save(entry(1))
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute(
            "CREATE TRIGGER full BEFORE INSERT ON voucher "
            "BEGIN SELECT RAISE(ABORT, 'no more room'); END"
        )
    voucher = JournalVoucher(index=0, amount=1, record=b"")
    with pytest.raises(JournalUnavailableError, match="no more room"):
        await journal.save(entry(1, state="stopping"), vouchers=[voucher])
    assert await journal.sessions() == [entry(1)]
    await journal.save(entry(2))
    assert await journal.sessions() == [entry(1), entry(2)]
    await journal.close()


async def test_concurrent_saves_are_batched_into_few_commits(path: Path) -> None:
    """Closing the journal waits for all of them."""
    journal, commits = await SqlJournal.open(path), list[None]()
    event.listen(journal._engine, "commit", lambda _: commits.append(None))
    saves = [asyncio.create_task(journal.save(entry(number))) for number in range(50)]
    await asyncio.wait(saves, return_when=asyncio.FIRST_COMPLETED)
    await journal.close()
    await asyncio.gather(*saves)
    assert len(commits) <= 2
    assert read_sessions(path) == [entry(number) for number in range(50)]


async def test_failing_save_does_not_fail_the_others_in_its_batch(path: Path) -> None:
    journal = await SqlJournal.open(path)
    saves = [journal.save(entry(number, billed=2 ** (60 + number))) for number in range(5)]
    outcomes = await asyncio.gather(*saves, return_exceptions=True)
    assert [type(each) for each in outcomes] == [type(None)] * 3 + [OverflowError] * 2
    assert [each.billed for each in await journal.sessions()] == [2**60, 2**61, 2**62]
    await journal.close()


async def test_saving_to_a_closed_journal_raises_an_error(path: Path) -> None:
    """Closing twice is harmless."""
    journal = await SqlJournal.open(path)
    await journal.close()
    await journal.close()
    with pytest.raises(JournalUnavailableError, match="the journal is closed; open it again"):
        await journal.save(entry())


async def test_closed_journal_is_a_single_file_whose_copy_is_readable(
    path: Path, tmp_path: Path
) -> None:
    journal = await SqlJournal.open(path)
    await journal.save(entry())
    await journal.close()
    assert [file.name for file in path.parent.iterdir()] == [path.name]
    shutil.copy(path, tmp_path / "copy.db")
    assert read_sessions(tmp_path / "copy.db") == [entry()]


async def test_key_value_notes_can_be_replaced_deleted_and_listed_by_prefix(
    journal: Journal,
) -> None:
    await journal.note("signed/1", b"one")
    await journal.note("signed/2", b"two")
    await plant(journal, {"signed_3": b"no trip: an underscore is no wildcard"})
    await journal.note("signed/2", b"\x00\xff")
    assert await journal.notes("signed/") == {"signed/1": b"one", "signed/2": b"\x00\xff"}
    await journal.note("signed/1", None)
    await journal.note("nothing", None)
    assert await journal.notes("signed/") == {"signed/2": b"\x00\xff"}
    assert list(await journal.notes("")) == ["signed/2", "signed_3"]


async def test_own_tables_change_together_with_notes_or_not_at_all(journal: Journal) -> None:
    def insert(*numbers):
        return lambda file: file.executemany("INSERT INTO own VALUES (?)", zip(numbers)).rowcount

    await journal.write_tables(lambda file: file.execute("CREATE TABLE own (n UNIQUE)").close())
    assert await journal.write_tables(insert(1), {"receipt/1": b"due"}) == 1
    with pytest.raises((sqlite3.IntegrityError, JournalUnavailableError)):
        await journal.write_tables(insert(2, 1), {"receipt/1": None})

    assert journal.read_tables(lambda file: file.execute("SELECT n FROM own").fetchall()) == [(1,)]
    assert await journal.notes("receipt/") == {"receipt/1": b"due"}


async def test_session_and_extra_key_value_entries_are_saved_in_one_call(journal: Journal) -> None:
    """The session is then found by its id."""
    await journal.save(entry(1), notes={"receipt/1": b"due"})
    assert await journal.notes("receipt/") == {"receipt/1": b"due"}
    assert await journal.session(entry(1).dialogue) == entry(1)
    assert await journal.session("ff" * 16) is None


async def test_oldest_ended_sessions_are_pruned_but_open_and_exempt_ones_stay(
    journal: Journal,
) -> None:
    """Their messages, bill lines, vouchers and notes are deleted with them."""
    for number in range(1, 7):
        each = entry(number, ended=number != 2, quantity=0)
        note = {f"receipt/{each.dialogue}": b"kept"}
        said = JournalMessage(way="sent", number=0, performative="cfp", frame=b"x")
        chunk = JournalChunk(index=0, readings=[], cost=1)
        voucher = JournalVoucher(index=0, amount=1, record=bytes(256))
        await journal.save(each, messages=[said], chunks=[chunk], vouchers=[voucher], notes=note)
    spared = {entry(3).dialogue}
    assert await journal.forget(kept_max=2, spared=spared) == 2
    left = [each.dialogue for each in await journal.sessions()]
    assert left == [entry(number).dialogue for number in (2, 3, 5, 6)]
    assert await journal.notes("receipt/") == {f"receipt/{each}": b"kept" for each in left}
    gone = entry(1).dialogue
    assert await journal.messages(gone) == []
    assert await journal.chunks(gone) == []
    assert await journal.vouchers(gone) == []
    assert await journal.forget(kept_max=2, spared=spared) == 0


def moment_us(year: int, month: int = 1) -> int:
    """Return when a month began. [µs since 1970]"""
    return round(dt.datetime(year, month, 1, tzinfo=dt.UTC).timestamp()) * 1_000_000


async def test_pruning_refused_requests_never_deletes_sales_or_debts(journal: Journal) -> None:
    sold = [
        entry(1, ended=True, state="settled", paid=1, quantity=0),
        entry(2, ended=True, state="released", paid=0),
        entry(3, ended=True, state="unpaid", paid=0, quantity=0),
    ]
    calls = [entry(each, ended=True, state="refused", quantity=0) for each in range(4, 70)]
    bought = [
        entry(number, role="buyer", ended=True, state="settled", paid=1, changed_at_us=1)
        for number in (70, 71)
    ]
    for each in (*sold, *calls, *bought):
        await journal.save(each)
    assert await journal.forget(kept_max=1) == len(calls) - 1
    assert await journal.sessions() == [*sold, calls[-1], *bought]
    assert await journal.latest_sales(2) == sold[1:]
    assert await journal.latest_sales(0) == []
    assert await journal.notes("forgotten/") == {}


async def test_query_for_debtors_returns_all_their_sales_and_none_of_other_buyers(
    journal: Journal,
) -> None:
    """A paid sale may settle an unpaid one."""
    ann, ben = {"partner": "aa" * 32}, {"partner": "bb" * 32}
    sales = [
        entry(1, ended=True, state="unpaid", paid=0, quantity=0, **ann),
        entry(2, ended=True, state="settled", paid=1, **ben),
        entry(3, ended=True, state="settled", paid=1, **ann),
    ]
    others = [
        entry(4, ended=True, state="refused", quantity=0, **ann),
        entry(5, role="buyer", ended=True, state="unpaid", **ben),
    ]
    for each in (*sales, *others):
        await journal.save(each)
    assert await journal.debtors_sales() == [sales[0], sales[2]]


async def test_sales_older_than_the_retention_years_are_deleted_and_counted(
    journal: Journal,
) -> None:
    """Whole calendar years are kept, counted from the latest sale."""
    years = {2015: 1, 2016: 2, 2017: 3, 2026: 4}
    for year, number in years.items():
        at_us = moment_us(year, 12)
        await journal.save(entry(number, ended=True, opened_at_us=at_us, changed_at_us=at_us))
    forget = partial(journal.forget_sales, confirmed_us=moment_us(2040, 1))
    assert await forget(kept_years=11) == 0
    assert await forget(kept_years=10) == 1
    assert await forget(kept_years=9, spared={f"{3:032x}"}) == 1
    assert await forget(kept_years=1, spared={f"{3:032x}"}) == 0
    assert [each.dialogue for each in await journal.sessions()] == [f"{3:032x}", f"{4:032x}"]
    noted = (await journal.notes("forgotten/"))[FORGOTTEN_NOTE]
    assert msgspec.json.decode(noted) == {"count": 2, "until_us": moment_us(2016, 12)}


async def test_sale_that_ended_under_a_wrong_clock_deletes_no_others(journal: Journal) -> None:
    for number, year in enumerate((2015, 2026, 2106), 1):
        at_us = moment_us(year, 12)
        await journal.save(entry(number, ended=True, opened_at_us=at_us, changed_at_us=at_us))
    assert await journal.forget_sales(kept_years=10, confirmed_us=0) == 0
    assert await journal.forget_sales(kept_years=10, confirmed_us=moment_us(2027, 1)) == 1
    assert [each.dialogue for each in await journal.sessions()] == [f"{2:032x}", f"{3:032x}"]


async def test_sessions_are_found_by_id_prefix(journal: Journal) -> None:
    """The prefix may be the whole id, or empty."""
    for number in (0x10, 0x11, 0x20):
        await journal.save(entry(number))
    assert await journal.sessions_beginning(f"{1:031x}") == [entry(0x10), entry(0x11)]
    assert await journal.sessions_beginning(f"{0x20:032x}") == [entry(0x20)]
    assert len(await journal.sessions_beginning("")) == 3
    assert await journal.sessions_beginning("f") == []


async def test_queries_use_indexes_instead_of_table_scans(path: Path) -> None:
    journal = await SqlJournal.open(path)
    asked = []
    event.listen(journal._engine, "before_cursor_execute", lambda *call: asked.append(call[2:4]))
    await journal.notes("signed/1")
    await journal.latest_sales(3)
    await journal.sales(5)
    await journal.debtors_sales()
    await journal.forget(kept_max=3)
    await journal.forget_sales(kept_years=3, confirmed_us=0)
    await journal.sessions_beginning("1")
    assert len(asked) == 9
    for statement, values in tuple(asked):
        plan = await journal._transact(
            lambda file, what=(statement, values): file.exec_driver_sql(
                f"EXPLAIN QUERY PLAN {what[0]}", what[1]
            ).all()
        )
        assert not [step for *_, step in plan if step.startswith("SCAN")], (statement, plan)
    await journal.close()


async def test_keys_can_be_listed_by_prefix_excluding_those_with_a_given_value(
    path: Path,
) -> None:
    journal = await SqlJournal.open(path)
    for name in ("receipt/b", "receipt/a", "old/receipt/c", "Receipt/d"):
        await plant(journal, {name: b"due"})
    await journal.note("receipt/e", b"kept")
    found = await journal.notes_other_than("receipt/", b"kept")
    await journal.close()
    assert found == ["receipt/a", "receipt/b"]


async def test_notes_persist_after_reopening(path: Path) -> None:
    journal = await SqlJournal.open(path)
    await plant(journal, {"progress": b"3"})
    await journal.close()
    again = await SqlJournal.open(path)
    assert await again.notes("") == {"progress": b"3"}
    await again.close()


async def test_paged_sales_stream_yields_each_sale_once_despite_equal_timestamps(journal):
    sold = [entry(n, ended=True, paid=5, changed_at_us=10**15 + n // 3) for n in range(10)]
    for each in [*sold, entry(10, ended=True), entry(11, paid=5)]:
        await journal.save(each)
    for size in (1, 2, 4, 100):
        found = [each async for each in stream_sales(journal, 10**15 + 1, page_size=size)]
        assert found == sold[3:]
