"""The tables of a journal's file, and the functions that read and write them through a connection.

A dialogue has one row in `dialogue`. Its *parts* (messages, chunks of the bill, vouchers) each have
a row in their own table, until the dialogue is *archived*: then its row contains all that is kept,
as a `DialogueArchive`. *Notes* are small values with a name. *Sales* are the dialogues in which
this agent sold something (`IS_SOLD`).
"""

import functools
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import msgspec
from sqlalchemy import (
    Column,
    ColumnElement,
    Connection,
    Index,
    Table,
    and_,
    bindparam,
    delete,
    literal_column,
    select,
    text,
)
from sqlalchemy.dialects import sqlite
from sqlalchemy.dialects.sqlite import Insert, insert
from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel

from tangleway.negotiation import Chunk
from tangleway.runtime.journal.archive import DialogueArchive, state_in_column
from tangleway.runtime.journal.journal import (
    FORGOTTEN_NOTE,
    PURCHASES_KEPT,
    Entry,
    JournalChunk,
    JournalMessage,
    JournalVoucher,
    add_forgotten_sales,
    kept_since_us,
    snapshot_with_bill,
)
from tangleway.runtime.journal.receipt_notes import RECEIPT_NOTE, ReceiptState

LAST_LETTER = "\U0010ffff"
"""A character that is sorted after all others."""


class _Row(SQLModel, registry=registry()):
    """The base class of all rows in the journal's tables.

    These tables have a separate registry. So if a program with its own tables creates its database,
    the journal's tables are not created there.
    """


class DialogueRow(_Row, table=True):
    """A dialogue; fields with several values are JSON texts."""

    __tablename__ = "dialogue"

    dialogue: str = Field(primary_key=True)
    """The dialogue's id, hexadecimal."""
    role: str
    """`buyer` or `seller`."""
    service: str
    partner: str
    """Public key of the other side, hexadecimal."""
    state: str
    """The dialogue's state."""
    ended: bool = Field(index=True)
    """Whether the dialogue has ended."""
    reason: str
    """The reason for the end of the dialogue."""
    agreed: str
    """The agreed terms, a JSON object."""
    unit: str
    """The unit of the quantity."""
    quantity: int
    """The delivered quantity. [unit]"""
    billed: int
    """The total of the bill. [base units]"""
    paid: int
    """The amount paid on the ledger. [base units]"""
    transactions: str
    """Ids of the dialogue's transactions, a JSON list."""
    latency_us: str
    """How long the dialogue's steps took, a JSON object. [µs]"""
    snapshot: bytes
    """The dialogue's state, without the chunks of its bill; later its `DialogueArchive`."""
    opened_at_us: int
    """When the dialogue began. [µs since 1970]"""
    changed_at_us: int
    """Time of the last change. [µs since 1970]"""


IS_SOLD = "(role = 'seller' AND (paid > 0 OR quantity > 0 OR state IN ('settled', 'unpaid')))"
"""The same condition as `is_sale`, for SQLite. It must be written exactly like the condition of its
index, including numbers and texts: otherwise SQLite does not use the index."""

IS_UNSOLD = f"NOT {IS_SOLD}"
"""The SQL condition for dialogues that are not sales."""


class MessageRow(_Row, table=True):
    __tablename__ = "message"

    dialogue: str = Field(primary_key=True)
    """The dialogue's id, hexadecimal."""
    way: str = Field(primary_key=True)
    """`sent` or `heard`."""
    number: int = Field(primary_key=True)
    """The message's number in the dialogue."""
    performative: str
    """The type of the message."""
    frame: bytes
    """The message's exact bytes."""


class ChunkRow(_Row, table=True):
    """One chunk of a bill."""

    __tablename__ = "chunk"

    dialogue: str = Field(primary_key=True)
    """The dialogue's id, hexadecimal."""
    index: int = Field(primary_key=True)
    """The chunk's index in the bill."""
    readings: str
    """The readings, JSON."""
    cost: int
    """The cost. [base units]"""


