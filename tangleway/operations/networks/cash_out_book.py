"""The treasurer's record of cash-outs: which are due, and which were paid by bank.

Due ones are saved too, so that they stay in the statement after the ledger is pruned or moved.
"""

import datetime as dt
from collections.abc import Sequence
from pathlib import Path

from sqlalchemy import inspect
from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel, select

from tangleway.accounting.month_books import TreasuryPayment
from tangleway.operations.folders.network_folder import NAMES
from tangleway.operations.networks.account_names import treasurers_session


class _Row(SQLModel, registry=registry()):
    """The base class of the table, which shares its file with the accounts' names."""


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

    @property
    def payment(self) -> TreasuryPayment:
        return TreasuryPayment(self.at_us, self.account, self.amount, self.reference)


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
            if each.paid_on or each.reference in references or not is_covered:
                merged[each.reference] = each
        return sorted(merged.values(), key=lambda each: each.at_us)

    def paid_but_lost(
        self, found: Sequence[TreasuryPayment], *, genesis_id: bytes, times_us: range
    ) -> list[CashOut]:
        """Return the paid cash-outs that the ledger has lost: their accounts have the money again.

        Args:
            times_us: The times for which `found` has all of this ledger. [µs since 1970]
        """
        references = {each.reference for each in found}
        paid = (it for it in self._saved() if it.paid_on and it.genesis_id == genesis_id)
        return [it for it in paid if it.at_us in times_us and it.reference not in references]

    def save(self, cash_outs: Sequence[CashOut], *, is_whole: bool = False) -> None:
        """Save some cash-outs.

        Args:
            is_whole: Whether they are the result of `merged`. Then none becomes due again, in case
                another command has recorded it meanwhile, and the lost ones are deleted.
        """
        saved = {each.reference: each for each in self._saved()}
        references = {each.reference for each in cash_outs}
        lost = [it for name, it in saved.items() if is_whole and name not in references]
        changed = [it for it in cash_outs if not (is_whole and it.reference in saved)]
        if changed or lost:
            with treasurers_session(self._file, _Row.metadata) as session:
                for each in changed:
                    session.merge(each)
                for each in lost:
                    if (row := session.get(CashOut, each.reference)) and not row.paid_on:
                        session.delete(row)

    def _saved(self) -> list[CashOut]:
        if not self._file.exists():
            return []
        with treasurers_session(self._file, None) as session:
            has_table = inspect(session.connection()).has_table("cash_out")
            return list(session.exec(select(CashOut))) if has_table else []
