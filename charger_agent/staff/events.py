"""A site's table of events, which is in the file of its journal and so in its backups."""

from collections.abc import Callable, Collection, Iterable, Sequence
from pathlib import Path
from typing import Any, TypeVar

import msgspec
from sqlalchemy import ColumnElement, Connection, Index, and_, func, inspect, or_, select
from sqlalchemy.dialects.sqlite import insert
from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel

from charger_agent.staff.messages import OutletCondition, SiteEvent, SiteEventKind
from tangleway.runtime import JournalReader, SqlJournal
from tangleway.settings.secret_texts import SecretMask

ResultT = TypeVar("ResultT")

EVENTS_KEPT = {
    SiteEventKind.STATE: 200_000,
    SiteEventKind.ATTEMPT: 50_000,
    SiteEventKind.SALE: 50_000,
    SiteEventKind.UNSOLD: 5_000,
    SiteEventKind.COMMAND: 20_000,
    SiteEventKind.ALERT: 5_000,
    SiteEventKind.RUN: 5_000,
}
"""Maximum number of events of each kind: three months of a hundred busy outlets. Each kind has its
own limit, so that a device that keeps changing its state displaces no command of the staff."""

UNSOLD_SHOWN = 10
"""Number of deliveries without a sale that stay among a site's latest events."""

PRUNED_EVERY = 1_000
"""Number of new events after which the oldest ones are deleted."""

TEXT_KEPT = 500
"""Length to which a text from a device or a buyer is cut. [characters]"""


class StaffRow(SQLModel, registry=registry()):
    """The base class of the staff's tables, which only charging sites have."""


class EventRow(StaffRow, table=True):
    """An `SiteEvent`."""

    __tablename__ = "site_event"
    __table_args__ = (
        Index("site_event_kind", "kind", "at_us"),
        Index("site_event_outlet", "outlet", "at_us"),
    )

    id: int | None = Field(default=None, primary_key=True)
    once: str | None = Field(default=None, unique=True)
    """A name for an event that may be reported twice, and must be stored once."""
    at_us: int
    kind: str
    code: str
    outlet: str
    text: str
    who: str
    user: int | None
    target: str
    reason: str
    receipt: str
    energy_wh: int
    cost: int
    until_us: int


EVENTS = StaffRow.metadata.tables["site_event"]


class EventLog:
    """Writes and reads the events of the site that runs in this process.

    Args:
        secrets: The secrets in its settings, which a driver's error may quote.
    """

    def __init__(self, journal: SqlJournal, secrets: Iterable[str] = ()) -> None:
        self._mask = SecretMask(secrets)
        self._journal = journal
        self._waiting: list[dict[str, Any]] = []
        self._added = 0
        self.is_urgent = False
        """Whether an event waits that is worth a commit of its own."""

    async def open(self) -> None:
        """Create the tables, and delete old events."""
        await self._journal.transact(StaffRow.metadata.create_all)
        await self._journal.transact(_prune)

    def add(self, event: SiteEvent, *, once: str | None = None) -> None:
        """Keep an event until the next `flush`. A second one with the same `once` is ignored."""
        self._waiting.append(self._values(event) | {"once": once})
        self.is_urgent = True

    def add_for_later(self, event: SiteEvent) -> None:
        """Keep an event that may wait until something else is saved."""
        self._waiting.append(self._values(event) | {"once": None})

    async def flush(self) -> None:
        """Save the events that were added."""
        rows, self._waiting = self._waiting, []
        self.is_urgent = False
        if not rows:
            return
        statement = insert(EVENTS).on_conflict_do_nothing()
        await self._journal.transact(lambda file: file.execute(statement, rows).close())
        self._added += len(rows)
        if self._added >= PRUNED_EVERY:
            self._added = 0
            await self._journal.transact(_prune)

    async def save(self, event: SiteEvent) -> int:
        """Save an event at once, and return the number by which `change` finds it."""
        statement = insert(EVENTS).values(self._values(event)).returning(EVENTS.c.id)
        return int(await self._journal.transact(lambda file: file.execute(statement).scalar_one()))

    async def change(self, number: int, **values: object) -> None:
        """Change fields of a saved event."""
        statement = EVENTS.update().where(EVENTS.c.id == number).values(**values)
        await self._journal.transact(lambda file: file.execute(statement).close())

    async def read(self, query: Callable[[Connection], ResultT]) -> ResultT:
        """Return the result of one of this module's queries, with all events so far."""
        await self.flush()
        return await self._journal.transact(query)

    def _values(self, event: SiteEvent) -> dict[str, Any]:
        text = self._mask.without_known(event.text)[:TEXT_KEPT]
        return msgspec.structs.asdict(event) | {"text": text}


def read_stored(journal: Path, query: Callable[[Connection], list[SiteEvent]]) -> list[SiteEvent]:
    """Return the result of a query from a journal's file, whether its site runs or not.

    Raises:
        JournalUnavailableError: The journal is missing or cannot be read.
    """
    with JournalReader(journal) as reader:
        return reader.read(lambda file: query(file) if inspect(file).has_table(EVENTS.name) else [])


def latest_events(
    file: Connection, count: int, *, outlet: str = "", station: str = ""
) -> list[SiteEvent]:
    """Return the latest events of the site, or of an outlet and its station; oldest first."""
    row = EVENTS.c
    if not outlet:
        latest = select(row.id).order_by(row.id.desc()).limit(count)
        unsold = latest.where(row.kind == SiteEventKind.UNSOLD).limit(UNSOLD_SHOWN)
        return _select(file, or_(row.id.in_(latest), row.id.in_(unsold)))
    at_station = and_(row.kind == SiteEventKind.COMMAND, row.target == (station or outlet))
    return _select(file, or_(row.outlet == outlet, at_station), count=count)


