"""Remembers sent alerts, so that a restart neither repeats them nor loses their end."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace
from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel, select

from ledger_core import UnavailableError
from tangleway.alerts.alert import Alert, AlertCode
from tangleway.alerts.problem import GENERAL
from tangleway.supervision.notifier import ENDED, UNSENT, Notification
from tangleway.supervision.small_database import transaction
from tangleway.upgrades.notifications import move_posts


class _NotificationTables(SQLModel, registry=registry()):
    """The base class of this module's tables."""


class NotificationRow(_NotificationTables, table=True):
    """An alert whose end was not sent yet."""

    __tablename__ = "notification"

    subject: str = Field(primary_key=True)
    code: str = Field(primary_key=True)
    about: str = Field(primary_key=True)
    kind: str = Field(primary_key=True)
    problem: str
    state: str


class BeginningRow(_NotificationTables, table=True):
    """When an unsent alert has begun."""

    __tablename__ = "beginning"

    key: str = Field(primary_key=True)
    at_us: int


class NotificationBook:
    """One notifier's notifications. Errors are ignored, so that a bad disk is still reported."""

    def __init__(self, folder: Path, name: str) -> None:
        self._file = folder / f"{name}.posts"

    def load(self) -> list[Notification]:
        """Return the alerts that were open when the last run ended."""
        rows: Sequence[NotificationRow] = ()
        began_us: dict[str, int] = {}
        if self._file.exists():
            with (
                suppress(UnavailableError),
                transaction(self._file, NotificationRow.metadata) as file,
            ):
                move_posts(file.connection())
                rows = file.exec(select(NotificationRow)).all()
                began_us = {each.key: each.at_us for each in file.exec(select(BeginningRow))}
        return [Notification(_alert_of(each, began_us), each.state) for each in rows]

    def save(self, notifications: Sequence[Notification]) -> None:
        """Record the new state of some alerts."""
        with suppress(UnavailableError), transaction(self._file, NotificationRow.metadata) as file:
            for alert, state in notifications:
                key = {"subject": alert.subject, "code": str(alert.code), "about": alert.about}
                key["kind"] = alert.kind if alert.key != alert.place else GENERAL
                if state != ENDED:
                    file.merge(NotificationRow(**key, problem=alert.problem, state=state))
                elif row := file.get(NotificationRow, key):
                    file.delete(row)
                if state == UNSENT:
                    file.merge(BeginningRow(key=alert.key, at_us=alert.at_us))
                elif beginning := file.get(BeginningRow, alert.key):
                    file.delete(beginning)


def _alert_of(row: NotificationRow, began_us: Mapping[str, int]) -> Alert:
    alert = Alert(
        subject=row.subject,
        code=AlertCode(row.code),
        about=row.about,
        problem=row.problem,
        kind=row.kind,
    )
    return replace(alert, at_us=began_us.get(alert.key, 0))
