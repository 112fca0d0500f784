"""Remembers posted alerts, so that a restart neither repeats them nor loses their end."""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel, select

from ledger_core import UnavailableError
from tangleway.basics.alerts import Alert, AlertCode
from tangleway.supervision.notifier import ENDED, Post
from tangleway.supervision.small_database import transaction


class _PostTables(SQLModel, registry=registry()):
    """The base class of this module's table."""


class PostRow(_PostTables, table=True):
    """An alert whose end was not posted yet."""

    __tablename__ = "post"

    subject: str = Field(primary_key=True)
    code: str = Field(primary_key=True)
    about: str = Field(primary_key=True)
    problem: str
    state: str


class PostBook:
    """The posts of one notifier. Errors are ignored, because a bad disk must still be posted."""

    def __init__(self, folder: Path, name: str) -> None:
        self._file = folder / f"{name}.posts"

    def load(self) -> list[Post]:
        """Return the alerts that were open when the last run ended."""
        rows: Sequence[PostRow] = ()
        if self._file.exists():
            with suppress(UnavailableError), transaction(self._file, PostRow.metadata) as file:
                rows = file.exec(select(PostRow)).all()
        return [Post(_alert_of(each), each.state) for each in rows]

    def save(self, posts: Sequence[Post]) -> None:
        """Record the new state of some alerts."""
        with suppress(UnavailableError), transaction(self._file, PostRow.metadata) as file:
            for alert, state in posts:
                key = {"subject": alert.subject, "code": str(alert.code), "about": alert.about}
                if state != ENDED:
                    file.merge(PostRow(**key, problem=alert.problem, state=state))
                elif row := file.get(PostRow, key):
                    file.delete(row)


def _alert_of(row: PostRow) -> Alert:
    return Alert(
        subject=row.subject, code=AlertCode(row.code), about=row.about, problem=row.problem
    )
