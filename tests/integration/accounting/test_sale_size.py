"""A settled sale takes at most 10 kB, and still proves what it proved before."""

import asyncio
import base64
import json
import sqlite3
import zlib
from contextlib import closing
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from tangleway.basics.process_lock import ProcessLock
from tangleway.cli.command import run_command
from tangleway.lab.benchmarks import past_sales
from tangleway.lab.benchmarks.past_sales import rows
from tangleway.negotiation import (
    Bill,
    DialogueState,
    Needs,
    Service,
    SessionReceipt,
    SessionReceiptError,
    pack_bill,
    seal,
    unpack_bill,
    unseal,
    verify_session_receipt,
)
from tangleway.runtime import JournalDamagedError, JournalReader, SqlJournal
from tangleway.runtime.journal.sql_journal import read_sessions
from tests.integration.accounting import year_of_sales
from tests.released.releases import STORED
from tests.released.stored import put_back
from tests.support.processes.counted_rows import counting_rows
from tests.support.town.journal_growth import CountingJournal
from tests.support.town.memory_ledger import POLICY
from tests.support.town.purchases import kept
from tests.support.town.shopper import shopper
from tests.support.town.shops import charger, open_shop
from tests.support.town.town import Town, key_of

SALES_A_WEEK = 700
"""A start loads the sales since Monday, for the week's totals: from none to about this many."""

PARTS = ("message", "chunk", "voucher")


async def charge(town: Town) -> bytes:
    """Charge 5 kWh, and return the receipt, which is the same on both sides."""
    await town.grant("anna")
    async with town.playing(), open_shop(town, charger()), shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, Needs(energy_wh=5_000, power_w_max=22_000))
        assert await session.begin(22_000)
        await session.result()
        await kept(town, "anna"), await kept(town, "mill")
        await town.clock.sleep(1)
    assert town.receipts["anna"].kept == town.receipts["mill"].kept
    (receipt,) = town.receipts["mill"].kept.values()
    return receipt


@pytest.fixture(scope="module")
def sold() -> tuple[Town, bytes]:
    """A charge whose journals have kept everything, and its receipt."""
    town = Town()
    return town, asyncio.run(charge(town))


async def write_journal(town: Town, file: Path) -> SqlJournal:
    """Write the site's sale into a file, as it was before it had its receipt."""
    source, journal = town.journals["mill"], await SqlJournal.open(file)
    (entry,) = await source.sessions()
    await journal.save(
        replace(entry, snapshot=DialogueState.decode(entry.snapshot).encode_without_bill()),
        messages=await source.messages(entry.dialogue),
        chunks=await source.chunks(entry.dialogue),
        vouchers=await source.vouchers(entry.dialogue),
        notes=await source.notes("receipt/"),
    )
    return journal


async def test_compact_receipt_proves_the_same_bill_as_the_full_one(sold):
    town, content = sold
    packed, proved = SessionReceipt.parse(content), verify_session_receipt(content, POLICY)
    messages = await town.journals["mill"].messages(proved.terms.dialogue.hex())
    whole = SessionReceipt.of(
        (each.frame for each in messages), terms=proved.terms, ledger=proved.ledger.receipt
    )
    assert len(content) <= 4_096 < 10_000 < len(whole.encode())
    assert (len(packed.meters), len(whole.meters)) == (2, len(proved.bill.chunks))
    assert verify_session_receipt(whole.encode(), POLICY).bill == proved.bill

    unacknowledged = whole.packed([])
    assert unacknowledged.meters == whole.meters
    assert verify_session_receipt(unacknowledged.encode(), POLICY).bill == proved.bill


