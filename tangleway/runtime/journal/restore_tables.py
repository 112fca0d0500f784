"""Stores a `RestoreMark` in a SQLite file, in tables that only a restored file has."""

from pathlib import Path

from sqlalchemy import URL, Connection, delete, inspect, select
from sqlalchemy.orm import registry
from sqlalchemy.pool import NullPool
from sqlmodel import Field, Session, SQLModel, col, create_engine

from tangleway.runtime.journal.restore_mark import RestoreMark
from tangleway.runtime.journal.sql_journal import converted_errors, open_engine
from tangleway.runtime.journal.tables import DialogueRow


class _Row(SQLModel, registry=registry()):
    """The base class of the mark's rows."""


class RestoreRow(_Row, table=True):
    """One restore of the file."""

    __tablename__ = "restore"

    number: int | None = Field(default=None, primary_key=True)
    backup_at_us: int
    restored_at_us: int


class RestoredDialogueRow(_Row, table=True):
    """A dialogue that was open in the backup of the latest restore."""

    __tablename__ = "restored_dialogue"

    dialogue: str = Field(primary_key=True)


def mark_restored(file: Path, *, backup_at_us: int, restored_at_us: int) -> None:
    """Mark the copy of a journal, or any other SQLite file, before it gets its final name.

    Raises:
        JournalUnavailableError: The file cannot be written.
        JournalDamagedError: It is damaged.
    """
    # Not `open_engine`: its write-ahead log would not be renamed with the file.
    engine = create_engine(URL.create("sqlite", database=str(file)), poolclass=NullPool)
    with converted_errors(file), Session(engine) as session, session.begin():
        connection = session.connection()
        _Row.metadata.create_all(connection)
        session.add(RestoreRow(backup_at_us=backup_at_us, restored_at_us=restored_at_us))

        connection.execute(delete(RestoredDialogueRow))
        if inspect(connection).has_table(str(DialogueRow.__tablename__)):
            ids = select(col(DialogueRow.dialogue)).where(~col(DialogueRow.ended))
            session.add_all(RestoredDialogueRow(dialogue=each) for each in connection.scalars(ids))


def restore_mark_in(connection: Connection) -> RestoreMark | None:
    """Return the mark of an open file; None if it was never restored."""
    if not inspect(connection).has_table(str(RestoreRow.__tablename__)):
        return None
    rows = select(RestoreRow).order_by(col(RestoreRow.number).desc())
    if (latest := connection.execute(rows).first()) is None:
        return None
    return RestoreMark(
        backup_at_us=latest.backup_at_us,
        restored_at_us=latest.restored_at_us,
        dialogues=frozenset(connection.scalars(select(col(RestoredDialogueRow.dialogue)))),
    )


def read_restore_mark(file: Path) -> RestoreMark | None:
    """Return a file's mark, without changing it; None if it is missing or was never restored.

    Raises:
        JournalUnavailableError: The file cannot be read.
        JournalDamagedError: It is damaged.
    """
    if not file.exists():
        return None
    with converted_errors(file), open_engine(file, read_only=True).connect() as connection:
        return restore_mark_in(connection)
