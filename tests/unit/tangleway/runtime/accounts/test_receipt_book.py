"""An issued receipt never changes, and each document has the next number."""

import shutil
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from unittest import mock

import pytest
from msgspec.structs import replace

from ledger_core import Currency, UnavailableError
from ledger_core.units import US_PER_DAY
from tangleway.records import RecordSettings, TaxSettings, sales_receipt
from tangleway.runtime.accounts import (
    ReceiptBook,
    after_refunds,
    completed_copies,
    receipt_id,
    split_number,
)
from tangleway.runtime.accounts.book_database import DOCUMENTS, BookDatabase
from tests.support.records.sold import sold
from tests.unit.tangleway.runtime.accounts.samples import EURO, NOW, draft, taxed


def test_new_tax_rate_changes_neither_an_issued_receipt_nor_its_credit_note(tmp_path: Path) -> None:
    (first,) = ReceiptBook(tmp_path).issue(draft("ab"), refunded=0, at=NOW)
    receipt, note = ReceiptBook(tmp_path).issue(draft("ab", "21"), refunded=1_000_000, at=NOW)

    assert receipt == first == replace(draft("ab"), running_number=1)
    assert receipt.content.ended.tzname() == first.content.ended.tzname()
    assert (note.running_number, note.content.total, note.dated) == (2, -1_000_000, NOW)
    assert note.tax_rates == receipt.tax_rates
    assert receipt_id(note.content.number.upper()) == receipt.content.number


def test_credit_notes_for_a_full_refund_cancel_the_tax_exactly(tmp_path: Path) -> None:
    book, total = ReceiptBook(tmp_path), draft("ab").content.total
    for refunded in (30_000, 30_000, 60_000, total, total + EURO.step):
        documents = book.issue(draft("ab"), refunded=refunded, at=NOW)

    assert [each.running_number for each in documents] == [1, 2, 3, 4]
    assert sum(each.content.total for each in documents) == 0
    assert sum(each.content.taxes[0].amount for each in documents) == 0
    assert (book.with_number(3), book.of_session("0a0a")) == (documents[2:3], documents)
    assert book.of_session("a0a") == book.of_session("%") == []


def test_totals_after_refunds_equal_receipt_plus_credit_notes(tmp_path: Path) -> None:
    receipt, note = ReceiptBook(tmp_path).issue(draft("ab"), refunded=600_000, at=NOW)
    kept = after_refunds(receipt, note.refunded)

    assert kept.lines == receipt.content.lines + note.content.lines
    assert kept.total == receipt.content.total - 600_000
    assert kept.net == receipt.content.net + note.content.net
    assert after_refunds(receipt, 0) == receipt.content


def test_receipt_issued_without_address_and_tax_can_be_copied_with_them_but_unnumbered(
    tmp_path: Path,
) -> None:
    bare = replace(draft("ab"), content=sales_receipt(sold(), None, EURO))
    issued = ReceiptBook(tmp_path).issue(bare, refunded=1_190_000, at=NOW)
    taxes = (TaxSettings(percentage="19"),)
    seller = RecordSettings(operator="Mill", address="Lane 1, Town", taxes=taxes)
    receipt, note = completed_copies(issued, seller)

    assert (issued[0].has_sellers_data, receipt.has_sellers_data) == (False, True)
    assert receipt.content == sales_receipt(sold(), seller, EURO)
    assert (note.content.total, note.content.net) == (-1_190_000, -1_000_000)
    assert (receipt.running_number, note.running_number) == (0, 0)