class VoucherRow(_Row, table=True):
    """A signed SETTLE."""

    __tablename__ = "voucher"

    dialogue: str = Field(primary_key=True)
    """The dialogue's id, hexadecimal."""
    index: int = Field(primary_key=True)
    """The voucher's number."""
    amount: int
    """The amount. [base units]"""
    record: bytes
    """The signed record."""


class BootRow(_Row, table=True):
    """The number of starts: one row."""

    __tablename__ = "boot"

    id: int = Field(primary_key=True)
    """Always 1."""
    number: int
    """The number of the last start."""


class NoteRow(_Row, table=True):
    """A small value with a name."""

    __tablename__ = "note"

    name: str = Field(primary_key=True)
    value: bytes


METADATA = _Row.metadata
"""All tables of the journal."""


def table_of(row: type[_Row]) -> Table:
    """Return the table of a class of rows."""
    return METADATA.tables[str(row.__tablename__)]


def _ended_index(name: str, condition: str) -> Index:
    """Return a database index of dialogues, sorted by whether they have ended, then by time."""
    row = table_of(DialogueRow).c
    columns = (row.ended, row.changed_at_us, row.dialogue, row.service, row.opened_at_us)
    return Index(name, *columns, sqlite_where=text(condition))


def _partner_index() -> Index:
    """Return a database index of sales, sorted by whether they are paid, then by buyer."""
    row = table_of(DialogueRow).c
    return Index("dialogue_partner", row.state, row.partner, sqlite_where=text(IS_SOLD))


INDEXES = (
    _ended_index("dialogue_sold", IS_SOLD),
    _ended_index("dialogue_unsold", IS_UNSOLD),
    _partner_index(),
)
"""The partial indexes of the dialogues. A journal of an earlier release may lack them, and gets
them when it is opened."""


BILL = """(
    SELECT '[' || ifnull(group_concat('[' || "index" || ',' || readings || ']'), '') || ']'
    FROM chunk WHERE chunk.dialogue = dialogue.dialogue
)"""
"""The chunks of a dialogue's bill with their indexes, a JSON list. They are read in the same
statement as the dialogue, because another program may change the journal between two."""

JSON_COLUMNS = frozenset({"agreed", "transactions", "latency_us"})
"""Columns of `dialogue` that contain JSON texts."""


def dialogue_values(entry: Entry) -> dict[str, Any]:
    """Return the columns of an entry."""
    return {
        name: _json_text(value) if name in JSON_COLUMNS else value
        for name, value in msgspec.structs.asdict(entry).items()
    }


def entry_of(row: Mapping[Any, Any]) -> Entry:
    """Return the journal entry in a row.

    Args:
        row: The row's values by column, and its `BILL`; None to leave the bill out.

    Raises:
        msgspec.MsgspecError: The row is damaged.
    """
    values = dict(row)
    bill = values.pop("bill")

    def chunks() -> dict[int, Chunk]:
        return dict(msgspec.json.decode(bill, type=list[tuple[int, Chunk]]))

    stored = values["snapshot"]
    if bill is None:
        values["snapshot"] = state_in_column(stored)
    elif archive := DialogueArchive.in_column(stored):
        values["snapshot"] = archive.snapshot
    else:
        values["snapshot"] = snapshot_with_bill(stored, chunks)
    for name in JSON_COLUMNS:
        values[name] = msgspec.json.decode(values[name])
    return msgspec.convert(values, Entry)


def row_values(dialogue: str, part: JournalMessage | JournalVoucher) -> dict[str, Any]:
    """Return the columns of a message or of a voucher."""
    return {"dialogue": dialogue, **msgspec.structs.asdict(part)}


