"""A gantry's file of the crossings that are not paid, with their number plates as text.

It is apart from the journal, so that no backup keeps a plate. It has no write-ahead log, and SQLite
overwrites deleted rows, so a deleted plate is no longer in the file. The file also has the tolls
that were paid by phone, so that each of them settles only one crossing.
"""

import sqlite3
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple, Self

from sqlalchemy import Connection, NullPool, String, create_engine, func, literal_column, select
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel

from ledger_core import UnavailableError
from ledger_core.units import S_PER_MINUTE, US_PER_DAY, US_PER_S
from parking_agent.gate_view import UnmatchedPayment, UnpaidPlates
from tangleway.basics.plate_text import in_latin, plate_hash, plate_letters, spellings
from tangleway.basics.private_files import make_private

KEPT_US = 30 * US_PER_DAY
"""How long an unpaid crossing is kept. [µs]"""

MATCH_US = 15 * S_PER_MINUTE * US_PER_S
"""How much a car's time of a crossing may differ from the camera's. The car estimates it from two
positions, which may be late or far apart. [µs]"""

TIMES_LISTED = 100
"""Number of unpaid crossings whose times the dashboard lists; `gate unpaid` has all."""


class SeenCrossing(NamedTuple):
    """A crossing as the camera has seen it."""

    at_us: int
    plate: str


class PaidCrossing(NamedTuple):
    """A crossing as its payer has named it."""

    at_us: int
    payer: bytes
    plate_hash: bytes

    def covers(self, seen: SeenCrossing) -> bool:
        """Return whether time and plate fit those of the camera."""
        if abs(seen.at_us - self.at_us) > MATCH_US:
            return False
        return any(
            plate_hash(text, payer=self.payer, at_us=self.at_us) == self.plate_hash
            for text in spellings(seen.plate)
        )


class PhonePayment(NamedTuple):
    """A toll whose payer has typed a plate, but has named no crossing."""

    session: str
    at_us: int
    vehicle_class: str
    amount: int
    payer: bytes
    typed_us: int
    plate_hash: bytes

    def is_for(self, plate: str) -> bool:
        hashes = (plate_hash(it, payer=self.payer, at_us=self.typed_us) for it in spellings(plate))
        return self.plate_hash in hashes


class _Row(SQLModel, registry=registry()):
    """The base class of this file's table."""


class _CrossingRow(_Row, table=True):
    __tablename__ = "unpaid_passage"

    at_us: int = Field(primary_key=True)
    plate: str = Field(primary_key=True)


class _PaymentRow(_Row, table=True):
    """A `PhonePayment`."""

    __tablename__ = "phone_payment"

    session: str = Field(primary_key=True)
    at_us: int = Field(index=True)
    vehicle_class: str
    amount: int
    payer: bytes
    typed_us: int
    plate_hash: bytes | None
    """Erased once the payment has settled a crossing, or staff have dealt with it."""


CROSSINGS = _Row.metadata.tables["unpaid_passage"]
PAYMENTS = _Row.metadata.tables["phone_payment"]

CROSSING_ID = literal_column("at_us || '-' || rowid", type_=String)
"""Names a crossing in the staff's commands, which are kept forever, and so must have no plate."""


