"""Money that the provider has taken beyond a payment's receipt, and that no credit note can hold.

A bank may dispute several payments in one, or a payment that was refunded. Each change of such a
sum is a row in the kiosk's journal, so that it has a day in the export, and its alert has an age.
"""

from collections.abc import Sequence
from pathlib import Path

from sqlalchemy import Connection, inspect, select
from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel

from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds import bank as kinds
from tangleway.kiosk.bank.refunds import ALERT_US
from tangleway.runtime import JournalReader, Runtime, SqlJournal


class _Row(SQLModel, registry=registry()):
    """The base class of a table that only a kiosk with such a sum has."""


class UnbookedChange(_Row, table=True):
    """A change of one payment's unbooked sum."""

    __tablename__ = "bank_unbooked"

    id: int | None = Field(default=None, primary_key=True)
    payment_ids: str
    """See `BankPayment.payment_ids`."""
    at_us: int
    """[µs since 1970]"""
    amount: int
    """Negative if money has come back. [base units]"""


_TABLE = _Row.metadata.tables["bank_unbooked"]


class UnbookedSums:
    """The unbooked sums of a running kiosk."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._changes: dict[str, list[UnbookedChange]] | None = None
        """By payment; None until they are needed."""

    @property
    def alerts(self) -> Faults:
        """The problem of each payment whose sum has grown recently."""
        alerts = Faults()
        now_us = self._runtime.clock.now_us()
        for name, changes in (self._changes or {}).items():
            is_recent = any(it.amount > 0 and now_us < it.at_us + ALERT_US for it in changes)
            if is_recent and (total := _total(changes)):
                amount = self._runtime.currency.format_sum(total)
                alerts.add(f"unbooked {name}", kinds.TAKEN_UNBOOKED(amount=amount, payment=name))
        return alerts

    async def set(self, payment_ids: str, total: int) -> None:
        """Save a payment's present sum, if that has changed. [base units]"""
        journal = self._runtime.journal
        if self._changes is None:
            stored = await journal.transact(_read) if isinstance(journal, SqlJournal) else []
            self._changes = {}
            for each in stored:
                self._changes.setdefault(each.payment_ids, []).append(each)
        if not (amount := total - _total(self._changes.get(payment_ids, ()))):
            return

        now_us = self._runtime.clock.now_us()
        change = UnbookedChange(payment_ids=payment_ids, at_us=now_us, amount=amount)

        def write(file: Connection) -> None:
            _Row.metadata.create_all(file)
            file.execute(_TABLE.insert().values(change.model_dump())).close()

        if isinstance(journal, SqlJournal):  # A simulation has no file.
            await journal.transact(write)
        self._changes.setdefault(payment_ids, []).append(change)


def stored_unbooked_changes(folder: Path) -> list[UnbookedChange]:
    """Return all changes in a kiosk's folder `data`, oldest first. The kiosk may be running.

    Raises:
        JournalUnavailableError: The journal cannot be read.
    """
    with JournalReader(folder / "journal.db") as journal:
        return journal.read(_read)


def _read(file: Connection) -> list[UnbookedChange]:
    if not inspect(file).has_table(_TABLE.name):
        return []
    rows = file.execute(select(_TABLE).order_by(_TABLE.c.id))
    return [UnbookedChange(**each._asdict()) for each in rows]


def _total(changes: Sequence[UnbookedChange]) -> int:
    return sum(each.amount for each in changes)
