"""The treasurer's record of cash-outs: which are due, and which were paid by bank.

Due ones are saved too, so that they stay in the statement after the ledger is pruned or moved.

After a restore, a cash-out may have been paid already: its record is lost, or it repeats one that
the ledger has lost. Such a cash-out is *unconfirmed*, and is due only once the treasurer says so.
"""

import datetime as dt
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TypeVar

from sqlalchemy import inspect
from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel, select

from tangleway.accounting.month_books import TreasuryPayment
from tangleway.operations.folders.network_folder import NAMES
from tangleway.operations.networks.account_names import treasurers_session
from tangleway.runtime import read_restore_mark


class _Row(SQLModel, registry=registry()):
    """The base class of the tables, which share their file with the accounts' names."""


class CashOut(_Row, table=True):
    """A cash-out that has been final on the ledger."""

    __tablename__ = "cash_out"

    reference: str = Field(primary_key=True)
    genesis_id: bytes
    """The ledger that has it."""
    at_us: int
    """[µs since 1970]"""
    account: bytes
    amount: int
    """[base units]"""
    paid_on: dt.date | None = None
    """The day of the bank transfer; None while it is due."""
    note: str = ""
    confirmed_us: int = 0
    """When the treasurer has confirmed that it is due; 0 for never. [µs since 1970]"""
    lost_us: int = 0
    """When a statement has found that the ledger lacks it; 0 for never. [µs since 1970]"""

    @property
    def payment(self) -> TreasuryPayment:
        return TreasuryPayment(self.at_us, self.account, self.amount, self.reference)


class AllClear(_Row, table=True):
    """A time at which it was known that no later cash-out repeats a lost one."""

    __tablename__ = "cash_out_all_clear"

    at_us: int = Field(primary_key=True)
    """[µs since 1970]"""


_RowT = TypeVar("_RowT", bound=_Row)


class CashOutBook:
    """The cash-outs in a network's or a treasurer's folder. Its methods raise `InputError`."""

    def __init__(self, folder: Path) -> None:
        self._file = folder / NAMES

    def merged(
        self, found: Sequence[TreasuryPayment], *, genesis_id: bytes, complete_us: int
    ) -> list[CashOut]:
        """Return the saved cash-outs and those on the ledger, oldest first.

        A due one that the ledger has lost, as in a restore, is left out: its account has that money
        again.

        Args:
            complete_us: The time after which `found` has all of this ledger. [µs since 1970]
        """
        references = {each.reference for each in found}
        merged = {
            each.reference: CashOut(genesis_id=genesis_id, **each._asdict()) for each in found
        }
        for each in self._saved():
            is_covered = each.genesis_id == genesis_id and each.at_us > complete_us
            if each.paid_on or each.reference in references or not (is_covered or each.lost_us):
                merged[each.reference] = each
        return sorted(merged.values(), key=lambda each: each.at_us)

    def note_lost(
        self, found: Sequence[TreasuryPayment], *, genesis_id: bytes, times_us: range, now_us: int
    ) -> list[CashOut]:
        """Mark the cash-outs that the ledger has lost, and return the paid ones among them.

        Their accounts have the money again.

        Args:
            times_us: The times for which `found` has all of this ledger. [µs since 1970]
        """
        references = {each.reference for each in found}
        own = [each for each in self._saved() if each.genesis_id == genesis_id]
        lost = [it for it in own if it.at_us in times_us and it.reference not in references]
        newly_lost = [each for each in lost if not each.lost_us]
        returned = [each for each in own if each.lost_us and each.reference in references]
        for each in newly_lost:
            each.lost_us = now_us
        for each in returned:  # A validator's ledger has brought it back.
            each.lost_us = 0
        self.save([*newly_lost, *returned])
        return [each for each in lost if each.paid_on]

    def unconfirmed(
        self, cash_outs: Sequence[CashOut], *, current_key: Callable[[bytes], bytes]
    ) -> dict[str, int]:
        """Return those of `merged` that may have been paid already.

        Returns:
            For each reference, since when to look for bank transfers. [µs since 1970]
        """
        mark = read_restore_mark(self._file)
        clear_us = max((each.at_us for each in self._rows(AllClear)), default=0)
        # A loss has an account (None for all), a beginning, a time after which the ledger's
        # cash-outs may repeat it, and the time at which it became known.
        losses: list[tuple[bytes | None, int, int, int]] = [
            (current_key(each.account), each.at_us, each.at_us, each.lost_us)
            for each in self._saved()
            if each.lost_us > clear_us
        ]
        if mark and mark.restored_at_us > clear_us:
            losses.append((None, mark.backup_at_us, mark.restored_at_us, mark.restored_at_us))

        found: dict[str, int] = {}
        for loser, since_us, after_us, known_us in sorted(losses, key=lambda each: -each[1]):
            cleared = set[bytes]()
            for each in cash_outs:
                account = current_key(each.account)
                if each.at_us <= after_us or loser not in {None, account}:
                    continue
                if each.confirmed_us >= known_us:
                    cleared.add(account)
                if not each.paid_on and account not in cleared:
                    found[each.reference] = since_us
        for each in cash_outs:  # The record of its bank transfer may be lost.
            last_us = max(each.at_us, each.confirmed_us)
            if mark and not each.paid_on and last_us <= mark.restored_at_us:
                found[each.reference] = mark.backup_at_us
        return found

    def give_all_clear(self, *, now_us: int) -> None:
        """Record that no account's next cash-out repeats a lost one."""
        with treasurers_session(self._file, _Row.metadata) as session:
            session.merge(AllClear(at_us=now_us))

    def save(self, cash_outs: Sequence[CashOut], *, is_whole: bool = False) -> None:
        """Save some cash-outs.

        Args:
            is_whole: Whether they are the result of `merged`. Then none becomes due again, in case
                another command has recorded it meanwhile, and those that the ledger does not show
                are deleted, unless they are marked as lost.
        """
        saved = {each.reference: each for each in self._saved()}
        references = {each.reference for each in cash_outs}
        unmarked = [it for it in saved.values() if is_whole and not it.lost_us]
        lost = [each for each in unmarked if each.reference not in references]
        changed = [it for it in cash_outs if not (is_whole and it.reference in saved)]
        if changed or lost:
            with treasurers_session(self._file, _Row.metadata) as session:
                for each in changed:
                    session.merge(each)
                for each in lost:
                    if (row := session.get(CashOut, each.reference)) and not row.paid_on:
                        session.delete(row)

    def _saved(self) -> list[CashOut]:
        return self._rows(CashOut)

    def _rows(self, table: type[_RowT]) -> list[_RowT]:
        if not self._file.exists():
            return []
        with treasurers_session(self._file, None) as session:
            has_table = inspect(session.connection()).has_table(str(table.__tablename__))
            return list(session.exec(select(table))) if has_table else []
