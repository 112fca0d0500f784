"""The copy mark of a ledger on a PostgreSQL server: a table that all of its nodes obey."""

from sqlalchemy import BigInteger, Connection, delete, select, text
from sqlalchemy.dialects.postgresql import insert
from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel

from tangleway.node.store.copy_mark import CopyMark, Doubt, DoubtReason
from tangleway.node.store.data_directory import DataDirectory
from tangleway.node.store.postgres_database import PostgresDatabase


class _MarkTables(SQLModel, registry=registry()):
    """The base class of this module's table."""


class DoubtRow(_MarkTables, table=True):
    """A `Doubt`. The table is created with its first row, since older ledgers lack it."""

    __tablename__ = "copy_mark"

    reason: str = Field(primary_key=True)
    validator: str = Field(primary_key=True)
    size: int = Field(primary_key=True, sa_type=BigInteger)


_MARK = _MarkTables.metadata.tables["copy_mark"]

_HAS_TABLE = text("SELECT to_regclass('copy_mark') IS NOT NULL")


def read_doubts(session: Connection) -> frozenset[Doubt]:
    """Return the doubts about the ledger in a session's schema.

    Raises:
        sqlalchemy.exc.DBAPIError: The server cannot be queried.
    """
    rows = session.execute(select(_MARK)).all() if session.execute(_HAS_TABLE).scalar() else ()
    return frozenset(Doubt(DoubtReason(each.reason), each.validator, each.size) for each in rows)


def clear_doubts(database: PostgresDatabase) -> frozenset[Doubt]:
    """Remove the doubts about a ledger, and return them. A node that waits notices that.

    Raises:
        sqlalchemy.exc.DBAPIError: The server cannot be queried.
    """
    if doubts := read_doubts(database.session):
        with database.writing() as session:
            session.execute(delete(_MARK))
    return doubts


class PostgresCopyMark(CopyMark):
    """The mark for the node that has the schema's lock.

    Calls raise `StoreUnavailableError` if the server cannot be used.
    """

    def __init__(self, directory: DataDirectory, database: PostgresDatabase) -> None:
        super().__init__(directory)
        self._database = database

    @property
    def is_new(self) -> bool:
        with self._database.reporting_failures():
            return not self._database.session.execute(_HAS_TABLE).scalar()

    def read(self) -> frozenset[Doubt]:
        with self._database.reporting_failures():
            return read_doubts(self._database.session)

    def add(self, doubt: Doubt) -> None:
        row = doubt._asdict() | {"reason": doubt.reason.value}
        with self._database.reporting_failures(), self._database.writing() as session:
            if not session.execute(_HAS_TABLE).scalar():
                _MARK.create(session)
            session.execute(insert(_MARK).values(row).on_conflict_do_nothing())

    def clear(self) -> None:
        with self._database.reporting_failures():
            clear_doubts(self._database)
        super().clear()
