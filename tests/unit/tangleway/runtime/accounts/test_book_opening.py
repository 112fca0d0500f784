"""A program continues its book of receipts, and never replaces a lost one in silence."""

import shutil

import pytest

from tangleway.runtime import SqlJournal
from tangleway.runtime.accounts import ReceiptBook
from tangleway.runtime.accounts.book_opening import FIRST_START_NOTE, join_books, open_book
from tangleway.runtime.clock import ManualClock
from tangleway.runtime.missing_files import MissingFileError
from tests.unit.tangleway.runtime.accounts.samples import NOW, draft, taxed


async def test_lost_receipt_book_is_replaced_only_with_consent_and_keeps_the_tax_rate_history(
    tmp_path,
):
    file, folder, marker = (tmp_path / each for each in ("journal.db", "receipts", "receipts.gone"))
    journal = await SqlJournal.open(file)

    async def start(percentage, now_us):
        book, clock = ReceiptBook(folder), ManualClock(now_us=now_us)
        await open_book(
            book, taxed(percentage), journal=journal, file=file, receipts=folder, clock=clock
        )
        return book

    try:
        await start("19", 100)
        shutil.rmtree(folder)
        with pytest.raises(MissingFileError, match=marker.name):
            await start("21", 200)
        marker.touch()
        book = await start("21", 300)
        assert await journal.notes(FIRST_START_NOTE) == {FIRST_START_NOTE: b"100"}
    finally:
        await journal.close()

    assert book.issue(draft("ab"), refunded=0, at=NOW)[0].series
    assert book.tax_periods() == [(100, taxed("19").taxes), (300, taxed("21").taxes)]
    assert not marker.exists()


def test_receipt_numbering_continues_after_the_receipts_folder_is_changed(tmp_path):
    old, new = ReceiptBook(tmp_path / "old"), ReceiptBook(tmp_path / "new/receipts")
    old.issue(draft("ab"), refunded=0, at=NOW)
    join_books(new, noted=[old], folders=[], now_us=1)
    assert new.issue(draft("cd"), refunded=0, at=NOW)[0].number == 2