def events_of_receipt(file: Connection, number: str) -> list[SiteEvent]:
    """Return the sales whose id starts with a receipt's number, and the commands about them."""
    row = EVENTS.c
    is_named = row.receipt.startswith(number.lower(), autoescape=True)
    return _select(file, and_(row.kind.in_((SiteEventKind.SALE, SiteEventKind.COMMAND)), is_named))


def last_of_each(
    file: Connection, kind: SiteEventKind, *, before_us: int | None = None
) -> list[SiteEvent]:
    """Return the latest event of a kind for each outlet, or for each part and kind of alert."""
    row = EVENTS.c
    latest = select(func.max(row.id)).where(row.kind == kind).group_by(row.outlet, row.target)
    if kind is SiteEventKind.ALERT:
        latest = latest.group_by(row.reason)
    if before_us is not None:
        latest = latest.where(row.at_us < before_us)
    return _select(file, row.id.in_(latest))


def outlets_once_online(file: Connection) -> set[str]:
    """Return the outlets whose device has ever answered."""
    row = EVENTS.c
    is_online = row.code.not_in((OutletCondition.OFFLINE, OutletCondition.CLOSED))
    chosen = select(row.outlet).where(row.kind == SiteEventKind.STATE, is_online).distinct()
    return set(file.execute(chosen).scalars())


def events_of_period(file: Connection, since_us: int, until_us: int) -> list[SiteEvent]:
    """Return the runs, states and attempts of a period, after the states with which it begins."""
    row = EVENTS.c
    is_within = and_(
        row.at_us >= since_us, row.kind.in_((SiteEventKind.STATE, SiteEventKind.ATTEMPT))
    )
    wanted = and_(row.at_us < until_us, or_(is_within, row.kind == SiteEventKind.RUN))
    return last_of_each(file, SiteEventKind.STATE, before_us=since_us) + _select(file, wanted)


def events_between(file: Connection, since_us: int, until_us: int) -> list[SiteEvent]:
    """Return all events of a period, oldest first."""
    return _select(file, and_(EVENTS.c.at_us >= since_us, EVENTS.c.at_us < until_us))


def events_since(
    file: Connection, kind: SiteEventKind, *, since_us: int, count: int
) -> list[SiteEvent]:
    """Return the latest events of a kind since a time, oldest first."""
    return _select(file, and_(EVENTS.c.kind == kind, EVENTS.c.at_us >= since_us), count)


def payers_between(file: Connection, times_us: range) -> dict[str, tuple[str, str]]:
    """Return each sale's payer and its reason to end, by its id; any journal may be asked."""
    if not inspect(file).has_table(EVENTS.name):
        return {}
    row = EVENTS.c
    is_within = and_(row.kind == SiteEventKind.SALE, row.at_us.between(times_us[0], times_us[-1]))
    found = file.execute(select(row.receipt, row.who, row.reason, row.text).where(is_within))
    return {receipt: (who, reason or text) for receipt, who, reason, text in found.all()}


def refund_commands(file: Connection) -> list[SiteEvent]:
    """Return the staff's commands to refund, refused ones included; any journal may be asked."""
    is_refund = and_(EVENTS.c.kind == SiteEventKind.COMMAND, EVENTS.c.code == "refund")
    return _select(file, is_refund) if inspect(file).has_table(EVENTS.name) else []


def latest_sale_event(file: Connection) -> int | None:
    """Return when the latest sale was recorded; any journal may be asked. [µs since 1970]"""
    latest = select(func.max(EVENTS.c.at_us)).where(EVENTS.c.kind == SiteEventKind.SALE)
    return file.execute(latest).scalar() if inspect(file).has_table(EVENTS.name) else None


def revenue_between(
    file: Connection, since_us: int, until_us: int, *, without: Collection[str]
) -> int:
    """Return the sum of the sales that ended in a period, without some receipts. [base units]"""
    row = EVENTS.c
    is_within = and_(row.kind == SiteEventKind.SALE, row.at_us >= since_us, row.at_us < until_us)
    total = select(func.sum(row.cost)).where(is_within, row.receipt.not_in(without))
    return int(file.execute(total).scalar() or 0)


def _select(
    file: Connection, wanted: ColumnElement[bool], count: int | None = None
) -> list[SiteEvent]:
    newest_first = select(EVENTS).where(wanted).order_by(EVENTS.c.at_us.desc(), EVENTS.c.id.desc())
    rows: Sequence[Any] = file.execute(newest_first.limit(count)).mappings().all()
    return [msgspec.convert(dict(each), SiteEvent) for each in reversed(rows)]


def _prune(file: Connection) -> None:
    """Delete the oldest events of each kind, but not the state that an outlet still has."""
    row = EVENTS.c
    for kind, kept in EVENTS_KEPT.items():
        times = select(row.at_us).where(row.kind == kind).order_by(row.at_us.desc())
        if (until_us := file.execute(times.offset(kept).limit(1)).scalar()) is None:
            continue
        current = select(func.max(row.id)).where(row.kind == kind).group_by(row.outlet)
        is_old = and_(row.kind == kind, row.at_us <= until_us, row.id.not_in(current))
        file.execute(EVENTS.delete().where(is_old))