def chunk_values(dialogue: str, chunk: JournalChunk) -> dict[str, Any]:
    """Return the columns of a chunk."""
    return {
        "dialogue": dialogue,
        "index": chunk.index,
        "readings": _json_text(chunk.readings),
        "cost": chunk.cost,
    }


def rows_of(
    connection: Connection, row: type[_Row], dialogue: str, *, by: str
) -> list[dict[str, Any]]:
    """Return a dialogue's rows of a table, in order.

    Args:
        connection: The journal's database connection.
        row: The class of the table's rows.
        dialogue: The dialogue's id, hexadecimal.
        by: The column to sort by.
    """
    table = table_of(row)
    chosen = select(table).where(table.c.dialogue == dialogue).order_by(text(by))
    return [dict(each) for each in connection.execute(chosen).mappings()]


def chunk_of(row: Mapping[str, Any]) -> JournalChunk:
    """Return the part of a bill (chunk) that a database row contains.

    Args:
        row: The row's values by column.

    Raises:
        msgspec.MsgspecError: The row is damaged.
    """
    return msgspec.convert({**row, "readings": msgspec.json.decode(row["readings"])}, JournalChunk)


class DialogueParts(NamedTuple):
    """Messages, chunks and vouchers to be saved beside their dialogue."""

    messages: Sequence[JournalMessage]
    chunks: Sequence[JournalChunk]
    vouchers: Sequence[JournalVoucher]


def add_parts(
    connection: Connection, dialogue: str, parts: DialogueParts | DialogueArchive
) -> None:
    """Save messages, chunks and vouchers, each in a row of its own."""
    insert_new(connection, MessageRow, [row_values(dialogue, each) for each in parts.messages])
    upsert(connection, ChunkRow, [chunk_values(dialogue, each) for each in parts.chunks])
    upsert(connection, VoucherRow, [row_values(dialogue, each) for each in parts.vouchers])


def messages_of(connection: Connection, dialogue: str) -> list[JournalMessage]:
    """Return a dialogue's messages, in the order in which they were saved."""
    if archive := archive_of(connection, dialogue):
        return archive.messages
    rows = rows_of(connection, MessageRow, dialogue, by="rowid")
    return msgspec.convert(rows, list[JournalMessage])


def chunks_of(connection: Connection, dialogue: str) -> list[JournalChunk]:
    """Return the chunks of a dialogue's bill, in order."""
    if archive := archive_of(connection, dialogue):
        return archive.chunks
    return [chunk_of(row) for row in rows_of(connection, ChunkRow, dialogue, by='"index"')]


def vouchers_of(connection: Connection, dialogue: str) -> list[JournalVoucher]:
    """Return a dialogue's vouchers, in order."""
    if archive := archive_of(connection, dialogue):
        return archive.vouchers
    rows = rows_of(connection, VoucherRow, dialogue, by='"index"')
    return msgspec.convert(rows, list[JournalVoucher])


def archive_of(connection: Connection, dialogue: str) -> DialogueArchive | None:
    """Return a dialogue's archive, None if it is not archived."""
    chosen = "SELECT snapshot FROM dialogue WHERE dialogue = ?"
    stored = connection.exec_driver_sql(chosen, (dialogue,)).scalar()
    return None if stored is None else DialogueArchive.in_column(stored)


def archivable_dialogues(connection: Connection) -> list[str]:
    """Return the ids of the dialogues whose receipt is saved, but whose messages have rows."""
    chosen = """
        SELECT dialogue FROM (SELECT DISTINCT dialogue FROM message)
        CROSS JOIN note ON name = ? || dialogue WHERE instr(CAST(value AS TEXT), ?)
    """
    is_kept = f'"state":"{ReceiptState.KEPT}"'
    return list(connection.exec_driver_sql(chosen, (RECEIPT_NOTE, is_kept)).scalars())


