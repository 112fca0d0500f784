"""Journals and books are converted once and whole, and only by a program that writes them."""

import os
import random
import signal
import sqlite3
import threading
from base64 import b64decode
from contextlib import closing

import msgspec
import pytest

from ledger_core import InputError
from tangleway.basics import heartbeat
from tangleway.cli.command import run_command
from tangleway.runtime import (
    JournalDamagedError,
    JournalReader,
    JournalUnavailableError,
    SqlJournal,
    UnconvertedNotes,
)
from tangleway.runtime.accounts import ReceiptBook
from tangleway.runtime.journal import sql_journal
from tangleway.upgrades.books import BOOK_FORMAT
from tangleway.upgrades.journals import JOURNAL_FORMAT, convert_journal
from tests.released.releases import recorded
from tests.released.stored import put_back, written
from tests.support.shares import slow_after
from tests.unit.tangleway.runtime.accounts.samples import NOW, draft

NOW_US = 1_800_000_000_000_000
KIOSK = recorded("kiosks")["quiet day at d4799dc2"]["journals"]["kiosk"]["notes"]

SIMULATED_SITE = f"""
name = "site"
network = "pilot"
key_file = "site.key"
journal = "journal.db"
position_m = [0, 0]
site_power_w = 22_000
ledger = {{ endpoint = "tcp://127.0.0.1:9", node_key = "{"0" * 64}" }}
pricing = {{ tariff = {{ elements = [ {{ kind = "energy", price = 300_000 }} ] }} }}
outlets = [{{ name = "left", power_w_max = 7_360, driver = "simulated" }}]
"""


@pytest.fixture
def file(tmp_path, monkeypatch):
    """The journal of an old kiosk, with cards, links and sales that all need a conversion."""
    monkeypatch.setattr(sql_journal.SystemClock, "now_us", lambda _: NOW_US)
    put_back(recorded("journals")["charge anna at d4799dc2"], file := tmp_path / "journal.db")
    with closing(sqlite3.connect(file)) as old, old:
        old.execute("PRAGMA journal_mode = WAL")
        notes = [(name, b64decode(text)) for name, text in KIOSK.items()]
        old.executemany("INSERT INTO note VALUES (?, ?)", notes)
    return file


async def notes_after_a_start(file):
    journal = await SqlJournal.open(file)
    try:
        return await journal.notes("")
    finally:
        await journal.close()


def notes_but_sales(reader):
    """Return a reader's notes. It sees the sales in their tables only if it asks for that."""
    return {name: it for name, it in reader.named_notes("").items() if "kiosk sale/" not in name}


def execute(file, statement, *values):
    with closing(sqlite3.connect(file)) as database, database:
        return database.execute(statement, values).fetchone()


async def test_reader_sees_the_converted_notes_and_changes_nothing(file):
    before = file.read_bytes()
    with JournalReader(file) as reader:
        seen = notes_but_sales(reader)

    assert file.read_bytes() == before
    assert seen == await notes_after_a_start(file)
    assert seen.keys() != KIOSK.keys()
    assert execute(file, "PRAGMA user_version") == (JOURNAL_FORMAT,)


async def test_long_conversion_keeps_telling_the_runner(file, monkeypatch):
    told, convert = threading.Semaphore(0), sql_journal.convert_journal
    monkeypatch.setenv(heartbeat.VARIABLE, "1")
    monkeypatch.setattr(heartbeat, "HEARTBEAT_INTERVAL_S", 0.001)
    monkeypatch.setattr(heartbeat, "_print", lambda line: b"converting" in line and told.release())

    def convert_slowly(*words, **options):
        assert all(told.acquire(timeout=60) for _ in range(3))
        convert(*words, **options)

    monkeypatch.setattr(sql_journal, "convert_journal", convert_slowly)
    await notes_after_a_start(file)
    assert execute(file, "PRAGMA user_version") == (JOURNAL_FORMAT,)


def convert_until_killed(file, steps):
    """Convert in a child that dies after some of SQLite's steps; return whether it has died."""
    if not (child := os.fork()):
        left = iter(range(steps))
        try:
            database = sqlite3.connect(file)
            database.execute("PRAGMA cache_size = 1")  # So that changes reach the disk at once.
            database.set_progress_handler(
                lambda: next(left, None) is None and os.kill(os.getpid(), signal.SIGKILL), 1
            )
            convert_journal(database, now_us=NOW_US)
        finally:
            os._exit(0)
    return os.WIFSIGNALED(os.waitpid(child, 0)[1])


@pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")
@pytest.mark.parametrize("stride_max", slow_after(1, [400, 60]))
async def test_conversion_that_is_killed_at_random_points_loses_nothing(file, stride_max):
    with JournalReader(file) as reader:
        expected = notes_but_sales(reader)
    before, chance, kills, steps = written(file), random.Random(228), 0, 0

    while convert_until_killed(file, steps := steps + chance.randint(1, stride_max)):
        kills += 1
        if execute(file, "PRAGMA user_version") == (JOURNAL_FORMAT,):
            break
        assert written(file) == before

    assert kills > 20
    assert await notes_after_a_start(file) == expected


