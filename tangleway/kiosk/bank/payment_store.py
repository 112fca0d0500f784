"""Saves a kiosk's bank payments, and finds them without reading the others.

Each payment is a note. Two tables repeat what payments are searched by, and are written in the same
transaction. A journal from before these tables gets them at its first start.
"""

import sqlite3
from collections.abc import Callable, Collection, Iterable
from typing import Any

from sqlalchemy import Index, bindparam, func, select, text
from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel

from tangleway.kiosk.bank.records import ARCHIVE_NOTE, PAYMENT_NOTE, BankPayment
from tangleway.kiosk.sales.sale_store import SaleStatement, create_tables, upsert_into
from tangleway.runtime import Journal, JournalNotes
from tangleway.runtime.journal.note_kinds import NoteName

# SQLite uses a partial index only for a query that contains exactly its condition.
_IS_UNFINISHED = text("is_unfinished = 1")
_IS_LOST = text("is_lost = 1")
_LACKS_CODE = text("exit_code IS NULL")


class _Row(SQLModel, registry=registry()):
    """The base class of tables that only a kiosk with bank cards has."""


class BankSearchRow(_Row, table=True):
    """The state of a `BankPayment`."""

    __tablename__ = "bank_search"
    __table_args__ = (
        Index("bank_search_unfinished", "sale", sqlite_where=_IS_UNFINISHED),
        Index("bank_search_lost", "sale", sqlite_where=_IS_LOST),
        Index("bank_search_code", "exit_code"),
        Index("bank_search_first", "has_test_money", "first_opened_us"),
    )

    sale: str = Field(primary_key=True)
    payer: str
    is_unfinished: bool
    """Whether it is not closed, or its visitor can still read why it has bought nothing."""
    is_lost: bool
    """Whether its sale is kept, and the bank has not paid all of it."""
    has_test_money: bool
    first_opened_us: int | None
    """When the page of its first authorisation was opened; None if it has none."""
    exit_code: str | None
    """The payer's exit code; empty unless it is paid and kept, and None until it is computed."""


class BankKeyRow(_Row, table=True):
    """The provider's id of an authorisation or a page, or a paid dialogue, with its payment."""

    __tablename__ = "bank_key"
    __table_args__ = (Index("bank_key_sale", "sale"),)

    key: str = Field(primary_key=True)
    sale: str = Field(primary_key=True)


_STATES = _Row.metadata.tables["bank_search"]
_KEYS = _Row.metadata.tables["bank_key"]

_UNFINISHED = SaleStatement(select(_STATES.c.sale).where(_IS_UNFINISHED))
_LOST = SaleStatement(select(_STATES.c.sale).where(_IS_LOST))
_WITH_KEY = SaleStatement(select(_KEYS.c.sale).where(_KEYS.c.key == bindparam("key")))
_FIRST_OPENED = SaleStatement(
    select(func.min(_STATES.c.first_opened_us)).where(_STATES.c.has_test_money == bindparam("test"))
)
_WITH_CODE = SaleStatement(select(_STATES.c.payer).where(_STATES.c.exit_code == bindparam("code")))
_WITHOUT_CODE = SaleStatement(select(_STATES.c.sale, _STATES.c.payer).where(_LACKS_CODE))
_CODE_OF = SaleStatement(select(_STATES.c.exit_code).where(_STATES.c.sale == bindparam("sale")))
_SAVE_CODE = SaleStatement(
    _STATES.update().where(_STATES.c.sale == bindparam("of")).values(exit_code=bindparam("code"))
)
_DELETE_STATE = SaleStatement(_STATES.delete().where(_STATES.c.sale == bindparam("sale")))
_DELETE_KEYS = SaleStatement(_KEYS.delete().where(_KEYS.c.sale == bindparam("sale")))