def archive_dialogue(connection: Connection, dialogue: str) -> None:
    """Replace an ended dialogue's rows by its archive; a damaged dialogue stays as it is."""
    table = table_of(DialogueRow)
    try:
        (entry,) = entries(connection, table.c.dialogue == dialogue, table.c.ended.is_(True))
        messages = messages_of(connection, dialogue)
        vouchers = vouchers_of(connection, dialogue)
        archive = DialogueArchive.of(entry.snapshot, messages, vouchers)
    except (ValueError, msgspec.MsgspecError):
        return

    connection.execute(
        table.update().where(table.c.dialogue == dialogue).values(snapshot=archive.encode())
    )
    for parts in (table_of(MessageRow), table_of(ChunkRow), table_of(VoucherRow)):
        connection.execute(delete(parts).where(parts.c.dialogue == dialogue))


def _json_text(value: Any) -> str:  # noqa: ANN401 (anything that JSON can say)
    """Return a value as a JSON text."""
    return msgspec.json.encode(value).decode()


def entries(
    connection: Connection, *chosen: ColumnElement[bool], with_bills: bool = True
) -> list[Entry]:
    """Return dialogues, oldest first.

    Args:
        connection: The journal's database connection.
        *chosen: Conditions; none for all dialogues.
        with_bills: Whether the snapshots must have their bills.
    """
    table = table_of(DialogueRow)
    wanted = select(table, literal_column(BILL if with_bills else "NULL").label("bill")).where(
        *chosen
    )
    found = connection.execute(wanted.order_by(table.c.opened_at_us, table.c.dialogue))
    return [entry_of(row) for row in found.mappings()]


def paid_sales(connection: Connection, since_us: int, *, with_bills: bool) -> list[Entry]:
    """Return the paid sales that ended at `since_us` or later, in the order in which they ended.

    Without bills, the free ones are included.
    """
    row = table_of(DialogueRow).c
    is_free = and_(row.quantity > 0, row.billed == 0, row.state != "unpaid")
    counts = row.paid > 0 if with_bills else (row.paid > 0) | is_free
    is_paid = and_(row.ended, text(IS_SOLD), counts, row.changed_at_us >= since_us)
    found = entries(connection, is_paid, with_bills=with_bills)
    return sorted(found, key=lambda entry: entry.changed_at_us)


def paid_sales_page(connection: Connection, since_us: int, count: int) -> list[Entry]:
    """Return the first `count` paid sales without bills, and any that ended with the last one."""
    row = table_of(DialogueRow).c
    is_paid = and_(row.ended, text(IS_SOLD), row.paid > 0, row.changed_at_us >= since_us)
    times = select(row.changed_at_us).where(is_paid).order_by(row.changed_at_us)
    if (last_us := connection.scalar(times.offset(count - 1).limit(1))) is not None:
        is_paid &= row.changed_at_us <= last_us
    found = entries(connection, is_paid, with_bills=False)
    return sorted(found, key=lambda entry: entry.changed_at_us)


def begins_with(column: Column[str], beginning: str) -> ColumnElement[bool]:
    """Return the condition that a column's text starts with `beginning`; it can use an index."""
    return and_(column >= beginning, column < beginning + LAST_LETTER)


def upsert(connection: Connection, row: type, values: list[dict[str, Any]]) -> None:
    """Write rows to a table. Existing rows with the same key are replaced.

    Args:
        connection: The journal's database connection.
        row: The class of the table's rows.
        values: The values of the rows.
    """
    if values:
        connection.exec_driver_sql(_upsert_statement(row), values)


def old_dialogues(connection: Connection, kept_max: int) -> list[str]:
    """Return the oldest ended dialogues, if there are more than `kept_max`.

    Sales are not included, and purchases have a limit of their own.

    Args:
        connection: The journal's database connection.
        kept_max: The number of dialogues to keep.
    """
    table = table_of(DialogueRow)
    ended = select(table.c.dialogue).where(table.c.ended, text(IS_UNSOLD))
    latest_first = ended.order_by(table.c.changed_at_us.desc(), table.c.dialogue.desc())
    others = latest_first.where(table.c.paid == 0).offset(kept_max)
    purchases = latest_first.where(table.c.paid > 0).offset(PURCHASES_KEPT)
    return [each for old in (others, purchases) for each in connection.execute(old).scalars()]


