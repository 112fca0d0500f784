"""The book of a seller's issued receipts and credit notes: an SQLite file among its proofs.

Each document is stored once, with all that it shows, and gets the next running number. Rows are
only ever added. All programs of a site use one book, at the same time.

A book that may lack documents, such as a restored one, begins a new *series*: its numbers start at
1 again, after a prefix. The book also knows since when each tax rate applies, so a receipt that is
issued late has the rate of its day.

A book of an earlier release lacks tables and columns. It is read as it is, and gets them with the
first change.
"""

import datetime as dt
import sqlite3
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from decimal import Decimal
from pathlib import Path
from typing import Any, Self
from urllib.parse import quote

import msgspec
from msgspec.structs import replace
from sqlalchemy import (
    ColumnElement,
    Connection,
    Index,
    Row,
    Table,
    UniqueConstraint,
    func,
    insert,
    inspect,
    select,
    text,
)
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import registry
from sqlalchemy.pool import NullPool
from sqlmodel import Field, SQLModel, create_engine

from ledger_core import Currency, UnavailableError
from ledger_core.units import US_PER_S
from tangleway.basics.private_files import make_private
from tangleway.negotiation import ElementKind, Service, Usage
from tangleway.records import (
    IncludedTax,
    ReceiptLine,
    RecordSettings,
    SalesReceipt,
    TaxSettings,
)
from tangleway.runtime.accounts.documents import SaleDocument, credit_note

BOOK_FILE = "issued.db"
"""The book's name in a folder of receipts."""

SERIES_LETTERS = "BCDFGHJKLMNPQRSTVWXZ"
"""Three of these tell apart the series that begin on one day, which cannot know each other."""

BUSY_S = 10.0
"""How long to wait for another program that uses the book. [s]"""


class _Row(SQLModel, registry=registry()):
    """A base class with its own registry, so that no other database gets these tables."""


class _DocumentRow(_Row, table=True):
    """The fields of a `SaleDocument` and its `content`; lists are JSON."""

    __tablename__ = "document"
    __table_args__ = (UniqueConstraint("sale", "refunded"), Index("by_number", "series", "number"))

    running_number: int = Field(primary_key=True)
    """The order of the rows. Earlier releases print this instead of `number`."""
    id: str
    sale: str
    refunded: int
    sessions: str
    """Separated by spaces."""
    dated_us: int = Field(index=True)
    dated: str
    """Like the two other times: ISO 8601, a space, and the name of the zone."""
    started: str
    ended: str
    seller: str
    address: str
    tax_numbers: str
    note: str
    site: str
    service: str
    place: str
    usage: str
    currency: str
    lines: str
    total: int
    taxes: str
    payment_id: str
    card: str
    series: str = Field(sa_column_kwargs={"server_default": ""})
    number: int | None = None
    member: str | None = None


class _SeriesRow(_Row, table=True):
    """A series after the first one. The latest is the current one."""

    __tablename__ = "series"

    prefix: str = Field(primary_key=True)
    since_us: int


class _TaxRow(_Row, table=True):
    """The taxes with which a program has started, if they were new."""

    __tablename__ = "tax_period"

    since_us: int = Field(primary_key=True)
    taxes: str
    """A JSON list, as in the settings."""


_TABLE, _SERIES, _TAXES = (_Row.metadata.tables[n] for n in ("document", "series", "tax_period"))

_WHOLE_ROWS = select(text("*")).select_from(_TABLE)
"""All columns that the file has."""

TaxPeriods = Sequence[tuple[int, tuple[TaxSettings, ...]]]
"""The start of each period with its taxes, oldest first. [µs since 1970]"""


def taxes_at(periods: TaxPeriods, at_us: int) -> tuple[TaxSettings, ...] | None:
    """Return the taxes at a time, or the first known ones before that; None without periods."""
    begun = [taxes for since_us, taxes in periods if since_us <= at_us]
    return begun[-1] if begun else next((taxes for _, taxes in periods), None)