def test_any_change_to_a_compact_receipt_is_rejected(sold):
    receipt = SessionReceipt.parse(sold[1])
    first, second, third, *rest = unpack_bill(receipt.readings).chunks
    later = replace(second.end, at_us=second.end.at_us + 1)
    moved = Bill(chunks=(first, replace(second, end=later), replace(third, start=later), *rest))
    acknowledged = unseal(receipt.acknowledgement)
    by_buyer = seal(key_of("anna"), replace(acknowledged, sender=key_of("anna").public_key))
    other_payment = replace(acknowledged, body=replace(acknowledged.body, transaction=bytes(32)))

    for changes, reason in (
        ({"readings": pack_bill(moved)}, "the bill that the payer signed differs"),
        ({"readings": b"\x90"}, "the bill in the receipt is damaged"),
        ({"acknowledgement": by_buyer}, "has not acknowledged"),
        ({"acknowledgement": seal(key_of("mill"), other_payment)}, "has not acknowledged"),
        ({"acknowledgement": msgspec.UNSET}, "a chunk of the bill is missing"),
        ({"meters": receipt.meters[:1]}, "has not signed the start and the end"),
        ({"meters": receipt.meters * 100}, "was changed"),
    ):
        with pytest.raises(SessionReceiptError, match=reason):
            verify_session_receipt(replace(receipt, **changes).encode(), POLICY)

    content = sold[1]
    for place in range(content.index(b'"evidence"'), len(content)):
        with pytest.raises(SessionReceiptError):
            SessionReceipt.parse(
                content[:place] + bytes([content[place] ^ 1]) + content[place + 1 :]
            )


def test_compact_receipt_with_appended_or_truncated_evidence_is_rejected(sold):
    file = msgspec.json.decode(sold[1])
    evidence = base64.b64decode(file["evidence"])
    for changed in (evidence + b"more", evidence[:-1]):
        content = msgspec.json.encode(file | {"evidence": changed, "checksum": zlib.crc32(changed)})
        with pytest.raises(SessionReceiptError, match="was changed"):
            SessionReceipt.parse(content + b"\n")


def test_golden_compact_receipt_still_verifies():
    content = (Path(__file__).parents[2] / "golden" / "packed_receipt.json").read_bytes()
    assert verify_session_receipt(content, POLICY).bill.usage.energy_wh == 5_000


async def test_buyer_and_seller_compact_a_sales_stored_data_once_they_have_its_receipt(tmp_path):
    town = Town()
    for name in ("anna", "mill"):
        town.journals[name] = await CountingJournal.open(tmp_path / name, is_story=True)
        town.journals[name].release_space = lambda: asyncio.sleep(0)  # It needs a thread.
    proved = verify_session_receipt(await charge(town), POLICY)

    for name, journal in town.journals.items():
        await journal.close()
        (entry,) = read_sessions(tmp_path / name)
        assert DialogueState.decode(entry.snapshot).bill == proved.bill
        assert [rows(tmp_path / name, table) for table in PARTS] == [0, 0, 0]


async def test_archived_sale_reads_back_unchanged_even_after_a_refund(sold, tmp_path):
    journal = await write_journal(sold[0], tmp_path / "journal.db")
    (entry,) = await journal.sessions()
    dialogue = entry.dialogue
    chunks, vouchers = await journal.chunks(dialogue), await journal.vouchers(dialogue)
    assert await journal.archivable() == [dialogue]

    for refunded in (replace(entry, reason="refunded"), None):
        await journal.archive(dialogue)
        assert await journal.archivable() == []
        assert await journal.sessions() == [entry]
        assert await journal.chunks(dialogue) == chunks
        assert await journal.vouchers(dialogue) == vouchers[-1:]
        assert [each.performative for each in await journal.messages(dialogue)] == [
            *("cfp", "propose", "accept", "confirm", "start"),
            *("meter", "stop", "meter", "voucher", "receipt"),
        ]
        if refunded:
            await journal.save(entry := refunded)
            assert await journal.archivable() == [dialogue]
    await journal.close()

    with JournalReader(tmp_path / "journal.db") as reader:
        assert reader.seller() == key_of("mill").public_key
    with closing(sqlite3.connect(tmp_path / "journal.db")) as database, database:
        database.execute("UPDATE dialogue SET snapshot = substr(snapshot, 1, 900)")
    with pytest.raises(JournalDamagedError):
        read_sessions(tmp_path / "journal.db")


async def test_sale_is_not_archived_until_it_has_its_receipt(sold, tmp_path):
    journal = await write_journal(sold[0], tmp_path / "journal.db")
    for state in ("due", "gone"):
        for name in await journal.notes("receipt/"):
            await journal.note(
                name, json.dumps({"state": state, "reason": '"state":"kept"'}).encode()
            )
        assert await journal.archivable() == []
    await journal.close()