@pytest.mark.parametrize("name", ["refund/aa", "kiosk refund due/aa", "owed_stay/aa", "purchase"])
async def test_damaged_debt_stops_the_conversion_and_leaves_the_journal_unchanged(file, name):
    execute(file, "INSERT INTO note VALUES (?, ?)", name, b"{}")
    before = written(file)

    with pytest.raises(JournalDamagedError, match="restore it from a copy"):
        await SqlJournal.open(file)
    assert written(file) == before


async def test_damaged_note_that_stays_in_its_place_is_left_to_its_reader(file):
    execute(file, "INSERT INTO note VALUES ('driver/ocpp habits/CP1', ?)", b"\xc1")
    assert (await notes_after_a_start(file))["driver/ocpp habits/CP1"] == b"\xc1"


async def test_journal_that_another_program_has_open_is_not_converted(file, monkeypatch):
    monkeypatch.setattr(sql_journal, "BUSY_S", 0.01)
    before = written(file)
    with closing(sqlite3.connect(file)) as idle:
        idle.execute("SELECT count(*) FROM note").fetchall()
        with pytest.raises(JournalUnavailableError, match="while another program has it open"):
            await SqlJournal.open(file)
    assert written(file) == before

    journal = await SqlJournal.open(file)
    with JournalReader(file) as reader:  # The conversion has released its lock.
        assert reader.dialogues()
    await journal.close()


async def test_journal_of_a_newer_format_is_refused_by_writers_and_readers(file):
    execute(file, f"PRAGMA user_version = {JOURNAL_FORMAT + 1}")
    with pytest.raises(InputError, match="a newer program has written this journal"):
        await SqlJournal.open(file)
    with pytest.raises(InputError, match="a newer program has written this journal"):
        JournalReader(file)


def test_book_of_a_newer_format_is_refused(tmp_path):
    book = ReceiptBook(tmp_path)
    book.note_start(None, now_us=1)
    assert execute(book.file, "PRAGMA user_version") == (BOOK_FORMAT,)

    execute(book.file, f"PRAGMA user_version = {BOOK_FORMAT + 1}")
    for use in (lambda: book.of_sale("a"), lambda: book.begin_series(now_us=1)):
        with pytest.raises(InputError, match="a newer program has written this book"):
            use()


def test_new_series_of_a_restore_keeps_the_format_of_the_book(tmp_path):
    book = ReceiptBook(tmp_path)
    book.note_start(None, now_us=1)
    execute(book.file, "PRAGMA user_version = 0")

    book.begin_series(now_us=2)
    assert execute(book.file, "PRAGMA user_version") == (0,)
    book.note_start(None, now_us=3)
    assert execute(book.file, "PRAGMA user_version") == (BOOK_FORMAT,)


@pytest.mark.parametrize("is_restored", [False, True])
def test_receipt_that_0_2_0_issues_after_a_command_of_this_release_keeps_its_number(
    tmp_path, is_restored
):
    book = ReceiptBook(tmp_path)
    if is_restored:  # The backup had no book yet.
        book.begin_series(now_us=1)
    else:
        book.note_start(None, now_us=1)
        execute(book.file, "PRAGMA user_version = 0")
    book.issue(draft("ab"), refunded=0, at=NOW)
    execute(book.file, "UPDATE document SET series = '', number = NULL")  # As 0.2.0 writes it.

    book.note_start(None, now_us=2)
    assert book.of_sale("ab")[0].number == 1


def test_refused_change_of_a_key_converts_nothing(tmp_path, capsys):
    site = tmp_path / "mill"
    assert run_command(["site", "new", str(site), "--emulated", "--yes"]) == 0
    put_back(recorded("journals")["charge anna at d4799dc2"], file := site / "data/journal.db")
    execute(file, "UPDATE dialogue SET ended = 0")
    before = written(file)

    assert run_command(["key", "site", str(site / "site.toml")]) == 4
    assert "open sales" in capsys.readouterr().err
    assert written(file) == before


def test_check_of_a_stopped_sites_chargers_converts_nothing(tmp_path):
    (settings := tmp_path / "site.toml").write_text(SIMULATED_SITE)
    put_back(recorded("journals")["charge anna at d4799dc2"], file := tmp_path / "journal.db")
    before = written(file)

    assert run_command(["doctor", "charger", "--config", str(settings)]) == 0
    assert written(file) == before


async def test_drivers_note_is_saved_and_deleted_without_a_conversion(file):
    before, notes = execute(file, "PRAGMA user_version"), UnconvertedNotes(file)

    await notes.note("driver/a", b"1")
    await notes.note("driver/b", b"2")
    await notes.note("driver/a", None)

    assert await notes.notes("driver/") == {"driver/b": b"2"}
    assert execute(file, "PRAGMA user_version") == before
    assert (await notes_after_a_start(file))["driver/b"] == b"2"


@pytest.mark.parametrize(
    ("place", "facts"),
    [
        ({"type": "SaidLeft", "at_us": 5}, {"said_left_us": 5, "is_word_unconfirmed": True}),
        ({"type": "PresumedGone", "at_us": 5}, {"may_have_left_us": 5, "is_presumed_gone": True}),
    ],
)
async def test_place_of_a_car_that_may_have_left_becomes_its_facts(file, place, facts):
    execute(
        file, "INSERT INTO note VALUES ('parked/aa', ?)", msgspec.msgpack.encode({"place": place})
    )
    assert msgspec.msgpack.decode((await notes_after_a_start(file))["parked/aa"]) == facts
