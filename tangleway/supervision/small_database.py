"""A small SQLite file that a watcher and its owner's commands share."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from sqlalchemy import URL, MetaData, NullPool, create_engine
from sqlalchemy.exc import DBAPIError
from sqlmodel import Session

from ledger_core import UnavailableError


@contextmanager
def transaction(file: Path, tables: MetaData) -> Iterator[Session]:
    """Yield a session that is committed at the end. The file and its tables are made if needed.

    Raises:
        UnavailableError: The file cannot be used.
    """
    engine = create_engine(URL.create("sqlite", database=str(file)), poolclass=NullPool)
    try:
        if not file.exists():
            file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            file.touch(mode=0o600)
        tables.create_all(engine)
        with Session(engine, expire_on_commit=False) as session, session.begin():
            yield session
    except (DBAPIError, OSError) as error:
        reason = error.orig if isinstance(error, DBAPIError) else error.strerror
        raise UnavailableError(
            f"cannot use {file} ({reason}): check its owner and disk, or delete it if it is damaged"
        ) from error