def old_sales(connection: Connection, kept_years: int, *, until_us: int) -> list[tuple[str, int]]:
    """Return the ids of the sales that must be deleted, and when they ended; the oldest first.

    Args:
        connection: The journal's database connection.
        kept_years: Complete calendar years to keep, in addition to the year of the latest sale.
        until_us: A later sale counts as one at this time. [µs since 1970]
    """
    table = table_of(DialogueRow)
    ended_us = table.c.changed_at_us
    sold = select(table.c.dialogue, ended_us).where(table.c.ended, text(IS_SOLD))
    latest = connection.execute(sold.order_by(ended_us.desc()).limit(1)).first()
    before_us = kept_since_us(min(latest.changed_at_us, until_us), kept_years) if latest else 0
    old = sold.where(ended_us < before_us).order_by(ended_us, table.c.dialogue)
    return [(row.dialogue, row.changed_at_us) for row in connection.execute(old)]


def delete_dialogues(connection: Connection, dialogues: list[str]) -> None:
    """Delete dialogues with their messages, chunks, vouchers and receipt notes.

    Args:
        connection: The journal's database connection.
        dialogues: The dialogues' ids, hexadecimal.
    """
    gone = [{"gone": dialogue} for dialogue in dialogues]
    if not gone:
        return
    for row in (DialogueRow, MessageRow, ChunkRow, VoucherRow):
        table = table_of(row)
        connection.execute(delete(table).where(table.c.dialogue == bindparam("gone")), gone)
    notes = table_of(NoteRow)
    names = [{"gone": RECEIPT_NOTE + dialogue} for dialogue in dialogues]
    connection.execute(delete(notes).where(notes.c.name == bindparam("gone")), names)


def delete_sales(connection: Connection, sales: list[tuple[str, int]]) -> None:
    """Delete sales, and count them in the note `FORGOTTEN_NOTE`.

    Args:
        connection: The journal's database connection.
        sales: The dialogues' ids, hexadecimal, and when they ended, oldest first. [µs since 1970]
    """
    delete_dialogues(connection, [dialogue for dialogue, _ in sales])
    note = table_of(NoteRow).c
    noted = connection.execute(select(note.value).where(note.name == FORGOTTEN_NOTE.name)).scalar()
    value = add_forgotten_sales(noted, count=len(sales), until_us=sales[-1][1])
    upsert(connection, NoteRow, [{"name": FORGOTTEN_NOTE.name, "value": value}])


@functools.cache
def _upsert_statement(row: type) -> str:
    """Return the statement for `upsert`; it is cached, because creating it is slow."""
    table = table_of(row)
    statement = insert(table)
    keys = list(table.primary_key.columns)
    new = {
        column.name: statement.excluded[column.name]
        for column in table.columns
        if column not in keys  # SQLite rewrites the index of each column that is named.
    }
    return _sql_text(statement.on_conflict_do_update(index_elements=keys, set_=new))


@functools.cache
def _insert_statement(row: type) -> str:
    """Return the statement for `insert_new`."""
    return _sql_text(insert(table_of(row)).on_conflict_do_nothing())


def _sql_text(statement: Insert) -> str:
    """Return a statement's text for SQLite, so that SQLAlchemy need not create it each time."""
    return str(statement.compile(dialect=sqlite.dialect(paramstyle="named")))


def insert_new(connection: Connection, row: type, values: list[dict[str, Any]]) -> None:
    """Write rows with new keys; existing rows are kept.

    Args:
        connection: The journal's database connection.
        row: The class of the table's rows.
        values: The values of the rows.
    """
    if values:
        connection.exec_driver_sql(_insert_statement(row), values)