class BankPaymentStore:
    """The bank payments in a kiosk's journal, by the numbers of their sales.

    The payment of a deleted sale is *archived*, if it had a cost.
    """

    def __init__(self, journal: Journal) -> None:
        self._journal = journal
        self._recent = JournalNotes(journal, PAYMENT_NOTE)
        self._archive = JournalNotes(journal, ARCHIVE_NOTE)

    async def load(self) -> None:
        """Create the tables if the journal has payments without them. Call this first."""
        if self._journal.read_tables(_has_tables):
            return
        notes = await self._journal.notes(PAYMENT_NOTE, ARCHIVE_NOTE)

        def write(file: sqlite3.Connection) -> None:
            for name, stored in notes.items():
                if (payment := PAYMENT_NOTE.unpack(name, stored)) is not None:
                    _write_rows(file, payment, is_archived=name.startswith(ARCHIVE_NOTE))

        if notes:
            await self._journal.write_tables(write)

    async def get(self, sale: str) -> BankPayment | None:
        """Return a payment, unless it is archived."""
        return await self._recent.get(sale)

    async def get_any(self, sale: str) -> BankPayment | None:
        """Return a payment, even if it is archived."""
        return await self._recent.get(sale) or await self._archive.get(sale)

    async def save(self, *payments: BankPayment, is_archived: bool = False) -> None:
        """Save payments in one transaction."""
        notes: dict[NoteName, bytes | None] = {}
        for each in payments:
            notes |= self._recent.change(each.number, None if is_archived else each)
            notes |= self._archive.change(each.number, each) if is_archived else {}

        def write(file: sqlite3.Connection) -> None:
            for each in payments:
                _write_rows(file, each, is_archived=is_archived)

        await self._journal.write_tables(write, notes)

    async def delete(self, sale: str) -> None:
        """Delete a payment that is not archived."""

        def write(file: sqlite3.Connection) -> None:
            _DELETE_STATE.run(file, sale=sale)
            _DELETE_KEYS.run(file, sale=sale)

        await self._journal.write_tables(write, self._recent.change(sale, None))

    async def unfinished(self) -> list[BankPayment]:
        """Return the payments that are not closed, or whose refusal is still kept."""
        return await self._payments(self._values(_UNFINISHED))

    async def lost(self) -> list[BankPayment]:
        """Return the payments of kept sales that the bank has not paid in full."""
        return await self._payments(self._values(_LOST))

    def sale_with(self, provider_id: str) -> str | None:
        """Return the sale that has an authorisation or a payment page, or None."""
        return next(iter(self._values(_WITH_KEY, key=provider_id)), None)

    async def of_dialogues(self, dialogues: Collection[str]) -> list[BankPayment]:
        """Return the payments that have taken money for some dialogues, also archived ones."""
        sales = {sale for each in dialogues for sale in self._values(_WITH_KEY, key=each)}
        return await self._payments(sorted(sales))

    def first_opened_us(self, *, with_tests: bool) -> int | None:
        """Return when the page of the oldest authorisation was opened; None if there is none."""
        kinds = (False, True) if with_tests else (False,)
        times_us = (at_us for each in kinds for at_us in self._values(_FIRST_OPENED, test=each))
        return min((each for each in times_us if each is not None), default=None)

    def payer_with(self, exit_code: str) -> str | None:
        """Return the payer of a kept sale who has an exit code, or None."""
        return next(iter(self._values(_WITH_CODE, code=exit_code)), None) if exit_code else None

    async def add_exit_codes(self, code_of: Callable[[str], str]) -> None:
        """Save the exit codes that are missing; `code_of` returns that of a payer."""

        def write(file: sqlite3.Connection) -> None:
            for sale, payer in _WITHOUT_CODE.run(file):
                _SAVE_CODE.run(file, of=sale, code=code_of(payer))

        if self._values(_WITHOUT_CODE):
            await self._journal.write_tables(write)

    async def _payments(self, sales: Iterable[str]) -> list[BankPayment]:
        return [payment for each in sales if (payment := await self.get_any(each)) is not None]

    def _values(self, query: SaleStatement, **values: object) -> list[Any]:
        """Return the first column of a query's rows."""

        def read(file: sqlite3.Connection) -> list[Any]:
            return [row[0] for row in query.run(file, **values)] if _has_tables(file) else []

        return self._journal.read_tables(read)


def _write_rows(file: sqlite3.Connection, payment: BankPayment, *, is_archived: bool) -> None:
    if not _has_tables(file):
        create_tables(file, _Row.metadata)
    sale = payment.number
    parts = [each for each in payment.parts if each.payment_id and not payment.passed_to]
    exit_code: str | None = ""
    if payment.payment_id and not is_archived:
        exit_code = next((code for (code,) in _CODE_OF.run(file, sale=sale) if code), None)
    upsert_into(_STATES).run(
        file,
        sale=sale,
        payer=payment.payer,
        is_unfinished=not is_archived and bool(payment.refusal or not payment.closed_us),
        is_lost=not is_archived and payment.lost > 0,
        has_test_money=payment.has_test_money,
        first_opened_us=min((each.opened_us for each in parts), default=None),
        exit_code=exit_code,
    )

    keys = [each.payment_id for each in parts]
    keys += [] if payment.page is None else [payment.page.id]
    keys += payment.dialogues if payment.taken else ()
    _DELETE_KEYS.run(file, sale=sale)
    for key in keys:
        upsert_into(_KEYS).run(file, key=key, sale=sale)


def _has_tables(file: sqlite3.Connection) -> bool:
    return bool(file.execute("PRAGMA table_info(bank_key)").fetchall())
