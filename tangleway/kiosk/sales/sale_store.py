"""Reads and writes a kiosk's sales in their tables, which the first sale creates.

Pages and waiting sales repeat their queries often, so each statement is compiled only once, and
runs on SQLite's own connection.
"""

import functools
import sqlite3
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Generic, TypeVar

import msgspec
from msgspec.structs import asdict, replace
from sqlalchemy import (
    ClauseElement,
    ColumnElement,
    ColumnExpressionArgument,
    MetaData,
    Table,
    bindparam,
    func,
    select,
    text,
)
from sqlalchemy.dialects import sqlite
from sqlalchemy.schema import CreateIndex, CreateTable

from tangleway.kiosk.sales.sale_tables import (
    CHARGES,
    DUE_DOCUMENTS,
    IS_OPEN,
    METADATA,
    PARKINGS,
    PARTS,
    PAYMENTS,
    SALES,
)
from tangleway.kiosk.sales.saved_sales import (
    ChargeSale,
    SalePayment,
    SaleStage,
    StaySale,
    VisitorSale,
    sale_type,
)
from tangleway.negotiation import Service
from tangleway.runtime import Journal, JournalReader
from tangleway.runtime.bulk_reading import sqlite_of
from tangleway.upgrades.kiosk_tables import show_sales_in_tables

_SaleT = TypeVar("_SaleT", bound=VisitorSale)

Condition = ColumnExpressionArgument[bool]

INTEGER_MIN = -(2**63)
"""SQLite's smallest integer. A site can claim any age for a cable."""

IS_ENDED = text("stage = 'ended'")

_SERVICE_TABLES: dict[type[VisitorSale], Table] = {ChargeSale: CHARGES, StaySale: PARKINGS}

_JSON_COLUMNS = ("quote", "purchases", "evidence", "gap")

_DIALECT = sqlite.dialect(paramstyle="named")


class SaleStatement:
    """An SQL statement for these tables. A journal without them has no rows."""

    def __init__(self, statement: ClauseElement) -> None:
        self._statement = statement

    @functools.cached_property
    def _compiled(self) -> tuple[str, Mapping[str, object]]:
        compiled = self._statement.compile(dialect=_DIALECT)
        return str(compiled), compiled.params or {}

    def run(self, file: sqlite3.Connection, **values: object) -> list[Any]:
        """Execute the statement with the values of its parameters, and return its rows."""
        sql, constants = self._compiled
        try:
            return file.execute(sql, {**constants, **values}).fetchall()
        except sqlite3.OperationalError as error:
            if error.sqlite_errorcode != sqlite3.SQLITE_ERROR or _has_tables(file):
                raise
            return []

    def read(self, journal: Journal, **values: object) -> list[Any]:
        """Return the rows of a query."""
        return journal.read_tables(lambda file: self.run(file, **values))


class SaleQuery(Generic[_SaleT]):
    """Finds the sales of a type that meet some conditions; the latest comes first.

    Args:
        conditions: About the table `SALES`; see `among` for the others.
    """

    def __init__(self, kind: type[_SaleT], *conditions: Condition) -> None:
        self.kind = kind
        part = func.json_array(*PARTS.c)
        parts = select(func.json_group_array(part)).where(PARTS.c.sale == SALES.c.number)
        joined = SALES.outerjoin(CHARGES, CHARGES.c.sale == SALES.c.number)
        joined = joined.outerjoin(PARKINGS, PARKINGS.c.sale == SALES.c.number)
        chosen = select(SALES, CHARGES, PARKINGS, parts.scalar_subquery()).select_from(joined)
        order = (SALES.c.began_us.desc(), text("kiosk_sale.rowid DESC"))
        self._statement = SaleStatement(chosen.where(*conditions).order_by(*order))

    def run(self, file: sqlite3.Connection, **values: object) -> list[_SaleT]:
        """Return the sales, within a transaction."""
        sales = map(_sale_of, self._statement.run(file, **values))
        return [each for each in sales if isinstance(each, self.kind)]

    def read(self, journal: Journal, **values: object) -> list[_SaleT]:
        """Return the sales."""
        return journal.read_tables(lambda file: self.run(file, **values))


def among(table: Table, *conditions: Condition) -> ColumnElement[bool]:
    """Return the condition that a sale has a certain row in another table."""
    return SALES.c.number.in_(select(table.c.sale).where(*conditions).correlate(None))


BY_NUMBER = SaleQuery(VisitorSale, SALES.c.number == bindparam("number"))

OPEN_SALES = SaleQuery(VisitorSale, IS_OPEN)

_PAYMENTS_BY_ID = SaleStatement(
    select(PAYMENTS)
    .join(SALES, SALES.c.number == PAYMENTS.c.sale)
    .where(PAYMENTS.c.id == bindparam("id"))
    .order_by(SALES.c.began_us.desc())
    .limit(1)
)


def load_sale(journal: Journal, number: str) -> VisitorSale | None:
    """Return a saved sale, or None if there is none with this number."""
    return next(iter(BY_NUMBER.read(journal, number=number)), None)


def load_payment(journal: Journal, transaction: bytes) -> SalePayment | None:
    """Return the payment with a transaction's id; None unless a kept sale has ended with it."""

    def read(file: sqlite3.Connection) -> SalePayment | None:
        for row in _PAYMENTS_BY_ID.run(file, id=transaction):
            return msgspec.convert(_fields(PAYMENTS, row), SalePayment)
        return None

    return journal.read_tables(read)