@pytest.fixture
def old_run(tmp_path: Path) -> Path:
    """The folder of a run of the first release."""
    for name, text in STORED:
        put_back(text, tmp_path / name)
    return tmp_path


def results(run: Path, capsys: pytest.CaptureFixture[str]) -> list[object]:
    """Return the dialogues of a run, and what commands print about them."""
    commands = [["sessions", "export", "--data", str(run), "--format", "csv"]]
    for file in sorted(run.glob("*/receipts/*.json")):
        commands.append(["receipt", "verify", str(file), "--policy", str(run / "policy.toml")])
        commands.append(["receipt", "show", str(file)])
    capsys.readouterr()
    assert [run_command(each) for each in commands] == [0] * len(commands)
    return [capsys.readouterr().out, *map(read_sessions, sorted(run.glob("*/journal.db")))]


def test_shrink_command_compacts_old_journals_and_receipts_without_changing_results(
    old_run, capsys
):
    before = results(old_run, capsys)
    times = {file: file.stat().st_mtime_ns for file in old_run.glob("*/receipts/*")}
    assert all(file.stat().st_size > 4_096 for file in times)

    for sessions in (1, 0):
        assert run_command(["sessions", "shrink", "--data", str(old_run), "--json"]) == 0
        journals = json.loads(capsys.readouterr().out)["journals"]
        assert [each["sessions"] for each in journals] == [sessions, sessions, 0]
        assert all(
            (each["bytes_after"] < each["bytes_before"]) == sessions for each in journals[:2]
        )
        assert results(old_run, capsys) == before

    assert {file: file.stat().st_mtime_ns for file in old_run.glob("*/receipts/*")} == times
    assert all(file.stat().st_size <= 4_096 for file in times)


def test_interrupted_shrink_command_loses_nothing_and_can_be_rerun(old_run, capsys, monkeypatch):
    before, site = results(old_run, capsys), old_run / "mill-charger"

    def fail(*_):
        raise sqlite3.OperationalError("disk I/O error")

    with monkeypatch.context() as patch:  # After the archive is written, before its parts go.
        patch.setattr("tangleway.runtime.journal.tables.delete", fail)
        assert run_command(["sessions", "shrink", "--data", str(site)]) != 0
    assert results(old_run, capsys) == before

    assert run_command(["sessions", "shrink", "--data", str(site)]) == 0
    assert rows(site / "journal.db", "message") == 0
    assert results(old_run, capsys) == before


def test_shrink_command_refuses_the_journal_of_a_running_agent(old_run, capsys):
    site = old_run / "mill-charger"
    with closing(ProcessLock(site / "journal.db.seller.lock")):
        assert run_command(["sessions", "shrink", "--data", str(site)]) != 0
    assert "is used by a running agent" in capsys.readouterr().err
    assert rows(site / "journal.db", "message")


async def test_site_compacts_an_old_journal_at_startup_without_changing_its_sales(old_run):
    file, town = old_run / "mill-charger" / "journal.db", Town()
    before, size = read_sessions(file), file.stat().st_size
    journal = town.journals["mill"] = await SqlJournal.open(file)
    released, release = asyncio.Event(), journal.release_space

    async def release_and_report():
        await release()
        released.set()

    journal.release_space = release_and_report
    async with open_shop(town, charger()):
        await asyncio.wait_for(released.wait(), 60)
    await journal.close()
    assert read_sessions(file) == before
    assert rows(file, "message") == 0
    assert file.stat().st_size < size


@pytest.mark.slow
def test_year_of_sales_takes_under_10_kb_each_and_startup_reads_few_rows(tmp_path):
    """The next sale's receipt is issued only after all the start's work in the background."""
    assert year_of_sales.build(tmp_path) < year_of_sales.SALES * 10_000

    with counting_rows(tmp_path) as counts, past_sales.running_site(tmp_path):
        asyncio.run(past_sales.buy(tmp_path, [2_000]))
    assert 0 < sum(counts) < 3 * SALES_A_WEEK