@pytest.mark.heavy
def test_concurrent_writers_leave_no_gap_or_duplicate_in_receipt_numbers(tmp_path: Path) -> None:
    def issue(index: int) -> int:
        book = ReceiptBook(tmp_path / "receipts")
        return book.issue(draft(str(index // 2)), refunded=0, at=NOW)[0].running_number

    with ThreadPoolExecutor(4) as pool:
        assert sorted(pool.map(issue, range(12))) == sorted(2 * [*range(1, 7)])


def test_damaged_book_raises_an_error_and_is_not_modified(tmp_path: Path) -> None:
    book = ReceiptBook(tmp_path)
    book.file.write_bytes(damaged := b"no database " * 99)
    with pytest.raises(UnavailableError, match=r"receipts .*issued\.db \(file is not a database\)"):
        book.issue(draft("ab"), refunded=0, at=NOW)
    assert book.file.read_bytes() == damaged


def test_book_deleted_while_in_use_raises_an_error_and_is_not_recreated(tmp_path: Path) -> None:
    book = ReceiptBook(tmp_path)
    book.issue(draft("ab"), refunded=0, at=NOW)
    book.file.unlink()
    with pytest.raises(UnavailableError, match="tangleway restore"):
        book.issue(draft("cd"), refunded=0, at=NOW)
    assert not book.file.exists()


def test_merged_books_continue_with_the_latest_number_series(tmp_path: Path) -> None:
    """The other book has the series of an earlier restore, whose numbers may be used up."""
    book, other = ReceiptBook(tmp_path), ReceiptBook(tmp_path / "other")
    other.begin_series(now_us=1)
    latest = book.begin_series(now_us=2)
    book.adopt(other)

    (receipt,) = book.issue(draft("ab"), refunded=0, at=NOW)

    assert receipt.number == f"{latest}-1"
    assert split_number(f" #{receipt.number.lower()}") == (latest, 1)


def test_late_receipt_uses_the_tax_rate_at_the_time_of_the_sale(tmp_path: Path) -> None:
    book = ReceiptBook(tmp_path)
    for now_us, rate in ((10, "19"), (20, "19"), (30, "7")):
        seller = RecordSettings(operator="Mill", taxes=(TaxSettings(percentage=rate),))
        book.note_start(seller, now_us=now_us)

    rates = [book.seller_at(seller, at_us).taxes[0].percentage for at_us in (5, 29, 30)]
    assert rates == ["19", "19", "7"]


def test_database_connection_is_reused_until_the_file_is_replaced_or_the_book_is_closed(
    tmp_path: Path,
) -> None:
    book = ReceiptBook(tmp_path)
    with mock.patch("sqlite3.connect", wraps=sqlite3.connect) as connect:
        for sale in ("ab", "cd"):
            assert book.issue(draft(sale), refunded=0, at=NOW) == book.of_sale(sale)
    assert connect.call_count == 1

    shutil.copy(book.file, tmp_path / "copy").replace(book.file)
    with pytest.raises(UnavailableError, match="was replaced while it was in use"):
        book.issue(draft("ef"), refunded=0, at=NOW)
    assert ReceiptBook(tmp_path).issue(draft("ef"), refunded=0, at=NOW) == book.with_number(3)

    book.close()
    with mock.patch("sqlite3.connect", wraps=sqlite3.connect) as connect:
        assert book.of_sale("ef")
    assert connect.call_count == 1


def test_receipt_written_by_an_older_release_keeps_its_number(tmp_path: Path) -> None:
    book = ReceiptBook(tmp_path)
    (first,) = book.issue(draft("ab"), refunded=0, at=NOW)
    with closing(sqlite3.connect(book.file)) as file, file:
        change = "UPDATE document SET number = NULL, running_number = 7 WHERE id = ?"
        file.execute(change, [first.content.number])
        file.execute("PRAGMA user_version = 0")

    assert book.with_number(7) == [replace(first, running_number=7)]
    assert book.issue(draft("cd"), refunded=0, at=NOW)[0].running_number == 8


def test_missing_book_reads_as_empty_and_is_not_created(tmp_path):
    book = ReceiptBook(tmp_path / "new")
    book.adopt(ReceiptBook(tmp_path))
    assert book.with_number(1) == book.of_sale("ab") == book.tax_periods() == []
    assert not book.lacks_documents_of(book)
    assert not book.file.parent.exists()


def test_date_query_returns_a_credit_note_together_with_its_receipt(tmp_path):
    book = ReceiptBook(tmp_path)
    book.issue(draft("cd"), refunded=0, at=NOW)
    refunded = book.issue(draft("ab"), refunded=10_000, at=NOW)
    march_us = int(NOW.timestamp()) * 10**6
    assert book.with_dates(range(march_us, march_us + 1)) == refunded
    assert book.sales_by_session().items() >= {("ab", "ab"), ("cd", "cd")}


def test_outdated_copy_of_the_book_detects_and_imports_the_receipts_that_it_lacks(tmp_path):
    book, copy = ReceiptBook(tmp_path / "book"), ReceiptBook(tmp_path / "copy")
    for sale in ("ab", "cd"):
        book.issue(replace(draft(sale), member="Anna"), refunded=0, at=NOW)
        assert (copy.lacks_documents_of(book), book.lacks_documents_of(copy)) == (True, False)
        copy.adopt(book)
        assert not copy.lacks_documents_of(book)
    assert [each.member for each in copy.with_number(2)] == ["Anna"]
    assert copy.file.stat().st_mode & 0o777 == 0o600


def test_new_series_and_tax_rate_take_effect_although_the_clock_went_back(tmp_path):
    book = ReceiptBook(tmp_path)
    assert book.begin_series(now_us=86_400_000_000 + 1 + 2 * 20 + 3 * 400) == "R700102CDF"
    book.begin_series(now_us=1, prefix="LATER")
    assert book.issue(draft("ab"), refunded=0, at=NOW)[0].number == "LATER-1"

    for now_us, percentage in ((100, "19"), (200, "19"), (50, "21")):
        book.note_start(taxed(percentage), now_us=now_us)
    assert book.tax_periods() == [(100, taxed("19").taxes), (101, taxed("21").taxes)]
    rates = [book.seller_at(taxed("7"), at_us) for at_us in (99, 100, 101)]
    assert rates == [taxed("19"), taxed("19"), taxed("7")]


def test_old_format_book_is_read_without_migration_and_its_numbering_continues(tmp_path):
    first = ReceiptBook(tmp_path).issue(draft("ab"), refunded=0, at=NOW)
    book = ReceiptBook(tmp_path)
    with closing(sqlite3.connect(book.file)) as file:
        file.executescript("DROP TABLE series; DROP TABLE tax_period; DROP INDEX by_number")
        file.execute("PRAGMA user_version = 0")
        for column in ("series", "number", "member"):
            file.execute(f"ALTER TABLE document DROP {column}")
    content = book.file.read_bytes()

    assert book.with_number(1) == first
    assert book.with_number(1, series="R") == book.tax_periods() == []
    assert book.file.read_bytes() == content
    assert book.issue(draft("cd"), refunded=0, at=NOW)[0].number == 2
    assert book.with_number(1) == first


def test_a_sale_at_midnight_belongs_to_the_new_month_alone(tmp_path):
    book, march_us, month_us = ReceiptBook(tmp_path), int(NOW.timestamp()) * 10**6, 28 * US_PER_DAY
    february, march = (
        book.issue(replace(draft(sale), dated=dated), refunded=0, at=NOW)
        for sale, dated in (("ab", NOW - NOW.resolution), ("cd", NOW))
    )
    assert book.with_dates(range(march_us - month_us, march_us)) == february
    assert book.with_dates(range(march_us, march_us + month_us)) == march


def test_two_taxes_are_stored_and_refunded_each_at_its_rate(tmp_path):
    taxes = (TaxSettings(name="GST", percentage="5"), TaxSettings(name="QST", percentage="9.975"))
    content = sales_receipt(sold(paid=2_300_000), replace(taxed("0"), taxes=taxes), EURO)
    receipt = replace(draft("ab"), content=content, site="mill", payment_id="pi_1", card="4242")
    book = ReceiptBook(tmp_path)
    issued = book.issue(receipt, refunded=1_150_000, at=NOW)

    assert book.of_sale("ab") == issued
    cents = [[tax.amount / EURO.step for tax in each.content.taxes] for each in issued]
    assert cents == [[10, 20], [-5, -10]]
    assert after_refunds(receipt, 9_000_000).total == 0


def test_unused_number_series_imported_from_another_book_is_used_for_the_next_document(tmp_path):
    book, other = ReceiptBook(tmp_path), ReceiptBook(tmp_path / "other")
    receipt = replace(draft("ab"), content=sales_receipt(sold(), None, Currency()))
    book.issue(receipt, refunded=0, at=NOW)
    other.begin_series(now_us=1, prefix="NEW")
    book.adopt(other)
    issued = book.issue(receipt, refunded=1, at=NOW)
    assert [book.with_number(1, series=each) for each in ("", "NEW")] == [issued[:1], issued[1:]]


def test_earlier_tax_rate_is_applied_only_with_seller_details_and_a_recorded_rate_history(tmp_path):
    book = ReceiptBook(tmp_path)
    book.file.touch()
    assert not book.exists()
    book.note_start(None, now_us=10)
    assert (book.exists(), book.seller_at(taxed("7"), 5)) == (True, taxed("7"))
    for now_us, rate in ((20, "19"), (30, "16"), (40, "19")):
        book.note_start(taxed(rate), now_us=now_us)
    assert (book.seller_at(None, 30), book.seller_at(taxed("19"), 30)) == (None, taxed("16"))


def test_damaged_tax_rates_raise_an_error_that_names_the_file(tmp_path):
    book = ReceiptBook(tmp_path)
    book.note_start(taxed("19"), now_us=1)
    with closing(sqlite3.connect(book.file)) as file, file:
        file.execute("UPDATE tax_period SET taxes = '['")
    with pytest.raises(UnavailableError, match=r"issued\.db \(Input data was truncated\)"):
        book.tax_periods()


def test_folder_that_cannot_be_created_raises_an_error_with_the_cause(tmp_path):
    (tmp_path / "file").touch()
    with pytest.raises(UnavailableError, match=r"\(Not a directory\)"):
        ReceiptBook(tmp_path / "file/receipts").note_start(None, now_us=1)


def test_a_writer_locks_the_book_before_it_reads_a_number(tmp_path):
    database = BookDatabase(tmp_path / "book.db")
    for _ in range(2):
        with (
            database.transaction(may_write=True),
            closing(sqlite3.connect(tmp_path / "book.db", timeout=0)) as other,
            pytest.raises(sqlite3.OperationalError, match="locked"),
        ):
            other.execute("BEGIN IMMEDIATE")


@pytest.mark.parametrize(("error", "raised"), [(OSError, UnavailableError), (KeyError, KeyError)])
def test_book_is_still_usable_after_its_first_write_transaction_has_failed(tmp_path, error, raised):
    database = BookDatabase(tmp_path / "book.db")
    with pytest.raises(raised), database.transaction(may_write=True):
        raise error
    with database.transaction(may_write=True) as file:
        assert not file.execute(DOCUMENTS.select()).all()