def read_stored(reader: JournalReader, statement: SaleStatement) -> list[Any]:
    """Return the rows of a query in the journal of another program, which may be running."""

    def read(file: sqlite3.Connection) -> list[Any]:
        show_sales_in_tables(file)
        return statement.run(file)

    return reader.read(lambda connection: read(sqlite_of(connection)))


async def store_sale(journal: Journal, sale: VisitorSale) -> None:
    await journal.write_tables(lambda file: write_sale(file, sale))


def change_sales(
    file: sqlite3.Connection, sales: Iterable[_SaleT], **changes: object
) -> list[_SaleT]:
    """Change fields of some sales within a transaction, and return the changed sales."""
    changed = [replace(each, **changes) for each in sales]
    for sale in changed:
        write_sale(file, sale)
    return changed


def write_sale(file: sqlite3.Connection, sale: VisitorSale) -> None:
    """Save a sale within a transaction."""
    if not _has_tables(file):
        create_tables(file, METADATA)
    values = _values_of(sale)
    upsert_into(SALES).run(file, **values)
    if (table := _SERVICE_TABLES.get(type(sale))) is not None:
        upsert_into(table).run(file, **values)

    _deletion(PARTS).run(file, sale=sale.number)
    for position, (dialogue, part) in enumerate(sale.parts.items()):
        key = {"sale": sale.number, "position": position, "dialogue": dialogue}
        upsert_into(PARTS).run(file, **key, **asdict(part))
    if sale.stage is SaleStage.ENDED and sale.has_cost:
        upsert_into(DUE_DOCUMENTS).run(file, sale=sale.number)


def write_payments(file: sqlite3.Connection, payments: Iterable[SalePayment]) -> None:
    """Save the payments of a saved sale within a transaction."""
    for payment in payments:
        upsert_into(PAYMENTS).run(file, **asdict(payment))


def delete_sale(file: sqlite3.Connection, number: str) -> None:
    """Delete a sale and its payments within a transaction."""
    for table in METADATA.tables.values():
        _deletion(table).run(file, sale=number)


def _values_of(sale: VisitorSale) -> dict[str, object]:
    """Return the columns of a sale in its own table and in that of its service."""
    values = asdict(sale)
    for name in _JSON_COLUMNS:
        if values.get(name) is not None:
            values[name] = msgspec.json.encode(values[name]).decode()
    if isinstance(sale, ChargeSale):
        values["plugged_us"] = max(INTEGER_MIN, sale.plugged_us)
        values["cable_by_us"] = max(INTEGER_MIN, sale.cable_by_us)
        values["cable_us"] = sale.cable_us
    return values | {
        "sale": sale.number,
        "service": sale.quote.service,
        "seller": sale.quote.seller,
        "outlet": sale.outlet,
        "visit": sale.visit,
        "was_refused": sale.was_refused,
        "latest_us": sale.latest_us,
    }


def _sale_of(row: Sequence[Any]) -> VisitorSale:
    """Return the sale in a row of a `SaleQuery`.

    Raises:
        msgspec.MsgspecError: The row is damaged.
    """
    values = _fields(SALES, row)
    kind = sale_type(msgspec.convert(values["service"], Service))
    if kind is ChargeSale:
        values |= _fields(CHARGES, row[len(SALES.c) :])
    elif kind is StaySale:
        values |= _fields(PARKINGS, row[len(SALES.c) + len(CHARGES.c) :])

    for name, decode in _decoders(kind).items():
        if values[name] is not None:
            values[name] = decode(values[name])
    parts = [_fields(PARTS, each) for each in msgspec.json.decode(row[-1])]
    parts.sort(key=lambda each: each["position"])
    values["parts"] = {each["dialogue"]: each for each in parts}
    return msgspec.convert(values, kind, strict=False)  # SQLite's booleans are integers.


def _fields(table: Table, row: Sequence[Any]) -> dict[str, Any]:
    """Return a table's columns by name, from a row that begins with them."""
    return dict(zip(_column_names(table), row, strict=False))


@functools.cache
def _column_names(table: Table) -> list[str]:
    return [str(each.name) for each in table.c]


@functools.cache
def _decoders(kind: type[VisitorSale]) -> dict[str, Callable[[str], object]]:
    fields = (each for each in msgspec.structs.fields(kind) if each.name in _JSON_COLUMNS)
    return {each.name: msgspec.json.Decoder(each.type).decode for each in fields}


@functools.cache
def upsert_into(table: Table) -> SaleStatement:
    """Return the statement that adds a row, or replaces the one with its key."""
    statement = sqlite.insert(table)
    keys = list(table.primary_key)
    new = {each.name: statement.excluded[each.name] for each in table.c if not each.primary_key}
    if not new:
        return SaleStatement(statement.on_conflict_do_nothing())
    return SaleStatement(statement.on_conflict_do_update(index_elements=keys, set_=new))


@functools.cache
def _deletion(table: Table) -> SaleStatement:
    number = SALES.c.number if table is SALES else table.c.sale
    return SaleStatement(table.delete().where(number == bindparam("sale")))


def _has_tables(file: sqlite3.Connection) -> bool:
    return bool(file.execute("PRAGMA table_info(kiosk_due_document)").fetchall())


def create_tables(file: sqlite3.Connection, metadata: MetaData) -> None:
    """Create some tables with their indexes, within a transaction."""
    if not file.in_transaction:  # `sqlite3` begins none for these statements.
        file.execute("BEGIN")
    for table in metadata.tables.values():
        file.execute(str(CreateTable(table).compile(dialect=_DIALECT)))
        for index in table.indexes:
            file.execute(str(CreateIndex(index).compile(dialect=_DIALECT)))
