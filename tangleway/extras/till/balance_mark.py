"""Finds the sales that a till's journal lacks, because it was restored from a backup.

A car that has missed the answer to its purchase asks again, perhaps weeks later. If neither the
journal nor the node knows its payment by then, the till cannot tell it from a forgery.

So the journal has a *mark*: the balance that the till's account should have, and a position on the
ledger. If the balance differs at a start, the till reads its history from that position, and saves
the sales that it finds. If the node has pruned that history, only the latest journal has them.
"""

import msgspec

from ledger_core import ZERO, Kind, Records
from tangleway.extras.till.key_epochs import issue_at
from tangleway.extras.till.sold_tokens import TokenSale, notes_of_sale, sale_of
from tangleway.runtime import Forgotten, Found, JournalNotes, Runtime, latest_first
from tangleway.runtime.journal.note_kinds import NoteChanges, NoteKind


class _Mark(msgspec.Struct, frozen=True):
    """What a till's journal knows about the till's account."""

    balance: int
    """The balance after all sales and payouts in the journal. [base units]"""
    position: int
    """The journal has all sales up to this position on the ledger."""


MARK_NOTE = NoteKind("till/balance", _Mark)
"""Journal key of the mark."""


class BalanceMark:
    """The mark of one till.

    Args:
        runtime: The agent's connections, journal and clock.
        price_min: The price of the smallest purchase; all prices are multiples of it. [base units]
    """

    def __init__(self, runtime: Runtime, price_min: int) -> None:
        self._runtime = runtime
        self._account = runtime.wallet.public_key
        self._price_min = price_min
        self._notes = JournalNotes(runtime.journal, MARK_NOTE)

    async def changed_by(self, amount: int) -> NoteChanges:
        """Return the journal entry to save together with a sale, or with a payout (negative)."""
        mark = await self._notes.get()
        if mark is None:
            return {}
        return self._notes.change("", _Mark(mark.balance + amount, mark.position))

    async def surplus(self) -> int:
        """Return how much more the account has than the journal explains. [base units]

        Raises:
            UnavailableError: The node is offline.
        """
        mark = await self._notes.get()
        balance = (await self._runtime.questions.account(self._account)).balance
        return 0 if mark is None else balance - mark.balance

    async def renew(self) -> None:
        """Save the account's current state; the journal must be complete, and no debt open.

        Raises:
            UnavailableError: The node is offline.
        """
        position = -1
        async for transaction in latest_first(self._runtime.ledger, self._account):
            position = transaction.position
            break
        balance = (await self._runtime.questions.account(self._account)).balance
        await self._notes.set("", _Mark(balance, position))

    async def recover_sales(self, *, pending: int) -> int:
        """Save the sales that the journal lacks, as far as the node still has their payments.

        Args:
            pending: The total of the payments that the till may have submitted without seeing the
                result. [base units]

        Returns:
            The money in the account that may come from sales that the node has pruned. [base units]

        Raises:
            UnavailableError: The node is offline.
        """
        mark = await self._notes.get()
        questions = self._runtime.questions
        balance = (await questions.account(self._account)).balance
        if mark is None or balance == mark.balance:
            return 0

        unexplained = balance - mark.balance - pending
        after = mark.position
        is_pruned = False
        while True:
            match await questions.history(self._account, after=after):
                case Found(page) if page:
                    for transaction in page:
                        unexplained -= await self._save_if_unknown(transaction.record)
                    after = page[-1].position
                case Forgotten(first) if first > after + 1:  # Skip the part that is pruned.
                    after = first - 1
                    is_pruned = True
                case answer:  # The end of the history.
                    is_pruned |= isinstance(answer, Forgotten)
                    return unexplained if is_pruned and unexplained >= self._price_min else 0

    async def _save_if_unknown(self, record: Records) -> int:
        """Return the amount of an income that the journal lacks, else 0. [base units]

        If it looks like a purchase (it has a digest, and a possible price), save it as a sale.
        """
        journal = self._runtime.journal
        amount = int(record["amount"])
        is_income = record["kind"] == Kind.TRANSFER and record["target"].tobytes() == self._account
        if not is_income or await sale_of(record, journal) is not None:
            return 0

        if record["digest"].tobytes() != ZERO and amount % self._price_min == 0:
            sale = TokenSale(issue_at(int(record["issued_at"])), is_paid=True)
            await journal.note_all({**notes_of_sale(record, sale), **await self.changed_by(amount)})
        return amount
