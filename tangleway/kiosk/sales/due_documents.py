"""The list of a kiosk's sales whose receipt or credit note is not issued yet.

An ended sale with a cost joins the list whenever it is saved. The journal also has the latest entry
of the book of receipts. If the book lacks that, it was lost or is an older copy, and all kept sales
are compared with it again.
"""

import asyncio
import sqlite3
from collections.abc import Container
from functools import partial

from sqlalchemy import bindparam, func, or_, select

from tangleway.kiosk.sales.sale_store import IS_ENDED, SaleQuery, SaleStatement, among
from tangleway.kiosk.sales.sale_tables import DUE_DOCUMENTS, IS_INSIDE, PARKINGS, PARTS, SALES
from tangleway.kiosk.sales.saved_sales import VisitorSale
from tangleway.runtime import Journal, JournalNotes
from tangleway.runtime.accounts import ReceiptBook
from tangleway.runtime.journal.note_kinds import NoteKind, forget_damaged

BOOK_NOTE = NoteKind("kiosk latest document", tuple[int, str], if_damaged=forget_damaged)
"""The journal entry with the book's `latest_entry` when a sale has last left the list."""

_DUE = SaleQuery(VisitorSale, among(DUE_DOCUMENTS), ~among(PARKINGS, IS_INSIDE))

_REFUNDED = select(SALES.c.refunded).where(SALES.c.number == bindparam("sale"))
_REMOVE = SaleStatement(
    DUE_DOCUMENTS.delete().where(
        DUE_DOCUMENTS.c.sale == bindparam("sale"),
        _REFUNDED.scalar_subquery() == bindparam("refunded"),
    )
)

_ISSUED_PARTS = select(PARTS.c.sale).where(
    PARTS.c.sale == SALES.c.number, func.has_receipt(PARTS.c.dialogue) == 1
)
_LACKS_RECEIPT = (func.has_receipt(SALES.c.dialogue) == 0) & ~_ISSUED_PARTS.exists()
_UNCHECKED = select(SALES.c.number).where(
    IS_ENDED,
    or_(SALES.c.paid != 0, SALES.c.unpaid != 0),
    or_(SALES.c.refunded != 0, _LACKS_RECEIPT),
)
_ADD_UNCHECKED = SaleStatement(
    DUE_DOCUMENTS.insert().prefix_with("OR IGNORE").from_select(["sale"], _UNCHECKED)
)


class DueDocuments:
    """The sales whose documents are due. Methods raise the errors of the journal and the book."""

    def __init__(self, journal: Journal, book: ReceiptBook) -> None:
        self._journal = journal
        self._book = book
        self._note = JournalNotes(journal, BOOK_NOTE)
        self._is_compared = False

    def sales(self) -> list[VisitorSale]:
        """Return the sales in the order of their ends, without those whose cars are inside."""
        oldest_first = reversed(_DUE.read(self._journal))
        return sorted(oldest_first, key=lambda each: each.ended_us or each.began_us)

    async def remove(self, sale: VisitorSale) -> None:
        """Remove a sale whose documents are issued, unless it has a newer refund.

        This does nothing until `compare_with_book` has succeeded.
        """
        if self._is_compared:
            latest = await asyncio.to_thread(self._book.latest_entry)
            remove = partial(_REMOVE.run, sale=sale.number, refunded=sale.refunded)
            await self._journal.write_tables(remove, self._note.change("", latest))

    async def compare_with_book(self) -> None:
        """List the sales again whose documents the book may have lost; only once per start."""
        if self._is_compared:
            return
        saved = await self._note.get()
        if not saved or saved != await asyncio.to_thread(self._book.latest_entry, up_to=saved[0]):
            latest = await asyncio.to_thread(self._book.latest_entry)
            issued = await asyncio.to_thread(self._book.sales_by_session)
            add = partial(_add_unchecked, issued=issued)
            await self._journal.write_tables(add, self._note.change("", latest))
        self._is_compared = True


def _add_unchecked(file: sqlite3.Connection, issued: Container[str]) -> None:
    """List the ended sales with a cost that have a refund, or no session in `issued`."""
    file.create_function("has_receipt", 1, issued.__contains__)
    try:
        _ADD_UNCHECKED.run(file)
    finally:
        file.create_function("has_receipt", 1, None)  # It would keep the sessions in memory.
