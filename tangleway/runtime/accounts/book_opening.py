"""Opens a book of receipts at a program's start, unless the one that it had is lost.

A new book in its place would give each number a second time. So each journal names its book.
"""

import asyncio
import os
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from ledger_core import TanglewayError
from tangleway.basics.held_files import HeldFiles
from tangleway.basics.saved_copies import accept_database, refuse_if_replaced
from tangleway.records import RecordSettings, TaxSettings
from tangleway.runtime.accounts.receipt_book import ReceiptBook
from tangleway.runtime.clock import Clock
from tangleway.runtime.journal.journal import Journal
from tangleway.runtime.journal.note_kinds import NoteKind
from tangleway.runtime.journal.notes import JournalNotes
from tangleway.runtime.journal.reader import JournalReader
from tangleway.runtime.missing_files import refuse_unless_gone, remove_marker

BOOK_NOTE = NoteKind("book of receipts/folder", bytes, encoding="bytes")
"""Journal key of the book's folder, relative to the journal's."""

TAXES_NOTE = NoteKind("book of receipts/taxes", list[tuple[int, tuple[TaxSettings, ...]]])
"""Journal key of a copy of the book's tax periods, in case the book is lost."""

FIRST_START_NOTE = NoteKind("book of receipts/since", int)
"""Journal key of the first start with a book. Backups recognise a rebuilt journal by it."""


def noted_books(journals: Sequence[Path]) -> list[ReceiptBook]:
    """Return the books with which some journals were last used, even if they are lost."""
    folders: list[str] = []
    for path in filter(Path.is_file, journals):
        with suppress(TanglewayError), JournalReader(path) as journal:  # Its program reports that.
            notes = map(os.fsdecode, journal.notes(BOOK_NOTE))
            folders += [os.path.normpath(path.parent / each) for each in notes]
    return [ReceiptBook(Path(each)) for each in dict.fromkeys(folders)]


def require_book(book: ReceiptBook, noted: Sequence[ReceiptBook]) -> None:
    """Refuse to create a book in place of a lost one.

    Raises:
        MissingFileError: One of the `noted` books is lost, and the owner has not confirmed that.
    """
    refuse_if_replaced(book.file)
    for lost in () if book.exists() else _lost_paths(noted):
        refuse_unless_gone(
            lost,
            f"{lost} is missing, which has the issued receipts",
            otherwise="to issue them again with new numbers instead",
        )


def join_books(
    book: ReceiptBook, *, noted: Sequence[ReceiptBook], folders: Sequence[Path], now_us: int
) -> None:
    """Let a book continue the `noted` ones, and those that 0.2.0 has left in some folders.

    Raises:
        MissingFileError: See `require_book`.
        UnavailableError: A book cannot be used.
    """
    require_book(book, noted)
    lost = _lost_paths(noted)
    for other in (*noted, *map(ReceiptBook, folders)):
        if other.file.resolve() != book.file.resolve():
            book.adopt(other)
    if lost:
        book.begin_series(now_us=now_us)
    for path in lost:
        remove_marker(path)


async def open_book(
    book: ReceiptBook,
    seller: RecordSettings | None,
    *,
    journal: Journal,
    file: Path,
    receipts: Path,
    clock: Clock,
    files: HeldFiles | None = None,
) -> None:
    """Prepare a program's book like `join_books`, and name it in the program's journal.

    Args:
        file: The journal's file.
        receipts: The program's own folder of receipts.
        files: The program's watched files, which the book joins.
    """

    def prepare() -> str:
        accept_database(book.file)
        join_books(book, noted=noted_books([file]), folders=[receipts], now_us=now_us)
        book.note_start(seller, now_us=now_us, earlier=earlier)
        return os.path.relpath(book.file.parent, file.parent)

    periods = JournalNotes(journal, TAXES_NOTE)
    now_us = clock.now_us()
    earlier = await periods.get("") or []
    folder = await asyncio.to_thread(prepare)
    if files is not None:
        files.add_database(book.file)
    await periods.set("", list(await asyncio.to_thread(book.tax_periods)))
    await journal.note(BOOK_NOTE.name, os.fsencode(folder))
    if not await journal.notes(FIRST_START_NOTE):
        await JournalNotes(journal, FIRST_START_NOTE).set("", now_us)


def _lost_paths(books: Sequence[ReceiptBook]) -> list[Path]:
    """Return the file of each lost book, or else the outermost folder that is lost with it."""
    lost = [each.file.absolute() for each in books if not each.exists()]
    return [next(each for each in (file, *file.parents) if each.parent.exists()) for file in lost]
