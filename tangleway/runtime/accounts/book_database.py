"""The tables of a book of receipts, and the connection to its SQLite file.

A sale's key and its refunded sum identify a document, but a correction lowers that sum again. So an
*amendment*, which is a correction or any later document of its sale, is stored under a key of its
own. It has no sessions, so that these lead only to the sale's key.
"""

import sqlite3
import weakref
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path
from urllib.parse import quote

import msgspec
from sqlalchemy import (
    Connection,
    Index,
    UniqueConstraint,
)
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import registry
from sqlalchemy.pool import QueuePool
from sqlmodel import Field, SQLModel, create_engine

from ledger_core import InputError, UnavailableError
from tangleway.basics.held_files import FileReplacedError
from tangleway.basics.private_files import make_private
from tangleway.runtime.bulk_reading import sqlite_of
from tangleway.upgrades.books import (
    BOOK_FORMAT,
    allow_series,
    book_format,
    convert_book,
    mark_converted,
    shown_converted_book,
)

BUSY_S = 10.0
"""How long to wait for another program that uses the book. [s]"""


class _Row(SQLModel, registry=registry()):
    """A base class with its own registry, so that no other database gets these tables."""


class _DocumentRow(_Row, table=True):
    """The fields of a `SaleDocument` and its `content`; lists are JSON.

    Three columns have other names in the file.
    """

    __tablename__ = "document"
    __table_args__ = (
        UniqueConstraint("sale", "refunded"),
        Index("by_number", "series", "running_number"),
    )

    row_order: int = Field(
        primary_key=True, sa_column_kwargs={"name": "running_number", "key": "row_order"}
    )
    receipt_id: str = Field(sa_column_kwargs={"name": "id", "key": "receipt_id"})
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
    running_number: int | None = Field(
        default=None, sa_column_kwargs={"name": "number", "key": "running_number"}
    )
    member: str | None = None
    vehicle_class: str | None = None
    provider_id: str | None = None
    reason: str | None = None
    amends: str | None = Field(default=None, index=True)
    """For an amendment: the key of its sale."""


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


DOCUMENTS, SERIES, TAXES = (_Row.metadata.tables[n] for n in ("document", "series", "tax_period"))


class BookDatabase:
    """A book's file. It is opened at its first use, and again only if it was replaced or failed."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._has_existed = False
        self._inode = 0
        # Without a write-ahead log, a copy in a read-only folder can be read. Even a reader opens
        # the file for writing if it may, to roll back what a killed program has left.
        address = f"file:{quote(str(file.absolute()))}?mode=rw"
        self._engine = create_engine(
            "sqlite://",
            creator=lambda: sqlite3.connect(
                address, uri=True, timeout=BUSY_S, check_same_thread=False
            ),
            poolclass=QueuePool,
            pool_size=1,
            max_overflow=-1,  # Further threads get a connection for one transaction.
        )
        weakref.finalize(self, self._engine.dispose)

    def exists(self) -> bool:
        return self._file.is_file() and self._file.stat().st_size > 0

    @contextmanager
    def transaction(
        self, *, may_write: bool = False, only_series: bool = False, is_start: bool = False
    ) -> Iterator[Connection]:
        """Use the file in today's format during a block; the first writer creates or converts it.

        Args:
            only_series: Whether the writer only adds a series. The file then keeps its format.
            is_start: Whether the writer is a program that starts. Only that ends a conversion.

        Raises:
            UnavailableError: The file is lost, damaged, locked or cannot be written.
            InputError: A newer program has written it.
        """
        if self._has_existed and not self.exists():  # A new one would repeat its numbers.
            raise UnavailableError(
                f"the book of receipts {self._file} is lost: stop the site and run"
                " tangleway restore BACKUP"
            )
        try:
            if may_write:
                self._file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
                make_private(self._file)
            if (inode := self._file.stat().st_ino) != self._inode:
                if may_write and self._inode:  # An older book would repeat its numbers.
                    raise FileReplacedError(
                        f"{self._file} was replaced while it was in use: start the program again"
                    )
                self.close()
                self._inode = inode
            with self._engine.begin() as connection:
                self._refuse_newer(connection)
                if may_write:
                    _begin_writing(connection, only_series=only_series, is_start=is_start)
                with nullcontext() if may_write else _reading(connection):
                    yield connection
            self._has_existed = True
        except (DBAPIError, sqlite3.Error, OSError, msgspec.MsgspecError) as error:
            self.close()
            cause = getattr(error, "orig", None) or getattr(error, "strerror", None) or error
            raise UnavailableError(
                f"cannot use the book of receipts {self._file} ({cause}): check the file, its"
                " folder and the disk, or restore it"
            ) from error

    def check(self, *, is_thorough: bool) -> None:
        """Check that the file's list of tables can be read; thoroughly, all of its pages.

        Raises:
            UnavailableError: They cannot.
        """
        if not self.exists():
            return
        query = "PRAGMA quick_check(1)" if is_thorough else "SELECT 'ok' FROM sqlite_master"
        with self.transaction() as file:
            is_damaged = file.exec_driver_sql(query).scalar() not in {"ok", None}
        if is_damaged:
            raise UnavailableError(f"the book of receipts {self._file} is damaged: restore it")

    def close(self) -> None:
        self._engine.dispose()

    def _refuse_newer(self, connection: Connection) -> None:
        if (number := book_format(sqlite_of(connection))) > BOOK_FORMAT:
            raise InputError(
                f"{self._file}: a newer program has written this book of receipts (version"
                f" {number}, this one supports {BOOK_FORMAT}): use that program"
            )


@contextmanager
def _reading(connection: Connection) -> Iterator[None]:
    file = sqlite_of(connection)
    with shown_converted_book(file) if book_format(file) < BOOK_FORMAT else nullcontext():
        yield


def _begin_writing(connection: Connection, *, only_series: bool, is_start: bool) -> None:
    """Lock the file, and create or convert its tables."""
    connection.exec_driver_sql("BEGIN IMMEDIATE")
    file = sqlite_of(connection)
    if book_format(file) < BOOK_FORMAT:
        (allow_series if only_series else convert_book)(file)
        if is_start:
            mark_converted(file)
    elif not file.execute("PRAGMA user_version").fetchone()[0]:
        _Row.metadata.create_all(connection)
        if not only_series:
            mark_converted(file)