def _new_prefix(now_us: int) -> str:
    """Return the prefix for a series, such as `R261229KQX`: the day, and the microsecond."""
    today = dt.datetime.fromtimestamp(now_us / US_PER_S, dt.UTC)
    base = len(SERIES_LETTERS)
    letters = (SERIES_LETTERS[now_us // base**place % base] for place in range(3))
    return f"R{today:%y%m%d}{''.join(letters)}"


class ReceiptBook:
    """The book in a folder of receipts; the first change creates it.

    Each method raises `UnavailableError` if the file cannot be used.
    """

    def __init__(self, folder: Path) -> None:
        self.file = folder / BOOK_FILE
        self._has_existed = False

    def issue(self, receipt: SaleDocument, *, refunded: int, at: dt.datetime) -> list[SaleDocument]:
        """Store what is missing of a sale's documents, and return all of them, the receipt first.

        Args:
            receipt: The receipt, which is ignored if the sale has one.
            refunded: The sum of the sale's refunds. [base units]
            at: The time of the latest refund.
        """
        with self._transaction(may_write=True) as file:
            documents = _select(file, _TABLE.c.sale == receipt.sale) or [_add(file, receipt)]
            refunded = min(refunded, documents[0].content.total)
            if refunded > documents[-1].refunded:
                documents.append(_add(file, credit_note(documents, refunded, at)))
        return documents

    def of_sale(self, sale: str) -> list[SaleDocument]:
        """Return the documents of a sale, the receipt first."""
        return self._read(_TABLE.c.sale == sale)

    def of_session(self, beginning: str) -> list[SaleDocument]:
        """Return the documents of all sales with a session whose id starts with some digits."""
        return self._read((" " + _TABLE.c.sessions).contains(f" {beginning}", autoescape=True))

    def with_number(self, number: int, *, series: str = "") -> list[SaleDocument]:
        """Return the documents with a number. Earlier releases may have given it twice."""
        if not self.exists():
            return []
        with self._transaction() as file:
            row = _TABLE.c
            if not inspect(file).has_table(_SERIES.name):
                return [] if series else _select(file, row.running_number == number)
            printed = func.coalesce(row.number, row.running_number)
            return _select(file, (row.series == series) & (printed == number))

    def with_dates(self, times_us: range) -> list[SaleDocument]:
        """Return the documents of all sales that have one in a period. [µs since 1970]"""
        is_within = _TABLE.c.dated_us.between(times_us.start, times_us.stop)
        return self._read(_TABLE.c.sale.in_(select(_TABLE.c.sale).where(is_within)))

    def sales_by_session(self) -> dict[str, str]:
        """Return the key of the sale for each session that has a receipt."""
        rows = self._rows(_TABLE, "sessions", "sale")
        return {session: row.sale for row in rows for session in row.sessions.split()}

    def lacks_documents_of(self, other: Self) -> bool:
        """Return whether another book has a document that this one lacks, or has issued again."""
        return not other._fingerprints() <= self._fingerprints()

    def adopt(self, other: Self) -> None:
        """Copy another book's documents with their numbers, and its series, if they are new."""
        theirs = set(other._rows(_TABLE, "sale", "refunded"))
        series = other._rows(_SERIES, "prefix", "since_us")
        if not (theirs or series):
            return
        with self._transaction(may_write=True) as file:
            missing = theirs - set(file.execute(select(_TABLE.c.sale, _TABLE.c.refunded)))
            for document in other._read(_TABLE.c.running_number > 0) if missing else ():
                if (document.sale, document.refunded) in missing:
                    _insert(file, document)
            for row in series:
                file.execute(insert(_SERIES).prefix_with("OR IGNORE").values(row._asdict()))

    def begin_series(self, *, now_us: int, prefix: str = "") -> str:
        """Number all further documents from 1, after a prefix, by default a new one; return it."""
        prefix = prefix or _new_prefix(now_us)
        with self._transaction(may_write=True) as file:
            latest_us = file.execute(select(func.max(_SERIES.c.since_us))).scalar() or 0
            since_us = max(now_us, latest_us + 1)  # The clock of a new machine may be behind.
            file.execute(insert(_SERIES).values(prefix=prefix, since_us=since_us))
        return prefix

    def note_start(
        self, seller: RecordSettings | None, *, now_us: int, earlier: TaxPeriods = ()
    ) -> None:
        """Create the book if it is new, and record that a seller's taxes apply from now on.

        Args:
            earlier: The periods that the program knows, which a restored book may lack.
        """
        periods = dict(earlier) | dict(self.tax_periods())
        latest_us = max(periods, default=0)
        if seller is not None and seller.taxes != periods.get(latest_us):
            periods[max(now_us, latest_us + 1)] = seller.taxes
        with self._transaction(may_write=True) as file:
            for since_us, taxes in periods.items():
                row = {"since_us": since_us, "taxes": msgspec.json.encode(taxes).decode()}
                file.execute(insert(_TAXES).prefix_with("OR IGNORE").values(row))

    def tax_periods(self) -> TaxPeriods:
        rows = sorted(self._rows(_TAXES, "since_us", "taxes"))
        decode = msgspec.json.Decoder(tuple[TaxSettings, ...]).decode
        return [(row.since_us, decode(row.taxes)) for row in rows]

    def seller_at(self, seller: RecordSettings | None, at_us: int) -> RecordSettings | None:
        """Return a seller's current data, but with the taxes of a time. [µs since 1970]"""
        periods = self.tax_periods() if seller else ()
        if seller is None or not periods or periods[-1][0] <= at_us:
            return seller
        return replace(seller, taxes=taxes_at(periods, at_us))

    def exists(self) -> bool:
        return self.file.is_file() and self.file.stat().st_size > 0

    def _fingerprints(self) -> set[tuple[str, int, str, int]]:
        if not self.exists():
            return set()
        with self._transaction() as file:
            return {(row.sale, row.refunded, *_number_of(row)) for row in file.execute(_WHOLE_ROWS)}

    def _rows(self, table: Table, *columns: str) -> Sequence[Row[Any]]:
        if not self.exists():
            return []
        with self._transaction() as file:
            has_table = inspect(file).has_table(table.name)
            return file.execute(select(*table.c[columns])).all() if has_table else []

    def _read(self, condition: ColumnElement[bool]) -> list[SaleDocument]:
        if not self.exists():
            return []
        with self._transaction() as file:
            return _select(file, condition)

    @contextmanager
    def _transaction(self, *, may_write: bool = False) -> Iterator[Connection]:
        if self._has_existed and not self.exists():  # A new one would repeat its numbers.
            raise UnavailableError(
                f"the book of receipts {self.file} is lost: stop the site and run tangleway restore"
            )

        # Without a write-ahead log, a copy in a read-only folder can be read. Even a reader opens
        # the file for writing if it may, to roll back what a killed program has left.
        address = f"file:{quote(str(self.file.absolute()))}?mode=rw"
        engine = create_engine(
            "sqlite://",
            creator=lambda: sqlite3.connect(address, uri=True, timeout=BUSY_S),
            poolclass=NullPool,
        )
        try:
            if may_write:
                self.file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
                make_private(self.file)
            with engine.begin() as connection:
                if may_write:
                    connection.exec_driver_sql("BEGIN IMMEDIATE")
                    _migrate(connection)
                yield connection
            self._has_existed = True
        except (DBAPIError, OSError, msgspec.MsgspecError) as error:
            cause = getattr(error, "orig", None) or getattr(error, "strerror", None) or error
            raise UnavailableError(
                f"cannot use the book of receipts {self.file} ({cause}): check the file, its"
                " folder and the disk, or restore it"
            ) from error


def _migrate(file: Connection) -> None:
    """Create the tables and columns that a book lacks."""
    tables = inspect(file).get_table_names()
    if _SERIES.name not in tables:
        if _TABLE.name in tables:
            file.exec_driver_sql("ALTER TABLE document ADD series VARCHAR NOT NULL DEFAULT ''")
            file.exec_driver_sql("ALTER TABLE document ADD number INTEGER")
            file.exec_driver_sql("ALTER TABLE document ADD member VARCHAR")
            file.exec_driver_sql("CREATE INDEX by_number ON document (series, number)")
        _Row.metadata.create_all(file)
    released = _TABLE.update().filter_by(series="", number=None)
    file.execute(released.values(number=_TABLE.c.running_number))


def _select(file: Connection, condition: ColumnElement[bool]) -> list[SaleDocument]:
    rows = file.execute(_WHOLE_ROWS.where(condition).order_by(_TABLE.c.running_number))
    return [_document_of(each) for each in rows]


def _add(file: Connection, document: SaleDocument) -> SaleDocument:
    """Store a document with the next number of the current series."""
    current = select(_SERIES.c.prefix).order_by(_SERIES.c.since_us.desc()).limit(1)
    series = file.execute(current).scalar() or ""
    highest = select(func.max(_TABLE.c.number)).where(_TABLE.c.series == series)
    number = (file.execute(highest).scalar() or 0) + 1
    _insert(file, numbered := replace(document, series=series, running_number=number))
    return numbered


def _insert(file: Connection, document: SaleDocument) -> None:
    content = document.content
    lists = ("address", "tax_numbers", "usage", "lines", "taxes")
    values = {
        **{name: getattr(document, name) for name in ("sale", "refunded", "site", "payment_id")},
        **{name: getattr(content, name) for name in ("seller", "note", "place", "total")},
        **{name: msgspec.json.encode(getattr(content, name)).decode() for name in lists},
        "id": content.number,
        "series": document.series,
        "number": document.running_number,
        "member": document.member,
        "card": document.card,
        "sessions": " ".join(document.sessions),
        "dated_us": document.dated_us,
        "dated": _time_text(document.dated),
        "started": _time_text(content.started),
        "ended": _time_text(content.ended),
        "service": str(content.service),
        "currency": content.currency.code or "",
    }
    file.execute(insert(_TABLE).values(values))


def _number_of(row: Row[Any]) -> tuple[str, int]:
    return getattr(row, "series", ""), getattr(row, "number", None) or row.running_number


def _document_of(row: Any) -> SaleDocument:  # noqa: ANN401 (SQLAlchemy's rows have no types)
    decode, kinds = msgspec.json.decode, {str(each): each for each in ElementKind}
    content = SalesReceipt(
        number=row.id,
        seller=row.seller,
        address=tuple(decode(row.address)),
        tax_numbers=tuple(decode(row.tax_numbers)),
        note=row.note,
        service=Service(row.service),
        place=row.place,
        started=_time_of(row.started),
        ended=_time_of(row.ended),
        usage=decode(row.usage, type=Usage),
        currency=Currency.announced(row.currency),
        lines=tuple(
            ReceiptLine(**each | {"kind": kinds.get(each["kind"], each["kind"])})
            for each in decode(row.lines)
        ),
        total=row.total,
        taxes=tuple(
            IncludedTax(**each | {"percentage": Decimal(each["percentage"])})
            for each in decode(row.taxes)
        ),
    )
    series, number = _number_of(row)
    return SaleDocument(
        sale=row.sale,
        sessions=tuple(row.sessions.split()),
        content=content,
        dated=_time_of(row.dated),
        site=row.site,
        payment_id=row.payment_id,
        card=row.card,
        member=getattr(row, "member", None) or "",
        refunded=row.refunded,
        running_number=number,
        series=series,
    )


def _time_text(time: dt.datetime) -> str:
    return f"{time.isoformat()} {time.tzname()}"


def _time_of(text: str) -> dt.datetime:
    digits, _, zone = text.partition(" ")
    time = dt.datetime.fromisoformat(digits)
    return time.replace(tzinfo=dt.timezone(time.utcoffset() or dt.timedelta(), zone))
