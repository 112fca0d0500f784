"""The tables of a book of receipts, and the connection to its SQLite file.

A book of an earlier release lacks tables and columns. It is read as it is, and gets them with the
first change.

A sale's key and its refunded sum identify a document, but a correction lowers that sum again. So an
*amendment*, which is a correction or any later document of its sale, is stored under a key of its
own. It has no sessions, so that these lead only to the sale's key.
"""

import sqlite3
import weakref
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from urllib.parse import quote

import msgspec
from sqlalchemy import (
    ColumnElement,
    Connection,
    Index,
    Label,
    UniqueConstraint,
    func,
    inspect,
    literal,
    null,
)
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import registry
from sqlalchemy.pool import QueuePool
from sqlmodel import Field, SQLModel, create_engine

from ledger_core import UnavailableError
from tangleway.basics.private_files import make_private

BUSY_S = 10.0
"""How long to wait for another program that uses the book. [s]"""

_LATER_COLUMNS = ("vehicle_class", "provider_id", "reason", "amends")
"""The optional texts of a document, which an earlier release's book may lack."""


class _Row(SQLModel, registry=registry()):
    """A base class with its own registry, so that no other database gets these tables."""


class _DocumentRow(_Row, table=True):
    """The fields of a `SaleDocument` and its `content`; lists are JSON.

    Three columns are stored under the names that they had in earlier releases.
    """

    __tablename__ = "document"
    __table_args__ = (
        UniqueConstraint("sale", "refunded"),
        Index("by_number", "series", "running_number"),
    )

    row_order: int = Field(
        primary_key=True, sa_column_kwargs={"name": "running_number", "key": "row_order"}
    )
    """In a book without series, this is also the running number."""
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
    def transaction(self, *, may_write: bool = False) -> Iterator[Connection]:
        """Use the file during a block; the first writer creates it.

        Raises:
            UnavailableError: The file is lost, damaged, locked or cannot be written.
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
                self.close()
                self._inode = inode
            with self._engine.begin() as connection:
                if may_write:
                    _begin_writing(connection)
                yield connection
            self._has_existed = True
        except (DBAPIError, OSError, msgspec.MsgspecError) as error:
            self.close()
            cause = getattr(error, "orig", None) or getattr(error, "strerror", None) or error
            raise UnavailableError(
                f"cannot use the book of receipts {self._file} ({cause}): check the file, its"
                " folder and the disk, or restore it"
            ) from error
        except BaseException:
            self.close()  # A migration may have been rolled back.
            raise

    def close(self) -> None:
        self._engine.dispose()


def document_columns(file: Connection) -> dict[str, Label[Any]]:
    """Return the columns of a document by their attributes, also for an earlier release's book."""
    row = DOCUMENTS.c
    columns: dict[str, ColumnElement[Any]] = dict(row.items())
    if inspect(file).has_table(SERIES.name):
        columns["running_number"] = func.coalesce(row.running_number, row.row_order)
    else:
        columns |= {"running_number": row.row_order, "series": literal(""), "member": literal("")}
    columns |= {name: null() for name in _missing_columns(file)}
    return {name: column.label(name) for name, column in columns.items()}


def _missing_columns(file: Connection) -> list[str]:
    columns = file.exec_driver_sql("SELECT name FROM pragma_table_info('document')")
    present = set(columns.scalars().all())
    return [name for name in _LATER_COLUMNS if name not in present]


def _begin_writing(file: Connection) -> None:
    """Lock the file. Migrate it the first time, and after another program has written to it."""
    file.exec_driver_sql("BEGIN IMMEDIATE")
    version = file.exec_driver_sql("PRAGMA data_version").scalar()
    if file.info.get("migrated_version") != version:
        _migrate(file)
        file.info["migrated_version"] = version


def _migrate(file: Connection) -> None:
    """Create the tables and columns that a book lacks."""
    tables = inspect(file).get_table_names()
    if SERIES.name not in tables:
        if DOCUMENTS.name in tables:
            file.exec_driver_sql("ALTER TABLE document ADD series VARCHAR NOT NULL DEFAULT ''")
            file.exec_driver_sql("ALTER TABLE document ADD number INTEGER")
            file.exec_driver_sql("ALTER TABLE document ADD member VARCHAR")
            file.exec_driver_sql("CREATE INDEX by_number ON document (series, number)")
        _Row.metadata.create_all(file)
    for name in _missing_columns(file):
        file.exec_driver_sql(f"ALTER TABLE document ADD {name} VARCHAR")
    file.exec_driver_sql("CREATE INDEX IF NOT EXISTS ix_document_amends ON document (amends)")
    released = DOCUMENTS.update().filter_by(series="", running_number=None)
    file.execute(released.values(running_number=DOCUMENTS.c.row_order))