class UnpaidCrossings:
    """The file of one gantry. Its methods block, and may raise an `UnavailableError`."""

    def __init__(self, file: Path) -> None:
        self.file = file
        self._engine = create_engine(
            "sqlite://", creator=lambda: sqlite3.connect(file), poolclass=NullPool
        )

    @classmethod
    def beside(cls, journal: Path, *, gantry: str) -> Self:
        """Return the file of the gantry with a journal and a name."""
        return cls(journal.with_name(f"{gantry}.plates"))

    def update(
        self, seen: Sequence[SeenCrossing], paid: Sequence[PaidCrossing]
    ) -> list[PaidCrossing]:
        """Add crossings, and delete one for each payment. Return the payments that found none."""
        with self._transaction() as file:
            if seen:
                rows = [each._asdict() for each in seen]
                file.execute(CROSSINGS.insert().prefix_with("OR IGNORE"), rows)
            return [each for each in paid if not _delete_nearest(file, each)]

    def expire(self, confirmed_us: int) -> None:
        """Delete what is too old at a time that the ledger has confirmed. [µs since 1970]"""
        with self._transaction() as file:
            for table in (CROSSINGS, PAYMENTS):
                file.execute(table.delete().where(table.c.at_us <= confirmed_us - KEPT_US))

    def settle(self, new: Sequence[PhonePayment], *, now_us: int) -> list[UnmatchedPayment]:
        """Delete the oldest crossing of each payment's plate; return the payments that have none.

        A payment also settles a crossing that follows within `MATCH_US`, because a passenger may
        have paid on the way there.
        """
        row = PAYMENTS.c
        with self._transaction() as file:
            for each in new:  # After a crash, the same payment may come again.
                added = file.execute(PAYMENTS.insert().prefix_with("OR IGNORE"), each._asdict())
                if added.rowcount:
                    _settle_oldest(file, each, since_us=0)
            unmatched = select(PAYMENTS).where(row.plate_hash.is_not(None)).order_by(row.at_us)
            for values in file.execute(unmatched.where(row.at_us > now_us - MATCH_US)).all():
                payment = PhonePayment(*values)
                _settle_oldest(file, payment, since_us=payment.at_us - MATCH_US)
            return _unmatched(file)

    def unmatched(self) -> list[UnmatchedPayment]:
        """Return the payments by phone that have settled nothing, oldest first."""
        with self._transaction() as file:
            return _unmatched(file)

    def dismiss(self, sessions: Collection[str]) -> int:
        """Stop listing the unmatched payments whose ids begin so; return how many there were."""
        with self._transaction() as file:
            listed = (each.session for each in _unmatched(file))
            named = [each for each in listed if each.startswith(tuple(sessions))]
            for session in named:
                _close_payment(file, session)
            return len(named)

    def of_plate(self, typed: str) -> dict[str, int]:
        """Return the times of a plate's unpaid crossings by their ids, oldest first."""
        letters = plate_letters(in_latin(typed))
        row = CROSSINGS.c
        with self._transaction() as file:
            rows = file.execute(select(CROSSING_ID, row.at_us, row.plate).order_by(row.at_us))
            return {
                name: at_us
                for name, at_us, plate in rows
                if plate_letters(in_latin(plate)) == letters
            }

    def remove(self, ids: Collection[str]) -> list[int]:
        """Delete the crossings with some ids from `of_plate`, and return their times."""
        with self._transaction() as file:
            is_named = CROSSING_ID.in_(ids)
            times_us = [*file.execute(select(CROSSINGS.c.at_us).where(is_named)).scalars()]
            file.execute(CROSSINGS.delete().where(is_named))
            return times_us

    def all(self) -> list[SeenCrossing]:
        """Return the unpaid crossings, oldest first."""
        with self._transaction() as file:
            rows = file.execute(select(CROSSINGS).order_by(CROSSINGS.c.at_us))
            return [SeenCrossing(*each) for each in rows]

    def summary(self) -> UnpaidPlates:
        """Return how many crossings are unpaid, and when the latest ones were."""
        latest = select(CROSSINGS.c.at_us).order_by(CROSSINGS.c.at_us.desc()).limit(TIMES_LISTED)
        with self._transaction() as file:
            count = file.execute(select(func.count()).select_from(CROSSINGS)).scalar_one()
            return UnpaidPlates(count=count, latest_us=tuple(file.execute(latest).scalars()))

    @contextmanager
    def _transaction(self) -> Iterator[Connection]:
        try:
            make_private(self.file)
            with self._engine.begin() as file:
                file.exec_driver_sql("PRAGMA secure_delete = ON")
                _Row.metadata.create_all(file)
                yield file
        except (DBAPIError, OSError) as error:
            cause = error.orig if isinstance(error, DBAPIError) else error.strerror
            raise UnavailableError(
                f"cannot use the list of unpaid crossings {self.file} ({cause}): check the disk, or"
                " move the file away"
            ) from None  # The original error shows its statement, with plates.


def _unmatched(file: Connection) -> list[UnmatchedPayment]:
    row = PAYMENTS.c
    shown = select(row.session, row.at_us, row.vehicle_class, row.amount)
    rows = file.execute(shown.where(row.plate_hash.is_not(None)).order_by(row.at_us))
    return [UnmatchedPayment(**each) for each in rows.mappings()]


def _settle_oldest(file: Connection, payment: PhonePayment, *, since_us: int) -> None:
    row = CROSSINGS.c
    oldest = select(row.plate, func.min(row.at_us)).where(row.at_us >= since_us).group_by(row.plate)
    own = [(at_us, plate) for plate, at_us in file.execute(oldest) if payment.is_for(plate)]
    if own:
        at_us, plate = min(own)
        file.execute(CROSSINGS.delete().where(row.at_us == at_us, row.plate == plate))
        _close_payment(file, payment.session)


def _close_payment(file: Connection, session: str) -> None:
    file.execute(PAYMENTS.update().filter_by(session=session).values(plate_hash=None))


def _delete_nearest(file: Connection, paid: PaidCrossing) -> bool:
    """Delete the crossing that fits a payment best; return whether there was one."""
    row = CROSSINGS.c
    near = select(CROSSINGS).where(row.at_us.between(paid.at_us - MATCH_US, paid.at_us + MATCH_US))
    for at_us, plate in file.execute(near.order_by(func.abs(row.at_us - paid.at_us))).all():
        if paid.covers(SeenCrossing(at_us, plate)):
            file.execute(CROSSINGS.delete().where(row.at_us == at_us, row.plate == plate))
            return True
    return False
